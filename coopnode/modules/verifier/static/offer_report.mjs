// Explains the results of offer verification to buyers with no technical background.
//
// Each failure has its own message, followed by the reason code for support. A status is "yes" (passed), "no" (failed)
// or "open" (needs the buyer's attention), and doubles as a CSS class.

import { toHex } from "./bytes.mjs";
import { formatAge, formatDate, formatDateTime, formatPrice, formatQuantity, isolateText } from "./format.mjs";

const OUTDATED_AFTER_MS = 30 * 86400000;

const MALFORMED_MESSAGE = "This is not a listing proof, or it was corrupted in transit. Download it again.";
const DISPUTED_KEY_MESSAGE = "The seller's signing key is in dispute. Contact the seller and try again later.";
const INCONSISTENT_MESSAGE = "The co-op records in this proof are inconsistent. Try another shop in the co-op.";

const FAILURE_MESSAGES = {
  format: {
    truncated: "The proof is incomplete. Download it again.",
    out_of_range: "This proof format is not supported. Download the latest version of this page.",
  },
  integrity: {
    proof_mismatch: "The price, description or stock differs from what the seller signed.",
    unsolicited: "The proof is for a different product.",
  },
  coop: {
    wrong_coop: "The proof does not match the co-op ID you entered.",
    not_enough_finals: "The co-op records in this proof have too few signatures and may be forged.",
  },
  member: {
    not_member: "The seller is not a member of this co-op.",
    proof_mismatch: "The proof does not show whether the seller is a member of the co-op.",
  },
  signature: {
    bad_signature: "The signature does not belong to the seller.",
    epoch_not_fenced: "The signature does not belong to the seller.",
    identity_frozen: DISPUTED_KEY_MESSAGE,
    needs_vote: DISPUTED_KEY_MESSAGE,
    unknown_author: "The signature cannot be checked because the proof omits the seller's key.",
  },
  freshness: {
    future: "This listing is dated in the future. If your device's clock is correct, do not trust it.",
    stale: "This listing is outdated: you have already seen a newer update from this seller on this device.",
  },
};

/** Return the report item for a check that failed with `reason`. */
export function describeFailure(check, reason) {
  const fallback = check === "format" || check === "integrity" ? MALFORMED_MESSAGE : INCONSISTENT_MESSAGE;
  return { status: "no", text: FAILURE_MESSAGES[check][reason] ?? fallback, reason };
}

function formatListingPrice({ price_minor: minor, currency, base_quantity: baseQuantity = 1 }) {
  return formatPrice(minor, currency) + (baseQuantity > 1 ? ` per ${baseQuantity}` : "");
}

function describePrice({ listing }, seller) {
  if (!listing) return { status: "no", text: `${seller} does not currently sell this product.` };
  const minor = listing.price_minor;
  const subject =
    minor === undefined ? "this listing, which has no price" : `this price: ${formatListingPrice(listing)}`;
  return { status: "yes", text: `${seller} signed ${subject}.` };
}

function describeSigningTime({ signedMs }, nowMs) {
  const [when, ageMs] = [`Signed on ${formatDateTime(signedMs)}`, nowMs - signedMs];
  if (ageMs <= OUTDATED_AFTER_MS) return { status: "yes", text: `${when}, ${formatAge(ageMs)}.` };
  return { status: "open", text: `${when}, ${formatAge(ageMs)}. Ask the seller whether it is still valid.` };
}

function describeMembership({ member, state }, result, seller) {
  const asOf = `as of ${formatDate(state.timeMs)} (block ${state.slot.toLocaleString("en")})`;
  if (result === "yes") return { status: "yes", text: `${seller} is a member of the co-op in good standing, ${asOf}.` };
  if (!member) return describeFailure("member", result);
  const texts = { expelled: `${seller} was expelled from the co-op`, left: `${seller} has left the co-op` };
  const text = texts[member.status] ?? `${seller} is suspended until ${formatDate(member.suspendedUntilMs)}`;
  return { status: "no", text: `${text}, ${asOf}.`, reason: result };
}

