"""State proofs: entries of the co-op state, verifiable by a light client from the co-op ID alone.

Only the tellers are trusted; a relaying node can serve a stale proof but cannot forge one. A proof leads from the
genesis to a recent block in steps and may skip blocks. A step is valid if a quorum of the tellers known so far signed
it. Skipping loses no security, since that quorum could have forked the chain anyway. A proof holds only block
headers and public entries, never actions. See protocol/spec/core.md §5.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog import proof, trie
from coopnode.protocol.crypto import identity as crypto_identity
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks, reconvene, state_restoration, statements, visibility
from coopnode.protocol.governance.blocks import BlockHeader, CoopGenesis, HeaderCertificate
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState, MemberEntry, PolicyEntry, create_genesis_state
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.visibility import StateRows
from coopnode.protocol.limits import MAX_MESSAGE_BYTES, MAX_SIGNED_BYTES

# State keys and key prefixes.
TELLERS_KEY = b"tellers"
MEMBER_PREFIX = b"member/"
POLICY_PREFIX = b"policy/"

_MAX_ELEMENTS = MAX_MESSAGE_BYTES
"""Bounded only by the message size."""
_BYTES = validation.blob(1, MAX_MESSAGE_BYTES)
_SIGNED = validation.array(validation.blob(65, MAX_SIGNED_BYTES), 0, _MAX_ELEMENTS)
_ENTRY = validation.tuple_of(("key", _BYTES), ("value", validation.nullable(_BYTES)), *proof.MERKLE_PATH_FIELDS)
_STATE_ROWS = validation.array(validation.tuple_of(("key", _BYTES), ("value", _BYTES)), 0, _MAX_ELEMENTS)
_STEPS = validation.array(
    validation.tuple_of(
        ("certificate", _BYTES),
        ("entries", validation.array(_ENTRY, 0, _MAX_ELEMENTS)),
        ("before", validation.nullable(validation.tuple_of(("state", _STATE_ROWS), ("headers", blocks.HEADERS)))),
    ),
    0,
    _MAX_ELEMENTS,
)
_ROW: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("genesis", _BYTES),
    ("identities", _SIGNED),
    ("steps", _STEPS),
)
_ROSTER_PROOF: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("state_proof", _BYTES),
    ("state", _STATE_ROWS),
    ("identities", _SIGNED),
)
MAX_ROSTER_PROOF_BYTES = 4 * MAX_MESSAGE_BYTES


class StateEntryProof(Struct, frozen=True):
    """One key and value of the co-op state with its Merkle path. A `value` of None proves that the key is absent."""

    key: bytes
    value: bytes | None
    levels: list[Any]
    leaf: bytes

    def verify(self, state_hash: bytes) -> None:
        """Raise ProtocolError (proof_mismatch) unless the entry matches `state_hash`."""
        root, result = proof.compute_root(self.levels, self.leaf, self.key)
        if root.hash != state_hash:
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the Merkle path does not match the block's state hash")
        result.check(self.key, self.value)


class StateProofStep(Struct, frozen=True):
    """One step of a state proof: a finalized block, the votes for it and entries of the resulting co-op state."""

    certificate: HeaderCertificate
    """The block, followed by its descendants up to the one that the final votes are for."""
    entries: tuple[StateEntryProof, ...] = ()
    parent_state: StateRows | None = None
    """The redacted state after the previous step, against which the certificate's reconvene calls are checked.

    Needed after the members replaced unresponsive tellers, because then no known teller has signed.
    """
    unfinalized: tuple[BlockHeader, ...] = ()
    """With `parent_state`: the old tellers' blocks after the previous step, up to the one that the calls name."""


