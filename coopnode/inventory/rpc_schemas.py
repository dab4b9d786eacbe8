"""Requests and results of the RPC operations on the member's inventory, imports, exports and reorder rules."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from msgspec import Struct

from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.catalog.schemas import ListingPriceSchema
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json

# Listings and stock


class InventoryItem(Struct):
    """One of the member's listings with its stock at the default location, including unpublished changes."""

    sku: str
    title: str
    price: ListingPriceSchema | None
    quantity: str | None
    """A decimal number, or None if the quantity is not tracked."""
    available: bool | None
    """None if the listing has no stock record."""
    is_pending: bool
    """Whether a change is waiting to be published."""


class InventoryItemDetails(InventoryItem):
    """An inventory item with all fields of its listing record."""

    listing: Json


class InventoryPage(PublishResult):
    """A page of the member's inventory."""

    total: int
    offset: int
    listings: list[InventoryItem]


class ListingChanged(PublishResult):
    """The listing that was saved or removed."""

    sku: str


class StockChanged(ListingChanged):
    """A listing's new stock level."""

    quantity_milli: int | None
    available: bool | None


class BarcodeSuggestion(Struct):
    """Listing fields suggested for a barcode, taken from other members' listings of that product."""

    gtin: str
    listing: Json
    """Suggested fields of a listing record; empty if no member sells the product."""
    sellers: list[str]


class SetStock(RpcRequest[StockChanged], tag="stock.set"):
    """Set a product's stock quantity or availability."""

    sku: str
    quantity_milli: int | None = None
    available: bool | None = None


class AddListing(RpcRequest[ListingChanged], tag="stock.add"):
    """Create or replace a listing."""

    sku: str
    listing: Json
    """The fields of the listing record, which the protocol layer validates."""
    quantity_milli: int | None = None


class RemoveListing(RpcRequest[ListingChanged], tag="stock.remove"):
    """Remove a listing and its stock from the catalog."""

    sku: str


class GetInventoryItem(RpcRequest[InventoryItemDetails], tag="stock.show"):
    """Get one of the member's listings."""

    sku: str


class ListInventory(RpcRequest[InventoryPage], tag="stock.list"):
    """List the member's listings in SKU order."""

    limit: int = 1_000
    offset: int = 0
    text: str = ""
    """Filters by SKU or title."""


class LookUpBarcode(RpcRequest[BarcodeSuggestion], tag="stock.lookup"):
    """Suggest listing fields from other members' listings with the same GTIN. Needs a running node."""

    gtin: str


# Imports and exports

ListingChangeKind = Literal["new", "changed", "missing"]
"""How an import affects a listing. "missing" means that it is published but not in the imported file."""


class ListingChange(Struct, omit_defaults=True):
    """A listing that an import would change. Stock quantities are decimal numbers, or "in" or "out" (of stock)."""

    sku: str
    kind: ListingChangeKind
    title: str = ""
    fields: list[str] = []
    """The names of the changed fields."""
    price: ListingPriceSchema | None = None
    price_before: ListingPriceSchema | None = None
    quantity: str | None = None
    quantity_before: str | None = None


class ImportPreview(Struct):
    """How many listings are new, changed, unchanged or missing in an import, with examples."""

    new: int
    changed: int
    unchanged: int
    missing: int
    unknown_skus: int
    """The number of stock records that would be skipped because no listing has their SKU."""
    differences: list[ListingChange]


class ImportProgress(Struct):
    """The number of catalog records that one request added to the import in progress."""

    records: int


class ImportPublished(PublishResult):
    """The result of a completed import."""

    published_records: int
    unknown_skus: int
    """The number of stock records that were skipped because no listing has their SKU."""


class ExportedFile(Struct):
    """The file that an export wrote."""

    file: str
    format: str
    listing_count: int


class BeginImport(RpcRequest[ImportProgress], tag="import.begin"):
    """Start staging a new import, discarding any unfinished one."""


class AddImportRows(RpcRequest[ImportProgress], tag="import.add_rows"):
    """Validate catalog records and add them to the unpublished import in progress."""

    is_long_running = True
    rows: Sequence[tuple[str, bytes, bytes | None]]
    """(collection, key, encoded value). Not structs, because an import can have millions."""


class KeepUneditedRecords(RpcRequest[ImportProgress], tag="import.keep_unedited"):
    """Undo the pending import's changes to products that were exported and imported again without edits.

    Otherwise these products would lose the fields that the export format omits.
    """

    is_long_running = True
    format_name: str


class PreviewImport(RpcRequest[ImportPreview], tag="import.preview"):
    """Compare the staged import with the published catalog."""

    is_long_running = True


class FinishImport(RpcRequest[ImportPublished], tag="import.finish"):
    """Publish the staged import atomically."""

    is_long_running = True


class ExportInventory(RpcRequest[ExportedFile], tag="stock.export"):
    """Write all of the member's listings to a file on the node's machine."""

    is_long_running = True
    file: str
    format_name: str = "auto"


# Reorder rules


class ReorderRuleView(Struct):
    """A product's reorder rule and current stock. Quantities are decimal numbers."""

    sku: str
    title: str
    quantity: str | None
    reorder_point: str
    line: str
    """What to buy, as a shopping list line."""
    is_low: bool


class ReorderRuleList(Struct):
    """All reorder rules, and a shopping list of the products that are low on stock."""

    rules: list[ReorderRuleView]
    shopping_list: str


class ReorderRuleRemoved(Struct):
    """The product whose reorder rule was removed."""

    sku: str


class SetReorderRule(RpcRequest[ReorderRuleView], tag="reorder.set"):
    """Set a product's reorder point and what to buy when its stock falls to it."""

    sku: str
    reorder_point_milli: int
    quantity: int = 1
    line: str = ""
    """A shopping list line to buy instead of `quantity` of the same product."""


class RemoveReorderRule(RpcRequest[ReorderRuleRemoved], tag="reorder.remove"):
    """Remove a product's reorder rule."""

    sku: str


class ListReorderRules(RpcRequest[ReorderRuleList], tag="reorder.list"):
    """List the reorder rules."""
