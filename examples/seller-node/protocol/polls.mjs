/** Reading polls from blocks (§12.1). */
import { hex, same } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { decode, encode } from "./encoding.mjs";
import { decodeSigned } from "./signed.mjs";
import { statementOf } from "./statements.mjs";
import * as t from "./types.mjs";

const CERTIFICATE = t.row({ blocks: t.list(statementOf("block"), 1, 2048), finals: t.array, reconvenes: t.array });

/** A certificate's blocks. Trust only those that `traceChain` returns. */
export const decodeBlocks = (certificate) => CERTIFICATE(decode(certificate)).blocks;

/** §5.3 */
export function blockIdOf({ teller_epoch, slot, parent, time_ms, state, id }) {
  return sha256(encode([teller_epoch, slot, parent, time_ms, state, id]));
}

/** The blocks after `knownId` up to the proved one, oldest first, or null if any is missing (§12.1.1). */
export function traceChain(blocksById, knownId, provedId) {
  const chain = [];
  for (let id = provedId; !same(id, knownId); id = chain.at(-1).parent) {
    if (!blocksById.has(hex(id))) return null;
    chain.push(blocksById.get(hex(id)));
  }
  return chain.reverse();
}

const wordingOf = ({ title, text, options, seats, effect }) => ({ title, text, options, seats, effect });

/** Apply a block's action to a Map of polls, and return the poll that it opens or changes, if any. */
export function applyAction(polls, action) {
  if (action.kind === "open") {
    const proposal = decodeSigned(action.proposal, t.anyMap);
    const poll = { id: proposal.id, method: proposal.method, wording: wordingOf(proposal), nominees: [], version: 0 };
    polls.set(hex(poll.id), poll);
    return poll;
  }
  if (action.kind !== "amendment" && action.kind !== "nomination") return null;
  const statement = decodeSigned(action.statement, t.anyMap);
  const poll = polls.get(hex(statement.proposal));
  if (!poll) return null;
  if (action.kind === "amendment") poll.wording = wordingOf(statement);
  else poll.nominees = [...poll.nominees, hex(statement.candidate)].sort();
  poll.version += 1; // §12.2.2
  return poll;
}