class VerifiedState(Struct, frozen=True):
    """The parts of the co-op state that a verified state proof establishes, as of one finalized block."""

    coop_id: bytes
    name: str
    slot: int
    time_ms: int
    """Time of the block. Show its age to users: a proof cannot rule out newer blocks."""
    entries: Mapping[bytes, bytes | None]
    is_complete: bool
    """Whether `entries` is the entire state."""
    identity_logs: Mapping[bytes, Sequence[IdentityStatement]]
    """Signed key changes of the signing tellers and of the proved members, by member ID."""
    origin_id: bytes
    """The ID with which direct messages and testimonials are signed; see `CoopGenesis.origin_id`."""

    def get_entry(self, key: bytes) -> Any:
        """Return the decoded value under a key of the co-op state, or None if the key is proved absent.

        Raises ProtocolError (proof_mismatch) if the proof does not cover the key.
        """
        if key not in self.entries and not self.is_complete:
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the state proof does not cover this key")
        value = self.entries.get(key)
        return None if value is None else decode(value, MAX_MESSAGE_BYTES)

    def get_member(self, member_id: bytes) -> MemberEntry | None:
        """Return a member's roster entry, or None if the ID never belonged to the co-op."""
        value = self.get_entry(MEMBER_PREFIX + member_id)
        return None if value is None else state_restoration.parse_member_entry(member_id, value)

    def get_identity(self, member_id: bytes) -> MemberIdentity | None:
        """Return a member's key history, or None if the proof lacks the member or their last recorded key change."""
        entry = self.get_member(member_id)
        log = self.identity_logs.get(member_id, ())
        if entry is None or all(statement.statement_id != entry.identity_id for statement in log):
            return None  # A partial log could contradict the missing statements.
        return crypto_identity.resolve_identity(log, member_id, entry.identity_id)

    def get_policy_entry(self, name: str) -> PolicyEntry | None:
        """Return a policy parameter with the time it was set, or None if it is unset."""
        value = self.get_entry(POLICY_PREFIX + name.encode())
        return None if value is None else PolicyEntry(*value)


# Encoding


def encode_state_proof(genesis: bytes, identity_log: Iterable[bytes], steps: Iterable[StateProofStep]) -> bytes:
    """Encode a proof of co-op state from the signed founding document, the signers' key histories and `steps`."""
    return encode([1, genesis, list(identity_log), steps_to_rows(steps)])


def steps_to_rows(steps: Iterable[StateProofStep]) -> list[Any]:
    """Encode the steps of a state proof, each a finalized block with its votes, as lists for transmission."""
    return [
        [
            blocks.encode_header_certificate(step.certificate),
            [[entry.key, entry.value, entry.levels, entry.leaf] for entry in step.entries],
            None
            if step.parent_state is None
            else [[list(entry) for entry in step.parent_state], [header.to_row() for header in step.unfinalized]],
        ]
        for step in steps
    ]


def parse_steps(value: Any) -> list[StateProofStep]:
    """Parse the steps of a state proof, each a finalized block with its votes, without verifying them."""
    _STEPS(value, "steps")
    return [
        StateProofStep(
            blocks.decode_header_certificate(certificate),
            tuple(StateEntryProof(*entry) for entry in entries),
            None if before is None else tuple((key, item) for key, item in before[0]),
            () if before is None else tuple(BlockHeader(*row) for row in before[1]),
        )
        for certificate, entries, before in value
    ]


def prove_entries(state: CoopState, keys: Iterable[bytes]) -> tuple[StateEntryProof, ...]:
    """Return inclusion or exclusion proofs for `keys` in `state`."""
    rows = dict(state.rows())
    entries = trie.make_entries(rows.items())

    def get_entries(prefix: str) -> bytes:
        return trie.filter_by_prefix(entries, prefix)

    def get_summary(prefix: str) -> trie.SubtreeSummary:
        return trie.summarize_entries(get_entries(prefix), len(prefix))

    return tuple(
        StateEntryProof(key, rows.get(key), *proof.build_merkle_path(key, get_entries, get_summary)) for key in keys
    )


# Verification


def verify_state_proof(data: bytes, coop_id: bytes | None) -> VerifiedState:
    """Verify a state proof against a co-op ID obtained from a trusted source.

    If `coop_id` is None, the proof's own ID is used and the user must compare it. Raises ProtocolError
    (not_enough_finals, wrong_parent, wrong_slot, wrong_state, proof_mismatch), or if the genesis or a certificate is
    invalid.
    """
    verifier = replay_state_proof(data, coop_id)
    genesis = verifier.genesis
    block = verifier.block
    slot, time_ms = (0, genesis.time_ms) if block is None else (block.slot, block.time_ms)
    return VerifiedState(
        genesis.coop_id,
        genesis.name,
        slot,
        time_ms,
        verifier.entries,
        block is None,
        verifier.identity_logs,
        genesis.origin_id,
    )


