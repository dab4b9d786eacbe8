/** The events of an order: their fields (§11.1), and the statuses in which each side may send them (§11.2). */
import { check } from "./errors.mjs";
import * as t from "./types.mjs";

const NEGOTIATING = ["requested", "quoted", "ordered"];
const AGREED = ["accepted", "shipped", "received", "completed"];
const DECIDED = [...AGREED, "rejected", "canceled"];
const STARTED = [...NEGOTIATING, ...DECIDED];

const SKU = t.text(1, 64);
const QUANTITY = t.decimal(1, 1e9, 3);
const LABEL = t.text(1, 100);
const NOTE = t.lines(1, 8000);
const SELECTION = t.list(t.row({ index: t.int(0, 999), quantity: QUANTITY }), 1, 1000);
const PAYMENT = { amount_minor: t.int(-1e15, 1e15), method: t.optional(LABEL) };

// Optional fields that several maps share.
const text = t.optional(NOTE);
const lines = t.optional(SELECTION);
const reason = t.optional(t.text(1, 500));
const country = t.optional(t.text(2, 2));
const name = t.optional(t.text(1, 120));

export const METHOD_FIELDS = { name: t.text(1, 120), kind: t.word("ship", "pickup"), fee_minor: t.amount };
export const LINE_FIELDS = {
  sku: SKU,
  title: t.text(1, 500),
  quantity: QUANTITY,
  unit_price_minor: t.decimal(0, 1e15, 8),
  tax_bp: t.optional(t.decimal(0, 10000, 2)),
  tax_included: t.optional(t.bool),
};
const ADDRESS = t.openMap({
  name,
  street: t.optional(t.lines(1, 500)),
  postcode: t.optional(t.text(1, 16)),
  city: t.optional(t.text(1, 100)),
  region: t.optional(t.text(1, 3)),
  country,
});

/** The private part of `place_order`. */
export const parseCustomer = t.openMap({
  name,
  email: t.optional(t.text(3, 254)),
  phone: t.optional(t.text(1, 40)),
  vat_id: t.optional(t.text(4, 20)),
  shipping_address: t.optional(ADDRESS),
  billing_address: t.optional(ADDRESS),
});

export const EVENTS = {
  request_quote: {
    buyer: ["new", "requested", "quoted"],
    fields: {
      items: t.list(t.row({ sku: SKU, quantity: QUANTITY }), 1, 1000),
      requires_shipping: t.optional(t.bool),
      country,
      text,
    },
  },
  quote: {
    seller: NEGOTIATING,
    fields: {
      currency: t.currency,
      lines: t.list(t.openMap(LINE_FIELDS), 1, 1000),
      shipping_methods: t.list(t.openMap(METHOD_FIELDS), 1, 32),
      until_ms: t.time,
      unavailable: t.optional(t.list(t.row({ sku: SKU, reason: LABEL }), 1, 1000)),
      fee_bp: t.optional(t.int(0, 10000)),
      block: t.optional(t.serial),
      text,
    },
  },
  place_order: { buyer: ["quoted"], fields: { quote: t.hash, shipping_method: t.int(0, 31), total_minor: t.amount, text } },
  accept: { seller: ["ordered"], fields: { number: LABEL, lines, text } },
  reject: { seller: NEGOTIATING, fields: { reason: t.text(1, 500) } },
  cancel: { buyer: [...NEGOTIATING, "accepted"], seller: ["accepted"], fields: { lines, reason } },
  withdraw: { buyer: [...NEGOTIATING, ...AGREED], fields: { lines } },
  shipment: {
    seller: AGREED,
    fields: { shipment: t.int(1, 1000), status: t.word("ready", "shipped", "delivered"), lines, text },
  },
  receive: { buyer: AGREED, fields: { lines, shipment: t.optional(t.int(1, 1000)), text } },
  request_return: { buyer: AGREED, fields: { lines: SELECTION, reason } },
  receive_return: { seller: AGREED, fields: { lines: SELECTION, text } },
  complete: { seller: ["shipped", "received"], fields: {} },
  report_payment: { buyer: ["ordered", ...DECIDED], fields: PAYMENT },
  confirm_payment: { seller: STARTED, fields: PAYMENT },
  refund: { seller: STARTED, fields: PAYMENT },
  dispute: { buyer: DECIDED, fields: { text: NOTE } },
  close_dispute: { buyer: DECIDED, fields: { text } },
  comment: { buyer: STARTED, seller: STARTED, fields: { text: NOTE } },
};

/** Return the fields of an event that `side` may send in `status` (§11.1.2, §11.2.1). */
export function parseEvent(body, side, status) {
  check(typeof body.event === "string" && Object.hasOwn(EVENTS, body.event), "unknown_event");
  const definition = EVENTS[body.event];
  const event = t.openMap(definition.fields)(body);
  check(definition[side]?.includes(status), "invalid_transition");
  return event;
}
