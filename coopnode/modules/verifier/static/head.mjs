// Heads (signed catalog summaries) and records bundled with their proofs. See core.md §8.2 and catalog.md §2.3.

import { bytesEqual, compareBytes, ensure, toBigEndian } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { MEMBER_ID_BYTES, checkVersion, getKeyForEpoch } from "./identity.mjs";
import { buildSigningInput, parseSignedObject, verifySignature } from "./keys.mjs";
import { verifyRecord } from "./trie.mjs";
import { MAX_EPOCH, MAX_INT, array, binary, integer, nullable, text, tupleOf } from "./validation.mjs";

const MAX_HEAD_BYTES = 512;
const MAX_PROVED_BYTES = 1048576;
const MAX_CLOCK_SKEW_MS = 300000;

const validateUint64 = integer(0, MAX_INT);
const HEAD_FIELDS = {
  version: integer(1, 1),
  memberId: binary(MEMBER_ID_BYTES),
  stream: integer(0, 15),
  epoch: integer(0, MAX_EPOCH),
  rev: validateUint64,
  instance: binary(8),
  prev: binary(32),
  stateRoot: binary(32),
  records: validateUint64,
  bytes: validateUint64,
  sinceRev: validateUint64,
  deltaRoot: binary(32),
  deltaOpCount: integer(0, 1000),
  deltaBytes: integer(0, 1048576),
  flags: integer(0, 0),
};
const HEAD_ROW = tupleOf(...Object.values(HEAD_FIELDS));

/** Decode a head without verifying its signature. */
export function decodeHead(data) {
  const { signature, body, id } = parseSignedObject(data, MAX_HEAD_BYTES);
  const value = decode(body, MAX_HEAD_BYTES);
  if (Array.isArray(value)) checkVersion(value[0]);
  const items = HEAD_ROW(value);
  const head = Object.fromEntries(Object.keys(HEAD_FIELDS).map((name, index) => [name, items[index]]));
  const hasDelta = head.deltaOpCount !== 0;
  ensure((head.sinceRev !== 0) === hasDelta && head.sinceRev < head.rev, "out_of_range", "since_rev");
  ensure(
    hasDelta || (head.deltaBytes === 0 && bytesEqual(head.deltaRoot, toBigEndian(0, 32))),
    "out_of_range",
    "no operations",
  );
  return { ...head, id, body, signature };
}

/** Verify a head's signature against its author's resolved identity. */
export async function verifyHead(head, coopId, identity) {
  await verifySignature(
    getKeyForEpoch(identity, head.epoch),
    head.signature,
    buildSigningInput("head", coopId, head.body),
  );
}

/** Return the signing time in milliseconds, by the author's clock. */
export function getSignedMs(head) {
  return Number(BigInt(head.rev) / 1000n);
}

/** Reject a head dated too far ahead of the local clock (8.5). */
export function checkNotFuture(head, nowMs) {
  ensure(getSignedMs(head) <= nowMs + MAX_CLOCK_SKEW_MS, "future");
}

/** Compare two heads by (epoch, rev); return -1, 0 or 1. */
export function compareVersions(first, second) {
  const [left, right] = first.epoch === second.epoch ? [first.rev, second.rev] : [first.epoch, second.epoch];
  return left < right ? -1 : Number(left > right);
}

/** Throw unless `candidate` supersedes `current` (8.4). */
export function checkHeadSupersedes(candidate, current) {
  const order = compareVersions(candidate, current);
  ensure(order !== 0 || bytesEqual(candidate.id, current.id), "equivocation");
  ensure(order > 0, "stale");
}

/** Return the winner of two heads with the same version: the one with the lower ID. */
export function breakTie(left, right) {
  return compareBytes(left.id, right.id) < 0 ? left : right;
}

const PROVED_RECORDS_ROW = tupleOf(
  integer(1, 1),
  validateUint64,
  array(0, 256, binary(65, 64 + MAX_HEAD_BYTES)),
  array(0, 256, tupleOf(integer(0, 255), text(1, 32), binary(1, 96), nullable(binary(0, 16384)), binary(1, 8192))),
);

/** Return [{head, collection, key, value}], each verified against its head. Head signatures are not verified. */
export function decodeProvedRecords(data) {
  const [, , encodedHeads, rows] = PROVED_RECORDS_ROW(decode(data, MAX_PROVED_BYTES));
  const heads = encodedHeads.map(decodeHead);
  return rows.map(([headIndex, collection, key, value, proof]) => {
    ensure(headIndex < heads.length, "out_of_range", "no such head");
    verifyRecord(proof, heads[headIndex].stateRoot, collection, key, value);
    return { head: heads[headIndex], collection, key, value };
  });
}
