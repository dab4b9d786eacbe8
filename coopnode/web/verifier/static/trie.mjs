// The shape and hash of a catalog, and proofs that a record is in it or is not. Specification, section 7.
//
// The same tree holds the state of the co-op (10.6), so one climb serves both.

import { bigEndian, bytesOf, compare, join, need, same, startsWith } from "./bytes.mjs";
import { decode, encode } from "./encoding.mjs";
import { sha256 } from "./hashing.mjs";
import { MAX_INT, bin, int, list, row, text } from "./shape.mjs";

const ENTRY_BYTES = 68;
const LEAF_ENTRIES = 16;
const MAX_PROOF_BYTES = 8192;
const NO_HASH = new Uint8Array(32);
const EMPTY = { count: 0, size: 0, hash: NO_HASH };

const amount = int(0, MAX_INT);
export const LEVELS = list(0, 64, row(amount, amount, list(4, 4, bin(32))));
export const LEAF = bin(0, LEAF_ENTRIES * ENTRY_BYTES);
const COLLECTION = row(text(1, 32), int(1, MAX_INT), amount, bin(32));
const PROOF = row(int(1, 1), list(0, 32, COLLECTION), LEVELS, LEAF);

export function entryOf(key, value) {
  return join(sha256(key), sha256(value), bigEndian(key.length + value.length, 4));
}

function entriesOf(leaf) {
  return Array.from({ length: leaf.length / ENTRY_BYTES }, (_, at) =>
    leaf.subarray(at * ENTRY_BYTES, (at + 1) * ENTRY_BYTES),
  );
}

function sizeOf(entries) {
  return entries.reduce((size, entry) => size + new DataView(entry.buffer, entry.byteOffset + 64, 4).getUint32(0), 0);
}

function summaryOfLeaf(entries) {
  if (!entries.length) return EMPTY;
  return { count: entries.length, size: sizeOf(entries), hash: sha256(join(Uint8Array.of(1), ...entries)) };
}

function pair(left, right) {
  return same(left, NO_HASH) && same(right, NO_HASH) ? NO_HASH : sha256(join(Uint8Array.of(3), left, right));
}

function nodeHash(count, size, left, right) {
  return sha256(join(Uint8Array.of(2), bigEndian(count, 8), bigEndian(size, 8), left, right));
}

const digitAt = (hash, depth) => (depth % 2 ? hash[depth >> 1] & 15 : hash[depth >> 1] >> 4);

/** Return (count, size, hash) of the subtree that holds these sorted entries. */
function summarise(entries, depth = 0) {
  if (entries.length <= LEAF_ENTRIES) return summaryOfLeaf(entries);
  const children = Array.from({ length: 16 }, (_, digit) =>
    summarise(
      entries.filter((entry) => digitAt(entry, depth) === digit),
      depth + 1,
    ),
  );
  let hashes = children.map((child) => child.hash);
  while (hashes.length > 2) hashes = hashes.flatMap((one, at) => (at % 2 ? [] : [pair(one, hashes[at + 1])]));
  const [count, size] = [entries.length, sizeOf(entries)];
  return { count, size, hash: nodeHash(count, size, ...hashes) };
}

/** Return (count, size, hash) of the trie over these [key, value] records. */
export function trieOf(records) {
  return summarise(records.map(([key, value]) => entryOf(key, value)).sort(compare));
}

export function stateRoot(stateBody) {
  return sha256(join(Uint8Array.of(4), stateBody));
}

/**
 * Climb from a leaf to the root, along the path of *key* (7.6, rules 2 and 3).
 *
 * Returns (count, size, hash) of the root, and the entry of the key or null.
 */
export function climb(key, levels, leaf) {
  const path = sha256(key);
  need(leaf.length % ENTRY_BYTES === 0, "proof_mismatch", "no whole entries");
  const entries = entriesOf(leaf);
  entries.forEach((entry, at) => {
    need(at === 0 || compare(entries[at - 1], entry) < 0, "proof_mismatch", "entries out of order");
    const isBelow = levels.every((_, depth) => digitAt(entry, depth) === digitAt(path, depth));
    need(isBelow, "proof_mismatch", "an entry from elsewhere");
  });
  let below = summaryOfLeaf(entries);
  for (let depth = levels.length - 1; depth >= 0; depth--) {
    const [count, size, siblings] = levels[depth];
    const rises = count > LEAF_ENTRIES && count >= below.count && size >= below.size;
    need(rises, "proof_mismatch", "a node that holds less than its child");
    let { hash } = below;
    const digit = digitAt(path, depth);
    // Three pairs up, the fourth sibling is the other half of the node.
    const halves = siblings.map((sibling, step) => {
      const sides = (digit >> step) & 1 ? [sibling, hash] : [hash, sibling];
      if (step < 3) hash = pair(...sides);
      return sides;
    });
    below = { count, size, hash: nodeHash(count, size, ...halves[3]) };
  }
  return { root: below, entry: entries.find((entry) => startsWith(entry, path)) ?? null };
}

/** Return the entry of a record in the state with this root, or null: it has none with this key. */
export function checkProof(data, root, collection, key) {
  const [, collections, levels, leaf] = PROOF(decode(data, MAX_PROOF_BYTES));
  const isOrdered = collections.every((one, at) => at === 0 || compareNames(collections[at - 1], one) < 0);
  need(isOrdered, "proof_mismatch", "collections out of order");
  need(same(stateRoot(encode(collections)), root), "proof_mismatch", "not the state that was signed");
  const found = climb(key, levels, leaf);
  const [, count, size, hash] = collections.find(([name]) => name === collection) ?? [null, 0, 0, NO_HASH];
  const leads = found.root.count === count && found.root.size === size && same(found.root.hash, hash);
  need(leads, "proof_mismatch", "the path leads elsewhere");
  return found.entry;
}

const compareNames = ([one], [other]) => compare(bytesOf(one), bytesOf(other));

/** Refuse unless the proof shows this record or, where *value* is null, that there is none. */
export function checkRecord(data, root, collection, key, value) {
  const entry = checkProof(data, root, collection, key);
  const wanted = value === null ? null : entryOf(key, value);
  const isRight = entry === null || wanted === null ? entry === wanted : same(entry, wanted);
  need(isRight, "proof_mismatch", "another record was signed");
}
