"""The delivery loop: retry direct messages until acknowledged, and fetch ours from relays.

Each recipient has its own task, so an offline member blocks no other. All delivery state is in the database and
survives a crash. A power failure can undo the record of a delivery; the message is then sent and acknowledged again.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from coopnode.common.features import get_index, get_modules
from coopnode.node.p2p import peer_clocks
from coopnode.node.p2p.hooks import run_module_maintenance
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging import contact_exchange, outbox, recovery, send_receive
from coopnode.node.p2p.messaging.addresses_and_relays import build_messaging_fields, get_contact, get_member_addresses
from coopnode.node.p2p.messaging.http_requests import MESSAGES_PATH, RELAY_FETCH_PATH, post_packets
from coopnode.node.p2p.messaging.outbox import MAX_BACKOFF_MS, DeliveryBatch
from coopnode.node.p2p.peer_client import PeerClient, PeerRequestError
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.isolation import set_aside
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.state.supervision import cancel_tasks, contain_errors, idle, waiting
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.node.storage.database import is_storage_failure
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_FETCH_ACKS
from coopnode.protocol.messaging import envelopes as messaging_envelopes

log = logging.getLogger(__name__)
POLL_INTERVAL_S = 1.0
MAX_CONCURRENT_DELIVERIES = 8
RELAY_POLL_INTERVAL_S = 300.0
"""How often a publicly reachable node polls its relays, which only collect messages while it is offline."""
LONG_POLL_TIMEOUT_S = 25
"""How long a relay may hold a long-poll request open."""
RETRY_DELAY_S = 5.0
RECONNECT_PERIOD_MS = 60_000
"""How long after a member has connected their messages are retried without backoff.

