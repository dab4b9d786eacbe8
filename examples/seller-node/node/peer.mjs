import { EventEmitter } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { same } from "../protocol/bytes.mjs";
import { HANDSHAKE_TIMEOUT_MS } from "../protocol/channel.mjs";
import { encode } from "../protocol/encoding.mjs";
import { check, ProtocolError } from "../protocol/errors.mjs";
import { Session } from "../protocol/session.mjs";
import { Wire } from "../protocol/wire.mjs";
import { log } from "./log.mjs";

const REQUEST_TIMEOUT_MS = 30000;
const IDLE_PING_INTERVAL_MS = 14000;
const SESSION_TIMEOUT_MS = 45000;
const MAX_BACKLOG_BYTES = 4 * 2 ** 20;
const MAX_BACKLOG_MESSAGES = 256;

/** A session with its timers. Emits "admitted" once the peer is known to be a member, and only then "message". */
export class Peer extends EventEmitter {
  isAdmitted = false;
  isClosed = false;
  /** The slot of the peer's latest StatusMessage. */
  slot = null;
  #backlog = [];
  #backlogBytes = 0;
  #requestQueue = Promise.resolve();
  #abortRequest = null;
  #busyUntilMs = 0;
  // §9.3.4, §9.3.5
  #handshakeTimer = setTimeout(() => this.close("timed_out"), HANDSHAKE_TIMEOUT_MS);
  #silenceTimer = setTimeout(() => this.close("timed_out"), SESSION_TIMEOUT_MS);
  #pingTimer = setInterval(() => this.send([Wire.PING, Date.now()]), IDLE_PING_INTERVAL_MS);

  constructor({ connection, role, account, roster }) {
    super();
    this.connection = connection;
    this.account = account;
    this.roster = roster;
    this.session = new Session({
      account,
      role,
      handshakeHash: connection.channel.handshakeHash,
      send: (message) => this.send(message),
      recordedIdOf: (member) => roster.entry(member)?.identityId,
    });
  }

  get member() {
    return this.session.remote?.member;
  }

  /** Process messages until the session ends. */
  async run() {
    try {
      while (!this.isClosed) this.#receive(await this.connection.receive());
    } catch (error) {
      this.#fail(error);
    }
  }

  send(message) {
    if (!this.isClosed) this.connection.send(encode(message));
  }

  /** Send a request and return its response. Requests take turns, which satisfies §9.3.1. */
  request(number, ...elements) {
    const response = this.#requestQueue.then(() => this.#exchange(number, elements));
    this.#requestQueue = response.catch(() => {});
    return response;
  }

  /** Close the session unless the peer is a current member with their current key (§9.2.4, §9.2.6). */
  enforceMembership() {
    if (!this.roster.isCurrent(this.member)) this.close("not_member");
    else if (!same(this.roster.identity(this.member).current.key, this.session.remote.key)) this.close("key_replaced");
  }

  close(reason) {
    if (this.isClosed) return;
    if (reason) this.send([Wire.CLOSE, reason, ""]);
    this.isClosed = true;
    this.isAdmitted = false;
    for (const timer of [this.#handshakeTimer, this.#silenceTimer, this.#pingTimer]) clearTimeout(timer);
    this.#abortRequest?.(new Error("the session is closed"));
    this.connection.close();
  }

  /** §9.1.3 */
  #fail(error) {
    if (this.isAdmitted) log(`A session ended: ${error.message}`);
    this.close(error instanceof ProtocolError ? error.reason : undefined);
  }

  #receive(data) {
    this.#silenceTimer.refresh();
    this.#pingTimer.refresh();
    const wasOpen = this.session.state === "open";
    const message = this.session.receive(data);
    if (!wasOpen && this.session.state === "open") this.#greet();
    if (!message) return;
    if (message.number === Wire.CLOSE) {
      this.#fail(new Error(`the peer closed it with ${message.reason} ${message.detail}`));
    } else if (message.number === Wire.STATUS) {
      this.#receiveStatus(message).catch((error) => this.#fail(error));
    } else if (this.isAdmitted) {
      this.emit("message", message);
    } else {
      this.#backlog.push(message);
      this.#backlogBytes += data.length;
      check(this.#backlog.length <= MAX_BACKLOG_MESSAGES && this.#backlogBytes <= MAX_BACKLOG_BYTES, "too_many");
    }
  }

  /** §9.2.4, §9.2.5. Someone who is not on the roster gets time to announce a later one. */
  #greet() {
    this.roster.addIdentities(this.session.remote.statements);
    if (this.roster.isCurrent(this.member)) this.enforceMembership();
    this.send([Wire.STATUS, 0, this.account.coopId, this.account.storeNonce, [], Date.now(), "light"]);
  }

  /** §5.6.4, §9.2.6 */
  async #receiveStatus({ slot }) {
    const isFirst = this.slot === null;
    this.slot = slot;
    clearTimeout(this.#handshakeTimer);
    if (slot > this.roster.block.slot || !this.roster.isCurrent(this.member)) await this.roster.refresh(this.member);
    if (!isFirst) return;
    this.roster.addIdentities(this.session.remote.statements);
    this.enforceMembership();
    if (this.isClosed) return;
    this.isAdmitted = true;
    this.emit("admitted");
    for (const message of this.#backlog.splice(0)) this.emit("message", message);
  }

  /** §9.3.2, §9.3.3 */
  async #exchange(number, elements) {
    while (performance.now() < this.#busyUntilMs) await sleep(this.#busyUntilMs - performance.now());
    if (this.isClosed) throw new Error("the session is closed");
    let timer;
    const response = await new Promise((resolve, reject) => {
      const request = this.session.startRequest(number, resolve);
      this.#abortRequest = reject;
      timer = setTimeout(() => {
        this.session.expireRequest(request);
        reject(new Error("the request timed out"));
      }, REQUEST_TIMEOUT_MS);
      this.send([number, request, ...elements]);
    }).finally(() => clearTimeout(timer));
    if (response.number !== Wire.BUSY) return response;
    this.#busyUntilMs = performance.now() + response.retryMs;
    throw new Error("the peer is busy");
  }
}
