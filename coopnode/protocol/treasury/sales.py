"""Derive sales and their fees from an order's messages.

Nothing extra is signed: seller and buyer process the same messages and get the same dates and amounts. A later return
is a negative sale. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from coopnode.protocol.catalog import trie
from coopnode.protocol.encoding import encode
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders import group_buys
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus

BP_SCALE = 10_000
DAY_MS = 24 * 3600 * 1000
FULFILLED_STATUSES = frozenset({OrderStatus.RECEIVED, OrderStatus.COMPLETED})
GROUP_BUY_LOOKBACK_DAYS = 8
"""A group buy share uses the lowest fee rate of this period, since the bulk order's quote may be that much older."""
ROUNDING_ALLOWANCE_MINOR = 2
"""The part of a group buy share's price that may be due to rounding alone and incurs no fee."""


@dataclass(frozen=True, slots=True)
class RecognizedSale:
    """A completed sale or a return."""

    sale_id: bytes
    seller: bytes
    """Member ID. A guest counts as the member whose node acted for them."""
    buyer: bytes
    for_guest: bool
    at_ms: int
    """When the triggering message was sent."""
    currency: str
    net_minor: int
    """Excludes tax and shipping; negative for returns."""
    fee_minor: int
    statement_minor: int = 0
    """The amount for the monthly billing statement, including tax and shipping; negative for a credit."""
    share_fee_minor: int = 0
    """For a member's share of a group buy: the fee that it would incur as an ordinary sale."""
    group_buy_fee_minor: int = 0
    """For the bulk order of a group buy: its fee, which also covers reselling the goods to the participants."""


def derive_order_sales(
    thread_id: bytes, messages: Sequence[DirectMessage], fee_at: Callable[[int], int]
) -> list[RecognizedSale]:
    """Return the sales and returns that result from an order's messages, given in the sequence both sides agree on.

    *fee_at* returns the minimum co-op fee rate for a quote made at a given time. The time passed is the latest
    timestamp of any message up to the quote, so a seller gains nothing by backdating the quote.
    """
    sales: list[RecognizedSale] = []
    order: OrderState | None = None
    recognized_minor = fee = share_fee = group_buy_fee = billed_minor = latest_ms = quoted_ms = 0
    quote_id: bytes | None = None
    for message in messages:
        order = order_reducer.apply_message(order or OrderState(message.author, message.recipients[0]), message)
        latest_ms = max(latest_ms, message.sent_at_ms)
        if order.quote_id != quote_id:
            quote_id, quoted_ms = order.quote_id, latest_ms
        if order.status not in FULFILLED_STATUSES and not sales:
            continue
        net = order.total.goods_net_minor
        owed_minor = order.balance_due_minor if order.is_centrally_billed else 0
        if (net, owed_minor) == (recognized_minor, billed_minor):
            continue
        quoted_bp, share_due = (order.quote or {}).get("fee_bp", 0), 0
        if group_buys.is_group_buy_share(order) and not order.buyer[-1]:  # the supplier owes the fee on the bulk order
            lowest_bp = min(fee_at(quoted_ms - day * DAY_MS) for day in range(GROUP_BUY_LOOKBACK_DAYS))
            due, share_due = 0, max(0, net - ROUNDING_ALLOWANCE_MINOR) * max(quoted_bp, lowest_bp) // BP_SCALE
        else:
            due = compute_fee(net, max(quoted_bp, fee_at(quoted_ms)))
        group_buy_due = due if group_buys.is_group_buy_purchase(order) else 0
        seller, buyer = get_party_member_id(order.seller), get_party_member_id(order.buyer)
        id_fields = [
            thread_id,
            len(sales),
            seller,
            buyer,
            message.sent_at_ms,
            order.currency,
            net - recognized_minor,
            due - fee,
        ]
        if order.is_centrally_billed:
            id_fields.append(owed_minor - billed_minor)
        sales.append(
            RecognizedSale(
                _compute_sale_id(id_fields),
                seller,
                buyer,
                order.buyer[-1] != 0,
                message.sent_at_ms,
                order.currency,
                net - recognized_minor,
                due - fee,
                owed_minor - billed_minor,
                share_due - share_fee,
                group_buy_due - group_buy_fee,
            )
        )
        recognized_minor, fee, billed_minor, share_fee, group_buy_fee = net, due, owed_minor, share_due, group_buy_due
    return sales


def derive_commission_sales(thread_id: bytes, messages: Iterable[DirectMessage]) -> list[RecognizedSale]:
    """Return what a seller owes a storefront for one order, as sales by the storefront to the seller.

    These sales only add an amount to the monthly billing statement. They have no goods and incur no co-op fee.
    """
    sales: list[RecognizedSale] = []
    billed_minor = 0
    for message in messages:
        body = message.body
        owed_minor = body["amount_minor"] if body["due"] and body.get("on_statement") else 0
        if owed_minor == billed_minor or (sales and body["currency"] != sales[0].currency):
            continue
        curator, seller = get_party_member_id(message.recipients[0]), message.member_id
        id_fields = [
            thread_id,
            len(sales),
            curator,
            seller,
            message.sent_at_ms,
            body["currency"],
            0,
            0,
            owed_minor - billed_minor,
        ]
        sales.append(
            RecognizedSale(
                _compute_sale_id(id_fields),
                curator,
                seller,
                False,
                message.sent_at_ms,
                body["currency"],
                0,
                0,
                owed_minor - billed_minor,
            )
        )
        billed_minor = owed_minor
    return sales


def _compute_sale_id(id_fields: list[Any]) -> bytes:
    return hashlib.sha256(b"coopnode/sale/v1\0" + encode(id_fields)).digest()


def compute_fee(net_minor: int, fee_bp: int) -> int:
    """Return the fee on an amount, rounded half up."""
    return (2 * net_minor * fee_bp + BP_SCALE) // (2 * BP_SCALE)


def compute_sales_root(sale_ids: Iterable[bytes]) -> bytes:
    """Return a hash that identifies a set of sales: the root of a Merkle trie with their IDs as keys."""
    return trie.summarize_entries(trie.make_entries((sale_id, b"") for sale_id in sale_ids)).hash


def to_month(at_ms: int) -> int:
    """Return a timestamp's UTC month as YYYYMM.

    Uses Howard Hinnant's "chrono-compatible low-level date algorithms", in which years start in March.
    """
    days = at_ms // DAY_MS + 719_468
    era, day_of_era = divmod(days, 146_097)
    year = (day_of_era - day_of_era // 1_460 + day_of_era // 36_524 - day_of_era // 146_096) // 365
    day_of_year = day_of_era - (365 * year + year // 4 - year // 100)
    march_month = (5 * day_of_year + 2) // 153
    month = march_month + 3 if march_month < 10 else march_month - 9
    return (year + era * 400 + (month <= 2)) * 100 + month
