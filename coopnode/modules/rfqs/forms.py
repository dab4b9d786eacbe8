"""The form for a request for quotation, which members and companies share, and the seller's form for the answer."""

from __future__ import annotations

import re
from collections.abc import Mapping
from fractions import Fraction
from math import ceil

from coopnode.common.text import split_entries
from coopnode.modules.rfqs import comparison
from coopnode.modules.rfqs.rpc_schemas import QuotedItemInput, QuoteRfq, SendRfq
from coopnode.modules.rfqs.service import MAX_ITEMS
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import get_quantity_step
from coopnode.node.inventory.lookup import resolve_sku
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.bodies import QuoteLine
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.cart.models import ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import offer_forms, offers, quotes
from coopnode.shop.orders.addresses import read_shipping_address

_TRAILING_SKU = re.compile(r"\[((?:[^\[\]]|\[[^\[\]]*\])+)\]$")
"""A SKU in brackets, which may contain pairs of brackets itself."""
_ZERO = re.compile(r"0+([.,]0*)?")


def list_sellers(catalog: CatalogReader) -> list[tuple[str, str]]:
    """Return (ID, name) of the members who can be asked, by name."""
    sellers = ((member_id.hex(), catalog.get_member_name(member_id)) for member_id in catalog.list_member_ids())
    return sorted(sellers, key=lambda seller: seller[1].casefold())


def parse_count(text: str) -> int:
    """Return a small whole number, or 0 for anything else."""
    return int(text) if re.fullmatch("[0-9]{1,9}", text.strip()) else 0


def parse_request(form: Mapping[str, str]) -> SendRfq:
    """Return the request in a form, not yet validated."""
    members = split_entries(form.get("members", ""))
    items = form.get("items", "").splitlines()
    return SendRfq(
        members,
        form.get("title", ""),
        items,
        form.get("text", ""),
        parse_count(form.get("days", "")),
        read_shipping_address(form),
    )


def build_cart_form(catalog: CatalogReader, cart: ShoppingCart) -> dict[str, str]:
    """Return the form that asks a cart's sellers for its items. The SKU in brackets fills in their answer."""
    items = cart.items[:MAX_ITEMS]
    catalog.prefetch_listings([item.key for item in items])
    lines = (
        f"{item.quantity} x {(catalog.get_listing(*item.key) or {}).get('title', '')} [{item.sku}]" for item in items
    )
    return {"items": "\n".join(lines), "members": "\n".join(dict.fromkeys(item.seller.hex() for item in items))}


def build_answer_form(tx: Transaction, context: NodeContext, order: OrderState) -> dict[str, str]:
    """Return a seller's last answer, or else the products that the request identifies, at the catalog's prices."""
    terms = SellerTerms(tx, context, context.member_id)
    request = order.request or {}
    items = dict(enumerate(comparison.list_requested_items(request)))
    form = {f"lines.{row}.quantity": offer_forms.format_number_input(str(item.quantity)) for row, item in items.items()}
    if (offer := offers.find_offer(tx, order)) is not None:
        rows = dict((order.quote or {}).get("rfq_lines", ()))
        form |= offer_forms.build_fields(terms, offer, rows)
        for offered in offer.lines:
            row = rows.get(offered["sku"])
            if row in items and items[row].is_offered_as_described(offered):
                form[f"lines.{row}.item"] = ""  # Its title could be taken for a SKU.
        return form
    lines = {row: line for row, item in items.items() if (line := _suggest_line(tx, context, terms, item))}
    return form | offer_forms.suggest_fields(terms, lines, request)


def _suggest_line(
    tx: Transaction, context: NodeContext, terms: SellerTerms, item: comparison.RequestedItem
) -> QuoteLine | None:
    """Return enough of the one product that an item identifies, or None."""
    named = _TRAILING_SKU.search(item.description)
    parsed = parse_line(_TRAILING_SKU.sub("", item.description))
    if named and terms.get_listing(named[1]):
        sku = named[1]
    elif parsed:
        sku = resolve_sku(tx, context, parsed.code or parsed.words)
    else:
        return None
    listing = terms.get_listing(sku)
    if listing is None or "price_minor" not in listing:
        return None
    needed = comparison.compute_needed_quantity(item, quotes.build_lines(sku, listing, 1)[0])
    step = get_quantity_step(listing)
    quantity = ceil(min(needed.quantity, Fraction(offers.MAX_QUANTITY)) / Fraction(step)) * step
    return quotes.build_lines(sku, listing, quantity)[0]


def parse_answer(form: Mapping[str, str]) -> QuoteRfq:
    """Return the answer in a form, not yet validated. An item needs a product or a price to be offered."""
    lines = []
    for row in range(MAX_ITEMS):
        cells = (form.get(f"lines.{row}.{name}", "").strip() for name in ("item", "price", "quantity", "tax"))
        line = QuotedItemInput(row + 1, *cells)
        if (line.sku or line.unit_price) and not _ZERO.fullmatch(line.quantity):
            lines.append(line)
    names = ("currency", "text", "delivery_date", "expires", "payment", "payment_days")
    return QuoteRfq(
        form["order"],
        lines,
        offer_forms.DEFAULT_VALID_DAYS,
        form.get("shipping", ""),
        is_shipping_net=form.get("shipping_tax") == "added",
        **{name: form.get(name, "").strip() for name in names},
    )