def replay_state_proof(data: bytes, coop_id: bytes | None) -> StateProofVerifier:
    """Return a verifier that has checked all steps of a state proof. Raises like `verify_state_proof`."""
    _, bundle, log, steps = validation.check_row(decode(data, MAX_MESSAGE_BYTES), _ROW)
    coop_id = blocks.compute_coop_id(bundle) if coop_id is None else coop_id
    genesis = blocks.verify_genesis(bundle, coop_id)
    founder_statements = [statement for founder in genesis.founders for statement in founder.log]
    logs = crypto_identity.group_by_member([*founder_statements, *map(crypto_identity.decode_identity_statement, log)])
    verifier = StateProofVerifier(genesis, logs)
    for step in parse_steps(steps):
        verifier.apply_step(step)
    return verifier


def encode_roster_proof(state_proof: bytes, state: CoopState, identity_log: Iterable[bytes]) -> bytes:
    """Encode the entire public part of `state`, given a proof of its block and the members' signed key changes."""
    return encode([state_proof, [list(row) for row in visibility.redact_state(state)], list(identity_log)])


def verify_roster_proof(data: bytes, coop_id: bytes) -> tuple[CoopState, dict[bytes, MemberIdentity]]:
    """Return the public state that a roster proof establishes, and the identity of everyone on its roster.

    Raises ProtocolError like `verify_state_proof`, or (unknown_author) if a recorded identity statement is missing.
    """
    state_proof, rows, log = validation.check_row(decode(data, MAX_ROSTER_PROOF_BYTES), _ROSTER_PROOF)
    state = replay_state_proof(state_proof, coop_id).restore_public_state(rows)
    logs = crypto_identity.group_by_member(map(crypto_identity.decode_identity_statement, log))
    identities = {}
    for member_id, entry in state.members.items():
        if all(statement.statement_id != entry.identity_id for statement in logs.get(member_id, ())):
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the roster proof lacks the identity of a member")
        identities[member_id] = crypto_identity.resolve_identity(logs[member_id], member_id, entry.identity_id)
    return state, identities


