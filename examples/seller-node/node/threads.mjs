/** Stored order threads. */
import { hex, same } from "../protocol/bytes.mjs";
import { decodePlaintext, memberOf, orderMessages } from "../protocol/messages.mjs";
import { buildOrder } from "../protocol/orders.mjs";

/**
 * @typedef {object} StoredMessage
 * @property {Buffer} id
 * @property {Buffer} plaintext The signed message and its private part (§10.2).
 * @property {?Buffer} receipt The receipt that its recipient signed.
 * @property {number} storedMs
 * @property {boolean} isPending Whether it has to be delivered or replayed to the buyer.
 */

/** A thread's messages, and the order that follows from them. */
export class Thread {
  /** @param {{id: Buffer, buyer: Buffer, stored: StoredMessage[]}} fields */
  constructor({ id, buyer, stored }, messages = stored.map(({ plaintext }) => decodePlaintext(plaintext))) {
    this.id = id;
    this.buyer = buyer;
    this.stored = stored;
    this.received = messages.filter((message) => same(message.author, buyer));
    this.written = messages.filter((message) => !same(message.author, buyer));
    const ordered = orderMessages(this.written, this.received);
    this.readCount = ordered.length - this.written.length;
    this.order = buildOrder(ordered);
  }

  /** A copy with one more message, so that nothing changes unless it is saved. */
  append(storedMessage) {
    const messages = [...this.received, ...this.written, decodePlaintext(storedMessage.plaintext)];
    return new Thread({ id: this.id, buyer: this.buyer, stored: [...this.stored, storedMessage] }, messages);
  }
}

/** One file per thread, so that a message and the answer to it are stored together (§10.5.5). */
export class ThreadStore {
  #threads = new Map();

  constructor(store) {
    this.store = store;
    for (const fields of store.readAll("thread-")) this.#threads.set(hex(fields.id), new Thread(fields));
  }

  get(id) {
    return this.#threads.get(hex(id));
  }

  all() {
    return [...this.#threads.values()];
  }

  withMember(member) {
    return this.all().filter((thread) => same(memberOf(thread.buyer), member));
  }

  save(thread) {
    const { id, buyer, stored } = thread;
    this.store.write(`thread-${hex(id)}`, { id, buyer, stored });
    this.#threads.set(hex(id), thread);
  }
}
