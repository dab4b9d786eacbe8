/** State proofs and roster proofs (§5.3 to §5.6). */
import { fromHex, hex, includes, same } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { decode, encode, MAX_MESSAGE_BYTES } from "./encoding.mjs";
import { attempt, check } from "./errors.mjs";
import { verifyGenesis } from "./genesis.mjs";
import { decodeIdentity, IdentitySet } from "./identity.mjs";
import { verifySigned } from "./signed.mjs";
import { State, verifyRedactedState } from "./state.mjs";
import { statementOf } from "./statements.mjs";
import { verifyPath } from "./trie.mjs";
import * as t from "./types.mjs";

export const MAX_ROSTER_PROOF_BYTES = 4 * MAX_MESSAGE_BYTES;
const RECONVENE_EPOCH_GAP = 1000;

const HEADER = t.row({
  teller_epoch: t.serial,
  slot: t.int(1, 2 ** 48),
  parent: t.hash,
  time_ms: t.time,
  state: t.hash,
  statementId: t.hash,
});
const parseHeader = (row) => ({ ...HEADER(row), id: sha256(encode(row)) });
const CERTIFICATE = t.row({
  headers: t.list(parseHeader, 1, 2048),
  finals: t.list(statementOf("final"), 1, 13),
  reconvenes: t.list(statementOf("reconvene"), 0, 10000),
});
const LEVEL = t.row({ count: t.u64, size: t.u64, siblings: t.list(t.hash, 4, 4) });
const ENTRY = t.row({ key: t.bytes, value: t.nullable(t.bytes), levels: t.list(LEVEL, 0, 64), leaf: t.bin(0, 1088) });
const REDACTED_STATE = t.list(t.row({ key: t.bytes, value: t.bytes }));
const BEFORE = t.row({ rows: REDACTED_STATE, headers: t.list(parseHeader, 0, 2048) });
const STEP = t.row({ certificate: t.bytes, entries: t.list(ENTRY), before: t.nullable(BEFORE) });
const STATE_PROOF = t.row({ version: t.int(1, 1), bundle: t.bytes, logs: t.list(t.signed), steps: t.list(STEP) });
const ROSTER_PROOF = t.row({ stateProof: t.bytes, rows: REDACTED_STATE, logs: t.list(t.signed) });

function quorum(tellerCount) {
  if (tellerCount <= 3) return Math.max(1, tellerCount);
  const faulty = Math.floor((tellerCount - 1) / 3);
  return Math.floor((tellerCount + faulty) / 2) + 1;
}

/** Check that the headers extend a block one by one, and return the last block. */
function followHeaders(block, headers) {
  for (const header of headers) {
    check(same(header.parent, block.id), "wrong_parent");
    block = header;
  }
  return block;
}

/** What a verifier trusts between the steps of a state proof. */
class ProofVerifier {
  constructor(genesis, statements, checkpoint) {
    this.genesis = genesis;
    this.identities = new IdentitySet([...genesis.statements, ...statements]);
    this.checkpointSlot = checkpoint.block.slot;
    this.block = checkpoint.block;
    this.tellers = checkpoint.state.tellers;
    this.members = new Map(checkpoint.state.members);
  }

  /** §5.4.1 to §5.4.5 */
  applyStep({ certificate, entries, before }) {
    const { headers, finals, reconvenes } = CERTIFICATE(decode(certificate));
    if (this.block.slot === this.checkpointSlot && headers[0].slot <= this.checkpointSlot) return; // §5.6.6
    if (before) this.#reconvene(before, reconvenes);
    const [proved, ...descendants] = headers;
    check(proved.slot >= this.block.slot, "wrong_slot");
    const last = followHeaders(proved, descendants);
    for (const final of finals) {
      check(final.teller_epoch === last.teller_epoch && final.slot === last.slot, "wrong_slot");
      check(same(final.block, last.id), "wrong_slot");
    }
    this.#checkQuorum(this.tellers, finals);
    for (const entry of entries) verifyPath(entry, proved.state);
    const { members, tellers } = new State(entries);
    for (const [id, entry] of members) this.members.set(id, entry);
    if (last.teller_epoch !== this.tellers.epoch) {
      check(tellers?.epoch === last.teller_epoch, "wrong_slot");
      this.#checkQuorum(tellers, finals);
    }
    this.tellers = tellers ?? this.tellers;
    this.block = proved;
  }

  /** §5.5 */
  #reconvene({ rows, headers }, reconvenes) {
    const isFirstStep = this.block.slot === 0;
    check(!isFirstStep || rows.length === 0, "wrong_state");
    const state = isFirstStep ? this.genesis.state : verifyRedactedState(rows, this.block.state);
    this.members = new Map(state.members);
    const parent = followHeaders(this.block, headers).id;
    check(reconvenes.every((statement) => same(statement.parent, parent)), "wrong_parent");

    const authors = new Set(reconvenes.map(({ member }) => hex(member)));
    const group = [...authors].sort().map(fromHex);
    const groupId = sha256(encode([parent, group]));
    const candidates = state.candidates();
    const signers = this.#signers(candidates, reconvenes.filter((statement) => same(statement.group, groupId)));
    const tieBreak = includes(signers, candidates[0]) ? 1 : 0;
    check(2 * signers.length + tieBreak > candidates.length, "not_enough_finals");
    const remaining = candidates.filter((id) => includes(group, id));
    this.tellers = { epoch: state.tellers.epoch + RECONVENE_EPOCH_GAP, ids: state.fillSeats(remaining) };
  }

  #checkQuorum({ ids }, finals) {
    check(this.#signers(ids, finals).length >= quorum(ids.length), "not_enough_finals");
  }

  #signers(ids, statements) {
    return ids.filter((id) => statements.some((statement) => same(statement.member, id) && this.#isSigned(statement)));
  }

  /** §5.3.1 */
  #isSigned(statement) {
    const recordedId = this.members.get(hex(statement.member))?.identityId;
    const recorded = this.identities.pathTo(recordedId).at(-1);
    if (!recorded) return false;
    return this.identities
      .branches(statement.member, recordedId)
      .filter(({ epoch }) => epoch >= recorded.epoch && epoch <= statement.epoch)
      .some(({ key }) => !attempt(() => verifySigned(statement, key, statement.kind, this.genesis.block.id)).reason);
  }
}

/** Verify a state proof (§5.4), and return the genesis, the proved block and its proved entries. */
export function verifyStateProof(data, coopId, checkpoint) {
  const { bundle, logs, steps } = STATE_PROOF(decode(data));
  const genesis = verifyGenesis(bundle, coopId);
  const verifier = new ProofVerifier(genesis, logs.map(decodeIdentity), checkpoint ?? genesis);
  for (const step of steps) verifier.applyStep(step);
  return { genesis, block: verifier.block, entries: steps.at(-1)?.entries };
}

/** Verify a roster proof (§5.6.1, §5.6.2), and return the proved block, its state and the identity statements. */
export function verifyRosterProof(data, coopId, checkpoint) {
  const { stateProof, rows, logs } = ROSTER_PROOF(decode(data, { maxBytes: MAX_ROSTER_PROOF_BYTES }));
  const { genesis, block } = verifyStateProof(stateProof, coopId, checkpoint);
  const state = block.slot === 0 ? genesis.state : verifyRedactedState(rows, block.state);
  const statements = logs.map(decodeIdentity);
  const identities = new IdentitySet(statements);
  for (const { id, identityId } of state.members.values()) {
    check(same(identities.pathTo(identityId)[0]?.id, identities.first(id)?.id), "unknown_author");
  }
  return { block, state, rows, statements };
}
