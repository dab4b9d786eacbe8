"""First phase of a run: partitions, message loss, equivocation, crashes, restores and erratic timers."""

from __future__ import annotations

from tests.faults.consensus.cluster import ConsensusCluster
from tests.faults.consensus.member import DiskSnapshot, HonestMember

STEP_MS = 100


def run_fault_phase(cluster: ConsensusCluster) -> None:
    """Run a few rounds, each with a new partition. Raises InvariantViolationError."""
    snapshots: list[tuple[HonestMember, DiskSnapshot]] = []
    for round_number in range(cluster.rng.randrange(2, 6)):
        cluster.add_work()
        if round_number:
            _crash_members(cluster, snapshots)
        snapshots += [(member, member.take_snapshot()) for member in cluster.members]
        _exchange_messages(cluster, _partition_network(cluster))


def _exchange_messages(cluster: ConsensusCluster, groups: list[list[HonestMember]]) -> None:
    """Deliver random subsets of honest and adversarial messages, and fire timers at random."""
    rng = cluster.rng
    random = rng.random
    members = cluster.members
    oracle = cluster.oracle
    adversary = cluster.adversary
    full_sync_rate = 1 if cluster.config.is_split else random()
    timeout_rate = 0.1 * random()
    adversary_rate = 0.2 + 0.4 * random()
    poll_rate = 0 if oracle.poll is None else 0.2 * random()
    for _ in range(int((4 + 8 * random()) * len(members))):
        oracle.now_ms += STEP_MS
        member = members[int(random() * len(members))]
        if adversary is not None and random() < adversary_rate:
            is_new = adversary.deliver(member)
        else:
            group = groups[member.number]
            source = group[int(random() * len(group))]
            if member.awaited_tellers or random() < full_sync_rate:
                is_new = member.sync_from(source)
            else:
                subset = source.statements & rng.getrandbits(len(oracle.statements) + 1)
                poll_items = source.poll_items & rng.getrandbits(32)
                is_new = member.receive(subset, source.work_items, min(source.height, member.height + 1), poll_items)
        if poll_rate and random() < poll_rate:
            is_new = cluster.step_poll(member) or is_new
        member.timer_ms += STEP_MS
        if random() < timeout_rate:
            member.timer_ms = max(member.timer_ms, member.agreement.next_deadline() or 0)
            is_new = True
        if is_new:
            cluster.step_member(member)


def _partition_network(cluster: ConsensusCluster) -> list[list[HonestMember]]:
    """Return the members that each member can reach, indexed by member number."""
    random = cluster.rng.random
    groups = [cluster.members] * len(cluster.numbers)
    is_split = cluster.config.is_split
    if is_split or random() < 0.6:
        halves: tuple[list[HonestMember], list[HonestMember]] = ([], [])
        for member in cluster.members:
            half = halves[cluster.sides[member.number] if is_split else random() < 0.5]
            half.append(member)
            groups[member.number] = half
        if cluster.oracle.trace is not None:
            description = " | ".join(" ".join(str(member.number) for member in half) for half in halves)
            cluster.oracle.log(f"network partition: {description}")
    return groups


def _crash_members(cluster: ConsensusCluster, snapshots: list[tuple[HonestMember, DiskSnapshot]]) -> None:
    """Crash some members, and possibly restore one from an old snapshot."""
    rng = cluster.rng
    oracle = cluster.oracle
    for member in cluster.members:
        if rng.random() < 0.25:
            if oracle.trace is not None:
                oracle.log(f"{member.name.decode()} crashes")
            member.crash(rng.getrandbits(len(oracle.statements) + 1) if rng.random() < 0.7 else 0)
    if cluster.has_restores and rng.random() < 0.5:
        member, snapshot = snapshots[int(rng.random() * len(snapshots))]
        if _can_restore(cluster, member):
            if oracle.trace is not None:
                oracle.log(f"{member.name.decode()} is restored from an old snapshot")
            member.restore(snapshot)


def _can_restore(cluster: ConsensusCluster, member: HonestMember) -> bool:
    """Return whether a restore is tolerated: with up to three tellers, one must keep its state."""
    intact = [other.number for other in cluster.members if other is not member and not other.return_work]
    epochs = cluster.oracle.epochs[min(other.epoch for other in cluster.members) :]
    return all(len(epoch.tellers) > 3 or any(number in epoch.tellers for number in intact) for epoch in epochs)
