// Canonical MessagePack: one value, one encoding. Specification, section 2.
//
// Never repairs: what would be written differently is refused. Whole numbers come as Number where that is exact and as
// BigInt beyond, so equal values are always `===`; maps come as Map, bytes as Uint8Array.

import { Refused, bigEndian, bytesOf, compare, join, need } from "./bytes.mjs";

const MAX_DEPTH = 8;
const MAX_LISTS = 65_536;
const TEXT = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Return the value that *data* says. */
export function decode(data, maxBytes) {
  need(data.length <= maxBytes, "too_large");
  const reader = new Reader(data);
  const value = reader.value(0);
  need(reader.at === data.length, "trailing");
  return value;
}

class Reader {
  constructor(data) {
    this.data = data;
    this.at = 0;
    this.lists = 0;
  }

  take(length) {
    need(length <= this.data.length - this.at, "truncated");
    this.at += length;
    return this.data.subarray(this.at - length, this.at);
  }

  /** Read an unsigned number of *length* bytes, which must not fit into fewer, or be below *least*. */
  number(length, least) {
    let found = 0n;
    for (const byte of this.take(length)) found = (found << 8n) | BigInt(byte);
    need(found >= least, "not_canonical", "a shorter form says the same");
    return plain(found);
  }

  value(depth) {
    const first = this.take(1)[0];
    if (first <= 0x7f) return first;
    if (first <= 0x8f) return this.map(first & 15, depth + 1);
    if (first <= 0x9f) return this.list(first & 15, depth + 1);
    if (first <= 0xbf) return this.text(first & 31);
    if (first >= 0xe0) return first - 256;
    switch (first) {
      case 0xc0: return null;
      case 0xc1: throw new Refused("malformed", "a reserved byte");
      case 0xc2: return false;
      case 0xc3: return true;
      case 0xc4: return this.take(this.number(1, 0n));
      case 0xc5: return this.take(this.number(2, 1n << 8n));
      case 0xc6: return this.take(this.number(4, 1n << 16n));
      case 0xcc: return this.number(1, 1n << 7n);
      case 0xcd: return this.number(2, 1n << 8n);
      case 0xce: return this.number(4, 1n << 16n);
      case 0xcf: return this.number(8, 1n << 32n);
      case 0xd0: return this.negative(1, -(1n << 5n));
      case 0xd1: return this.negative(2, -(1n << 7n));
      case 0xd2: return this.negative(4, -(1n << 15n));
      case 0xd3: return this.negative(8, -(1n << 31n));
      case 0xd9: return this.text(this.number(1, 32n));
      case 0xda: return this.text(this.number(2, 1n << 8n));
      case 0xdb: return this.text(this.number(4, 1n << 16n));
      case 0xdc: return this.list(this.number(2, 16n), depth + 1);
      case 0xdd: return this.list(this.number(4, 1n << 16n), depth + 1);
      case 0xde: return this.map(this.number(2, 16n), depth + 1);
      case 0xdf: return this.map(this.number(4, 1n << 16n), depth + 1);
      default: throw new Refused("forbidden_type", "a float or an extension");
    }
  }

  /** Read a signed number, which must lie below *bound*: else a shorter form says the same. */
  negative(length, bound) {
    const found = BigInt.asIntN(8 * length, BigInt(this.number(length, 0n)));
    need(found < bound, "not_canonical", "a shorter form says the same");
    return plain(found);
  }

  text(length) {
    const bytes = this.take(length);
    try {
      return TEXT.decode(bytes);
    } catch {
      throw new Refused("malformed", "not UTF-8");
    }
  }

  list(length, depth) {
    this.open(length, depth);
    return Array.from({ length }, () => this.value(depth));
  }

  map(length, depth) {
    this.open(2 * length, depth);
    const found = new Map();
    let before = null;
    for (let number = 0; number < length; number++) {
      const start = this.at;
      const key = this.value(depth);
      need(typeof key === "string", "forbidden_type", "a key that is no text");
      const written = bytesOf(key);
      need(before === null || compare(before, written) < 0, "not_canonical", `the key at ${start} is not in order`);
      before = written;
      found.set(key, this.value(depth));
    }
    return found;
  }

  open(items, depth) {
    need(depth <= MAX_DEPTH, "too_deep");
    need(items <= this.data.length - this.at, "truncated", "more items than bytes");
    this.lists += 1;
    need(this.lists <= MAX_LISTS, "too_large", "more lists and maps than allowed");
  }
}

function plain(number) {
  const short = Number(number);
  return Number.isSafeInteger(short) ? short : number;
}

/** Return the one encoding of a value. */
export function encode(value) {
  if (value === null) return Uint8Array.of(0xc0);
  if (typeof value === "boolean") return Uint8Array.of(value ? 0xc3 : 0xc2);
  if (typeof value === "number" || typeof value === "bigint") return encodeNumber(BigInt(value));
  if (typeof value === "string") {
    const bytes = bytesOf(value);
    const isShort = bytes.length < 32;
    return join(isShort ? Uint8Array.of(0xa0 | bytes.length) : sized([0xd9, 0xda, 0xdb], bytes.length), bytes);
  }
  if (value instanceof Uint8Array) return join(sized([0xc4, 0xc5, 0xc6], value.length), value);
  const [short, long, items] = Array.isArray(value)
    ? [0x90, [0xdc, 0xdd], value]
    : [0x80, [0xde, 0xdf], [...value].sort(([one], [other]) => compare(bytesOf(one), bytesOf(other))).flat()];
  const length = Array.isArray(value) ? value.length : value.size;
  return join(length < 16 ? Uint8Array.of(short | length) : sized([null, ...long], length), ...items.map(encode));
}

function encodeNumber(number) {
  if (number >= 0n) return number < 128n ? Uint8Array.of(Number(number)) : sized([0xcc, 0xcd, 0xce, 0xcf], number);
  if (number >= -32n) return Uint8Array.of(256 + Number(number));
  const place = [8n, 16n, 32n, 64n].findIndex((bits) => number >= -(1n << (bits - 1n)));
  return join(Uint8Array.of(0xd0 + place), bigEndian(BigInt.asUintN(8 << place, number), 1 << place));
}

/** Return the first of *tags* whose 1, 2, 4 or 8 bytes hold *number*, and these bytes. */
function sized(tags, number) {
  const place = tags.findIndex((tag, at) => tag !== null && BigInt(number) < 1n << BigInt(8 << at));
  return join(Uint8Array.of(tags[place]), bigEndian(number, 1 << place));
}
