// The signed summary of a catalog, and records that come with their proofs. Specification, sections 8 and 7.7.

import { bigEndian, compare, need, same } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { MEMBER_ID_BYTES, keyFor, needVersionOne } from "./identity.mjs";
import { covered, openSigned, verify } from "./keys.mjs";
import { MAX_EPOCH, MAX_INT, bin, int, list, maybe, row, text } from "./shape.mjs";
import { checkRecord } from "./trie.mjs";

const MAX_HEAD_BYTES = 512;
const MAX_PROVED_BYTES = 1048576;
const MAX_AHEAD_MS = 300000;

const any = int(0, MAX_INT);
const LAYOUT = {
  version: int(1, 1),
  memberId: bin(MEMBER_ID_BYTES),
  stream: int(0, 15),
  epoch: int(0, MAX_EPOCH),
  rev: any,
  instance: bin(8),
  prev: bin(32),
  stateRoot: bin(32),
  records: any,
  bytes: any,
  sinceRev: any,
  opsRoot: bin(32),
  opsCount: int(0, 1000),
  opsBytes: int(0, 1048576),
  flags: int(0, 0),
};
const HEAD = row(...Object.values(LAYOUT));

/** Read a head, without its signature. */
export function readHead(data) {
  const { signature, body, id } = openSigned(data, MAX_HEAD_BYTES);
  const value = decode(body, MAX_HEAD_BYTES);
  if (Array.isArray(value)) needVersionOne(value[0]);
  const items = HEAD(value);
  const head = Object.fromEntries(Object.keys(LAYOUT).map((name, place) => [name, items[place]]));
  const hasOps = head.opsCount !== 0;
  need((head.sinceRev !== 0) === hasOps && head.sinceRev < head.rev, "out_of_range", "since_rev");
  need(hasOps || (head.opsBytes === 0 && same(head.opsRoot, bigEndian(0, 32))), "out_of_range", "no operations");
  return { ...head, id, body, signature };
}

/** Refuse unless the author has signed the head, by its *identity* log. */
export async function verifyHead(head, coopId, identity) {
  await verify(keyFor(identity, head.epoch), head.signature, covered("head", coopId, head.body));
}

/** When the author's clock says that it has signed, in milliseconds. */
export function signedMs(head) {
  return Number(BigInt(head.rev) / 1000n);
}

/** Refuse a head that is dated too far ahead of this clock (8.5). */
export function needNotFuture(head, nowMs) {
  need(signedMs(head) <= nowMs + MAX_AHEAD_MS, "future");
}

/** Return -1, 0 or 1, as the version of *one* is lower than that of *other*, the same or higher. */
export function compareVersions(one, other) {
  const [left, right] = one.epoch === other.epoch ? [one.rev, other.rev] : [one.epoch, other.epoch];
  return left < right ? -1 : Number(left > right);
}

/** Refuse unless *later* replaces *current* (8.4). */
export function needReplaces(later, current) {
  const order = compareVersions(later, current);
  need(order !== 0 || same(later.id, current.id), "equivocation");
  need(order > 0, "stale");
}

/** Return which of two heads of one version holds: the one with the lower id. */
export function holding(one, other) {
  return compare(one.id, other.id) < 0 ? one : other;
}

const PROVED = row(
  int(1, 1),
  any,
  list(0, 256, bin(65, 64 + MAX_HEAD_BYTES)),
  list(0, 256, row(int(0, 255), text(1, 32), bin(1, 96), maybe(bin(0, 16384)), bin(1, 8192))),
);

/** Return records [{head, collection, key, value}] whose proofs lead to their heads. The heads are not verified yet. */
export function readProved(data) {
  const [, , signed, rows] = PROVED(decode(data, MAX_PROVED_BYTES));
  const heads = signed.map(readHead);
  return rows.map(([place, collection, key, value, proof]) => {
    need(place < heads.length, "out_of_range", "no such head");
    checkRecord(proof, heads[place].stateRoot, collection, key, value);
    return { head: heads[place], collection, key, value };
  });
}
