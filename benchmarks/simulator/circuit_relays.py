"""A simulated node that uses and offers circuit relays (protocol/spec/transport.md section 3).

Reservations use the real messages and timeouts, and relays are announced in real contact statements, so callers can
act on outdated ones. The network models the token exchange as a delay. A relay's limits are not modeled.
"""

from __future__ import annotations

from collections.abc import Iterator

from benchmarks.simulator.connection import SimulatedConnection
from benchmarks.simulator.dialer import POLL_INTERVAL_US, SimulatedDialer
from benchmarks.simulator.node import SimulatedNode
from coopnode.node.p2p.circuits.client import RESERVE_TIMEOUT_MS, WANTED_RELAYS
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.circuits import ReservationMessage, ReservationStatus, ReserveMessage
from coopnode.protocol.p2p.messages import WireMessage
from coopnode.protocol.p2p.overlay import count_missing_connections
from coopnode.protocol.p2p.session import SessionClosed


class CircuitNode(SimulatedNode):
    """Relays for others if it is reachable, and otherwise holds reservations at reachable members."""

    def _reset_volatile_state(self) -> None:
        super()._reset_volatile_state()
        self._asked: dict[SimulatedConnection, int] = {}
        """The connections on which this node has requested a reservation, and until when it waits for the answer."""
        self._announced: list[bytes] = []

    def _create_dialer(self) -> SimulatedDialer:
        return _CircuitDialer(self)

    def update_reservations(self) -> list[int]:
        """Ask connected members to relay and publish which ones do. Return the members to dial if those are too few."""
        now_ms = self.monotonic_ms()
        self._asked = {
            connection: deadline_ms
            for connection, deadline_ms in self._asked.items()
            if connection.is_open and (connection.holds_reservation or now_ms < deadline_ms)
        }
        direct = {
            connection.peer_number: connection
            for connection in self.connections
            if connection.is_admitted and not connection.is_visit and not connection.is_circuit
        }
        members = [number for number, is_reachable in enumerate(self.network.reachable) if is_reachable]
        self.env.random.shuffle(members)
        for connection in filter(None, map(direct.get, members)):
            if len(self._asked) < WANTED_RELAYS and not (
                connection in self._asked or connection.session.is_unresponsive
            ):
                self._asked[connection] = now_ms + RESERVE_TIMEOUT_MS
                self.send(connection, ReserveMessage())
        self._announce_relays()
        return [number for number in members if number not in direct][: WANTED_RELAYS - len(self._asked)]

    def _announce_relays(self) -> None:
        relays = sorted(peer for peer, connection in self.get_connections().items() if connection.holds_reservation)
        if relays != self._announced:
            self._announced = relays
            fields = {"name": f"Member {self.number}", "endpoints": [], "relays": [], "circuit_relays": relays}
            contact = self.env.coop.sign_statement(self.member, statements.CONTACT, self.now_ms(), fields)
            self.publish_statement(contact.signed.to_bytes())

    def iter_known_circuits(self) -> Iterator[tuple[int, int]]:
        """Yield the node numbers of each relay and its member, according to the stored contact statements."""
        number_by_id = self.env.coop.number_by_id
        for item in self.tx.gossip_items.list_by_topic(statements.CONTACT.encode()):
            contact = statements.decode_statement(item.data)
            for relay_id in contact.fields["circuit_relays"]:
                yield number_by_id[relay_id], number_by_id[contact.member_id]

    def _on_message(self, connection: SimulatedConnection, message: WireMessage) -> None:
        match message:
            case ReserveMessage():
                self.network.reservations.setdefault((self.number, connection.peer_number), [])
                connection.mark_reservation()
                self.send(connection, ReservationMessage(ReservationStatus.ACCEPTED))
            case ReservationMessage():
                connection.mark_reservation()
            case _:
                super()._on_message(connection, message)

    def _on_closed(self, connection: SimulatedConnection, closed: SessionClosed) -> None:
        if connection.holds_reservation and self.network.reachable[self.number]:
            self.network.end_reservation(self.number, connection.peer_number, resets=True)
        super()._on_closed(connection, closed)


class _CircuitDialer(SimulatedDialer):
    """Also maintains the node's reservations, and dials circuits while it has too few connections."""

    def __init__(self, node: CircuitNode) -> None:
        super().__init__(node, node.sync)
        self._circuit_node = node

    def dial_missing_peers(self) -> None:
        super().dial_missing_peers()
        node = self._circuit_node
        self.next_dial_us = node.scheduler.now_us + POLL_INTERVAL_US
        if not node.network.reachable[node.number]:
            for number in node.update_reservations():
                self._dial(number, visit=False)
        pending = sum(not node.network.reachable[number] for number in self._dialing)
        missing = count_missing_connections(node.get_neighbors().values()) - pending
        if missing <= 0:
            return
        connections = node.get_connections().values()
        connected = {node.number, *(connection.peer_number for connection in connections)}
        relays = {
            connection.peer_number
            for connection in connections
            if connection.is_outbound and not connection.session.is_unresponsive
        }
        circuits = [pair for pair in node.iter_known_circuits() if pair[0] in relays and pair[1] not in connected]
        node.env.random.shuffle(circuits)
        for relay, number in circuits:
            if missing:
                missing -= self._dial(number, visit=False, relay=relay)
