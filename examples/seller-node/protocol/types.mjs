/** Field types (§1.3). A type is a function that returns a valid value and rejects any other. */
import { isInteger, isMap } from "./encoding.mjs";
import { check } from "./errors.mjs";

const shape = (test) => (value) => {
  check(test(value), "wrong_shape");
  return value;
};

/** Narrow a type by a further test. */
export const where = (type, test, reason = "out_of_range") => (value) => {
  const parsed = type(value);
  check(test(parsed), reason);
  return parsed;
};

const within = (value, min, max) => value >= min && value <= max;
const string = shape((value) => typeof value === "string");
const sizedString = (min, max) => where(string, (value) => within(Buffer.byteLength(value), min, max));

export const any = (value) => value;
export const array = shape(Array.isArray);
export const bytes = shape(Buffer.isBuffer);
export const bool = shape((value) => typeof value === "boolean");
export const int = (min, max) => where(shape(isInteger), (value) => within(value, min, max));
export const matching = (pattern) => where(string, (value) => pattern.test(value), "wrong_shape");
export const word = (...words) => where(string, (value) => words.includes(value));
export const text = (min, max) => where(sizedString(min, max), (value) => !/\p{Cc}/u.test(value));
export const lines = (min, max) => where(sizedString(min, max), (value) => !/(?![\t\n])\p{Cc}/u.test(value));
export const nullable = (type) => (value) => (value === null ? null : type(value));
export const optional = (type) => (value) => (value === undefined ? undefined : type(value));
export const ids = (max) => where(bin(0, 32 * max), (value) => value.length % 32 === 0, "wrong_shape");

export function bin(min, max) {
  if (max === undefined) return where(bytes, (value) => value.length === min, "wrong_shape");
  return where(bytes, (value) => within(value.length, min, max));
}

export const u32 = int(0, 2 ** 32 - 1);
export const u64 = int(0, 2n ** 64n - 1n);
export const serial = int(0, 2 ** 48);
export const time = int(0, 2 ** 53);
export const amount = int(0, 1e15);
export const signed = bin(65, 16448);
export const hash = bin(32);
export const memberId = bin(20);
export const currency = matching(/^[A-Z]{3}$/);
export const format = where(shape(isInteger), (value) => value === 1, "wrong_version");

export const decimal = (min, max, places) => (value) => {
  if (typeof value !== "string") return int(min, max)(value);
  check(/^(0|[1-9]\d{0,15})\.\d{0,15}[1-9]$/.test(value), "wrong_shape");
  const [whole, fraction] = value.split(".");
  check(BigInt(whole) < max && fraction.length <= places, "out_of_range");
  return value;
};

export const list = (type, min = 0, max = Infinity) => (value) => {
  check(within(array(value).length, min, max), "out_of_range");
  return value.map((element) => type(element));
};

/** A row, returned as an object with the names of its elements. */
export const row = (elements) => (value) => {
  const types = Object.entries(elements);
  check(array(value).length === types.length, "wrong_shape");
  return Object.fromEntries(types.map(([name, type], index) => [name, type(value[index])]));
};

export const anyMap = shape(isMap);

/** An open map. Only the listed fields are returned, so an unknown one can never be used by mistake. */
export const openMap = (fields) => (value) => {
  anyMap(value);
  return Object.fromEntries(Object.entries(fields).map(([name, type]) => [name, type(value[name])]));
};

export const map = (fields) => (value) => {
  const parsed = openMap(fields)(value);
  check(Object.keys(value).every((name) => Object.hasOwn(fields, name)), "wrong_shape");
  return parsed;
};
