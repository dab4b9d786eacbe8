/** A seller node's answers to gossip requests (§9.5, §9.6). */
import { EMPTY, includes, same } from "../protocol/bytes.mjs";
import { splitSigned } from "../protocol/signed.mjs";
import * as t from "../protocol/types.mjs";
import { Wire } from "../protocol/wire.mjs";
import { liveStatements } from "./membership.mjs";

const isOwnStream = (account, member, stream) => Buffer.isBuffer(member) && same(member, account.member) && stream === 0;

/** The heads, statements and identity statements of §9.4.2. */
export function ownItems({ account, roster, catalog }) {
  return [[catalog.head.raw], liveStatements(account, roster).map(({ raw }) => raw), account.log];
}

/** §9.5.1 to §9.5.3 */
function answerTrieRequest({ account, catalog }, { member, stream, root, collection, prefixes }) {
  if (!isOwnStream(account, member, stream)) return [null, EMPTY, []];
  if (!same(root, catalog.snapshot.root)) return [catalog.head.raw, EMPTY, []];
  if (collection === "") return [null, catalog.snapshot.body, []];
  return [null, EMPTY, catalog.snapshot.subtrees(collection, prefixes)];
}

/** Return the answer to a member's message (§9.6.1), or null if its number is unknown (§9.1.2). */
export function answerRequest(parts, message) {
  const { account, catalog } = parts;
  const reply = (number, ...elements) => [number, t.u32(message.request ?? message.elements[0]), ...elements];
  switch (message.number) {
    case Wire.CHANGES_REQUEST:
      return reply(Wire.CHANGES_RESPONSE, account.storeNonce, 0, false, false, ...ownItems(parts));
    case Wire.DELTAS_REQUEST: {
      const [, member, stream] = message.elements;
      return reply(Wire.DELTAS_RESPONSE, isOwnStream(account, member, stream) ? catalog.head.raw : null, []);
    }
    case Wire.TRIE_REQUEST:
      return reply(Wire.TRIE_RESPONSE, ...answerTrieRequest(parts, message));
    case Wire.BLOCKS_REQUEST:
      return reply(Wire.BLOCKS_RESPONSE, false, [], account.log);
    case Wire.COMPARE_REQUEST:
      return reply(Wire.COMPARE_RESPONSE, account.storeNonce, 0, [[EMPTY, 0, null]]);
    case Wire.ITEMS_REQUEST: {
      const isRequested = (item) => includes(message.ids, splitSigned(item).id);
      return reply(Wire.ITEMS_RESPONSE, ...ownItems(parts).map((items) => items.filter(isRequested)));
    }
    case Wire.ADDRESS_REQUEST:
      return reply(Wire.ADDRESS_RESPONSE, "declined");
    case Wire.FORWARD_REQUEST:
      return [Wire.FORWARD_RESPONSE, "disabled"];
    case Wire.BACKUP_REQUEST:
      return reply(Wire.BACKUP_RESPONSE, "full");
    default:
      return null;
  }
}
