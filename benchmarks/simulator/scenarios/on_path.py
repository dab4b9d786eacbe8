"""The scenario in which an attacker without any member's key controls the path of every connection.

Connections run the real encrypted channel. The attacker tampers with frames, and intercepts some connections by running
its own key agreement with each side. Nobody may be banned, the attacker must read nothing but handshakes, and the co-op
must converge while the attack continues.
"""

from __future__ import annotations

from collections import Counter, deque

from benchmarks.simulator.channels import ChannelPipe, ChannelPipes, FrameFilter, open_encrypted_pipes
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.coop import START_TIME_MS
from benchmarks.simulator.metrics import SimulationMetrics, TrafficMeter
from benchmarks.simulator.parameters import SimulationParameters
from benchmarks.simulator.scenarios.broadcast import finish_run
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.messages import AuthMessage, CloseMessage, HelloMessage, PushMessage

FRAME_ATTACKS = ("altered", "truncated", "injected", "dropped", "repeated", "reordered")
INTERCEPTED_SHARE = 0.2
"""Share of the connections on which the attacker runs its own key agreements."""
_PUBLIC_MESSAGES = (HelloMessage, AuthMessage, CloseMessage)
"""What a node sends to a peer that has not authenticated."""


class OnPathAttacker:
    """Attacks a share of all frames, and records what it could read."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self._random = cluster.random
        self.attacks: Counter[str] = Counter()
        self.messages_read = 0
        """Messages that were visible to the attacker although only members may see them."""
        victim = cluster.coop.members[0]
        head = cluster.coop.sign_head(victim, START_TIME_MS * 1_000, b"forged", seed=cluster.coop.derive_bytes("thief"))
        cluster.recorder.forged.add(head)
        self.forged_push = messages.encode_wire_message(PushMessage([head], [], []))
        """A message that gets its sender banned."""

    def open_channel(self) -> ChannelPipes | None:
        """Return the channel of a new connection, or None if its key agreement fails."""
        coop_id = self._cluster.coop.coop_id
        if self._random.random() >= INTERCEPTED_SHARE:
            return open_encrypted_pipes(coop_id, self._random, self._create_path(), self._create_path())
        self.attacks["intercepted"] += 1
        near, far = (open_encrypted_pipes(coop_id, self._random, _pass_frame, _pass_frame) for _ in range(2))
        assert near is not None
        assert far is not None
        return _InterceptedPipe(self, near[0], far[0]), _InterceptedPipe(self, far[1], near[1])

    def _create_path(self) -> FrameFilter:
        """Return one direction of a connection."""
        delayed: deque[bytes] = deque()

        def forward(frame: bytes) -> list[bytes]:
            # Every Hello, head and statement contains a member ID.
            self.messages_read += any(member_id in frame for member_id in self._cluster.coop.number_by_id)
            if delayed:
                return [frame, delayed.pop()]
            if self._random.random() >= self._cluster.params.share:
                return [frame]
            attack = self._random.choice(FRAME_ATTACKS)
            self.attacks[attack] += 1
            if attack == "reordered":
                delayed.append(frame)
            return self._tamper(attack, frame)

        return forward

    def _tamper(self, attack: str, frame: bytes) -> list[bytes]:
        position = self._random.randrange(len(frame))
        match attack:
            case "altered":
                return [frame[:position] + bytes([frame[position] ^ 1]) + frame[position + 1 :]]
            case "truncated":
                return [frame[:position]]
            case "injected":
                return [len(self.forged_push).to_bytes(4, "big") + self.forged_push, frame]
            case "repeated":
                return [frame, frame]
            case _:
                return []


def _pass_frame(frame: bytes) -> list[bytes]:
    return [frame]


class _InterceptedPipe(ChannelPipe):
    """Two channels that meet at the attacker, who forwards the handshake and forges a head if a session opens."""

    def __init__(self, attacker: OnPathAttacker, inbound: ChannelPipe, outbound: ChannelPipe) -> None:
        super().__init__(inbound.handshake_hash)
        self._attacker = attacker
        self._inbound = inbound
        self._outbound = outbound

    def carry(self, batch: list[bytes]) -> list[bytes]:
        plaintexts = self._inbound.carry(batch)
        secrets = sum(not isinstance(messages.decode_wire_message(data), _PUBLIC_MESSAGES) for data in plaintexts)
        self._attacker.messages_read += secrets
        return self._outbound.carry([*plaintexts, self._attacker.forged_push] if secrets else plaintexts)


def run_on_path(params: SimulationParameters) -> tuple[SimulatedCluster, SimulationMetrics]:
    """Let members publish while the attacker tampers with the fraction `share` of all frames."""
    cluster = SimulatedCluster(params)
    attacker = OnPathAttacker(cluster)
    cluster.network.open_channel = attacker.open_channel
    cluster.start()
    meter = TrafficMeter(cluster)
    traces = cluster.publish_randomly(params.items, params.interval_ms)
    # An intercepted handshake fails its signature check, and a dropped frame can leave a session waiting.
    bounds = {"fault bad_signature": 1.0, "fault timed_out": 1.0, "min_connections": 0.0}
    metrics = finish_run(cluster, traces, meter, bounds)
    bans = cluster.recorder.banned_connections
    checks = {
        f"Honest members were banned {bans} times.": bans,
        f"The attacker read {attacker.messages_read} messages that are for members only.": attacker.messages_read,
    }
    metrics["scenario_metrics"] = {
        "attacks": dict(sorted(attacker.attacks.items())),
        "banned_connections": bans,
        "messages_read": attacker.messages_read,
        "failed_checks": [message for message, count in checks.items() if count],
    }
    return cluster, metrics
