/** Which vectors need an extension. This is decided from the vector, never from our result. */
import { fromHex } from "../protocol/bytes.mjs";
import { decode, isMap } from "../protocol/encoding.mjs";
import { attempt } from "../protocol/errors.mjs";
import { EVENTS, LINE_FIELDS, METHOD_FIELDS } from "../protocol/events.mjs";
import { RECORD_FIELDS, SHIPPING_FIELDS } from "../protocol/records.mjs";
import { STATEMENT_FIELDS } from "../protocol/statements.mjs";
import { WIRE_ELEMENTS } from "../protocol/wire.mjs";

const peek = (digits, offset = 0) => attempt(() => decode(fromHex(digits).subarray(offset), { canonical: false })).value;
const unknownField = (map, fields) => isMap(map) && Object.keys(map).find((name) => !(name in fields));

function unknownQuoteField(lines, methods) {
  const inLines = lines.map((line) => unknownField(line, LINE_FIELDS));
  // Nearly all vectors have a pickup `location`, which affects no result.
  const inMethods = methods.map((method) => unknownField(method, { ...METHOD_FIELDS, location: true }));
  return [...inLines, ...inMethods].find(Boolean);
}

function unknownInEvent({ event, ...fields }) {
  if (!(event in EVENTS)) return event;
  const inQuote = event === "quote" && unknownQuoteField(fields.lines, fields.shipping_methods);
  return inQuote || unknownField(fields, EVENTS[event].fields);
}

function unknownMessage(digits) {
  const number = peek(digits)?.[0];
  return Number.isInteger(number) && !(number in WIRE_ELEMENTS) && `message ${number}`;
}

/** For each operation, find something in a vector that the core does not define. */
const FINDERS = {
  channel: (input, { name }) => name.includes("dial-back") && "dial-back",
  genesis: (input, { name, expect }) => expect !== "ok" && /^(rule|threshold|unknown class)/.test(name) && "the charter",
  message: ({ data }) => unknownMessage(data),
  session: ({ requests, receive }) => requests && receive.map(unknownMessage).find(Boolean),
  order_total: ({ lines, shipping_method }) => unknownQuoteField(lines, [shipping_method]),

  order({ letters }, { expect }) {
    return expect !== "unknown_event" && letters.map((letter) => unknownInEvent(peek(letter, 64).body)).find(Boolean);
  },

  statement_decode({ data }, { name, expect }) {
    const { kind, choice } = peek(data, 64) ?? {};
    if (Buffer.isBuffer(choice)) return "secret ballots";
    if (kind === "contact" && expect !== "ok") return name.match(/site|circuit_relays|suspended/)?.[0];
    return expect !== "unknown_kind" && typeof kind === "string" && !(kind in STATEMENT_FIELDS) && kind;
  },

  record({ collection, value }, { name, expect }) {
    const record = peek(value);
    if (expect !== "record_value" || !isMap(record)) return false;
    if (!(collection in RECORD_FIELDS)) return collection;
    if (collection === "policy" && record.kind && record.kind !== "shipping") return record.kind;
    if (collection === "stock" || name.includes("without")) return false;
    // These records have every field. Only the name, such as "listing, brand, 0", says which one is invalid.
    const field = name.split(", ")[1] ?? name;
    const fields = collection === "policy" ? SHIPPING_FIELDS : RECORD_FIELDS[collection];
    return !(field in fields) && field;
  },
};

export function skipReason(vector) {
  const unknown = FINDERS[vector.op]?.(vector.in, vector);
  return unknown ? `the core does not define ${unknown}` : null;
}
