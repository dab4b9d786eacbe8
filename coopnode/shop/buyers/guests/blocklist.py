"""The buyers that a seller refuses: members, members' sites, companies, email addresses and phone numbers.

Addresses and numbers are stored as hashes with a masked label, so that a block outlasts the erasure of a buyer's data.
"""

from __future__ import annotations

import hashlib

import msgspec

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.buyers.guests.rpc_schemas import BlockedBuyer
from coopnode.shop.orders import loading

BLOCKLIST_KEY = "blocked_buyers"
_PHONE_DIGITS = 9
"""Only the last digits are compared, which are the same with and without a country code."""


def load_blocked(tx: Transaction) -> dict[str, BlockedBuyer]:
    """Return this seller's blocked buyers by ID."""
    return msgspec.json.decode(tx.meta.get(BLOCKLIST_KEY) or b"{}", type=dict[str, BlockedBuyer])


def save_blocked(tx: Transaction, blocked: dict[str, BlockedBuyer]) -> None:
    """Replace this seller's blocked buyers."""
    tx.meta.set(BLOCKLIST_KEY, msgspec.json.encode(blocked))


def identify_email(address: str) -> BlockedBuyer:
    """Return the entry for a normalized email address. Case, dots and a "+" suffix do not make it a different one."""
    name, _, host = address.casefold().rpartition("@")
    return BlockedBuyer(_hash(f"{name.partition('+')[0].replace('.', '')}@{host}"), "email", f"{name[:2]}…@{host}")


def identify_guest(tx: Transaction, context: NodeContext, order: OrderState) -> list[BlockedBuyer]:
    """Return an entry for each thing that identifies a non-member's order. Contact details arrive when it is placed."""
    customer = loading.load_customer_details(tx, order)
    company_id = loading.get_customer_id(context, order)
    entries = [identify_email(customer.email)] if customer.email else []
    if digits := "".join(filter(str.isdigit, customer.phone))[-_PHONE_DIGITS:]:
        entries.append(BlockedBuyer(_hash(digits), "phone", f"…{digits[-3:]}"))
    if company_id is not None:
        entries.append(BlockedBuyer(company_id.hex(), "company", customer.name or company_id.hex()[:8]))
    return entries


def is_refused(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Return whether an order that is not accepted yet comes from a blocked buyer or through a blocked site."""
    is_pending = order.status in (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED)
    if not is_pending or not (blocked := load_blocked(tx)):
        return False
    node = blocked.get(get_party_member_id(order.buyer).hex())
    if node is not None and (node.kind == "member" or is_guest_party(order.buyer)):
        return True
    return any(
        entry.id in blocked
        for entry in identify_guest(tx, context, order)
        if is_guest_party(order.buyer) or entry.kind == "email"
    )


def is_applicant_refused(tx: Transaction, customer_id: bytes, home: bytes) -> bool:
    """Return whether an application for a trade account comes from a blocked buyer or through a blocked site."""
    blocked = load_blocked(tx)
    if len(customer_id) != MEMBER_ID_BYTES:
        return home.hex() in blocked or customer_id.hex() in blocked
    return (node := blocked.get(home.hex())) is not None and node.kind == "member"


def _hash(text: str) -> str:
    return hashlib.sha256(f"blocked buyer {text}".encode(errors="replace")).hexdigest()[:16]
