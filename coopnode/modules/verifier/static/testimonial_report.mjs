// Explains the results of testimonial verification to buyers.

import { toHex } from "./bytes.mjs";
import { formatAge, formatDateTime, isolateText } from "./format.mjs";
import { chooseVerdict, describeCoop, describeFailure } from "./offer_report.mjs";

const TESTIMONIAL_FAILURE_MESSAGES = {
  format: "This is not a testimonial proof, or it was corrupted in transit. Download it again.",
  integrity: "The proof is for a different testimonial.",
  signature: "The signature does not belong to the named buyer. The testimonial was forged or altered.",
};
const RESULT_LABELS = { reached: "Reached", partly: "Partly reached", not_reached: "Not reached" };
const FORMER_MEMBER_NOTES = {
  left: " That member has since left the co-op.",
  expelled: " That member has since been expelled from the co-op.",
};
const VERIFIED_VERDICT = ["yes", "Testimonial verified", "It was signed by the buyer and has not been altered."];
const FAILED_VERDICT = [
  "no",
  "Testimonial could not be verified",
  "Do not rely on it. If in doubt, contact the buyer.",
];
const TESTIMONIAL_CAVEATS = [
  "Whether the buyer and seller are independent of each other. You can ask the buyer.",
  "Whether other testimonials exist. Sellers choose which ones to show, but cannot edit them.",
];

const shortenMemberId = (member) => toHex(member).slice(0, 12);

function describeBuyer({ testimonial, member }, nowMs) {
  const author = `${testimonial.isGuest ? "A guest of member" : "Member"} ${shortenMemberId(testimonial.buyerId)}`;
  const when = `${formatDateTime(testimonial.at_ms)}, ${formatAge(nowMs - testimonial.at_ms)}`;
  return { status: "yes", text: `${author} signed this on ${when}.${FORMER_MEMBER_NOTES[member.status] ?? ""}` };
}

function formatMetric([name, unit, baseline, target, reached]) {
  const current = reached === null ? `${target} agreed` : reached;
  return isolateText(`${name}: ${baseline === null ? "" : `${baseline} → `}${current} ${unit}`.trim());
}

function summarizeTestimonial({ goal, result, subject, text, metrics }) {
  return {
    title: isolateText(goal),
    price: RESULT_LABELS[result],
    seller: `About member ${shortenMemberId(subject)}`,
    stock: [...(text ? [isolateText(text)] : []), ...metrics.map(formatMetric)].join(" · "),
  };
}

/** Return a report in the same form as `buildOfferReport`. */
export function buildTestimonialReport({ results, details }, nowMs) {
  const failures = Object.entries(results).filter(([, result]) => result !== "yes");
  const checks = failures.map(([check, reason]) => describeTestimonialFailure(check, reason));
  const isSigned = results.signature === "yes";
  if (isSigned) checks.push(describeBuyer(details, nowMs));
  if (results.coop === "yes") checks.push(describeCoop(details));
  const verdict = chooseVerdict(checks, { yes: VERIFIED_VERDICT, no: FAILED_VERDICT });
  return {
    verdict,
    offer: isSigned ? summarizeTestimonial(details.testimonial) : null,
    checks,
    caveats: TESTIMONIAL_CAVEATS,
  };
}

function describeTestimonialFailure(check, reason) {
  const item = describeFailure(check, reason);
  return { ...item, text: TESTIMONIAL_FAILURE_MESSAGES[check] ?? item.text };
}
