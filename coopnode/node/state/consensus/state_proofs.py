"""Build proofs of the co-op's state (such as members and policy) for clients that know only the co-op ID.

A block is trusted if the tellers signed it, but the tellers change over time. A proof therefore starts with a series of
steps, called a path, that leads from the founding tellers to the current ones. To keep proofs small, the shortest known
path is stored for each period with one set of tellers (a teller epoch). See protocol/spec/core.md §5.

A short path skips epochs, so it relies on former tellers. A client that follows the roster refuses that, and asks for
the *handovers* since its last block instead: one step for each change of the tellers or of their keys.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise

from msgspec import structs

from coopnode.node.state.local_coop_state import LocalCoopView, coop_from_genesis
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.blocks import TellerTermRow
from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, IdentityStatement
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import InternalError, ProtocolError
from coopnode.protocol.governance import block_validation, blocks, state, state_proofs, visibility
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX, TELLERS_KEY, StateProofStep, StateProofVerifier
from coopnode.protocol.limits import MAX_MESSAGE_BYTES

EpochPaths = Mapping[int, TellerTermRow]


def build_state_proof(tx: Transaction, coop: LocalCoopView, keys: Sequence[bytes]) -> bytes:
    """Return a proof of the presence or absence of `keys` in the co-op state after the latest block.

    Raises InternalError for the key of a members-only entry.
    """
    if not all(map(visibility.is_public_key, keys)):
        raise InternalError("a state proof must not disclose a members-only entry")
    if coop.preview_slot:
        coop = coop_from_genesis(coop.genesis)
    paths = _load_epoch_paths(tx, coop)
    state = coop.state
    if state.teller_epoch not in paths:
        raise InternalError("the current tellers cannot be derived from earlier blocks")
    steps = _collect_steps(paths, paths[state.teller_epoch])
    if steps and steps[-1].certificate.blocks[0].block_id == state.block_id:
        steps[-1] = structs.replace(steps[-1], entries=(*steps[-1].entries, *state_proofs.prove_entries(state, keys)))
    elif state.slot:
        anchor, final_steps = _find_shortest_path(coop, paths, state, _load_certificate(tx, state), keys)
        steps = [*_collect_steps(paths, anchor), *final_steps]
    return _encode_proof(coop, steps, keys)


def _encode_proof(coop: LocalCoopView, steps: Sequence[StateProofStep], keys: Sequence[bytes]) -> bytes:
    signers = {item.member_id for step in steps for item in (*step.certificate.finals, *step.certificate.calls)}
    # The verifier may also need to check objects signed by the members being proved.
    signers.update(coop.identities.keys() & {key.removeprefix(MEMBER_PREFIX) for key in keys})
    genesis_ids = {statement.statement_id for founder in coop.genesis.founders for statement in founder.log}
    log = {
        statement.statement_id: statement
        for member_id in sorted(signers)
        for statement in _get_identity_statements(coop, member_id)
    }
    extra_statements = [
        statement.signed.to_bytes() for statement_id, statement in log.items() if statement_id not in genesis_ids
    ]
    return state_proofs.encode_state_proof(coop.genesis.bundle, extra_statements, steps)


def build_roster_proof(tx: Transaction, coop: LocalCoopView, checkpoint_slot: int = 0) -> bytes:
    """Return a proof of the entire public state after the latest block, for a node that executes no blocks.

    It starts at the block of `checkpoint_slot`, which the client already trusts. Slot 0 is the genesis.
    """
    if checkpoint_slot:
        state_proof = _encode_proof(coop, _list_steps_after(tx, coop.state, checkpoint_slot), ())
    else:
        state_proof = build_state_proof(tx, coop, ())
    log = {
        statement.statement_id: statement.signed.to_bytes()
        for member_id in coop.state.members
        for statement in _get_identity_statements(coop, member_id)
    }
    return state_proofs.encode_roster_proof(state_proof, coop.state, log.values())


def _list_steps_after(tx: Transaction, state: CoopState, slot: int) -> list[StateProofStep]:
    """Return the handovers after `slot`, and a step for the latest block."""
    steps = {state.slot: StateProofStep(_load_certificate(tx, state))}
    size = 0
    # Newest first, so that of two steps for one block, the one that introduces its tellers wins.
    for epoch in sorted({0, *tx.blocks.get_terms()}, reverse=True):
        data = _load_handovers(tx, epoch)
        size += len(data)
        if size > MAX_MESSAGE_BYTES or min(steps) <= slot:
            break
        steps |= {step.certificate.blocks[0].slot: step for step in reversed(_decode_steps(data))}
    return [steps[step_slot] for step_slot in sorted(steps) if step_slot > slot]


def _load_handovers(tx: Transaction, epoch: int) -> bytes:
    return tx.meta.get(f"handovers/{epoch}") or _encode_steps([])


def _store_handover(tx: Transaction, before: CoopState, steps: Sequence[StateProofStep]) -> None:
    """Store the steps that lead on from the tellers of `before`."""
    stored = _decode_steps(_load_handovers(tx, before.teller_epoch))
    tx.meta.set(f"handovers/{before.teller_epoch}", _encode_steps([*stored, *steps]))


def _prove_tellers(state: CoopState) -> tuple[state_proofs.StateEntryProof, ...]:
    return state_proofs.prove_entries(state, (TELLERS_KEY, *(MEMBER_PREFIX + teller for teller in state.tellers)))


def update_epoch_path(tx: Transaction, before: CoopState, coop: LocalCoopView) -> None:
    """Store the proof of who the current tellers are, if none is stored yet or this one is shorter.

    Call after appending the latest block. `before` is the co-op state that preceded it.
    """
    state = coop.state
    data = tx.blocks.get_by_slot(coop.state.slot)
    assert data is not None
    full_certificate = blocks.decode_certificate(data)
    is_new_epoch = before.teller_epoch != state.teller_epoch
    if is_new_epoch or not before.slot:
        tx.meta.set(f"handovers/{state.teller_epoch}", None)  # A chain that was replaced may have left some.
    if full_certificate.calls:
        _store_reconvened_path(tx, before, coop, full_certificate)
        return
    certificate = _load_certificate(tx, state)
    if before.slot and (is_new_epoch or _has_key_replaced_by_vote(before, coop)):
        _store_handover(tx, before, [StateProofStep(certificate, _prove_tellers(state))])
    if before.slot and is_new_epoch:
        # These finalize votes also prove the parent block, which may give a shorter path to the parent's tellers.
        parent = _load_certificate(tx, before).blocks[0]
        _store_if_shorter(
            tx, coop, before, FinalityCertificate((parent, *full_certificate.blocks), full_certificate.finals)
        )
    paths = _load_epoch_paths(tx, coop)
    stored = paths.get(state.teller_epoch)
    if stored is not None and _has_key_replaced_by_vote(before, coop):
        # The stored path ends before this key change, without which later signatures would not verify.
        step = _build_step(certificate, state, _replay_path(coop, paths, stored), ())
        _store_path(tx, state, paths[stored.base_epoch], [*_decode_steps(stored.proof_steps), step])
    else:
        _store_if_shorter(tx, coop, state, certificate)


def _store_reconvened_path(
    tx: Transaction, before: CoopState, coop: LocalCoopView, certificate: FinalityCertificate
) -> None:
    """Store the proof of the tellers that the members' calls in `certificate` appointed. Raises InternalError."""
    state = coop.state
    paths = _load_epoch_paths(tx, coop)
    anchor, steps = (
        _find_shortest_path(coop, paths, before, _load_certificate(tx, before), ()) if before.slot else (paths[0], [])
    )
    steps.append(
        StateProofStep(
            replace(_load_certificate(tx, state), calls=certificate.calls),
            _prove_tellers(state),
            visibility.redact_state(before) if before.slot else (),
            certificate.blocks[: block_validation.find_reconvene_index(certificate)],
        )
    )
    verifier = _replay_path(coop, paths, anchor)
    try:
        for step in steps:
            verifier.apply_step(step)
    except ProtocolError as error:
        raise InternalError(f"the reconvene calls do not suffice for the last finalized roster: {error}") from error
    _store_path(tx, state, anchor, steps)
    _store_handover(tx, before, steps)


