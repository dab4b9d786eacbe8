"""The circuit relay: holds reservations for members behind NAT and splices callers to them.

    caller -> relay     opens <circuit URL>/gossip/v1 and sends its first frame
    relay  -> member    CallerMessage(token), on the member's gossip session
    member -> relay     opens <circuit URL>/accept/<token>
    caller <-> member   frames, encrypted end to end

The relay never dials out. Callers are anonymous, because they may be joining, so each gets only a share of the
relay and of a reservation; see `common.quotas`. A *client* is None for localhost, which has no own limits.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

import msgspec
from msgspec import Struct

from coopnode.common.clients import NETWORK, Party, get_network
from coopnode.common.quotas import ClientUsage, Quota
from coopnode.node.p2p.circuits.call_limiter import CallLimiter
from coopnode.node.p2p.circuits.splice import splice_sockets
from coopnode.node.p2p.circuits.traffic import DailyTraffic, load_traffic, save_traffic
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.peer_bans import PeerBanList
from coopnode.node.p2p.reachability.service import ReachabilityService
from coopnode.node.p2p.secure_socket import WebSocket, receive_frame
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import StorageError
from coopnode.protocol.limits import CIRCUIT_TOKEN_BYTES, CIRCUIT_TOKEN_TTL_MS, HANDSHAKE_TIMEOUT_MS, MIB
from coopnode.protocol.p2p.circuits import (
    CallerMessage,
    ReleaseMessage,
    ReservationMessage,
    ReservationStatus,
    ReserveMessage,
)

log = logging.getLogger(__name__)

CHECK_INTERVAL_S = 1.0
SAVE_INTERVAL_MS = 60_000
"""How often the traffic count is saved. A crash forgets at most this much of it."""
MAX_SILENT_CALLERS = 128
"""Callers whose first frame has yet to arrive."""
MAX_CIRCUITS_PER_RESERVATION = 32
MAX_CIRCUITS_PER_CLIENT = 32
MAX_CIRCUITS_PER_CLIENT_AND_RESERVATION = 8
DAILY_SHARE_PER_MEMBER = 1 / 32
"""The part of the monthly traffic that one member's circuits may use in a day. A month of this does not use it up."""
DAILY_SHARE_PER_NETWORK = 1 / 50
"""The part of the month's remaining traffic that the callers from one network may use in a day."""
FRAME_OVERHEAD_BYTES = 64
"""Approximate size of a frame's WebSocket, TCP and IP headers, so that tiny frames count too."""


class RelayServerStatus(Struct, frozen=True):
    """What this node's circuit relay is doing."""

    is_enabled: bool
    """Whether the relay is turned on and the node is reachable."""
    reservations: tuple[bytes, ...]
    """The members that are reached through this node."""
    circuit_count: int
    bytes_this_month: int
    max_bytes_per_month: int

    @property
    def is_over_quota(self) -> bool:
        """Whether the relay serves nobody until next month."""
        return self.bytes_this_month >= self.max_bytes_per_month


@dataclass(eq=False, slots=True)
class Circuit:
    """One caller's connection to a member, from the WebSocket upgrade until it ends."""

    member_id: bytes
    client: str | None
    callee: asyncio.Future[WebSocket]
    """The socket that the member opens to pick up the caller."""
    task: asyncio.Task[None] = field(init=False)
    """Runs the circuit. Canceling it ends the circuit."""


class Reservation(Struct):
    """A member's right to be called through this relay. It lasts as long as *connection*."""

    connection: PeerConnection
    calls: CallLimiter
    circuits: set[Circuit] = msgspec.field(default_factory=set)


