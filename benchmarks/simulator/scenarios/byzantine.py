"""Byzantine node behaviors, and the scenario in which a fraction of the nodes shows them.

Each Byzantine node is a member with a valid key. Apart from its attack it behaves like an honest node. The attacks
target gossip items, mainly catalog heads (a catalog's signed version and root hash).
"""

from __future__ import annotations

from benchmarks.simulator import metrics as simulator_metrics
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.connection import NEVER_US, SimulatedConnection
from benchmarks.simulator.coop import SimulatedMember
from benchmarks.simulator.gossip_ingest import SimulatedWriter
from benchmarks.simulator.host import SimulationEnvironment
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.node import ControlMessage, SimulatedNode
from benchmarks.simulator.parameters import InvalidSimulationError, SimulationParameters
from benchmarks.simulator.peer_sessions import SimulatedSync
from benchmarks.simulator.scenarios.broadcast import finish_run
from benchmarks.simulator.scheduler import SECOND
from benchmarks.simulator.storage import MemoryTransaction
from coopnode.node.p2p.request_handlers import handle_request
from coopnode.protocol.limits import SHORT_ID_BYTES
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.items import GossipItem

ATTACK_INTERVAL_US = 2 * SECOND
"""Interval between attacks."""


class ByzantineNode(SimulatedNode):
    """Base class of nodes that attack periodically."""

    is_honest = False
    _next_attack_us = NEVER_US

    def start(self) -> None:
        """Start the node; the first attack follows after a delay."""
        self._next_attack_us = self.scheduler.now_us + 10 * SECOND + int(ATTACK_INTERVAL_US * self.env.random.random())
        super().start()
        self.arm_timer(self._next_attack_us)

    def tick(self, now_us: int) -> None:
        """Attack if it is time."""
        if self._next_attack_us <= now_us:
            self._next_attack_us = now_us + ATTACK_INTERVAL_US
            self.attack()
        self.arm_timer(self._next_attack_us)

    def attack(self) -> None:
        """Perform one attack. Subclasses override this."""

    def get_open_connections(self) -> list[SimulatedConnection]:
        """Return the open connections whose peer this node has accepted."""
        return [connection for connection in self.connections if connection.is_open and connection.is_admitted]

    def push_to_all(self, heads: list[bytes]) -> None:
        """Push catalog heads on every open connection."""
        for connection in self.get_open_connections():
            self.send(connection, messages.PushMessage(heads, [], []))

    def get_current_rev(self) -> int:
        """Return a catalog revision number based on the current time: the node's wall clock in microseconds."""
        return self.now_ms() * 1_000


class _WithholdingIngest(SimulatedWriter):
    """Stores and announces other members' gossip but never delivers it."""

    def broadcast_item(self, item: GossipItem, source: SimulatedConnection | None, *, pushed: bool) -> None:
        """Broadcast this node's own gossip normally; for other members' gossip, send only the ID."""
        node = self._node
        if item.author == node.member.member_id:
            super().broadcast_item(item, source, pushed=pushed)
            return
        self._mark_seen(item.item_id)
        for connection in node.connections:
            if connection is not source and connection.is_open and connection.is_admitted:
                node.send(connection, messages.HaveMessage(item.item_id[:SHORT_ID_BYTES]))


class _WithholdingSync(SimulatedSync):
    """Answers catch-up requests as if it had no new gossip."""

    def _respond(self, connection: SimulatedConnection, request: messages.DataRequest) -> None:
        nonce = self._node.tx.meta.get("store_nonce") or bytes(8)
        if isinstance(request, messages.ChangesRequest):
            seq = self._node.tx.gossip_items.get_last_seq()
            self._node.send(connection, messages.ChangesResponse(request.request, nonce, seq, True, False, [], [], []))
        elif isinstance(request, messages.ItemsRequest):
            self._node.send(connection, messages.ItemsResponse(request.request, [], [], []))
        else:
            super()._respond(connection, request)


