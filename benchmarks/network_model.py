"""Model of broadcast latency over the gossip overlay.

Uses the real peer selection and the simulator's delays. As in Plumtree, the first message builds a shortest-path tree
and later messages follow it. Occasionally a link drops a message, and the receiver requests it after a lazy
announcement.
"""

from __future__ import annotations

from collections.abc import Sequence
from heapq import heappop, heappush
from random import Random

from benchmarks.simulator.network import REGION_LATENCY_FACTORS
from benchmarks.simulator.parameters import SimulationParameters
from coopnode.protocol.limits import LAZY_PUSH_DELAY_MS, MIN_GRAFT_TIMEOUT_MS
from coopnode.protocol.p2p.overlay import OverlayConnection, select_peers_to_dial

GRAFT_PROBABILITY = 1 / 500
"""Chance that a message must be requested; calibrated to the simulator at 50, 500 and 2,000 members."""
PEER_SAMPLE_SIZE = 200
"""Each member picks peers from a random sample of this size, which is unbiased and faster."""


class BroadcastModel:
    """A broadcast tree over members identified by integers."""

    def __init__(self, members: Sequence[int], rng: Random) -> None:
        defaults = SimulationParameters("random")
        self._members = list(members)
        self._rng = rng
        links = self._build_overlay(rng)
        region = {member: rng.randrange(len(REGION_LATENCY_FACTORS)) for member in members}
        delays: dict[int, dict[int, float]] = {member: {} for member in members}
        for member in members:
            for neighbor in sorted(links[member]):
                if neighbor > member:
                    factor = REGION_LATENCY_FACTORS[region[member]][region[neighbor]] * (0.8 + 0.4 * rng.random())
                    # A node stores a message before forwarding it.
                    delays[member][neighbor] = delays[neighbor][member] = (
                        defaults.latency_ms * factor + defaults.commit_ms
                    )
        self._delays = delays
        self.rebuild_tree()

    def rebuild_tree(self) -> None:
        """Rebuild the tree from a random source."""
        self._tree = self._shortest_path_tree(self._rng.choice(self._members))

    def broadcast(self, source: int) -> dict[int, float]:
        """Return the delay in ms until each member receives a message from *source*."""
        random = self._rng.random
        arrival_ms = {source: 0.0}
        stack = [source]
        while stack:
            member = stack.pop()
            for neighbor, delay_ms in self._tree[member].items():
                if neighbor not in arrival_ms:
                    arrival_ms[neighbor] = arrival_ms[member] + delay_ms * (1 + 0.1 * random())
                    if random() < GRAFT_PROBABILITY:
                        arrival_ms[neighbor] += LAZY_PUSH_DELAY_MS + MIN_GRAFT_TIMEOUT_MS + 2 * delay_ms
                    stack.append(neighbor)
        return arrival_ms

    def median_broadcast_ms(self) -> float:
        """Return the median time for a message to reach all members."""
        samples_ms = []
        for _ in range(51):
            self.rebuild_tree()
            samples_ms.append(max(self.broadcast(self._rng.choice(self._members)).values()))
        return sorted(samples_ms)[25]

    def _build_overlay(self, rng: Random) -> dict[int, set[int]]:
        """Connect each member to peers until it has enough."""
        names = {member: member.to_bytes(4, "big") for member in self._members}
        links: dict[int, dict[bytes, OverlayConnection]] = {member: {} for member in self._members}

        def shuffle(ids: Sequence[bytes]) -> list[bytes]:
            return rng.sample(list(ids), len(ids))

        for member in shuffle(list(names.values())):
            own_index = int.from_bytes(member, "big")
            candidates = set(names.values())
            if len(names) > PEER_SAMPLE_SIZE:
                candidates = {
                    member,
                    *links[own_index],
                    *(names[neighbor] for neighbor in rng.sample(self._members, PEER_SAMPLE_SIZE)),
                }
            for peer in select_peers_to_dial(member, candidates, links[own_index], shuffle):
                links[own_index][peer] = OverlayConnection(is_outbound=True)
                links[int.from_bytes(peer, "big")][member] = OverlayConnection(is_outbound=False)
        return {member: {int.from_bytes(peer, "big") for peer in peers} for member, peers in links.items()}

    def _shortest_path_tree(self, source: int) -> dict[int, dict[int, float]]:
        """Return the links over which a message from *source* first reaches each member."""
        tree: dict[int, dict[int, float]] = {member: {} for member in self._members}
        reached: set[int] = set()
        queue = [(0.0, source, source)]
        while queue:
            at_ms, member, parent = heappop(queue)
            if member in reached:
                continue
            reached.add(member)
            if parent != member:
                tree[parent][member] = tree[member][parent] = self._delays[parent][member]
            for neighbor, delay_ms in self._delays[member].items():
                if neighbor not in reached:
                    heappush(queue, (at_ms + delay_ms, neighbor, member))
        return tree
