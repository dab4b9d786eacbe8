"""Requests and results of the RPC operations on the member's inventory, imports and exports."""

from __future__ import annotations

from typing import Annotated, Literal, cast

from msgspec import Meta, Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Argument, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import ListingPriceSchema
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.limits import MAX_QUANTITY_MILLI

StatedReason = Literal["receipt", "count", "waste", "sale", "return", "adjustment", "import"]
MAX_NOTE_CHARS = 200
StockNote = Annotated[str, Meta(max_length=MAX_NOTE_CHARS)]
CountTimeMs = Annotated[int, Meta(ge=0, le=2**53)]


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
    unit_label: str
    """What the quantity counts, such as "kg"; empty for pieces."""


class SalePrice(Struct, frozen=True):
    """A reduced price as typed, such as "3.50", and its days as YYYY-MM-DD in the shop's zone, if it has any."""

    price: str = ""
    first_day: str = ""
    last_day: str = ""


class InventoryItemDetails(InventoryItem):
    """An inventory item with all fields of its listing record."""

    listing: Json
    """Not a `ListingRecord`, which would lose the fields of later versions on its way to the command line."""

    sale: SalePrice | None = None
    """Only `GetProductVariants` sets it, and `listing` then has the regular price."""

    @property
    def record(self) -> ListingRecord:
        """The listing with its type."""
        return cast(ListingRecord, self.listing)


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
    previous_milli: int | None = None


class BarcodeSuggestion(Struct):
    """Listing fields suggested for a barcode, taken from other members' listings of that product."""

    gtin: str
    listing: Json
    """Suggested fields of a listing record; empty if no member sells the product."""
    sellers: list[str]


class SetStock(RpcRequest[StockChanged], tag="stock.set"):
    """Set or adjust a product's stock. See `StockChange` and `ChangeStock`."""

    permission = Permission.STOCK_WRITE
    sku: str
    quantity_milli: int | None = None
    available: bool | None = None
    delta_milli: int | None = None
    reason: StatedReason | None = None
    note: StockNote = ""
    counted_at_ms: CountTimeMs | None = None
    skip_outdated: bool = False


class StockChange(Struct):
    """A new stock level, or a change to the quantity. Exactly one of quantity, availability and delta is set."""

    sku: str
    quantity_milli: int | None = None
    available: bool | None = None
    delta_milli: int | None = None
    reason: StatedReason | None = None
    """By default a count, or for a delta an adjustment. A stated count is of the shelf; see `sold_milli`."""
    sold_milli: Annotated[int, Meta(ge=0, le=MAX_QUANTITY_MILLI)] | None = None
    """What open orders need of the quantity. If that is more, the difference is kept as a deficit.

    For a stated count, the default is what they have not packed.
    """


class ChangedStockLevel(Struct):
    """A product's stock after a change, and its quantity before."""

    sku: str
    quantity_milli: int | None = None
    available: bool | None = None
    previous_milli: int | None = None
    delta_milli: int | None = None
    """Always None. Release 0.3 had this field."""


class StockBatchChanged(PublishResult):
    """The resulting stock level of each product in a batch."""

    levels: list[ChangedStockLevel]


class ChangeStock(RpcRequest[StockBatchChanged], tag="stock.change"):
    """Set or adjust the stock of several products: all of them, or none."""

    permission = Permission.STOCK_WRITE
    changes: list[StockChange]
    stop_at_zero: bool = False
    """Set a quantity that would be negative to zero instead of failing."""
    note: StockNote = ""
    counted_at_ms: CountTimeMs | None = None
    """When the quantities were true. What has been sold or received since is applied to them."""
    idempotency_key: str = ""
    """A product that a request with this key has changed is not changed again."""
    skip_outdated: bool = False
    """`counted_at_ms` also dates the deltas. Skip what precedes the latest count. Forms know no such time."""
    occurred_at_ms: CountTimeMs | None = None
    """When the deltas happened, as a person states it. Any later count includes them, even that person's own."""

    @property
    def sku(self) -> str:
        """The changed SKUs, for the audit log."""
        return ",".join(dict.fromkeys(change.sku for change in self.changes))


class StockMovementView(Struct):
    """A change of a product's stock. Quantities are decimal numbers, or null while they are not tracked."""

    at_ms: int | None
    reason: str
    """One of sale, return, receipt, waste, adjustment, count, import and balance (what is not itemized)."""
    change: str
    """With its sign."""
    previous_quantity: str | None
    quantity: str | None
    author: str
    """Empty for what the node did by itself."""
    note: str
    order: str


class StockHistory(Struct):
    """A page of a product's stock movements, newest first. All of them add up to its quantity."""

    sku: str
    title: str
    quantity: str | None
    total: int
    movements: list[StockMovementView]
    unit_label: str


