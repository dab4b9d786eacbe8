/** Wire messages (§9.1, §9.6). */
import { decode, isInteger } from "./encoding.mjs";
import { check } from "./errors.mjs";
import * as t from "./types.mjs";

const MAX_MESSAGE_VALUES = 32768;

export const Wire = {
  HELLO: 1,
  AUTH: 2,
  STATUS: 10,
  PUSH: 11,
  CHANGES_REQUEST: 12,
  CHANGES_RESPONSE: 13,
  DELTAS_REQUEST: 14,
  DELTAS_RESPONSE: 15,
  TRIE_REQUEST: 16,
  TRIE_RESPONSE: 17,
  BLOCKS_REQUEST: 18,
  BLOCKS_RESPONSE: 19,
  PING: 20,
  PONG: 21,
  CLOSE: 23,
  COMPARE_REQUEST: 24,
  COMPARE_RESPONSE: 25,
  ITEMS_REQUEST: 26,
  ITEMS_RESPONSE: 27,
  BUSY: 31,
  ADDRESS_REQUEST: 32,
  ADDRESS_RESPONSE: 33,
  FORWARD_REQUEST: 34,
  FORWARD_RESPONSE: 35,
  BACKUP_REQUEST: 38,
  BACKUP_RESPONSE: 39,
};

const HEAD = t.bin(65, 576);
const SIGNED_LIST = t.list(t.signed, 0, 1000);
const ITEMS = { heads: t.list(HEAD, 0, 1000), statements: SIGNED_LIST, identities: SIGNED_LIST };
const PREFIX = t.matching(/^[0-9a-f]{0,64}$/);
const CHILDREN = t.list(t.row({ count: t.u64, size: t.u64, hash: t.hash }), 16, 16);

function parseSubtree(row) {
  const content = t.array(row)[1] === 0 ? CHILDREN : t.bin(0, 1114112);
  return t.row({ prefix: PREFIX, form: t.int(0, 1), content })(row);
}

export const WIRE_ELEMENTS = {
  [Wire.HELLO]: {
    version: t.int(0, 255),
    coopId: t.hash,
    member: t.memberId,
    instance: t.bin(8),
    log: t.list(t.signed, 1, 256),
  },
  [Wire.AUTH]: { signature: t.bin(64) },
  [Wire.STATUS]: {
    slot: t.u64,
    blockId: t.hash,
    storeNonce: t.bin(8),
    heads: t.list(HEAD, 0, 16),
    clockMs: t.u64,
    replica: t.optional(t.text(1, 16)),
  },
  [Wire.PUSH]: ITEMS,
  [Wire.CHANGES_REQUEST]: { request: t.u32, storeNonce: t.bin(8), cursor: t.u64, frontier: t.hash },
  [Wire.CHANGES_RESPONSE]: { request: t.u32, storeNonce: t.bin(8), cursor: t.u64, inSync: t.bool, more: t.bool, ...ITEMS },
  [Wire.TRIE_REQUEST]: {
    request: t.u32,
    member: t.memberId,
    stream: t.int(0, 15),
    root: t.hash,
    collection: t.text(0, 32),
    prefixes: t.list(PREFIX, 0, 256),
  },
  [Wire.TRIE_RESPONSE]: {
    request: t.u32,
    head: t.nullable(HEAD),
    body: t.bin(0, 4096),
    subtrees: t.list(parseSubtree, 0, 256),
  },
  [Wire.BLOCKS_REQUEST]: { request: t.u32, afterSlot: t.u64 },
  [Wire.BLOCKS_RESPONSE]: {
    request: t.u32,
    more: t.bool,
    certificates: t.list(t.bin(1, 2097152), 0, 1000),
    identities: SIGNED_LIST,
  },
  [Wire.PING]: { nonce: t.u64 },
  [Wire.PONG]: { nonce: t.u64 },
  [Wire.CLOSE]: { reason: t.text(1, 40), detail: t.text(0, 500) },
  [Wire.ITEMS_REQUEST]: { request: t.u32, ids: t.list(t.hash, 1, 1000) },
  [Wire.ITEMS_RESPONSE]: { request: t.u32, ...ITEMS },
  [Wire.BUSY]: { request: t.u32, retryMs: t.int(1, 60000) },
};

/** Return a message's number and named elements (§9.1.1), or its raw `elements` if §9.1 does not list it. */
export function decodeWireMessage(data) {
  const value = decode(data, { canonical: false, maxValues: MAX_MESSAGE_VALUES });
  const [number, ...elements] = t.array(value);
  check(isInteger(number), "wrong_shape");
  if (!(number in WIRE_ELEMENTS)) return { number, elements };
  if (number === Wire.STATUS && elements.length === 5) elements.push(undefined); // The replica is optional.
  return { number, ...t.row(WIRE_ELEMENTS[number])(elements) };
}
