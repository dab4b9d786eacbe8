"""Requests and results of the RPC operations on the member's inventory, imports, exports and reorder rules."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Literal

from msgspec import Meta, Struct

from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.catalog.schemas import ListingPriceSchema
from coopnode.common.i18n import Message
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
    is_published: bool
    """False if the member has taken the listing out of the shop."""
    category: str
    """A path such as "Food > Flour", or empty."""
    image: str
    """The hash in hex or the URL of the first image, or empty."""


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


class StockChange(Struct):
    """A new stock level, or a change to the quantity. Exactly one of the optional fields is set."""

    sku: str
    quantity_milli: int | None = None
    available: bool | None = None
    delta_milli: int | None = None


class StockBatchChanged(PublishResult):
    """The resulting stock level of each product in a batch."""

    levels: list[StockChange]


class ChangeStock(RpcRequest[StockBatchChanged], tag="stock.change"):
    """Set or adjust the stock of several products: all of them, or none."""

    changes: list[StockChange]
    stop_at_zero: bool = False
    """Set a quantity that would be negative to zero instead of failing."""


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
    """List the member's listings."""

    limit: int = 1_000
    offset: int = 0
    text: str = ""
    """Each word must occur in the SKU, title, brand or barcode."""
    is_published: bool | None = None
    stock: str = ""
    """One of in_stock, low (at the reorder point, or at 5 without one; includes sold out) and sold_out."""
    category: str = ""
    """A path such as "Food > Flour". Includes subcategories."""
    sort: str = "sku"
    """One of sku, title, price and stock. -title, -price and -stock are descending."""
    after_sku: str = ""
    """Only listings whose SKU sorts after this one, for cursor pagination."""


class ProductVariants(Struct):
    """The listings of one product: a single one, or one for each variant."""

    variants: list[InventoryItemDetails]


class GetProductVariants(RpcRequest[ProductVariants], tag="stock.variants"):
    """Get a listing and the other variants of the same product."""

    sku: str


class VariantInput(Struct):
    """One listing of a product that is being saved."""

    sku: str
    listing: Json
    quantity_milli: int | None = None
    """None leaves the stock as it is."""
    is_new: bool = False
    """Fail if the SKU is in use, instead of replacing that listing."""
    is_published: bool | None = None
    """None leaves an existing listing as it is, and publishes a new one."""


class SaveProduct(RpcRequest[ListingChanged], tag="stock.save_product"):
    """Save the listings of a product, all or none. An error about a SKU in use names the field `sku<index>`."""

    variants: Annotated[list[VariantInput], Meta(min_length=1)]
    removed_skus: tuple[str, ...] = ()


class ProductFailure(Struct):
    """A product that a bulk action left unchanged, and why."""

    sku: str
    title: str
    reason: Message


class ProductsUpdated(PublishResult):
    """The result of a bulk action."""

    updated_skus: list[str]
    failures: list[ProductFailure]


class UpdateProducts(RpcRequest[ProductsUpdated], tag="stock.update"):
    """Apply one action to several listings. Those for which it fails are reported, and the others are changed."""

    skus: list[str]
    action: Literal["publish", "unpublish", "delete", "set_stock", "set_price", "adjust_price", "set_category"]
    value: str = ""
    """The quantity, price, change in percent (such as -10) or category path, as a user would type it."""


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
