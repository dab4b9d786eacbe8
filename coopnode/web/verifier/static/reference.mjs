// What a buyer says of somebody who has helped it, question by question. Specification, section 16.6.
//
// Never says what an answer means: `outcome` does. Answers are like those about an offer.

import { hex, need } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { readExtract } from "./extract.mjs";
import { MEMBER_ID_BYTES, keyFor, needVersionOne } from "./identity.mjs";
import { covered, openSigned, verify } from "./keys.mjs";
import { MAX_MESSAGE_BYTES } from "./minutes.mjs";
import { asker, coopIdIn } from "./offer.mjs";
import { MAX_EPOCH, MAX_MS, bin, fields, int, lines, list, maybe, row, text, word } from "./shape.mjs";

const MAX_REFERENCE_BYTES = 8192;
const KEY_SIGNS = 16;

function decimal(value) {
  text(1, 17)(value);
  const isNumber = /^-?[0-9]+(\.[0-9]+)?$/.test(value) && value.replace(/[-.]/g, "").length <= 15;
  need(isNumber, "wrong_shape", "no number such as 12.5");
  return value;
}

const REFERENCE = fields({
  v: int(1, 1),
  buyer: bin(MEMBER_ID_BYTES + 1),
  epoch: int(0, MAX_EPOCH),
  about: bin(MEMBER_ID_BYTES),
  goal: text(1, 500),
  result: word("reached", "partly", "not_reached"),
  text: lines(0, 2000),
  measures: list(0, 32, row(text(1, 120), text(0, 40), maybe(decimal), decimal, maybe(decimal))),
  minutes: int(0, 2 ** 31),
  at_ms: int(0, MAX_MS),
});
const PAIR = row(bin(65, 64 + MAX_REFERENCE_BYTES), bin(1, MAX_MESSAGE_BYTES));

function readReference(data) {
  const { signature, body, id } = openSigned(data, MAX_REFERENCE_BYTES);
  const value = decode(body, MAX_REFERENCE_BYTES);
  if (value instanceof Map) needVersionOne(value.get("v"));
  const said = REFERENCE(value);
  const buyerId = said.buyer.subarray(0, MEMBER_ID_BYTES);
  need(hex(buyerId) !== hex(said.about), "not_a_party", "nobody can vouch for itself");
  const isGuest = said.buyer[MEMBER_ID_BYTES] !== 0;
  return { ...said, buyerId, isGuest, key: hex(id).slice(0, KEY_SIGNS), body, signature };
}

/** Whether a proof is one of a reference: it has two parts, others have more. */
export function isOfReference(data) {
  try {
    return decode(data, MAX_MESSAGE_BYTES).length === 2;
  } catch {
    return false; // whoever reads it says why
  }
}

/** Check the proof of a reference, as `checkOffer` does one of an offer. *wanted* is {member, key}, or null. */
export async function checkReference(data, { coopId = null, wanted = null } = {}) {
  const [answers, found] = [{}, { isCoopGiven: coopId !== null }];
  const ask = asker(answers, found);
  let extract;
  const isWhole = await ask("whole", () => {
    const [said, shown] = PAIR(decode(data, MAX_MESSAGE_BYTES));
    extract = shown;
    return { reference: readReference(said), coopId: coopId ?? coopIdIn(extract) };
  });
  if (!isWhole) return { answers, found };
  const { reference } = found;
  await ask("untouched", () => {
    const isAsked = wanted === null || (wanted.key === reference.key && wanted.member === hex(reference.about));
    need(isAsked, "unasked", "another reference");
  });
  if (await ask("coop", async () => ({ trail: await readExtract(extract, found.coopId) }))) {
    await ask("signed", async () => {
      const [member, identity] = [found.trail.member(reference.buyerId), found.trail.identityOf(reference.buyerId)];
      need(member !== null && identity !== null, "unknown_author");
      const signed = covered("reference", found.coopId, reference.body);
      await verify(keyFor(identity, reference.epoch), reference.signature, signed);
      return { member };
    });
  }
  return { answers, found };
}