class WithholdingNode(ByzantineNode):
    """Announces other members' gossip but never relays it."""

    writer_type = _WithholdingIngest
    sync_type = _WithholdingSync

    def handle_control_message(self, connection: SimulatedConnection, message: ControlMessage) -> None:
        """Ignore Plumtree GRAFT messages, with which peers request announced gossip."""
        if not isinstance(message, messages.GraftMessage):
            super().handle_control_message(connection, message)


class _CensoringIngest(_WithholdingIngest):
    """Relays all gossip except that of one censored member."""

    def broadcast_item(self, item: GossipItem, source: SimulatedConnection | None, *, pushed: bool) -> None:
        """Withhold the censored member's gossip and relay the rest."""
        node = self._node
        if item.author == _get_victim_id(node.env):
            super().broadcast_item(item, source, pushed=pushed)
        else:
            SimulatedWriter.broadcast_item(self, item, source, pushed=pushed)


class _CensoringSync(SimulatedSync):
    """Answers catch-up requests correctly, except that it omits one censored member's catalog updates."""

    def _respond(self, connection: SimulatedConnection, request: messages.DataRequest) -> None:
        response = handle_request(self._node.tx.as_transaction(), request)
        if isinstance(response, messages.ChangesResponse | messages.ItemsResponse):
            env = self._node.env
            response.heads[:] = [
                data
                for data in response.heads
                if env.coop.cache.decode_head(data).stream.member_id != _get_victim_id(env)
            ]
        self._node.send(connection, response)


def _get_victim_id(env: SimulationEnvironment) -> bytes:
    """Return the member that all colluders censor: the last one, who is always honest."""
    return env.coop.members[-1].member_id


class ColludingNode(ByzantineNode):
    """Behaves honestly except for censoring the same member as all other colluders."""

    writer_type = _CensoringIngest
    sync_type = _CensoringSync


class ForgingNode(ByzantineNode):
    """Sends catalog heads signed with the wrong key, with corrupt signatures, or for unknown members."""

    def attack(self) -> None:
        """Send forged catalog updates on every connection."""
        coop = self.env.coop
        random = self.env.random
        other_count = len(coop.members) - 1
        victim = coop.members[(self.number + 1 + random.randrange(other_count)) % (other_count + 1)]
        content = random.randbytes(8)
        wrong_key = coop.sign_head(victim, self.get_current_rev(), content, seed=self.member.seed)
        valid = coop.sign_head(self.member, self.get_current_rev(), content)
        corrupted = valid[:40] + bytes([valid[40] ^ 1]) + valid[41:]
        outsider = SimulatedMember(
            0, self.member.seed, coop.create_outsider_identity(random.randbytes(8)), self.member.instance
        )
        unknown = coop.sign_head(outsider, self.get_current_rev(), content)
        # Correctly signed but unacceptable: dated an hour ahead, and from an epoch before its key.
        ahead = coop.sign_head(self.member, self.get_current_rev() + 3_600_000_000, content)
        wrong_epoch = coop.sign_head(self.member, self.get_current_rev(), content, epoch=0)
        forged = [wrong_key, corrupted, unknown, ahead, wrong_epoch]
        self.recorder.forged.update(
            data for data in forged if data is not ahead or self.recorder.future_heads_are_forged
        )
        self.push_to_all(forged)


class EquivocatingNode(ByzantineNode):
    """Signs two different catalog states with the same version and sends each to half of its peers."""

    def attack(self) -> None:
        """Sign two different catalog states with the same version number, and send each to half of the peers.

        Attacks only once, because a newer version would resolve the conflict.
        """
        if self.member.member_id in self.recorder.equivocations:
            return
        coop = self.env.coop
        random = self.env.random
        connections = self.get_open_connections()
        if len(connections) < 2:
            return
        rev = self.get_current_rev()
        pair = [coop.sign_head(self.member, rev, random.randbytes(8)) for _ in range(2)]
        self.recorder.equivocations[self.member.member_id] = (pair[0], pair[1])
        for number, connection in enumerate(connections):
            self.send(connection, messages.PushMessage([pair[number % 2]], [], []))


