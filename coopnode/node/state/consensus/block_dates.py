"""Defenses against wrong clocks: postponing final blocks with doubtful dates, and discarding our own.

Every waiting period is measured in block time, so tellers who control the date could skip them all. See
protocol/spec/consensus.md §10.3.
"""

from __future__ import annotations

import msgspec
from msgspec import Struct, structs

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.state.consensus.teller_replacement import CONFIRMED_CALLS_KEY, STOPPED_AT_KEY
from coopnode.node.state.ingest.pipeline import get_object_id
from coopnode.node.state.ingest.statement_rules import CONSENSUS_KINDS, ValidationContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.gossip_items import StoredItem
from coopnode.protocol.governance import blocks, statements
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.reconvene import get_rule
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS, MAX_CLOCK_SKEW_MS
from coopnode.protocol.p2p.items import ItemKind

# Keys in `meta`. The last two hold the ID of the final block to which they apply.
_POSTPONED_KEY = "postponed_block"
_DISTRUSTED_KEY = "distrusted_reconvening"
_ACCEPTED_KEY = "accepted_reconvening"


class PostponedBlock(Struct, frozen=True):
    """A valid final block that this node has not applied."""

    time_ms: int
    signers: list[bytes]
    needs_consent: bool
    """Whether members reconvened without us and seem to have skipped the wait. Time alone does not fix that."""


def get_postponed(tx: Transaction) -> PostponedBlock | None:
    """Return the block at which this node has stopped following the chain, if any."""
    data = tx.meta.get(_POSTPONED_KEY)
    return None if data is None else msgspec.msgpack.decode(data, type=PostponedBlock)


def postpone_if_doubtful(validation: ValidationContext, certificate: FinalityCertificate, own_id: bytes) -> bool:
    """Return whether a verified certificate must not be applied now, and record that for the operator."""
    meta = validation.tx.meta
    time_ms = certificate.blocks[-1].time_ms
    block_id = validation.state.block_id
    callers = {call.member_id for call in certificate.calls}
    needs_consent = (
        bool(callers)
        and own_id in validation.state.members.teller_candidates - callers
        and meta.get(_ACCEPTED_KEY) != block_id
        and (
            meta.get(_DISTRUSTED_KEY) == block_id
            or time_ms > validation.now_ms + MAX_BLOCK_AGE_MS
            or any(_is_backdated(validation, call) for call in certificate.calls)
        )
    )
    if needs_consent:
        meta.set(_DISTRUSTED_KEY, block_id)
    is_postponed = needs_consent or time_ms > validation.now_ms + MAX_CLOCK_SKEW_MS
    block = PostponedBlock(time_ms, [final.member_id for final in certificate.finals], needs_consent)
    meta.set(_POSTPONED_KEY, msgspec.msgpack.encode(block) if is_postponed else None)
    return is_postponed


def _is_backdated(validation: ValidationContext, call: SignedStatement) -> bool:
    """Return whether we heard from a caller well after the date of their call, but before the call arrived."""

    def find(kind: str, *subject: bytes) -> StoredItem | None:
        data = items.get_by_slot(ItemKind.STATEMENT, statements.compute_slot(kind, call.member_id, *subject))
        return None if data is None else items.get_by_id(get_object_id(data))

    items = validation.tx.gossip_items
    heartbeat = find(statements.HEARTBEAT)
    stored_call = find(statements.RECONVENE, b"")
    waited_ms = 0 if stored_call is None else validation.now_ms - stored_call.received_ms
    return (
        heartbeat is not None
        and heartbeat.received_ms > call.fields["updated_at_ms"] + MAX_BLOCK_AGE_MS
        and waited_ms < get_rule(validation.state).wait_ms // 2
    )


def release_postponed(tx: Transaction, now_ms: int) -> bool:
    """Return True once if the postponed block's time has come. The caller fetches it again."""
    block = get_postponed(tx)
    if block is None or block.needs_consent or block.time_ms > now_ms + MAX_CLOCK_SKEW_MS:
        return False
    tx.meta.set(_POSTPONED_KEY, None)
    return True


def accept_reconvening(tx: Transaction, state: CoopState) -> None:
    """Consent to the postponed reconvening. It still waits for its date. Raises NodeError if there is none."""
    block = get_postponed(tx)
    if block is None or not block.needs_consent:
        raise NodeError("No reconvening is waiting for your consent.")
    tx.meta.set(_ACCEPTED_KEY, state.block_id)
    tx.meta.set(_POSTPONED_KEY, msgspec.msgpack.encode(structs.replace(block, needs_consent=False)))


def discard_future(tx: Transaction, now_ms: int) -> bool:
    """Delete the blocks and statements dated more than a day ahead, and return whether there were any.

    The caller must reload the co-op's state.
    """
    limit_ms = now_ms + MAX_BLOCK_AGE_MS
    is_changed = False
    for data in tx.blocks.list_after(0, 1_000_000):
        chain = blocks.decode_certificate(data).blocks
        if chain[-1].time_ms > limit_ms:
            is_changed = True
            tx.blocks.truncate_after(chain[0].slot - 1)
            break
    for item in tx.gossip_items.list_by_kind(ItemKind.STATEMENT):
        statement = statements.decode_statement(item.data)
        is_future = max(statement.revision // 1_000, statement.fields.get("time_ms", 0)) > limit_ms
        # Peers store skip votes whatever their date, so we must not contradict ours.
        if is_future and statement.kind not in (statements.SKIP, statements.CONTACT):
            tx.gossip_items.delete(item.item_id)
            is_changed |= statement.kind in CONSENSUS_KINDS
    for key in (STOPPED_AT_KEY, CONFIRMED_CALLS_KEY, _POSTPONED_KEY):
        tx.meta.set(key, None)
    tx.peers.clear_cursors()  # peers still hold what the discarded blocks pruned
    return is_changed


def describe_future_chain(chain_ms: int, now_ms: int) -> Message:
    """Explain that this node's own latest block is dated ahead of its clock."""
    if chain_ms <= now_ms + MAX_BLOCK_AGE_MS:
        return Message(
            "The latest minutes are dated {time:datetime}, ahead of this computer's clock. If the clock is wrong, "
            "correct it. Otherwise decisions resume by themselves at that time.",
            time=chain_ms,
        )
    return Message(
        "The latest minutes are dated {time:datetime}, but this computer's clock shows {now:datetime}, so nothing can "
        "be decided. If the clock is wrong, correct it. If it was ahead when they were made, discard them with "
        "`coopnode recover`.",
        time=chain_ms,
        now=now_ms,
    )
