"""Joining and leaving another member's group buy.

A participant agrees once to a maximum unit price. Its node then orders automatically when the organizer has the goods,
so the organizer can rely on the share.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.modules.group_buys import queries, service
from coopnode.modules.group_buys.queries import GroupBuyEntry
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import RequestBody
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.group_buys import GROUP_BUY, GroupBuyStatus
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.orders import buyer_automation
from coopnode.sales.orders.buyer_automation import PriceLimit
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderRow

COMMITMENT_MS = 14 * 24 * 3600 * 1000
"""How long after closing a participant stays committed without receiving a quote."""
MAX_REQUESTS = 50
"""Leaves room in the order for its other messages."""
_ENDED_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)


def set_share(
    mailbox: MessageBox, entry: GroupBuyEntry, pieces: Mapping[str, int], customer: Mapping[str, Any]
) -> None:
    """Commit to *pieces* by SKU, keeping earlier requests for other products. Raises InvalidInputError."""
    group_buy, is_organizer = entry.group_buy, entry.organizer == mailbox.context.member_id
    if group_buy.status is not GroupBuyStatus.OPEN or mailbox.context.env.now_ms() > group_buy.closes_ms:
        raise InvalidInputError("This group buy has closed.")
    products = {product.sku: product for product in group_buy.products}
    if unknown := sorted(pieces.keys() - products.keys()):
        raise InvalidInputError("This group buy has no product '{sku}'.", sku=truncate_input(unknown[0]))
    row = None if is_organizer else find_own_share(mailbox.tx, entry)
    order = None if row is None else service.load_order(mailbox, row.thread_id)
    before = queries.get_pieces(queries.list_requests(order)[-1] if order else None)
    counted = queries.get_pieces(queries.find_counted_request(order, group_buy) if order else None)
    if is_organizer:
        before = counted = Counter({sku: product.organizer_pieces for sku, product in products.items()})
    after = Counter({sku: pieces.get(sku, before[sku]) for sku in products})
    if after.total() < (not is_organizer) or min(after.values()) < 0:
        raise InvalidInputError("The quantity must be at least 1.")
    if not (after >= counted or group_buy.allows_withdrawal or is_organizer):
        raise InvalidInputError("You can increase your share in this group buy, but not reduce it.")
    for sku, product in products.items():
        left = (product.max_pieces or service.MAX_GROUP_BUY_PIECES) - product.claimed_pieces + counted[sku]
        if after[sku] > left:
            raise InvalidInputError("Only {count} units of {title} are left.", count=left, title=product.title)
    items = list((+after).items())
    fields: RequestBody = {
        GROUP_BUY: entry.key,
        "max_prices": [products[sku].max_piece_price_minor for sku, _ in items],
    }
    if is_organizer:
        own = tuple(replace(product, organizer_pieces=after[sku]) for sku, product in products.items())
        service.update_claims(mailbox, entry.key, replace(group_buy, products=own), before, after)
    elif row is None or order is None:
        limit = PriceLimit(sum(products[sku].max_piece_price_minor * count for sku, count in items), group_buy.currency)
        buyer_automation.request_quote(
            mailbox, entry.organizer, items, fields, customer, entry.checkout_id, price_limit=limit
        )
    elif after != before:
        if len(queries.list_requests(order)) >= MAX_REQUESTS:
            raise InvalidInputError("This share has been changed too often. Contact the organizer.")
        body = {**(order.request or {}), **fields, "items": [list(item) for item in items]}
        mailbox.send(ORDER_MESSAGE_KIND, body, thread_id=row.thread_id, to=[order.seller])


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