class FloodingNode(ByzantineNode):
    """Publishes continuously and keeps resending gossip that its peers already have."""

    def attack(self) -> None:
        """Publish twenty catalog updates and resend stored gossip on every connection."""
        for _ in range(20):
            rev = self.get_current_rev() + self.env.random.randrange(1_000_000)
            self.push_to_all([self.env.coop.sign_head(self.member, rev, self.env.random.randbytes(8))])
        self.push_to_all([item.data for item in self.tx.gossip_items.list_after(len(self.env.coop.members), 200)])


class _RecordingIngest(SimulatedWriter):
    """Records all relayed gossip for a later replay attack."""

    def broadcast_item(self, item: GossipItem, source: SimulatedConnection | None, *, pushed: bool) -> None:
        """Relay a gossip item and record it for replay."""
        node = self._node
        assert isinstance(node, ReplayingNode)
        node.recorded.append(item.data)
        super().broadcast_item(item, source, pushed=pushed)


class ReplayingNode(ByzantineNode):
    """Replays other members' outdated gossip."""

    writer_type = _RecordingIngest

    def __init__(
        self, env: SimulationEnvironment, member: SimulatedMember, tx: MemoryTransaction, skew_ms: int
    ) -> None:
        self.recorded: list[bytes] = []
        super().__init__(env, member, tx, skew_ms)

    def attack(self) -> None:
        """Send the oldest recorded gossip on every connection."""
        if self.recorded:
            self.push_to_all(self.recorded[:50])


BYZANTINE_KINDS: dict[str, type[ByzantineNode]] = {
    "withhold": WithholdingNode,
    "forge": ForgingNode,
    "equivocate": EquivocatingNode,
    "flood": FloodingNode,
    "replay": ReplayingNode,
    "collude": ColludingNode,
}
INDEPENDENT_KINDS = tuple(name for name in BYZANTINE_KINDS if name != "collude")
"""The kinds of Byzantine node that attack without colluding."""


def run_byzantine(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Let honest members publish while a fraction of the nodes runs the chosen attacks."""
    names = [name.strip() for name in params.kinds.split(",") if name.strip()] or list(INDEPENDENT_KINDS)
    for name in names:
        if name not in BYZANTINE_KINDS:
            raise InvalidSimulationError(
                f"Unknown Byzantine node kind '{name}'. Choose from: {', '.join(BYZANTINE_KINDS)}."
            )
    count = int(params.nodes * params.share)
    # The first members are Byzantine; the topology is random, so they need not be drawn.
    kinds = {number: BYZANTINE_KINDS[names[number % len(names)]] for number in range(count)}
    cluster = SimulatedCluster(params, lambda number: kinds.get(number, SimulatedNode))
    cluster.start()
    cluster.publish_randomly(params.warmup_items, params.interval_ms)
    meter = TrafficMeter(cluster)
    traces = cluster.publish_randomly(params.items, params.interval_ms)
    all_delivered = cluster.run_until_delivered(traces)
    traffic = meter.read()
    # Stop the attackers, so that the honest nodes' states can be compared.
    for number in kinds:
        cluster.nodes[number].crash(resets=True)
    metrics = finish_run(cluster, traces, meter, {"fault timed_out": 1.0, "anti_entropy_share": 0.2})
    metrics["traffic"] = traffic
    evidence_missing = sum(
        not any(set(pair) == set(evidence) for evidence in node.tx.gossip_items.list_evidence())
        for pair in cluster.recorder.equivocations.values()
        for node in cluster.get_live_nodes()
    )
    metrics["scenario_metrics"] = {
        "byzantine_nodes": {name: sum(kind is BYZANTINE_KINDS[name] for kind in kinds.values()) for name in names},
        "delivered_under_attack": all_delivered,
        "forged": len(cluster.recorder.forged),
        "forged_accepted": cluster.recorder.forged_accepted,
        "banned_connections": cluster.recorder.banned_connections,
        "equivocations": len(cluster.recorder.equivocations),
        "evidence_missing": evidence_missing,
        "delay_ms": simulator_metrics.summarize_distribution([delay for trace in traces for delay in trace.delays_ms]),
    }
    return cluster, metrics
