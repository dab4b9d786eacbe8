/** The genesis and the first state (§5.1, §5.2). */
import { hex, isAscending, same } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { decode } from "./encoding.mjs";
import { attempt, check } from "./errors.mjs";
import { decodeIdentity, IdentitySet } from "./identity.mjs";
import { verifySigned } from "./signed.mjs";
import { State } from "./state.mjs";
import * as t from "./types.mjs";

const BUNDLE = t.row({ body: t.bin(1, 16384), signatures: t.list(t.bin(64), 1, 100), logs: t.list(t.signed, 1, 400) });
const GENESIS = t.map({
  v: t.format,
  kind: t.word("genesis"),
  nonce: t.bin(16),
  name: t.text(1, 120),
  time_ms: t.time,
  founders: t.where(t.list(t.memberId, 1, 100), isAscending, "not_canonical"),
  names: t.optional(t.list(t.text(1, 120), 1, 100)),
  charter: t.anyMap,
  policy: parsePolicy,
  predecessors: t.optional(t.list(t.hash, 1, 64)),
});

function parsePolicy(fields) {
  const policy = new Map(Object.entries(t.anyMap(fields)));
  check(policy.size <= 64, "wrong_shape");
  for (const [name, value] of policy) {
    t.text(1, 64)(name);
    if (typeof value === "string") t.text(0, 500)(value);
    else t.int(-(2 ** 53), 2 ** 53)(value);
  }
  return policy;
}

/** Verify a genesis bundle (§5.1.1 to §5.1.3). */
export function verifyGenesis(data, coopId) {
  const { body, signatures, logs } = BUNDLE(decode(data));
  check(same(sha256(body), coopId), "wrong_coop");
  const genesis = GENESIS(decode(body));
  check(!genesis.names || genesis.names.length === genesis.founders.length, "wrong_shape");
  const statements = logs.map(decodeIdentity);
  const identities = new IdentitySet(statements);
  check(statements.every(({ id }) => identities.pathTo(id).length > 0), "not_successor");
  check(signatures.length === genesis.founders.length, "bad_signature");
  for (const [index, founder] of genesis.founders.entries()) {
    check(identities.first(founder), "unknown_author");
    const { log, current } = identities.resolve(founder);
    const signed = { signature: signatures[index], signedBytes: body };
    const hasSigned = ({ key }) => !attempt(() => verifySigned(signed, key, "genesis", coopId)).reason;
    check(hasSigned(log[0]) || hasSigned(current), "bad_signature");
  }
  return {
    ...genesis,
    statements,
    originId: genesis.predecessors?.[0] ?? coopId,
    block: { id: coopId, slot: 0, time_ms: genesis.time_ms },
    state: buildFirstState(genesis, identities),
  };
}

function buildFirstState(genesis, identities) {
  const state = new State();
  state.policy = genesis.policy;
  for (const id of genesis.founders) {
    const first = identities.first(id);
    state.members.set(hex(id), {
      id,
      status: "active",
      key: first.key,
      epoch: first.epoch,
      identityId: first.id,
      sponsor: null,
      sinceSlot: 0,
      sinceMs: genesis.time_ms,
      suspendedUntilMs: 0,
      faultSlot: 0,
      readyMs: genesis.time_ms,
    });
  }
  state.tellers = { epoch: 0, ids: state.fillSeats(state.candidates()) };
  return state;
}