A member behind a router connects before their relay can pass on a call, so the first attempt often fails.
"""
RECONNECT_RETRY_MS = 10_000
MAINTENANCE_INTERVAL_S = 60.0
STARTUP_MAINTENANCE_RUNS = 12
"""Number of maintenance runs at the short interval after startup."""
STATUS_FAILED = "failed"
"""Result for an incoming message that hit an internal error; it does not mean that the message is invalid."""


class MessageDeliveryService:
    """Delivers and fetches the direct messages of a running node."""

    def __init__(self, host: PeerHost, client: PeerClient) -> None:
        self._host = host
        self._client = client
        self._watcher = host.context.wakeups.watch(NodeChange.NETWORK)
        self._wake_count = 0
        self._deliveries: dict[bytes, asyncio.Task[None]] = {}
        """Deliveries in progress, by member ID."""
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_DELIVERIES)
        self._connected_at_ms: dict[bytes, int] = {}
        """When each connected member was first seen, by the monotonic clock."""
        self._next_due_ms: int | None = 0
        """When the next delivery is due, if known."""
        self._poll_relays = asyncio.Event()
        """Set when a relay may have messages for us."""

        self._run_maintenance = asyncio.Event()
        """Set when the node may publish, so that messages received earlier get handled."""
        self.pollers: defaultdict[bytes, set[asyncio.Event]] = defaultdict(set)
        """Pending long polls by member, woken when a message is stored for them."""
        self._urls: Sequence[str] = ()
        self._circuit_relays: Sequence[bytes] = ()

    async def announce(self, urls: Sequence[str]) -> None:
        """Publish this node's signed contact details with these URLs, and wake the maintenance task."""
        self._urls = urls
        await self._publish_contact()
        self._run_maintenance.set()

    async def announce_circuit_relays(self, relays: Sequence[bytes]) -> None:
        """Publish this node's signed contact details with the members that forward connections to it."""
        self._circuit_relays = relays
        await self._publish_contact()

    async def _publish_contact(self) -> None:
        context = self._host.context

        def publish(tx: Transaction) -> None:
            if not (context.is_member or context.has_left):
                return
            fields = build_messaging_fields(tx, context)
            if self._circuit_relays:
                fields["circuit_relays"] = list(self._circuit_relays)
            context.publish_contact(tx, self._urls, fields)

        await self._host.run_action(publish)

    def wake(self) -> None:
        """Check the outbox now."""
        self._next_due_ms = 0
        self._wake_count += 1
        self._watcher.wake()

    async def run(self) -> None:
        """Deliver due messages until cancelled."""
        announcer = contact_exchange.ContactAnnouncer(self._host, self._client)
        background_tasks = [
            self._host.context.tasks.start("relay polling", self._poll_relays_loop),
            self._host.context.tasks.start("message maintenance", self._maintenance_loop),
            self._host.context.tasks.start("contact announcements", announcer.run),
        ]
        try:
            while True:
                timeout_s: float | None = POLL_INTERVAL_S
                with contain_errors():  # a restart would cancel the running deliveries
                    await self._start_due_deliveries()
                    timeout_s = self._get_timeout_s()
                await self._watcher.wait(timeout_s, min_interval_s=POLL_INTERVAL_S)
        finally:
            await cancel_tasks(*background_tasks, *self._deliveries.values())

    def _get_timeout_s(self) -> float | None:
        context = self._host.context
        if self._next_due_ms is None or context.coop is None:
            return None
        return max(POLL_INTERVAL_S, min(self._next_due_ms - context.env.now_ms(), MAX_BACKOFF_MS) / 1000)

    async def _maintenance_loop(self) -> None:
        """Periodically rotate the encryption key, replace unusable relay nodes and process postponed messages."""
        # Relays are chosen from contact statements, which arrive soon after startup.
        startup_runs = STARTUP_MAINTENANCE_RUNS
        check_recovery_requests = True  # a crash may have interrupted the handling of a recovery request
        while True:
            await idle(RETRY_DELAY_S if startup_runs else MAINTENANCE_INTERVAL_S, self._run_maintenance)
            self._run_maintenance.clear()
            startup_runs = max(0, startup_runs - 1)
            with contain_errors():
                await self._publish_contact()
                maintain = partial(run_message_maintenance, context=self._host.context)
                await self._host.run_action(partial(maintain, check_recovery_requests=check_recovery_requests))
                check_recovery_requests = False

    # Outgoing

    async def _start_due_deliveries(self) -> None:
        """Start a delivery for each member with due messages."""
        context = self._host.context
        connected = frozenset(self._host.get_connections())
        if context.coop is None:
            return
        if reconnected := connected.difference(self._connected_at_ms):  # retry immediately for these
            if await self._host.write_without_sync(lambda tx: sum(map(tx.messages.retry_now, reconnected))):
                self._next_due_ms = 0
            self._poll_relays.set()
        now_ms = context.env.monotonic_ms()
        self._connected_at_ms = {member_id: self._connected_at_ms.get(member_id, now_ms) for member_id in connected}
        if self._next_due_ms is None or 0 < self._next_due_ms - context.env.now_ms() <= MAX_BACKOFF_MS:
            return  # a delay beyond the maximum backoff means that the clock was set back, and is not honored
        wake_count = self._wake_count
        next_due_ms, batches = await self._host.read(_read_outbox, context, frozenset(self._deliveries))
        if any(batch.postponed for batch in batches):
            await self._host.write_without_sync(lambda tx: outbox.record_postponed(tx, context, batches))
        for batch in batches:
            if batch.envelopes:
                self._deliveries[batch.member_id] = asyncio.create_task(
                    self._deliver_batch(batch), name="message delivery"
                )
        if wake_count == self._wake_count:  # otherwise a message may have been queued after that snapshot
            self._next_due_ms = next_due_ms

    async def _deliver_batch(self, batch: DeliveryBatch) -> None:
        """Deliver a batch of messages to the recipient or, failing that, to the recipient's relay nodes."""
        context = self._host.context
        body = messaging_envelopes.encode_packet_batch([envelope.data for envelope in batch.envelopes])
        has_more = True
        results: Sequence[send_receive.DeliveryResult] = ()

        def record_results(tx: Transaction) -> bool:
            outbox.record_delivery_results(tx, context, batch, results)
            return tx.messages.get_next_due_ms() is not None

        try:
            async with self._semaphore:
                try:
                    response = await post_packets(self._client, batch.member_id, batch.addresses, MESSAGES_PATH, body)
                    results = messaging_envelopes.decode_delivery_results(response)
                    wake_count = self._wake_count
                    has_more = await self._host.write_without_sync(record_results) or wake_count != self._wake_count
                except (PeerRequestError, ProtocolError) as error:
                    error_message = str(error)
                    relay_counts = await self._send_to_relays(batch)
                    max_wait_ms = self._get_max_backoff_ms(batch.member_id)
                    await self._host.write_without_sync(
                        lambda tx: outbox.record_unreachable(
                            tx, context, batch, error_message, relay_counts, max_wait_ms=max_wait_ms
                        )
                    )
            if context.has_left or context.require_coop().is_former_member(batch.member_id):
                await contact_exchange.exchange_contacts(self._host, self._client, batch, results)
        except Exception:  # the messages remain due and will be retried
            log.exception("Message delivery failed")
            await asyncio.sleep(RETRY_DELAY_S)
        finally:
            del self._deliveries[batch.member_id]
            if has_more:
                self.wake()

    def _get_max_backoff_ms(self, member_id: bytes) -> int:
        connected_at_ms = self._connected_at_ms.get(member_id)
        if connected_at_ms is None or self._host.context.env.monotonic_ms() - connected_at_ms > RECONNECT_PERIOD_MS:
            return MAX_BACKOFF_MS
        return RECONNECT_RETRY_MS

    async def _send_to_relays(self, batch: DeliveryBatch) -> list[int]:
        """Send messages to an offline recipient's relay nodes. Return, per message, how many relays stored it."""
        relay_counts = [0] * len(batch.envelopes)
        indexes = [index for index, envelope in enumerate(batch.envelopes) if outbox.needs_relay(envelope.entry)]
        if not indexes:
            return relay_counts
        body = messaging_envelopes.encode_packet_batch([batch.envelopes[index].data for index in indexes])
        if batch.is_relayed_here:
            stored = await self.receive([batch.envelopes[index].data for index in indexes])
            for index, result in zip(indexes, stored, strict=True):
                relay_counts[index] += outbox.is_stored_by_relay(result)
        for relay_id, addresses in batch.relays:
            try:
                response = await post_packets(self._client, relay_id, addresses, MESSAGES_PATH, body)
                results = messaging_envelopes.decode_delivery_results(response)
            except (PeerRequestError, ProtocolError) as error:
                log.debug("Cannot send messages to a relay: %s", error)
                continue
            for index, result in zip(indexes, results, strict=False):
                relay_counts[index] += outbox.is_stored_by_relay(result)
        return relay_counts

    # Incoming

    async def _poll_relays_loop(self) -> None:
        """Fetch the messages that relay nodes hold for us. A node without a public address long-polls each relay."""
        polls: dict[bytes, asyncio.Task[None]] = {}
        watcher = self._host.context.wakeups.watch(NodeChange.DATA)
        try:
            while True:
                self._poll_relays.clear()
                relays, is_unreachable = await self._host.read(_load_own_relays, self._host.context)
                if not relays and not polls:
                    await watcher.wait(None, min_interval_s=POLL_INTERVAL_S)
                    continue
                if not is_unreachable:
                    await asyncio.gather(
                        *(self._fetch_from_relay(relay_id, addresses, 0) for relay_id, addresses in relays.items())
                    )
                    await idle(RELAY_POLL_INTERVAL_S if relays else RETRY_DELAY_S, self._poll_relays)
                    continue
                for relay_id, addresses in relays.items():
                    if relay_id not in polls:
                        polls[relay_id] = asyncio.create_task(self._long_poll(relay_id, addresses))
                with waiting():
                    done, _ = await asyncio.wait(
                        polls.values(), timeout=RETRY_DELAY_S, return_when=asyncio.FIRST_COMPLETED
                    )
                polls = {relay_id: task for relay_id, task in polls.items() if task not in done}
        finally:
            await cancel_tasks(*polls.values())

    async def _long_poll(self, relay: bytes, addresses: tuple[PeerAddressRow, ...]) -> None:
        """Long-poll one relay node for our messages, and pause if the request fails."""
        if not await self._fetch_from_relay(relay, addresses, LONG_POLL_TIMEOUT_S):
            await asyncio.sleep(RETRY_DELAY_S)

    async def _fetch_from_relay(self, relay: bytes, addresses: tuple[PeerAddressRow, ...], wait_s: int) -> bool:
        """Fetch all messages that one relay node holds for us; return whether it responded properly."""
        acknowledged_ids = b""
        path = f"{RELAY_FETCH_PATH}?wait={wait_s}" if wait_s else RELAY_FETCH_PATH
        try:
            while True:
                request = await self._host.read(_sign_fetch_request, self._host.context, relay, acknowledged_ids)
                response = await post_packets(self._client, relay, addresses, path, request, wait_s=wait_s)
                if not (envelopes := messaging_envelopes.decode_packet_batch(response)):
                    return True
                packets = map(messaging_envelopes.decode_packet, envelopes)
                received_ids = b"".join(packet.packet_id for packet in packets)[: 32 * MAX_FETCH_ACKS]
                if received_ids == acknowledged_ids:  # otherwise the relay could keep us looping forever
                    raise PeerRequestError("the relay resent messages that were already acknowledged")
                await self.receive(envelopes, from_relay=True)
                acknowledged_ids = received_ids
        except (PeerRequestError, ProtocolError) as error:
            log.debug("Cannot fetch messages from a relay: %s", error)
        except Exception:  # the relay keeps unacknowledged messages for the next fetch
            log.exception("Fetching messages from a relay failed")
        return False

    async def receive(self, envelopes: list[bytes], *, from_relay: bool = False) -> list[send_receive.DeliveryResult]:
        """Durably store incoming messages and return a result for each. On a database error, nothing is stored."""
        await peer_clocks.wait_for_comparison(self._host.context)  # Waiting orders would be invoiced at once.
        try:
            return await self._receive_batch(envelopes, from_relay=from_relay)
        except Exception as error:  # one failing envelope must not block the others
            if is_storage_failure(error):
                raise
        return [await self._receive_single(envelope, from_relay=from_relay) for envelope in envelopes]

    async def _receive_batch(
        self, envelopes: list[bytes], *, from_relay: bool, postpone_replies: bool = False
    ) -> list[send_receive.DeliveryResult]:
        def receive(tx: Transaction) -> list[send_receive.DeliveryResult]:
            mailbox = send_receive.MessageBox(tx, self._host.context, postpone_replies=postpone_replies)
            return mailbox.receive(envelopes, from_relay=from_relay)

        results = await self._host.run_action(receive)
        for data, (status, _) in zip(envelopes, results, strict=True):
            if status == messaging_envelopes.STORED:
                for arrived in self.pollers.get(messaging_envelopes.decode_packet(data).recipient_id, ()):
                    arrived.set()
        return results

    async def _receive_single(self, envelope: bytes, *, from_relay: bool) -> send_receive.DeliveryResult:
        """Receive one message. If only the automatic reply fails, keep the message and reply later."""
        for postpone_replies in (False, True):
            try:
                results = await self._receive_batch(
                    [envelope], from_relay=from_relay, postpone_replies=postpone_replies
                )
            except Exception as error:
                if is_storage_failure(error):
                    raise
                failure = error
            else:
                return results[0]
        await self._host.write_without_sync(partial(_set_envelope_aside, self._host.context, envelope, failure))
        return STATUS_FAILED, b"internal error on the receiving node; its operator can find the cause in the log"


