// What a catalog may say: listing, stock, profile. Specification, section 6.
//
// A record that breaks a rule here counts as absent. Unknown fields are ignored, so that a newer node can say more.

import { Refused, bytesOf, hex, join, need } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { MAX_MS, bin, bool, int, lines, list, row, text } from "./shape.mjs";

const MAX_VALUE_BYTES = 16384;
const MAX_AMOUNT = 10 ** 15;
const SPACE = "[\\u0020\\u00a0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000]";
const PADDING = new RegExp(`^${SPACE}|${SPACE}$`);

const matching = (pattern) => (value) => {
  need(typeof value === "string" && pattern.test(value), "record_value");
  return value;
};
const link = (value) => matching(/^https?:\/\//)(text(1, 500)(value));

function gtin(value) {
  matching(/^([0-9]{8}|[0-9]{12,14})$/)(value);
  const digits = Array.from(value, Number).reverse();
  const sum = digits.reduce((total, digit, place) => total + digit * (place % 2 ? 3 : 1), 0);
  need(sum % 10 === 0, "record_value", "a wrong check digit");
  return value;
}

function attributes(value) {
  need(value instanceof Map && value.size <= 32, "record_value");
  return new Map(Array.from(value, ([name, said]) => [text(1, 100)(name), text(0, 500)(said)]));
}

function place(value) {
  need(value instanceof Map && value.size === 2, "record_value");
  return { lat_e7: int(-9e8, 9e8)(value.get("lat_e7")), lon_e7: int(-18e8, 18e8)(value.get("lon_e7")) };
}

const both = (first, second) => (value) => {
  need(Array.isArray(value) && value.length === 2, "record_value");
  return [first(value[0]), second(value[1])];
};

function priceSteps(value) {
  const steps = list(1, 16, both(int(2, 10 ** 9), int(0, MAX_AMOUNT)))(value);
  need(steps.every(([packs], place) => place === 0 || packs > steps[place - 1][0]), "record_value");
  return steps;
}

const oneOf = (...words) => matching(new RegExp(`^(${words.join("|")})$`));
const currency = matching(/^[A-Z]{3}$/);
const member = bin(20);
const sku = text(1, 64);

const MONEY = ["fee_minor", "free_from_minor", "minimum_minor", "per_km_minor", "per_stop_minor"];

const COLLECTIONS = {
  listing: {
    required: { title: text(1, 500) },
    optional: {
      attributes,
      brand: text(1, 100),
      category: list(1, 8, text(1, 100)),
      currency,
      gtin,
      language: text(2, 35),
      minimum: int(1, 10 ** 9),
      mpn: text(1, 100),
      pack_milli: int(1, MAX_AMOUNT),
      image_urls: list(1, 16, link),
      images: list(1, 16, bin(32)),
      price_minor: int(0, MAX_AMOUNT),
      price_steps: priceSteps,
      tags: list(1, 32, text(1, 100)),
      tax_bp: int(0, 10000),
      tax_included: bool,
      text: lines(0, 8000),
      unit: matching(/^[A-Z0-9]{2,3}$/),
      url: link,
      variant_of: text(1, 64),
      weight_g: int(0, 10 ** 9),
    },
    whole: (said) =>
      "price_minor" in said === "currency" in said && (!("price_steps" in said) || "price_minor" in said),
  },
  stock: {
    required: { updated_at_ms: int(0, MAX_MS) },
    optional: { quantity_milli: int(0, MAX_AMOUNT), available: bool },
    whole: (said) => "quantity_milli" in said !== "available" in said,
  },
  profile: {
    required: { name: text(1, 120) },
    optional: {
      address: lines(1, 500),
      country: text(2, 2),
      email: text(1, 500),
      languages: list(1, 16, text(2, 35)),
      opening_hours: text(1, 500),
      phone: text(1, 40),
      place,
      text: lines(0, 8000),
      url: link,
    },
  },
  storefront: {
    required: { name: text(1, 120) },
    optional: { color: int(0, 0xffffff), logo: bin(32), text: lines(0, 8000) },
  },
  section: {
    required: { name: text(1, 120) },
    optional: {
      goes: oneOf("with", "instead"),
      goods: list(1, 64, row(member, sku, int(1, 10 ** 9), lines(0, 500))),
      of: row(member, sku),
      position: int(0, 10 ** 6),
      text: lines(0, 8000),
      together: bool,
    },
    whole: (said) => "goes" in said === "of" in said,
  },
  policy: {
    required: { kind: text(1, 40) },
    optional: {
      category: list(1, 8, text(1, 100)),
      commission_bp: int(0, 10000),
      countries: list(1, 250, text(2, 2)),
      currency,
      days: both(int(0, 365), int(0, 365)),
      fee_minor: int(0, MAX_AMOUNT),
      free_from_minor: int(0, MAX_AMOUNT),
      members: list(1, 256, member),
      minimum_minor: int(0, MAX_AMOUNT),
      max_g: int(1, 10 ** 9),
      name: text(1, 120),
      per_km_minor: int(0, MAX_AMOUNT),
      per_stop_minor: int(0, MAX_AMOUNT),
      skus: list(1, 128, sku),
      tag: text(1, 100),
      tax_bp: int(0, 10000),
      until_ms: int(0, MAX_MS),
      within_m: int(1, 21000000),
    },
    whole: (said) => "currency" in said || !MONEY.some((name) => name in said),
  },
  wanted: {
    required: { title: text(1, 500), updated_at_ms: int(0, MAX_MS) },
    optional: {
      budget_minor: int(0, MAX_AMOUNT),
      currency,
      kind: oneOf("help", "offer"),
      purpose: lines(0, 8000),
      quantity_milli: int(1, MAX_AMOUNT),
      text: lines(0, 8000),
      unit: matching(/^[A-Z0-9]{2,3}$/),
      until_ms: int(0, MAX_MS),
      where: text(1, 200),
    },
    whole: (said) => "budget_minor" in said === "currency" in said,
  },
};

/** Return the key of a listing. */
export function listingKey(sku) {
  return bytesOf(sku);
}

/** Return the key of the stock of an article at the main place. */
export function stockKey(sku) {
  return join(bytesOf(sku), Uint8Array.of(0));
}

export const PROFILE_KEY = bytesOf("self");

function isSku(bytes) {
  try {
    return !PADDING.test(text(1, 64)(new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes)));
  } catch {
    return false;
  }
}

