// Schemas of catalog records, such as listings, stock and profiles. See core.md §8.1 and catalog.md §1.
//
// An invalid record counts as absent. Unknown fields are ignored for forward compatibility.

import { ProtocolError, concatBytes, encodeUtf8, ensure, toHex } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { MAX_MS, array, binary, boolean, integer, multilineText, text, tupleOf } from "./validation.mjs";

const MAX_VALUE_BYTES = 16384;
const MAX_AMOUNT = 10 ** 15;
const SPACE = "[\\u0020\\u00a0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000]";
const PADDING = new RegExp(`^${SPACE}|${SPACE}$`);

const matching = (pattern) => (value) => {
  ensure(typeof value === "string" && pattern.test(value), "record_value");
  return value;
};
const validateUrl = (value) => matching(/^https?:\/\//)(text(1, 500)(value));

/** Validate an exact number: an integer if it is whole, otherwise text such as "0.35". */
const decimal = (min, max, places) => (value) => {
  if (typeof value !== "string") return integer(min, max)(value);
  matching(new RegExp(`^(0|[1-9][0-9]{0,15})\\.[0-9]{0,${places - 1}}[1-9]$`))(value);
  ensure(Number(value) <= max, "record_value");
  return value;
};

function validateGtin(value) {
  matching(/^([0-9]{8}|[0-9]{12,14})$/)(value);
  const digits = Array.from(value, Number).reverse();
  const sum = digits.reduce((total, digit, index) => total + digit * (index % 2 ? 3 : 1), 0);
  ensure(sum % 10 === 0, "record_value", "a wrong check digit");
  return value;
}

function validateAttributes(value) {
  ensure(value instanceof Map && value.size <= 32, "record_value");
  return new Map(Array.from(value, ([name, attribute]) => [text(1, 100)(name), text(0, 500)(attribute)]));
}

function validateCoordinates(value) {
  ensure(value instanceof Map && value.size === 2, "record_value");
  return { lat_e7: integer(-9e8, 9e8)(value.get("lat_e7")), lon_e7: integer(-18e8, 18e8)(value.get("lon_e7")) };
}

const pairOf = (first, second) => (value) => {
  ensure(Array.isArray(value) && value.length === 2, "record_value");
  return [first(value[0]), second(value[1])];
};

function validatePriceTiers(value) {
  const tiers = array(1, 16, pairOf(integer(2, 10 ** 9), integer(0, MAX_AMOUNT)))(value);
  ensure(
    tiers.every(([quantity], index) => index === 0 || quantity > tiers[index - 1][0]),
    "record_value",
  );
  return tiers;
}

const keyword = (...choices) => matching(new RegExp(`^(${choices.join("|")})$`));
const validateCurrency = matching(/^[A-Z]{3}$/);
const validateMember = binary(20);
const validateSku = text(1, 64);
const ALLERGENS =
  "gluten crustaceans eggs fish peanuts soybeans milk nuts celery mustard sesame sulphites lupin molluscs";
const validateAllergens = array(1, 14, keyword(...ALLERGENS.split(" ")));

const MONEY_FIELDS = ["fee_minor", "free_from_minor", "minimum_minor", "per_km_minor", "per_stop_minor"];

const RECORD_SCHEMAS = {
  listing: {
    required: { title: text(1, 500) },
    optional: {
      attributes: validateAttributes,
      allergens: validateAllergens,
      allergen_traces: validateAllergens,
      ingredients: multilineText(1, 2000),
      manufacturer: multilineText(1, 500),
      responsible_person: multilineText(1, 500),
      safety_information: multilineText(1, 2000),
      brand: text(1, 100),
      category: array(1, 8, text(1, 100)),
      currency: validateCurrency,
      fulfillment: matching(/^(digital|service)$/),
      gtin: validateGtin,
      language: text(2, 35),
      min_quantity: integer(1, 10 ** 9),
      mpn: text(1, 100),
      pack_milli: integer(1, MAX_AMOUNT),
      image_alts: array(1, 32, text(0, 500)),
      image_urls: array(1, 16, validateUrl),
      images: array(1, 16, binary(32)),
      price_minor: integer(0, MAX_AMOUNT),
      price_tiers: validatePriceTiers,
      tags: array(1, 32, text(1, 100)),
      base_quantity: integer(1, 10 ** 9),
      deposit_minor: integer(0, MAX_AMOUNT),
      before_sale: array(1, 17, pairOf(integer(1, 10 ** 9), integer(0, MAX_AMOUNT))),
      regular_price_minor: integer(0, MAX_AMOUNT),
      exemption_reason: text(1, 500),
      quantity_step: decimal(1, 10 ** 9, 3),
      tax_bp: decimal(0, 10000, 2),
      tax_category: matching(/^[EO]$/),
      tax_class: text(1, 40),
      weight_tolerance_bp: integer(0, 10000),
      tax_included: boolean,
      text: multilineText(0, 8000),
      unit: matching(/^[A-Z0-9]{2,3}$/),
      url: validateUrl,
      variant_of: text(1, 64),
      weight_g: integer(0, 10 ** 9),
    },
    crossCheck: (fields) =>
      "price_minor" in fields === "currency" in fields && (!("price_tiers" in fields) || "price_minor" in fields),
  },
  category: { required: { category: array(1, 8, text(1, 100)), maps_to: array(1, 8, text(1, 100)) }, optional: {} },
  legal: { required: { text: multilineText(1, 16000) }, optional: {} },
  stock: {
    required: { updated_at_ms: integer(0, MAX_MS) },
    optional: { quantity_milli: integer(0, MAX_AMOUNT), available: boolean },
    crossCheck: (fields) => "quantity_milli" in fields !== "available" in fields,
  },
  profile: {
    required: { name: text(1, 120) },
    optional: {
      address: multilineText(1, 500),
      color: integer(0, 0xffffff),
      country: text(2, 2),
      cover: binary(32),
      email: text(1, 500),
      languages: array(1, 16, text(2, 35)),
      logo: binary(32),
      opening_hours: text(1, 500),
      phone: text(1, 40),
      place: validateCoordinates,
      text: multilineText(0, 8000),
      url: validateUrl,
    },
  },
  page: { required: { name: text(1, 120), text: multilineText(0, 8000) }, optional: {} },
  storefront: {
    required: { name: text(1, 120) },
    optional: {
      color: integer(0, 0xffffff),
      domain: text(1, 253),
      embed_origins: array(1, 16, text(1, 300)),
      logo: binary(32),
      text: multilineText(0, 8000),
    },
  },
  section: {
    required: { name: text(1, 120) },
    optional: {
      relation: keyword("accessory", "alternative"),
      items: array(1, 64, tupleOf(validateMember, validateSku, integer(1, 10 ** 9), multilineText(0, 500))),
      related_listing: tupleOf(validateMember, validateSku),
      position: integer(0, 10 ** 6),
      text: multilineText(0, 8000),
      is_bundle: boolean,
    },
    crossCheck: (fields) => "relation" in fields === "related_listing" in fields,
  },
  policy: {
    required: { kind: text(1, 40) },
    optional: {
      category: array(1, 8, text(1, 100)),
      commission_bp: integer(0, 10000),
      countries: array(1, 250, text(2, 2)),
      currency: validateCurrency,
      days: pairOf(integer(0, 365), integer(0, 365)),
      fee_minor: integer(0, MAX_AMOUNT),
      free_from_minor: integer(0, MAX_AMOUNT),
      members: array(1, 256, validateMember),
      minimum_minor: integer(0, MAX_AMOUNT),
      max_weight_g: integer(1, 10 ** 9),
      name: text(1, 120),
      due_days: integer(0, 365),
      members_only: boolean,
      method: text(1, 40),
      per_km_minor: integer(0, MAX_AMOUNT),
      per_stop_minor: integer(0, MAX_AMOUNT),
      skus: array(1, 128, validateSku),
      tag: text(1, 100),
      postcode: text(1, 16),
      postcodes: array(1, 256, text(1, 16)),
      region: matching(/^[A-Z0-9]{1,3}$/),
      tax_bp: decimal(0, 10000, 2),
      tax_class: text(1, 40),
      tax_included: boolean,
      weight_rates: array(1, 32, pairOf(integer(1, 10 ** 9), integer(0, MAX_AMOUNT))),
      until_ms: integer(0, MAX_MS),
      within_m: integer(1, 21000000),
    },
    crossCheck: (fields) => "currency" in fields || !MONEY_FIELDS.some((name) => name in fields),
  },
  rfq: {
    required: { title: text(1, 500), updated_at_ms: integer(0, MAX_MS) },
    optional: {
      budget_minor: integer(0, MAX_AMOUNT),
      currency: validateCurrency,
      kind: keyword("help", "offer"),
      purpose: multilineText(0, 8000),
      quantity_milli: integer(1, MAX_AMOUNT),
      text: multilineText(0, 8000),
      unit: matching(/^[A-Z0-9]{2,3}$/),
      until_ms: integer(0, MAX_MS),
      location: text(1, 200),
    },
    crossCheck: (fields) => "budget_minor" in fields === "currency" in fields,
  },
};

/** Return the record key of a listing. */
export function makeListingKey(sku) {
  return encodeUtf8(sku);
}

/** Return the record key of a listing's stock at the default location. */
export function makeStockKey(sku) {
  return concatBytes(encodeUtf8(sku), Uint8Array.of(0));
}

export const PROFILE_KEY = encodeUtf8("self");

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

function checkRecordKey(collection, key) {
  ensure(/^[a-z][a-z0-9-]{0,31}$/.test(collection), "record_key", "invalid collection name");
  ensure(key.length >= 1 && key.length <= 96, "record_key");
  if (collection === "listing") ensure(isSku(key), "record_key");
  if (collection === "profile") ensure(toHex(key) === toHex(PROFILE_KEY), "record_key");
  if (collection === "stock") {
    const end = key.indexOf(0);
    ensure(end >= 0 && isSku(key.subarray(0, end)) && isLocation(key.subarray(end + 1)), "record_key");
  }
}

/** Decode and validate a record. Returns its known fields as an object, or a Map if the collection is unknown. */
export function decodeRecord(collection, key, data) {
  checkRecordKey(collection, key);
  const value = decode(data, MAX_VALUE_BYTES);
  ensure(value instanceof Map, "record_value", "expected a map");
  if (!Object.hasOwn(RECORD_SCHEMAS, collection)) return value;
  const { required, optional, crossCheck = () => true } = RECORD_SCHEMAS[collection];
  const fields = {};
  try {
    for (const name of Object.keys(required)) ensure(value.has(name), "record_value", `${name} is missing`);
    for (const [name, validate] of Object.entries({ ...required, ...optional })) {
      if (value.has(name)) fields[name] = validate(value.get(name));
    }
  } catch (error) {
    throw error instanceof ProtocolError ? new ProtocolError("record_value", error.message) : error;
  }
  ensure(crossCheck(fields), "record_value", "inconsistent fields");
  return fields;
}
