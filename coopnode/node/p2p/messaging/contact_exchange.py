"""Exchanges addresses and keys between a former member and the others, since gossip no longer does.

Either side sends their contact after a delivery, and asks for the other's when one fails. A former member also
announces every change. See protocol/spec/messaging.md, section 1.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging import recovery
from coopnode.node.p2p.messaging.addresses_and_relays import (
    get_contact,
    get_member_addresses,
    list_dialable_addresses,
    list_relays,
)
from coopnode.node.p2p.messaging.outbox import MAX_BACKOFF_MS, DeliveryBatch
from coopnode.node.p2p.messaging.send_receive import DeliveryResult
from coopnode.node.p2p.peer_client import CONNECT_TIMEOUT_S, CONTACTS_PATH, PeerClient, PeerRequestError
from coopnode.node.state import key_acceptance, last_contacts
from coopnode.node.state.context import NodeContext
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol import validation
from coopnode.protocol.crypto.identity import decode_identity_statement
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_ITEMS, MAX_PACKET_BATCH_BYTES, MAX_STATEMENT_BYTES
from coopnode.protocol.messaging.envelopes import RECEIVED
from coopnode.protocol.p2p.items import ItemKind

log = logging.getLogger(__name__)
MAX_OTHER_SOURCES = 3
"""How many addresses are asked besides the recipient's own."""
MAX_CONCURRENT_ANNOUNCEMENTS = 8
MIN_ANNOUNCEMENT_INTERVAL_S = 2.0
_STATEMENTS = validation.array(validation.blob(65, MAX_STATEMENT_BYTES + 64), 0, MAX_ITEMS)
_BUNDLE_SHAPE = (("identities", _STATEMENTS), ("contacts", _STATEMENTS))


def encode_bundle(tx: Transaction, context: NodeContext, member_id: bytes) -> bytes:
    """Return the key changes and contacts of a member and of the relays through which they are reached."""
    coop = context.require_coop()
    contact = get_contact(tx, member_id)
    circuit_relays = () if contact is None else contact.fields.get("circuit_relays", ())
    named_ids = dict.fromkeys([member_id, *list_relays(contact), *circuit_relays])
    member_ids = [key for key in named_ids if key in coop.state.members]
    identities = [statement.signed.to_bytes() for key in member_ids for statement in coop.identities[key].log[1:]]
    contacts = filter(None, (get_contact(tx, key) for key in member_ids))
    return encode([identities[:MAX_ITEMS], [statement.signed.to_bytes() for statement in contacts]])


def import_bundle(tx: Transaction, context: NodeContext, data: bytes) -> None:
    """Store what is new in a bundle, and retry the deliveries that it may repair. Raises ProtocolError.

    A current member takes only former members' statements. The rest comes by gossip, which has quotas.
    """
    identities, encoded_contacts = validation.check_row(decode(data, MAX_PACKET_BATCH_BYTES), _BUNDLE_SHAPE)
    contacts = [statements.decode_statement_as(contact, statements.CONTACT) for contact in encoded_contacts]
    for statement in identities:
        author_id = tx.gossip_items.get_member_id(decode_identity_statement(statement).prev or b"")
        if context.has_left or context.require_coop().is_former_member(author_id or b""):
            context.ingest_items(tx, [(ItemKind.IDENTITY, statement)])
    before = [get_contact(tx, contact.member_id) for contact in contacts]
    for contact in contacts:
        _import_contact(tx, context, contact)
    if before != [get_contact(tx, contact.member_id) for contact in contacts]:
        retry_deliveries(tx, context)


def _import_contact(tx: Transaction, context: NodeContext, contact: statements.SignedStatement) -> None:
    coop = context.require_coop()
    if coop.is_former_member(contact.member_id):
        if last_contacts.update_contact(tx, coop, contact) and "recover_since_ms" in contact.fields:
            recovery.serve_recovery_requests(tx, context, [(contact.member_id, contact.fields["recover_since_ms"])])
    elif context.has_left:
        context.ingest_items(tx, [(ItemKind.STATEMENT, contact.signed.to_bytes())])


def retry_deliveries(tx: Transaction, context: NodeContext) -> None:
    """End the backoff of all waiting messages, because a new address may be the recipient's or their relay's."""
    if sum(map(tx.messages.retry_now, context.require_state().members)):
        tx.post_commit.has_outgoing_messages = True