def _store_if_shorter(tx: Transaction, coop: LocalCoopView, state: CoopState, certificate: FinalityCertificate) -> None:
    """Store a proof of who the tellers in `state` are, unless the stored proof is already as short."""
    paths = _load_epoch_paths(tx, coop)
    stored = paths.get(state.teller_epoch)
    min_size = len(_encode_steps([StateProofStep(certificate)]))
    if stored is not None and all(
        path.proof_size + min_size >= stored.proof_size for path in _find_anchors(paths, certificate, state)
    ):
        return
    anchor, steps = _find_shortest_path(coop, paths, state, certificate, ())
    if stored is None or anchor.proof_size + len(_encode_steps(steps)) < stored.proof_size:
        _store_path(tx, state, anchor, steps)


def _find_shortest_path(
    coop: LocalCoopView,
    paths: EpochPaths,
    state: CoopState,
    certificate: FinalityCertificate,
    keys: Iterable[bytes],
) -> tuple[TellerTermRow, list[StateProofStep]]:
    """Find the shortest proof of `keys` in the co-op `state`.

    Returns the already proven set of tellers that the proof builds on, and the one step to add to it.
    """
    for anchor in _find_anchors(paths, certificate, state):
        verifier = _replay_path(coop, paths, anchor)
        step = _build_step(certificate, state, verifier, keys)
        try:
            verifier.apply_step(step)
        except ProtocolError:  # A signer's key has since been replaced by vote.
            continue
        return anchor, [step]
    raise InternalError("the tellers of this block cannot be derived from earlier blocks")


