"""The messaging fields of a member's contact statement (signed contact details): addresses, key and relays.

These are message relays: members that store messages for an offline recipient. (Circuit relays, in `node.p2p.circuits`,
forward live connections.) They are chosen by rendezvous hashing, which spreads members over all eligible relays and
keeps choices stable when members join.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from functools import partial
from typing import Any

from coopnode.node.p2p.address_policy import (
    AddressNotAllowedError,
    AddressSource,
    classify_url,
    get_address_policy,
    parse_address_source,
)
from coopnode.node.p2p.circuits.addresses import list_circuit_addresses, list_endpoints
from coopnode.node.p2p.messaging import keys
from coopnode.node.state import last_contacts
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RECOVER_SINCE_KEY
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_RELAYS
from coopnode.protocol.p2p.items import ItemKind

MAX_MDNS_ATTEMPTS = 3
"""Addresses are tried in turn, so forged announcements could otherwise delay a message for a long time."""


def get_contact(tx: Transaction, member_id: bytes) -> SignedStatement | None:
    """Return a current or former member's latest signed contact details, or None."""
    data = last_contacts.load_contact(tx, member_id)
    return None if data is None else statements.decode_statement(data)


def list_relays(contact: SignedStatement | None) -> list[bytes]:
    """Return the message relays that a member has named, if their contact details are known."""
    return [] if contact is None else contact.fields["relays"]


def get_member_addresses(tx: Transaction, member_id: bytes) -> list[PeerAddressRow]:
    """Return the addresses of a member's node: the direct ones, most recently seen first, and then its circuits."""
    contact = get_contact(tx, member_id)
    circuits = [] if contact is None else list_circuit_addresses(contact, partial(_get_direct_addresses, tx))
    return _get_direct_addresses(tx, member_id) + circuits


def _get_direct_addresses(tx: Transaction, member_id: bytes) -> list[PeerAddressRow]:
    """Return a member's direct addresses, ending with a few of those that mDNS has announced."""
    return _merge_addresses(member_id, tx.peers.list_member_addresses(member_id), get_contact(tx, member_id))


def _load_current_contacts(tx: Transaction, context: NodeContext) -> dict[bytes, SignedStatement]:
    slots = [statements.compute_slot(statements.CONTACT, member_id) for member_id in context.require_state().current]
    items = tx.gossip_items.get_by_slots(ItemKind.STATEMENT, slots)
    return {member_id: statements.decode_statement(data) for member_id, data in items.items()}


def _merge_addresses(
    member_id: bytes, stored: list[PeerAddressRow], contact: SignedStatement | None
) -> list[PeerAddressRow]:
    discovered = [address for address in stored if parse_address_source(address.source) is AddressSource.MDNS]
    by_url = {address.url: address for address in stored if address not in discovered}
    for url in () if contact is None else list_endpoints(contact):
        by_url.setdefault(url, PeerAddressRow(url, member_id, "contact", 0))
    return [*by_url.values(), *discovered[:MAX_MDNS_ATTEMPTS]]


def list_dialable_addresses(tx: Transaction, context: NodeContext) -> list[PeerAddressRow]:
    """Return the other members' direct addresses that the address policy allows, most recently seen first.

    Those from an invitation have no member until someone has answered there. mDNS addresses are left out.
    """
    stored = tx.peers.list_addresses()
    invitation_urls = [address.url for address in stored if address.is_from_invitation]
    own_url = context.config.public_url or f"http://{context.config.host}"

    def is_allowed(address: PeerAddressRow) -> bool:
        source = parse_address_source(address.source)
        policy = get_address_policy(source, own_url, invitation_urls)
        try:
            policy.check_url(address.url)
        except AddressNotAllowedError:
            return False
        return source is not AddressSource.MDNS and classify_url(address.url) in policy.kinds

    stored_by_member = defaultdict(list)
    for address in stored:
        stored_by_member[address.member_id].append(address)
    contacts = _load_current_contacts(tx, context)
    addresses = stored_by_member[None]
    for member_id in context.require_state().current:
        if member_id != context.member_id:
            addresses += _merge_addresses(member_id, stored_by_member[member_id], contacts.get(member_id))
    return sorted(filter(is_allowed, addresses), key=lambda address: -address.last_seen_ms)


def list_shareable_urls(tx: Transaction, context: NodeContext) -> list[str]:
    """Return one URL for each other member that accepts connections, best first."""
    addresses = list_dialable_addresses(tx, context)
    urls_by_member: dict[bytes, list[str]] = {}
    for address in addresses:
        if address.member_id is not None:
            urls_by_member.setdefault(address.member_id, []).append(address.url)
    shareable = []
    contacts = _load_current_contacts(tx, context)
    for member_id, urls in urls_by_member.items():
        contact = contacts.get(member_id)
        if contact is None:
            shareable.append(urls[0])
        elif not contact.fields.get("circuit_relays") and not _may_be_seller_node(context, contact):
            shareable.append(next((url for url in urls if url in list_endpoints(contact)), urls[0]))
    # Until it has met the members, a newcomer knows only the addresses in its invitation.
    return shareable or [address.url for address in addresses if address.member_id is None]


def _may_be_seller_node(context: NodeContext, contact: SignedStatement) -> bool:
    """Return whether a node looks like one that serves no roster and takes no applications (core.md §7.3)."""
    is_ready = context.require_state().members[contact.member_id].ready_ms is not None
    return contact.fields.get("replica") == "light" and not is_ready


def build_messaging_fields(tx: Transaction, context: NodeContext) -> dict[str, Any]:
    """Return the contact details that others need to message this node: its encryption key and relay nodes.

    After a restore from backup, they also include the time from which lost messages should be resent.
    """
    fields: dict[str, Any] = {
        "encryption_key": keys.ensure_current_key(tx, context),
        "relays": select_relays(tx, context),
    }
    recover_since_ms = tx.meta.get_int(RECOVER_SINCE_KEY)
    return fields | ({"recover_since_ms": recover_since_ms} if recover_since_ms else {})


def select_relays(tx: Transaction, context: NodeContext) -> list[bytes]:
    """Choose the members that store our messages while we are offline, keeping eligible current ones."""
    previous = list_relays(get_contact(tx, context.member_id))
    selected = [member_id for member_id in previous if _can_relay(tx, context, member_id)]
    if host_id := find_host(tx, context):  # first, so that other nodes know where to fetch our images
        selected = list(dict.fromkeys([host_id, *selected]))[:MAX_RELAYS]
    if len(selected) < MAX_RELAYS:
        members = context.require_state().active
        for member_id in sorted(members, key=lambda member_id: hashlib.sha256(context.member_id + member_id).digest()):
            if len(selected) == MAX_RELAYS:
                break
            if member_id not in selected and _can_relay(tx, context, member_id):
                selected.append(member_id)
    return selected


def find_host(tx: Transaction, context: NodeContext) -> bytes | None:
    """Return the member whose node hosts this one, or None."""
    url = context.config.hosting_url.rstrip("/")
    for member_id in context.require_state().current if url else ():
        contact = get_contact(tx, member_id)
        if contact and url in contact.fields["endpoints"] and _can_relay(tx, context, member_id):
            return member_id
    return None


def _can_relay(tx: Transaction, context: NodeContext, member_id: bytes) -> bool:
    """Return whether a member's node can store messages for others: it is publicly reachable and supports messaging."""
    if member_id == context.member_id or not context.require_state().is_member(member_id):
        return False
    contact = get_contact(tx, member_id)
    return contact is not None and bool(contact.fields["endpoints"]) and "encryption_key" in contact.fields
