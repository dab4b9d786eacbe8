"""Texts that describe a group buy's progress."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from decimal import Decimal
from typing import Any

from coopnode.common.i18n import _, ngettext
from coopnode.common.money import format_money, format_number
from coopnode.common.units import get_unit_symbol
from coopnode.modules.group_buys.price_lists import compute_purchase, get_piece_price_minor
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyProduct, GroupBuyStatus
from coopnode.protocol.orders.totals import BP_SCALE
from coopnode.shop.orders.tables.orders import OrderRow


def describe_group_buy(group_buy: GroupBuy, supplier_name: str) -> str:
    """Describe a group buy's progress."""
    products = group_buy.products
    ready_count = sum(1 for product in products if product.order_quantity)
    if group_buy.is_unsent:
        return _("Closed. The organizer has yet to send the purchase order to {name}.", name=supplier_name)
    if group_buy.status is GroupBuyStatus.OPEN and group_buy.offers_price_list:
        return _("Order from the price list. Only full cases are bought.")
    if group_buy.status is GroupBuyStatus.OPEN and [row.piece_step for row in products] == [1] and not ready_count:
        return ngettext(
            "{number} more unit is needed to reach the minimum.",
            "{number} more units are needed to reach the minimum.",
            int(products[0].missing_pieces),
        )
    if group_buy.status is GroupBuyStatus.OPEN and ready_count < len(products):
        return _(
            "Products that have reached their minimum: {count} of {total}.", count=ready_count, total=len(products)
        )
    if group_buy.status is GroupBuyStatus.CANCELED:
        labels = {
            "below_minimum": _("The minimum was not reached. Nothing was bought."),
            "terms_changed": _("The goods sold out or the price went up. Nothing was bought."),
            "rejected": _("{name} could not deliver.", name=supplier_name),
            "timed_out": _("{name} did not respond in time. Nothing was bought.", name=supplier_name),
            "not_selling": _("{name} or the organizer is no longer selling.", name=supplier_name),
        }
        return labels.get(group_buy.cancel_reason, _("Canceled by the organizer."))
    return {
        GroupBuyStatus.OPEN: _("Minimum reached. The order is placed when the group buy closes."),
        GroupBuyStatus.BUYING: _("Closed and ordered from {name}.", name=supplier_name),
        GroupBuyStatus.BOUGHT: _("Purchased. Participants are notified when their shares are ready for pickup."),
    }[group_buy.status]


def iter_notes(group_buy: GroupBuy, shares: Sequence[OrderRow], fee_bp: int) -> Iterator[str]:
    """Tell the organizer what a round with an outside supplier costs them."""
    if not group_buy.supplier or group_buy.status is GroupBuyStatus.CANCELED:
        return
    is_received = group_buy.status is GroupBuyStatus.BOUGHT
    currency = group_buy.currency
    total = compute_purchase(group_buy, is_received=is_received)
    if is_received:
        accepted_minor = sum(row.total_minor for row in shares if row.number)
        yield _(
            "With tax, freight and fees, the delivery costs {total}. After the accepted shares, you pay {rest}.",
            total=format_money(total.total_minor, currency),
            rest=format_money(total.total_minor - accepted_minor, currency),
        )
    if fee_bp:
        goods_minor = sum(line.gross_minor for line in total.lines if not line.is_deposit)
        yield _(
            "You owe the co-op's fee on the shares. To pass it on, include {rate} percent of the goods (now {amount}) "
            "in the delivery's freight and fees.",
            rate=format_number(Decimal(fee_bp) / 100),
            amount=format_money(goods_minor * fee_bp // BP_SCALE, currency),
        )


def describe_unit(listing: Mapping[str, Any]) -> str:
    """Return what follows a quantity of a listing or line: "kg", "x 500 g" with a multiplication sign, or ""."""
    symbol = get_unit_symbol(listing.get("unit", ""))
    pack_milli = listing.get("pack_milli", 1_000)
    return symbol if pack_milli == 1_000 else f"\u00d7 {format_pieces(Decimal(pack_milli) / 1_000, symbol)}"


def format_pieces(pieces: Quantity, unit: str) -> str:
    """Format a quantity with the result of `describe_unit`."""
    return f"{format_number(pieces)} {unit}".strip()


def iter_hints(group_buy: GroupBuy, product: GroupBuyProduct, unit: str) -> Iterator[str]:
    """Say how far the next full case and price tier are, and whether the price or the delivery has changed."""
    claimed = product.claimed_pieces
    ordered = product.order_quantity
    if group_buy.status is GroupBuyStatus.OPEN or group_buy.is_unsent:
        if claimed > ordered * product.pieces_per_unit:
            missing = product.missing_pieces or product.round_up(claimed) - claimed - product.max_extra_pieces
            number = format_pieces(missing, unit)
            yield (
                _("{number} more for the next full case", number=number)
                if ordered
                else _("{number} more needed", number=number)
            )
        tiers = (tier for tier, _price in product.listing.get("price_tiers", ()))
        if tier := next((tier for tier in tiers if tier > max(ordered, product.min_quantity)), 0):
            number = format_pieces(product.round_up(tier * product.pieces_per_unit) - claimed, unit)
            price = format_money(get_piece_price_minor(product, tier), group_buy.currency)
            yield _("{number} more for a price of {price}", number=number, price=price)
    elif group_buy.status is GroupBuyStatus.BOUGHT and product.bought_pieces != claimed:
        yield _("{number} supplied", number=format_pieces(product.bought_pieces, unit))
    if group_buy.status is GroupBuyStatus.BOUGHT:
        product = replace(
            product, listing=product.listing | {"price_minor": product.invoiced_price_minor, "price_tiers": []}
        )
    price_minor = get_piece_price_minor(product, ordered or product.min_quantity) if group_buy.supplier else 0
    if price_minor > product.max_piece_price_minor:
        yield _(
            "The price has risen to {price}. Members are asked before they pay more.",
            price=format_money(price_minor, group_buy.currency),
        )
