// Byte helpers and the protocol error type.
//
// All input is untrusted. A rule violation throws ProtocolError with a reason code from registry.md §3; any other
// exception is a bug in the verifier.

/** Input that violates the specification. `reason` is the reason code. */
export class ProtocolError extends Error {
  constructor(reason, detail = "") {
    super(detail ? `${reason}: ${detail}` : reason);
    this.reason = reason;
  }
}

/** Throw a ProtocolError with `reason` unless `condition` is true. */
export function ensure(condition, reason, detail) {
  if (!condition) throw new ProtocolError(reason, detail);
}

const UTF8_ENCODER = new TextEncoder();

export function encodeUtf8(text) {
  return UTF8_ENCODER.encode(text);
}

export function concatBytes(...parts) {
  const bytes = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}

/** Compare lexicographically; return a negative number, zero or a positive number. */
export function compareBytes(left, right) {
  const commonLength = Math.min(left.length, right.length);
  for (let index = 0; index < commonLength; index++) {
    if (left[index] !== right[index]) return left[index] - right[index];
  }
  return left.length - right.length;
}

export function bytesEqual(left, right) {
  return left.length === right.length && compareBytes(left, right) === 0;
}

export function startsWith(bytes, prefix) {
  return bytes.length >= prefix.length && bytesEqual(bytes.subarray(0, prefix.length), prefix);
}

const HEX_BY_BYTE = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

export function toHex(bytes) {
  let text = "";
  for (const byte of bytes) text += HEX_BY_BYTE[byte];
  return text;
}

/** Decode a hex string, or return null if it is invalid. */
export function fromHex(text) {
  if (text.length % 2 || !/^[0-9a-fA-F]*$/.test(text)) return null;
  return Uint8Array.from({ length: text.length / 2 }, (_, index) => parseInt(text.slice(2 * index, 2 * index + 2), 16));
}

/** Encode an unsigned integer as `length` big-endian bytes. */
export function toBigEndian(number, length) {
  const bytes = new Uint8Array(length);
  let rest = BigInt(number);
  for (let index = length - 1; index >= 0; index--) {
    bytes[index] = Number(rest & 255n);
    rest >>= 8n;
  }
  return bytes;
}

/** Decode little-endian bytes, as used by Ed25519, into a BigInt. */
export function fromLittleEndian(bytes) {
  return BigInt("0x" + (toHex(Uint8Array.from(bytes).reverse()) || "0"));
}
