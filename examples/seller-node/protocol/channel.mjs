/** The encrypted channel and the tunnel's proof (§6), without I/O. */
import { bigEndian, concat, EMPTY, split } from "./bytes.mjs";
import { decrypt, encrypt, exchange, exchangeKeyPair, hmac, sha256, sign, verify } from "./crypto.mjs";
import { decode, encode, MAX_MESSAGE_BYTES } from "./encoding.mjs";
import { check } from "./errors.mjs";
import { decodeIdentity } from "./identity.mjs";
import { signingInput } from "./signed.mjs";
import * as t from "./types.mjs";

export const HANDSHAKE_TIMEOUT_MS = 10000;
export const MAX_FRAME_BYTES = 65535;
export const MAX_TUNNEL_MESSAGE_BYTES = 65515;
const PIECE_BYTES = 65519;
const NOISE_NAME = Buffer.from("Noise_NN_25519_ChaChaPoly_SHA256");
const LISTENER_PROOF = t.row({ member: t.memberId, log: t.list(t.signed, 1, 256), signature: t.bin(64) });

/** Noise's HKDF with two outputs. */
function deriveKeys(chainingKey, input) {
  const secret = hmac(chainingKey, input);
  const first = hmac(secret, [1]);
  return [first, hmac(secret, first, [2])];
}

function noiseNonce(counter) {
  check(counter < 2n ** 64n - 1n, "too_many");
  return bigEndian(counter << 32n, 12).reverse();
}

/** A dialer calls `dial` and `finish`, a listener `accept`. After any error, close the connection (§6.2.3). */
export class Channel {
  #ephemeral;
  #sendKey;
  #receiveKey;
  #sendCounter = 0n;
  #receiveCounter = 0n;
  #maxMessageBytes = MAX_MESSAGE_BYTES;
  #pieces = [];
  #missingBytes = 0;

  constructor(coopId, ephemeral = exchangeKeyPair()) {
    this.#ephemeral = ephemeral;
    this.handshakeHash = sha256(NOISE_NAME, "coopnode/channel/1", coopId);
  }

  /** Return frame 1. */
  dial(service) {
    this.service = service;
    this.#mixHash(this.#ephemeral.publicKey, service);
    return concat(this.#ephemeral.publicKey, service);
  }

  /** Read frame 1 (§6.1.2) and return frame 2. */
  accept(frame) {
    check(frame.length <= MAX_FRAME_BYTES, "too_large");
    check(frame.length >= 32, "truncated");
    this.service = frame.subarray(32).toString();
    check(["gossip", "http"].includes(this.service), "unknown_kind");
    if (this.service === "http") this.#maxMessageBytes = MAX_TUNNEL_MESSAGE_BYTES;
    const peerKey = frame.subarray(0, 32);
    const [chainingKey, key] = deriveKeys(NOISE_NAME, exchange(this.#ephemeral, peerKey));
    this.#mixHash(peerKey, this.service, this.#ephemeral.publicKey);
    const tag = encrypt(key, noiseNonce(0n), this.handshakeHash, EMPTY);
    this.#mixHash(tag);
    [this.#receiveKey, this.#sendKey] = deriveKeys(chainingKey, EMPTY);
    return concat(this.#ephemeral.publicKey, tag);
  }

  /** Read frame 2 (§6.1.3). */
  finish(frame) {
    check(frame.length <= MAX_FRAME_BYTES, "too_large");
    check(frame.length >= 32, "truncated");
    const peerKey = frame.subarray(0, 32);
    const tag = frame.subarray(32);
    const [chainingKey, key] = deriveKeys(NOISE_NAME, exchange(this.#ephemeral, peerKey));
    this.#mixHash(peerKey);
    check(decrypt(key, noiseNonce(0n), this.handshakeHash, tag).length === 0, "trailing");
    this.#mixHash(tag);
    [this.#sendKey, this.#receiveKey] = deriveKeys(chainingKey, EMPTY);
  }

  /** Return a message's frames. */
  encryptMessage(message) {
    const pieces = split(concat(bigEndian(message.length, 4), message), PIECE_BYTES);
    return pieces.map((piece) => encrypt(this.#sendKey, noiseNonce(this.#sendCounter++), EMPTY, piece));
  }

  /** Return the message that a frame completes, or null (§6.2.1, §6.2.2). */
  decryptFrame(frame) {
    check(frame.length <= MAX_FRAME_BYTES, "too_large");
    const piece = decrypt(this.#receiveKey, noiseNonce(this.#receiveCounter++), EMPTY, frame);
    if (this.#pieces.length === 0) {
      check(piece.length >= 4, "truncated");
      check(piece.readUInt32BE() <= this.#maxMessageBytes, "too_large");
      this.#missingBytes = 4 + piece.readUInt32BE();
    }
    this.#missingBytes -= piece.length;
    check(this.#missingBytes >= 0, "trailing");
    check(this.#missingBytes === 0 || piece.length === PIECE_BYTES, "truncated");
    this.#pieces.push(piece);
    if (this.#missingBytes > 0) return null;
    return Buffer.concat(this.#pieces.splice(0)).subarray(4);
  }

  #mixHash(...parts) {
    for (const part of parts) this.handshakeHash = sha256(this.handshakeHash, part);
  }
}

/** §6.3.1 */
export function signListenerProof({ member, log, keyPair, coopId }, handshakeHash) {
  const signature = sign(keyPair, signingInput("tunnel", coopId, encode([member, handshakeHash])));
  return encode([member, log, signature]);
}

/** Return the listener's member ID (§6.3.2). `resolve(member, statements)` adds what the dialer knows. */
export function verifyListenerProof(data, coopId, handshakeHash, resolve) {
  const { member, log, signature } = LISTENER_PROOF(decode(data));
  const { current } = resolve(member, log.map(decodeIdentity));
  verify(current.key, signature, signingInput("tunnel", coopId, encode([member, handshakeHash])));
  return member;
}
