"""Deterministic in-memory replacement for the HTTP message delivery loop."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from coopnode.node.p2p.messaging import delivery, outbox
from coopnode.node.p2p.messaging import relay as messaging_relay
from coopnode.node.p2p.messaging.addresses_and_relays import build_messaging_fields
from coopnode.node.p2p.messaging.outbox import DeliveryBatch
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging import envelopes as messaging_envelopes
from coopnode.protocol.messaging.envelopes import FETCH, RECEIPT, RECEIVED
from tests.support.members import InMemoryCoop


@dataclass
class FakeTransport:
    """Delivers messages between the nodes of a test network. Offline nodes neither send nor receive."""

    net: InMemoryCoop
    is_lost: Callable[[str, str], bool] = lambda source, target: False
    """Returns whether a request or response from source to target is lost."""
    sent: list[tuple[str, str, bytes]] = field(default_factory=list)
    """Every envelope sent, as (source, target, bytes)."""
    acknowledged: set[tuple[bytes, bytes]] = field(default_factory=set)
    """(message ID, member ID) of each receipt that reached the message's sender."""

    def publish_contacts(self, *names: str) -> None:
        """Publish contact records. Runs twice, because relays are chosen among members that have published one."""
        for _ in range(2):
            for name in names or tuple(self.net.members):
                self.net.run_operation(name, _publish_contact, [f"http://{name}.test"])

    def execute(self, name: str, action: Callable[..., Any], /, **arguments: Any) -> Any:
        """Run an operation on one node, then deliver all resulting messages."""
        result = self.net.run_operation(name, action, **arguments)
        self.deliver_all()
        return result

    def deliver_all(self, rounds: int = 100) -> None:
        """Deliver messages until none are due."""
        for _ in range(rounds):
            if not sum(self.deliver_from(name) for name in self.net.get_online_names()):
                return
        raise AssertionError("message delivery did not terminate")

    def deliver_from(self, name: str) -> int:
        """Deliver one node's due messages and return the number of batches."""
        context = self.net[name].context
        if context.coop is None:
            return 0
        batches = context.database.read(outbox.build_due_batches, context, ())
        context.write(outbox.record_postponed, context, batches)
        for batch in batches:
            if batch.envelopes:
                self._deliver_batch(name, context, batch)
        return len(batches)

    def fetch_from_relay(self, name: str, relay: str) -> int:
        """Fetch a member's messages from a relay and return their number."""
        context = self.net[name].context
        relay_context = self.net[relay].context
        done = b""
        total = 0
        while True:
            call = messaging_envelopes.sign_packet(
                FETCH,
                member_id=context.member_id,
                epoch=0,
                recipient_id=relay_context.member_id,
                coop_id=context.require_coop().coop_id,
                seed=context.keys.signing_seed,
                acknowledged=done,
            )
            envelopes = relay_context.write(messaging_relay.handle_fetch_request, relay_context, call)
            if not envelopes:
                return total
            total += len(envelopes)
            self.receive(name, envelopes, fetched=True)
            done = b"".join(messaging_envelopes.decode_packet(item).packet_id for item in envelopes)

    def receive(self, name: str, envelopes: list[bytes], *, fetched: bool = False) -> list[tuple[str, bytes]]:
        """Pass envelopes to a node's message box."""
        context = self.net[name].context

        def receive_envelopes(tx: Transaction, _: NodeContext) -> list[tuple[str, bytes]]:
            mailbox = MessageBox(tx, context)
            return mailbox.receive(envelopes, from_relay=fetched)

        return self.net.run_operation(name, receive_envelopes)

    def retry_now(self, name: str) -> None:
        """Make all of a node's pending messages due immediately."""
        context = self.net[name].context
        context.write(lambda tx: [tx.messages.retry_now(item.member_id) for item in tx.messages.list_unacknowledged()])

    def run_maintenance(self, *names: str) -> None:
        """Run the maintenance that a running node performs every minute."""
        for name in names or tuple(self.net.get_online_names()):
            self.net.run_operation(name, _publish_contact, [f"http://{name}.test"])
            self.net.run_operation(name, lambda tx, context: delivery.run_message_maintenance(tx, context))

    def _deliver_batch(self, name: str, context: NodeContext, batch: DeliveryBatch) -> None:
        recipient = next(other for other, shop in self.net.members.items() if shop.member_id == batch.member_id)
        envelopes = [item.data for item in batch.envelopes]
        self.sent += [(name, recipient, item) for item in envelopes]
        if recipient in self.net.offline or self.is_lost(name, recipient):
            relay_counts = [0] * len(envelopes)
            relay_indexes = [number for number, item in enumerate(batch.envelopes) if outbox.needs_relay(item.entry)]
            for relay, _ in batch.relays:
                relay_name = next(other for other, shop in self.net.members.items() if shop.member_id == relay)
                if relay_indexes and relay_name not in self.net.offline:
                    results = self.receive(relay_name, [envelopes[number] for number in relay_indexes])
                    for number, result in zip(relay_indexes, results, strict=True):
                        relay_counts[number] += outbox.is_stored_by_relay(result)
            context.write(outbox.record_unreachable, context, batch, "away", relay_counts)
            return
        results = self.receive(recipient, envelopes)
        if self.is_lost(recipient, name):
            context.write(outbox.record_unreachable, context, batch, "no answer", [0] * len(envelopes))
        else:
            context.write(outbox.record_delivery_results, context, batch, results)
            for (verdict, _), item in zip(results, map(messaging_envelopes.decode_packet, envelopes), strict=True):
                if verdict == RECEIVED:
                    receiver = item.member_id if item.kind == RECEIPT else item.recipient_id
                    self.acknowledged.add((item.fields["message_id"], receiver))


def _publish_contact(tx: Transaction, context: NodeContext, urls: list[str]) -> None:
    context.publish_contact(tx, urls, build_messaging_fields(tx, context))
