"""Find the member's products by what staff type or scan: a name, a barcode or a SKU."""

from __future__ import annotations

import re
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.errors import NodeError
from coopnode.common.skus import match_sku
from coopnode.node.inventory.operations import get_inventory_item, list_inventory
from coopnode.node.inventory.rpc_schemas import FindSkus, FoundSkus, GetInventoryItem, InventoryItem, ListInventory
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import query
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
    """Search the inventory. A product with this SKU comes first."""
    text = request.text.strip()
    if is_barcode(text):
        # The same barcode is scanned with 12, 13 or 14 digits.
        request = replace(request, text=text.lstrip("0") or text)
    page = list_inventory(tx, context, request)
    identified = [item for item in page.listings if _is_named(tx, context, item, text)]
    # A product's name counts for more than another's SKU in the wrong case.
    sku = find_sku(tx, context, text) if page.total and not identified else text
    if not request.offset and (exact := _find_by_sku(tx, context, sku)):
        others = [item for item in page.listings if item.sku != sku]
        return ProductMatches([exact, *others], page.total, sku)
    if not identified and page.total == 1:
        identified = [item for item in page.listings if set() < _split_words(text) <= _split_words(item.title)]
    return ProductMatches(page.listings, page.total, identified[0].sku if len(identified) == 1 else "")


def resolve_sku(tx: Transaction, context: NodeContext, text: str) -> str:
    """Return the SKU of the product that a text identifies, or else the text."""
    if not text.strip() or _find_by_sku(tx, context, text.strip()):
        return text
    return find_products(tx, context, ListInventory(MAX_SUGGESTIONS, text=text, sort="title")).sku or text


def find_sku(tx: Transaction, context: NodeContext, text: str) -> str:
    """Return the member's SKU that *text* spells in any letter case, or *text* if there are none or several.

    Only for what people type. In the API, files and other members' messages, another case is another product.
    """
    if not text or _find_by_sku(tx, context, text):
        return text
    return match_sku(text, tx.inventory.list_sku_candidates(text))


def _find_skus(tx: Transaction, context: NodeContext, request: FindSkus) -> FoundSkus:
    return FoundSkus([find_sku(tx, context, text) for text in request.texts])


def _find_by_sku(tx: Transaction, context: NodeContext, sku: str) -> InventoryItem | None:
    with suppress(NodeError):
        return get_inventory_item(tx, context, GetInventoryItem(sku))
    return None


def _is_named(tx: Transaction, context: NodeContext, item: InventoryItem, text: str) -> bool:
    if not is_barcode(text):
        return item.title.casefold() == text.casefold()
    listing = get_inventory_item(tx, context, GetInventoryItem(item.sku)).record
    return "gtin" in listing and listing["gtin"].lstrip("0") == text.lstrip("0")


def _split_words(text: str) -> set[str]:
    return set(re.findall(r"\w+", text.casefold()))


OPERATIONS = (query(FindSkus, _find_skus),)