class CircuitRelayServer:
    """Relays connections to the members that hold a reservation here."""

    def __init__(
        self, host: PeerHost, gossiper: GossipService, reachability: ReachabilityService, peer_bans: PeerBanList
    ) -> None:
        self._host = host
        self._context = host.context
        self._reachability = reachability
        self._peer_bans = peer_bans
        self._reservations: dict[bytes, Reservation] = {}
        self._watcher = host.context.wakeups.watch(NodeChange.ANY)
        self._silent: list[Circuit] = []
        """Callers whose first frame has yet to arrive, oldest first."""
        self._tokens: dict[tuple[bytes, bytes], Circuit] = {}
        """Callers that wait to be picked up, by member ID and token."""
        self._traffic = self._saved_traffic = self._context.database.read(load_traffic)
        self._member_traffic = DailyTraffic[bytes]()
        self._network_traffic = DailyTraffic[str]()
        self._caller_traffic = DailyTraffic[tuple[bytes, str]]()
        """By the member that is called and the caller's network."""
        self._saved_ms = self._context.env.monotonic_ms()
        gossiper.message_handlers[ReserveMessage] = self._on_reserve
        gossiper.message_handlers[ReleaseMessage] = self._on_release

    @property
    def status(self) -> RelayServerStatus:
        """The current state."""
        return RelayServerStatus(
            self._context.config.circuit_relay and self._reachability.accepts_connections,
            tuple(sorted(self._reservations)),
            len(self._list_circuits()),
            self._traffic.roll_over(self._context.env.now_ms()).byte_count,
            self._max_bytes_per_month,
        )

    async def run(self) -> None:
        """End the reservations that no longer qualify, and save the traffic count. Never returns."""
        while True:
            is_counting = bool(self._silent or self._list_circuits()) or self._traffic != self._saved_traffic
            await self._watcher.wait(CHECK_INTERVAL_S if is_counting else None, min_interval_s=CHECK_INTERVAL_S)
            self._check_reservations()
            if self._context.env.monotonic_ms() - self._saved_ms >= SAVE_INTERVAL_MS:
                await self._save_traffic()

    async def stop(self) -> None:
        """End all circuits and save the traffic count. Call after the gossip service has stopped."""
        for member_id in list(self._reservations):
            self._end_reservation(member_id)
        for circuit in self._silent:
            circuit.task.cancel()
        await self._save_traffic()

    # Reservations

    def has_reservation(self, member_id: bytes) -> bool:
        """Return whether callers can reach the member through this relay."""
        reservation = self._reservations.get(member_id)
        return reservation is not None and reservation.connection.is_open

    def _on_reserve(self, connection: PeerConnection, _: ReserveMessage) -> None:
        member_id = connection.peer
        if member_id is None:
            return
        status = self._check_member(member_id)
        if member_id not in self._reservations and status is ReservationStatus.ACCEPTED:
            capacity = self._context.config.max_circuit_members
            if not self._context.require_state().is_vouched_for(member_id):
                capacity -= capacity // 2  # One member's invitees must leave room for the others.
            if len(self._reservations) < capacity:
                calls = CallLimiter(self._context.config.requests_per_minute)
                self._reservations[member_id] = Reservation(connection, calls)
            else:
                status = ReservationStatus.FULL
        if status is ReservationStatus.ACCEPTED:
            self._reservations[member_id].connection = connection  # the member may have reconnected
            connection.mark_reservation(is_held=True)
        connection.send(ReservationMessage(status))

    def _on_release(self, connection: PeerConnection, _: ReleaseMessage) -> None:
        if connection.peer is not None and connection.peer in self._reservations:
            self._end_reservation(connection.peer)

    def _check_member(self, member_id: bytes) -> ReservationStatus:
        """Return whether a member qualifies for a reservation, whether or not one is free."""
        status = self.status
        if not status.is_enabled:
            return ReservationStatus.DISABLED
        is_in_good_standing = self._context.require_state().can_sell(member_id)
        if not is_in_good_standing or member_id in self._peer_bans.get_active_bans():
            return ReservationStatus.NOT_ALLOWED
        is_over_quota = status.is_over_quota or self._is_member_over_budget(member_id)
        return ReservationStatus.OVER_QUOTA if is_over_quota else ReservationStatus.ACCEPTED

    def _check_reservations(self) -> None:
        for member_id, reservation in list(self._reservations.items()):
            status = self._check_member(member_id)
            if status is not ReservationStatus.ACCEPTED or not reservation.connection.is_open:
                reservation.connection.send(ReservationMessage(status))
                self._end_reservation(member_id)

    def _end_reservation(self, member_id: bytes) -> None:
        reservation = self._reservations.pop(member_id)
        reservation.connection.mark_reservation(is_held=False)
        for circuit in reservation.circuits:
            circuit.task.cancel()

    # Circuits

    async def serve_caller(
        self, websocket: WebSocket, member_id: bytes, client: str | None, on_admitted: Callable[[], None]
    ) -> None:
        """Connect a caller to a member, and return when the circuit has ended. Does not close the socket.

        *on_admitted* is called once the circuit counts against the relay's own limits.
        """
        circuit = Circuit(member_id, client, asyncio.get_running_loop().create_future())
        if len(self._silent) >= MAX_SILENT_CALLERS:
            # Honest callers send their first frame at once, so they are never the oldest for long.
            busiest = ClientUsage(silent.client for silent in self._silent).find_busiest()
            evicted = next(silent for silent in self._silent if silent.client == busiest)
            self._silent.remove(evicted)
            evicted.task.cancel()
        self._silent.append(circuit)
        self._watcher.notify()
        circuit.task = asyncio.create_task(self._run_circuit(circuit, websocket, on_admitted), name="circuit")
        try:
            await asyncio.wait([circuit.task])
        finally:
            circuit.task.cancel()
            if circuit in self._silent:
                self._silent.remove(circuit)

    def redeem_token(self, member_id: bytes, token: bytes) -> Circuit | None:
        """Use up a token and return its waiting circuit. Return None if it is used, expired or someone else's."""
        return self._tokens.pop((member_id, token), None)

    async def serve_callee(self, websocket: WebSocket, circuit: Circuit) -> None:
        """Attach the member's socket to a circuit, and return when that has ended. Does not close the socket."""
        if not circuit.callee.done():  # otherwise the circuit has ended during the WebSocket upgrade
            circuit.callee.set_result(websocket)
            await asyncio.wait([circuit.task])

    async def _run_circuit(self, circuit: Circuit, caller: WebSocket, on_admitted: Callable[[], None]) -> None:
        with contextlib.suppress(ConnectionError, TimeoutError):
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_MS / 1000):
                first_frame = await receive_frame(caller)
            self._silent.remove(circuit)
            reservation = self._reservations.get(circuit.member_id)
            if first_frame is None or reservation is None or not self._has_capacity(reservation, circuit):
                return
            if not reservation.calls.try_acquire(circuit.client, self._context.env.monotonic_ms()):
                return
            reservation.circuits.add(circuit)
            try:
                on_admitted()
                callee = await self._call_member(reservation, circuit)
                self._count_frame(circuit, first_frame)
                await callee.send_bytes(first_frame)
                await splice_sockets(caller, callee, partial(self._count_frame, circuit))
            finally:
                reservation.circuits.remove(circuit)

    async def _call_member(self, reservation: Reservation, circuit: Circuit) -> WebSocket:
        """Announce a caller to the member and return the socket that picks it up. Raises TimeoutError."""
        token = self._context.env.random_bytes(CIRCUIT_TOKEN_BYTES)
        self._tokens[circuit.member_id, token] = circuit
        reservation.connection.send(CallerMessage(token))
        try:
            async with asyncio.timeout(CIRCUIT_TOKEN_TTL_MS / 1000):
                return await circuit.callee
        finally:
            self._tokens.pop((circuit.member_id, token), None)

    def _has_capacity(self, reservation: Reservation, circuit: Circuit) -> bool:
        relay_quota = Quota(self._context.config.max_circuits, MAX_CIRCUITS_PER_CLIENT)
        member_quota = Quota(MAX_CIRCUITS_PER_RESERVATION, MAX_CIRCUITS_PER_CLIENT_AND_RESERVATION)
        return (
            ClientUsage(other.client for other in self._list_circuits()).has_room(circuit.client, relay_quota)
            and ClientUsage(other.client for other in reservation.circuits).has_room(circuit.client, member_quota)
            and not self._is_caller_over_budget(circuit)
        )

    def _list_circuits(self) -> list[Circuit]:
        return [circuit for reservation in self._reservations.values() for circuit in reservation.circuits]

    # Traffic

    @property
    def _max_bytes_per_month(self) -> int:
        return self._context.config.max_circuit_mb_per_month * MIB

    @property
    def _max_bytes_per_member_and_day(self) -> int:
        return int(DAILY_SHARE_PER_MEMBER * self._max_bytes_per_month)

    def _is_member_over_budget(self, member_id: bytes) -> bool:
        return self._member_traffic.get(member_id, self._context.env.now_ms()) >= self._max_bytes_per_member_and_day

    def _is_caller_over_budget(self, circuit: Circuit) -> bool:
        """Return whether a caller has had its share of the relay's traffic, or of that of the member whom it calls.

        Only whole networks are counted, since one honest caller with a backup needs as much as a network may have.
        """
        if (network := get_network(circuit.client)) is None:
            return False
        now_ms = self._context.env.now_ms()
        left_bytes = self._max_bytes_per_month - self._traffic.roll_over(now_ms).byte_count
        if self._network_traffic.get(network, now_ms) >= DAILY_SHARE_PER_NETWORK * left_bytes:
            return True
        quota = Quota(self._max_bytes_per_member_and_day, self._max_bytes_per_member_and_day)
        own_bytes = self._caller_traffic.get((circuit.member_id, network), now_ms)
        member_bytes = self._member_traffic.get(circuit.member_id, now_ms)
        return not quota.allows(member_bytes, [(Party(network, NETWORK), own_bytes)])

    def _count_frame(self, circuit: Circuit, frame: bytes) -> None:
        """Count a frame before it is forwarded. Raises ConnectionError if the caller has used up its daily budget."""
        if self._is_caller_over_budget(circuit):
            raise ConnectionAbortedError
        now_ms = self._context.env.now_ms()
        byte_count = len(frame) + FRAME_OVERHEAD_BYTES
        self._traffic = self._traffic.roll_over(now_ms).add(byte_count)
        self._member_traffic.add(circuit.member_id, byte_count, now_ms)
        if (network := get_network(circuit.client)) is not None:
            self._network_traffic.add(network, byte_count, now_ms)
            self._caller_traffic.add((circuit.member_id, network), byte_count, now_ms)
        if self._traffic.byte_count >= self._max_bytes_per_month or self._is_member_over_budget(circuit.member_id):
            self._check_reservations()

    async def _save_traffic(self) -> None:
        traffic = self._traffic
        self._saved_ms = self._context.env.monotonic_ms()
        if traffic == self._saved_traffic:
            return
        try:
            await self._host.write(save_traffic, traffic)
        except StorageError as error:
            log.warning("Cannot save the circuit relay's traffic count: %s", error)
        else:
            self._saved_traffic = traffic
