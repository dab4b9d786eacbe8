// State proofs: verify entries of the co-op state from the co-op ID alone. See core.md §5.4.
//
// The verifier always trusts one set of tellers, starting at genesis. A quorum of them finalizes a block, the block
// commits to the state, and the state may name the next set of tellers.

import {
  HEADER_ROW,
  MAX_MESSAGE_BYTES,
  SIGNED_BYTES,
  buildGenesisEntries,
  computeFullStateHash,
  computeStateHash,
  decodeCertificate,
  getQuorumSize,
  parseHeader,
  verifyGenesis,
} from "./blocks.mjs";
import { ProtocolError, bytesEqual, encodeUtf8, ensure, fromHex, toHex } from "./bytes.mjs";
import { decode } from "./encoding.mjs";
import { MEMBER_ID_BYTES, collectBranches, decodeIdentityStatement, resolveIdentity } from "./identity.mjs";
import { buildSigningInput, isValidSignature } from "./keys.mjs";
import { applyReconvene } from "./reconvene.mjs";
import { PROOF_LEAF, PROOF_LEVELS, computeRoot, makeEntry } from "./trie.mjs";
import { MAX_EPOCH, MAX_MS, array, binary, integer, nullable, text, tupleOf } from "./validation.mjs";

const UNBOUNDED = Infinity;
const ENCODED_BYTES = binary(0, MAX_MESSAGE_BYTES);
const ENTRY_PROOF_ROW = tupleOf(ENCODED_BYTES, nullable(ENCODED_BYTES), PROOF_LEVELS, PROOF_LEAF);
const BEFORE_ROW = nullable(
  tupleOf(array(0, UNBOUNDED, tupleOf(ENCODED_BYTES, ENCODED_BYTES)), array(0, 2048, HEADER_ROW)),
);
const STATE_PROOF_ROW = tupleOf(
  integer(1, 1),
  ENCODED_BYTES,
  array(0, UNBOUNDED, SIGNED_BYTES),
  array(0, UNBOUNDED, tupleOf(ENCODED_BYTES, array(0, UNBOUNDED, ENTRY_PROOF_ROW), BEFORE_ROW)),
);

const validateMemberId = binary(MEMBER_ID_BYTES);
const MEMBER_ENTRY_FIELDS = {
  status: text(1, 32),
  key: binary(32),
  epoch: integer(0, MAX_EPOCH),
  identityId: binary(32),
  sponsor: nullable(validateMemberId),
  sinceSlot: integer(0, MAX_EPOCH),
  sinceMs: integer(0, MAX_MS),
  suspendedUntilMs: integer(0, MAX_MS),
  faultSlot: integer(0, MAX_EPOCH),
  readyMs: nullable(integer(0, MAX_MS)),
};
const TELLERS_ROW = tupleOf(
  integer(0, MAX_EPOCH),
  array(1, 13, validateMemberId),
  array(0, UNBOUNDED, validateMemberId),
  integer(0, MAX_MS),
);
const TELLERS_KEY = encodeUtf8("tellers");
const MEMBER_KEY_PREFIX = toHex(encodeUtf8("member/"));

/** Decode a member's state entry. */
export function parseMemberEntry(value) {
  const items = tupleOf(...Object.values(MEMBER_ENTRY_FIELDS))(decode(value, MAX_MESSAGE_BYTES));
  return Object.fromEntries(Object.keys(MEMBER_ENTRY_FIELDS).map((name, index) => [name, items[index]]));
}

/** The co-op state verified so far, advanced one proof step at a time. */
export class StateProofVerifier {
  constructor(genesis, coopId, identities) {
    this.coopId = coopId;
    this.name = genesis.name;
    this.originId = genesis.predecessors?.[0] ?? coopId;
    this.identities = identities;
    this.recordedIdentityIds = new Map();
    this.blockId = coopId;
    this.slot = 0;
    this.timeMs = genesis.time_ms;
    this.stateHash = computeFullStateHash(buildGenesisEntries(genesis));
    this.setEntries(buildGenesisEntries(genesis));
  }

  /** Replace the current entries with verified [key, value or null] pairs. */
  setEntries(entries) {
    this.entries = new Map(entries.map(([key, value]) => [toHex(key), value]));
    for (const [key, value] of this.entries) {
      if (key.startsWith(MEMBER_KEY_PREFIX) && value !== null) {
        this.recordedIdentityIds.set(key.slice(MEMBER_KEY_PREFIX.length), parseMemberEntry(value).identityId);
      }
    }
    const tellersEntry = this.entries.get(toHex(TELLERS_KEY));
    if (tellersEntry) [this.tellerEpoch, this.tellers] = TELLERS_ROW(decode(tellersEntry, MAX_MESSAGE_BYTES));
  }

  /** Return a member's resolved identity, or null if the proof omits the recorded statement. */
  getIdentity(member) {
    const id = this.recordedIdentityIds.get(toHex(member));
    if (id === undefined || !this.identities.some((identity) => bytesEqual(identity.id, id))) return null;
    return resolveIdentity(this.identities, member, id);
  }

