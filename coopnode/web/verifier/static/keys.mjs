// One verdict on a signature, whichever browser this is. Specification, sections 3.1 to 3.3.
//
// Ed25519 leaves edge cases open on which libraries differ, so bytes are judged here before anybody else sees them.

import { Refused, bytesOf, join, littleEndian, need } from "./bytes.mjs";
import { ORDER, PRIME, isSignature } from "./curve.mjs";
import { sha256 } from "./hashing.mjs";

export const NO_COOP = new Uint8Array(32);

const LOW_ORDER_Y = 2707385501144840649318225287225658788936804267575313519463743609750303402022n;
const LOW_ORDER = [0n, 1n, PRIME - 1n, LOW_ORDER_Y, PRIME - LOW_ORDER_Y];

function needPoint(bytes, reason) {
  const y = BigInt.asUintN(255, littleEndian(bytes));
  need(y < PRIME, reason, "not the canonical encoding of a point");
  need(!LOW_ORDER.includes(y), reason, "a point of low order");
}

/** Return *key* if a point that may be a key is written there. Whether the curve has it shows with a signature. */
export function publicKey(key) {
  need(key.length === 32, "bad_key");
  needPoint(key, "bad_key");
  return key;
}

/** Refuse unless *signature* is one of this key over *message*. */
export async function verify(key, signature, message) {
  publicKey(key);
  need(signature.length === 64, "bad_signature");
  need(littleEndian(signature.subarray(32)) < ORDER, "bad_signature");
  needPoint(signature.subarray(0, 32), "bad_signature");
  const isRight = (await browserChecks()) ? browserSays(key, signature, message) : isSignature(key, signature, message);
  need(await isRight, "bad_signature");
}

/** Whether *signature* is one of this key over *message*. */
export async function isSigned(key, signature, message) {
  try {
    await verify(key, signature, message);
    return true;
  } catch (error) {
    if (error instanceof Refused) return false;
    throw error;
  }
}

let asked = null;

/** Whether this browser checks Ed25519 signatures for this page. It does so on https, on localhost and for files. */
export function browserChecks() {
  const base = Uint8Array.from({ length: 32 }, (_, at) => (at ? 0x66 : 0x58));
  asked ??= imported(base).then(
    () => true,
    () => false,
  );
  return asked;
}

async function imported(key) {
  return globalThis.crypto.subtle.importKey("raw", key, "Ed25519", false, ["verify"]);
}

async function browserSays(key, signature, message) {
  try {
    return await globalThis.crypto.subtle.verify("Ed25519", await imported(key), signature, message);
  } catch {
    return false; // some browsers look at the point when they take the key
  }
}

/** Take a signed object apart: signature, body, and its id. */
export function openSigned(data, maxBody) {
  need(data.length > 64, "truncated");
  need(data.length - 64 <= maxBody, "too_large");
  const body = data.subarray(64);
  return { signature: data.subarray(0, 64), body, id: sha256(body) };
}

/** Return what the signature of an object covers: *what* it is and whose, so that it cannot pass for anything else. */
export function covered(what, coopId, body) {
  if (coopId.length !== 32) throw new Refused("wrong_coop", "a co-op id has 32 bytes");
  return join(bytesOf(`coopnode/${what}/v1\0`), coopId, body);
}
