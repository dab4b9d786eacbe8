"""Joining and leaving another member's group buy.

A participant agrees once to a maximum unit price. Its node then orders automatically when the organizer has the goods,
so the organizer can rely on the share.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any

from coopnode.common.errors import InvalidInputError, NodeError, truncate_input
from coopnode.modules.group_buys import price_lists, queries, service
from coopnode.modules.group_buys.queries import GroupBuyEntry, Pieces
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import SUPPLIER_PURCHASES
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import MAX_GROUP_BUY_PRODUCTS
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.group_buys import (
    GROUP_BUY,
    GroupBuy,
    GroupBuyProduct,
    GroupBuyStatus,
    get_price_limit_minor,
)
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.offers import check_quantity
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable

COMMITMENT_MS = 14 * DAY_MS
"""How long after closing a participant stays committed without receiving a quote."""
MAX_REQUESTS = 50
"""Leaves room in the order for its other messages."""
_ENDED_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)


def set_share(mailbox: MessageBox, entry: GroupBuyEntry, pieces: Mapping[str, Quantity]) -> None:
    """Commit to *pieces* by SKU, keeping earlier requests for other products. Raises InvalidInputError."""
    group_buy = entry.group_buy
    is_organizer = entry.organizer == mailbox.context.member_id
    is_open = group_buy.status is GroupBuyStatus.OPEN and mailbox.context.env.now_ms() <= group_buy.closes_ms
    if not (is_open or (is_organizer and group_buy.is_unsent)):
        raise InvalidInputError("This group buy has closed.")
    row = None if is_organizer else find_own_share(mailbox.tx, entry)
    order = None if row is None else load_order(mailbox.tx, row.thread_id)
    before = queries.get_pieces(queries.list_requests(order)[-1] if order else None)
    counted = queries.get_pieces(queries.find_counted_request(order, group_buy) if order else None)
    group_buy = price_lists.add_products(mailbox.tx, mailbox.context, entry, [*before, *pieces])
    products = {product.sku: product for product in group_buy.products}
    if unknown := sorted(pieces.keys() - products.keys()):
        raise InvalidInputError("This group buy has no product '{sku}'.", sku=truncate_input(unknown[0]))
    if is_organizer:
        before = counted = Pieces(int, {sku: product.organizer_pieces for sku, product in products.items()})
    after = Pieces(int, {sku: pieces.get(sku, before[sku]) for sku in products})
    _check_pieces(group_buy, counted, after)
    if not (items := [item for item in after.items() if item[1]]) and not is_organizer:
        raise InvalidInputError("Enter a quantity for at least one product.")
    if not (queries.covers(after, counted) or group_buy.allows_withdrawal or is_organizer):
        raise InvalidInputError("You can increase your share in this group buy, but not reduce it.")
    agreed: Mapping[str, Any] = queries.list_requests(order)[-1].body if order else {}
    for (sku, _), *terms in zip(
        *(agreed.get(name, ()) for name in ("items", "max_prices", "tolerances_bp")), strict=False
    ):
        if after[sku] and terms != [products[sku].max_piece_price_minor, products[sku].tolerance_bp]:
            raise InvalidInputError(  # a change signs the terms of all products again
                "The terms of '{title}' have changed since you joined. Remove it, or keep your share as it is.",
                title=products[sku].title,
            )
    fields = queries.build_share_terms(group_buy, dict(items))
    fields |= {GROUP_BUY: entry.key, "items": [[sku, encode_decimal(quantity)] for sku, quantity in items]}
    if is_organizer:
        own = tuple(replace(product, organizer_pieces=after[sku]) for sku, product in products.items())
        service.update_claims(mailbox, entry.key, replace(group_buy, products=own), before, after)
    elif row is None or order is None:
        customer = service.get_own_delivery_details(mailbox.tx, mailbox.context)[1]
        limit = PriceLimit(get_price_limit_minor(fields, after), group_buy.currency)
        buyer_automation.request_quote(
            mailbox, entry.organizer, items, fields, customer, entry.checkout_id, price_limit=limit
        )
    elif (body := {**(order.request or {}), **fields}) != order.request:
        if len(queries.list_requests(order)) >= MAX_REQUESTS:
            raise InvalidInputError("This share has been changed too often. Contact the organizer.")
        mailbox.send(ORDER_MESSAGE_KIND, body, thread_id=row.thread_id, to=[order.seller])


def check_step(product: GroupBuyProduct, *quantities: Quantity) -> None:
    """Raise InvalidInputError unless the product can be split into these quantities."""
    if any(pieces % product.piece_step for pieces in quantities):
        raise InvalidInputError("Order '{title}' in multiples of {step}.", title=product.title, step=product.piece_step)


def _check_pieces(group_buy: GroupBuy, counted: Pieces, after: Pieces) -> None:
    for product in group_buy.products:
        check_quantity(pieces := after[product.sku], allow_zero=True)
        check_step(product, pieces)
        left = (product.max_pieces or service.MAX_GROUP_BUY_PIECES) - product.claimed_pieces + counted[product.sku]
        if pieces > left:
            raise InvalidInputError("Only {count} units of {title} are left.", count=left, title=product.title)
    if sum(1 for row in group_buy.products if row.claimed_pieces or after[row.sku]) > MAX_GROUP_BUY_PRODUCTS:
        raise InvalidInputError("Choose 1 to {limit} different products.", limit=MAX_GROUP_BUY_PRODUCTS)
    if sum(map(bool, after.values())) > service.MAX_SHARE_PRODUCTS:
        raise InvalidInputError("Choose 1 to {limit} different products.", limit=service.MAX_SHARE_PRODUCTS)


def find_own_share(tx: Transaction, entry: GroupBuyEntry) -> OrderRow | None:
    """Return this member's active share in another member's group buy, if any."""
    rows = tx.table(OrderTable).list_by_cart(entry.checkout_id)
    return next((row for row in rows if row.side == OrderSide.BUYER and row.status not in _ENDED_STATUSES), None)


def report_purchase(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> None:
    """Publish this member's own figure for a share, so that the organizer cannot take its part of a rebate."""
    key = f"share/{thread_id.hex()}".encode()
    organizer = get_party_member_id(order.seller)
    group_buy = queries.get_member_group_buy(tx, organizer, queries.get_initial_request(order)[GROUP_BUY])
    value = queries.read_record(tx, context, context.member_id, SUPPLIER_PURCHASES, key)
    if group_buy:  # the outside supplier, or the lack of one, stays as it was shown on joining
        value = value or own_records.omit_empty({"currency": group_buy.currency, "supplier": group_buy.supplier})
        value["at_ms"] = max(order.history[0].message.sent_at_ms, min(group_buy.closes_ms, context.env.now_ms()))
    goods = [line for line in order.total.lines if not line.is_deposit] if order.number else []
    purchases = [[context.member_id, net_minor := max(0, sum(line.net_minor for line in goods))]]
    if value and purchases != value.get("purchases"):
        value["peak_minor"] = max(net_minor, value.get("peak_minor", 0))  # the organizer can cancel or take back goods
        value |= {"purchases": purchases, "lines": len(goods), "total_minor": max(0, order.total.total_minor)}
        value |= {"joined_ms": order.history[0].message.sent_at_ms, "billed_ms": context.env.now_ms()}
        with suppress(NodeError):  # a host's quota must not hold up the order
            own_records.publish_records(tx, context, [(SUPPLIER_PURCHASES, key, value)])


