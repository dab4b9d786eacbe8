/** The shop's decisions (§11.5): quote the published prices, and accept what is in stock. */
import { attempt } from "../protocol/errors.mjs";
import { parseCustomer } from "../protocol/events.mjs";
import { isCurrent, isSuspended } from "../protocol/state.mjs";
import { toMilli } from "../protocol/totals.mjs";

const QUOTE_VALIDITY_MS = 3600000;
const PICKUP = { name: "pick-up", kind: "pickup", fee_minor: 0 };

export const reject = (reason) => ({ event: "reject", reason });

/** Return the event that an order is waiting for, or null (§11.5.1). */
export function answerOrder(order, { account, roster, catalog, threads }) {
  if (order.status !== "requested" && order.status !== "ordered") return null;
  const entry = roster.entry(account.member);
  if (!isCurrent(entry) || isSuspended(entry)) return reject("We cannot sell at present."); // §5.2.1
  if (order.status === "requested" || Date.now() > order.quote.until_ms) return quote(order.request, catalog, roster);

  const customer = attempt(() => parseCustomer(order.privateFields ?? {})).value;
  if (!customer) return reject("The customer's details are invalid.");
  if (order.method.kind === "ship" && !canShip(order, customer.shipping_address, catalog)) {
    return reject("We need a shipping address in the country that we quoted for.");
  }
  if (allocateStock(order.lines, catalog).unavailable.length > 0) return reject("An item has sold out.");
  const accepted = threads.all().filter((thread) => thread.order.number);
  return { event: "accept", number: String(accepted.length + 1) };
}

/** §11.5.2, §11.5.3 */
function quote(request, catalog, roster) {
  const { lines, unavailable } = allocateStock(request.items, catalog);
  if (lines.length === 0) return reject("None of these items is available.");
  const methods = request.requires_shipping === false ? [] : shippingMethods(catalog, request.country);
  return {
    event: "quote",
    currency: catalog.currency,
    lines,
    shipping_methods: [...methods, PICKUP],
    until_ms: Date.now() + QUOTE_VALIDITY_MS,
    unavailable: unavailable.length > 0 ? unavailable : undefined,
    fee_bp: roster.state.parameter("fee_bp"),
    block: roster.block.slot,
  };
}

function allocateStock(items, catalog) {
  const stock = catalog.stock();
  const lines = [];
  const unavailable = [];
  for (const { sku, quantity } of items) {
    if (!stock.has(sku)) {
      unavailable.push([sku, "unknown product"]);
    } else if (toMilli(quantity) > stock.get(sku)) {
      unavailable.push([sku, "out of stock"]);
    } else {
      stock.set(sku, stock.get(sku) - toMilli(quantity)); // A request can name a SKU twice.
      const { title, price_minor, tax_bp, tax_included } = catalog.products.get(sku);
      lines.push({ sku, title, quantity, unit_price_minor: price_minor, tax_bp, tax_included });
    }
  }
  return { lines, unavailable };
}

function shippingMethods({ shipping, profile }, country) {
  const servesCountry = ({ countries }) => !country || (countries ?? [profile.country ?? country]).includes(country);
  return shipping.filter(servesCountry).map(({ name = "delivery", fee_minor }) => ({ name, kind: "ship", fee_minor }));
}

/** §11.5.4 */
function canShip({ request, method }, address, catalog) {
  if (!address) return false;
  const country = address.country ?? request.country;
  if (request.country && country !== request.country) return false;
  return shippingMethods(catalog, country).some(({ name }) => name === method.name);
}
