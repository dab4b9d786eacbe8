/** Cryptographic primitives over raw 32-byte keys. */
import crypto from "node:crypto";
import { concat, fromHex, hex } from "./bytes.mjs";
import { check, ProtocolError } from "./errors.mjs";

const P = 2n ** 255n - 19n;
const L = 2n ** 252n + 27742317777372353535851937790883648493n;
const C = 2707385501144840649318225287225658788936804267575313519463743609750303402022n;
const SMALL_ORDER = [0n, 1n, P - 1n, C, P - C];
const TAG_BYTES = 16;
const PKCS8_PREFIX = {
  Ed25519: fromHex("302e020100300506032b657004220420"),
  X25519: fromHex("302e020100300506032b656e04220420"),
};

export const sha256 = (...parts) => crypto.createHash("sha256").update(concat(...parts)).digest();
export const hmac = (key, ...parts) => crypto.createHmac("sha256", key).update(concat(...parts)).digest();
export const keyId = (publicKey) => sha256(publicKey).subarray(0, 8);

const littleEndian = (bytes) => BigInt(`0x${hex(Buffer.from(bytes).reverse())}`);

function importPublicKey(curve, key) {
  return crypto.createPublicKey({ format: "jwk", key: { kty: "OKP", crv: curve, x: key.toString("base64url") } });
}

function importKeyPair(curve, secret) {
  const privateKey = crypto.createPrivateKey({ format: "der", type: "pkcs8", key: concat(PKCS8_PREFIX[curve], secret) });
  const publicKey = Buffer.from(privateKey.export({ format: "jwk" }).x, "base64url");
  return { privateKey, publicKey };
}

export const signingKeyPair = (seed) => importKeyPair("Ed25519", seed);
export const exchangeKeyPair = (secret = crypto.randomBytes(32)) => importKeyPair("X25519", secret);
export const sign = (keyPair, message) => crypto.sign(null, message, keyPair.privateKey);

/** §2.3.1 */
export function isStrictPoint(bytes) {
  if (bytes.length !== 32) return false;
  const y = BigInt.asUintN(255, littleEndian(bytes));
  return y < P && !SMALL_ORDER.includes(y);
}

/** Strict Ed25519 (§2.3). OpenSSL uses the cofactorless equation of §2.3.3. */
export function verify(publicKey, signature, message) {
  check(isStrictPoint(publicKey), "bad_key");
  check(signature.length === 64, "bad_signature");
  check(isStrictPoint(signature.subarray(0, 32)), "bad_signature");
  check(littleEndian(signature.subarray(32)) < L, "bad_signature");
  check(crypto.verify(null, message, importPublicKey("Ed25519", publicKey), signature), "bad_signature");
}

/** X25519. OpenSSL refuses the zero output of a key of small order (§6.1.2, §10.3.3). */
export function exchange(keyPair, publicKey) {
  try {
    return crypto.diffieHellman({ privateKey: keyPair.privateKey, publicKey: importPublicKey("X25519", publicKey) });
  } catch {
    throw new ProtocolError("bad_key");
  }
}

export function encrypt(key, nonce, associatedData, plaintext) {
  const cipher = crypto.createCipheriv("chacha20-poly1305", key, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(associatedData);
  return concat(cipher.update(plaintext), cipher.final(), cipher.getAuthTag());
}

export function decrypt(key, nonce, associatedData, ciphertext) {
  try {
    const cipher = crypto.createDecipheriv("chacha20-poly1305", key, nonce, { authTagLength: TAG_BYTES });
    cipher.setAAD(associatedData);
    cipher.setAuthTag(ciphertext.subarray(-TAG_BYTES));
    return concat(cipher.update(ciphertext.subarray(0, -TAG_BYTES)), cipher.final());
  } catch {
    throw new ProtocolError("decryption_failed");
  }
}
