"""The protocol violation scenario: adversaries break one rule each, and honest nodes must react.

Four honest nodes form a full mesh. Eight more members are offline, and adversaries connect with their keys. The
scenario returns the expectations that failed. Adversaries use the session code under test, so they send raw bytes for
anything that it would not do.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

from msgspec.structs import replace

from benchmarks.simulator import metrics
from benchmarks.simulator.cluster import NodeFactory, SimulatedCluster
from benchmarks.simulator.coop import START_TIME_MS, SimulatedMember
from benchmarks.simulator.metrics import SimulationMetrics
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import InvalidSimulationError, SimulationParameters
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_ITEMS
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import StatusMessage, WireMessage
from coopnode.protocol.p2p.session import LocalPeer
from tests.simulator.violations.adversary import AdversaryPeer

HONEST_NODES = 4
ADVERSARY_MEMBERS = 8
CONNECT_WAIT_S = 2.5
"""Upper bound for a dial and handshake."""


class OfflineNode(SimulatedNode):
    """A member whose node never starts, so that adversaries can use its identity."""

    is_honest = False

    def start(self) -> None:
        """Stay offline."""


@dataclass(slots=True)
class ViolationHarness:
    """The cluster, helpers and results shared by all violation checks."""

    cluster: SimulatedCluster
    failures: list[str] = field(default_factory=list)
    expectation_count: int = 0
    member_index: int = 0
    _faults_before: Counter[str] = field(default_factory=Counter)
    """Session close counts by reason, taken before the last adversary connected."""

    @property
    def target(self) -> SimulatedNode:
        """The node that adversaries connect to."""
        return self.cluster.nodes[0]

    @property
    def other_nodes(self) -> list[SimulatedNode]:
        """The other honest nodes, which receive whatever the target relays."""
        return self.cluster.nodes[1:HONEST_NODES]

    def expect(self, condition: bool, message: str) -> None:
        """Record *message* as a failure unless *condition* holds."""
        self.expectation_count += 1
        if not condition:
            self.failures.append(message)

    def run_for(self, seconds: float) -> None:
        """Advance virtual time."""
        self.cluster.run_for(seconds)

    def next_member(self) -> SimulatedMember:
        """Return the next member whose identity an adversary can use."""
        self.member_index += 1
        return self.cluster.coop.members[HONEST_NODES + self.member_index % ADVERSARY_MEMBERS]

    def get_current_rev(self, ahead_ms: int = 0) -> int:
        """Return a revision for the current time plus *ahead_ms*."""
        return (START_TIME_MS + ahead_ms) * 1_000 + self.cluster.scheduler.now_us

    def sign_head(
        self, member: SimulatedMember, rev: int, content: str, *, seed: bytes | None = None, epoch: int = 1
    ) -> SignedHead:
        """Return a head of *member*, signed with its key or with *seed*."""
        coop = self.cluster.coop
        return coop.cache.decode_head(coop.sign_head(member, rev, content.encode(), seed=seed, epoch=epoch))

    def has_head(self, node: SimulatedNode, head: SignedHead) -> bool:
        """Return whether a node stores exactly this head."""
        return node.tx.gossip_items.contains(head.head_id)

    def all_have_head(self, head: SignedHead) -> bool:
        """Return whether all honest nodes store the head."""
        return all(self.has_head(node, head) for node in (self.target, *self.other_nodes))

    def any_has_head(self, head: SignedHead) -> bool:
        """Return whether any honest node stores the head."""
        return any(self.has_head(node, head) for node in (self.target, *self.other_nodes))

    def create_outsider(self, number: int) -> SimulatedMember:
        """Return a non-member whose key matches no identity."""
        identity = self.cluster.coop.create_outsider_identity(b"%d" % number)
        return SimulatedMember(0, self.cluster.coop.derive_bytes("outsider key"), identity, bytes(8))

    def build_local_peer(self, member: SimulatedMember, **overrides: object) -> LocalPeer:
        """Return the session credentials of *member*, with some fields overridden."""
        instance = self.cluster.coop.derive_bytes("adversary", self.member_index, self.expectation_count)[:8]
        valid = LocalPeer(self.cluster.coop.coop_id, member.identity, member.seed, instance)
        return replace(valid, **overrides)  # invalid overrides fail when they are used

    def connect(
        self,
        member: SimulatedMember,
        local_peer: LocalPeer | None,
        on_message: Callable[[AdversaryPeer, WireMessage], None] | None = None,
    ) -> AdversaryPeer:
        """Connect an adversary to the target. Without *local_peer* it has no session.

        *on_message* is called for each message it receives.
        """
        cluster = self.cluster
        self._faults_before = cluster.recorder.byzantine_faults.copy()
        state = cluster.coop.view.state
        status = StatusMessage(state.slot, state.block_id, cluster.coop.derive_bytes("adversary store")[:8], [])
        adversary = AdversaryPeer(member.number, cluster.network, local_peer, status)
        if on_message is not None:
            adversary.on_message = on_message
        cluster.network.dial(adversary, self.target.number, lambda _number: None)
        self.run_for(CONNECT_WAIT_S)
        return adversary

    def connect_as_member(self, member: SimulatedMember | None = None) -> AdversaryPeer:
        """Connect an adversary that completes a valid handshake."""
        member = self.next_member() if member is None else member
        adversary = self.connect(member, self.build_local_peer(member))
        self.expect(adversary.is_admitted, "A member with a valid handshake must be admitted.")
        return adversary

    def disconnect(self, adversary: AdversaryPeer) -> None:
        """Disconnect an adversary and let the target notice."""
        adversary.disconnect()
        self.run_for(1)

    def expect_rejection(self, adversary: AdversaryPeer, reason: RejectionReason, message: str) -> None:
        """Expect that the target closed the session for *reason*, then disconnect."""
        # Use the recorder: a connection reset may have kept the close message from reaching the adversary.
        self.expect(
            adversary.is_disconnected
            and self.cluster.recorder.byzantine_faults[reason.value] > self._faults_before[reason.value],
            message,
        )
        self.disconnect(adversary)

    def get_identity(self, node: SimulatedNode, member: SimulatedMember) -> MemberIdentity:
        """Return a member's identity as a node knows it."""
        assert node.ingest.coop is not None
        identity = node.ingest.coop.get_identity(member.member_id)
        assert identity is not None
        return identity

    def get_slot_item(self, node: SimulatedNode, kind: ItemKind, slot: bytes) -> bytes | None:
        """Return the item that a node stores in a slot."""
        data: bytes | None = node.tx.gossip_items.get_by_slot(kind, slot)
        return data


