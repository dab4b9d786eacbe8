"""Keeps a former member's copy of the others' addresses and encryption keys current, since gossip no longer does.

A member sends their contact after each delivery to a former member, who also asks for it when a delivery fails. Both
are best effort. See protocol/spec/messaging.md, section 1.
"""

from __future__ import annotations

import asyncio
import logging

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact, list_dialable_addresses, list_relays
from coopnode.node.p2p.messaging.outbox import DeliveryBatch
from coopnode.node.p2p.peer_client import CONNECT_TIMEOUT_S, CONTACTS_PATH, PeerClient, PeerRequestError
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol import validation
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_ITEMS, MAX_PACKET_BATCH_BYTES, MAX_STATEMENT_BYTES
from coopnode.protocol.p2p.items import ItemKind

log = logging.getLogger(__name__)
MAX_OTHER_SOURCES = 3
"""How many addresses are asked besides the recipient's own."""
_STATEMENTS = validation.array(validation.blob(65, MAX_STATEMENT_BYTES + 64), 0, MAX_ITEMS)
_BUNDLE_SHAPE = (("identities", _STATEMENTS), ("contacts", _STATEMENTS))


def encode_bundle(tx: Transaction, context: NodeContext, member_id: bytes) -> bytes:
    """Return the key changes and contacts of a member and of the relays through which they are reached."""
    coop = context.require_coop()
    contact = get_contact(tx, member_id)
    circuit_relays = () if contact is None else contact.fields.get("circuit_relays", ())
    member_ids = list(filter(coop.state.is_member, dict.fromkeys([member_id, *list_relays(contact), *circuit_relays])))
    identities = [statement.signed.to_bytes() for key in member_ids for statement in coop.identities[key].log[1:]]
    contacts = filter(None, (get_contact(tx, key) for key in member_ids))
    return encode([identities[:MAX_ITEMS], [statement.signed.to_bytes() for statement in contacts]])


def import_bundle(tx: Transaction, context: NodeContext, data: bytes) -> None:
    """Store what is new in a bundle, and retry the deliveries that it may repair. Raises ProtocolError."""
    identities, encoded_contacts = validation.check_row(decode(data, MAX_PACKET_BATCH_BYTES), _BUNDLE_SHAPE)
    contacts = [statements.decode_statement_as(contact, statements.CONTACT) for contact in encoded_contacts]
    context.ingest_items(tx, [(ItemKind.IDENTITY, statement) for statement in identities])
    before = [get_contact(tx, contact.member_id) for contact in contacts]
    context.ingest_items(tx, [(ItemKind.STATEMENT, contact) for contact in encoded_contacts])
    if before != [get_contact(tx, contact.member_id) for contact in contacts]:
        retry_deliveries(tx, context)


def retry_deliveries(tx: Transaction, context: NodeContext) -> None:
    """End the backoff of all waiting messages, because a new address may be the recipient's or their relay's."""
    if sum(map(tx.messages.retry_now, context.require_state().members)):
        tx.post_commit.has_outgoing_messages = True


async def send_own_contact(host: PeerHost, client: PeerClient, batch: DeliveryBatch) -> None:
    """Tell the former member who has just received *batch* how to answer."""
    bundle = await host.read(encode_bundle, host.context, host.context.member_id)
    try:
        await client.request_member(
            batch.member_id, batch.addresses, CONTACTS_PATH, bundle, max_bytes=4096, timeout_s=CONNECT_TIMEOUT_S
        )
    except PeerRequestError as error:
        log.debug("Cannot send our contact to a former member: %s", error)


async def fetch_contact(host: PeerHost, client: PeerClient, batch: DeliveryBatch) -> None:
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
