// Types of fields, as the specification writes them in section 1.2.
//
// Each is a function that returns the value or refuses.

import { Refused, bytesOf, need } from "./bytes.mjs";

export const MAX_INT = 18446744073709551615n;
export const MAX_MS = 2 ** 53;
export const MAX_EPOCH = 2 ** 48;

const CONTROL = /[\u0000-\u001f\u007f-\u009f]/;
const CONTROL_BUT_LINES = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/;

export const int = (low, high) => (value) => {
  need(typeof value === "number" || typeof value === "bigint", "wrong_shape", "no whole number");
  need(low <= value && value <= high, "out_of_range");
  return value;
};

/** bin(n), or bin(a..b). */
export const bin = (low, high = null) => (value) => {
  need(value instanceof Uint8Array, "wrong_shape", "no bytes");
  need(high !== null || value.length === low, "wrong_shape", `not ${low} bytes`);
  need(high === null || (low <= value.length && value.length <= high), "out_of_range");
  return value;
};

const textWithout = (forbidden) => (low, high) => (value) => {
  need(typeof value === "string", "wrong_shape", "no text");
  const length = bytesOf(value).length;
  need(low <= length && length <= high && !forbidden.test(value), "out_of_range");
  return value;
};
export const text = textWithout(CONTROL);
export const lines = textWithout(CONTROL_BUT_LINES);

export function bool(value) {
  need(typeof value === "boolean", "wrong_shape", "neither true nor false");
  return value;
}

export const word = (...words) => (value) => {
  need(typeof value === "string", "wrong_shape", "no text");
  need(words.includes(value), "out_of_range");
  return value;
};

export const list = (low, high, type) => (value) => {
  need(Array.isArray(value), "wrong_shape", "no list");
  need(low <= value.length && value.length <= high, "out_of_range");
  return value.map((item) => type(item));
};

export const row = (...types) => (value) => {
  need(Array.isArray(value) && value.length === types.length, "wrong_shape", `no row of ${types.length}`);
  return types.map((type, place) => type(value[place]));
};

export const maybe = (type) => (value) => (value === null ? null : type(value));

/** A map with the fields of *required*, maybe those of *optional*, and no others. Returns a plain object. */
export const fields = (required, optional = {}) => (value) => {
  need(value instanceof Map, "wrong_shape", "no map");
  const found = {};
  for (const [name, type] of Object.entries(required)) {
    need(value.has(name), "wrong_shape", `${name} is missing`);
    found[name] = type(value.get(name));
  }
  for (const [name, said] of value) {
    if (Object.hasOwn(required, name)) continue;
    if (!Object.hasOwn(optional, name)) throw new Refused("wrong_shape", "an unknown field");
    found[name] = optional[name](said);
  }
  return found;
};
