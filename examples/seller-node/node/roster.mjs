import { EventEmitter } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { hex } from "../protocol/bytes.mjs";
import { verifyListenerProof } from "../protocol/channel.mjs";
import { attempt, check } from "../protocol/errors.mjs";
import { decodeIdentity, IdentitySet, verifyAuthor } from "../protocol/identity.mjs";
import { decodePacket } from "../protocol/packets.mjs";
import { verifyRosterProof } from "../protocol/proofs.mjs";
import { isCurrent, State } from "../protocol/state.mjs";
import { checkSupersedes, statementOf } from "../protocol/statements.mjs";

const MIN_REFRESH_INTERVAL_MS = 1000;
const MAX_REFRESH_WAIT_MS = 4000;
const ENDPOINTS_PER_REFRESH = 3;

/**
 * The verified roster, with the members' identities and contacts.
 *
 * Emits "block" for a new roster, "members" when a log or the set of current members changes, and "contact".
 */
export class Roster extends EventEmitter {
  #identities = new IdentitySet([]);
  #statements = [];
  #fingerprint = "";
  #nextRefresh = null;
  #refreshedMs = 0;
  #announcers = new Set();

  constructor({ store, genesis, dialer, code }) {
    super();
    this.store = store;
    this.dialer = dialer;
    this.code = code;
    this.originId = genesis.originId;
    this.contacts = store.read("contacts") ?? new Map();
    const checkpoint = store.read("checkpoint");
    const { block, statements } = checkpoint ?? genesis;
    this.block = block;
    this.state = checkpoint ? new State(checkpoint.rows) : genesis.state;
    this.addIdentities([...statements, ...(store.read("identities") ?? [])]);
  }

  entry(member) {
    return this.state.members.get(hex(member));
  }

  isCurrent(member) {
    return isCurrent(this.entry(member));
  }

  identity(member) {
    const entry = this.entry(member);
    return entry && this.#identities.resolve(member, entry.identityId);
  }

  /** Former members keep their last contact, so that they can finish their orders (§10.5.3). */
  contact(member) {
    return this.contacts.get(hex(member));
  }

  /** The endpoints of the code and of current members who are not known to be seller nodes, in random order. */
  endpoints() {
    const contacts = [...this.contacts.values()].filter(({ member }) => this.isCurrent(member));
    const full = contacts.filter(({ member, replica }) => replica !== "light" || this.entry(member).readyMs !== null);
    const endpoints = new Set([...this.code.endpoints, ...full.flatMap((contact) => contact.endpoints)]);
    return [...endpoints].sort(() => Math.random() - 0.5);
  }

  /** Ask several nodes for a later roster, at a limited rate (§5.6.4). `announcer` is a member who claims to have one. */
  refresh(announcer) {
    if (announcer && this.contact(announcer)) this.#announcers.add(this.contact(announcer));
    this.#nextRefresh ??= this.#refreshSoon();
    return this.#nextRefresh;
  }

  async #refreshSoon() {
    await sleep(Math.max(0, this.#refreshedMs + MIN_REFRESH_INTERVAL_MS - performance.now()));
    this.#refreshedMs = performance.now();
    this.#nextRefresh = null;
    const announced = [...this.#announcers].flatMap((contact) => contact.endpoints);
    this.#announcers.clear();
    const spares = this.endpoints();
    const endpoints = new Set([...announced, ...spares.splice(0, ENDPOINTS_PER_REFRESH)]);
    // Without a replacement for each endpoint that fails, a new member could be turned away (§9.2.6).
    const ask = (endpoint) => this.fetchProof(endpoint).catch(() => spares.length > 0 && ask(spares.pop()));
    const requests = [...endpoints].map(ask);
    // One slow or lying node must not hold up the caller.
    await Promise.race([Promise.allSettled(requests), sleep(MAX_REFRESH_WAIT_MS)]);
  }

  /** Take the first roster from the inviter, since former tellers could forge anyone else's (§5.6.7). */
  async fetchFromInviter() {
    const { coopId, endpoints, invitation } = this.code;
    const resolveInviter = (member, statements) => {
      const identity = new IdentitySet(statements).resolve(invitation.member);
      verifyAuthor(invitation, identity, "invitation", coopId);
      return identity;
    };
    const checkListener = (proof, hash) => verifyListenerProof(proof, coopId, hash, resolveInviter);
    await Promise.any(endpoints.map((endpoint) => this.fetchProof(endpoint, checkListener)));
  }

  /** §5.6.3, §5.6.6 */
  async fetchProof(endpoint, checkListener) {
    const proof = await this.dialer.get(endpoint, `/coop/v1/roster?after=${this.block.slot}&resume=true`, checkListener);
    if (proof.length === 0) return;
    const checkpoint = { block: this.block, state: this.state };
    const { block, state, rows, statements } = verifyRosterProof(proof, this.code.coopId, checkpoint);
    if (block.slot <= this.block.slot) return;
    this.store.write("checkpoint", { block, rows, statements });
    this.block = block;
    this.state = state;
    this.addIdentities(statements);
    this.emit("block");
  }

  /** Keep the authorized statements of those on the roster, and discard the contacts that they void (§3.4.3). */
  addIdentities(statements) {
    const candidates = new IdentitySet([...this.#statements, ...statements]);
    const entries = [...this.state.members.values()];
    this.#statements = entries.flatMap((entry) => candidates.branches(entry.id, entry.identityId));
    const recorded = entries.map((entry) => `${hex(entry.identityId)} ${isCurrent(entry)}`);
    const fingerprint = `${this.#statements.length} ${recorded.sort()}`;
    if (fingerprint === this.#fingerprint) return;
    this.#fingerprint = fingerprint;
    this.#identities = new IdentitySet(this.#statements);
    for (const [id, contact] of this.contacts) {
      if (attempt(() => this.#verifyContact(contact)).reason) this.contacts.delete(id);
    }
    this.store.write("identities", this.#statements);
    this.emit("members");
  }

  /** Take a peer's valid identity statements and contacts, and drop the other items (§9.1.3, §9.4.5). */
  addItems({ identities, statements }) {
    const valid = identities.map((data) => attempt(() => decodeIdentity(data)).value).filter(Boolean);
    if (valid.length > 0) this.addIdentities(valid);
    const added = statements.map((data) => attempt(() => this.#addContact(data)).value).filter(Boolean);
    if (added.length > 0) this.store.write("contacts", this.contacts);
    for (const contact of added) this.emit("contact", contact);
  }

  #addContact(data) {
    const contact = statementOf("contact")(data);
    check(this.isCurrent(contact.member), "not_member");
    if (this.contact(contact.member)) checkSupersedes(contact, this.contact(contact.member));
    this.#verifyContact(contact);
    this.contacts.set(hex(contact.member), contact);
    return contact;
  }

  #verifyContact(contact) {
    verifyAuthor(contact, this.identity(contact.member), "contact", this.code.coopId);
  }

  /** Decode a packet and verify its signature (§10.5.1). */
  verifyPacket(data) {
    const packet = decodePacket(data);
    verifyAuthor(packet, this.identity(packet.member), packet.kind, this.originId);
    return packet;
  }

  /** Return the member at the other end of a tunnel (§6.3.2). */
  verifyListener(proof, handshakeHash) {
    return verifyListenerProof(proof, this.code.coopId, handshakeHash, (member, statements) => {
      check(this.entry(member), "not_member");
      this.addIdentities(statements);
      return this.identity(member);
    });
  }
}
