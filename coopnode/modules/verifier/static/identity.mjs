// Member identity: the log of key rotations that determines who signs for a member. See core.md §3.
//
// The result depends only on the set of statements, not on their order of arrival.

import { ProtocolError, bytesEqual, ensure, startsWith, toHex } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { NO_COOP, buildSigningInput, parseSignedObject, validatePublicKey, verifySignature } from "./keys.mjs";
import { sha256 } from "./sha2.mjs";
import { MAX_EPOCH, array, binary, integer, mapOf, nullable, oneOf } from "./validation.mjs";

export const MAX_STATEMENT_BYTES = 16384;
export const MEMBER_ID_BYTES = 20;
const EPOCHS_PER_ERA = 1e9;

const validateKeyField = (value) => validatePublicKey(binary(32)(value));
const IDENTITY_FIELDS = mapOf({
  v: integer(1, 1),
  kind: oneOf("identity"),
  seq: integer(0, 2 ** 32),
  prev: nullable(binary(32)),
  rotation: array(1, 8, validateKeyField),
  key: validateKeyField,
  epoch: integer(0, MAX_EPOCH),
  next: nullable(binary(32)),
  by: validateKeyField,
});

/** Reject any version but 1. Call it before other checks, because later versions may differ in shape (2.3). */
export function checkVersion(version) {
  const isNumber = typeof version === "number" || typeof version === "bigint";
  ensure(!isNumber || version === 1, "wrong_version");
}

/** Decode an identity statement and verify its signature. The signer's authority is checked on resolution. */
export async function decodeIdentityStatement(data) {
  const { signature, body, id } = parseSignedObject(data, MAX_STATEMENT_BYTES);
  const value = decode(body, MAX_STATEMENT_BYTES);
  if (value instanceof Map) checkVersion(value.get("v"));
  const fields = IDENTITY_FIELDS(value);
  ensure((fields.seq === 0) === (fields.prev === null), "not_successor", "only the first statement has no predecessor");
  await verifySignature(fields.by, signature, buildSigningInput("identity", NO_COOP, body));
  if (fields.seq === 0)
    ensure(
      fields.rotation.some((key) => bytesEqual(key, fields.by)),
      "not_successor",
    );
  return { ...fields, id };
}

const getEra = (statement) => Math.floor(statement.epoch / EPOCHS_PER_ERA);

/** Return whether `statement` is a later change by the recovery key that `recorded` announces. */
function overrides(statement, recorded) {
  return statement.epoch > recorded.epoch && recorded.next !== null && bytesEqual(recorded.next, sha256(statement.by));
}

/** Return the priority of the key that signed `successor`; 0 is highest. Throws if it cannot follow `previous`. */
export function getSignerPriority(successor, previous) {
  ensure(successor.prev !== null && bytesEqual(successor.prev, previous.id), "not_successor");
  ensure(successor.epoch > previous.epoch, "epoch_not_fenced");
  ensure(successor.seq === previous.seq + 1, "needs_vote");
  if (overrides(successor, previous)) return 0;
  if (previous.next !== null) {
    ensure(successor.next !== null && bytesEqual(successor.next, previous.next), "needs_vote");
    ensure(getEra(successor) === getEra(previous), "needs_vote");
  }
  const index = previous.rotation.findIndex((key) => bytesEqual(key, successor.by));
  ensure(index >= 0, "needs_vote");
  return index + 1;
}

function getPriorityOrNull(successor, previous) {
  try {
    return getSignerPriority(successor, previous) || -successor.epoch; // the later of two recoveries wins
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}

/** One member's identity statements, and the ancestry of the statement recorded in a finalized block. */
class IdentityGraph {
  constructor(statements, memberId, recordedId) {
    const byId = new Map(statements.map((statement) => [toHex(statement.id), statement]));
    const roots = [...byId.values()].filter(
      (statement) => statement.seq === 0 && (memberId === null || startsWith(statement.id, memberId)),
    );
    ensure(roots.length === 1, "not_successor", "no first statement, or several");
    this.first = roots[0];
    this.statements = [...byId.values()];
    this.recorded = recordedId === null ? undefined : byId.get(toHex(recordedId));
    this.recordedAncestry = new Set();
    for (
      let id = recordedId;
      id !== null && !this.recordedAncestry.has(toHex(id));
      id = byId.get(toHex(id))?.prev ?? null
    ) {
      this.recordedAncestry.add(toHex(id));
    }
  }

  /** Return the successor on the recorded branch, if any, and all authorized ones as {statement, rank}. */
  getSuccessors(last) {
    const successors = this.statements.filter(
      (statement) => statement.prev !== null && bytesEqual(statement.prev, last.id),
    );
    const recorded = successors.find(
      (statement) => this.recordedAncestry.has(toHex(statement.id)) && statement.epoch > last.epoch,
    );
    const candidates = successors
      .map((statement) => ({ statement, rank: getPriorityOrNull(statement, last) }))
      .filter(({ rank }) => rank !== null);
    return { recorded, candidates };
  }
}

/**
 * Resolve statements in any order into {memberId, log, isFrozen}.
 *
 * `recordedId` is the ID of the statement that a finalized block records for the member.
 */
export function resolveIdentity(statements, memberId = null, recordedId = null) {
  const graph = new IdentityGraph(statements, memberId, recordedId);
  const log = [graph.first];
  for (;;) {
    const { recorded, candidates } = graph.getSuccessors(log.at(-1));
    const bestRank = Math.min(...candidates.map(({ rank }) => rank));
    const winners = candidates.filter(({ rank }) => rank === bestRank);
    if (!recorded && winners.length !== 1) {
      return { memberId: graph.first.id.subarray(0, MEMBER_ID_BYTES), log, isFrozen: winners.length > 1 };
    }
    const isRecovery = recorded && winners.length === 1 && overrides(winners[0].statement, graph.recorded);
    log.push(recorded && !isRecovery ? recorded : winners[0].statement);
  }
}

/** Return every statement that descends from the first one, including losing branches (10.3). */
export function collectBranches(statements, memberId, recordedId) {
  const graph = new IdentityGraph(statements, memberId, recordedId);
  const reachable = new Set([graph.first]);
  for (const statement of reachable) {
    // Iteration also visits the entries added below.
    const { recorded, candidates } = graph.getSuccessors(statement);
    for (const next of [recorded, ...candidates.map((candidate) => candidate.statement)]) if (next) reachable.add(next);
  }
  return [...reachable];
}

/** Return the member's signing key for `epoch` (4.4). */
export function getKeyForEpoch({ log, isFrozen }, epoch) {
  const current = log.filter((statement) => statement.epoch <= epoch).at(-1);
  ensure(current !== undefined, "epoch_not_fenced");
  ensure(!isFrozen || epoch <= log.at(-1).epoch, "identity_frozen");
  return current.key;
}
