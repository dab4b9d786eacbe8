// Signature verification with the same result in every browser. See core.md §2.3 and §2.4.
//
// Ed25519 libraries disagree on edge cases, so keys and signatures are checked here before they reach WebCrypto.

import { ProtocolError, concatBytes, encodeUtf8, ensure, fromLittleEndian } from "./bytes.mjs";
import { FIELD_PRIME, GROUP_ORDER, verifyEd25519 } from "./ed25519.mjs";
import { sha256 } from "./sha2.mjs";

export const NO_COOP = new Uint8Array(32);

const ORDER_8_Y = 2707385501144840649318225287225658788936804267575313519463743609750303402022n;
const LOW_ORDER_Y = [0n, 1n, FIELD_PRIME - 1n, ORDER_8_Y, FIELD_PRIME - ORDER_8_Y];

function checkPoint(bytes, reason) {
  const y = BigInt.asUintN(255, fromLittleEndian(bytes));
  ensure(y < FIELD_PRIME, reason, "not the canonical encoding of a point");
  ensure(!LOW_ORDER_Y.includes(y), reason, "a point of low order");
}

/** Return `key` if it is canonical and not of low order. Curve membership is checked during verification. */
export function validatePublicKey(key) {
  ensure(key.length === 32, "bad_key");
  checkPoint(key, "bad_key");
  return key;
}

/** Throw a ProtocolError unless `signature` is a valid signature of `message` by `key`. */
export async function verifySignature(key, signature, message) {
  validatePublicKey(key);
  ensure(signature.length === 64, "bad_signature");
  ensure(fromLittleEndian(signature.subarray(32)) < GROUP_ORDER, "bad_signature");
  checkPoint(signature.subarray(0, 32), "bad_signature");
  const isValid = (await hasWebCryptoEd25519())
    ? verifyWithWebCrypto(key, signature, message)
    : verifyEd25519(key, signature, message);
  ensure(await isValid, "bad_signature");
}

/** Like `verifySignature`, but return a boolean. */
export async function isValidSignature(key, signature, message) {
  try {
    await verifySignature(key, signature, message);
    return true;
  } catch (error) {
    if (error instanceof ProtocolError) return false;
    throw error;
  }
}

let webCryptoSupport = null;

/** Resolve to whether WebCrypto supports Ed25519. It needs HTTPS, localhost or a local file. */
export function hasWebCryptoEd25519() {
  const basePoint = Uint8Array.from({ length: 32 }, (_, index) => (index ? 0x66 : 0x58));
  webCryptoSupport ??= importPublicKey(basePoint).then(
    () => true,
    () => false,
  );
  return webCryptoSupport;
}

async function importPublicKey(key) {
  return globalThis.crypto.subtle.importKey("raw", key, "Ed25519", false, ["verify"]);
}

async function verifyWithWebCrypto(key, signature, message) {
  try {
    return await globalThis.crypto.subtle.verify("Ed25519", await importPublicKey(key), signature, message);
  } catch {
    return false; // Some browsers reject an invalid point on import.
  }
}

/** Split a signed object into {signature, body, id}. Does not verify it. */
export function parseSignedObject(data, maxBodyBytes) {
  ensure(data.length > 64, "truncated");
  ensure(data.length - 64 <= maxBodyBytes, "too_large");
  const body = data.subarray(64);
  return { signature: data.subarray(0, 64), body, id: sha256(body) };
}

/** Return the bytes that a signature covers. The domain and co-op ID prevent reuse in another context. */
export function buildSigningInput(domain, coopId, body) {
  if (coopId.length !== 32) throw new ProtocolError("wrong_coop", "a co-op id has 32 bytes");
  return concatBytes(encodeUtf8(`coopnode/${domain}/v1\0`), coopId, body);
}
