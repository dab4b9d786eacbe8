// Bytes, and the one way to say no.
//
// Everything that is checked here is bytes from somebody who may lie. A broken rule is a Refused with the reason word
// of the specification, section 12; any other error is a mistake of this page.

/** Bytes that break a rule of the specification. */
export class Refused extends Error {
  constructor(reason, detail = "") {
    super(detail ? `${reason}: ${detail}` : reason);
    this.reason = reason;
  }
}

/** Refuse with *reason* unless *holds*. */
export function need(holds, reason, detail) {
  if (!holds) throw new Refused(reason, detail);
}

const UTF8 = new TextEncoder();

export function bytesOf(text) {
  return UTF8.encode(text);
}

export function join(...parts) {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** Return a negative number, 0 or a positive one, as *one* stands before, at or behind *other* in byte order. */
export function compare(one, other) {
  const shorter = Math.min(one.length, other.length);
  for (let at = 0; at < shorter; at++) {
    if (one[at] !== other[at]) return one[at] - other[at];
  }
  return one.length - other.length;
}

export function same(one, other) {
  return one.length === other.length && compare(one, other) === 0;
}

export function startsWith(whole, start) {
  return whole.length >= start.length && same(whole.subarray(0, start.length), start);
}

const IN_HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

export function hex(bytes) {
  let text = "";
  for (const byte of bytes) text += IN_HEX[byte];
  return text;
}

/** Return the bytes of a hex text, or null if it is none. */
export function fromHex(text) {
  if (text.length % 2 || !/^[0-9a-fA-F]*$/.test(text)) return null;
  return Uint8Array.from({ length: text.length / 2 }, (_, at) => parseInt(text.slice(2 * at, 2 * at + 2), 16));
}

/** Return a whole number as *length* bytes, the highest first. */
export function bigEndian(number, length) {
  const bytes = new Uint8Array(length);
  let rest = BigInt(number);
  for (let at = length - 1; at >= 0; at--) {
    bytes[at] = Number(rest & 255n);
    rest >>= 8n;
  }
  return bytes;
}

/** Return the BigInt that bytes say, the lowest first, as Ed25519 has it. */
export function littleEndian(bytes) {
  return BigInt("0x" + (hex(Uint8Array.from(bytes).reverse()) || "0"));
}