def check_can_withdraw(tx: Transaction, context: NodeContext, order: OrderState) -> None:
    """Raise InvalidInputError if the order is a participant's part of a group buy and cannot be withdrawn."""
    key = queries.get_initial_request(order).get(GROUP_BUY)
    # A share that is still quoted was not ordered automatically, so it differs from the agreed terms.
    if key is None or order.status is OrderStatus.QUOTED:
        return
    if order.status is not OrderStatus.REQUESTED:
        raise InvalidInputError("Your share has already been bought. Ask the organizer to cancel it.")
    organizer = get_party_member_id(order.seller)
    now_ms = context.env.now_ms()
    if not context.require_state().can_sell(organizer):
        return  # an organizer who cannot sell cannot complete the group buy
    group_buy = queries.get_member_group_buy(tx, organizer, key)
    if group_buy is None or group_buy.status is GroupBuyStatus.CANCELED or now_ms > group_buy.closes_ms + COMMITMENT_MS:
        return
    if group_buy.status is not GroupBuyStatus.OPEN or now_ms > group_buy.closes_ms:
        raise InvalidInputError(
            "The group buy has closed and the goods are being ordered. You can leave if it is not completed "
            "within two weeks."
        )
    if not group_buy.allows_withdrawal:
        raise InvalidInputError("Participants cannot leave this group buy. Contact the organizer.")
