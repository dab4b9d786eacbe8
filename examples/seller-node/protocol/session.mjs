/** A gossip session's handshake and request numbers (§9.2, §9.3), without I/O or timers. */
import { same } from "./bytes.mjs";
import { sign, verify } from "./crypto.mjs";
import { encode } from "./encoding.mjs";
import { check } from "./errors.mjs";
import { decodeIdentity, IdentitySet } from "./identity.mjs";
import { signingInput } from "./signed.mjs";
import { decodeWireMessage, Wire, WIRE_ELEMENTS } from "./wire.mjs";

const MAX_TIMED_OUT_REQUESTS = 256;
const RESPONSES = [Wire.CHANGES_RESPONSE, Wire.TRIE_RESPONSE, Wire.BLOCKS_RESPONSE, Wire.ITEMS_RESPONSE, Wire.BUSY];

/** §9.2.3 */
export function encodeTranscript(role, dialer, listener, handshakeHash) {
  return encode([role, [dialer.member, dialer.instance], [listener.member, listener.instance], handshakeHash]);
}

export class Session {
  /** @type {"hello" | "proof" | "open" | "closed"} */
  state = "hello";
  /** The peer's identity, which is only a claim until the session is open (§6.1.5). */
  remote = null;
  #lastRequest = 0;
  #pending = new Map();
  #timedOut = new Map();

  /** `send` is called with each outgoing message, as an array. `recordedIdOf` looks up a member on the roster. */
  constructor({ account, role, handshakeHash, send, recordedIdOf = () => null }) {
    this.account = account;
    this.role = role;
    this.handshakeHash = handshakeHash;
    this.send = send;
    this.recordedIdOf = recordedIdOf;
    if (role === "dialer") this.#sendHello();
  }

  /** Process a message, and return it if it is left to the caller. After an error, close the session (§9.1.3). */
  receive(data) {
    if (this.state === "closed") return null;
    const message = decodeWireMessage(data);
    const { number } = message;
    if (number === Wire.CLOSE) {
      this.state = "closed";
      return message;
    }
    check(this.state === "open" || number in WIRE_ELEMENTS, "unknown_kind"); // §9.1.2
    check((number === Wire.HELLO) === (this.state === "hello"), "unexpected_message"); // §9.2.1
    check((number === Wire.AUTH) === (this.state === "proof"), "unexpected_message");
    if (number === Wire.HELLO) this.#receiveHello(message);
    else if (number === Wire.AUTH) this.#receiveAuth(message);
    else if (number === Wire.PING) this.send([Wire.PONG, message.nonce]);
    else if (RESPONSES.includes(number)) this.#receiveResponse(message);
    else if (number !== Wire.PONG) return message;
    return null;
  }

  /** Number a request (§9.3.1). The caller sends it, and calls `expireRequest` if it times out. */
  startRequest(number, onResponse) {
    this.#lastRequest = (this.#lastRequest % 0xffffffff) + 1;
    this.#pending.set(this.#lastRequest, { responseNumber: number + 1, onResponse });
    return this.#lastRequest;
  }

  /** §9.3.2 */
  expireRequest(request) {
    this.#timedOut.set(request, { responseNumber: this.#pending.get(request).responseNumber });
    this.#pending.delete(request);
    const [oldest] = this.#timedOut.keys();
    if (this.#timedOut.size > MAX_TIMED_OUT_REQUESTS) this.#timedOut.delete(oldest);
  }

  #receiveResponse(message) {
    const requests = this.#pending.has(message.request) ? this.#pending : this.#timedOut;
    const request = requests.get(message.request);
    check(request && [request.responseNumber, Wire.BUSY].includes(message.number), "unsolicited");
    requests.delete(message.request);
    request.onResponse?.(message);
  }

  /** §9.2.2 */
  #receiveHello({ version, coopId, member, instance, log }) {
    check(version === 1, "wrong_version");
    check(same(coopId, this.account.coopId), "wrong_coop");
    check(!same(instance, this.account.instance), "same_node");
    const statements = log.map(decodeIdentity);
    const { current } = new IdentitySet(statements).resolve(member, this.recordedIdOf(member));
    this.remote = { member, instance, statements, key: current.key };
    this.state = "proof";
    if (this.role === "listener") this.#sendHello();
    this.#sendAuth();
  }

  #receiveAuth({ signature }) {
    const remoteRole = this.role === "dialer" ? "listener" : "dialer";
    verify(this.remote.key, signature, this.#signingInput(remoteRole));
    this.state = "open";
  }

  #sendHello() {
    const { coopId, member, instance, log } = this.account;
    this.send([Wire.HELLO, 1, coopId, member, instance, log]);
  }

  #sendAuth() {
    this.send([Wire.AUTH, sign(this.account.keyPair, this.#signingInput(this.role))]);
  }

  #signingInput(signerRole) {
    const sides = this.role === "dialer" ? [this.account, this.remote] : [this.remote, this.account];
    return signingInput("handshake", this.account.coopId, encodeTranscript(signerRole, ...sides, this.handshakeHash));
  }
}