  /** Return whether the author signed `statement` with the recorded key or a later one (10.3). */
  async isSignedByAuthor(statement) {
    const id = this.recordedIdentityIds.get(toHex(statement.member));
    const recorded = id && this.identities.find((identity) => bytesEqual(identity.id, id));
    if (!recorded) return false; // Otherwise a prover could substitute another branch.
    const reachable = collectBranches(this.identities, statement.member, id);
    const candidates = reachable.filter(
      (identity) => recorded.epoch <= identity.epoch && identity.epoch <= statement.epoch,
    );
    const signingInput = buildSigningInput(statement.kind, this.coopId, statement.body);
    const results = await Promise.all(
      candidates.map((identity) => isValidSignature(identity.key, statement.signature, signingInput)),
    );
    return results.includes(true);
  }

  async requireQuorum(tellers, finals) {
    const tellerVotes = finals.filter((final) => tellers.some((teller) => bytesEqual(final.member, teller)));
    const isSigned = await Promise.all(tellerVotes.map((final) => this.isSignedByAuthor(final)));
    const signers = new Set(tellerVotes.filter((_, index) => isSigned[index]).map((final) => toHex(final.member)));
    ensure(signers.size >= getQuorumSize(tellers.length), "not_enough_finals", `${signers.size} of ${tellers.length}`);
  }

  /** Trust the tellers that result from reconvene calls, judged by the last finalized roster (10.13, rule 6). */
  async reconvene(calls, redactedState, headers) {
    if (this.slot) {
      ensure(bytesEqual(computeStateHash(redactedState), this.stateHash), "wrong_state");
      this.setEntries(redactedState);
    }
    for (const header of headers.map(parseHeader)) {
      ensure(bytesEqual(header.parent, this.blockId), "wrong_parent");
      this.blockId = header.id;
    }
    Object.assign(this, await applyReconvene(this, calls));
  }

  /** Verify one step: a finality certificate and the entries proved against its first block. */
  async applyStep([encoded, entries, before]) {
    const certificate = decodeCertificate(encoded);
    const [first, last] = [certificate.blocks[0], certificate.blocks.at(-1)];
    if (before !== null) await this.reconvene(certificate.calls, ...before);
    ensure(first.slot >= this.slot, "wrong_slot");
    certificate.blocks
      .slice(1)
      .forEach((block, index) => ensure(bytesEqual(block.parent, certificate.blocks[index].id), "wrong_parent"));
    const isForLast = (final) =>
      final.teller_epoch === last.teller_epoch && final.slot === last.slot && bytesEqual(final.block, last.id);
    ensure(certificate.finals.every(isForLast), "wrong_slot", "finalize vote for another block");
    await this.requireQuorum(this.tellers, certificate.finals);

    for (const [key, value, levels, leaf] of entries) {
      const { root, entry } = computeRoot(key, levels, leaf);
      ensure(bytesEqual(root.hash, first.state), "proof_mismatch", "entry belongs to another state");
      const matches = value === null || entry === null ? value === entry : bytesEqual(entry, makeEntry(key, value));
      ensure(matches, "proof_mismatch", "entry differs from the proved one");
    }
    const epoch = this.tellerEpoch;
    this.setEntries(entries);
    if (last.teller_epoch !== epoch) {
      ensure(
        this.entries.has(toHex(TELLERS_KEY)) && this.tellerEpoch === last.teller_epoch,
        "wrong_slot",
        "teller epoch mismatch",
      );
      await this.requireQuorum(this.tellers, certificate.finals);
    }
    [this.blockId, this.slot, this.timeMs, this.stateHash] = [first.id, first.slot, first.time_ms, first.state];
  }

  /** Return the members whose entries are in the proof. */
  listMembers() {
    const memberEntries = [...this.entries].filter(
      ([key, value]) => key.startsWith(MEMBER_KEY_PREFIX) && value !== null,
    );
    return memberEntries.map(([key, value]) => ({
      id: fromHex(key.slice(MEMBER_KEY_PREFIX.length)),
      ...parseMemberEntry(value),
    }));
  }

  /** Return a policy parameter (10.8), or undefined if it is not in the proof. */
  getPolicyValue(name) {
    const value = this.entries.get(toHex(encodeUtf8(`policy/${name}`)));
    return value ? decode(value, MAX_MESSAGE_BYTES)[0] : undefined;
  }

  /** Return a member's entry as of the last verified block, or null if they never joined. */
  getMember(id) {
    const key = MEMBER_KEY_PREFIX + toHex(id);
    if (!this.entries.has(key)) throw new ProtocolError("proof_mismatch", "the state proof omits this member");
    const value = this.entries.get(key);
    return value === null ? null : parseMemberEntry(value);
  }
}

/** Verify a state proof against the co-op ID and return the resulting StateProofVerifier. */
export async function verifyStateProof(data, coopId) {
  const [, bundle, statements, steps] = STATE_PROOF_ROW(decode(data, MAX_MESSAGE_BYTES));
  const genesis = await verifyGenesis(bundle, coopId);
  const identities = await Promise.all(statements.map(decodeIdentityStatement));
  const verifier = new StateProofVerifier(genesis, coopId, [...genesis.identities, ...identities]);
  for (const step of steps) await verifier.applyStep(step);
  return verifier;
}
