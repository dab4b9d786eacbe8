import { hex, same, ZERO_HASH } from "../protocol/bytes.mjs";
import { Wire } from "../protocol/wire.mjs";
import { answerRequest, ownItems } from "./answers.mjs";
import { log, logFailure } from "./log.mjs";
import { Peer } from "./peer.mjs";

const WANTED_PEERS = 3;
const ANTI_ENTROPY_INTERVAL_MS = 30000;
const REDIAL_INTERVAL_MS = 5000;
const MAX_PAGES_PER_SYNC = 100;

/** Keeps sessions with other members and exchanges items with them (§9.4). */
export class Gossip {
  /** For each admitted peer, how far its changes have been read. */
  #positions = new Map();
  #syncing = new Set();
  /** Endpoints that are connected, being dialed, or waiting to be dialed again. */
  #busyEndpoints = new Set();

  constructor({ account, roster, catalog, dialer }) {
    this.account = account;
    this.roster = roster;
    this.catalog = catalog;
    this.dialer = dialer;
    account.on("statement", ({ raw }) => this.#push([[], [raw], []]));
    catalog.on("head", ({ raw }) => this.#push([[raw], [], []]));
    roster.on("members", () => {
      for (const peer of this.peers()) peer.enforceMembership();
      // Items that were dropped can have become valid, so all are fetched again (§3.4.3, §9.4.6).
      for (const peer of this.peers()) this.#rewind(peer);
    });
  }

  peers() {
    return [...this.#positions.keys()].filter((peer) => peer.isAdmitted);
  }

  /** The peers that are not seller nodes (§9.4.1). */
  fullPeers() {
    return this.peers().filter((peer) => peer.slot > 0);
  }

  tick() {
    if (this.fullPeers().length < WANTED_PEERS) this.#dialAnother();
    for (const peer of this.peers()) this.#syncIfDue(peer);
  }

  /** Run a session until it ends. */
  async serve(connection, role) {
    const peer = new Peer({ connection, role, account: this.account, roster: this.roster });
    peer.on("admitted", () => {
      log(`Connected to ${hex(peer.member)}`);
      peer.send([Wire.PUSH, ...ownItems(this)]); // §9.4.2
      this.#rewind(peer);
      this.#syncIfDue(peer);
    });
    peer.on("message", (message) => {
      if (message.number === Wire.PUSH) this.roster.addItems(message);
      const answer = answerRequest(this, message);
      if (answer) peer.send(answer);
    });
    await peer.run();
    this.#positions.delete(peer);
  }

  #push(items) {
    for (const peer of this.peers()) peer.send([Wire.PUSH, ...items]);
  }

  #rewind(peer) {
    this.#positions.set(peer, { storeNonce: Buffer.alloc(8), cursor: 0, dueMs: 0 });
  }

  /** Whether everyone who claims an endpoint is connected. One member's claim must not hide another's node. */
  #isConnected(endpoint) {
    const claims = [...this.roster.contacts.values()].filter((contact) => contact.endpoints.includes(endpoint));
    return claims.length > 0 && claims.every(({ member }) => this.peers().some((peer) => same(peer.member, member)));
  }

  async #dialAnother() {
    const endpoint = this.roster.endpoints().find((url) => !this.#busyEndpoints.has(url) && !this.#isConnected(url));
    if (!endpoint) return;
    this.#busyEndpoints.add(endpoint);
    try {
      await this.serve(await this.dialer.connect(endpoint, "gossip"), "dialer");
    } catch (error) {
      if (this.fullPeers().length === 0) logFailure(`connect to ${endpoint}`)(error);
    }
    setTimeout(() => this.#busyEndpoints.delete(endpoint), REDIAL_INTERVAL_MS);
  }

  /** §9.4.3, §9.4.4 */
  async #syncIfDue(peer) {
    const position = this.#positions.get(peer);
    if (this.#syncing.has(peer) || performance.now() < position.dueMs) return;
    position.dueMs = performance.now() + ANTI_ENTROPY_INTERVAL_MS;
    this.#syncing.add(peer);
    try {
      if (peer.slot > this.roster.block.slot) this.roster.refresh(peer.member);
      for (let page = 0; page < MAX_PAGES_PER_SYNC; page += 1) {
        const response = await peer.request(Wire.CHANGES_REQUEST, position.storeNonce, position.cursor, ZERO_HASH);
        this.roster.addItems(response);
        position.storeNonce = response.storeNonce;
        position.cursor = response.cursor;
        if (!response.more) break;
      }
    } catch (error) {
      logFailure("fetch a peer's changes")(error);
      position.dueMs = performance.now() + REDIAL_INTERVAL_MS;
    }
    this.#syncing.delete(peer);
  }
}
