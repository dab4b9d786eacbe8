// Usage: node run_offers.mjs webcrypto|fallback <PROOFS
//
// Verifies offer and testimonial proofs, and prints each one's first failure and report as JSON.

import { readFileSync } from "node:fs";

if (process.argv[2] === "fallback") Object.defineProperty(globalThis, "crypto", { value: undefined });
const load = (name) => import(`../../../coopnode/modules/verifier/static/${name}.mjs`);
const [
  { fromHex },
  { verifyOfferProof },
  { buildOfferReport },
  { verifyTestimonialProof, isTestimonialProof },
  { buildTestimonialReport },
] = await Promise.all(["bytes", "offer_proof", "offer_report", "testimonial", "testimonial_report"].map(load));

const NOW_MS = 1_780_000_240_000;
const reports = [];
for (const { data, coop } of JSON.parse(readFileSync(0, "utf8"))) {
  const [verifyProof, buildReport] = isTestimonialProof(fromHex(data))
    ? [verifyTestimonialProof, buildTestimonialReport]
    : [verifyOfferProof, buildOfferReport];
  const verification = await verifyProof(fromHex(data), { coopId: coop && fromHex(coop), nowMs: NOW_MS });
  const verdict = Object.values(verification.results).find((result) => result !== "yes") ?? "yes";
  const { verdict: overall, checks, offer } = buildReport(verification, NOW_MS);
  reports.push({ verdict, status: overall.status, checks, offer });
}
console.log(JSON.stringify(reports));
