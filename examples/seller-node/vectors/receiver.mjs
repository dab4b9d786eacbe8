/** Checks that the vectors cover but the node never needs: it only sends chunks, applications and ballots. */
import { inflateSync } from "node:zlib";
import { hex, same } from "../protocol/bytes.mjs";
import { sha256 } from "../protocol/crypto.mjs";
import { decode, isInteger } from "../protocol/encoding.mjs";
import { check, ProtocolError } from "../protocol/errors.mjs";
import { decodeIdentity, IdentitySet, verifyAuthor } from "../protocol/identity.mjs";
import { statementOf, statementSlot } from "../protocol/statements.mjs";
import * as t from "../protocol/types.mjs";

const ADMISSION_GRACE_MS = 7776000000;
const ZLIB_REASONS = { ERR_BUFFER_TOO_LARGE: "too_large", Z_BUF_ERROR: "truncated" };
const APPLICATION = t.row({ invitation: statementOf("invitation"), application: statementOf("application") });

/** §2.2.1 */
export function inflate(data, maxBytes) {
  let result;
  try {
    result = inflateSync(data, { maxOutputLength: maxBytes, info: true });
  } catch (error) {
    throw new ProtocolError(ZLIB_REASONS[error.code] ?? "malformed");
  }
  check(result.engine.bytesWritten === data.length, "trailing");
  return result.buffer;
}

/** §7.2.2 to §7.2.4, for a co-op without blocks. */
export function checkApplication(data, genesis, timeMs) {
  const { invitation, application } = APPLICATION(decode(data));
  const coopId = genesis.block.id;
  const log = application.log.map(decodeIdentity);
  const identities = new IdentitySet(log);
  check(identities.first(application.member), "unknown_author");
  const applicant = identities.resolve(application.member);
  check(!applicant.frozen, "identity_frozen");
  verifyAuthor(application, applicant, "application", coopId);
  check(!genesis.state.members.has(hex(application.member)), "bad_action");

  check(genesis.state.members.has(hex(invitation.member)), "invitation_void");
  verifyAuthor(invitation, new IdentitySet(genesis.statements).resolve(invitation.member), "invitation", coopId);
  check(same(application.invitation, statementSlot(invitation)), "invitation_void");
  const isTimely = BigInt(application.revision) / 1000n <= invitation.until_ms;
  const graceMs = isTimely && genesis.state.parameter("rules_version") >= 2 ? ADMISSION_GRACE_MS : 0;
  check(!invitation.revoked && invitation.until_ms >= timeMs - graceMs, "invitation_void");
  const binding = sha256("coopnode/invitation-proof/v1\0", coopId, application.member);
  const isProof = ({ by, next }) => same(sha256(by).subarray(0, 16), invitation.nonce) && same(next, binding);
  check(log.some(isProof), "invitation_void");
  return application.member;
}

/** §12.2.1 */
export function isValidChoice({ method, options, low, high }, choice) {
  if (choice === "abstain") return true;
  if (method === "yes_no") return choice === "yes" || choice === "no";
  if (method === "number") return isInteger(choice) && choice >= low && choice <= high;
  if (!Array.isArray(choice) || choice.length === 0) return false;
  if (method === "score" || method === "star") return choice.length === options && choice.every((score) => score <= 5);
  if (choice.some((option) => option >= options)) return false;
  if (method === "ranked") return new Set(choice).size === choice.length;
  return choice.every((option, index) => index === 0 || choice[index - 1] < option);
}
