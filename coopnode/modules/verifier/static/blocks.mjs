// The light client's view of the co-op's chain: genesis, blocks and finality certificates. See core.md §5.
//
// A proof holds only block headers. The actions are for members, and a quorum of tellers has checked them.

import { bytesEqual, compareBytes, concatBytes, encodeUtf8, ensure, toHex } from "./bytes.mjs";
import { decode, encode } from "./encoding.mjs";
import {
  MAX_STATEMENT_BYTES,
  MEMBER_ID_BYTES,
  checkVersion,
  decodeIdentityStatement,
  resolveIdentity,
} from "./identity.mjs";
import { buildSigningInput, parseSignedObject, verifySignature } from "./keys.mjs";
import { sha256 } from "./sha2.mjs";
import { makeEntry, summarizeEntries } from "./trie.mjs";
import { MAX_EPOCH, MAX_INT, MAX_MS, array, binary, integer, mapOf, oneOf, text, tupleOf } from "./validation.mjs";

export const MAX_MESSAGE_BYTES = 2097152;
export const SIGNED_BYTES = binary(65, 64 + MAX_STATEMENT_BYTES);

const DAY_MS = 86400000;
// notice, window, quorum, threshold, timelock (10.7)
const DEFAULT_POLL_RULES = {
  admission: [3 * DAY_MS, 7 * DAY_MS, [1, 4], [2, 3], 0],
  appeal: [3 * DAY_MS, 11 * DAY_MS, [1, 4], [1, 2], 0],
  charter: [14 * DAY_MS, 7 * DAY_MS, [1, 2], [3, 4], 14 * DAY_MS],
  election: [14 * DAY_MS, 7 * DAY_MS, [1, 4], [1, 2], 0],
  expulsion: [21 * DAY_MS, 7 * DAY_MS, [1, 2], [3, 4], 30 * DAY_MS],
  number: [7 * DAY_MS, 7 * DAY_MS, [1, 3], [1, 2], 7 * DAY_MS],
  ordinary: [3 * DAY_MS, 7 * DAY_MS, [1, 4], [1, 2], 0],
  recall: [7 * DAY_MS, 7 * DAY_MS, [1, 2], [1, 2], 0],
  spending: [3 * DAY_MS, 7 * DAY_MS, [1, 3], [1, 2], 3 * DAY_MS],
  suspension: [2 * DAY_MS, 5 * DAY_MS, [1, 2], [2, 3], 0],
};
const greatestCommonDivisor = (a, b) => (b === 0 ? a : greatestCommonDivisor(b, a % b));

/** Validate [numerator, denominator] in lowest terms, with a value from the given minimum to 1. */
const fraction = (minNumerator, minDenominator) => (value) => {
  const [numerator, denominator] = tupleOf(integer(0, 10000), integer(1, 10000))(value);
  ensure(greatestCommonDivisor(numerator, denominator) === 1, "out_of_range");
  ensure(minNumerator * denominator <= numerator * minDenominator && numerator <= denominator, "out_of_range");
  return value;
};

const POLL_RULE_ROW = tupleOf(
  integer(0, 90 * DAY_MS),
  integer(1000, 90 * DAY_MS),
  fraction(0, 1),
  fraction(1, 2),
  integer(0, 366 * DAY_MS),
);

function validatePollRules(value) {
  ensure(value instanceof Map, "wrong_shape", "expected a map");
  return new Map(
    Array.from(value, ([name, rule]) => [oneOf(...Object.keys(DEFAULT_POLL_RULES))(name), POLL_RULE_ROW(rule)]),
  );
}

function validatePolicy(value) {
  ensure(value instanceof Map && value.size <= 64, "wrong_shape");
  const validateParameter = (parameter) =>
    (typeof parameter === "string" ? text(0, 500) : integer(-MAX_MS, MAX_MS))(parameter);
  return new Map(Array.from(value, ([name, parameter]) => [text(1, 64)(name), validateParameter(parameter)]));
}

const GENESIS_FIELDS = mapOf(
  {
    v: integer(1, 1),
    kind: oneOf("genesis"),
    name: text(1, 120),
    founders: array(1, 100, binary(MEMBER_ID_BYTES)),
    time_ms: integer(0, MAX_MS),
    nonce: binary(16),
    charter: validatePollRules,
    policy: validatePolicy,
  },
  { names: array(1, 100, text(1, 120)), predecessors: array(1, 64, binary(32)) },
);
const GENESIS_BUNDLE_ROW = tupleOf(
  binary(1, MAX_STATEMENT_BYTES),
  array(1, 100, binary(64)),
  array(1, 400, SIGNED_BYTES),
);

