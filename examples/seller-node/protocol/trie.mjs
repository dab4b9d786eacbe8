/** Merkle tries (§4). */
import { bigEndian, concat, hex, isAscending, same, split, ZERO_HASH } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { check } from "./errors.mjs";

export const MAX_LEAF_ENTRIES = 16;
const ENTRY_BYTES = 68;

export const trieEntry = (key, value) => concat(sha256(key), sha256(value), bigEndian(key.length + value.length, 4));

const keyHashOf = (entry) => entry.subarray(0, 32);
const digitAt = (bytes, depth) => parseInt(hex(bytes)[depth], 16);
const hashBranch = ({ count, size }, left, right) => sha256([2], bigEndian(count, 8), bigEndian(size, 8), left, right);

function hashPair(left, right) {
  return same(left, ZERO_HASH) && same(right, ZERO_HASH) ? ZERO_HASH : sha256([3], left, right);
}

function hashPairs(hashes) {
  if (hashes.length === 1) return hashes[0];
  const middle = hashes.length / 2;
  return hashPair(hashPairs(hashes.slice(0, middle)), hashPairs(hashes.slice(middle)));
}

/** The summaries of the 16 children of a subtree whose prefix has `depth` digits. */
export function summarizeChildren(entries, depth) {
  const children = Array.from({ length: 16 }, () => []);
  for (const entry of entries) children[digitAt(entry, depth)].push(entry);
  return children.map((child) => summarize(child, depth + 1));
}

/** The `{count, size, hash}` of entries with distinct keys (§4.1). */
export function summarize(entries, depth = 0) {
  const count = entries.length;
  const size = entries.reduce((sum, entry) => sum + entry.readUInt32BE(64), 0);
  if (count === 0) return { count, size, hash: ZERO_HASH };
  if (count <= MAX_LEAF_ENTRIES) return { count, size, hash: sha256([1], ...entries.toSorted(Buffer.compare)) };
  const hashes = summarizeChildren(entries, depth).map((child) => child.hash);
  return { count, size, hash: hashBranch({ count, size }, hashPairs(hashes.slice(0, 8)), hashPairs(hashes.slice(8))) };
}

/** Verify a key's value, or its absence if the value is null (§4.2). */
export function verifyPath({ key, value, levels, leaf }, root) {
  const keyHash = sha256(key);
  const prefix = hex(keyHash).slice(0, levels.length);
  const entries = split(leaf, ENTRY_BYTES);
  check(leaf.length % ENTRY_BYTES === 0 && isAscending(entries.map(keyHashOf)), "proof_mismatch");
  check(entries.every((entry) => hex(entry).startsWith(prefix)), "proof_mismatch");
  const match = entries.find((entry) => same(keyHashOf(entry), keyHash));
  check(value === null ? !match : same(match, trieEntry(key, value)), "proof_mismatch");

  let below = summarize(entries);
  let hash = below.hash;
  for (let depth = levels.length - 1; depth >= 0; depth -= 1) {
    const level = levels[depth];
    check(level.count > MAX_LEAF_ENTRIES && level.count >= below.count && level.size >= below.size, "proof_mismatch");
    for (const [bit, sibling] of level.siblings.entries()) {
      const pair = digitAt(keyHash, depth) & (1 << bit) ? [sibling, hash] : [hash, sibling];
      hash = bit < 3 ? hashPair(...pair) : hashBranch(level, ...pair);
    }
    below = level;
  }
  check(same(hash, root), "proof_mismatch");
}