class GetStockHistory(RpcRequest[StockHistory], tag="stock.history"):
    """Show how a product's stock has changed, why, and by whom."""

    permission = Permission.PRODUCTS_READ
    http = "GET /stock-movements"

    sku: str
    limit: Annotated[int, Meta(ge=1, le=5_000), Option("Maximum number of movements.")] = 50
    offset: Annotated[int, Meta(ge=0, le=10**9), Option("Number of movements to skip.")] = 0


class AddListing(RpcRequest[ListingChanged], tag="stock.add"):
    """Create or replace a listing."""

    permission = Permission.PRODUCTS_WRITE
    sku: str
    listing: Json
    """The fields of the listing record, which the protocol layer validates."""
    quantity_milli: int | None = None

    can_drop_fields: bool = True
    """If false, refuse to replace a listing that has other fields than these."""


class RemoveListing(RpcRequest[ListingChanged], tag="stock.remove"):
    """Remove a product from your catalog."""

    permission = Permission.PRODUCTS_WRITE
    sku: str


class GetInventoryItem(RpcRequest[InventoryItemDetails], tag="stock.show"):
    """Show a product's details and stock. Use --json for all fields."""

    permission = Permission.PRODUCTS_READ
    sku: str


class FoundSkus(Struct):
    """A SKU for each text, in the same order. A text that names no single product is unchanged."""

    skus: list[str]


class FindSkus(RpcRequest[FoundSkus], tag="stock.find_skus"):
    """Find the member's SKUs that were typed in any letter case."""

    permission = Permission.PRODUCTS_READ
    texts: list[str]


class ListInventory(RpcRequest[InventoryPage], tag="stock.list"):
    """List the member's listings."""

    permission = Permission.PRODUCTS_READ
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

    permission = Permission.PRODUCTS_READ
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

    sale: SalePrice | None = None
    """If set, `listing` has the regular price. A sale without a price ends the current one."""
    delta_milli: int | None = None
    """Added to the stock, instead of `quantity_milli`."""


class SetSalePrice(RpcRequest[InventoryItem], tag="stock.sale"):
    """Put a product on sale, or end its sale by giving no price. Buyers see the regular price crossed out."""

    permission = Permission.PRODUCTS_WRITE
    http = "POST /sale-prices"

    sku: str
    price: Annotated[str, Argument()] = ""
    first_day: Annotated[str, Option("First day, such as 2027-03-01. Default: now.", "--from")] = ""
    last_day: Annotated[str, Option("Last day.", "--until")] = ""


class DuplicateProduct(RpcRequest[InventoryItem], tag="stock.duplicate"):
    """Copy a product to a new SKU, at its regular price and without its barcode. The copy has no stock yet."""

    permission = Permission.PRODUCTS_WRITE
    http = "POST /product-copies"

    sku: str
    new_sku: str
    title: Annotated[str, Option("The name of the copy.")] = ""


class ProductSaved(ListingChanged):
    """A product's first listing, and the old and new stock of the variants for which one was given."""

    levels: list[ChangedStockLevel]


class SaveProduct(RpcRequest[ProductSaved], tag="stock.save_product"):
    """Save the listings of a product, all or none. An error about a SKU in use names the field `sku<index>`."""

    permission = Permission.PRODUCTS_WRITE
    variants: Annotated[list[VariantInput], Meta(min_length=1)]
    removed_skus: tuple[str, ...] = ()
    counted_at_ms: CountTimeMs | None = None
    """See `ChangeStock`."""


class ProductFailure(Struct):
    """A product that a bulk action left unchanged, and why."""

    sku: str
    title: str
    reason: Message


class ProductsUpdated(PublishResult):
    """The result of a bulk action."""

    updated_skus: list[str]
    failures: list[ProductFailure]
    levels: list[ChangedStockLevel]
    """The old and new stock, for `set_stock`."""


class UpdateProducts(RpcRequest[ProductsUpdated], tag="stock.update"):
    """Apply one action to several listings. Those for which it fails are reported, and the others are changed."""

    permission = Permission.PRODUCTS_WRITE
    skus: list[str]
    action: Literal[
        "publish", "unpublish", "delete", "set_stock", "set_price", "adjust_price", "set_category", "set_tolerance"
    ]
    value: str = ""
    """The quantity, price, change in percent (such as -10), category path or weight tolerance, as a user types it."""

    def list_permissions(self) -> list[Permission]:
        """Setting the stock needs no right to change products."""
        return [Permission.STOCK_WRITE if self.action == "set_stock" else self.permission]


class LookUpBarcode(RpcRequest[BarcodeSuggestion], tag="stock.lookup"):
    """Suggest listing fields from other members' listings with the same GTIN. Needs a running node."""

    permission = Permission.PRODUCTS_READ
    gtin: str


class ShopDefaults(Struct):
    """How the shop's country reads what a seller enters."""

    tax_included: bool
    has_us_gallons: bool


class GetShopDefaults(RpcRequest[ShopDefaults], tag="stock.defaults"):
    """Return the defaults for new prices and units."""

    permission = Permission.ADMIN_ACCESS
