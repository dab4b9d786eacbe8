// What the answers about a reference mean, for somebody who wonders whether praise on a website is true.

import { hex } from "./bytes.mjs";
import { coopLine, failed, verdictOf } from "./sentences.mjs";
import { ago, moment, quoted } from "./words.mjs";

const MEANT = {
  whole: "This is not the proof of a reference, or it was changed on its way. Fetch it again.",
  untouched: "The proof is about another reference than the one you asked for.",
  signed: "The buyer that it names has not signed this. Somebody else has written or changed it.",
};
const ENDED = { reached: "Reached", partly: "Partly reached", not_reached: "Not reached" };
const SINCE = {
  left: " That member has left the co-op since.",
  expelled: " The co-op has expelled that member since.",
};
const GENUINE = ["yes", "This reference is genuine", "The buyer has signed it, and nobody has changed it since."];
const DOUBTFUL = ["no", "Do not rely on this reference", "Something is wrong with it. If in doubt, ask the buyer."];
const UNPROVED = [
  "Whether the two are friends, or one business. You can ask the buyer.",
  "What buyers say whose word the shop does not show: it chooses what it shows, but cannot write it.",
];

const short = (member) => hex(member).slice(0, 12);

function buyerLine({ reference, member }, nowMs) {
  const who = `${reference.isGuest ? "A guest of member" : "Member"} ${short(reference.buyerId)}`;
  const when = `${moment(reference.at_ms)}, ${ago(nowMs - reference.at_ms)}`;
  return { mark: "yes", text: `${who} has signed this on ${when}.${SINCE[member.status] ?? ""}` };
}

function measured([name, unit, was, aim, reached]) {
  const now = reached === null ? `${aim} agreed` : reached;
  return quoted(`${name}: ${was === null ? "" : `${was} → `}${now} ${unit}`.trim());
}

function shownOf({ goal, result, about, text, measures, minutes }) {
  const help = minutes ? [`${(minutes / 60).toLocaleString("en", { maximumFractionDigits: 1 })} h of help`] : [];
  return {
    title: quoted(goal),
    price: ENDED[result],
    seller: `Said of member ${short(about)}`,
    stock: [...(text ? [quoted(text)] : []), ...measures.map(measured), ...help].join(" · "),
  };
}

/** Return what to show, in the form of `tell`. */
export function tellReference({ answers, found }, nowMs) {
  const wrong = Object.entries(answers).filter(([, answer]) => answer !== "yes");
  const checks = wrong.map(([question, reason]) => meaningOf(question, reason));
  const isSigned = answers.signed === "yes";
  if (isSigned) checks.push(buyerLine(found, nowMs));
  if (answers.coop === "yes") checks.push(coopLine(found));
  const verdict = verdictOf(checks, { yes: GENUINE, no: DOUBTFUL });
  return { verdict, offer: isSigned ? shownOf(found.reference) : null, checks, limits: UNPROVED };
}

function meaningOf(question, reason) {
  const said = failed(question, reason);
  return { ...said, text: MEANT[question] ?? said.text };
}
