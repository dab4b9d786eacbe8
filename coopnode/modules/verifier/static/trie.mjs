// The catalog's Merkle trie, with inclusion and exclusion proofs. See core.md §4.
//
// The co-op state uses the same trie (10.6), so `computeRoot` serves both.

import { bytesEqual, compareBytes, concatBytes, encodeUtf8, ensure, startsWith, toBigEndian } from "./bytes.mjs";
import { decode, encode } from "./encoding.mjs";
import { sha256 } from "./sha2.mjs";
import { MAX_INT, array, binary, integer, text, tupleOf } from "./validation.mjs";

const ENTRY_BYTES = 68;
const LEAF_ENTRIES = 16;
const MAX_PROOF_BYTES = 8192;
const EMPTY_HASH = new Uint8Array(32);
const EMPTY_SUMMARY = { count: 0, size: 0, hash: EMPTY_HASH };

const validateCount = integer(0, MAX_INT);
export const PROOF_LEVELS = array(0, 64, tupleOf(validateCount, validateCount, array(4, 4, binary(32))));
export const PROOF_LEAF = binary(0, LEAF_ENTRIES * ENTRY_BYTES);
const COLLECTION_ROW = tupleOf(text(1, 32), integer(1, MAX_INT), validateCount, binary(32));
const RECORD_PROOF_ROW = tupleOf(integer(1, 1), array(0, 32, COLLECTION_ROW), PROOF_LEVELS, PROOF_LEAF);

export function makeEntry(key, value) {
  return concatBytes(sha256(key), sha256(value), toBigEndian(key.length + value.length, 4));
}

function splitLeaf(leaf) {
  return Array.from({ length: leaf.length / ENTRY_BYTES }, (_, index) =>
    leaf.subarray(index * ENTRY_BYTES, (index + 1) * ENTRY_BYTES),
  );
}

function sumEntrySizes(entries) {
  return entries.reduce((size, entry) => size + new DataView(entry.buffer, entry.byteOffset + 64, 4).getUint32(0), 0);
}

function summarizeLeaf(entries) {
  if (!entries.length) return EMPTY_SUMMARY;
  return {
    count: entries.length,
    size: sumEntrySizes(entries),
    hash: sha256(concatBytes(Uint8Array.of(1), ...entries)),
  };
}

function hashPair(left, right) {
  return bytesEqual(left, EMPTY_HASH) && bytesEqual(right, EMPTY_HASH)
    ? EMPTY_HASH
    : sha256(concatBytes(Uint8Array.of(3), left, right));
}

function hashNode(count, size, left, right) {
  return sha256(concatBytes(Uint8Array.of(2), toBigEndian(count, 8), toBigEndian(size, 8), left, right));
}

const getNibble = (hash, depth) => (depth % 2 ? hash[depth >> 1] & 15 : hash[depth >> 1] >> 4);

/** Return {count, size, hash} of the subtree with these sorted entries. */
export function summarizeEntries(entries, depth = 0) {
  if (entries.length <= LEAF_ENTRIES) return summarizeLeaf(entries);
  const children = Array.from({ length: 16 }, (_, nibble) =>
    summarizeEntries(
      entries.filter((entry) => getNibble(entry, depth) === nibble),
      depth + 1,
    ),
  );
  let hashes = children.map((child) => child.hash);
  while (hashes.length > 2)
    hashes = hashes.flatMap((hash, index) => (index % 2 ? [] : [hashPair(hash, hashes[index + 1])]));
  const [count, size] = [entries.length, sumEntrySizes(entries)];
  return { count, size, hash: hashNode(count, size, ...hashes) };
}

/** Return {count, size, hash} of the trie over [key, value] records. */
export function summarizeRecords(records) {
  return summarizeEntries(records.map(([key, value]) => makeEntry(key, value)).sort(compareBytes));
}

export function computeStateRoot(stateBody) {
  return sha256(concatBytes(Uint8Array.of(4), stateBody));
}

/**
 * Hash from a leaf up to the root along the path of `key` (7.6, rules 2 and 3).
 *
 * Returns {root, entry}: the root's {count, size, hash}, and the key's entry or null.
 */
export function computeRoot(key, levels, leaf) {
  const path = sha256(key);
  ensure(leaf.length % ENTRY_BYTES === 0, "proof_mismatch", "partial entry in leaf");
  const entries = splitLeaf(leaf);
  entries.forEach((entry, index) => {
    ensure(index === 0 || compareBytes(entries[index - 1], entry) < 0, "proof_mismatch", "entries out of order");
    const isOnPath = levels.every((_, depth) => getNibble(entry, depth) === getNibble(path, depth));
    ensure(isOnPath, "proof_mismatch", "entry is not on the path");
  });
  let summary = summarizeLeaf(entries);
  for (let depth = levels.length - 1; depth >= 0; depth--) {
    const [count, size, siblings] = levels[depth];
    const coversChild = count > LEAF_ENTRIES && count >= summary.count && size >= summary.size;
    ensure(coversChild, "proof_mismatch", "node is smaller than its child");
    let { hash } = summary;
    const nibble = getNibble(path, depth);
    // Three siblings are hashed in pairwise; the fourth is the other half of the node.
    const halves = siblings.map((sibling, step) => {
      const sides = (nibble >> step) & 1 ? [sibling, hash] : [hash, sibling];
      if (step < 3) hash = hashPair(...sides);
      return sides;
    });
    summary = { count, size, hash: hashNode(count, size, ...halves[3]) };
  }
  return { root: summary, entry: entries.find((entry) => startsWith(entry, path)) ?? null };
}

/** Verify a proof against a state root. Returns the record's entry, or null if the key is absent. */
export function verifyRecordProof(data, root, collection, key) {
  const [, collections, levels, leaf] = RECORD_PROOF_ROW(decode(data, MAX_PROOF_BYTES));
  const isOrdered = collections.every((row, index) => index === 0 || compareNames(collections[index - 1], row) < 0);
  ensure(isOrdered, "proof_mismatch", "collections out of order");
  ensure(bytesEqual(computeStateRoot(encode(collections)), root), "proof_mismatch", "state root mismatch");
  const result = computeRoot(key, levels, leaf);
  const [, count, size, hash] = collections.find(([name]) => name === collection) ?? [null, 0, 0, EMPTY_HASH];
  const matchesRoot = result.root.count === count && result.root.size === size && bytesEqual(result.root.hash, hash);
  ensure(matchesRoot, "proof_mismatch", "collection root mismatch");
  return result.entry;
}

const compareNames = ([left], [right]) => compareBytes(encodeUtf8(left), encodeUtf8(right));

/** Throw unless the proof shows this record or, if `value` is null, its absence. */
export function verifyRecord(data, root, collection, key, value) {
  const entry = verifyRecordProof(data, root, collection, key);
  const expected = value === null ? null : makeEntry(key, value);
  const matches = entry === null || expected === null ? entry === expected : bytesEqual(entry, expected);
  ensure(matches, "proof_mismatch", "record differs from the signed one");
}
