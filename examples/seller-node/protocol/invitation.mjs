/** Invitation codes and their proofs (§7.1, §7.2). */
import { same } from "./bytes.mjs";
import { sha256, signingKeyPair } from "./crypto.mjs";
import { decode } from "./encoding.mjs";
import { check } from "./errors.mjs";
import { createIdentity } from "./identity.mjs";
import { statementOf } from "./statements.mjs";
import * as t from "./types.mjs";

const PREFIX = "coopnode:";
const ELEMENTS = {
  version: t.int(1, 1),
  coopId: t.hash,
  invitation: (data) => statementOf("invitation")(t.signed(data)),
  endpoints: t.list(t.text(1, 256), 0, 8),
};

const invitationKey = (secret) => signingKeyPair(sha256("coopnode/invitation-key/v1\0", secret));
export const invitationNonce = (secret) => sha256(invitationKey(secret).publicKey).subarray(0, 16);

/** §7.1.1, §7.1.2 */
export function decodeInvitationCode(input) {
  const text = input.replace(/\p{White_Space}/gu, "");
  check(text.startsWith(PREFIX) && text.length <= 65536, "malformed");
  const digits = text.slice(PREFIX.length);
  check(/^[\w+/-]*=*$/.test(digits) && digits.replaceAll("=", "").length % 4 !== 1, "malformed");
  const data = Buffer.from(digits, "base64url");
  check(data.toString("base64url") === digits, "not_canonical");
  const row = t.array(decode(data, { maxBytes: 49152 }));
  if (row.length === 4) return t.row(ELEMENTS)(row);
  const code = t.row({ ...ELEMENTS, secret: t.bin(16) })(row);
  check(same(invitationNonce(code.secret), code.invitation.nonce), "malformed");
  return code;
}

/** Prove knowledge of the secret without sending it (§7.1.3, §7.2.4). */
export function signInvitationProof(secret, coopId, member) {
  return createIdentity(invitationKey(secret), sha256("coopnode/invitation-proof/v1\0", coopId, member));
}
