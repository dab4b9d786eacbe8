"""Suppliers' terms, and the price lists of outside suppliers, which an organizer publishes to members only."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction
from math import ceil
from typing import Any

from coopnode.modules.group_buys import queries
from coopnode.modules.group_buys.queries import GroupBuyEntry
from coopnode.node.catalog.unit_prices import get_measure_unit, get_quantity_step
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import SUPPLIER, SUPPLIER_LISTING, decode_record
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.orders.bodies import omit_fields, select_fields
from coopnode.protocol.orders.group_buys import SMALLEST_STEP, GroupBuy, GroupBuyProduct
from coopnode.protocol.orders.totals import BP_SCALE, OrderTotal, compute_total, get_tax_rate, is_tax_included
from coopnode.shop.orders.quotes import build_lines

MAX_LISTINGS = 20_000
PRICE_TERMS = ("price_minor", "price_tiers", "base_quantity", "deposit_minor", "tax_bp", "tax_included")
TERMS = (
    *(*PRICE_TERMS, "title", "currency", "tax_category", "exemption_reason", "gtin", "unit", "pack_milli"),
    *("min_quantity", "quantity_step", "weight_tolerance_bp"),
)
"""The fields of a listing that a group buy needs."""


def make_key(supplier: str, sku: str = "") -> bytes:
    """Return the record key of a supplier, or of one of their listings."""
    return hashlib.sha256(" ".join(supplier.casefold().split()).encode()).digest()[:8] + sku.encode()


def get_supplier(tx: Transaction, context: NodeContext, name: str) -> Any:
    """Return the record of one of this member's outside suppliers, or None."""
    return queries.read_record(tx, context, context.member_id, SUPPLIER, make_key(name))


def get_listing(
    tx: Transaction, context: NodeContext, organizer: bytes, supplier: str, sku: str
) -> ListingRecord | None:
    """Return a product of a price list."""
    return queries.read_record(tx, context, organizer, SUPPLIER_LISTING, make_key(supplier, sku)) or None


def search(mailbox: MessageBox, entry: GroupBuyEntry, text: str) -> list[str]:
    """Return the SKUs of a group buy's price list that have all the words in their title or SKU, by title."""
    prefix = make_key(entry.group_buy.supplier)
    words = text.casefold().split()
    matches = []
    for key, value in mailbox.tx.catalogs.iter_records(StreamId(entry.organizer, STREAM_MEMBERS), SUPPLIER_LISTING):
        if key.startswith(prefix):
            with suppress(ProtocolError, UnicodeDecodeError):
                sku = key[len(prefix) :].decode()
                title = decode_record(SUPPLIER_LISTING, key, value)["title"].casefold()
                if all(word in f"{title} {sku.casefold()}" for word in words):
                    matches.append((title, sku))
    return [sku for _, sku in sorted(matches)]


def add_products(tx: Transaction, context: NodeContext, entry: GroupBuyEntry, skus: Iterable[str]) -> GroupBuy:
    """Return a group buy with those of the products that its price list offers in addition."""
    group_buy = entry.group_buy
    products = {product.sku: product for product in group_buy.products}
    for sku in skus if group_buy.offers_price_list else ():
        listing = None if sku in products else get_listing(tx, context, entry.organizer, group_buy.supplier, sku)
        if listing and listing["currency"] == group_buy.currency:
            products[sku] = build_product(sku, listing, freight_bp=group_buy.max_freight_bp)
    return replace(group_buy, products=tuple(products.values()))


def get_piece_step(listing: ListingRecord) -> Quantity:
    """Return how finely members can split a listing: loose goods freely, even if they come in cases."""
    if get_measure_unit(listing) and "weight_tolerance_bp" in listing:
        return SMALLEST_STEP
    step = get_quantity_step(listing)
    if step <= 1:
        return step
    if step % 1:
        return SMALLEST_STEP
    return get_quantity_step(omit_fields(listing, "quantity_step"))


def build_product(sku: str, listing: ListingRecord, pieces_per_unit: int = 1, freight_bp: int = 0) -> GroupBuyProduct:
    """Return a product on the supplier's terms. Its maximum price is that of the smallest order."""
    terms = select_fields(listing, *TERMS) | {"quantity_step": encode_decimal(get_quantity_step(listing))}
    step = get_piece_step(listing) if pieces_per_unit == 1 else 1
    minimum = listing.get("min_quantity", 1)
    product = GroupBuyProduct(sku, listing["title"], 0, pieces_per_unit, minimum, piece_step=step, listing=terms)
    return replace(product, max_piece_price_minor=get_piece_price_minor(product, minimum, freight_bp))


def get_piece_price_minor(product: GroupBuyProduct, quantity: Quantity, freight_bp: int = 0) -> int:
    """Return the list price of a piece with tax and deposit, rounded up, if *quantity* units of sale are ordered."""
    lines = build_lines(product.sku, product.listing, quantity)
    price = sum(Fraction(line["unit_price_minor"]) / line.get("base_quantity", 1) for line in lines)
    net_share = Fraction(1) if is_tax_included(lines[0]) else get_tax_rate(lines[0]).to_net(1)
    return ceil(price / net_share * (BP_SCALE + freight_bp) / BP_SCALE / product.pieces_per_unit)


def describe_piece(product: GroupBuyProduct) -> ListingRecord:
    """Return the name and the content of one piece, as fields of a listing."""
    piece = select_fields(product.listing, "unit", "pack_milli", "gtin") | {"title": product.title}
    if product.pieces_per_unit == 1:
        return piece
    pack_milli, rest = divmod(piece.get("pack_milli", 1), product.pieces_per_unit)
    return {"title": product.title} if rest else omit_fields(piece, "gtin") | {"pack_milli": pack_milli}


def compute_purchase(group_buy: GroupBuy, *, is_received: bool = False) -> OrderTotal:
    """Price what is ordered from an outside supplier, or what they have delivered."""
    items = []
    for product in group_buy.products:
        if quantity := product.order_quantity:
            lines = build_lines(product.sku, product.listing, quantity)
            if is_received:
                quantity = Decimal(product.bought_pieces) / product.pieces_per_unit
                lines[0]["unit_price_minor"] = product.invoiced_price_minor
            items += [(line, quantity) for line in lines]
    return compute_total(items, {"fee_minor": group_buy.freight_minor if is_received else 0})
