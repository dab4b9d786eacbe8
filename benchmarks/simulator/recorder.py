"""Record deliveries, hop counts and traffic during a simulation.

The recorder only observes; no node behavior depends on it.
"""

from __future__ import annotations

from array import array
from collections import Counter
from dataclasses import dataclass, field

from coopnode.protocol.p2p.messages import MESSAGE_TYPES

NOT_DELIVERED = 255
KIND_NAMES = {number: kind.__name__ for number, kind in MESSAGE_TYPES.items()}
MESSAGE_GROUPS = {
    "control": ("HaveMessage", "GraftMessage", "PruneMessage"),
    "anti-entropy": (
        "StatusMessage",
        "ChangesRequest",
        "ChangesResponse",
        "ReconcileRequest",
        "ReconcileResponse",
        "ItemsRequest",
        "ItemsResponse",
        "BlocksRequest",
        "BlocksResponse",
    ),
    "ping": ("PingMessage", "PongMessage"),
    "session": (
        "HelloMessage",
        "AuthMessage",
        "NeighborsMessage",
        "CloseMessage",
        "DuplicateNodeMessage",
        "ReserveMessage",
        "ReservationMessage",
    ),
}
"""Message kinds by purpose. Pushes are counted separately, as payload or duplicates."""


@dataclass(slots=True)
class BroadcastTrace:
    """How one published gossip item, such as a catalog update, spread through the network."""

    data: bytes
    author: int
    published_us: int
    """When the author committed the item."""
    hops: bytearray
    """Hops from the author, per node; NOT_DELIVERED if it has not arrived."""
    first_senders: array[int] = field(default_factory=lambda: array("i"))
    """The node that first delivered the item, per node; -1 if none has."""
    reached: int = 0
    pushes: int = 0
    """Number of deliveries by eager push."""
    anti_entropy_deliveries: int = 0
    """Number of first deliveries by anti-entropy."""
    last_hop: int = 0
    last_us: int = 0
    delays_ms: list[int] = field(default_factory=list)
    order: list[int] = field(default_factory=list)
    """Nodes in order of delivery, parallel to `delays_ms`."""


class SimulationRecorder:
    """Accumulates the measurements of one simulation run."""

    def __init__(self, nodes: int) -> None:
        self.nodes = nodes
        self.traces: dict[bytes, BroadcastTrace] = {}
        self.bytes_by_number: Counter[int] = Counter()
        self.messages_by_number: Counter[int] = Counter()
        self.payload_bytes = 0.0
        self.duplicate_bytes = 0.0
        self.exchanges = 0
        self.rounds = 0
        self.forged_accepted = 0
        self.older_accepted = 0
        self.faults: Counter[str] = Counter()
        """Sessions between honest nodes that closed with an error, by reason."""
        self.byzantine_faults: Counter[str] = Counter()
        self.rejected: Counter[str] = Counter()
        self.longest_queue = 0
        self.own_items_not_pushed = 0
        """Number of gossip items that their author did not queue for push on every connection."""
        self.duplicate_node_reports = 0
        self.suspected = 0
        """How often a connection was suspected of having failed."""
        self.banned_connections = 0
        """Connections closed because the peer sent forged items."""
        self.repeated_pushes = 0
        """Items that one node pushed to the same peer twice."""
        self.redundant_sync_items = 0
        """Items delivered by anti-entropy to a node that already had them."""
        self.forged: set[bytes] = set()
        self.future_heads_are_forged = True
        """Whether future-dated catalog heads count as forged. False when clock skew can explain them."""
        self.equivocations: dict[bytes, tuple[bytes, bytes]] = {}
        """Pairs of different catalog heads that one member signed with the same version, by member ID."""
        self.traffic_by_second: Counter[tuple[int, int]] = Counter()
        """Bytes by (second, message type number)."""

    def on_send(self, now_us: int, data: bytes) -> None:
        """Count a sent message by type. The type number is its second byte, after a one-byte array header."""
        number = data[1]
        size = len(data)
        self.bytes_by_number[number] += size
        self.messages_by_number[number] += 1
        self.traffic_by_second[now_us // 1_000_000, number] += size

    def record_publish(self, data: bytes, author: int, now_us: int) -> BroadcastTrace:
        """Start tracing the spread of a gossip item that its author has committed."""
        trace = self.traces[data] = BroadcastTrace(data, author, now_us, bytearray([NOT_DELIVERED]) * self.nodes)
        trace.first_senders = array("i", [-1]) * self.nodes
        trace.hops[author] = 0
        trace.reached = 1
        trace.last_us = now_us
        return trace

    def record_delivery(
        self, data: bytes, receiver: int, sender: int | None, now_us: int, *, pushed: bool, honest: bool = True
    ) -> None:
        """Record that a node has stored a new gossip item."""
        if data in self.forged and honest:
            self.forged_accepted += 1
        trace = self.traces.get(data)
        if trace is None:
            return
        if pushed:
            trace.pushes += 1
            self.payload_bytes += len(data)
        else:
            trace.anti_entropy_deliveries += 1
        if trace.hops[receiver] != NOT_DELIVERED:
            return
        sender_hops = NOT_DELIVERED if sender is None else trace.hops[sender]
        trace.first_senders[receiver] = -1 if sender is None else sender
        hop = trace.hops[receiver] = min(sender_hops + 1, NOT_DELIVERED - 1)
        trace.reached += 1
        if pushed:
            trace.last_hop = max(trace.last_hop, hop)
        trace.last_us = now_us
        delay_ms = (now_us - trace.published_us) // 1_000
        trace.delays_ms.append(delay_ms)
        trace.order.append(receiver)

    def record_duplicate(self, data: bytes, receiver: int, sender: int) -> None:
        """Record that a gossip item was pushed to a node that already had it."""
        self.duplicate_bytes += len(data)
        trace = self.traces.get(data)
        if trace is not None:
            trace.pushes += 1
            self.repeated_pushes += trace.first_senders[receiver] == sender

    def get_bytes_by_group(self) -> dict[str, int]:
        """Return the total bytes sent for each group of message types."""
        bytes_by_kind = {KIND_NAMES.get(number, "unknown"): size for number, size in self.bytes_by_number.items()}
        bytes_by_group = {
            name: sum(bytes_by_kind.get(kind, 0) for kind in kinds) for name, kinds in MESSAGE_GROUPS.items()
        }
        push_bytes = bytes_by_kind.get("PushMessage", 0)
        share = self.payload_bytes / max(1.0, self.payload_bytes + self.duplicate_bytes)
        return {
            "payload": round(push_bytes * share),
            "duplicates": push_bytes - round(push_bytes * share),
            **bytes_by_group,
        }