class StateProofVerifier:
    """Verifies a state proof step by step as a light client, tracking the tellers known so far and their keys."""

    def __init__(self, genesis: CoopGenesis, log: Mapping[bytes, Sequence[IdentityStatement]]) -> None:
        start = create_genesis_state(genesis)
        self.genesis = genesis
        self.identity_logs = log
        self.block: BlockHeader | None = None
        """The last proved block, or None before the first step."""
        self.teller_epoch = start.teller_epoch
        self.tellers = start.tellers
        self.recorded_identities = {entry.member_id: entry.identity_id for entry in start.members.values()}
        """Member ID -> ID of their latest key change recorded by a block, as proved so far."""
        self.entries: dict[bytes, bytes | None] = dict(start.rows())
        """Entries proved by the last step."""

    def apply_step(self, step: StateProofStep) -> None:
        """Verify one step of a state proof. Raises ProtocolError, after which the verifier must be discarded."""
        if step.parent_state is not None:
            self._reconvene(step.certificate.calls, self.restore_public_state(step.parent_state), step.unfinalized)
        certificate = step.certificate
        block = step.certificate.blocks[0]
        if self.block is not None and block.slot < self.block.slot:
            raise ProtocolError(RejectionReason.WRONG_SLOT, "the steps of a state proof must be in slot order")
        if any(later.parent != earlier.block_id for earlier, later in pairwise(certificate.blocks)):
            raise ProtocolError(RejectionReason.WRONG_PARENT, "the blocks of a step do not form a chain")
        self._require_quorum(certificate, self.tellers)
        for state_entry in step.entries:
            state_entry.verify(block.state_hash)
            if state_entry.key.startswith(MEMBER_PREFIX) and state_entry.value is not None:
                entry = state_restoration.parse_member_entry(
                    state_entry.key.removeprefix(MEMBER_PREFIX), decode(state_entry.value, MAX_MESSAGE_BYTES)
                )
                self.recorded_identities[entry.member_id] = entry.identity_id
        self.entries = {state_entry.key: state_entry.value for state_entry in step.entries}
        tellers_value = self.entries.get(TELLERS_KEY)
        teller_epoch = self.teller_epoch
        tellers = self.tellers
        if tellers_value is not None:
            teller_epoch, tellers, *_ = decode(tellers_value, MAX_MESSAGE_BYTES)
        signing_epoch = certificate.blocks[-1].teller_epoch
        if signing_epoch != self.teller_epoch:
            # The known tellers attest to the state, but only the block's own tellers can prove finality.
            if signing_epoch != teller_epoch:
                raise ProtocolError(
                    RejectionReason.WRONG_SLOT, "the state proof does not establish the tellers of this block"
                )
            self._require_quorum(certificate, tellers)
        self.tellers = tuple(tellers)
        self.teller_epoch = teller_epoch
        self.block = block

    def restore_public_state(self, entries: StateRows) -> CoopState:
        """Return the public state after the last proved block. Raises ProtocolError (wrong_state) for other entries."""
        if self.block is None:
            return create_genesis_state(self.genesis)
        return state_restoration.restore_public_state(entries, self.genesis, self.block)

    def _require_quorum(self, certificate: HeaderCertificate, tellers: Sequence[bytes]) -> None:
        """Raise ProtocolError (not_enough_finals) unless a quorum of `tellers` signed the certificate."""
        last = certificate.blocks[-1]
        signers = set()
        for final in certificate.finals:
            if final.fields != {"teller_epoch": last.teller_epoch, "slot": last.slot, "block": last.block_id}:
                raise ProtocolError(RejectionReason.WRONG_SLOT, "a final vote is for a different block")
            if final.member_id in tellers and self._is_valid_vote(final):
                signers.add(final.member_id)
        needed = quorum_size(len(tellers))
        if len(signers) < needed:
            detail = f"{len(signers)} known tellers signed the block, but {needed} are required"
            raise ProtocolError(RejectionReason.NOT_ENOUGH_FINALS, detail)

    def _is_valid_vote(self, final: SignedStatement) -> bool:
        """Return whether a vote or call is signed with its author's latest key verified so far, or with a newer one."""
        log = self.identity_logs.get(final.member_id, ())
        recorded = next(
            (statement for statement in log if statement.statement_id == self.recorded_identities.get(final.member_id)),
            None,
        )
        if recorded is None or final.epoch < recorded.epoch:  # A partial log could contradict the missing statements.
            return False
        identity = (
            crypto_identity.resolve_identity(log, final.member_id, recorded.statement_id)
            .with_any_branch()
            .with_recorded_epoch(recorded.epoch)
        )
        try:
            statements.verify_statement(final, self.genesis.coop_id, identity)
        except ProtocolError:
            return False
        return True

    def _reconvene(self, calls: Sequence[SignedStatement], before: CoopState, headers: Sequence[BlockHeader]) -> None:
        """Trust the tellers that result from reconvene calls.

        The calls are judged by the last finalized roster, since no quorum vouches for the blocks in `headers`. Waiting
        periods are not checked: all dates are the callers' own claims.
        """
        block_ids = [before.block_id, *(header.block_id for header in headers)]
        if [header.parent for header in headers] != block_ids[:-1]:
            raise ProtocolError(RejectionReason.WRONG_PARENT, "the unfinalized blocks do not extend the previous step")
        self.recorded_identities = {entry.member_id: entry.identity_id for entry in before.members.values()}
        if any(call.fields["parent"] != block_ids[-1] for call in calls):
            raise ProtocolError(RejectionReason.WRONG_PARENT, "a reconvene call names a different block")
        callers = {call.member_id for call in calls}
        reconvene.check_confirmed(replace(before, block_id=block_ids[-1]), callers, filter(self._is_valid_vote, calls))
        state = reconvene.build_state(before, callers)
        self.teller_epoch = state.teller_epoch
        self.tellers = state.tellers
