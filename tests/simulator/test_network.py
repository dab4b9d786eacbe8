"""Tests for the simulated TCP-like network: ordering, loss, partitions and disconnects."""

from __future__ import annotations

from dataclasses import dataclass, field
from random import Random

import pytest

from benchmarks.simulator.channels import open_encrypted_pipes
from benchmarks.simulator.network import SOCKET_BUFFER_BYTES, ConnectionEndpoint, SimulatedNetwork
from benchmarks.simulator.scheduler import SECOND, EventScheduler
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.messages import PingMessage, PruneMessage

pytestmark = pytest.mark.batch


@dataclass
class RecordingHost:
    """Records the network's callbacks."""

    number: int
    is_up: bool = True
    refuses_connections: bool = False
    incarnation: int = 1
    is_honest: bool = True
    endpoints: list[ConnectionEndpoint] = field(default_factory=list)
    received: list[tuple[int, bytes]] = field(default_factory=list)
    disconnects: int = 0
    writable_events: int = 0
    network: SimulatedNetwork | None = None

    def on_connected(self, endpoint: ConnectionEndpoint) -> None:
        self.endpoints.append(endpoint)

    def receive(self, endpoint: ConnectionEndpoint, batch: list[bytes]) -> None:
        assert self.network is not None
        self.received.extend((self.network.scheduler.now_us, data) for data in batch)

    def on_disconnected(self, endpoint: ConnectionEndpoint) -> None:
        self.disconnects += 1

    def on_writable(self, endpoint: ConnectionEndpoint) -> None:
        self.writable_events += 1

    @property
    def payloads(self) -> list[bytes]:
        return [data for _, data in self.received]


def make_network(
    count: int = 3, loss: float = 0.0, bandwidth_bps: int = 0, seed: int = 1
) -> tuple[SimulatedNetwork, list[RecordingHost]]:
    net = SimulatedNetwork(
        EventScheduler(), Random(seed), nodes=count, latency_ms=50, loss=loss, bandwidth_bps=bandwidth_bps
    )
    hosts = [RecordingHost(number, network=net) for number in range(count)]
    net.hosts = list(hosts)
    return net, hosts


def connect(net: SimulatedNetwork, first: RecordingHost, second: RecordingHost) -> ConnectionEndpoint:
    """Dial `second` from `first` and return the endpoint of `first`."""
    failed: list[int] = []
    net.dial(first, second.number, failed.append)
    net.scheduler.run_until(net.scheduler.now_us + 20 * SECOND)
    assert not failed
    return first.endpoints[-1]


def make_payloads(count: int) -> list[bytes]:
    return [b"%04d" % number for number in range(count)]


def test_messages_arrive_in_order_after_latency() -> None:
    net, (first, second, _) = make_network()
    endpoint = connect(net, first, second)
    began_us = net.scheduler.now_us
    for payload in make_payloads(200):
        net.send(endpoint, [payload])
    net.scheduler.run_until(began_us + 10 * SECOND)
    assert second.payloads == make_payloads(200)
    assert all(time_us - began_us > 5_000 for time_us, _ in second.received)


def test_dial_takes_three_round_trips() -> None:
    net, (first, second, _) = make_network()
    net.dial(first, second.number, lambda _number: None)
    net.scheduler.run_while(lambda: not first.endpoints, SECOND, step_us=100)
    assert net.scheduler.now_us // first.endpoints[0].delay_us == 6


def test_counted_bytes_equal_those_of_the_real_channel() -> None:
    net, (first, second, _) = make_network()
    frames: list[bytes] = []

    def record(frame: bytes) -> list[bytes]:
        frames.append(frame)
        return [frame]

    net.open_channel = lambda: open_encrypted_pipes(bytes(32), Random(1), record, record)
    batch = [bytes(length) for length in (0, 100, 65_515, 65_516, 200_000)]
    net.send(connect(net, first, second), batch)
    net.scheduler.run_until(net.scheduler.now_us + SECOND)
    assert second.payloads == batch
    assert net.traffic.bytes + net.traffic.channel_bytes == sum(map(len, frames))


def test_invalid_frame_closes_both_sides_after_the_valid_messages() -> None:
    net, (first, second, _) = make_network()
    net.open_channel = lambda: open_encrypted_pipes(
        bytes(32), Random(1), lambda frame: [] if len(frame) == 1_020 else [frame], lambda frame: [frame]
    )
    net.send(connect(net, first, second), [b"before", bytes(1_000), b"after"])
    net.scheduler.run_until(net.scheduler.now_us + SECOND)
    assert second.payloads == [b"before"]
    assert (first.disconnects, second.disconnects) == (1, 1)


def test_packet_loss_delays_but_never_reorders() -> None:
    lossless, (first, second, _) = make_network(seed=3)
    lossy, (lossy_first, lossy_second, _) = make_network(loss=0.2, seed=3)
    for net, sender in (
        (lossless, connect(lossless, first, second)),
        (lossy, connect(lossy, lossy_first, lossy_second)),
    ):
        for payload in make_payloads(300):
            net.send(sender, [payload])
        net.scheduler.run_until(net.scheduler.now_us + 200 * SECOND)
    assert lossy.traffic.lost_packets > 30
    assert second.payloads == lossy_second.payloads == make_payloads(300)
    assert lossy_second.received[-1][0] > second.received[-1][0]


