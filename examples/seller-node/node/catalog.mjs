import { EventEmitter } from "node:events";
import fs from "node:fs";
import { same } from "../protocol/bytes.mjs";
import { encode } from "../protocol/encoding.mjs";
import { attempt } from "../protocol/errors.mjs";
import { checkRecord } from "../protocol/records.mjs";
import { isFuture, signHead, Snapshot } from "../protocol/stream.mjs";
import { toMilli } from "../protocol/totals.mjs";

const MIN_HEAD_INTERVAL_MS = 10000;

function buildRecord(collection, key, fields) {
  const record = { collection, key: Buffer.from(key) };
  const { reason } = attempt(() => {
    record.value = encode(fields);
    checkRecord(record);
  });
  if (reason) throw new Error(`The ${collection} ${JSON.stringify(key)} is invalid (${reason}). See §8.1 of the core.`);
  return record;
}

/** The products of a JSON file, published as stream 0 (§8). Emits "head". */
export class Catalog extends EventEmitter {
  constructor({ file, store, account, threads }) {
    super();
    const { profile, currency, shipping = [], products } = JSON.parse(fs.readFileSync(file, "utf8"));
    this.store = store;
    this.account = account;
    this.threads = threads;
    this.profile = profile;
    this.currency = currency;
    this.shipping = shipping;
    this.products = new Map(Object.entries(products));
    const published = store.read("catalog");
    this.head = published?.head;
    this.updatedMs = published?.updatedMs ?? 0;
    this.#publish();
  }

  /** For each SKU, the file's quantity less what buyers keep, in thousandths. */
  stock() {
    const stock = new Map([...this.products].map(([sku, product]) => [sku, toMilli(product.quantity)]));
    for (const { sku, accepted, canceled, returned } of this.threads.all().flatMap((thread) => thread.order.lines)) {
      if (stock.has(sku)) stock.set(sku, Math.max(0, stock.get(sku) - accepted + canceled + returned));
    }
    return stock;
  }

  /** §8.2.5 */
  tick() {
    if (performance.now() - this.checkedMs >= MIN_HEAD_INTERVAL_MS) this.#publish();
  }

  /** Sign a head if anything has changed. It is stored before anyone sees it (§8.2.1, §8.2.3). */
  #publish() {
    const nowMs = Date.now();
    this.checkedMs = performance.now();
    let snapshot = this.#buildSnapshot(this.updatedMs);
    if (!same(snapshot.root, this.head?.root) || isFuture(this.head, nowMs)) {
      snapshot = this.#buildSnapshot(nowMs);
      const head = signHead(this.account, snapshot, this.head, nowMs);
      this.store.write("catalog", { head, updatedMs: nowMs });
      this.head = head;
      this.updatedMs = nowMs;
      this.emit("head", head);
    }
    this.snapshot = snapshot;
  }

  #buildSnapshot(updatedMs) {
    const { currency } = this;
    const stock = this.stock();
    const records = [buildRecord("profile", "self", this.profile)];
    for (const [index, method] of this.shipping.entries()) {
      records.push(buildRecord("policy", `shipping-${index}`, { ...method, kind: "shipping", currency }));
    }
    for (const [sku, { quantity, ...listing }] of this.products) {
      records.push(buildRecord("listing", sku, { ...listing, currency }));
      records.push(buildRecord("stock", `${sku}\0`, { updated_at_ms: updatedMs, quantity_milli: stock.get(sku) }));
    }
    return new Snapshot(records);
  }
}
