import { EventEmitter, once } from "node:events";
import { hex, includes, same, split } from "../protocol/bytes.mjs";
import { check } from "../protocol/errors.mjs";
import { MAX_BATCH_PACKETS, MAX_PACKET_BATCH_BYTES } from "../protocol/packets.mjs";

const RELAY_RETENTION_MS = 2592000000;
const MAX_WAIT_S = 30;
const MAX_PACKETS_PER_PAIR = 1000;
const MAX_BYTES_PER_PAIR = 8 * 2 ** 20;
const MAX_HEADER_BYTES = 5; // Of a MessagePack array or bin.

/** Stores packets for members who name this node as their relay (§10.4.5, §10.4.6). */
export class Relay {
  #packets = new Map();
  #arrivals = new EventEmitter().setMaxListeners(0);

  constructor({ store, account, roster }) {
    this.store = store;
    this.account = account;
    this.roster = roster;
    const packets = store.readAll("relay-").sort((left, right) => left.storedMs - right.storedMs);
    for (const packet of packets) this.#packets.set(hex(packet.id), packet);
  }

  /** Store a verified envelope or receipt. */
  keep({ id, member, to, raw }) {
    check(this.roster.isCurrent(member), "not_member");
    check(includes(this.roster.contact(to)?.relays ?? [], this.account.member), "wrong_relay");
    if (this.#packets.has(hex(id))) return;
    const earlier = this.#packetsFor(to).filter((packet) => same(packet.member, member));
    const bytes = earlier.reduce((sum, packet) => sum + packet.raw.length, raw.length);
    check(earlier.length < MAX_PACKETS_PER_PAIR && bytes <= MAX_BYTES_PER_PAIR, "quota");
    const packet = { id, member, to, raw, storedMs: Date.now() };
    this.store.write(`relay-${hex(id)}`, packet);
    this.#packets.set(hex(id), packet);
    this.#arrivals.emit(hex(to));
  }

  /** Answer a `fetch` packet with the stored packets for its sender. */
  async fetch(data, waitS) {
    const { kind, member, to, acknowledged } = this.roster.verifyPacket(data);
    check(kind === "fetch", "unknown_kind");
    check(same(to, this.account.member), "wrong_relay");
    for (const id of split(acknowledged, 32)) {
      if (same(this.#packets.get(hex(id))?.to, member)) this.#remove(id);
    }
    if (waitS > 0 && this.#packetsFor(member).length === 0) {
      const signal = AbortSignal.timeout(Math.ceil(1000 * Math.min(waitS, MAX_WAIT_S)));
      await once(this.#arrivals, hex(member), { signal }).catch(() => {});
    }
    const batch = [];
    let bytes = MAX_HEADER_BYTES;
    for (const { raw } of this.#packetsFor(member).slice(0, MAX_BATCH_PACKETS)) {
      bytes += MAX_HEADER_BYTES + raw.length;
      if (bytes <= MAX_PACKET_BATCH_BYTES) batch.push(raw);
    }
    return batch;
  }

  tick() {
    for (const { id, storedMs } of this.#packets.values()) {
      if (Date.now() - storedMs > RELAY_RETENTION_MS) this.#remove(id);
    }
  }

  #packetsFor(member) {
    return [...this.#packets.values()].filter((packet) => same(packet.to, member));
  }

  #remove(id) {
    this.store.remove(`relay-${hex(id)}`);
    this.#packets.delete(hex(id));
  }
}