def _read_outbox(
    tx: Transaction, context: NodeContext, busy: frozenset[bytes]
) -> tuple[int | None, list[DeliveryBatch]]:
    """Return when the first message is due, or None if there is none, and the batches to send now."""
    due_ms = tx.messages.get_next_due_ms()
    return due_ms, [] if due_ms is None else outbox.build_due_batches(tx, context, busy)


def _set_envelope_aside(context: NodeContext, data: bytes, error: Exception, tx: Transaction) -> None:
    key = ""
    sender = b""
    with suppress(Exception):  # decoding may be what failed
        packet = messaging_envelopes.decode_packet(data)
        key = packet.fields["message_id"].hex()
        sender = packet.member_id
    set_aside(tx, send_receive.INBOX_JOB, key, error, context.env.now_ms(), member_id=sender)


def run_message_maintenance(tx: Transaction, context: NodeContext, *, check_recovery_requests: bool = False) -> None:
    """Run the message handlers' periodic work and, optionally, resend messages to members who restored a backup."""
    if context.coop is None:
        return
    recovery.advance_cursor_for_messages(tx)
    mailbox = send_receive.MessageBox(tx, context)
    if check_recovery_requests:
        recovery.serve_recovery_requests(tx, context, recovery.load_recovery_requests(tx))
    if not peer_clocks.can_run_timers(tx, context):
        return  # everything would expire, and that cannot be undone
    clocks = peer_clocks.get_comparison(tx)
    if clocks.has_peers and (not clocks.is_outvoted or context.clock.is_corrected) and mailbox.can_auto_reply:
        mailbox.redate_future_messages()
    for kind in get_index("messages"):
        if tx.modules.needs_maintenance(send_receive.get_message_owner(kind)):
            with mailbox.isolate(kind):
                send_receive.load_message_handler(kind).process_pending(mailbox)
    _enable_recovered_modules(tx, context)
    for name, module in get_modules().items():
        if tx.modules.was_used(module):
            with mailbox.isolate(name):
                run_module_maintenance(mailbox, module)
    mailbox.run_timers()


