"""Read group buys and find the orders that belong to them.

A group buy is stored as a replicated catalog record, not in a database table. Its orders share an ID computed from its
organizer and record key. Both can therefore be recovered after a restore from backup.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import islice
from typing import Any, cast

from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import GROUP_BUY_PART_PRODUCTS, MAX_GROUP_BUY_PRODUCTS, STREAM_MEMBERS
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders import group_buys
from coopnode.protocol.orders.bodies import RequestBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY, GROUP_BUY, GroupBuy
from coopnode.protocol.orders.models import OrderState, sum_by_sku
from coopnode.protocol.orders.transitions import OrderSide

_MAX_PER_ORGANIZER = 200
_PART_STARTS = range(0, MAX_GROUP_BUY_PRODUCTS, GROUP_BUY_PART_PRODUCTS)
Pieces = defaultdict[str, Quantity]
"""Quantities by SKU."""


@dataclass(frozen=True, slots=True)
class GroupBuyEntry:
    """A group buy with its organizer and key."""

    organizer: bytes
    key: str
    group_buy: GroupBuy

    @property
    def checkout_id(self) -> bytes:
        """The checkout ID shared by all orders of this group buy."""
        return derive_checkout_id(self.organizer, self.key)


def derive_checkout_id(organizer: bytes, key: str) -> bytes:
    """Return the ID that links a group buy's orders, stored where ordinary orders have their checkout ID.

    Ordinary checkout IDs are hashes of buyers' access tokens. The group buy's ID is shorter, so no token can unlock its
    orders.
    """
    return hashlib.sha256(b"coopnode/group-buy/v1\0" + organizer + key.encode()).digest()[:16]


def derive_share_id(request: DirectMessage) -> bytes:
    """Return the pseudonym of a participant's request in the record. Only they and the organizer can link the two."""
    return hashlib.sha256(b"coopnode/share/v1\0" + request.message_id).digest()[:8]


def list_requests(order: OrderState) -> list[DirectMessage]:
    """Return a share's requests, oldest first. Each later one changes the quantities."""
    return [row.message for row in order.history if row.kind is OrderEventKind.REQUEST_QUOTE and row.reason is None]


def find_counted_request(order: OrderState, group_buy: GroupBuy) -> DirectMessage | None:
    """Return the request of a share that the organizer has included, if any."""
    return next((request for request in list_requests(order) if derive_share_id(request) in group_buy.shares), None)


def get_pieces(*requests: DirectMessage | None) -> Pieces:
    """Return the pieces that requests ask for together."""
    return Pieces(int, sum_by_sku(item for request in requests if request for item in request.body["items"]))


def covers(pieces: Pieces, other: Pieces) -> bool:
    """Return whether *pieces* has at least as much of everything as *other*."""
    return all(pieces.get(sku, 0) >= quantity for sku, quantity in other.items())


def build_share_terms(group_buy: GroupBuy, skus: Iterable[str]) -> RequestBody:
    """Return the fields in which a request for some of the products repeats their terms."""
    products = {product.sku: product for product in group_buy.products}
    rows = [products[sku] for sku in skus]
    terms: RequestBody = {"max_prices": [row.max_piece_price_minor for row in rows]}
    return terms | {"tolerances_bp": [row.tolerance_bp for row in rows]}


def read_record(tx: Transaction, context: NodeContext, owner: bytes, collection: str, key: bytes) -> Any:
    """Return a decoded members-only record, or None if it is missing or invalid."""
    if owner == context.member_id:
        value = own_records.get_own_record(tx, context, collection, key)
    else:
        value = tx.catalogs.get(StreamId(owner, STREAM_MEMBERS), collection, key)
    return records.try_decode_record(collection, key, value)


def load_products(tx: Transaction, context: NodeContext, entry: GroupBuyEntry) -> GroupBuyEntry:
    """Return a listed group buy with its products. Of several with one SKU, the last counts."""
    products: dict[str, group_buys.GroupBuyProduct] = {}
    with suppress(ProtocolError):
        for start in _PART_STARTS:
            part = read_record(tx, context, entry.organizer, records.GROUP_BUY_PART, f"{entry.key}/{start}".encode())
            if part is None:
                break
            products |= {row[0]: group_buys.parse_product(row) for row in part["products"]}
    return replace(entry, group_buy=replace(entry.group_buy, products=tuple(products.values())))


