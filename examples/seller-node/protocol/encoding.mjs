/** Canonical MessagePack (§2.1). A bin is a Buffer, and an integer is a BigInt only if a Number cannot hold it. */
import { isUtf8 } from "node:buffer";
import { bigEndian, concat, hex } from "./bytes.mjs";
import { check } from "./errors.mjs";

export const MAX_MESSAGE_BYTES = 2097152;
const MAX_DEPTH = 8;
const MAX_CONTAINERS = 65536;

export const isInteger = (value) => Number.isInteger(value) || typeof value === "bigint";
export const isMap = (value) =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !Buffer.isBuffer(value);

/** Encode canonically (§2.1.1), leaving out fields that are `undefined`. */
export function encode(value) {
  if (value === null) return Buffer.of(0xc0);
  if (typeof value === "boolean") return Buffer.of(value ? 0xc3 : 0xc2);
  if (isInteger(value)) return encodeInteger(BigInt(value));
  if (Buffer.isBuffer(value)) return concat(encodeSize(value.length, 0xc4, [1, 2, 4]), value);
  if (typeof value === "string") {
    const length = Buffer.byteLength(value);
    const header = length < 32 ? [0xa0 + length] : encodeSize(length, 0xd9, [1, 2, 4]);
    return concat(header, value);
  }
  if (Array.isArray(value)) {
    const header = value.length < 16 ? Buffer.of(0x90 + value.length) : encodeSize(value.length, 0xdc, [2, 4]);
    return Buffer.concat([header, ...value.map(encode)]);
  }
  check(isMap(value), "forbidden_type");
  const keys = Object.keys(value).filter((key) => value[key] !== undefined);
  keys.sort((left, right) => Buffer.from(left).compare(Buffer.from(right)));
  const header = keys.length < 16 ? Buffer.of(0x80 + keys.length) : encodeSize(keys.length, 0xde, [2, 4]);
  return Buffer.concat([header, ...keys.flatMap((key) => [encode(key), encode(value[key])])]);
}

function encodeSize(size, firstType, widths) {
  const index = widths.findIndex((width) => size < 256 ** width);
  return concat([firstType + index], bigEndian(size, widths[index]));
}

function encodeInteger(value) {
  const widths = [1, 2, 4, 8];
  if (value >= 128) return encodeSize(value, 0xcc, widths);
  if (value >= -32) return Buffer.of(Number(value));
  const index = widths.findIndex((width) => BigInt.asIntN(8 * width, value) === value);
  const twosComplement = BigInt.asUintN(8 * widths[index], value);
  return concat([0xd0 + index], bigEndian(twosComplement, widths[index]));
}

/** Decode one value, with the rejections of §2.1.2 and §2.1.3. */
export function decode(data, { maxBytes = MAX_MESSAGE_BYTES, maxValues = Infinity, canonical = true } = {}) {
  check(data.length <= maxBytes, "too_large");
  const reader = new Reader(data);
  const value = reader.readValue(maxValues);
  check(!reader.hasInvalidText, "malformed");
  check(reader.offset === data.length, "trailing");
  check(!reader.isTooDeep, "too_deep");
  check(!reader.hasForbiddenType, "forbidden_type");
  check(!canonical || encode(value).equals(data), "not_canonical");
  return value;
}

/** An array or map whose elements are still being read. */
class Container {
  elements = [];

  constructor(kind, count) {
    this.kind = kind;
    this.length = kind === "map" ? 2 * count : count;
  }
}

class Reader {
  offset = 0;
  hasInvalidText = false;
  hasForbiddenType = false;
  isTooDeep = false;

  constructor(data) {
    this.data = data;
  }

  /** Not recursive: `truncated` precedes `too_deep`, so any nesting has to be read to its end. */
  readValue(maxValues) {
    const root = new Container("array", 1);
    const stack = [root];
    let values = 0;
    let containers = 0;
    while (root.elements.length === 0) {
      const parent = stack.at(-1);
      if (parent.elements.length === parent.length) {
        stack.pop();
        stack.at(-1).elements.push(this.finish(parent));
        continue;
      }
      const token = this.readToken();
      values += 1;
      if (token instanceof Container) {
        containers += 1;
        this.isTooDeep ||= stack.length > MAX_DEPTH;
        stack.push(token);
      } else {
        parent.elements.push(token);
      }
      check(values <= maxValues && containers <= MAX_CONTAINERS, "too_large");
    }
    return root.elements[0];
  }

  finish({ kind, elements }) {
    if (kind === "array") return elements;
    const map = Object.create(null); // A peer can send the key "__proto__".
    for (let index = 0; index < elements.length; index += 2) {
      if (typeof elements[index] === "string") map[elements[index]] = elements[index + 1];
      else this.hasForbiddenType = true;
    }
    return map;
  }

  readToken() {
    const [type] = this.take(1);
    const width = (firstType) => 2 ** (type - firstType);
    check(type !== 0xc1, "malformed");
    if (type <= 0x7f) return type;
    if (type <= 0x8f) return new Container("map", type - 0x80);
    if (type <= 0x9f) return new Container("array", type - 0x90);
    if (type <= 0xbf) return this.readText(type - 0xa0);
    if (type === 0xc0) return null;
    if (type <= 0xc3) return type === 0xc3;
    if (type <= 0xc6) return this.take(this.readInteger(width(0xc4)));
    if (type <= 0xc9) return this.skipForbidden(this.readInteger(width(0xc7)) + 1);
    if (type <= 0xcb) return this.skipForbidden(4 * width(0xca));
    if (type <= 0xcf) return this.readInteger(width(0xcc));
    if (type <= 0xd3) return this.readInteger(width(0xd0), BigInt.asIntN);
    if (type <= 0xd8) return this.skipForbidden(width(0xd4) + 1);
    if (type <= 0xdb) return this.readText(this.readInteger(width(0xd9)));
    if (type <= 0xdd) return new Container("array", this.readInteger(2 * width(0xdc)));
    if (type <= 0xdf) return new Container("map", this.readInteger(2 * width(0xde)));
    return type - 0x100;
  }

  take(length) {
    check(this.offset + length <= this.data.length, "truncated");
    this.offset += length;
    return this.data.subarray(this.offset - length, this.offset);
  }

  readInteger(width, interpret = BigInt.asUintN) {
    const value = interpret(8 * width, BigInt(`0x${hex(this.take(width))}`));
    return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  }

  readText(length) {
    const bytes = this.take(length);
    this.hasInvalidText ||= !isUtf8(bytes);
    return bytes.toString();
  }

  skipForbidden(length) {
    this.take(length);
    this.hasForbiddenType = true;
    return null;
  }
}
