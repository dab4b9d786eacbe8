"""Which sellers are away: their nodes have given no sign of life for days, so an order would go unanswered.

The evidence is the heartbeats that every running node gossips. Each site judges by those that have reached it, because
an order placed there takes the same way. See protocol/spec/catalog.md, section 3.1.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from weakref import WeakKeyDictionary

from msgspec import Struct

from coopnode.node.p2p import peer_clocks
from coopnode.node.p2p.cut_off import GRACE_PERIOD_MS
from coopnode.node.state.consensus.heartbeats import LISTENING_SINCE_KEY
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import presence, statements
from coopnode.protocol.governance.state import ASSOCIATE, CoopState, MemberEntry

AWAY_AFTER_MS = 3 * DAY_MS
CLOSED_AFTER_MS = 14 * DAY_MS
MAX_SNAPSHOT_AGE_MS = 60_000
"""Bounds how long a judgment by a wrong clock can last, once the peers have revealed it."""
_HEARTBEAT_TOPIC = statements.HEARTBEAT.encode()


class SellerAbsence(StrEnum):
    """What buyers are told about a seller who will not answer now."""

    AWAY = "away"
    """Orders wait until the seller is back."""
    CLOSED = "closed"
    """The seller has been away for so long that this site takes no orders for them."""
    HOLIDAY = "holiday"
    """The seller has announced that they take no orders. `load_visibility` adds this."""


class _AbsenceSnapshot(Struct, frozen=True):
    """The absences at one moment. While there are none, it holds until `valid_until_ms` whatever arrives."""

    state: CoopState
    heartbeat_seq: int
    heartbeats_ms: Mapping[bytes, int]
    taken_ms: int
    valid_until_ms: int
    absences: Mapping[bytes, SellerAbsence]


_SNAPSHOTS: WeakKeyDictionary[NodeContext, _AbsenceSnapshot] = WeakKeyDictionary()


def load_absences(tx: Transaction, context: NodeContext) -> Mapping[bytes, SellerAbsence]:
    """Return the other members who are away, by ID. Thread-safe. The node must belong to a co-op."""
    now_ms = context.env.now_ms()
    snapshot = _SNAPSHOTS.get(context)
    if (
        snapshot is None
        or snapshot.state is not context.require_state()
        or not snapshot.taken_ms <= now_ms < snapshot.valid_until_ms
        or (snapshot.absences and snapshot.heartbeat_seq != tx.gossip_items.get_last_topic_seq(_HEARTBEAT_TOPIC))
    ):
        snapshot = _SNAPSHOTS[context] = _take_snapshot(tx, context, snapshot, now_ms)
    return snapshot.absences


def list_unheard_members(tx: Transaction, context: NodeContext, since_ms: int) -> list[bytes]:
    """Return the other members of whom this node has no sign of life since a time, although a heartbeat was due."""
    state = context.require_state()
    now_ms = context.env.now_ms()
    limit_ms = min(since_ms, now_ms - presence.get_heartbeat_interval_ms(state) - GRACE_PERIOD_MS)
    heard_ms = _get_heard_ms(state, _take_snapshot(tx, context, _SNAPSHOTS.get(context), now_ms).heartbeats_ms)
    return [member for member, time_ms in heard_ms.items() if time_ms < limit_ms and member != context.member_id]


def _take_snapshot(
    tx: Transaction, context: NodeContext, previous: _AbsenceSnapshot | None, now_ms: int
) -> _AbsenceSnapshot:
    state = context.require_state()
    seq = 0 if previous is None else previous.heartbeat_seq
    heartbeats_ms = {} if previous is None else dict(previous.heartbeats_ms)
    for item in tx.gossip_items.list_by_topic(_HEARTBEAT_TOPIC, after=seq):
        heartbeat = statements.decode_statement(item.data)
        heartbeats_ms[heartbeat.member_id] = min(heartbeat.fields["updated_at_ms"], item.received_ms)
        seq = item.seq
    heard_ms = _get_heard_ms(state, heartbeats_ms)

    # A node that has been off itself has missed the others' heartbeats, and must first catch up. One whose
    # clock is wrong cannot judge at all.
    interval_ms = presence.get_heartbeat_interval_ms(state)
    was_off = now_ms - heard_ms.pop(context.member_id, 0) >= 2 * interval_ms
    if was_off or not context.is_member or peer_clocks.get_comparison(tx).is_outvoted:
        return _AbsenceSnapshot(state, seq, heartbeats_ms, now_ms, now_ms + GRACE_PERIOD_MS, {})
    listening_since_ms = tx.meta.get_int(LISTENING_SINCE_KEY)
    if listening_since_ms <= now_ms < listening_since_ms + GRACE_PERIOD_MS:
        return _AbsenceSnapshot(state, seq, heartbeats_ms, now_ms, listening_since_ms + GRACE_PERIOD_MS, {})

    # A charter can make heartbeats rare, and a running node must never look absent between two of them.
    delay_ms = max(0, interval_ms + DAY_MS - AWAY_AFTER_MS)
    absences: dict[bytes, SellerAbsence] = {}
    valid_until_ms = now_ms + MAX_SNAPSHOT_AGE_MS
    for member_id, time_ms in heard_ms.items():
        for absence, after_ms in ((SellerAbsence.AWAY, AWAY_AFTER_MS), (SellerAbsence.CLOSED, CLOSED_AFTER_MS)):
            begins_ms = time_ms + delay_ms + after_ms
            if begins_ms <= now_ms:
                absences[member_id] = absence
            else:
                valid_until_ms = min(valid_until_ms, begins_ms)
    return _AbsenceSnapshot(state, seq, heartbeats_ms, now_ms, valid_until_ms, absences)


def _get_heard_ms(state: CoopState, heartbeats_ms: Mapping[bytes, int]) -> dict[bytes, int]:
    return {
        member_id: max(heartbeats_ms.get(member_id, 0), presence.get_recorded_presence_ms(state.members[member_id]))
        for member_id in state.current
        if _sends_heartbeats(state.members[member_id], state)
    }


def _sends_heartbeats(entry: MemberEntry, state: CoopState) -> bool:
    """Return whether silence means anything. Nodes left behind send none, nor do associates in release 0.3."""
    supported_version = state.get_supported_version(entry.member_id)
    if supported_version < state.rules_version:
        return False
    return entry.status != ASSOCIATE or supported_version > 1
