"""Convert between the shop's carts and a procurement system's lines.

Procurement systems work with net prices. Deposits and each seller's shipping are lines of their own, so that every cost
passes through the buyer's approval.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from fractions import Fraction
from typing import Any

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import currency_exponent, to_decimal
from coopnode.modules.punchout.models import (
    DEPOSIT_PREFIX,
    EACH,
    SHIPPING_PREFIX,
    CartLine,
    PunchOutError,
    PunchOutItem,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import get_measure_unit
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.decimals import decode_decimal, round_to_places
from coopnode.protocol.orders.events import ShippingKind
from coopnode.protocol.orders.totals import OrderTotal, PricedLine
from coopnode.shop.cart.estimate import SellerEstimate
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.schemas import PostalAddress

SHIPPING_UNSPSC = "78102200"
"""Postal and small parcel and courier services."""
_EXTRA_PRICE_PLACES = 2


def is_goods(item: PunchOutItem) -> bool:
    """Return whether a line is a product, and not a deposit or shipping."""
    return not item.part_id.startswith((DEPOSIT_PREFIX, SHIPPING_PREFIX))


def resolve_sellers(tx: Transaction, context: NodeContext, items: Sequence[PunchOutItem]) -> tuple[PunchOutItem, ...]:
    """Return the items, each with its seller. One that names none must be sold by exactly one. Raises PunchOutError."""
    sellers = {member.hex(): SellerTerms(tx, context, member) for member in context.require_state().current}
    if unassigned := [item.part_id.removeprefix(DEPOSIT_PREFIX) for item in items if not item.seller]:
        for terms in sellers.values():
            terms.prefetch(unassigned)
    resolved = []
    for item in items:
        if item.seller and item.seller not in sellers:
            raise PunchOutError(412, f"Line {item.number}: SupplierPartAuxiliaryID names no seller of this co-op.")
        sku = item.part_id.removeprefix(DEPOSIT_PREFIX)
        matches = [item.seller] if item.seller else [key for key, terms in sellers.items() if terms.get_listing(sku)]
        if len(matches) != 1:
            problem = "several sellers have" if matches else "no seller has"
            raise PunchOutError(
                412,
                f"Line {item.number}: {problem} the part '{item.part_id[:64]}'. Send SupplierPartID and "
                "SupplierPartAuxiliaryID as they were in the cart.",
            )
        resolved.append(replace(item, seller=matches[0]))
    return tuple(resolved)


def build_cart(items: Sequence[PunchOutItem], address: PostalAddress) -> ShoppingCart:
    """Return the cart with the products and shipping methods of resolved items. Raises PunchOutError."""
    cart = ShoppingCart(country=address.country, near=address.city, region=address.region, postcode=address.postcode)
    goods = [CartItem(bytes.fromhex(item.seller), item.part_id, item.quantity) for item in items if is_goods(item)]
    methods = {
        bytes.fromhex(item.seller): item.part_id.removeprefix(SHIPPING_PREFIX)
        for item in items
        if item.part_id.startswith(SHIPPING_PREFIX)
    }
    try:
        return cart.add_items(goods, methods)
    except InvalidInputError as error:
        raise PunchOutError(400, str(error)) from error


def list_cart_lines(estimate: SellerEstimate, catalog: CatalogReader) -> list[CartLine]:
    """Return the lines for what can be ordered from one seller. Free shipping has no line; pickup has one."""
    if not estimate.can_be_ordered:
        return []
    total = estimate.total
    method = estimate.shipping_methods[estimate.method_index]
    currency = estimate.currency
    name = catalog.get_member_name(estimate.seller)
    listings = {row.item.sku: row.listing for row in estimate.lines}
    items = list_items(estimate.seller, total, method, currency)
    lines = []
    for item, priced in zip(items, total.lines, strict=False):
        listing = {} if priced.is_deposit else listings[item.part_id] or {}
        lines.append(
            CartLine(
                item,
                priced.quoted["title"],
                name,
                to_decimal(priced.net_minor, currency),
                to_decimal(priced.gross_minor - priced.net_minor, currency),
                get_unspsc(listing),
                listing.get("gtin", ""),
                listing.get("brand", ""),
                listing.get("mpn", ""),
                method["days"][1] if "days" in method else None,
            )
        )
    if method["fee_minor"] or method["kind"] == ShippingKind.PICKUP:
        tax_minor = total.total_minor - sum(line.gross_minor for line in total.lines) - total.shipping_net_minor
        amounts = to_decimal(total.shipping_net_minor, currency), to_decimal(tax_minor, currency)
        lines.append(CartLine(items[-1], f"{name}: {method['name']}", name, *amounts, SHIPPING_UNSPSC))
    return lines


def list_items(seller: bytes, total: OrderTotal, method: Mapping[str, Any], currency: str) -> list[PunchOutItem]:
    """Return one item for each line of an estimate or order, and a last one for its shipping."""
    items = [
        PunchOutItem(
            (DEPOSIT_PREFIX if line.is_deposit else "") + line.quoted["sku"],
            seller.hex(),
            Decimal(line.quantity),
            _get_net_unit_price(line, currency),
            currency,
            get_measure_unit(line.quoted) or EACH,
        )
        for line in total.lines
    ]
    fee = to_decimal(total.shipping_net_minor, currency)
    return [*items, PunchOutItem(SHIPPING_PREFIX + method["name"], seller.hex(), Decimal(1), fee, currency)]


def _get_net_unit_price(line: PricedLine, currency: str) -> Decimal:
    """Return the price of one unit. Many systems ignore PriceBasisQuantity, so a base quantity adds decimals."""
    net_minor = line.tax.to_net(line.unit_price_minor) if line.tax_included else Fraction(line.unit_price_minor)
    places = _EXTRA_PRICE_PLACES + len(str(line.base_quantity)) - 1
    return to_decimal(decode_decimal(round_to_places(net_minor / line.base_quantity, places)), currency)


def is_price_covered(current: Decimal, ordered: Decimal, currency: str) -> bool:
    """Return whether a current price is at most the ordered one, or was only rounded to it, by no more than 1 %."""
    places = max(currency_exponent(currency), -int(ordered.normalize().as_tuple().exponent))
    half_unit = Decimal(5).scaleb(-places - 1)
    return current - ordered <= min(half_unit, ordered / 100)


def get_unspsc(listing: ListingDetails) -> str:
    """Return the code in a listing's attribute `UNSPSC`, or "". BMEcat imports append the version to the name."""
    codes = (value for name, value in listing.get("attributes", {}).items() if name.upper().startswith("UNSPSC"))
    return next((code for code in codes if re.fullmatch("[0-9]{8}", code)), "")
