// Lines of the co-op's state, from the co-op id alone. Specification, section 10.13.
//
// The thing to understand: the reader always knows a set of tellers. A quorum of them vouches for a page, and the page
// for its lines, of which one may name the next tellers.

import { Refused, bytesOf, fromHex, hex, need, same } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { MEMBER_ID_BYTES, branches, fold, readIdentity } from "./identity.mjs";
import { covered, isSigned } from "./keys.mjs";
import { MAX_MESSAGE_BYTES, SIGNED, firstRows, quorumOf, readGenesis, readRun, stateHash } from "./minutes.mjs";
import { reconvened } from "./reconvening.mjs";
import { MAX_EPOCH, MAX_MS, bin, int, list, maybe, row, text } from "./shape.mjs";
import { LEAF, LEVELS, climb, entryOf } from "./trie.mjs";

const many = Infinity;
const packed = bin(0, MAX_MESSAGE_BYTES);
const LINE = row(packed, maybe(packed), LEVELS, LEAF);
const BEFORE = maybe(list(0, many, row(packed, packed)));
const EXTRACT = row(int(1, 1), packed, list(0, many, SIGNED), list(0, many, row(packed, list(0, many, LINE), BEFORE)));

const memberId = bin(MEMBER_ID_BYTES);
const MEMBER = {
  status: text(1, 32),
  key: bin(32),
  epoch: int(0, MAX_EPOCH),
  identityId: bin(32),
  sponsor: maybe(memberId),
  sinceSlot: int(0, MAX_EPOCH),
  sinceMs: int(0, MAX_MS),
  absentSinceMs: int(0, MAX_MS),
  suspendedUntilMs: int(0, MAX_MS),
  faultSlot: int(0, MAX_EPOCH),
};
const TELLERS = row(int(0, MAX_EPOCH), list(1, 13, memberId), list(0, many, memberId), int(0, MAX_MS));
const TELLERS_KEY = bytesOf("tellers");
const MEMBER_START = hex(bytesOf("member/"));

/** Read the line of a member. */
export function memberOf(value) {
  const items = row(...Object.values(MEMBER))(decode(value, MAX_MESSAGE_BYTES));
  return Object.fromEntries(Object.keys(MEMBER).map((name, place) => [name, items[place]]));
}

/** What a reader has been shown so far, step by step. */
export class Trail {
  constructor(genesis, coopId, identities) {
    this.coopId = coopId;
    this.name = genesis.name;
    this.identities = identities;
    this.onRecord = new Map();
    this.pageId = coopId;
    this.slot = 0;
    this.timeMs = genesis.time_ms;
    this.state = stateHash(firstRows(genesis));
    this.show(firstRows(genesis));
  }

  /** Take lines that are proved: [key, value or null]. */
  show(lines) {
    this.lines = new Map(lines.map(([key, value]) => [hex(key), value]));
    for (const [key, value] of this.lines) {
      if (key.startsWith(MEMBER_START) && value !== null) {
        this.onRecord.set(key.slice(MEMBER_START.length), memberOf(value).identityId);
      }
    }
    const said = this.lines.get(hex(TELLERS_KEY));
    if (said) [this.tellerEpoch, this.tellers] = TELLERS(decode(said, MAX_MESSAGE_BYTES));
  }

  /** Return the log of a member's identity, or null if the statement on record is not there. */
  identityOf(member) {
    const id = this.onRecord.get(hex(member));
    if (id === undefined || !this.identities.some((one) => same(one.id, id))) return null;
    return fold(this.identities, member, id);
  }

  /** Whether the author has signed a statement on which a page rests: with the key on record or a later one (10.3). */
  async hasSigned(statement) {
    const id = this.onRecord.get(hex(statement.member));
    const recorded = id && this.identities.find((one) => same(one.id, id));
    if (!recorded) return false; // without it, somebody could show another branch
    const known = branches(this.identities, statement.member, id);
    const able = known.filter((one) => recorded.epoch <= one.epoch && one.epoch <= statement.epoch);
    const signed = covered(statement.kind, this.coopId, statement.body);
    const answers = await Promise.all(able.map((one) => isSigned(one.key, statement.signature, signed)));
    return answers.includes(true);
  }

  async needQuorum(tellers, finals) {
    const theirs = finals.filter((final) => tellers.some((teller) => same(final.member, teller)));
    const isSigned = await Promise.all(theirs.map((final) => this.hasSigned(final)));
    const signers = new Set(theirs.filter((_, at) => isSigned[at]).map((final) => hex(final.member)));
    need(signers.size >= quorumOf(tellers.length), "not_enough_finals", `${signers.size} of ${tellers.length}`);
  }

  async follow([packed, lines, before]) {
    const run = readRun(packed);
    const [first, last] = [run.pages[0], run.pages.at(-1)];
    if (before !== null) {
      if (before.length || this.slot) {
        need(same(stateHash(before), this.state), "wrong_state");
        this.show(before);
      }
      Object.assign(this, await reconvened(this, run.calls));
      need(same(first.parent, this.pageId), "wrong_parent");
    }
    need(first.slot >= this.slot, "wrong_slot");
    run.pages.slice(1).forEach((page, at) => need(same(page.parent, run.pages[at].id), "wrong_parent"));
    const isForLast = (final) =>
      final.teller_epoch === last.teller_epoch && final.slot === last.slot && same(final.page, last.id);
    need(run.finals.every(isForLast), "wrong_slot", "a final for another page");
    await this.needQuorum(this.tellers, run.finals);

    for (const [key, value, levels, leaf] of lines) {
      const { root, entry } = climb(key, levels, leaf);
      need(same(root.hash, first.state), "proof_mismatch", "a line of another state");
      const isRight = value === null || entry === null ? value === entry : same(entry, entryOf(key, value));
      need(isRight, "proof_mismatch", "another line stands there");
    }
    const epoch = this.tellerEpoch;
    this.show(lines);
    if (last.teller_epoch !== epoch) {
      need(this.lines.has(hex(TELLERS_KEY)) && this.tellerEpoch === last.teller_epoch, "wrong_slot", "another term");
      await this.needQuorum(this.tellers, run.finals);
    }
    [this.pageId, this.slot, this.timeMs, this.state] = [first.id, first.slot, first.time_ms, first.state];
  }

  /** Return the members whose lines are shown. */
  members() {
    const found = [...this.lines].filter(([key, value]) => key.startsWith(MEMBER_START) && value !== null);
    return found.map(([key, value]) => ({ id: fromHex(key.slice(MEMBER_START.length)), ...memberOf(value) }));
  }

  /** Return a standing value of the policy (10.8) that is shown, or undefined. */
  standing(name) {
    const value = this.lines.get(hex(bytesOf(`policy/${name}`)));
    return value ? decode(value, MAX_MESSAGE_BYTES)[0] : undefined;
  }

  /** Return what the last page says of a member: its line, or null if it never was one. */
  member(id) {
    const key = MEMBER_START + hex(id);
    if (!this.lines.has(key)) throw new Refused("proof_mismatch", "the extract does not show this member");
    const value = this.lines.get(key);
    return value === null ? null : memberOf(value);
  }
}

/** Read an extract. What it shows is what the co-op with this id has written down. */
export async function readExtract(data, coopId) {
  const [, bundle, statements, steps] = EXTRACT(decode(data, MAX_MESSAGE_BYTES));
  const genesis = await readGenesis(bundle, coopId);
  const others = await Promise.all(statements.map(readIdentity));
  const trail = new Trail(genesis, coopId, [...genesis.identities, ...others]);
  for (const step of steps) await trail.follow(step);
  return trail;
}