/** Verify a genesis bundle against the co-op ID. Returns its fields and the founders' identities (10.1). */
export async function verifyGenesis(data, coopId) {
  const [body, signatures, statements] = GENESIS_BUNDLE_ROW(decode(data, MAX_MESSAGE_BYTES));
  ensure(
    bytesEqual(parseSignedObject(concatBytes(new Uint8Array(64), body), MAX_STATEMENT_BYTES).id, coopId),
    "wrong_coop",
  );
  const value = decode(body, MAX_STATEMENT_BYTES);
  if (value instanceof Map) checkVersion(value.get("v"));
  const genesis = GENESIS_FIELDS(value);
  const isOrdered = genesis.founders.every(
    (item, index) => index === 0 || compareBytes(genesis.founders[index - 1], item) < 0,
  );
  ensure(isOrdered, "not_canonical", "founders out of order");
  ensure((genesis.names ?? genesis.founders).length === genesis.founders.length, "wrong_shape", "one name per founder");

  const identities = await Promise.all(statements.map(decodeIdentityStatement));
  const linkedIds = new Set(identities.filter((item) => item.seq === 0).map((item) => toHex(item.id)));
  for (let previousSize = -1; previousSize < linkedIds.size;) {
    previousSize = linkedIds.size;
    for (const item of identities)
      if (item.prev !== null && linkedIds.has(toHex(item.prev))) linkedIds.add(toHex(item.id));
  }
  ensure(
    identities.every((item) => linkedIds.has(toHex(item.id))),
    "not_successor",
    "identity statement without a predecessor",
  );

  ensure(signatures.length === genesis.founders.length, "bad_signature", "expected one signature per founder");
  const latestKeys = [];
  const founderStatements = genesis.founders.map((founder) => {
    const first = identities.find(
      (item) => item.seq === 0 && bytesEqual(item.id.subarray(0, MEMBER_ID_BYTES), founder),
    );
    ensure(first !== undefined, "unknown_author", "a founder without an identity");
    latestKeys.push(resolveIdentity(identities, founder).log.at(-1).key);
    return first;
  });
  const signingInput = buildSigningInput("genesis", coopId, body);
  await Promise.all(
    founderStatements.map((first, index) =>
      verifySignature(first.key, signatures[index], signingInput).catch(() =>
        verifySignature(latestKeys[index], signatures[index], signingInput),
      ),
    ),
  );
  return { ...genesis, founderStatements, identities };
}

/** Return the [key, value] entries of the co-op state before the first block (10.6). */
export function buildGenesisEntries(genesis) {
  const { founders, founderStatements, time_ms: timeMs } = genesis;
  const members = founders.map((founder, index) => {
    const { key, epoch, id } = founderStatements[index];
    return [concatBytes(encodeUtf8("member/"), founder), ["active", key, epoch, id, null, 0, timeMs, 0, 0, timeMs]];
  });
  const names = (genesis.names ?? []).map((name, index) => [
    concatBytes(encodeUtf8("name/"), founders[index]),
    [[name, 0, timeMs]],
  ]);
  const parameters = Array.from(genesis.policy, ([name, value]) => [encodeUtf8(`policy/${name}`), [value, 0, timeMs]]);
  const pollRules = Object.entries(DEFAULT_POLL_RULES).map(([name, defaultRule]) => [
    encodeUtf8(`charter/${name}`),
    genesis.charter.get(name) ?? defaultRule,
  ]);
  const tellers = [encodeUtf8("tellers"), [0, getInitialTellers(genesis), [], 0]];
  // A missing entry means version 1. The founders of a co-op with later rules support them.
  const rulesVersion = genesis.policy.get("rules_version") ?? 1;
  const versions = (rulesVersion > 1 ? founders : []).map((founder) => [
    concatBytes(encodeUtf8("version/"), founder),
    [rulesVersion, 0, 0],
  ]);
  return [...members, ...names, ...versions, tellers, ...parameters, ...pollRules]
    .map(([key, value]) => [key, encode(value)])
    .sort(([left], [right]) => compareBytes(left, right));
}

const PUBLIC_KEY = /^(tellers|member|name|policy|charter|office|outcome|attested|invitation)(\/|$)/;

