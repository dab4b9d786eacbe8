/** Direct messages and threads (§10.1, §10.2, §10.6). */
import { concat, includes, isAscending, same } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { decode } from "./encoding.mjs";
import { check } from "./errors.mjs";
import { decodeSigned } from "./signed.mjs";
import * as t from "./types.mjs";

const MAX_DIRECT_MESSAGE_BYTES = 1048576;
const PLAINTEXT = t.row({ signed: t.bin(65, MAX_DIRECT_MESSAGE_BYTES), privatePart: t.nullable(t.bin(17, 786432)) });
const MESSAGE = t.map({
  v: t.format,
  author: t.bin(21),
  epoch: t.serial,
  kind: t.text(1, 32),
  body: t.anyMap,
  thread: t.bin(16),
  number: t.int(0, 9999),
  to: t.list(t.bin(21), 1, 64),
  read: t.list(t.int(0, 10000), 1, 64),
  sent_ms: t.time,
  salt: t.bin(16),
  private: t.nullable(t.hash),
});

export const memberOf = (party) => party.subarray(0, 20);
export const partyOf = (member) => concat(member, [0]);

/** Decode a direct message. Call `verifyAuthor` and `checkThreadId` next. */
export function decodeMessage(data) {
  const message = decodeSigned(data, MESSAGE, MAX_DIRECT_MESSAGE_BYTES - 64);
  check(isAscending(message.to) && !includes(message.to, message.author), "not_canonical");
  check(message.read.length === message.to.length, "wrong_shape");
  return { ...message, member: memberOf(message.author) };
}

/** Decode a message, and add its private part as `privateFields` (§10.2.1). */
export function decodePlaintext(data) {
  const { signed, privatePart } = PLAINTEXT(decode(data, { maxBytes: MAX_DIRECT_MESSAGE_BYTES }));
  const message = decodeMessage(signed);
  if (!privatePart) return message;
  check(same(sha256(privatePart), message.private), "proof_mismatch");
  return { ...message, privateFields: t.anyMap(decode(privatePart.subarray(16))) };
}

/** §10.1.1 */
export function checkThreadId({ author, to, thread, kind, read }) {
  check(to.length === 1, "not_a_party");
  const fits = (starter, responder) => {
    const hash = sha256("coopnode/thread/v1\0", thread.subarray(8), memberOf(starter), memberOf(responder), kind);
    return same(hash.subarray(0, 8), thread.subarray(0, 8));
  };
  check(fits(author, to[0]) || (read[0] > 0 && fits(to[0], author)), "not_a_party");
}

function untilFirstGap(messages) {
  const sorted = messages.toSorted((left, right) => left.number - right.number);
  return sorted.filter((message, index) => message.number === index);
}

/** Merge both parties' messages, leaving out those that have to wait (§10.6). */
export function orderMessages(leaderMessages, otherMessages) {
  const leading = untilFirstGap(leaderMessages);
  const others = untilFirstGap(otherMessages);
  const ordered = [];
  let placed = 0;
  for (const message of leading) {
    const [read] = message.read;
    if (read > others.length) return ordered;
    ordered.push(...others.slice(placed, read));
    placed = Math.max(placed, read);
    ordered.push(message);
  }
  for (const message of others.slice(placed)) {
    if (message.read[0] > leading.length) break;
    ordered.push(message);
  }
  return ordered;
}