async def exchange_contacts(
    host: PeerHost, client: PeerClient, batch: DeliveryBatch, results: Sequence[DeliveryResult]
) -> None:
    """Follow up a delivery from or to a former member. *results* is empty if the recipient was unreachable."""
    if results:
        bundle = await host.read(encode_bundle, host.context, host.context.member_id)
        await _send_bundle(client, batch.member_id, batch.addresses, bundle)
    # A message that was received is retried too if its receipt bears an unknown key.
    is_retry = any(envelope.entry.attempts for envelope in batch.envelopes)
    if is_retry or all(status != RECEIVED for status, _ in results):
        await _fetch_contact(host, client, batch)


async def _send_bundle(
    client: PeerClient, member_id: bytes, addresses: Sequence[PeerAddressRow], bundle: bytes
) -> bool:
    """Return whether the member has taken the bundle."""
    try:
        await client.request_member(
            member_id, addresses, CONTACTS_PATH, bundle, max_bytes=4096, timeout_s=CONNECT_TIMEOUT_S
        )
    except PeerRequestError as error:
        log.debug("Cannot send our contact: %s", error)
        return False
    return True


async def _fetch_contact(host: PeerHost, client: PeerClient, batch: DeliveryBatch) -> None:
    """Ask the recipient of *batch* and a few other members for the recipient's current contact."""

    async def fetch(address: PeerAddressRow) -> None:
        assert address.member_id is not None
        path = f"{CONTACTS_PATH}/{batch.member_id.hex()}"
        try:
            response = await client.request_member(
                address.member_id, [address], path, max_bytes=MAX_PACKET_BATCH_BYTES, timeout_s=CONNECT_TIMEOUT_S
            )
            await host.write(import_bundle, host.context, response.body)
        except (PeerRequestError, ProtocolError) as error:
            log.debug("Cannot fetch a contact from %s: %s", address.url, error)

    known = await host.read(list_dialable_addresses, host.context)
    others = [address for address in known if address.member_id not in (None, batch.member_id)]
    await asyncio.gather(*map(fetch, [*batch.addresses, *others[:MAX_OTHER_SOURCES]]))


class ContactAnnouncer:
    """Sends a former member's bundle to everyone on the roster, at each start and when it changes.

    Waiting for a delivery would not do: a restored node does not know whose messages it has lost.
    """

    def __init__(self, host: PeerHost, client: PeerClient) -> None:
        self._host = host
        self._client = client
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_ANNOUNCEMENTS)
        self._bundle = b""
        self._pending_ids: set[bytes] = set()
        """The members who have not taken `_bundle` yet."""
        self._retry_at_ms: dict[tuple[bytes, str], int] = {}
        """Monotonic times by member and URL, so that a new address is tried at once."""

    async def run(self) -> None:
        """Announce until canceled. Does nothing during the membership."""
        context = self._host.context
        watcher = context.wakeups.watch(NodeChange.DATA)
        while True:
            timeout_s = None
            if context.has_left and context.publisher.halt_reason is None:
                await self._announce()
                timeout_s = MAX_BACKOFF_MS / 1000
            await watcher.wait(timeout_s, min_interval_s=MIN_ANNOUNCEMENT_INTERVAL_S)

    async def _announce(self) -> None:
        context = self._host.context
        signing_key = context.keys.identity.current.key
        bundle = await self._host.read(encode_bundle, context, context.member_id)
        if bundle != self._bundle:
            self._bundle = bundle
            self._pending_ids = set(context.require_state().members) - {context.member_id}
            self._retry_at_ms.clear()
        await asyncio.gather(*(self._announce_to(member_id, signing_key) for member_id in self._pending_ids))

    async def _announce_to(self, member_id: bytes, signing_key: bytes) -> None:
        context = self._host.context
        async with self._semaphore:
            now_ms = context.env.monotonic_ms()
            addresses = await self._host.read(get_member_addresses, member_id)
            due = [address for address in addresses if self._retry_at_ms.get((member_id, address.url), 0) <= now_ms]
            self._retry_at_ms |= {(member_id, address.url): now_ms + MAX_BACKOFF_MS for address in due}
            if due and await _send_bundle(self._client, member_id, due, self._bundle):
                self._pending_ids.remove(member_id)
                await self._host.write(_record_announcement, member_id, signing_key)


def _record_announcement(tx: Transaction, member_id: bytes, signing_key: bytes) -> None:
    key_acceptance.record_acceptance(tx, signing_key)
    if tx.messages.retry_now(member_id):
        tx.post_commit.has_outgoing_messages = True