export function describeCoop({ isCoopGiven, coopId, state }) {
  const name = isolateText(state.name);
  if (isCoopGiven) return { status: "yes", text: `The proof matches the co-op ID you entered: ${name}.` };
  const instruction = "Compare this co-op ID with the one on a receipt or invitation:";
  const text = `The proof claims to be from ${name}. ${instruction}`;
  return { status: "open", text, coopIdText: formatCoopId(toHex(coopId)) };
}

/** Split a hex co-op ID into groups of four, so that it is easy to compare and read aloud. */
export function formatCoopId(id) {
  return id.match(/.{1,4}/g).join(" ");
}

function* describeChecks({ results, details }, nowMs) {
  for (const check of ["format", "integrity", "signature", "freshness", "coop"]) {
    const result = results[check] ?? "yes";
    if (result !== "yes") yield describeFailure(check, result);
  }
  // The seller's name is only trustworthy if the signature is valid.
  const seller = results.signature === "yes" && details.profile ? isolateText(details.profile.name) : "The seller";
  if (results.signature === "yes") yield describePrice(details, seller);
  if (results.freshness === "yes") yield describeSigningTime(details, nowMs);
  if (results.member) yield describeMembership(details, results.member, seller);
  if (results.coop === "yes") yield describeCoop(details);
}

const VERDICTS = {
  yes: ["yes", "Listing verified", "It was signed by the seller, who is a member of the co-op."],
  old: [
    "open",
    "Listing verified, but may be outdated",
    "It was signed by the seller, who is a member of the co-op. Ask them whether it is still valid.",
  ],
  coop: ["open", "One more step: confirm the co-op ID", "All other checks passed."],
  no: ["no", "Listing could not be verified", "Do not rely on it. If in doubt, contact the seller."],
};
const SEVERITY_ORDER = ["no", "open", "yes"];

const OFFER_CAVEATS = [
  "Whether the seller or co-op has published a newer update. You can check with another shop below.",
  "Whether your search results included every matching listing.",
  "Whether this is the business you know by that name. Members choose their own shop names.",
];

/** Sort `checks` in place, most severe first, and return the overall verdict. `overrides` replaces VERDICTS. */
export function chooseVerdict(checks, overrides = {}, openVerdict = "coop") {
  checks.sort((left, right) => SEVERITY_ORDER.indexOf(left.status) - SEVERITY_ORDER.indexOf(right.status));
  const [status, title, text] = { ...VERDICTS, ...overrides }[
    checks[0].status === "open" ? openVerdict : checks[0].status
  ];
  return { status, title, text };
}

/** Return {verdict, offer, checks, caveats} for display. `offer` is null unless its signature is valid. */
export function buildOfferReport(verification, nowMs) {
  const checks = [...describeChecks(verification, nowMs)];
  const verdict = chooseVerdict(checks, {}, verification.details.isCoopGiven ? "old" : "coop");
  return { verdict, offer: summarizeOffer(verification, nowMs), checks, caveats: OFFER_CAVEATS };
}

function summarizeOffer({ results, details }, nowMs) {
  if (results.signature !== "yes" || !details.listing) return null;
  const { listing, profile, stock, head } = details;
  return {
    title: isolateText(listing.title),
    price: listing.price_minor === undefined ? "price on request" : formatListingPrice(listing),
    // The profile's name is only the seller's own claim, so the ID is always shown.
    seller: `${profile ? `${isolateText(profile.name)}, ` : ""}member ${toHex(head.memberId).slice(0, 12)}`,
    stock: stock ? `${describeStock(stock)}, updated ${formatAge(nowMs - stock.updated_at_ms)}` : "stock unknown",
  };
}

function describeStock({ quantity_milli: milli, available }) {
  if (milli === undefined) return available ? "in stock" : "sold out";
  return milli ? `${formatQuantity(milli)} in stock` : "sold out";
}
