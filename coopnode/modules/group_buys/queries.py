"""Read group buys and find the orders that belong to them.

A group buy is stored as a replicated catalog record, not in a database table. Its orders share an ID computed from its
organizer and record key. Both can therefore be recovered after a restore from backup.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import cast

from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders import group_buys
from coopnode.protocol.orders.bodies import RequestBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY, GROUP_BUY, GroupBuy
from coopnode.protocol.orders.models import OrderState, sum_by_sku
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.storage import Transaction

_MAX_PER_ORGANIZER = 200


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


def get_pieces(request: DirectMessage | None) -> Counter[str]:
    """Return the pieces that a request asks for, by SKU."""
    return Counter({sku: int(pieces) for sku, pieces in sum_by_sku(request.body["items"] if request else ()).items()})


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
    value = own_records.get_own_record(tx, context, records.GROUP_BUY, key.encode())
    return None if value is None else _parse_group_buy(key.encode(), value)


def list_own_group_buys(tx: Transaction, context: NodeContext) -> dict[str, GroupBuy]:
    """Return the group buys that this member organizes, by record key."""
    parsed = (
        (key, _parse_group_buy(key, value))
        for key, value in own_records.get_own_records(tx, context, records.GROUP_BUY).items()
    )
    return {key.decode(): group_buy for key, group_buy in parsed if group_buy is not None}


def publish_group_buy(mailbox: MessageBox, key: str, group_buy: GroupBuy | None) -> None:
    """Publish the state of one of this member's group buys to all members; None deletes it."""
    value = None if group_buy is None else group_buy.to_record()
    own_records.publish_records(mailbox.tx, mailbox.context, [(records.GROUP_BUY, key.encode(), value)])


def list_known_group_buys(
    tx: Transaction, context: NodeContext, *, include_inactive: bool = False
) -> list[GroupBuyEntry]:
    """Return the group buys of members who may currently sell, or of all members with *include_inactive*."""
    membership, own_member_id = context.membership, context.member_id
    entries = [
        GroupBuyEntry(own_member_id, key, group_buy) for key, group_buy in list_own_group_buys(tx, context).items()
    ]
    for member_id in () if membership is None else sorted(membership.roster.members):
        if (
            member_id != own_member_id
            and membership is not None
            and (include_inactive or membership.roster.can_sell(member_id))
        ):
            entries += _iter_member_group_buys(tx, member_id)
    return entries


def get_member_group_buy(tx: Transaction, organizer: bytes, key: str) -> GroupBuy | None:
    """Return another member's group buy, if it is known here."""
    value = tx.catalogs.get(StreamId(organizer, STREAM_MEMBERS), records.GROUP_BUY, key.encode())
    return None if value is None else _parse_group_buy(key.encode(), value)


def _iter_member_group_buys(tx: Transaction, member_id: bytes) -> Iterator[GroupBuyEntry]:
    rows = tx.catalogs.iter_records(StreamId(member_id, STREAM_MEMBERS), records.GROUP_BUY)
    for (key, value), _ in zip(rows, range(_MAX_PER_ORGANIZER), strict=False):
        group_buy = _parse_group_buy(key, value)
        if group_buy is not None:
            yield GroupBuyEntry(member_id, key.decode(), group_buy)


def _parse_group_buy(key: bytes, value: bytes) -> GroupBuy | None:
    """Parse a group buy's catalog record; None if it is invalid."""
    try:
        return group_buys.parse_group_buy(records.decode_record(records.GROUP_BUY, key, value))
    except ProtocolError:
        return None
