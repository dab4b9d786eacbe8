/** The parts of the co-op's state that a seller node reads (§5.2, §5.3). */
import { concat, hex, same } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { decode, isInteger } from "./encoding.mjs";
import { check } from "./errors.mjs";
import { summarize, trieEntry } from "./trie.mjs";
import * as t from "./types.mjs";

const PUBLIC_KEY_PATTERN = /^(tellers$|(member|name|policy|charter|office|outcome|attested|invitation)\/)/;
const CURRENT_STATUSES = ["active", "newcomer", "associate", "dormant"];
const PARAMETERS = {
  fee_bp: { fallback: 0, min: 0, max: 2000 },
  rules_version: { fallback: 1, min: 1, max: 65535 },
  teller_seats: { fallback: 7, min: 4, max: 13 },
  teller_silence_ms: { fallback: 604800000, min: 4000, max: 31622400000 },
};
const TELLERS = t.row({ epoch: t.serial, ids: t.list(t.memberId), elected: t.array, termEndMs: t.u64 });
const ROSTER_ENTRY = t.row({
  status: t.text(1, 32),
  key: t.bin(32),
  epoch: t.serial,
  identityId: t.hash,
  sponsor: t.nullable(t.memberId),
  sinceSlot: t.u64,
  sinceMs: t.u64,
  suspendedUntilMs: t.u64,
  faultSlot: t.u64,
  readyMs: t.nullable(t.u64),
});

export const isCurrent = (entry) => CURRENT_STATUSES.includes(entry?.status);
/** §5.2.1 */
export const isSuspended = (entry) => entry.suspendedUntilMs !== 0;
export const isActive = (entry) => entry.status === "active" && !isSuspended(entry);

function compareSeniority(left, right) {
  for (const field of ["faultSlot", "sinceMs"]) {
    if (left[field] !== right[field]) return left[field] < right[field] ? -1 : 1;
  }
  return left.id.compare(right.id);
}

export class State {
  members = new Map();
  policy = new Map();
  pollIds = new Set();
  tellers = null;

  /** @param {{key: Buffer, value: ?Buffer}[]} entries Verified entries. */
  constructor(entries = []) {
    for (const { key, value } of entries) {
      if (value === null) continue;
      const name = key.toString("latin1");
      const id = key.subarray(name.indexOf("/") + 1);
      if (name === "tellers") this.tellers = TELLERS(decode(value));
      if (name.startsWith("member/")) this.members.set(hex(id), { id, ...ROSTER_ENTRY(decode(value)) });
      if (name.startsWith("policy/")) this.policy.set(id.toString(), t.array(decode(value))[0]);
      if (name.startsWith("poll/")) this.pollIds.add(hex(id));
    }
  }

  /** §5.2.2 */
  parameter(name) {
    const { fallback, min, max } = PARAMETERS[name];
    const value = this.policy.get(name);
    return isInteger(value) ? Math.min(max, Math.max(min, Number(value))) : fallback;
  }

  /** The IDs of the teller candidates, the most senior first. */
  candidates() {
    const active = [...this.members.values()].filter(isActive).sort(compareSeniority);
    const ready = active.filter((entry) => entry.readyMs !== null);
    return (ready.length > 0 ? ready : active).map((entry) => entry.id);
  }

  fillSeats(candidates) {
    if (candidates.length <= 6) return candidates;
    const limit = Math.min(candidates.length, this.parameter("teller_seats"));
    return candidates.slice(0, [13, 10, 7, 4].find((seats) => seats <= limit));
  }
}

/** Verify a redacted state against a block's state hash (§5.6.1). */
export function verifyRedactedState(rows, root) {
  check(new Set(rows.map(({ key }) => hex(key))).size === rows.length, "wrong_state");
  const entries = rows.map(({ key, value }) => {
    if (PUBLIC_KEY_PATTERN.test(key.toString("latin1"))) return trieEntry(key, value);
    check(value.length === 36, "wrong_state");
    return concat(sha256(key), value);
  });
  check(same(summarize(entries).hash, root), "wrong_state");
  return new State(rows);
}
