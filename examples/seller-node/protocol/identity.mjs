/** Identities (§3.1 to §3.4). */
import { hex, includes, same, ZERO_HASH } from "./bytes.mjs";
import { isStrictPoint, sha256 } from "./crypto.mjs";
import { attempt, check } from "./errors.mjs";
import { decodeSigned, signObject, verifySigned } from "./signed.mjs";
import * as t from "./types.mjs";

const EPOCHS_PER_ERA = 1e9;
const PUBLIC_KEY = t.where(t.bin(32), isStrictPoint, "bad_key");
const IDENTITY = t.map({
  v: t.format,
  kind: t.word("identity"),
  seq: t.int(0, 2 ** 32),
  prev: t.nullable(t.hash),
  key: PUBLIC_KEY,
  epoch: t.serial,
  rotation: t.list(PUBLIC_KEY, 1, 8),
  next: t.nullable(t.hash),
  by: PUBLIC_KEY,
});

export const memberIdOf = (firstStatement) => firstStatement.id.subarray(0, 20);
const eraOf = (statement) => Math.floor(statement.epoch / EPOCHS_PER_ERA);
const overrides = (statement, recorded) => same(sha256(statement.by), recorded.next) && statement.epoch > recorded.epoch;

/** Sign a first statement, with one key for signing and rotation. */
export function createIdentity(keyPair, next = null) {
  const key = keyPair.publicKey;
  const fields = { v: 1, kind: "identity", seq: 0, prev: null, key, epoch: 0, rotation: [key], next, by: key };
  return signObject(keyPair, "identity", ZERO_HASH, fields);
}

/** §3.1.1, §3.1.2 */
export function decodeIdentity(data) {
  const statement = decodeSigned(data, IDENTITY);
  verifySigned(statement, statement.by, "identity", ZERO_HASH);
  check((statement.prev === null) === (statement.seq === 0), "not_successor");
  check(statement.seq > 0 || includes(statement.rotation, statement.by), "not_successor");
  return statement;
}

/** Check that a statement follows another (§3.2), and return its priority. */
export function checkSuccessor(statement, previous) {
  check(same(statement.prev, previous.id), "not_successor");
  check(statement.epoch > previous.epoch, "epoch_not_fenced");
  check(statement.seq === previous.seq + 1, "needs_vote");
  if (same(sha256(statement.by), previous.next)) return 0;
  const index = previous.rotation.findIndex((key) => same(key, statement.by));
  check(index >= 0, "needs_vote");
  if (previous.next) check(same(statement.next, previous.next) && eraOf(statement) === eraOf(previous), "needs_vote");
  return 1 + index;
}

const follows = (statement, previous) => !attempt(() => checkSuccessor(statement, previous)).reason;

/** A set of decoded identity statements, of any members. */
export class IdentitySet {
  #byId = new Map();
  #firstByMember = new Map();
  #children = new Map();

  constructor(statements) {
    for (const statement of statements) this.#byId.set(hex(statement.id), statement);
    for (const id of this.#byId.keys()) this.#children.set(id, []);
    for (const statement of this.#byId.values()) {
      if (statement.prev) this.#children.get(hex(statement.prev))?.push(statement);
      else this.#firstByMember.set(hex(memberIdOf(statement)), statement);
    }
  }

  first(member) {
    return this.#firstByMember.get(hex(member));
  }

  /** The statements from a first one up to `id`, or none if any is missing. */
  pathTo(id) {
    const path = [];
    while (id) {
      const statement = this.#byId.get(hex(id));
      if (!statement) return [];
      path.push(statement);
      id = statement.prev;
    }
    return path.reverse();
  }

  /** A member's authorized statements, including losing and frozen branches (§5.3.1). */
  branches(member, recordedId) {
    const path = this.pathTo(recordedId);
    const statements = this.first(member) ? [this.first(member)] : [];
    for (const parent of statements) {
      const children = this.#children.get(hex(parent.id));
      statements.push(...children.filter((child) => path.includes(child) || follows(child, parent)));
    }
    return statements;
  }

  /** Resolve a member's identity to `{member, log, current, frozen}` (§3.3). */
  resolve(member, recordedId) {
    check(this.first(member), "not_successor");
    const path = this.pathTo(recordedId);
    const log = [this.first(member)];
    for (;;) {
      const current = log.at(-1);
      const best = this.#bestSuccessors(current);
      const recorded = path.find((next) => same(next.prev, current.id) && next.epoch > current.epoch);
      const winner = best.length === 1 ? best[0] : null;
      if (recorded && !(winner && overrides(winner, path.at(-1)))) log.push(recorded);
      else if (winner) log.push(winner);
      else return { member, log, current, frozen: best.length > 1 };
    }
  }

  #bestSuccessors(parent) {
    const successors = this.#children.get(hex(parent.id)).filter((child) => follows(child, parent));
    // Among statements of priority 0, the highest epoch ranks first.
    const rank = (child) => checkSuccessor(child, parent) || -child.epoch;
    const bestRank = Math.min(...successors.map(rank));
    return successors.filter((child) => rank(child) === bestRank);
  }
}

/** Verify a signed object with the key that its epoch selects (§3.4.1, §3.4.2). */
export function verifyAuthor(object, identity, context, coopId) {
  check(identity, "unknown_author");
  const statement = identity.log.findLast(({ epoch }) => epoch <= object.epoch);
  check(statement, "epoch_not_fenced");
  check(same(identity.member, object.member), "unknown_author");
  check(!identity.frozen || object.epoch <= identity.current.epoch, "identity_frozen");
  verifySigned(object, statement.key, context, coopId);
}
