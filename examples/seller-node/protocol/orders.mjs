/** The state of an order (§11.2, §11.4). All counters are in thousandths of a unit. */
import { same } from "./bytes.mjs";
import { attempt, check } from "./errors.mjs";
import { parseEvent } from "./events.mjs";
import { computeTotal, toMilli } from "./totals.mjs";

const MAX_AMOUNT = 1e15;
const ZERO_COUNTERS = { ordered: 0, accepted: 0, canceled: 0, shipped: 0, received: 0, returning: 0, returned: 0 };

const unshipped = (line) => line.accepted - line.canceled - line.shipped;
const inTransit = (line) => line.shipped - Math.max(line.received, line.returned);
const returnable = (line) => line.shipped - line.returned - line.returning;

/** The quantity that an event takes of each line (§11.4.1). */
function select(order, selection, available) {
  if (!selection) return order.lines.map(available);
  const quantities = order.lines.map(() => 0);
  for (const { index, quantity } of selection) {
    check(quantities[index] === 0, "out_of_range");
    quantities[index] = toMilli(quantity);
    check(quantities[index] <= available(order.lines[index], index), "limit_exceeded");
  }
  return quantities;
}

function addTo(order, counter, quantities) {
  for (const [index, line] of order.lines.entries()) line[counter] += quantities[index];
}

/** §11.2.2 */
function deriveStatus({ status, lines }) {
  if (status === "completed") return status;
  if (lines.every((line) => line.accepted === line.canceled)) return "canceled";
  if (lines.some((line) => unshipped(line) > 0)) return "accepted";
  if (lines.some((line) => inTransit(line) > 0)) return "shipped";
  return "received";
}

/** §11.4.7 */
function addPayment(order, sum, amountMinor) {
  const payments = { ...order.payments, [sum]: order.payments[sum] + amountMinor };
  const isBySeller = sum !== "reported";
  check(payments[sum] >= 0 && payments[sum] <= MAX_AMOUNT, "out_of_range");
  check(order.quote || !isBySeller, "out_of_range");
  check(payments.refunded <= Math.max(payments.reported, payments.confirmed), "limit_exceeded");
  order.payments = payments;
  order.isCurrencyFixed ||= isBySeller;
}

/** Each handler makes all its checks before its first change, so that an invalid event has no effect (§11.1.2). */
const HANDLERS = {
  request_quote(order, event) {
    order.request = event;
    order.status = "requested";
  },

  /** §11.4.2 */
  quote(order, event, message) {
    check(event.shipping_methods.every((method) => computeTotal(event.lines, method) <= MAX_AMOUNT), "out_of_range");
    if (order.isCurrencyFixed || order.payments.reported > 0) {
      check(event.currency === order.quote.currency, "quote_mismatch");
    }
    order.quote = { ...event, id: message.id };
    order.lines = event.lines.map((line) => ({ ...line, ...ZERO_COUNTERS }));
    order.status = "quoted";
  },

  /** §11.4.3 */
  place_order(order, event, message) {
    const method = order.quote.shipping_methods[event.shipping_method];
    check(same(event.quote, order.quote.id), "quote_mismatch");
    check(method, "out_of_range");
    check(computeTotal(order.lines, method) === BigInt(event.total_minor), "total_mismatch");
    for (const line of order.lines) line.ordered = toMilli(line.quantity);
    order.method = method;
    order.privateFields = message.privateFields;
    order.status = "ordered";
  },

  accept(order, event) {
    addTo(order, "accepted", select(order, event.lines, (line) => line.ordered));
    order.number = event.number;
    order.status = "accepted";
  },

  reject(order) {
    order.status = "rejected";
  },

  cancel(order, event) {
    addTo(order, "canceled", select(order, event.lines, unshipped));
    order.status = deriveStatus(order);
  },

  /** §11.4.6 */
  withdraw(order, event) {
    const quantities = select(order, event.lines, () => Infinity);
    for (const [index, line] of order.lines.entries()) {
      const canceled = Math.min(quantities[index], unshipped(line));
      line.canceled += canceled;
      line.returning += Math.min(quantities[index] - canceled, returnable(line));
    }
    order.status = deriveStatus(order);
  },

  /** §11.4.4 */
  shipment(order, event) {
    const earlier = order.shipments[event.shipment - 1];
    if (earlier) {
      check(!event.lines, "out_of_range");
      earlier.status = event.status;
      return;
    }
    check(event.shipment === order.shipments.length + 1, "out_of_range");
    const quantities = select(order, event.lines, unshipped);
    check(quantities.some(Boolean), "limit_exceeded");
    addTo(order, "shipped", quantities);
    order.shipments.push({ status: event.status, quantities, isReceived: false });
    order.status = deriveStatus(order);
  },

  /** §11.4.5 */
  receive(order, event) {
    const named = event.shipment && order.shipments[event.shipment - 1];
    if (event.shipment) check(named && !named.isReceived, "out_of_range");
    const available = (line, index) => Math.min(inTransit(line), named?.quantities[index] ?? Infinity);
    const quantities = select(order, event.lines, available);
    check(quantities.some(Boolean), "limit_exceeded");
    addTo(order, "received", quantities);
    const isEverything = !named && !event.lines;
    for (const shipment of order.shipments) shipment.isReceived ||= isEverything || shipment === named;
    order.status = deriveStatus(order);
  },

  request_return(order, event) {
    addTo(order, "returning", select(order, event.lines, returnable));
  },

  receive_return(order, event) {
    const quantities = select(order, event.lines, (line) => line.shipped - line.returned);
    addTo(order, "returned", quantities);
    for (const [index, line] of order.lines.entries()) line.returning = Math.max(0, line.returning - quantities[index]);
    order.status = deriveStatus(order);
  },

  complete(order) {
    order.status = "completed";
  },

  close_dispute(order) {
    for (const line of order.lines) line.returning = 0;
  },

  report_payment: (order, event) => addPayment(order, "reported", event.amount_minor),
  confirm_payment: (order, event) => addPayment(order, "confirmed", event.amount_minor),
  refund: (order, event) => addPayment(order, "refunded", event.amount_minor),
  dispute() {},
  comment() {},
};

function applyMessage(order, message) {
  const side = same(message.author, order.buyer) ? "buyer" : "seller";
  const recipient = side === "buyer" ? order.seller : order.buyer;
  check(same(message.author, order[side]), "not_a_party");
  check(message.to.length === 1 && same(message.to[0], recipient), "not_a_party");
  const event = parseEvent(message.body, side, order.status);
  HANDLERS[message.body.event](order, event, message);
}

/** Apply messages in the order of §10.6. `history` has, for each, the reason why it had no effect, or null. */
export function buildOrder(messages) {
  const order = {
    buyer: messages[0]?.author,
    seller: messages[0]?.to[0],
    status: "new",
    lines: [],
    shipments: [],
    payments: { reported: 0, confirmed: 0, refunded: 0 },
    isCurrencyFixed: false,
  };
  order.history = messages.map((message) => attempt(() => applyMessage(order, message)).reason ?? null);
  return order;
}