def _enable_recovered_modules(tx: Transaction, context: NodeContext) -> None:
    """Enable the modules whose records have come back from peers after a restore."""
    policies = own_records.get_own_records(tx, context, POLICY) if tx.meta.get(RESTORED_AT_KEY) else {}
    for module in get_modules().values():
        collections = module.collections if tx.modules.is_active(module) else ()
        if not tx.modules.was_enabled(module) and (
            any(key.startswith(module.policy_prefixes) for key in policies)
            or any(own_records.get_own_records(tx, context, collection) for collection in collections)
        ):
            tx.modules.enable(module)


def _load_own_relays(tx: Transaction, context: NodeContext) -> tuple[dict[bytes, tuple[PeerAddressRow, ...]], bool]:
    """Return the addresses of the nodes that store messages for us (relays), and whether we lack a public address."""
    contact = None if context.coop is None else get_contact(tx, context.member_id)
    if contact is None or context.publisher.halt_reason is not None:  # leave them to the copy that goes on
        return {}, False
    relays = {relay_id: tuple(get_member_addresses(tx, relay_id)) for relay_id in contact.fields["relays"]}
    return relays, not contact.fields["endpoints"]


def _sign_fetch_request(tx: Transaction, context: NodeContext, relay: bytes, acknowledged_ids: bytes) -> bytes:
    return messaging_envelopes.sign_packet(
        messaging_envelopes.FETCH,
        member_id=context.member_id,
        epoch=context.publisher.get_epoch(tx),
        recipient_id=relay,
        coop_id=context.require_coop().origin_id,
        seed=context.keys.signing_seed,
        acknowledged=acknowledged_ids,
    ).to_bytes()
