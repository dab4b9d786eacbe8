/** Catalog records (§8.1). */
import { isUtf8 } from "node:buffer";
import { decode } from "./encoding.mjs";
import { attempt, check } from "./errors.mjs";
import * as t from "./types.mjs";

const MAX_VALUE_BYTES = 16384;
const SKU = t.where(t.text(1, 64), (sku) => !/^\p{Z}|\p{Z}$/u.test(sku));

export const RECORD_FIELDS = {
  listing: {
    title: t.text(1, 500),
    text: t.optional(t.lines(0, 8000)),
    category: t.optional(t.list(t.text(1, 100), 1, 8)),
    price_minor: t.optional(t.amount),
    currency: t.optional(t.currency),
    tax_bp: t.optional(t.decimal(0, 10000, 2)),
    tax_included: t.optional(t.bool),
  },
  stock: { updated_at_ms: t.time, quantity_milli: t.optional(t.amount), available: t.optional(t.bool) },
  profile: {
    name: t.text(1, 120),
    address: t.optional(t.lines(1, 500)),
    country: t.optional(t.text(2, 2)),
    email: t.optional(t.text(1, 500)),
  },
  policy: { kind: t.text(1, 40) },
};
export const SHIPPING_FIELDS = {
  name: t.optional(t.text(1, 120)),
  fee_minor: t.amount,
  currency: t.currency,
  countries: t.optional(t.list(t.text(2, 2), 1, 250)),
};

function checkKey(collection, key) {
  t.matching(/^[a-z][a-z0-9-]{0,31}$/)(collection);
  t.bin(1, 96)(key);
  if (collection === "profile") t.word("self")(key.toString());
  if (collection === "listing" || collection === "stock") check(isUtf8(key), "malformed");
  if (collection === "listing") SKU(key.toString());
  if (collection === "stock") t.row({ sku: SKU, location: t.text(0, 31) })(key.toString().split("\0"));
}

function checkValue(collection, fields) {
  const has = (name) => name in fields;
  t.openMap(RECORD_FIELDS[collection] ?? {})(fields);
  if (collection === "listing") check(has("price_minor") === has("currency"), "wrong_shape");
  if (collection === "stock") check(has("quantity_milli") !== has("available"), "wrong_shape");
  if (collection === "policy" && fields.kind === "shipping") t.openMap(SHIPPING_FIELDS)(fields);
}

/** §8.1.1 to §8.1.3 */
export function checkRecord({ collection, key, value }) {
  check(!attempt(() => checkKey(collection, key)).reason, "record_key");
  const fields = decode(value, { maxBytes: MAX_VALUE_BYTES });
  check(!attempt(() => checkValue(collection, fields)).reason, "record_value");
}
