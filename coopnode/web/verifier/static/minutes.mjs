// The minute book, as far as an outsider reads it: the charter, pages, and who signs them. Specification, section 10.
//
// Never judges what a page does: the tellers whose signatures are counted have done so.

import { bytesOf, compare, hex, join, need, same } from "./bytes.mjs";
import { decode, encode } from "./encoding.mjs";
import { MAX_STATEMENT_BYTES, MEMBER_ID_BYTES, fold, needVersionOne, readIdentity } from "./identity.mjs";
import { covered, openSigned, verify } from "./keys.mjs";
import { MAX_EPOCH, MAX_INT, MAX_MS, bin, fields, int, list, row, text, word } from "./shape.mjs";
import { trieOf } from "./trie.mjs";

export const MAX_MESSAGE_BYTES = 2097152;
export const SIGNED = bin(65, 64 + MAX_STATEMENT_BYTES);

const DAY_MS = 86400000;
// notice, window, quorum, threshold, timelock (10.7)
const CLASSES = {
  admission: [3 * DAY_MS, 7 * DAY_MS, 2500, 6667, 0],
  appeal: [3 * DAY_MS, 11 * DAY_MS, 2500, 5000, 0],
  charter: [14 * DAY_MS, 7 * DAY_MS, 5000, 7500, 14 * DAY_MS],
  election: [14 * DAY_MS, 7 * DAY_MS, 2500, 5000, 0],
  expulsion: [21 * DAY_MS, 7 * DAY_MS, 5000, 7500, 30 * DAY_MS],
  number: [7 * DAY_MS, 7 * DAY_MS, 3333, 5000, 7 * DAY_MS],
  ordinary: [3 * DAY_MS, 7 * DAY_MS, 2500, 5000, 0],
  recall: [7 * DAY_MS, 7 * DAY_MS, 5000, 5000, 0],
  spending: [3 * DAY_MS, 7 * DAY_MS, 3333, 5000, 3 * DAY_MS],
  suspension: [2 * DAY_MS, 5 * DAY_MS, 5000, 6667, 0],
};
const RULE = row(int(0, 90 * DAY_MS), int(1000, 90 * DAY_MS), int(0, 10000), int(5000, 10000), int(0, 366 * DAY_MS));

function rules(value) {
  need(value instanceof Map, "wrong_shape", "no map");
  return new Map(Array.from(value, ([name, rule]) => [word(...Object.keys(CLASSES))(name), RULE(rule)]));
}

function policy(value) {
  need(value instanceof Map && value.size <= 64, "wrong_shape");
  const standing = (said) => (typeof said === "string" ? text(0, 500) : int(-MAX_MS, MAX_MS))(said);
  return new Map(Array.from(value, ([name, said]) => [text(1, 64)(name), standing(said)]));
}

const CHARTER = fields({
  v: int(1, 1),
  kind: word("genesis"),
  name: text(1, 120),
  founders: list(1, 100, bin(MEMBER_ID_BYTES)),
  time_ms: int(0, MAX_MS),
  nonce: bin(16),
  charter: rules,
  policy,
});
const BUNDLE = row(bin(1, MAX_STATEMENT_BYTES), list(1, 100, bin(64)), list(1, 400, SIGNED));

/** Read the bundle of the co-op with this id: what its founders have signed, and their identities (10.1). */
export async function readGenesis(data, coopId) {
  const [body, signatures, statements] = BUNDLE(decode(data, MAX_MESSAGE_BYTES));
  need(same(openSigned(join(new Uint8Array(64), body), MAX_STATEMENT_BYTES).id, coopId), "wrong_coop");
  const value = decode(body, MAX_STATEMENT_BYTES);
  if (value instanceof Map) needVersionOne(value.get("v"));
  const charter = CHARTER(value);
  const isOrdered = charter.founders.every((one, at) => at === 0 || compare(charter.founders[at - 1], one) < 0);
  need(isOrdered, "not_canonical", "founders out of order");

  const identities = await Promise.all(statements.map(readIdentity));
  const known = new Set(identities.filter((one) => one.seq === 0).map((one) => hex(one.id)));
  for (let before = -1; before < known.size;) {
    before = known.size;
    for (const one of identities) if (one.prev !== null && known.has(hex(one.prev))) known.add(hex(one.id));
  }
  need(
    identities.every((one) => known.has(hex(one.id))),
    "not_successor",
    "a statement that follows nothing",
  );

  need(signatures.length === charter.founders.length, "bad_signature", "not as many signatures as founders");
  const firsts = charter.founders.map((founder) => {
    const first = identities.find((one) => one.seq === 0 && same(one.id.subarray(0, MEMBER_ID_BYTES), founder));
    need(first !== undefined, "unknown_author", "a founder without an identity");
    fold(identities, founder);
    return first;
  });
  const signed = covered("genesis", coopId, body);
  await Promise.all(firsts.map((first, place) => verify(first.key, signatures[place], signed)));
  return { ...charter, firsts, identities };
}

