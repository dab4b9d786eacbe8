// What the answers about an offer mean, for somebody who has never heard of signatures.
//
// Each failure has its own sentence; the reason word of the specification stands behind it for whoever helps.

import { hex } from "./bytes.mjs";
import { ago, day, moment, price, quantity, quoted } from "./words.mjs";

const OLD_MS = 30 * 86400000;

const BROKEN = "This is not the proof of an offer, or it was changed on its way. Fetch it again.";
const UNCLEAR = "Right now it is not settled who may sign for the shop. Ask the shop, and try again later.";
const NOT_HELD = "The co-op's papers in this proof do not hold together. Ask another shop of the co-op.";

const FAILURES = {
  whole: {
    truncated: "The proof ends too early: a part of it is missing. Fetch it again.",
    out_of_range: "This page is too old for this proof, or it is no proof of an offer. Get a new copy of this page.",
  },
  untouched: {
    proof_mismatch: "This is not what the shop has signed. Price, text or stock has been changed.",
    unasked: "The proof is about another article than the one you asked for.",
  },
  coop: {
    wrong_coop: "This proof is from another co-op than the one whose number you have entered.",
    not_enough_finals:
      "Too few of those who sign the co-op's minutes have signed these. Somebody may have made them up.",
  },
  member: {
    not_member: "The seller does not belong to this co-op.",
    proof_mismatch: "The proof does not say whether the seller belongs to the co-op.",
  },
  signed: {
    bad_signature: "Somebody else has signed this in the shop's name.",
    epoch_not_fenced: "Somebody else has signed this in the shop's name.",
    identity_frozen: UNCLEAR,
    unsettled: UNCLEAR,
    unknown_author: "Who has signed this cannot be told: the proof does not say how the seller signs.",
  },
  timely: {
    future: "This is dated in the future. Look at the clock of this device; if it is right, do not trust the offer.",
    stale: "This is an old offer: on this device you have already seen something newer from this shop.",
  },
};

/** Return what to say of a question whose answer is a reason word. */
export function failed(question, reason) {
  const otherwise = question === "whole" || question === "untouched" ? BROKEN : NOT_HELD;
  return { mark: "no", text: FAILURES[question][reason] ?? otherwise, reason };
}

function priceLine({ listing }, shop) {
  if (!listing) return { mark: "no", text: `${shop} does not sell this article, or not any more.` };
  const { price_minor: minor, currency } = listing;
  const said = minor === undefined ? "this offer. It names no price" : `this price: ${price(minor, currency)}`;
  return { mark: "yes", text: `${shop} has signed ${said}.` };
}

function timeLine({ signedMs }, nowMs) {
  const [when, age] = [`It was signed on ${moment(signedMs)}`, nowMs - signedMs];
  if (age <= OLD_MS) return { mark: "yes", text: `${when}, ${ago(age)}.` };
  return { mark: "open", text: `${when}. That is ${ago(age)}: ask the shop whether it still holds.` };
}

function memberLine({ member, trail }, answer, shop) {
  const page = `as of page ${trail.slot.toLocaleString("en")} of its minutes, written on ${day(trail.timeMs)}`;
  if (answer === "yes") return { mark: "yes", text: `${shop} is a member of the co-op in good standing, ${page}.` };
  if (!member) return failed("member", answer);
  const texts = { expelled: `The members have expelled ${shop}`, left: `${shop} has left the co-op` };
  const text = texts[member.status] ?? `${shop} is suspended until ${day(member.suspendedUntilMs)}`;
  return { mark: "no", text: `${text}, ${page}.`, reason: answer };
}

export function coopLine({ isCoopGiven, coopId, trail }) {
  const name = quoted(trail.name);
  if (isCoopGiven) return { mark: "yes", text: `It is from the co-op whose number you have entered: ${name}.` };
  const compare = "Compare this number with the one on a receipt or an invitation:";
  const text = `It says that it is from ${name}. Is it the right co-op? ${compare}`;
  return { mark: "open", text, number: grouped(hex(coopId)) };
}

/** Write a co-op id so that two people can read it to each other. */
export function grouped(id) {
  return id.match(/.{1,4}/g).join(" ");
}

function* checksOf({ answers, found }, nowMs) {
  for (const question of ["whole", "untouched", "signed", "timely", "coop"]) {
    const answer = answers[question] ?? "yes";
    if (answer !== "yes") yield failed(question, answer);
  }
  // Without a signature the name is nobody's word.
  const shop = answers.signed === "yes" && found.profile ? quoted(found.profile.name) : "The seller";
  if (answers.signed === "yes") yield priceLine(found, shop);
  if (answers.timely === "yes") yield timeLine(found, nowMs);
  if (answers.member) yield memberLine(found, answers.member, shop);
  if (answers.coop === "yes") yield coopLine(found);
}

const VERDICTS = {
  yes: ["yes", "This offer is genuine", "The shop has signed it and belongs to the co-op."],
  old: [
    "open",
    "This offer is genuine, but old",
    "The shop has signed it and belongs to the co-op. Ask it whether the offer still holds.",
  ],
  coop: ["open", "Nearly done: is it the right co-op?", "Everything else is right. This one thing only you can tell."],
  no: ["no", "Do not rely on this offer", "Something is wrong with it. If in doubt, ask the shop itself."],
};
const URGENCY = ["no", "open", "yes"];

const LIMITS = [
  "Whether there is a newer word of the shop or the co-op. You can ask another shop, below: it may have heard more.",
  "Whether a search has shown you every offer there is.",
  "Whether a shop is the one that you know by this name: every member chooses its own.",
];

/** Put the worst of the checks first, and return what they come to; *own* are verdicts in other words. */
export function verdictOf(checks, own = {}, open = "coop") {
  checks.sort((one, other) => URGENCY.indexOf(one.mark) - URGENCY.indexOf(other.mark));
  const [mark, title, text] = { ...VERDICTS, ...own }[checks[0].mark === "open" ? open : checks[0].mark];
  return { mark, title, text };
}

/** Return what to show: {verdict, offer, checks, limits}. *offer* is null unless it is signed. */
export function tell(checked, nowMs) {
  const checks = [...checksOf(checked, nowMs)];
  const verdict = verdictOf(checks, {}, checked.found.isCoopGiven ? "old" : "coop");
  return { verdict, offer: offerOf(checked, nowMs), checks, limits: LIMITS };
}

function offerOf({ answers, found }, nowMs) {
  if (answers.signed !== "yes" || !found.listing) return null;
  const { listing, profile, stock, head } = found;
  return {
    title: quoted(listing.title),
    price: listing.price_minor === undefined ? "price on request" : price(listing.price_minor, listing.currency),
    seller: profile ? quoted(profile.name) : `member ${hex(head.memberId).slice(0, 12)}`,
    stock: stock ? `${inStock(stock)}, said ${ago(nowMs - stock.updated_at_ms)}` : "stock not told",
  };
}

function inStock({ quantity_milli: milli, available }) {
  if (milli === undefined) return available ? "in stock" : "sold out";
  return milli ? `${quantity(milli)} in stock` : "sold out";
}
