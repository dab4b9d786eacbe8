"""Replacement of unresponsive tellers, once a quorum of members has signed a "reconvene call" for it.

A waiting period follows, which each node times with its own clock. The old tellers stop halfway through it, and the new
ones start at its end. The gap prevents a fork as long as messages are delayed by at most a quarter of the period.
Model-checked in `reconvene.pml`. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from dataclasses import dataclass

from coopnode.protocol.governance import block_validation, parameters, statements
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import RECONVENE, SignedStatement
from coopnode.storage import Transaction


@dataclass(frozen=True, slots=True)
class ReconveneQuorum:
    """A quorum of members' signed calls to replace the tellers, all naming the same block."""

    calls: tuple[SignedStatement, ...]
    """The calls that count. Later ones are excluded because nodes could disagree on whether they arrived in time."""
    reached_at_ms: int
    """Local time at which the quorum was reached."""
    wait_ms: int

    @property
    def callers(self) -> frozenset[bytes]:
        """IDs of the members who signed a call to replace the tellers."""
        return frozenset(call.member_id for call in self.calls)

    def must_old_tellers_stop(self, now_ms: int) -> bool:
        """Return whether the tellers being replaced must stop signing: half of the waiting period has passed."""
        return now_ms >= self.reached_at_ms + self.wait_ms // 2

    def can_new_tellers_start(self, now_ms: int) -> bool:
        """Return whether the replacement tellers may start signing: the whole waiting period has passed."""
        return now_ms >= self.reached_at_ms + self.wait_ms


def find_reconvene_quorum(tx: Transaction, state: CoopState) -> ReconveneQuorum | None:
    """Return the calls to replace the tellers after the block of `state`, or None if they are not a quorum."""
    topic = RECONVENE.encode()
    if not tx.gossip_items.get_last_topic_seq(topic):
        return None
    received = [
        (item.received_ms, statements.decode_statement(item.data)) for item in tx.gossip_items.list_by_topic(topic)
    ]
    calls = [
        entry
        for entry in received
        if entry[1].fields["parent"] == state.block_id and state.is_active(entry[1].member_id)
    ]
    needed = block_validation.reconvene_quorum_size(len(state.active))
    if len(calls) < needed:
        return None
    reached_at_ms = sorted(received_ms for received_ms, _ in calls)[needed - 1]
    wait_ms = parameters.get_int_parameter(state.policy, "reconvene_ms")
    cutoff_ms = sorted(call.fields["updated_at_ms"] for _, call in calls)[needed - 1] + wait_ms // 2
    return ReconveneQuorum(
        tuple(call for _, call in calls if call.fields["updated_at_ms"] <= cutoff_ms), reached_at_ms, wait_ms
    )
