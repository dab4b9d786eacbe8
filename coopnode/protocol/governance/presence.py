"""Readiness and silence: which members' nodes are known to run. See protocol/spec/consensus.md §9.9.

A member is a teller candidate once a block records their `ready` statement. Nodes gossip heartbeats, which no block
records. After a long silence, a `silent` action takes the readiness away, and later the vote. Each teller compares
that action with the heartbeats that it holds itself, so a leader cannot evict anybody by withholding theirs.
"""

from __future__ import annotations

from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.state import ACTIVE, DORMANT, NEWCOMER, CoopState, MemberEntry

HEARTBEATS_PER_PERIOD = 4


def get_silence_ms(state: CoopState, *, is_dormant: bool) -> int:
    """Return how long a member must be silent to become dormant, or else to lose their readiness."""
    period_ms = parameters.get_int_parameter(state.policy, "teller_silence_ms")
    return max(period_ms, parameters.get_int_parameter(state.policy, "member_silence_ms")) if is_dormant else period_ms


def get_heartbeat_interval_ms(state: CoopState) -> int:
    """Return how often a node signs a heartbeat."""
    return get_silence_ms(state, is_dormant=False) // HEARTBEATS_PER_PERIOD


def get_recorded_presence_ms(entry: MemberEntry) -> int:
    """Return the latest time at which the chain itself shows a sign of life from the member."""
    return entry.since_ms if entry.ready_ms is None else entry.ready_ms


def can_be_silenced(entry: MemberEntry, *, is_dormant: bool) -> bool:
    """Return whether the member has a vote to lose, or else a readiness."""
    return entry.is_active if is_dormant else entry.ready_ms is not None


def can_become_ready(entry: MemberEntry, state: CoopState) -> bool:
    """Return whether a `ready` statement by the member would take effect.

    It also reactivates a dormant member, unless they have stopped voting: a running node does not show that its
    operator takes part.
    """
    if state.rules_version > 1 and state.get_supported_version(entry.member_id) < state.rules_version:
        return False
    if entry.status == DORMANT:
        limit_ms = parameters.get_int_parameter(state.policy, "dormant_ms")
        return not (entry.absent_since_ms and 0 < limit_ms <= state.time_ms - entry.absent_since_ms)
    return entry.status in (ACTIVE, NEWCOMER) and entry.ready_ms is None
