// Canonical MessagePack: every value has exactly one encoding. See core.md §2.1.
//
// Non-canonical input is rejected. Integers decode to Number when safe and to BigInt otherwise, so equal values are
// always `===`. Maps decode to Map, binary data to Uint8Array.

import { ProtocolError, compareBytes, concatBytes, encodeUtf8, ensure, toBigEndian } from "./bytes.mjs";

const MAX_DEPTH = 8;
const MAX_CONTAINERS = 65_536;
const UTF8_DECODER = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decode one value. Throws ProtocolError if `data` is invalid, non-canonical or longer than `maxBytes`. */
export function decode(data, maxBytes) {
  ensure(data.length <= maxBytes, "too_large");
  const reader = new MessagePackReader(data);
  const value = reader.readValue(0);
  ensure(reader.offset === data.length, "trailing");
  return value;
}

class MessagePackReader {
  constructor(data) {
    this.data = data;
    this.offset = 0;
    this.containerCount = 0;
  }

  readBytes(length) {
    ensure(length <= this.data.length - this.offset, "truncated");
    this.offset += length;
    return this.data.subarray(this.offset - length, this.offset);
  }

  /** Read an unsigned integer of `length` bytes. A value below `minimum` has a shorter encoding. */
  readUnsigned(length, minimum) {
    let result = 0n;
    for (const byte of this.readBytes(length)) result = (result << 8n) | BigInt(byte);
    ensure(result >= minimum, "not_canonical", "not the shortest encoding");
    return narrowInteger(result);
  }

  readValue(depth) {
    const first = this.readBytes(1)[0];
    if (first <= 0x7f) return first;
    if (first <= 0x8f) return this.readMap(first & 15, depth + 1);
    if (first <= 0x9f) return this.readArray(first & 15, depth + 1);
    if (first <= 0xbf) return this.readString(first & 31);
    if (first >= 0xe0) return first - 256;
    switch (first) {
      case 0xc0: return null;
      case 0xc1: throw new ProtocolError("malformed", "a reserved byte");
      case 0xc2: return false;
      case 0xc3: return true;
      case 0xc4: return this.readBytes(this.readUnsigned(1, 0n));
      case 0xc5: return this.readBytes(this.readUnsigned(2, 1n << 8n));
      case 0xc6: return this.readBytes(this.readUnsigned(4, 1n << 16n));
      case 0xcc: return this.readUnsigned(1, 1n << 7n);
      case 0xcd: return this.readUnsigned(2, 1n << 8n);
      case 0xce: return this.readUnsigned(4, 1n << 16n);
      case 0xcf: return this.readUnsigned(8, 1n << 32n);
      case 0xd0: return this.readNegative(1, -(1n << 5n));
      case 0xd1: return this.readNegative(2, -(1n << 7n));
      case 0xd2: return this.readNegative(4, -(1n << 15n));
      case 0xd3: return this.readNegative(8, -(1n << 31n));
      case 0xd9: return this.readString(this.readUnsigned(1, 32n));
      case 0xda: return this.readString(this.readUnsigned(2, 1n << 8n));
      case 0xdb: return this.readString(this.readUnsigned(4, 1n << 16n));
      case 0xdc: return this.readArray(this.readUnsigned(2, 16n), depth + 1);
      case 0xdd: return this.readArray(this.readUnsigned(4, 1n << 16n), depth + 1);
      case 0xde: return this.readMap(this.readUnsigned(2, 16n), depth + 1);
      case 0xdf: return this.readMap(this.readUnsigned(4, 1n << 16n), depth + 1);
      default: throw new ProtocolError("forbidden_type", "a float or an extension");
    }
  }

  /** Read a negative integer. A value at or above `bound` has a shorter encoding. */
  readNegative(length, bound) {
    const result = BigInt.asIntN(8 * length, BigInt(this.readUnsigned(length, 0n)));
    ensure(result < bound, "not_canonical", "not the shortest encoding");
    return narrowInteger(result);
  }

  readString(length) {
    const bytes = this.readBytes(length);
    try {
      return UTF8_DECODER.decode(bytes);
    } catch {
      throw new ProtocolError("malformed", "not UTF-8");
    }
  }

  readArray(length, depth) {
    this.enterContainer(length, depth);
    return Array.from({ length }, () => this.readValue(depth));
  }

  readMap(length, depth) {
    this.enterContainer(2 * length, depth);
    const result = new Map();
    let previousKey = null;
    for (let index = 0; index < length; index++) {
      const start = this.offset;
      const key = this.readValue(depth);
      ensure(typeof key === "string", "forbidden_type", "map key is not a string");
      const keyBytes = encodeUtf8(key);
      ensure(
        previousKey === null || compareBytes(previousKey, keyBytes) < 0,
        "not_canonical",
        `the key at ${start} is not in order`,
      );
      previousKey = keyBytes;
      result.set(key, this.readValue(depth));
    }
    return result;
  }

  enterContainer(items, depth) {
    ensure(depth <= MAX_DEPTH, "too_deep");
    ensure(items <= this.data.length - this.offset, "truncated", "more items than bytes");
    this.containerCount += 1;
    ensure(this.containerCount <= MAX_CONTAINERS, "too_large", "too many arrays and maps");
  }
}

function narrowInteger(number) {
  const narrowed = Number(number);
  return Number.isSafeInteger(narrowed) ? narrowed : number;
}

/** Return the canonical encoding of a value. */
export function encode(value) {
  if (value === null) return Uint8Array.of(0xc0);
  if (typeof value === "boolean") return Uint8Array.of(value ? 0xc3 : 0xc2);
  if (typeof value === "number" || typeof value === "bigint") return encodeInteger(BigInt(value));
  if (typeof value === "string") {
    const bytes = encodeUtf8(value);
    const isShort = bytes.length < 32;
    return concatBytes(
      isShort ? Uint8Array.of(0xa0 | bytes.length) : encodeTagged([0xd9, 0xda, 0xdb], bytes.length),
      bytes,
    );
  }
  if (value instanceof Uint8Array) return concatBytes(encodeTagged([0xc4, 0xc5, 0xc6], value.length), value);
  const [fixTag, sizedTags, items] = Array.isArray(value)
    ? [0x90, [0xdc, 0xdd], value]
    : [
        0x80,
        [0xde, 0xdf],
        [...value].sort(([left], [right]) => compareBytes(encodeUtf8(left), encodeUtf8(right))).flat(),
      ];
  const length = Array.isArray(value) ? value.length : value.size;
  return concatBytes(
    length < 16 ? Uint8Array.of(fixTag | length) : encodeTagged([null, ...sizedTags], length),
    ...items.map(encode),
  );
}

function encodeInteger(number) {
  if (number >= 0n)
    return number < 128n ? Uint8Array.of(Number(number)) : encodeTagged([0xcc, 0xcd, 0xce, 0xcf], number);
  if (number >= -32n) return Uint8Array.of(256 + Number(number));
  const index = [8n, 16n, 32n, 64n].findIndex((bits) => number >= -(1n << (bits - 1n)));
  return concatBytes(Uint8Array.of(0xd0 + index), toBigEndian(BigInt.asUintN(8 << index, number), 1 << index));
}

/** Encode `number` in the fewest of 1, 2, 4 or 8 bytes, prefixed by the matching entry of `tags`. */
function encodeTagged(tags, number) {
  const sizeIndex = tags.findIndex((tag, index) => tag !== null && BigInt(number) < 1n << BigInt(8 << index));
  return concatBytes(Uint8Array.of(tags[sizeIndex]), toBigEndian(number, 1 << sizeIndex));
}