function isLocation(bytes) {
  try {
    text(0, 31)(new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes));
    return true;
  } catch {
    return false;
  }
}

function needKey(collection, key) {
  need(/^[a-z][a-z0-9-]{0,31}$/.test(collection), "record_key", "no name of a collection");
  need(key.length >= 1 && key.length <= 96, "record_key");
  if (collection === "listing") need(isSku(key), "record_key");
  if (collection === "profile") need(hex(key) === hex(PROFILE_KEY), "record_key");
  if (collection === "stock") {
    const end = key.indexOf(0);
    need(end >= 0 && isSku(key.subarray(0, end)) && isLocation(key.subarray(end + 1)), "record_key");
  }
}

/** Return what a record says: the fields that are known here, as a plain object; a map where the collection is not. */
export function readRecord(collection, key, data) {
  needKey(collection, key);
  const value = decode(data, MAX_VALUE_BYTES);
  need(value instanceof Map, "record_value", "no map");
  if (!Object.hasOwn(COLLECTIONS, collection)) return value;
  const { required, optional, whole = () => true } = COLLECTIONS[collection];
  const said = {};
  try {
    for (const name of Object.keys(required)) need(value.has(name), "record_value", `${name} is missing`);
    for (const [name, type] of Object.entries({ ...required, ...optional })) {
      if (value.has(name)) said[name] = type(value.get(name));
    }
  } catch (error) {
    throw error instanceof Refused ? new Refused("record_value", error.message) : error;
  }
  need(whole(said), "record_value", "fields that belong together");
  return said;
}
