"""The simulated network: latency, loss, duplication, bandwidth, partitions and crashed peers.

Connections behave like TCP. Messages arrive complete and in order; a lost packet is retransmitted and delays everything
behind it; too many consecutive losses break the connection. There is no ordering between different connections.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import pairwise
from random import Random
from struct import pack
from typing import Protocol

from msgspec import Struct

from benchmarks.simulator import channels
from benchmarks.simulator.scheduler import MS, SECOND, EventScheduler
from coopnode.protocol.p2p.messages import MESSAGE_TYPES, GraftMessage, HaveMessage, PruneMessage, PushMessage

PACKET_BYTES = 1_400
PACKET_OVERHEAD = 66
"""Ethernet, IPv4 and TCP headers (with timestamps) per packet."""
FRAME_OVERHEAD = 6
"""Header of a masked WebSocket frame with a payload under 126 bytes."""
SOCKET_BUFFER_BYTES = 256 * 1024
"""Bytes in flight on one connection before the sender must wait."""
INITIAL_RETRANSMIT_US = 200 * MS
MAX_RETRIES = 7
"""Consecutive losses that break a connection: about 25 s with exponential backoff."""
DIAL_TIMEOUT_US = 5 * SECOND
DUPLICABLE_KINDS = frozenset(
    number for number, kind in MESSAGE_TYPES.items() if kind in (PushMessage, HaveMessage, GraftMessage, PruneMessage)
)
"""Message kinds that are safe to duplicate, unlike requests, responses and handshakes."""
MAX_DUPLICATE_DELAY_US = 5 * SECOND
REGION_LATENCY_FACTORS = ((0.25, 0.7, 1.0, 1.5), (0.7, 0.25, 1.2, 1.3), (1.0, 1.2, 0.3, 1.8), (1.5, 1.3, 1.8, 0.35))
"""One-way latency between four regions, as a multiple of `latency_ms`."""


class NetworkHost(Protocol):
    """The interface between the network and a node."""

    number: int
    is_up: bool
    refuses_connections: bool
    incarnation: int
    is_honest: bool

    def on_connected(self, endpoint: ConnectionEndpoint) -> None:
        """Handle a newly established connection."""

    def receive(self, endpoint: ConnectionEndpoint, batch: list[bytes]) -> None:
        """Handle incoming messages."""

    def on_disconnected(self, endpoint: ConnectionEndpoint) -> None:
        """Handle a connection that the peer closed or that broke."""

    def on_writable(self, endpoint: ConnectionEndpoint) -> None:
        """Handle free space in the send buffer."""


@dataclass(slots=True, eq=False)
class ConnectionEndpoint:
    """One side of a connection."""

    host: NetworkHost
    pipe: channels.ChannelPipe
    """The direction of the encrypted channel that starts here."""
    is_outbound: bool
    delay_us: int
    incarnation: int = field(init=False)
    remote: ConnectionEndpoint = field(init=False)
    relay: int | None = None
    """The number of the circuit relay that the connection runs through, if any."""
    is_cut: bool = False
    """Whether the relay no longer forwards anything."""
    connection: object = None
    arrives_us: int = 0
    """Arrival time of the last message in flight to the other side."""
    in_flight_bytes: int = 0
    wants_writable: bool = False
    closed: bool = False
    blocked_batches: list[list[bytes] | None] | None = None
    """Message batches held back by a network partition. A None entry stands for closing the connection."""

    def __post_init__(self) -> None:
        self.incarnation = self.host.incarnation
        self.remote = self

    @property
    def is_live(self) -> bool:
        """Whether this side is open, and its node has not stopped since."""
        return not self.closed and self.host.is_up and self.host.incarnation == self.incarnation


class _DialAttempt(Struct, frozen=True):
    dialer: NetworkHost
    incarnation: int
    number: int
    relay: int | None
    delay_us: int
    on_failed: Callable[[int], None]


@dataclass(slots=True)
class NetworkTraffic:
    """Traffic totals of the whole network."""

    messages: int = 0
    bytes: int = 0
    wire_bytes: int = 0
    channel_bytes: int = 0
    """The part of `wire_bytes` that the encrypted channel adds: key agreements, lengths and tags."""
    relayed_bytes: int = 0
    """Wire bytes that circuit relays sent a second time."""
    packets: int = 0
    lost_packets: int = 0
    broken: int = 0
    dials: int = 0
    failed_dials: int = 0


class SimulatedNetwork:
    """All connections between simulated nodes. `on_send` is called for every message sent."""

    def __init__(
        self,
        scheduler: EventScheduler,
        random: Random,
        *,
        nodes: int,
        latency_ms: float,
        loss: float,
        bandwidth_bps: int,
    ) -> None:
        self.scheduler = scheduler
        self.hosts: list[NetworkHost] = []
        self.traffic = NetworkTraffic()
        self.sent_bytes: list[int] = [0] * nodes
        """Bytes sent by each node, including overhead."""
        self.region = [random.randrange(len(REGION_LATENCY_FACTORS)) for _ in range(nodes)]
        self.partition_sides: list[int] | None = None
        """Each node's side of the partition, or None if there is no partition."""
        self.one_way = False
        """Whether the partition blocks only traffic from side 0."""
        self.loss = loss
        """Share of packets that are lost and retransmitted."""
        self.duplicate_rate = 0.0
        """Share of deliveries whose gossip messages are duplicated within five seconds."""
        self.duplicate_count = 0
        """Number of duplicated messages."""
        self.dials_to_unreachable = 0
        self.cross_partition_bytes = 0
        """Message bytes sent between the sides since the last partition began."""
        self.reachable = [True] * nodes
        """False for nodes that accept no inbound connections."""
        self.reservations: dict[tuple[int, int], list[ConnectionEndpoint]] = {}
        """The ends of the circuits of each reservation, by the node numbers of the relay and its member."""
        self._random = random
        self._latency_us = latency_ms * 1_000
        self._bandwidth_bps = bandwidth_bps
        self._free_us = [0] * nodes
        self._endpoints: list[list[ConnectionEndpoint]] = [[] for _ in range(nodes)]
        self._blocked_endpoints: list[ConnectionEndpoint] = []
        self._last_partition_sides: list[int] | None = None
        self._trace = hashlib.sha256()
        self.on_send: Callable[[int, bytes], None] = lambda _number, _data: None
        self.open_channel: Callable[[], channels.ChannelPipes | None] = lambda: channels.open_modeled_pipes(random)
        """Returns the channel for a new connection, or None if the key agreement fails."""

    @property
    def trace(self) -> str:
        """Hash of all deliveries so far: time, sender, receiver and content."""
        return self._trace.hexdigest()

    # Dialing

    def dial(
        self, dialer: NetworkHost, number: int, on_failed: Callable[[int], None], *, relay: int | None = None
    ) -> None:
        """Dial node *number*, directly or through a circuit *relay*. Notifies both hosts, or calls *on_failed*.

        TCP, WebSocket and the key agreement take one round trip each. So they do on both legs of a circuit, where the
        relay's token travels in place of the first frame.
        """
        self.traffic.dials += 1
        route = (dialer.number, number) if relay is None else (dialer.number, relay, number)
        delay_us = sum(self._draw_latency_us(*leg) for leg in pairwise(route))
        attempt = _DialAttempt(dialer, dialer.incarnation, number, relay, delay_us, on_failed)
        self.scheduler.call_later(5 * delay_us, self._on_dial_arrived, attempt)

    def _on_dial_arrived(self, attempt: _DialAttempt) -> None:
        dialer = attempt.dialer
        number = attempt.number
        relay = attempt.relay
        first_hop = self.hosts[number if relay is None else relay]
        has_route = self.reachable[first_hop.number] and not self._is_partitioned(dialer.number, number)
        if has_route and self.hosts[number].is_up and (relay is None or (relay, number) in self.reservations):
            if dialer.is_up and dialer.incarnation == attempt.incarnation:
                self._connect(attempt)
            return
        self.dials_to_unreachable += not self.reachable[first_hop.number]
        # A relay without the reservation, or a machine whose node is down, refuses; otherwise the dial times out.
        is_refused = has_route and (first_hop.is_up or first_hop.refuses_connections)
        self.scheduler.call_later(attempt.delay_us if is_refused else DIAL_TIMEOUT_US, self._fail_dial, attempt)

    def _connect(self, attempt: _DialAttempt) -> None:
        dialer = attempt.dialer
        number = attempt.number
        delay_us = attempt.delay_us
        for sender, size in zip((dialer.number, number), channels.KEY_AGREEMENT_BYTES, strict=True):
            self._count_traffic(sender, 0, size, frames=1)
        pipes = self.open_channel()
        if pipes is None:
            self.scheduler.call_later(delay_us, self._fail_dial, attempt)
            return
        local = ConnectionEndpoint(dialer, pipes[0], is_outbound=True, delay_us=delay_us)
        remote = ConnectionEndpoint(self.hosts[number], pipes[1], is_outbound=False, delay_us=delay_us)
        local.remote = remote
        remote.remote = local
        if attempt.relay is not None:
            local.relay = remote.relay = attempt.relay
            self.reservations[attempt.relay, number] += [local, remote]
        self._endpoints[dialer.number].append(local)
        self._endpoints[number].append(remote)
        remote.host.on_connected(remote)
        self.scheduler.call_later(delay_us, self._complete_dial, local, attempt)

    def _complete_dial(self, local: ConnectionEndpoint, attempt: _DialAttempt) -> None:
        if local.closed:
            self._fail_dial(attempt)
        elif local.is_live:
            local.host.on_connected(local)

    def _fail_dial(self, attempt: _DialAttempt) -> None:
        self.traffic.failed_dials += 1
        if attempt.dialer.is_up and attempt.dialer.incarnation == attempt.incarnation:
            attempt.on_failed(attempt.number)

    # Messages

    def send(self, endpoint: ConnectionEndpoint, batch: list[bytes]) -> None:
        """Send a batch of messages to the other side."""
        size = frames = 0
        number = endpoint.host.number
        for data in batch:
            size += len(data)
            frames += channels.count_frames(len(data))
            self.on_send(number, data)
        self.traffic.messages += len(batch)
        wire_bytes, packets = self._count_traffic(
            number, size, channels.get_channel_overhead(len(batch), frames), frames=frames
        )
        sides = self._last_partition_sides
        if sides is not None and sides[number] != sides[endpoint.remote.host.number]:
            self.cross_partition_bytes += size
        if endpoint.relay is not None and not endpoint.is_cut:
            self.traffic.relayed_bytes += wire_bytes
            self.sent_bytes[endpoint.relay] += wire_bytes
        endpoint.in_flight_bytes += size
        self._transmit(endpoint, batch, wire_bytes, packets)

    def _count_traffic(self, sender: int, message_bytes: int, channel_bytes: int, *, frames: int) -> tuple[int, int]:
        """Add one write to the totals and return its wire bytes and packets."""
        size = message_bytes + channel_bytes
        packets = 1 + size // PACKET_BYTES
        wire_bytes = size + FRAME_OVERHEAD * frames + PACKET_OVERHEAD * packets
        traffic = self.traffic
        traffic.bytes += message_bytes
        traffic.channel_bytes += channel_bytes
        traffic.wire_bytes += wire_bytes
        traffic.packets += packets
        self.sent_bytes[sender] += wire_bytes
        return wire_bytes, packets

    def close(self, endpoint: ConnectionEndpoint) -> None:
        """Close the connection. Messages already sent are still delivered."""
        if not endpoint.closed:
            endpoint.closed = True
            self._endpoints[endpoint.host.number].remove(endpoint)
            self._transmit(endpoint, None, PACKET_OVERHEAD, 1)

    def is_full(self, endpoint: ConnectionEndpoint) -> bool:
        """Return whether a connection's send buffer is full. If so, the sending node gets `on_writable` later."""
        number = endpoint.host.number
        if endpoint.in_flight_bytes > SOCKET_BUFFER_BYTES:
            endpoint.wants_writable = True
            return True
        if self._free_us[number] > self.scheduler.now_us + 100 * MS:
            if not endpoint.wants_writable:
                endpoint.wants_writable = True
                self.scheduler.call_at(self._free_us[number], self._notify_writable, endpoint)
            return True
        return False

    def _transmit(self, endpoint: ConnectionEndpoint, batch: list[bytes] | None, wire_bytes: int, packets: int) -> None:
        now_us = self.scheduler.now_us
        number = endpoint.host.number
        leaves_us = now_us
        if self._bandwidth_bps:
            leaves_us = self._free_us[number] = (
                max(now_us, self._free_us[number]) + wire_bytes * 8_000_000 // self._bandwidth_bps
            )
        arrives_us = leaves_us + endpoint.delay_us + int(self._random.random() * endpoint.delay_us * 0.1)
        if self.loss:
            arrives_us += self._draw_retransmit_delay_us(endpoint, packets)
            if arrives_us < 0:
                self._break_connection(endpoint)
                return
        # Preserve the order of messages.
        endpoint.arrives_us = max(arrives_us, endpoint.arrives_us)
        self.scheduler.call_at(endpoint.arrives_us, self._deliver, endpoint, batch)

    def _draw_retransmit_delay_us(self, endpoint: ConnectionEndpoint, packets: int) -> int:
        """Return the delay caused by packet loss, or a large negative value if the connection breaks."""
        worst_us = 0
        for _ in range(packets):
            wait_us = max(INITIAL_RETRANSMIT_US, 3 * endpoint.delay_us)
            delay_us = 0
            losses = 0
            while self._random.random() < self.loss:
                losses += 1
                delay_us += wait_us
                wait_us *= 2
                if losses == MAX_RETRIES:
                    return -(1 << 62)
            self.traffic.lost_packets += losses
            worst_us = max(worst_us, delay_us)
        return worst_us

    def _deliver(self, endpoint: ConnectionEndpoint, batch: list[bytes] | None) -> None:
        remote = endpoint.remote
        host = remote.host
        if endpoint.blocked_batches is None and self._is_blocked(endpoint.host.number, host.number):
            endpoint.blocked_batches = []
            self._blocked_endpoints.append(endpoint)
        if endpoint.blocked_batches is not None:
            endpoint.blocked_batches.append(batch)  # queue behind the messages still held after the partition
            return
        if batch is not None:
            endpoint.in_flight_bytes -= sum(map(len, batch))
            if endpoint.wants_writable and endpoint.in_flight_bytes <= SOCKET_BUFFER_BYTES:
                self.scheduler.call_later(endpoint.delay_us, self._notify_writable, endpoint)
        if not host.is_up or endpoint.is_cut:
            return  # dropped silently: the host or the relay is down
        if remote.closed or host.incarnation != remote.incarnation:
            # The host has restarted or closed the connection, so it responds with a reset.
            if not endpoint.closed:
                self.scheduler.call_later(endpoint.delay_us, self._reset, endpoint)
            return
        if batch is None:
            self._reset(remote)
            return
        batch = endpoint.pipe.carry(batch)
        self._trace.update(pack("<QII", self.scheduler.now_us, endpoint.host.number, host.number))
        self._trace.update(b"".join(batch))
        if self.duplicate_rate and self._random.random() < self.duplicate_rate:
            duplicates = [data for data in batch if data[1] in DUPLICABLE_KINDS]
            if duplicates:
                self.scheduler.call_later(
                    int(self._random.random() * MAX_DUPLICATE_DELAY_US), self._deliver_duplicate, remote, duplicates
                )
        host.receive(remote, batch)
        if endpoint.pipe.is_broken:
            self._reset(remote)
            self.scheduler.call_later(endpoint.delay_us, self._reset, endpoint)

    def _deliver_duplicate(self, remote: ConnectionEndpoint, duplicates: list[bytes]) -> None:
        """Deliver a duplicate copy of earlier messages if the connection is still open."""
        if remote.is_live:
            self.duplicate_count += len(duplicates)
            remote.host.receive(remote, duplicates)

    def _notify_writable(self, endpoint: ConnectionEndpoint) -> None:
        if endpoint.wants_writable and endpoint.is_live:
            endpoint.wants_writable = False
            endpoint.host.on_writable(endpoint)

    def _reset(self, endpoint: ConnectionEndpoint) -> None:
        if endpoint.is_live:
            endpoint.closed = True
            self._endpoints[endpoint.host.number].remove(endpoint)
            endpoint.host.on_disconnected(endpoint)

    def _break_connection(self, endpoint: ConnectionEndpoint) -> None:
        """Break a connection after too many consecutive losses; both sides notice eventually."""
        self.traffic.broken += 1
        self.scheduler.call_later(0, self._reset, endpoint)
        self.scheduler.call_later(25 * SECOND, self._reset, endpoint.remote)

    # Fault injection

    def crash(self, host: NetworkHost, *, resets: bool) -> None:
        """Drop the connections of a simulated node that is already marked as down.

        With *resets*, peers get a TCP reset, as after kill -9; otherwise the node just goes silent.
        """
        for endpoint in self._endpoints[host.number]:
            endpoint.closed = True
            if resets:
                self.scheduler.call_later(endpoint.delay_us, self._reset, endpoint.remote)
        self._endpoints[host.number].clear()
        for relay, member in [pair for pair in self.reservations if pair[0] == host.number]:
            self.end_reservation(relay, member, resets=resets)

    def end_reservation(self, relay: int, member: int, *, resets: bool) -> None:
        """End a reservation and its circuits. Without *resets*, they just go silent."""
        for endpoint in self.reservations.pop((relay, member), ()):
            endpoint.is_cut = True
            if resets:
                self.scheduler.call_later(endpoint.delay_us // 2, self._reset, endpoint)

    def partition(self, sides: list[int], *, one_way: bool = False) -> None:
        """Block traffic between nodes on different sides; with *one_way*, only from side 0 to side 1."""
        self.partition_sides = self._last_partition_sides = sides
        self.one_way = one_way
        self.cross_partition_bytes = 0

    def heal(self) -> None:
        """End the network partition. The messages that it blocked are retransmitted after a random backoff."""
        self.partition_sides = None
        blocked = self._blocked_endpoints
        self._blocked_endpoints = []
        for endpoint in blocked:
            self.scheduler.call_later(
                int(self._random.random() * 10 * SECOND) + endpoint.delay_us, self._release, endpoint
            )

    def _release(self, endpoint: ConnectionEndpoint) -> None:
        batches = endpoint.blocked_batches or []
        endpoint.blocked_batches = None
        for batch in batches:
            self._deliver(endpoint, batch)

    def _is_blocked(self, sender: int, receiver: int) -> bool:
        """Return whether messages from *sender* to *receiver* are blocked."""
        return self._is_partitioned(sender, receiver) and (
            not self.one_way or (self.partition_sides or [])[sender] == 0
        )

    def _is_partitioned(self, first: int, second: int) -> bool:
        """Return whether a network partition blocks either direction between two nodes, so that they cannot connect."""
        return self.partition_sides is not None and self.partition_sides[first] != self.partition_sides[second]

    def _draw_latency_us(self, first: int, second: int) -> int:
        factor = REGION_LATENCY_FACTORS[self.region[first]][self.region[second]]
        return int(self._latency_us * factor * (0.8 + 0.4 * self._random.random())) + 500
