/** Signed objects (§2.4). */
import { concat } from "./bytes.mjs";
import { sha256, sign, verify } from "./crypto.mjs";
import { decode, encode } from "./encoding.mjs";
import { check } from "./errors.mjs";

const MAX_STATEMENT_BYTES = 16384;

export const signingInput = (context, coopId, body) => concat(`coopnode/${context}/v1\0`, coopId, body);

export function signObject(keyPair, context, coopId, value) {
  const body = encode(value);
  return concat(sign(keyPair, signingInput(context, coopId, body)), body);
}

/** §2.4.2. Keeps the bytes as received in `raw` (§2.1.4), as a copy so that the enclosing message can be freed. */
export function splitSigned(data, maxBodyBytes = MAX_STATEMENT_BYTES) {
  check(data.length > 64, "truncated");
  check(data.length <= 64 + maxBodyBytes, "too_large");
  const raw = Buffer.from(data);
  const signedBytes = raw.subarray(64);
  return { raw, signedBytes, signature: raw.subarray(0, 64), id: sha256(signedBytes) };
}

/** Return the body's fields together with those of `splitSigned`. Does not verify the signature. */
export function decodeSigned(data, type, maxBodyBytes) {
  const object = splitSigned(data, maxBodyBytes);
  return { ...type(decode(object.signedBytes)), ...object };
}

/** §2.4.1 */
export function verifySigned(object, publicKey, context, coopId) {
  verify(publicKey, object.signature, signingInput(context, coopId, object.signedBytes));
}