def _find_anchors(paths: EpochPaths, certificate: FinalityCertificate, state: CoopState) -> list[TellerTermRow]:
    """Return the already proven sets of tellers of which a quorum signed `certificate`, shortest proof first."""
    signing_epoch = certificate.blocks[-1].teller_epoch
    signers = {final.member_id for final in certificate.finals}
    anchors = []
    for path in paths.values():
        tellers = _split_member_ids(path.tellers)
        is_provable = signing_epoch in (path.teller_epoch, state.teller_epoch)
        if is_provable and len(signers & tellers) >= quorum_size(len(tellers)):
            anchors.append(path)
    return sorted(anchors, key=lambda candidate: (candidate.proof_size, candidate.teller_epoch))


def _build_step(
    certificate: FinalityCertificate, state: CoopState, verifier: StateProofVerifier, keys: Iterable[bytes]
) -> StateProofStep:
    """Return a proof step for `keys` in the co-op `state`. It also proves any teller changes new to `verifier`."""
    proof_keys = [*keys]
    if verifier.teller_epoch != state.teller_epoch:
        proof_keys.append(TELLERS_KEY)
    for teller in state.tellers:
        if verifier.recorded_identities.get(teller) != state.members[teller].identity_id:
            proof_keys.append(MEMBER_PREFIX + teller)
    return StateProofStep(certificate, state_proofs.prove_entries(state, dict.fromkeys(proof_keys)))


def _load_certificate(tx: Transaction, state: CoopState) -> FinalityCertificate:
    """Return the block that produced `state`, with the later blocks and signatures that finalized it."""
    data = tx.blocks.get_by_slot(state.slot)
    assert data is not None
    certificate = blocks.decode_certificate(data)
    index = next(index for index, block in enumerate(certificate.blocks) if block.block_id == state.block_id)
    return FinalityCertificate(certificate.blocks[index:], certificate.finals)


def _has_key_replaced_by_vote(before: CoopState, coop: LocalCoopView) -> bool:
    """Return whether the latest block replaced a teller's key by vote rather than by a signed key rotation."""
    for member_id in coop.state.tellers:
        identity_id = coop.state.members[member_id].identity_id
        if member_id not in before.members or before.members[member_id].identity_id == identity_id:
            continue
        for earlier, later in pairwise(coop.identities[member_id].log):
            if later.statement_id == identity_id and not _is_authorized_successor(later, earlier):
                return True
    return False


def _is_authorized_successor(later: IdentityStatement, earlier: IdentityStatement) -> bool:
    try:
        identity.get_signer_priority(later, earlier)
    except ProtocolError:
        return False
    return True


def _load_epoch_paths(tx: Transaction, coop: LocalCoopView) -> dict[int, TellerTermRow]:
    """Return the stored proof of each set of tellers that the co-op has had, by number (0 is the founding set)."""
    tellers = state.create_genesis_state(coop.genesis).tellers
    return {0: TellerTermRow(0, 0, 0, b"".join(tellers), _encode_steps([]))} | tx.blocks.get_terms()


def _collect_steps(paths: EpochPaths, anchor: TellerTermRow) -> list[StateProofStep]:
    """Return all proof steps from the co-op's founding to the set of tellers in `anchor`."""
    steps = _decode_steps(anchor.proof_steps)
    while anchor.base_epoch != anchor.teller_epoch:
        anchor = paths[anchor.base_epoch]
        steps = [*_decode_steps(anchor.proof_steps), *steps]
    return steps


def _replay_path(coop: LocalCoopView, paths: EpochPaths, anchor: TellerTermRow) -> StateProofVerifier:
    """Return a verifier that has checked all proof steps up to the set of tellers in `anchor`."""
    verifier = StateProofVerifier(
        coop.genesis,
        {member_id: _get_identity_statements(coop, member_id) for member_id in coop.identities},
    )
    for step in _collect_steps(paths, anchor):
        verifier.apply_step(step)
    return verifier


def _get_identity_statements(coop: LocalCoopView, member_id: bytes) -> list[IdentityStatement]:
    """Return a member's signed key changes, even overruled ones, since those keys may have signed blocks."""
    return [*coop.identities[member_id].log, *coop.identities[member_id].branches]


def _store_path(tx: Transaction, state: CoopState, anchor: TellerTermRow, steps: Sequence[StateProofStep]) -> None:
    packed = _encode_steps(steps)
    size = len(packed) + (0 if anchor.teller_epoch == state.teller_epoch else anchor.proof_size)
    path = TellerTermRow(state.teller_epoch, anchor.teller_epoch, size, b"".join(state.tellers), packed)
    tx.blocks.save_term(path)


def _encode_steps(steps: Sequence[StateProofStep]) -> bytes:
    return encode(state_proofs.steps_to_rows(steps))


def _decode_steps(data: bytes) -> list[StateProofStep]:
    return state_proofs.parse_steps(decode(data, MAX_MESSAGE_BYTES))


def _split_member_ids(joined: bytes) -> frozenset[bytes]:
    return frozenset(joined[offset : offset + MEMBER_ID_BYTES] for offset in range(0, len(joined), MEMBER_ID_BYTES))