def test_heavy_loss_breaks_connection_on_both_sides() -> None:
    net, (first, second, _) = make_network(loss=0.5, seed=2)
    endpoint = connect(net, first, second)
    for payload in make_payloads(3_000):
        if endpoint.closed:
            break
        net.send(endpoint, [payload])
        net.scheduler.run_until(net.scheduler.now_us + SECOND // 100)
    net.scheduler.run_until(net.scheduler.now_us + 60 * SECOND)
    assert net.traffic.broken >= 1
    assert (first.disconnects, second.disconnects) == (1, 1)
    assert second.payloads == make_payloads(len(second.payloads)), "messages before the break arrived in order"


def test_bandwidth_limit_delays_and_signals_writable() -> None:
    net, (first, second, _) = make_network(bandwidth_bps=1_000_000)
    endpoint = connect(net, first, second)
    began_us = net.scheduler.now_us
    net.send(endpoint, [bytes(125_000)])
    assert net.is_full(endpoint)
    net.scheduler.run_until(began_us + SECOND)
    assert not second.payloads, "one megabit takes one second"
    net.scheduler.run_until(began_us + 2 * SECOND)
    assert len(second.payloads) == 1
    assert first.writable_events == 1
    assert not net.is_full(endpoint)


def test_unresponsive_peer_fills_send_buffer() -> None:
    net, (first, second, _) = make_network()
    endpoint = connect(net, first, second)
    second.is_up = False
    net.send(endpoint, [bytes(SOCKET_BUFFER_BYTES + 1)])
    assert net.is_full(endpoint)
    net.scheduler.run_until(net.scheduler.now_us + SECOND)
    assert not second.payloads


def test_close_arrives_after_pending_messages() -> None:
    net, (first, second, _) = make_network()
    endpoint = connect(net, first, second)
    net.send(endpoint, [b"last word"])
    net.close(endpoint)
    net.scheduler.run_until(net.scheduler.now_us + SECOND)
    assert second.payloads == [b"last word"]
    assert (second.disconnects, first.disconnects) == (1, 0)


def test_killed_process_resets_connection_but_lost_host_does_not() -> None:
    for resets in (True, False):
        net, (first, second, _) = make_network()
        connect(net, first, second)
        second.is_up = False
        net.crash(second, resets=resets)
        net.scheduler.run_until(net.scheduler.now_us + 10 * SECOND)
        assert first.disconnects == int(resets)


def test_restarted_host_resets_stale_connection() -> None:
    net, (first, second, _) = make_network()
    endpoint = connect(net, first, second)
    second.is_up = False
    net.crash(second, resets=False)
    second.is_up = True
    second.incarnation = 2
    net.send(endpoint, [b"still there?"])
    net.scheduler.run_until(net.scheduler.now_us + SECOND)
    assert first.disconnects == 1
    assert not second.payloads


def test_partition_buffers_messages_until_healed() -> None:
    net, (first, second, third) = make_network()
    endpoint = connect(net, first, second)
    inside = connect(net, first, third)
    net.partition([0, 1, 0])
    for payload in make_payloads(5):
        net.send(endpoint, [payload])
    net.send(inside, [b"same side"])
    net.scheduler.run_until(net.scheduler.now_us + 30 * SECOND)
    assert not second.payloads
    assert third.payloads == [b"same side"]
    assert net.cross_partition_bytes == 20
    net.heal()
    net.send(endpoint, [b"0005"])
    net.scheduler.run_until(net.scheduler.now_us + 30 * SECOND)
    assert second.payloads == make_payloads(6)


def test_dial_fails_for_unreachable_partitioned_or_down_host() -> None:
    for error_message in ("hidden", "cut", "away", "rejected"):
        net, (first, second, _) = make_network()
        failed: list[tuple[int, int]] = []
        match error_message:
            case "hidden":
                net.reachable[1] = False
            case "cut":
                net.partition([0, 1, 0])
            case "away" | "rejected":
                second.is_up = False
                second.refuses_connections = error_message == "rejected"
        net.dial(first, 1, lambda number: failed.append((number, net.scheduler.now_us)))  # noqa: B023 - (called within this iteration)
        net.scheduler.run_until(20 * SECOND)
        assert [number for number, _ in failed] == [1], error_message
        assert (failed[0][1] < SECOND) == (error_message == "rejected"), "only a reachable host refuses quickly"
        assert not first.endpoints
        assert net.dials_to_unreachable == int(error_message == "hidden")


def test_trace_distinguishes_different_runs() -> None:
    traces = []
    for payload in (b"a", b"a", b"b"):
        net, (first, second, _) = make_network()
        net.send(connect(net, first, second), [payload])
        net.scheduler.run_until(net.scheduler.now_us + SECOND)
        traces.append(net.trace)
    assert traces[0] == traces[1] != traces[2]


def test_one_way_partition_blocks_one_direction() -> None:
    net, (first, second, _) = make_network()
    endpoint = connect(net, first, second)
    net.partition([0, 1, 1], one_way=True)
    net.send(endpoint, [b"stored_heads"])
    net.send(second.endpoints[-1], [b"heard"])
    failed: list[int] = []
    net.dial(second, first.number, failed.append)
    net.scheduler.run_until(net.scheduler.now_us + 20 * SECOND)
    assert (first.payloads, second.payloads) == ([b"heard"], [])
    assert failed == [first.number], "dialing needs both directions"
    net.heal()
    net.scheduler.run_until(net.scheduler.now_us + 20 * SECOND)
    assert second.payloads == [b"stored_heads"]


def test_broadcasts_may_be_duplicated_but_requests_never() -> None:
    net, (first, second, _) = make_network()
    endpoint = connect(net, first, second)
    net.duplicate_rate = 1.0
    broadcast = messages.encode_wire_message(PruneMessage())
    request = messages.encode_wire_message(PingMessage(3))
    net.send(endpoint, [request, broadcast])
    net.scheduler.run_until(net.scheduler.now_us + 20 * SECOND)
    assert second.payloads == [request, broadcast, broadcast]
    assert net.duplicate_count == 1