def get_initial_request(order: OrderState) -> RequestBody:
    """Return the body of the quote request that started an order, or {} if that request was invalid."""
    first = order.history[0]
    return cast("RequestBody", first.message.body) if first.reason is None else {}


def get_group_buy_checkout_id(order: OrderState, side: OrderSide) -> bytes | None:
    """Return the checkout ID that links an order to its group buy, or None if it belongs to none.

    A bulk order belongs to the group buy only on the buyer's (organizer's) side, not on the supplier's.
    """
    request = get_initial_request(order)
    if GROUP_BUY in request:
        return derive_checkout_id(get_party_member_id(order.seller), request[GROUP_BUY])
    if FOR_GROUP_BUY in request and side is OrderSide.BUYER:
        return derive_checkout_id(get_party_member_id(order.buyer), request[FOR_GROUP_BUY])
    return None


def get_own_group_buy(tx: Transaction, context: NodeContext, key: str) -> GroupBuy | None:
    """Return a group buy organized by this member, including unpublished changes."""
    if (value := read_record(tx, context, context.member_id, records.GROUP_BUY, key.encode())) is None:
        return None
    entry = GroupBuyEntry(context.member_id, key, group_buys.parse_group_buy(value))
    return load_products(tx, context, entry).group_buy


def list_own_group_buys(tx: Transaction, context: NodeContext) -> dict[str, GroupBuy]:
    """Return the group buys that this member organizes, without products, by record key."""
    return _parse_group_buys(own_records.get_own_records(tx, context, records.GROUP_BUY).items())


def publish_group_buy(tx: Transaction, context: NodeContext, key: str, group_buy: GroupBuy | None) -> None:
    """Publish the state of one of this member's group buys to all members; None deletes it."""
    changes = [(records.GROUP_BUY, key.encode(), None if group_buy is None else group_buy.to_record())]
    rows = [product.to_row() for product in group_buy.products] if group_buy else []
    for start in _PART_STARTS:
        part_key = f"{key}/{start}".encode()
        part = {"products": rows[start : start + GROUP_BUY_PART_PRODUCTS]} if start < len(rows) else None
        if part != read_record(tx, context, context.member_id, records.GROUP_BUY_PART, part_key):
            changes.append((records.GROUP_BUY_PART, part_key, part))
        elif part is None:
            break
    own_records.publish_records(tx, context, changes)


def list_known_group_buys(
    tx: Transaction, context: NodeContext, *, include_inactive: bool = False
) -> list[GroupBuyEntry]:
    """Return the group buys, without products, of members who may sell, or of all with *include_inactive*."""
    by_organizer = {context.member_id: list_own_group_buys(tx, context)}
    if coop := context.coop:
        organizers = coop.state.members.keys() & tx.catalogs.get_collection_roots(records.GROUP_BUY)
        for member_id in sorted(organizers - {context.member_id}):
            if include_inactive or coop.state.can_sell(member_id):
                rows = tx.catalogs.iter_records(StreamId(member_id, STREAM_MEMBERS), records.GROUP_BUY)
                by_organizer[member_id] = _parse_group_buys(islice(rows, _MAX_PER_ORGANIZER))
    return [GroupBuyEntry(organizer, *item) for organizer, by_key in by_organizer.items() for item in by_key.items()]


def get_member_group_buy(tx: Transaction, organizer: bytes, key: str) -> GroupBuy | None:
    """Return another member's group buy without products, if it is known here."""
    value = tx.catalogs.get(StreamId(organizer, STREAM_MEMBERS), records.GROUP_BUY, key.encode())
    return None if value is None else _parse_group_buys([(key.encode(), value)]).get(key)


def _parse_group_buys(rows: Iterable[tuple[bytes, bytes]]) -> dict[str, GroupBuy]:
    """Parse group buys' catalog records by key, leaving out the invalid ones."""
    decoded = ((key, records.try_decode_record(records.GROUP_BUY, key, value)) for key, value in rows)
    return {key.decode(): group_buys.parse_group_buy(record) for key, record in decoded if record}
