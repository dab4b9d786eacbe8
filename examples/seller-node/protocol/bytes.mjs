/** Byte strings (§1.2). IDs are Buffers, and hex where they are the keys of a Map. */
export const EMPTY = Buffer.alloc(0);
export const ZERO_HASH = Buffer.alloc(32);

export const hex = (bytes) => bytes.toString("hex");
export const fromHex = (digits) => Buffer.from(digits, "hex");

/** Join Buffers, strings and arrays of bytes. */
export const concat = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));

/** Whether both byte strings are present and equal. */
export const same = (left, right) => Boolean(left && right && left.equals(right));
export const includes = (ids, wanted) => ids.some((id) => same(id, wanted));
export const isAscending = (ids) => ids.every((id, index) => index === 0 || ids[index - 1].compare(id) < 0);
export const bigEndian = (integer, length) => fromHex(integer.toString(16).padStart(2 * length, "0"));

/** Cut bytes into pieces of one length. The last can be shorter. */
export function split(bytes, length) {
  const pieces = [];
  for (let start = 0; start < bytes.length; start += length) {
    pieces.push(bytes.subarray(start, start + length));
  }
  return pieces;
}
