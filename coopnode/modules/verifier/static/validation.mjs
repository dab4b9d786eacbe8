// Validators for the field types of core.md §1.3.
//
// A validator returns the value or throws ProtocolError.

import { ProtocolError, encodeUtf8, ensure } from "./bytes.mjs";

export const MAX_INT = 18446744073709551615n;
export const MAX_MS = 2 ** 53;
export const MAX_EPOCH = 2 ** 48;

const CONTROL_CHARS = /[\u0000-\u001f\u007f-\u009f]/;
const MULTILINE_CONTROL_CHARS = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/;

export const integer = (min, max) => (value) => {
  ensure(typeof value === "number" || typeof value === "bigint", "wrong_shape", "expected an integer");
  ensure(min <= value && value <= max, "out_of_range");
  return value;
};

/** Validate binary data of exactly `min` bytes, or of `min` to `max` bytes. */
export const binary =
  (min, max = null) =>
  (value) => {
    ensure(value instanceof Uint8Array, "wrong_shape", "expected binary data");
    ensure(max !== null || value.length === min, "wrong_shape", `expected ${min} bytes`);
    ensure(max === null || (min <= value.length && value.length <= max), "out_of_range");
    return value;
  };

const textWithout = (forbidden) => (min, max) => (value) => {
  ensure(typeof value === "string", "wrong_shape", "expected a string");
  const length = encodeUtf8(value).length;
  ensure(min <= length && length <= max && !forbidden.test(value), "out_of_range");
  return value;
};
export const text = textWithout(CONTROL_CHARS);
export const multilineText = textWithout(MULTILINE_CONTROL_CHARS);

export function boolean(value) {
  ensure(typeof value === "boolean", "wrong_shape", "expected a boolean");
  return value;
}

export const oneOf =
  (...choices) =>
  (value) => {
    ensure(typeof value === "string", "wrong_shape", "expected a string");
    ensure(choices.includes(value), "out_of_range");
    return value;
  };

export const array = (min, max, validate) => (value) => {
  ensure(Array.isArray(value), "wrong_shape", "expected an array");
  ensure(min <= value.length && value.length <= max, "out_of_range");
  return value.map((item) => validate(item));
};

export const tupleOf =
  (...validators) =>
  (value) => {
    ensure(
      Array.isArray(value) && value.length === validators.length,
      "wrong_shape",
      `expected ${validators.length} elements`,
    );
    return validators.map((validate, index) => validate(value[index]));
  };

export const nullable = (validate) => (value) => (value === null ? null : validate(value));

/** Validate a map with all `required` fields, any `optional` ones and no others. Yields a plain object. */
export const mapOf =
  (required, optional = {}) =>
  (value) => {
    ensure(value instanceof Map, "wrong_shape", "expected a map");
    const result = {};
    for (const [name, validate] of Object.entries(required)) {
      ensure(value.has(name), "wrong_shape", `${name} is missing`);
      result[name] = validate(value.get(name));
    }
    for (const [name, fieldValue] of value) {
      if (Object.hasOwn(required, name)) continue;
      if (!Object.hasOwn(optional, name)) throw new ProtocolError("wrong_shape", "an unknown field");
      result[name] = optional[name](fieldValue);
    }
    return result;
  };
