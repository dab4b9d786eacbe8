import { randomBytes } from "node:crypto";
import { EMPTY, hex, same } from "../protocol/bytes.mjs";
import { encode } from "../protocol/encoding.mjs";
import { attempt, check } from "../protocol/errors.mjs";
import { verifyAuthor } from "../protocol/identity.mjs";
import { checkThreadId, decodeMessage, partyOf } from "../protocol/messages.mjs";
import { decodeBatch, decodePacket, openEnvelope, signPacket } from "../protocol/packets.mjs";
import { signObject } from "../protocol/signed.mjs";
import { log, logFailure } from "./log.mjs";
import { answerOrder, reject } from "./sales.mjs";
import { Thread } from "./threads.mjs";

const MAX_SENT_AHEAD_MS = 24 * 3600000;
const MAX_MESSAGES_PER_PARTY = 500;

/** Receives packets (§10.5), and writes the seller's answers. */
export class Inbox {
  constructor({ account, roster, catalog, threads, outbox, relay }) {
    this.account = account;
    this.roster = roster;
    this.catalog = catalog;
    this.threads = threads;
    this.outbox = outbox;
    this.relay = relay;
  }

  /** Return a verdict and its data for each packet (§10.4.1). */
  async receiveBatch(body) {
    const packets = decodeBatch(body);
    const senders = packets.map((data) => attempt(() => decodePacket(data).member).value);
    if (senders.some((sender) => sender && !this.roster.isCurrent(sender))) await this.roster.refresh(); // §5.6.4
    return packets.map((data) => {
      try {
        return this.#receivePacket(this.roster.verifyPacket(data));
      } catch (error) {
        if (!error.reason) logFailure("process a packet")(error);
        return [error.reason ?? "failed", Buffer.from("The packet was not accepted.")];
      }
    });
  }

  #receivePacket(packet) {
    check(packet.kind !== "fetch", "unknown_kind");
    if (!same(packet.to, this.account.member)) {
      this.relay.keep(packet);
      return ["stored", EMPTY];
    }
    if (packet.kind === "envelope") return ["received", this.#receiveEnvelope(packet)];
    this.outbox.confirm(packet);
    return ["received", EMPTY];
  }

  /** Store a message together with its answer, and return the receipt (§10.5.5). */
  #receiveEnvelope(envelope) {
    const { message, plaintext } = openEnvelope(envelope, this.account.encryptionKeyPair, this.account.originId);
    this.#verifyMessage(message, envelope.member);
    let thread = this.#findThread(message);
    const receipt = signPacket(this.account, "receipt", envelope.member, { message_id: message.id, at_ms: Date.now() });

    const earlier = thread.received.find(({ number }) => number === message.number);
    if (same(earlier?.id, message.id)) return receipt;
    if (earlier) this.outbox.replay(thread); // §10.7.2
    check(!earlier, "equivocation"); // §10.5.4
    check(message.read[0] <= thread.written.length, "unsolicited");
    check(message.sent_ms <= Date.now() + MAX_SENT_AHEAD_MS, "out_of_range"); // §11.1.1
    check(thread.received.length < MAX_MESSAGES_PER_PARTY, "quota");

    thread = thread.append({ id: message.id, plaintext, receipt, storedMs: Date.now(), isPending: false });
    thread = this.#answer(thread);
    if (this.outbox.predatesRecovery(message)) this.outbox.replay(thread); // §10.7.2
    else this.threads.save(thread);
    const items = thread.order.lines.map(({ quantity, sku }) => `${quantity} x ${sku}`);
    log(`Order ${hex(thread.id)} is ${thread.order.status}: ${items.join(", ")}`);
    return receipt;
  }

  /** §10.5.1, §10.5.2 */
  #verifyMessage(message, sender) {
    check(same(message.member, sender), "not_a_party");
    verifyAuthor(message, this.roster.identity(sender), "direct_message", this.account.originId);
    check(same(message.to[0], partyOf(this.account.member)), "not_a_party");
    check(message.kind === "order", "unknown_kind");
    checkThreadId(message);
  }

  /** §10.1.2, §10.5.3, §11.1.1 */
  #findThread(message) {
    const thread = this.threads.get(message.thread);
    if (thread) {
      check(same(thread.buyer, message.author), "not_a_party");
      return thread;
    }
    check(this.roster.isCurrent(message.member), "not_member");
    return new Thread({ id: message.thread, buyer: message.author, stored: [] });
  }

  #answer(thread) {
    const event = answerOrder(thread.order, this);
    if (!event) return thread;
    const answered = this.#write(thread, event);
    // A buyer can ask for a quote that §11.4.2 forbids.
    const isValid = answered.order.history.at(-1) === null;
    return isValid ? answered : this.#write(thread, reject("We cannot quote this order."));
  }

  #write(thread, body) {
    const { keyPair, originId, member, epoch } = this.account;
    const signed = signObject(keyPair, "direct_message", originId, {
      v: 1,
      author: partyOf(member),
      epoch,
      kind: "order",
      body,
      thread: thread.id,
      number: thread.written.length,
      to: [thread.buyer],
      read: [thread.readCount],
      sent_ms: Date.now(),
      salt: randomBytes(16),
      private: null,
    });
    const { id } = decodeMessage(signed);
    return thread.append({ id, plaintext: encode([signed, null]), receipt: null, storedMs: Date.now(), isPending: true });
  }
}
