/** Statements (§3.5, §3.6). */
import { same } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { encode } from "./encoding.mjs";
import { check } from "./errors.mjs";
import { decodeSigned } from "./signed.mjs";
import * as t from "./types.mjs";

const COMMON = { v: t.int(0, 255), kind: t.text(1, 32), member: t.memberId, epoch: t.serial, revision: t.u64 };
const GROUP = t.where(t.bin(0, 32), (group) => group.length % 32 === 0, "wrong_shape");
const ENDPOINT = t.where(t.text(1, 256), (url) => /^https?:\/\//.test(url));
const SLOT_FIELD = { invitation: "nonce", application: "invitation", ballot: "proposal" };

function parseChoice(choice) {
  if (typeof choice === "string") return t.text(1, 32)(choice);
  if (Array.isArray(choice)) return t.list(t.int(0, 32), 0, 32)(choice);
  return t.int(-(2 ** 53), 2 ** 53)(choice);
}

export const STATEMENT_FIELDS = {
  contact: {
    name: t.text(1, 120),
    endpoints: t.list(ENDPOINT, 0, 8),
    relays: t.list(t.memberId, 0, 3),
    encryption_key: t.optional(t.bin(32)),
    replica: t.optional(t.text(1, 16)),
    recover_since_ms: t.optional(t.time),
  },
  invitation: { nonce: t.bin(16), until_ms: t.time, uses: t.int(1, 100), revoked: t.optional(t.bool) },
  application: { invitation: t.hash, name: t.text(1, 120), log: t.list(t.signed, 1, 256), associate: t.optional(t.bool) },
  heartbeat: { updated_at_ms: t.time, group: GROUP },
  reactivate: { slot: t.serial },
  leave: { slot: t.serial, reason: t.text(0, 2000) },
  version: { rules: t.int(1, 65535) },
  seat: { declined: t.bool, standby: t.bool },
  block: {
    teller_epoch: t.serial,
    slot: t.int(1, 2 ** 48),
    parent: t.hash,
    time_ms: t.time,
    actions: t.list(t.anyMap, 0, 64),
    state: t.hash,
    salt: t.optional(t.bin(16)),
  },
  final: { teller_epoch: t.serial, slot: t.int(1, 2 ** 48), block: t.hash },
  reconvene: { parent: t.hash, updated_at_ms: t.time, group: GROUP },
  ballot: {
    proposal: t.hash,
    choice: parseChoice,
    reason: t.optional(t.text(1, 2000)),
    version: t.optional(t.int(1, 2 ** 32)),
    earlier: t.optional(t.ids(8)),
  },
};

function parseStatement(body) {
  const { kind, v } = t.openMap(COMMON)(body);
  check(Object.hasOwn(STATEMENT_FIELDS, kind), "unknown_kind");
  t.format(v);
  const mapType = kind === "contact" ? t.openMap : t.map;
  return mapType({ ...COMMON, ...STATEMENT_FIELDS[kind] })(body);
}

/** §3.5.1, except for the signature: call `verifyAuthor` next. */
export const decodeStatement = (data) => decodeSigned(t.bytes(data), parseStatement);

/** The field type of a signed statement of one kind (§3.5.2). */
export const statementOf = (kind) => t.where(decodeStatement, (statement) => statement.kind === kind, "unknown_kind");

export function statementSlot(statement) {
  const parts = [statement.kind, statement.member];
  if (statement.kind in SLOT_FIELD) parts.push(statement[SLOT_FIELD[statement.kind]]);
  return sha256(encode(parts));
}

/** Check that a statement (§3.6.1, §3.6.2) or head (§8.2.3) replaces the current one. */
export function checkSupersedes(next, current, reason = "superseded") {
  check(!same(next.id, current.id) && next.epoch >= current.epoch, reason);
  if (next.epoch > current.epoch) return;
  check(next.revision !== current.revision, "equivocation");
  check(next.revision > current.revision, reason);
}

/** §3.6.2, §8.2.1 */
export const nextRevision = (previous, nowMs) => Math.max(nowMs * 1000, (previous?.revision ?? 0) + 1);
