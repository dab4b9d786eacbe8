// node run_offers.mjs browser|own <PROOFS: check offers and references; print the first wrong answer, and what is said.

import { readFileSync } from "node:fs";

if (process.argv[2] === "own") Object.defineProperty(globalThis, "crypto", { value: undefined });
const load = (name) => import(`../../../coopnode/web/verifier/static/${name}.mjs`);
const [{ fromHex }, { checkOffer }, { tell }, { checkReference, isOfReference }, { tellReference }] = await Promise.all(
  ["bytes", "offer", "sentences", "reference", "outcome"].map(load),
);

const NOW_MS = 1_780_000_240_000;
const found = [];
for (const { data, coop } of JSON.parse(readFileSync(0, "utf8"))) {
  const [look, say] = isOfReference(fromHex(data)) ? [checkReference, tellReference] : [checkOffer, tell];
  const checked = await look(fromHex(data), { coopId: coop && fromHex(coop), nowMs: NOW_MS });
  const verdict = Object.values(checked.answers).find((answer) => answer !== "yes") ?? "yes";
  const { verdict: said, checks, offer } = say(checked, NOW_MS);
  found.push({ verdict, mark: said.mark, checks, offer });
}
console.log(JSON.stringify(found));