/** Return whether the value of the state entry with this key is public (10.17). */
export function isPublicKey(key) {
  return PUBLIC_KEY.test(String.fromCharCode(...key.subarray(0, 16)));
}

/** Return the hash of a redacted state, in which each members-only value is replaced by its hash and size. */
export function computeStateHash(rows) {
  const entries = rows.map(([key, value]) => {
    if (isPublicKey(key)) return makeEntry(key, value);
    ensure(value.length === 36, "wrong_state", "expected a hash and a size");
    return concatBytes(sha256(key), value);
  });
  return summarizeEntries(entries.sort(compareBytes)).hash;
}

/** Return the hash of a state whose values are all known, such as the one at genesis. */
export function computeFullStateHash(rows) {
  return summarizeEntries(rows.map(([key, value]) => makeEntry(key, value)).sort(compareBytes)).hash;
}

function getInitialTellers({ founders, policy: policy }) {
  return founders.slice(0, countTellerSeats(founders.length, policy.get("teller_seats")));
}

/** Return the number of tellers for this many teller candidates (10.2). `configuredSeats` may be undefined. */
export function countTellerSeats(activeMembers, configuredSeats) {
  const seats = typeof configuredSeats === "number" ? configuredSeats : 7;
  return activeMembers <= 6
    ? activeMembers
    : ([13, 10, 7, 4].find((number) => number <= activeMembers && number <= seats) ?? 4);
}

/** Return how many tellers must sign (10.9). */
export function getQuorumSize(tellerCount) {
  const maxFaulty = Math.floor((tellerCount - 1) / 3);
  return tellerCount <= 3 ? tellerCount : Math.floor((tellerCount + maxFaulty) / 2) + 1;
}

const validateSlot = integer(1, MAX_EPOCH);
const validateGroup = (value) => (value?.length === 0 ? binary(0, 32) : binary(32))(value);
const STATEMENT_SCHEMAS = {
  final: { teller_epoch: integer(0, MAX_EPOCH), slot: validateSlot, block: binary(32) },
  reconvene: { parent: binary(32), updated_at_ms: integer(0, MAX_MS), group: validateGroup },
};
const HEADER_FIELDS = {
  v: integer(0, 255),
  kind: text(1, 32),
  member: binary(MEMBER_ID_BYTES),
  epoch: integer(0, MAX_EPOCH),
  revision: integer(0, MAX_INT),
};

/** Decode a statement of a kind used in state proofs (5.1), without verifying its signature. */
export function decodeStatement(data, kind = null) {
  const { signature, body, id } = parseSignedObject(data, MAX_STATEMENT_BYTES);
  const value = decode(body, MAX_STATEMENT_BYTES);
  ensure(value instanceof Map, "wrong_shape", "expected a map");
  for (const [name, validate] of Object.entries(HEADER_FIELDS)) {
    ensure(value.has(name), "wrong_shape", `${name} is missing`);
    validate(value.get(name));
  }
  ensure(Object.hasOwn(STATEMENT_SCHEMAS, value.get("kind")), "unknown_kind");
  ensure(kind === null || value.get("kind") === kind, "unknown_kind", `expected ${kind}`);
  ensure(value.get("v") === 1, "wrong_version");
  return { ...mapOf({ ...HEADER_FIELDS, ...STATEMENT_SCHEMAS[value.get("kind")] })(value), id, body, signature };
}

export const HEADER_ROW = tupleOf(
  integer(0, MAX_EPOCH),
  validateSlot,
  binary(32),
  integer(0, MAX_MS),
  binary(32),
  binary(32),
);
const CERTIFICATE_ROW = tupleOf(array(1, 2048, HEADER_ROW), array(1, 13, SIGNED_BYTES), array(0, 10000, SIGNED_BYTES));

/** Return the fields of a validated block header, with the block's ID (10.2). */
export function parseHeader(row) {
  const [tellerEpoch, slot, parent, timeMs, state] = row;
  return { teller_epoch: tellerEpoch, slot, parent, time_ms: timeMs, state, id: sha256(encode(row)) };
}

/** Decode a header certificate: block headers, their finalize votes and any reconvene calls (10.13). */
export function decodeCertificate(data) {
  const [headers, finals, calls] = CERTIFICATE_ROW(decode(data, MAX_MESSAGE_BYTES));
  return {
    blocks: headers.map(parseHeader),
    finals: finals.map((encoded) => decodeStatement(encoded, "final")),
    calls: calls.map((encoded) => decodeStatement(encoded, "reconvene")),
  };
}
