"""Find the member's products by what staff type or scan: a name, a barcode or a SKU."""

from __future__ import annotations

import re
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.errors import NodeError
from coopnode.node.inventory.operations import get_inventory_item, list_inventory
from coopnode.node.inventory.rpc_schemas import GetInventoryItem, InventoryItem, ListInventory
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction

MAX_SUGGESTIONS = 20


class ProductMatches(Struct, frozen=True):
    """A page of matching products."""

    products: list[InventoryItem]
    total: int
    sku: str = ""
    """The product that the text identifies beyond doubt, if any."""


def is_barcode(text: str) -> bool:
    """Return whether a text has the form of a GTIN."""
    return re.fullmatch("[0-9]{8}|[0-9]{12,14}", text) is not None


def find_products(tx: Transaction, context: NodeContext, request: ListInventory) -> ProductMatches:
    """Search the inventory. A product with exactly this SKU comes first."""
    text = request.text.strip()
    if is_barcode(text):
        # The same barcode is scanned with 12, 13 or 14 digits.
        request = replace(request, text=text.lstrip("0") or text)
    page = list_inventory(tx, context, request)
    if not request.offset and (exact := _find_by_sku(tx, context, text)):
        others = [item for item in page.listings if item.sku != text]
        return ProductMatches([exact, *others], page.total, text)
    identified = [item for item in page.listings if _is_named(tx, context, item, text)]
    if not identified and page.total == 1:
        identified = [item for item in page.listings if set() < _split_words(text) <= _split_words(item.title)]
    return ProductMatches(page.listings, page.total, identified[0].sku if len(identified) == 1 else "")


def resolve_sku(tx: Transaction, context: NodeContext, text: str) -> str:
    """Return the SKU of the product that a text identifies, or else the text."""
    if not text.strip() or _find_by_sku(tx, context, text.strip()):
        return text
    return find_products(tx, context, ListInventory(MAX_SUGGESTIONS, text=text, sort="title")).sku or text


def _find_by_sku(tx: Transaction, context: NodeContext, sku: str) -> InventoryItem | None:
    with suppress(NodeError):
        return get_inventory_item(tx, context, GetInventoryItem(sku))
    return None


def _is_named(tx: Transaction, context: NodeContext, item: InventoryItem, text: str) -> bool:
    if not is_barcode(text):
        return text.casefold() in (item.title.casefold(), item.sku.casefold())
    listing = get_inventory_item(tx, context, GetInventoryItem(item.sku)).record
    return "gtin" in listing and listing["gtin"].lstrip("0") == text.lstrip("0")


def _split_words(text: str) -> set[str]:
    return set(re.findall(r"\w+", text.casefold()))
