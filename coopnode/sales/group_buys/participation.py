"""Joining and leaving another member's group buy.

A participant agrees once to a maximum unit price. Its node then orders automatically when the organizer has the goods,
so the organizer can rely on the share.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from coopnode.common.errors import InvalidInputError
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.group_buys import GROUP_BUY, GroupBuyStatus
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.group_buys import queries
from coopnode.sales.group_buys.queries import GroupBuyEntry
from coopnode.sales.orders import buyer_automation
from coopnode.sales.orders.buyer_automation import PriceLimit
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderRow

COMMITMENT_MS = 14 * 24 * 3600 * 1000
"""How long after closing a participant stays committed without receiving a quote."""
_ENDED_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)


def request_share(mailbox: MessageBox, entry: GroupBuyEntry, pieces: int, customer: Mapping[str, Any]) -> bytes:
    """Request a share of a group buy, commit to buying it and return the order's ID. Raises InvalidInputError."""
    group_buy, context = entry.group_buy, mailbox.context
    if entry.organizer == context.member_id:
        raise InvalidInputError("You are the organizer. Your own share is set when you open the group buy.")
    if group_buy.status is not GroupBuyStatus.OPEN or context.env.now_ms() > group_buy.closes_ms:
        raise InvalidInputError("This group buy has closed.")
    if find_own_share(mailbox.tx, entry) is not None:
        raise InvalidInputError(
            "You have already joined this group buy. To change your quantity, leave and join again."
        )
    if pieces < 1:
        raise InvalidInputError("The quantity must be at least 1.")
    if group_buy.max_pieces and group_buy.claimed_pieces + pieces > group_buy.max_pieces:
        raise InvalidInputError(
            "Only {count} units are left in this group buy.", count=group_buy.max_pieces - group_buy.claimed_pieces
        )
    price_limit = PriceLimit(pieces * group_buy.max_piece_price_minor, group_buy.currency)
    items = [(entry.key, pieces)]
    return buyer_automation.request_quote(
        mailbox, entry.organizer, items, {GROUP_BUY: entry.key}, customer, entry.checkout_id, price_limit=price_limit
    )


def find_own_share(tx: Transaction, entry: GroupBuyEntry) -> OrderRow | None:
    """Return this member's active share in another member's group buy, if any."""
    rows = tx.orders.list_by_cart(entry.checkout_id)
    return next((row for row in rows if row.side == OrderSide.BUYER and row.status not in _ENDED_STATUSES), None)


def check_can_withdraw(mailbox: MessageBox, order: OrderState) -> None:
    """Raise InvalidInputError if the order is a participant's part of a group buy and cannot be withdrawn."""
    key = queries.get_initial_request(order).get(GROUP_BUY)
    # A share that is still quoted was not ordered automatically, so it differs from the agreed terms.
    if key is None or order.status is OrderStatus.QUOTED:
        return
    if order.status is not OrderStatus.REQUESTED:
        raise InvalidInputError("Your share has already been bought. Ask the organizer to cancel it.")
    organizer, now_ms = get_party_member_id(order.seller), mailbox.context.env.now_ms()
    if not mailbox.context.require_membership().roster.can_sell(organizer):
        return  # an organizer who cannot sell cannot complete the group buy
    group_buy = queries.get_member_group_buy(mailbox.tx, organizer, key)
    if group_buy is None or group_buy.status is GroupBuyStatus.CANCELED or now_ms > group_buy.closes_ms + COMMITMENT_MS:
        return
    if group_buy.status is not GroupBuyStatus.OPEN or now_ms > group_buy.closes_ms:
        raise InvalidInputError(
            "The group buy has closed and the goods are being ordered. You can leave if it is not completed "
            "within two weeks."
        )
    if not group_buy.allows_withdrawal:
        raise InvalidInputError("Participants cannot leave this group buy. Contact the organizer.")
