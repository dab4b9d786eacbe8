/** Single-shot HPKE (RFC 9180) in the base mode, with the suite of §10.3.2. */
import { bigEndian, concat, EMPTY } from "./bytes.mjs";
import { decrypt, encrypt, exchange, exchangeKeyPair, hmac } from "./crypto.mjs";

const KEM = concat("KEM", [0, 0x20]);
const SUITE = concat("HPKE", [0, 0x20, 0, 1, 0, 3]);

const extract = (suite, salt, label, input) => hmac(salt, "HPKE-v1", suite, label, input);
const expand = (suite, key, label, info, length) =>
  hmac(key, bigEndian(length, 2), "HPKE-v1", suite, label, info, [1]).subarray(0, length);

function deriveKey(sharedPoint, ephemeralKey, recipientKey, info) {
  const kemKey = extract(KEM, EMPTY, "eae_prk", sharedPoint);
  const sharedSecret = expand(KEM, kemKey, "shared_secret", concat(ephemeralKey, recipientKey), 32);
  const context = concat([0], extract(SUITE, EMPTY, "psk_id_hash", EMPTY), extract(SUITE, EMPTY, "info_hash", info));
  const secret = extract(SUITE, sharedSecret, "secret", EMPTY);
  return { key: expand(SUITE, secret, "key", context, 32), nonce: expand(SUITE, secret, "base_nonce", context, 12) };
}

export function wrapKey(recipientKey, info, contentKey) {
  const ephemeral = exchangeKeyPair();
  const { key, nonce } = deriveKey(exchange(ephemeral, recipientKey), ephemeral.publicKey, recipientKey, info);
  return concat(ephemeral.publicKey, encrypt(key, nonce, EMPTY, contentKey));
}

export function unwrapKey(keyPair, info, wrapped) {
  const ephemeralKey = wrapped.subarray(0, 32);
  const { key, nonce } = deriveKey(exchange(keyPair, ephemeralKey), ephemeralKey, keyPair.publicKey, info);
  return decrypt(key, nonce, EMPTY, wrapped.subarray(32));
}
