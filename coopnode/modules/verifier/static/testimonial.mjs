// Testimonial proofs: a buyer's signed statement about a member. See goal-rooms.md §6.
//
// Results have the same form as for offers. `testimonial_report.mjs` turns them into text.

import { MAX_MESSAGE_BYTES } from "./blocks.mjs";
import { ensure, toHex } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { MEMBER_ID_BYTES, checkVersion, getKeyForEpoch } from "./identity.mjs";
import { buildSigningInput, parseSignedObject, verifySignature } from "./keys.mjs";
import { createCheckRunner, getClaimedCoopId } from "./offer_proof.mjs";
import { verifyStateProof } from "./state_proofs.mjs";
import {
  MAX_EPOCH,
  MAX_MS,
  array,
  binary,
  integer,
  mapOf,
  multilineText,
  nullable,
  oneOf,
  text,
  tupleOf,
} from "./validation.mjs";

const MAX_TESTIMONIAL_BYTES = 8192;
const KEY_CHARS = 16;

function validateDecimal(value) {
  text(1, 17)(value);
  const isNumber = /^-?[0-9]+(\.[0-9]+)?$/.test(value) && value.replace(/[-.]/g, "").length <= 15;
  ensure(isNumber, "wrong_shape", "expected a decimal such as 12.5");
  return value;
}

const TESTIMONIAL_FIELDS = mapOf({
  v: integer(1, 1),
  buyer: binary(MEMBER_ID_BYTES + 1),
  epoch: integer(0, MAX_EPOCH),
  subject: binary(MEMBER_ID_BYTES),
  goal: text(1, 500),
  result: oneOf("reached", "partly", "not_reached"),
  text: multilineText(0, 2000),
  metrics: array(
    0,
    32,
    tupleOf(text(1, 120), text(0, 40), nullable(validateDecimal), validateDecimal, nullable(validateDecimal)),
  ),
  at_ms: integer(0, MAX_MS),
});
const TESTIMONIAL_PROOF_ROW = tupleOf(binary(65, 64 + MAX_TESTIMONIAL_BYTES), binary(1, MAX_MESSAGE_BYTES));

function decodeTestimonial(data) {
  const { signature, body, id } = parseSignedObject(data, MAX_TESTIMONIAL_BYTES);
  const value = decode(body, MAX_TESTIMONIAL_BYTES);
  if (value instanceof Map) checkVersion(value.get("v"));
  const fields = TESTIMONIAL_FIELDS(value);
  const buyerId = fields.buyer.subarray(0, MEMBER_ID_BYTES);
  ensure(toHex(buyerId) !== toHex(fields.subject), "not_a_party", "buyer and subject are the same member");
  const isGuest = fields.buyer[MEMBER_ID_BYTES] !== 0;
  return { ...fields, buyerId, isGuest, key: toHex(id).slice(0, KEY_CHARS), body, signature };
}

/** Return whether `data` looks like a testimonial proof, the only kind with two elements. */
export function isTestimonialProof(data) {
  try {
    return decode(data, MAX_MESSAGE_BYTES).length === 2;
  } catch {
    return false; // The offer verifier reports the error.
  }
}

/** Verify a testimonial proof; see `verifyOfferProof`. `expected` is {member, key} or null. */
export async function verifyTestimonialProof(data, { coopId = null, expected = null } = {}) {
  const [results, details] = [{}, { isCoopGiven: coopId !== null }];
  const runCheck = createCheckRunner(results, details);
  let stateProof;
  const isWellFormed = await runCheck("format", () => {
    const [encoded, encodedState] = TESTIMONIAL_PROOF_ROW(decode(data, MAX_MESSAGE_BYTES));
    stateProof = encodedState;
    return { testimonial: decodeTestimonial(encoded), coopId: coopId ?? getClaimedCoopId(stateProof) };
  });
  if (!isWellFormed) return { results, details };
  const { testimonial } = details;
  await runCheck("integrity", () => {
    const isExpected =
      expected === null || (expected.key === testimonial.key && expected.member === toHex(testimonial.subject));
    ensure(isExpected, "unsolicited", "proof is for another testimonial");
  });
  if (await runCheck("coop", async () => ({ state: await verifyStateProof(stateProof, details.coopId) }))) {
    await runCheck("signature", async () => {
      const [member, identity] = [
        details.state.getMember(testimonial.buyerId),
        details.state.getIdentity(testimonial.buyerId),
      ];
      ensure(member !== null && identity !== null, "unknown_author");
      const signingInput = buildSigningInput("testimonial", details.state.originId, testimonial.body);
      await verifySignature(getKeyForEpoch(identity, testimonial.epoch), testimonial.signature, signingInput);
      return { member };
    });
  }
  return { results, details };
}
