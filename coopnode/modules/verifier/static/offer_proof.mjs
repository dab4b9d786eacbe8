// Offer proofs, verified as a sequence of named checks. See consensus.md §11.
//
// Each check yields "yes" or a reason code, and is omitted if a check that it depends on failed. `offer_report.mjs`
// turns the results into text for buyers.

import { MAX_MESSAGE_BYTES } from "./blocks.mjs";
import { ProtocolError, bytesEqual, ensure, toHex } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { checkNotFuture, compareVersions, decodeProvedRecords, getSignedMs, verifyHead } from "./head.mjs";
import { decodeRecord, makeListingKey, makeStockKey } from "./records.mjs";
import { sha256 } from "./sha2.mjs";
import { verifyStateProof } from "./state_proofs.mjs";
import { binary, integer, tupleOf } from "./validation.mjs";

const PROOF_PART = binary(1, MAX_MESSAGE_BYTES);
const OFFER_PROOF_ROW = tupleOf(integer(1, 1), PROOF_PART, PROOF_PART);
const MEMBER_STATUSES = ["active", "newcomer", "associate", "dormant"];
const OFFER_COLLECTIONS = ["listing", "stock", "profile"];

/** Return the co-op ID that a state proof claims. The user must confirm that it is the right one. */
export function getClaimedCoopId(stateProof) {
  const bundle = decode(stateProof, MAX_MESSAGE_BYTES)[1];
  return sha256(decode(bundle, MAX_MESSAGE_BYTES)[0]);
}

/** Return the head, SKU and decoded listing, stock and profile of an offer. Absent records are null. */
function extractOfferRecords(rows, expected) {
  const [listing, stock, profile] = OFFER_COLLECTIONS.map((name) => rows.find((row) => row.collection === name));
  ensure(listing !== undefined && stock !== undefined, "proof_mismatch", "listing or stock is missing");
  const { head, key } = listing;
  const sku = new TextDecoder().decode(key);
  const isSameListing = bytesEqual(stock.head.id, head.id) && bytesEqual(stock.key, makeStockKey(sku));
  const isPublic = rows.every((row) => row.head.stream === 0 && bytesEqual(row.head.memberId, head.memberId));
  ensure(isSameListing && isPublic, "proof_mismatch", "the records do not belong together");
  const isExpected =
    expected === null || (bytesEqual(key, makeListingKey(expected.sku)) && toHex(head.memberId) === expected.member);
  ensure(isExpected, "unsolicited", "proof is for another listing");
  const [listingFields, stockFields, profileFields] = [listing, stock, profile].map((row) =>
    row?.value ? decodeRecordOrNull(row) : null,
  );
  return {
    head,
    heads: new Set(rows.map((row) => row.head)),
    sku,
    listing: listingFields,
    stock: stockFields,
    profile: profileFields,
  };
}

function decodeRecordOrNull({ collection, key, value }) {
  try {
    return decodeRecord(collection, key, value);
  } catch (error) {
    if (error instanceof ProtocolError) return null; // An invalid record counts as absent.
    throw error;
  }
}

/** Return a function that runs a named check, stores its result and merges its return value into `details`. */
export function createCheckRunner(results, details) {
  return async (name, check) => {
    try {
      Object.assign(details, await check());
      results[name] = "yes";
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      results[name] = error.reason;
    }
    return results[name] === "yes";
  };
}

/**
 * Verify an offer proof.
 *
 * @param {Uint8Array} data
 * @param {object} [options]
 * @param {?Uint8Array} [options.coopId] The trusted co-op ID, or null to use the one that the proof claims.
 * @param {?{member: string, sku: string}} [options.expected] The listing requested, or null to accept any.
 * @param {function} [options.getLatestVersion] Maps a hex member ID to the newest {epoch, rev} seen, or null.
 * @returns {Promise<{results: object, details: object}>} Each check's result in order, and the verified data.
 */
export async function verifyOfferProof(
  data,
  { coopId = null, expected = null, getLatestVersion = () => null, nowMs = Date.now() } = {},
) {
  const results = {};
  const details = { isCoopGiven: coopId !== null };
  const runCheck = createCheckRunner(results, details);

  let stateProof, records;
  const isWellFormed = await runCheck("format", () => {
    [, records, stateProof] = OFFER_PROOF_ROW(decode(data, MAX_MESSAGE_BYTES));
    return { coopId: coopId ?? getClaimedCoopId(stateProof) };
  });
  if (!isWellFormed) return { results, details };

  const isIntact = await runCheck("integrity", () => extractOfferRecords(decodeProvedRecords(records), expected));
  const isOfCoop = await runCheck("coop", async () => ({ state: await verifyStateProof(stateProof, details.coopId) }));
  if (!isIntact || !isOfCoop) return { results, details };

  const { head, state } = details;
  details.signedMs = getSignedMs(head);
  await runCheck("member", () => {
    details.member = state.getMember(head.memberId);
    ensure(details.member !== null && MEMBER_STATUSES.includes(details.member.status), "not_member");
    ensure(details.member.suspendedUntilMs === 0, "not_member", "suspended");
  });
  await runCheck("signature", async () => {
    const identity = state.getIdentity(head.memberId);
    ensure(identity !== null, "unknown_author");
    await Promise.all(Array.from(details.heads, (signedHead) => verifyHead(signedHead, details.coopId, identity)));
  });
  if (results.signature !== "yes") return { results, details };
  await runCheck("freshness", () => {
    checkNotFuture(head, nowMs);
    const latestVersion = getLatestVersion(toHex(head.memberId));
    ensure(latestVersion === null || compareVersions(head, latestVersion) >= 0, "stale");
  });
  return { results, details };
}
