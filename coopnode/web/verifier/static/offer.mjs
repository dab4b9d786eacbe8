// One offer, question by question. Specification, section 10.14.
//
// Never says what an answer means to a buyer: `sentences` does. An answer is "yes" or a reason word. Where
// there is none the question could not be asked, because an earlier answer was no.

import { Refused, hex, need, same } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { readExtract } from "./extract.mjs";
import { sha256 } from "./hashing.mjs";
import { compareVersions, needNotFuture, readProved, signedMs, verifyHead } from "./head.mjs";
import { MAX_MESSAGE_BYTES } from "./minutes.mjs";
import { listingKey, readRecord, stockKey } from "./records.mjs";
import { bin, int, row } from "./shape.mjs";

const part = bin(1, MAX_MESSAGE_BYTES);
const OFFER = row(int(1, 1), part, part);
const BELONGS = ["active", "newcomer", "associate", "dormant"];
const OFFERED = ["listing", "stock", "profile"];

/** Return the co-op id that a proof gives itself. Whether that is the right one, only a person knows. */
export function coopIdIn(extract) {
  const bundle = decode(extract, MAX_MESSAGE_BYTES)[1];
  return sha256(decode(bundle, MAX_MESSAGE_BYTES)[0]);
}

/** Return what the records say of one article: listing, stock, profile; null where there is none. */
function recordsOf(rows, wanted) {
  const [listing, stock, profile] = OFFERED.map((name) => rows.find((row) => row.collection === name));
  need(listing !== undefined && stock !== undefined, "proof_mismatch", "listing or stock is missing");
  const { head, key } = listing;
  const sku = new TextDecoder().decode(key);
  const belong = same(stock.head.id, head.id) && same(stock.key, stockKey(sku));
  const isPublic = rows.every((row) => row.head.stream === 0 && same(row.head.memberId, head.memberId));
  need(belong && isPublic, "proof_mismatch", "the records do not belong together");
  const isAsked = wanted === null || (same(key, listingKey(wanted.sku)) && hex(head.memberId) === wanted.member);
  need(isAsked, "unasked", "another article");
  const [said, counted, self] = [listing, stock, profile].map((row) => (row?.value ? readOrNull(row) : null));
  return { head, heads: new Set(rows.map((row) => row.head)), sku, listing: said, stock: counted, profile: self };
}

function readOrNull({ collection, key, value }) {
  try {
    return readRecord(collection, key, value);
  } catch (error) {
    if (error instanceof Refused) return null; // such a record counts as absent
    throw error;
  }
}

/** Return a function that asks a question, notes its answer, and adds to *found* what is known from it. */
export function asker(answers, found) {
  return async (question, look) => {
    try {
      Object.assign(found, await look());
      answers[question] = "yes";
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      answers[question] = error.reason;
    }
    return answers[question] === "yes";
  };
}

/**
 * Check the proof of an offer.
 *
 * *coopId* is what the buyer knows from elsewhere, or null. *wanted* is {member, sku}, or null for whatever is there.
 * *latest* gives the latest (epoch, rev) that this device has seen of a member, by its id in hex, or null.
 * Returns {answers, found}: what was asked in order, and what is known from it.
 */
export async function checkOffer(data, { coopId = null, wanted = null, latest = () => null, nowMs = Date.now() } = {}) {
  const answers = {};
  const found = { isCoopGiven: coopId !== null };
  const ask = asker(answers, found);

  let extract, records;
  const isWhole = await ask("whole", () => {
    [, records, extract] = OFFER(decode(data, MAX_MESSAGE_BYTES));
    return { coopId: coopId ?? coopIdIn(extract) };
  });
  if (!isWhole) return { answers, found };

  const isUntouched = await ask("untouched", () => recordsOf(readProved(records), wanted));
  const isOfCoop = await ask("coop", async () => ({ trail: await readExtract(extract, found.coopId) }));
  if (!isUntouched || !isOfCoop) return { answers, found };

  const { head, trail } = found;
  found.signedMs = signedMs(head);
  await ask("member", () => {
    found.member = trail.member(head.memberId);
    need(found.member !== null && BELONGS.includes(found.member.status), "not_member");
    need(found.member.suspendedUntilMs === 0, "not_member", "suspended");
  });
  await ask("signed", async () => {
    const identity = trail.identityOf(head.memberId);
    need(identity !== null, "unknown_author");
    await Promise.all(Array.from(found.heads, (one) => verifyHead(one, found.coopId, identity)));
  });
  if (answers.signed !== "yes") return { answers, found };
  await ask("timely", () => {
    needNotFuture(head, nowMs);
    const seen = latest(hex(head.memberId));
    need(seen === null || compareVersions(head, seen) >= 0, "stale");
  });
  return { answers, found };
}