ViolationCheck = Callable[[ViolationHarness], None]


def run_violation_checks(
    params: SimulationParameters, checks: tuple[ViolationCheck, ...]
) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Run the violation checks in order."""
    if params.nodes != HONEST_NODES + ADVERSARY_MEMBERS:
        raise InvalidSimulationError(
            f"This scenario requires a full mesh of exactly {HONEST_NODES + ADVERSARY_MEMBERS} nodes."
        )

    def get_node_factory(number: int) -> NodeFactory:
        return SimulatedNode if number < HONEST_NODES else OfflineNode

    cluster = SimulatedCluster(params, get_node_factory)
    harness = ViolationHarness(cluster)
    cluster.start(cluster.nodes[:HONEST_NODES])
    for check in checks:
        check(harness)
    cluster.run_until(lambda: cluster.count_frontiers() == 1, 180)
    return cluster, {
        "connections": metrics.collect_connection_metrics(cluster),
        "health": metrics.collect_health_metrics(cluster),
        # A queue has one entry per slot, and adversaries publish more items than fit in one response.
        "bounds": {"min_connections": HONEST_NODES - 1, "longest_queue": 2 * MAX_ITEMS},
        "scenario_metrics": {"check_count": harness.expectation_count, "failed_checks": harness.failures},
    }
