// Who speaks for a member: a tiny log of key changes. Specification, section 4.
//
// A function of the set of statements alone, never of the order in which they came.

import { Refused, hex, need, same, startsWith } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { sha256 } from "./hashing.mjs";
import { NO_COOP, covered, openSigned, publicKey, verify } from "./keys.mjs";
import { MAX_EPOCH, bin, fields, int, list, maybe, word } from "./shape.mjs";

export const MAX_STATEMENT_BYTES = 16384;
export const MEMBER_ID_BYTES = 20;

const keyField = (value) => publicKey(bin(32)(value));
const IDENTITY = fields({
  v: int(1, 1),
  kind: word("identity"),
  seq: int(0, 2 ** 32),
  prev: maybe(bin(32)),
  rotation: list(1, 8, keyField),
  key: keyField,
  epoch: int(0, MAX_EPOCH),
  next: maybe(bin(32)),
  by: keyField,
});

/** Refuse a number that is another version than 1, whatever follows: a later one may have another shape (2.3). */
export function needVersionOne(version) {
  const isNumber = typeof version === "number" || typeof version === "bigint";
  need(!isNumber || version === 1, "wrong_version");
}

/** Read an identity statement and verify its own signature. Whether `by` had the right is a question about the log. */
export async function readIdentity(data) {
  const { signature, body, id } = openSigned(data, MAX_STATEMENT_BYTES);
  const value = decode(body, MAX_STATEMENT_BYTES);
  if (value instanceof Map) needVersionOne(value.get("v"));
  const said = IDENTITY(value);
  need((said.seq === 0) === (said.prev === null), "not_successor", "only the first statement has no predecessor");
  await verify(said.by, signature, covered("identity", NO_COOP, body));
  if (said.seq === 0)
    need(
      said.rotation.some((key) => same(key, said.by)),
      "not_successor",
    );
  return { ...said, id };
}

/** Return by what right *later* follows *earlier*: 0 is the strongest. */
export function priority(later, earlier) {
  need(later.prev !== null && same(later.prev, earlier.id), "not_successor");
  need(later.epoch > earlier.epoch, "epoch_not_fenced");
  need(later.seq === earlier.seq + 1, "unsettled");
  if (earlier.next !== null && same(earlier.next, sha256(later.by))) return 0;
  const place = earlier.rotation.findIndex((key) => same(key, later.by));
  need(place >= 0, "unsettled");
  return place + 1;
}

function priorityOrNull(later, earlier) {
  try {
    return priority(later, earlier);
  } catch (error) {
    if (error instanceof Refused) return null;
    throw error;
  }
}

/** The statements of one member, and the way back from the one that an official page has on record for it. */
class Pool {
  constructor(statements, memberId, settled) {
    const byId = new Map(statements.map((one) => [hex(one.id), one]));
    const firsts = [...byId.values()].filter(
      (one) => one.seq === 0 && (memberId === null || startsWith(one.id, memberId)),
    );
    need(firsts.length === 1, "not_successor", "no first statement, or several");
    this.first = firsts[0];
    this.statements = [...byId.values()];
    this.path = new Set();
    for (let id = settled; id !== null && !this.path.has(hex(id)); id = byId.get(hex(id))?.prev ?? null) {
      this.path.add(hex(id));
    }
  }

  /** Return {official, able}: who follows by the page on record, and [{one, by}] who follows by a right. */
  after(last) {
    const next = this.statements.filter((one) => one.prev !== null && same(one.prev, last.id));
    const official = next.find((one) => this.path.has(hex(one.id)) && one.epoch > last.epoch);
    const able = next.map((one) => ({ one, by: priorityOrNull(one, last) })).filter(({ by }) => by !== null);
    return { official, able };
  }
}

/**
 * Return the log {memberId, log, isFrozen} of one member from statements in any order.
 *
 * *settled* is the id of the statement that an official page has on record for the member.
 */
export function fold(statements, memberId = null, settled = null) {
  const pool = new Pool(statements, memberId, settled);
  const log = [pool.first];
  for (;;) {
    const { official, able } = pool.after(log.at(-1));
    const best = Math.min(...able.map(({ by }) => by));
    const strongest = able.filter(({ by }) => by === best);
    if (!official && strongest.length !== 1) {
      return { memberId: pool.first.id.subarray(0, MEMBER_ID_BYTES), log, isFrozen: strongest.length > 1 };
    }
    log.push(official ?? strongest[0].one);
  }
}

/** Return every statement that leads back to the first one, also on branches that have lost (10.3). */
export function branches(statements, memberId, settled) {
  const pool = new Pool(statements, memberId, settled);
  const found = new Set([pool.first]);
  for (const one of found) {
    // it grows while it is walked
    const { official, able } = pool.after(one);
    for (const next of [official, ...able.map((way) => way.one)]) if (next) found.add(next);
  }
  return [...found];
}

/** Return the key that signs a member's objects of an epoch (4.4). */
export function keyFor({ log, isFrozen }, epoch) {
  const holding = log.filter((one) => one.epoch <= epoch).at(-1);
  need(holding !== undefined, "epoch_not_fenced");
  need(!isFrozen || epoch <= log.at(-1).epoch, "identity_frozen");
  return holding.key;
}
