import { hex, includes, same } from "../protocol/bytes.mjs";
import { encode } from "../protocol/encoding.mjs";
import { check } from "../protocol/errors.mjs";
import { memberOf } from "../protocol/messages.mjs";
import { decodePacket, decodeResults, sealEnvelope } from "../protocol/packets.mjs";
import { logFailure } from "./log.mjs";

const MIN_RETRY_MS = 2000;
const MAX_RETRY_MS = 600000;

/** Delivers and replays messages until their receipts arrive (§10.4, §10.7). */
export class Outbox {
  /** The next attempt for each stored message. */
  #retries = new WeakMap();
  #busyMembers = new Set();

  constructor({ store, account, roster, threads, dialer, relay }) {
    this.store = store;
    this.account = account;
    this.roster = roster;
    this.threads = threads;
    this.dialer = dialer;
    this.relay = relay;
    roster.on("contact", (contact) => this.#followContact(contact));
    for (const contact of roster.contacts.values()) this.#followContact(contact);
  }

  tick() {
    const isDue = (message) => message.isPending && performance.now() >= (this.#retries.get(message)?.dueMs ?? 0);
    const members = this.threads.all().filter(({ stored }) => stored.some(isDue)).map(({ buyer }) => memberOf(buyer));
    for (const member of members) {
      if (!this.#busyMembers.has(hex(member))) this.#deliverAll(member, this.#messagesWith(member).filter(isDue));
    }
  }

  /** End the retries for the message that a verified receipt names (§10.4.3, §10.7.3). */
  confirm(receipt) {
    check(receipt.kind === "receipt" && same(receipt.to, this.account.member), "not_a_party");
    if (this.predatesRecovery(receipt)) return;
    for (const thread of this.threads.withMember(receipt.member)) {
      const message = thread.stored.find(({ id }) => same(id, receipt.message_id));
      if (!message?.isPending) continue;
      message.isPending = false;
      message.receipt ??= receipt.raw;
      this.threads.save(thread);
    }
  }

  /** Whether a message or receipt was signed before its author's node was restored from a backup. */
  predatesRecovery({ member, epoch }) {
    const contact = this.roster.contact(member);
    return contact?.recover_since_ms !== undefined && epoch < contact.epoch;
  }

  /** Mark a thread's messages for delivery, and save it. */
  replay(thread, sinceMs = 0) {
    for (const message of thread.stored) message.isPending ||= message.storedMs >= sinceMs;
    this.threads.save(thread);
  }

  #messagesWith(member) {
    return this.threads.withMember(member).flatMap((thread) => thread.stored);
  }

  /** A new contact can bring an address that works, or ask for a replay (§10.7.1). */
  #followContact({ member, recover_since_ms: sinceMs }) {
    for (const message of this.#messagesWith(member)) this.#retries.delete(message);
    const name = `replayed-${hex(member)}`;
    if (sinceMs === undefined || sinceMs === this.store.read(name)) return;
    for (const thread of this.threads.withMember(member)) this.replay(thread, sinceMs);
    this.store.write(name, sinceMs);
  }

  async #deliverAll(member, messages) {
    this.#busyMembers.add(hex(member));
    for (const message of messages) {
      const delayMs = this.#retries.get(message)?.delayMs ?? MIN_RETRY_MS;
      this.#retries.set(message, { dueMs: performance.now() + delayMs, delayMs: Math.min(2 * delayMs, MAX_RETRY_MS) });
      await this.#deliver(member, message).catch(logFailure(`deliver a message to ${hex(member)}`));
    }
    this.#busyMembers.delete(hex(member));
  }

  async #deliver(member, message) {
    const contact = this.roster.contact(member);
    if (!contact?.encryption_key) throw new Error("their encryption key is not known yet");
    const envelope = sealEnvelope(this.account, contact, message);
    const result = await this.#post(member, envelope);
    if (result) {
      if (result.verdict !== "received") throw new Error(`${result.verdict}: ${result.data}`);
      this.confirm(this.roster.verifyPacket(result.data));
      return;
    }
    // Every relay gets a copy, since any of them could withhold it.
    const otherRelays = contact.relays.filter((relay) => !same(relay, this.account.member));
    const results = await Promise.all(otherRelays.map((relay) => this.#post(relay, envelope)));
    if (includes(contact.relays, this.account.member)) this.relay.keep(decodePacket(envelope));
    else if (!results.some((answer) => answer?.verdict === "stored")) throw new Error("no endpoint or relay took it");
  }

  /** Return the result from the first endpoint at which the member answers, or null. */
  async #post(member, packet) {
    const checkListener = (proof, hash) => check(same(this.roster.verifyListener(proof, hash), member), "not_a_party");
    for (const endpoint of this.roster.contact(member)?.endpoints ?? []) {
      try {
        return decodeResults(await this.dialer.post(endpoint, "/coop/v1/messages", encode([packet]), checkListener))[0];
      } catch (error) {
        logFailure(`reach ${endpoint}`)(error);
      }
    }
    return null;
  }
}
