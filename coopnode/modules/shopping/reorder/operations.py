"""Reorder rules: the stock level (reorder point) at which to buy more of a product, and how much.

The rules are private to this node. Products that are low on stock become an ordinary shopping list.
"""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.money import format_milli
from coopnode.modules.shopping.parser import parse
from coopnode.modules.shopping.reorder.rpc_schemas import (
    ListReorderRules,
    RemoveReorderRule,
    ReorderRuleList,
    ReorderRuleRemoved,
    ReorderRuleView,
    SetReorderRule,
)
from coopnode.modules.shopping.reorder.tables import ReorderRuleRow, ReorderRuleTable
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_QUANTITY_MILLI

MAX_REORDER_QUANTITY = 1_000_000


def set_reorder_rule(tx: Transaction, context: NodeContext, request: SetReorderRule) -> ReorderRuleView:
    """Set a product's reorder point and quantity."""
    sku = request.sku
    listing = _find_listing(tx, context, sku)
    if listing is None:
        raise NotFoundError("Product '{sku}' is not in your inventory.", sku=sku).for_field("sku")
    if not 0 <= request.reorder_point_milli <= MAX_QUANTITY_MILLI:
        raise InvalidInputError("The reorder point must be 0 or more.").for_field("reorder_point")
    if not 1 <= request.quantity <= MAX_REORDER_QUANTITY:
        raise InvalidInputError(
            "The reorder quantity must be between 1 and {limit:,}.", limit=MAX_REORDER_QUANTITY
        ).for_field("quantity")
    line = request.line or f"{request.quantity} x {listing.get('gtin') or listing['title']}"
    parsed_line = parse.parse_line(line)
    if parsed_line is None or not (parsed_line.words or parsed_line.code):
        raise InvalidInputError(
            "'{line}' is not a valid shopping list line. Example: 25 kg rye flour.", line=line[:100]
        ).for_field("line")
    rule = ReorderRuleRow(sku, request.reorder_point_milli, parsed_line.raw)
    tx.table(ReorderRuleTable).save(rule)
    return _build_view(tx, context, rule, listing)


def remove_reorder_rule(tx: Transaction, context: NodeContext, request: RemoveReorderRule) -> ReorderRuleRemoved:
    """Remove a product's reorder point."""
    if not tx.table(ReorderRuleTable).delete(request.sku):
        raise NotFoundError("'{sku}' has no reorder point.", sku=request.sku)
    return ReorderRuleRemoved(request.sku)


def list_reorder_rules(tx: Transaction, context: NodeContext, request: ListReorderRules) -> ReorderRuleList:
    """Return all reorder rules and a shopping list of the products that are low on stock."""
    rules = [
        _build_view(tx, context, rule, listing)
        for rule in tx.table(ReorderRuleTable).list_all()
        if (listing := _find_listing(tx, context, rule.sku)) is not None
    ]
    return ReorderRuleList(rules, "\n".join(rule.line for rule in rules if rule.is_low))


def _build_view(tx: Transaction, context: NodeContext, rule: ReorderRuleRow, listing: ListingRecord) -> ReorderRuleView:
    key = records.make_stock_key(rule.sku)
    value = own_records.get_own_record(tx, context, STOCK, key)
    stock = {} if value is None else records.decode_record(STOCK, key, value)
    quantity_milli = stock.get("quantity_milli")
    # Untracked stock can still be marked as sold out.
    is_low = not stock.get("available", True) if quantity_milli is None else quantity_milli <= rule.reorder_point_milli
    return ReorderRuleView(
        sku=rule.sku,
        title=listing["title"],
        quantity=None if quantity_milli is None else format_milli(quantity_milli),
        reorder_point=format_milli(rule.reorder_point_milli),
        line=rule.line,
        is_low=is_low,
    )


def _find_listing(tx: Transaction, context: NodeContext, sku: str) -> ListingRecord | None:
    try:
        key = records.make_listing_key(sku)
    except ProtocolError:
        return None
    value = own_records.get_own_record(tx, context, LISTING, key)
    return None if value is None else records.decode_listing(key, value)


OPERATIONS = (
    mutation(SetReorderRule, set_reorder_rule),
    mutation(RemoveReorderRule, remove_reorder_rule),
    query(ListReorderRules, list_reorder_rules),
)