/** Return the [key, value] rows of the co-op's state before its first page (10.6). */
export function firstRows(genesis) {
  const { founders, firsts, time_ms: time } = genesis;
  const members = founders.map((founder, place) => {
    const { key, epoch, id } = firsts[place];
    return [join(bytesOf("member/"), founder), ["active", key, epoch, id, null, 0, time, 0, 0, 0]];
  });
  const standing = Array.from(genesis.policy, ([name, value]) => [bytesOf(`policy/${name}`), [value, 0, time]]);
  const classes = Object.entries(CLASSES).map(([name, usual]) => [
    bytesOf(`charter/${name}`),
    genesis.charter.get(name) ?? usual,
  ]);
  const tellers = [bytesOf("tellers"), [0, firstTellers(genesis), [], 0]];
  return [...members, tellers, ...standing, ...classes]
    .map(([key, value]) => [key, encode(value)])
    .sort(([one], [other]) => compare(one, other));
}

export function stateHash(rows) {
  return trieOf(rows).hash;
}

function firstTellers({ founders, policy: standing }) {
  return founders.slice(0, tellerSeats(founders.length, standing.get("teller_seats")));
}

/** Return how many tellers so many active members have (10.2). *standing* is what the policy says, if anything. */
export function tellerSeats(active, standing) {
  const seats = typeof standing === "number" ? standing : 7;
  return active <= 6 ? active : ([13, 10, 7, 4].find((number) => number <= active && number <= seats) ?? 4);
}

/** Return how many of *tellers* must sign (10.9). */
export function quorumOf(tellers) {
  const liars = Math.floor((tellers - 1) / 3);
  return tellers <= 3 ? tellers : Math.floor((tellers + liars) / 2) + 1;
}

const slot = int(1, MAX_EPOCH);
const KINDS = {
  page: {
    teller_epoch: int(0, MAX_EPOCH),
    slot,
    parent: bin(32),
    time_ms: int(0, MAX_MS),
    acts: list(0, 64, (act) => (need(act instanceof Map, "wrong_shape"), act)),
    state: bin(32),
  },
  final: { teller_epoch: int(0, MAX_EPOCH), slot, page: bin(32) },
  reconvene: { parent: bin(32), updated_at_ms: int(0, MAX_MS) },
};
const ENVELOPE = {
  v: int(0, 255),
  kind: text(1, 32),
  member: bin(MEMBER_ID_BYTES),
  epoch: int(0, MAX_EPOCH),
  revision: int(0, MAX_INT),
};

/** Read a statement of one of the kinds that stand in an extract (5.1), without its signature. */
export function readStatement(data, kind = null) {
  const { signature, body, id } = openSigned(data, MAX_STATEMENT_BYTES);
  const value = decode(body, MAX_STATEMENT_BYTES);
  need(value instanceof Map, "wrong_shape", "no map");
  for (const [name, type] of Object.entries(ENVELOPE)) {
    need(value.has(name), "wrong_shape", `${name} is missing`);
    type(value.get(name));
  }
  need(Object.hasOwn(KINDS, value.get("kind")), "unknown_kind");
  need(kind === null || value.get("kind") === kind, "unknown_kind", `no ${kind}`);
  need(value.get("v") === 1, "wrong_version");
  return { ...fields({ ...ENVELOPE, ...KINDS[value.get("kind")] })(value), id, body, signature };
}

const RUN = row(list(1, 64, SIGNED), list(1, 13, SIGNED), list(0, 10000, SIGNED));

/** Read a run: pages, the finals that make them official, and calls (10.3). */
export function readRun(data) {
  const [pages, finals, calls] = RUN(decode(data, MAX_MESSAGE_BYTES));
  return {
    pages: pages.map((one) => readStatement(one, "page")),
    finals: finals.map((one) => readStatement(one, "final")),
    calls: calls.map((one) => readStatement(one, "reconvene")),
  };
}
