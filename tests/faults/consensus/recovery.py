"""Second phase of a run: the network is synchronous and all pending work must be finalized.

Timers advance evenly and every message is delivered within `MAX_DELAY_HOPS` hops. Byzantine tellers may go silent,
continue as before, or be *hasty*: they vote accept at once but never final, while one honest member (a different one
each time) receives a block only after the others have left its slot.
"""

from __future__ import annotations

from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.limits import MAX_SLOT_TIMEOUT_MS
from tests.faults.consensus.cluster import ConsensusCluster
from tests.faults.consensus.member import HonestMember
from tests.faults.consensus.oracle import InvariantViolationError

HOP_MS = 250
MAX_DELAY_HOPS = 3
MAX_CLOSING_HOPS = 8
"""Hops after which every member's clock has passed the poll's closing time."""
MAX_RECOVERY_SLOTS = 12
MAX_RECOVERY_MS = 6 * MAX_SLOT_TIMEOUT_MS
"""Liveness bounds for finalizing all work. The worst case observed is 7 slots and 177 s."""
HALT_TIMEOUT_MS = 2 * MAX_SLOT_TIMEOUT_MS


def run_recovery_phase(cluster: ConsensusCluster) -> int | None:
    """Run until all members have finalized all work, and return the elapsed time in ms.

    Returns None if restored tellers depend on a Byzantine one, or are a quorum themselves. Raises
    InvariantViolationError if an invariant is violated.
    """
    rng = cluster.rng
    oracle = cluster.oracle
    members = cluster.members
    adversary = cluster.adversary
    is_mute = rng.random() < 0.3
    is_hasty = rng.random() < 0.5
    periods = [rng.randint(1, MAX_DELAY_HOPS) for _ in members]
    closings = [rng.randint(1, MAX_CLOSING_HOPS) for _ in members]
    started_ms = oracle.now_ms
    last_slot = _find_most_advanced(cluster).agreement.slot + MAX_RECOVERY_SLOTS
    combined = (0, 0, 0, 0)
    hop = idle_hops = waited = 0
    while True:
        frontrunner = _find_most_advanced(cluster)
        slot = frontrunner.agreement.slot
        before = combined
        combined = _merge_honest_state(cluster)
        block = oracle.chain[-1]
        remaining = combined[1] & ~block.done
        if not remaining and all(member.height == block.height for member in members):
            return oracle.now_ms - started_ms
        elapsed_ms = oracle.now_ms - started_ms
        if (elapsed_ms > HALT_TIMEOUT_MS or slot > last_slot) and not _has_honest_quorum(cluster, frontrunner.epoch):
            return None
        if elapsed_ms > MAX_RECOVERY_MS or slot > last_slot:
            raise InvariantViolationError(
                f"stuck: {remaining.bit_count()} work items remain after {slot - last_slot + MAX_RECOVERY_SLOTS} slots"
            )
        hop += 1
        idle_hops = idle_hops + 1 if combined == before else 0
        # With no messages in flight, skip ahead to the next timeout.
        hop_ms = _get_next_timeout_ms(members) if idle_hops > MAX_DELAY_HOPS and hop > MAX_CLOSING_HOPS else HOP_MS
        oracle.now_ms += hop_ms
        leader = frontrunner.agreement.get_leader(slot)
        delayed = next((candidate for candidate in members if candidate.name != leader), None) if is_hasty else None
        for member, period, closing in zip(members, periods, closings, strict=True):
            member.timer_ms += hop_ms
            is_turn = hop % period == 0
            if member is delayed:
                waited += 1
                is_turn = waited == MAX_DELAY_HOPS or slot > member.agreement.slot
                waited = 0 if is_turn else waited
            is_new = is_turn and member.receive(*combined)
            if hop == closing and member.ballot_box is not None:
                is_new = member.ballot_box.close() or is_new
            for other in members:
                if member.awaited_tellers >> other.number & 1:
                    is_new = member.sync_from(other) or is_new
            if adversary is not None and not is_mute and member is not delayed:
                is_new = adversary.deliver(member, has_finals=not is_hasty) or is_new
            if is_new or member.timer_ms >= (member.agreement.next_deadline() or 0):
                cluster.step_member(member)


def _find_most_advanced(cluster: ConsensusCluster) -> HonestMember:
    return max(cluster.members, key=lambda member: (member.height, member.agreement.slot))


def _merge_honest_state(cluster: ConsensusCluster) -> tuple[int, int, int, int]:
    """Return the union of what the honest members hold."""
    statements = work_items = height = poll_items = 0
    for member in cluster.members:
        statements |= member.statements
        work_items |= member.work_items
        height = max(height, member.height)
        poll_items |= member.poll_items
    return statements, work_items, height, poll_items


def _get_next_timeout_ms(members: list[HonestMember]) -> int:
    deadlines = [(member.agreement.next_deadline(), member.timer_ms) for member in members]
    return max(min((at - now for at, now in deadlines if at is not None), default=MAX_SLOT_TIMEOUT_MS), HOP_MS)


def _has_honest_quorum(cluster: ConsensusCluster, epoch: int) -> bool:
    """Return whether the honest tellers that may vote, or repeat votes, form a quorum."""
    tellers = cluster.oracle.epochs[epoch].tellers
    eligible = sum(1 for member in cluster.members if member.number in tellers and not member.return_work)
    is_all_honest = set(tellers) <= {member.number for member in cluster.members}
    return eligible >= quorum_size(len(tellers)) or (is_all_honest and cluster.oracle.can_repeat_votes(epoch))
