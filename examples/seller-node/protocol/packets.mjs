/** Packets and their encryption (§10.3, §10.4). */
import { randomBytes } from "node:crypto";
import { concat, same } from "./bytes.mjs";
import { decrypt, encrypt, keyId } from "./crypto.mjs";
import { decode } from "./encoding.mjs";
import { attempt, check } from "./errors.mjs";
import { unwrapKey, wrapKey } from "./hpke.mjs";
import { decodePlaintext } from "./messages.mjs";
import { decodeSigned, signObject } from "./signed.mjs";
import * as t from "./types.mjs";

export const MAX_PACKET_BATCH_BYTES = 2097152;
export const MAX_BATCH_PACKETS = 256;
const MAX_ENVELOPE_BYTES = 1049600;
const ZERO_NONCE = Buffer.alloc(12);
const BATCH = t.list(t.bin(65, MAX_ENVELOPE_BYTES), 0, MAX_BATCH_PACKETS);
const RESULTS = t.list(t.row({ verdict: t.text(1, 32), data: t.bin(0, 1024) }), 0, MAX_BATCH_PACKETS);
const COMMON = {
  v: t.int(0, 255),
  kind: t.word("envelope", "receipt", "fetch"),
  member: t.memberId,
  epoch: t.serial,
  to: t.memberId,
};
const FIELDS = {
  envelope: {
    message_id: t.hash,
    key: t.bin(8),
    wrapped_key: t.bin(80),
    ciphertext: t.bin(17, 1048592),
    receipt: t.nullable(t.bin(65, 512)),
  },
  receipt: { message_id: t.hash, at_ms: t.time },
  fetch: { acknowledged: t.ids(1000) },
};

function parsePacket(body) {
  const { v, kind } = t.openMap(COMMON)(body);
  t.format(v);
  return t.map({ ...COMMON, ...FIELDS[kind] })(body);
}

export const decodePacket = (data) => decodeSigned(data, parsePacket, MAX_ENVELOPE_BYTES - 64);
export const decodeBatch = (data) => BATCH(decode(data));
export const decodeResults = (data) => RESULTS(decode(data));

const wrappingInfo = (originId, sender, recipient, messageId) =>
  concat("coopnode/direct-message/v1\0", originId, sender, recipient, messageId);

export function signPacket({ keyPair, originId, member, epoch }, kind, to, fields) {
  return signObject(keyPair, kind, originId, { v: 1, kind, member, epoch, to, ...fields });
}

/** Encrypt a message for the author of a contact (§10.3.1, §10.3.2). */
export function sealEnvelope(account, contact, { id, plaintext, receipt }) {
  const contentKey = randomBytes(32);
  const info = wrappingInfo(account.originId, account.member, contact.member, id);
  return signPacket(account, "envelope", contact.member, {
    message_id: id,
    key: keyId(contact.encryption_key),
    wrapped_key: wrapKey(contact.encryption_key, info, contentKey),
    ciphertext: encrypt(contentKey, ZERO_NONCE, id, plaintext),
    receipt,
  });
}

/** Return an envelope's `plaintext` and its unverified `message` (§10.3.3, §10.5.1). */
export function openEnvelope(envelope, keyPair, originId) {
  check(same(envelope.key, keyId(keyPair.publicKey)), "decryption_failed");
  const info = wrappingInfo(originId, envelope.member, envelope.to, envelope.message_id);
  const contentKey = attempt(() => unwrapKey(keyPair, info, envelope.wrapped_key)).value;
  check(contentKey, "decryption_failed");
  const plaintext = decrypt(contentKey, ZERO_NONCE, envelope.message_id, envelope.ciphertext);
  const message = decodePlaintext(plaintext);
  check(same(message.id, envelope.message_id), "proof_mismatch");
  return { plaintext, message };
}
