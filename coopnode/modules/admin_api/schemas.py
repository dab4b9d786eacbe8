"""Requests and responses of the admin API."""

from __future__ import annotations

from decimal import Decimal
from typing import Annotated, Literal

from msgspec import UNSET, Meta, UnsetType, field

from coopnode.common.schemas import (
    MAX_LIMIT,
    MAX_QUERY_CHARS,
    ApiRequest,
    ApiResponse,
    HexHash,
    TimestampMs,
    describe_field,
)
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.inventory.rpc_schemas import StatedReason, StockNote
from coopnode.protocol.decimals import Quantity
from coopnode.shop.orders.batches.rpc_schemas import MAX_BULK_ORDERS, BulkStep
from coopnode.shop.orders.rpc_schemas import CustomerDetails, RemovableDetail
from coopnode.shop.orders.schemas import OrderId, OrderItemInput, PostalAddress, ShipmentSchema, Sku
from coopnode.shop.payments.schemas import ManualMethod
from coopnode.shop.webhooks.schemas import AdminOrder

MAX_STOCK_CHANGES = 1_000
_MAX_INTEGER = 2**53
Natural = Annotated[int, Meta(ge=0, le=_MAX_INTEGER)]
_PAGE_SIZE = 25
_Limit = Annotated[int, Meta(ge=1, le=MAX_LIMIT, description="Maximum number of results.")]
_Cursor = Annotated[str, Meta(max_length=500, description="`next_cursor` of the previous page.")]
_Criterion = Annotated[str, Meta(max_length=254)]
_QuantityInput = Annotated[int | Decimal, describe_field('Units of sale, with up to three decimals: 2 or "0.35".')]
_Text = Annotated[str, describe_field("A message to the customer.")]
_DocumentKind = Literal["invoice", "credit_note"]
_ShipmentStatus = Annotated[
    Literal["ready", "shipped", "delivered"], describe_field("ready: for pickup. delivered: according to the carrier.")
]


class AdminInput(ApiRequest, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Base class for request bodies. Unknown fields are errors, so that a misspelled amount is not ignored."""


class CursorRequest(ApiRequest, frozen=True, kw_only=True):
    """Pagination parameters."""

    limit: _Limit = _PAGE_SIZE
    cursor: _Cursor = ""


class CursorPage(ApiResponse, frozen=True, kw_only=True):
    """One page of a list."""

    next_cursor: Annotated[str | None, describe_field("Repeat the request with this `cursor`; null on the last page.")]


# Products and stock


class ListingFields(AdminInput, frozen=True, kw_only=True):
    """A product's fields, as defined in protocol/spec/catalog.md. A title is required; null removes a field."""

    title: str | UnsetType = UNSET
    text: Annotated[str | None, describe_field("Description.")] | UnsetType = UNSET
    price_minor: (
        Annotated[
            int | None,
            describe_field("In minor units, such as cents. A change ends a running sale, which an import keeps."),
        ]
        | UnsetType
    ) = UNSET
    currency: Annotated[str | None, describe_field("ISO 4217 code.")] | UnsetType = UNSET
    price_tiers: Annotated[list[tuple[int, int]] | None, describe_field("(quantity, price_minor)")] | UnsetType = UNSET
    base_quantity: Annotated[int | None, describe_field("How many units the price is for.")] | UnsetType = UNSET
    deposit_minor: int | UnsetType | None = UNSET
    tax_bp: Annotated[int | str | None, describe_field('1900 is 19 %; "887.5" is 8.875 %.')] | UnsetType = UNSET
    tax_included: (
        Annotated[bool | None, describe_field("For new products, false by default in the US and Canada.")] | UnsetType
    ) = UNSET
    tax_class: str | UnsetType | None = UNSET
    tax_category: Annotated[str | None, describe_field("E: exempt. O: outside the scope of tax.")] | UnsetType = UNSET
    exemption_reason: str | UnsetType | None = UNSET
    gtin: Annotated[str | None, describe_field("Barcode number.")] | UnsetType = UNSET
    mpn: str | UnsetType | None = UNSET
    brand: str | UnsetType | None = UNSET
    category: Annotated[list[str] | None, describe_field("From general to specific.")] | UnsetType = UNSET
    tags: list[str] | UnsetType | None = UNSET
    attributes: dict[str, str] | UnsetType | None = UNSET
    variant_of: Annotated[str | None, describe_field("Shared by the variants of one product.")] | UnsetType = UNSET
    unit: Annotated[str | None, describe_field("UN/ECE Recommendation 20, such as KGM.")] | UnsetType = UNSET
    pack_milli: Annotated[int | None, describe_field("Content in thousandths of `unit`.")] | UnsetType = UNSET
    min_quantity: int | UnsetType | None = UNSET
    quantity_step: int | str | UnsetType | None = UNSET
    weight_g: int | UnsetType | None = UNSET
    fulfillment: str | UnsetType | None = UNSET
    weight_tolerance_bp: int | UnsetType | None = UNSET
    manufacturer: Annotated[str | None, describe_field("Name, postal and electronic address.")] | UnsetType = UNSET
    responsible_person: (
        Annotated[str | None, describe_field("The same, of a representative in the EU.")] | UnsetType
    ) = UNSET
    safety_information: str | UnsetType | None = UNSET
    ingredients: str | UnsetType | None = UNSET
    allergens: Annotated[list[str] | None, describe_field("Such as gluten, milk and nuts.")] | UnsetType = UNSET
    allergen_traces: list[str] | UnsetType | None = UNSET
    language: str | UnsetType | None = UNSET
    url: str | UnsetType | None = UNSET
    image_urls: list[str] | UnsetType | None = UNSET


class StockLevel(ApiResponse, frozen=True, kw_only=True):
    """A product's stock. Accepted orders have been deducted."""

    sku: str
    quantity: Annotated[Quantity | None, describe_field("Null if the quantity is not tracked.")]
    available: Annotated[bool | None, describe_field("Null if no stock has been entered.")]
    committed: Annotated[Quantity, describe_field("Sold but not yet packed: on the shelf, but not in `quantity`.")]


class AdminProduct(StockLevel, frozen=True, kw_only=True):
    """One of your products with its stock."""

    listing: ListingFields
    regular_price_minor: Annotated[int | None, describe_field("Set while `price_minor` is a sale price.")]
    is_published: Annotated[
        bool,
        describe_field(
            "False if it was taken out of the shop in the admin pages, or withdrawn by an import. A withdrawn product "
            "returns with an import that is `complete`, or that has its title and price."
        ),
    ]
    images: Annotated[list[HexHash], describe_field("Uploaded photos. Changing other fields keeps them.")]


class DeletedProduct(ApiResponse, frozen=True, kw_only=True):
    """A product that was deleted."""

    sku: str


class AdminProductListRequest(CursorRequest, frozen=True, kw_only=True):
    """Filters for products."""

    q: Annotated[str, Meta(max_length=MAX_QUERY_CHARS, description="Part of the SKU or title.")] = ""


class AdminProductPage(CursorPage, frozen=True, kw_only=True):
    """Products in SKU order."""

    products: list[AdminProduct]


class StockLevelPage(CursorPage, frozen=True, kw_only=True):
    """Stock levels in SKU order."""

    levels: list[StockLevel]


# Not a Decimal, which would drop the plus sign.
_SignedQuantity = Annotated[
    int | Annotated[str, Meta(extra_json_schema={"format": "decimal"})] | float,
    describe_field('Units of sale, with up to three decimals: 2 or "0.35". The strings "+5" and "-2" are deltas.'),
]
# The minimum rejects a time in seconds.
_CountedAt = Annotated[
    Annotated[int, Meta(ge=10**12, le=2**53)] | None,
    describe_field(
        "When `quantity` was true or `delta` happened. A quantity includes what happened before it, and the rest is "
        "applied to it. What a token sends without a time counts as earlier than what it sends next."
    ),
]
_OccurredAt = Annotated[
    Annotated[int, Meta(ge=10**12, le=2**53)] | None,
    describe_field("When this happened, if not now. Only the stock uses it: a later count already includes it."),
]


class StockFields(AdminInput, frozen=True, kw_only=True):
    """A new stock level, or a change to it."""

    quantity: _SignedQuantity | None = None
    available: Annotated[
        bool | None, describe_field("Discards the quantity and stops tracking it. True sells without limit.")
    ] = None
    delta: Annotated[int | Decimal | None, describe_field("Added to the quantity; negative for a sale.")] = None
    reason: Annotated[
        StatedReason | None,
        describe_field(
            "Default: import, or adjustment for a delta. With count, `quantity` is what is on the shelf, and "
            "`committed` is subtracted."
        ),
    ] = None


class StockInput(StockFields, frozen=True, kw_only=True):
    """A change to a product's stock. Give exactly one of `quantity`, `available` and `delta`."""

    note: StockNote = ""
    counted_at_ms: _CountedAt = None


class StockChangeInput(StockFields, frozen=True, kw_only=True):
    """A change to one product's stock. Give exactly one of `quantity`, `available` and `delta`."""

    sku: Sku


class StockBatchInput(AdminInput, frozen=True, kw_only=True):
    """Stock changes that are applied in order: all of them, or none."""

    changes: Annotated[list[StockChangeInput], Meta(min_length=1, max_length=MAX_STOCK_CHANGES)]
    stop_at_zero: Annotated[
        bool, describe_field("Instead of failing, stop a quantity at 0, and skip a delta for one that is not tracked.")
    ] = False
    note: StockNote = ""
    counted_at_ms: _CountedAt = None


class StockChangeResult(StockLevel, frozen=True, kw_only=True):
    """A product's stock after a change."""

    previous_quantity: Annotated[Quantity | None, describe_field("Null if the quantity was not tracked.")]


class StockBatchResult(ApiResponse, frozen=True, kw_only=True):
    """The resulting stock of each product in a batch."""

    levels: list[StockChangeResult]


class ImportInput(AdminInput, frozen=True, kw_only=True):
    """A product file in any supported text format, such as CSV."""

    content: Annotated[
        str,
        describe_field(
            "The file as text, not base64, such as CSV with columns `sku,price,quantity`, or NDJSON with a "
            "product's `sku` and `listing` on each line. The request may have 8 MB. "
            "Quantities are what is for sale: send shelf counts to `POST /stock` with the reason `count`."
        ),
    ]
    complete: Annotated[bool, describe_field("The file is the complete range: withdraw the other products.")] = False
    dry_run: Annotated[bool, describe_field("Only report what would change.")] = False
    ignored_columns: Annotated[tuple[str, ...], describe_field("Unread columns that need no confirmation.")] = ()
    allow_free: Annotated[bool, describe_field("A price of 0 means free of charge, instead of no price.")] = False
    confirm: Annotated[
        bool,
        describe_field(
            "Import despite warnings, instead of failing with status 409. "
            "Those about open orders and final weights never stop an import."
        ),
    ] = False


class ImportedSample(ApiResponse, frozen=True, kw_only=True):
    """A product with its price, unit, tax and stock as buyers will see them, and its cells in the file."""

    sku: str
    title: str
    terms: list[str]
    cells: dict[str, str]


class ImportResult(ApiResponse, frozen=True, kw_only=True):
    """What an import did, in numbers of products, and what it ignored."""

    created: int
    changed: int
    withdrawn: int
    unchanged: int
    unknown_skus: Annotated[int, describe_field("Skipped: the product does not exist and its row has no title.")]
    unread_columns: list[str]
    warnings: Annotated[list[str], describe_field("What is new about the layout, and implausible changes.")]
    remarks: Annotated[list[str], describe_field("Which rows and cells were skipped, and why.")]
    samples: Annotated[list[ImportedSample], describe_field("For a dry run, or if there are warnings.")]


class UndoneImport(ApiResponse, frozen=True, kw_only=True):
    """The import that was undone."""

    file_name: str
    imported_at_ms: int


# Orders


class OrderCriteria(ApiRequest, frozen=True, kw_only=True):
    """Filters for orders. All that are given must match."""

    status: Annotated[
        Literal[
            "placed",
            "open",
            "closed",
            "quotes",
            "all",
            "ordered",
            "accepted",
            "shipped",
            "unpaid",
            "partly_paid",
            "overdue",
            "paid",
            "refund_due",
        ],
        describe_field("placed: all but quotes. open: ordered, accepted or shipped."),
    ] = "placed"
    payment: Literal["", "unpaid", "partly_paid", "overdue", "paid", "refund_due"] = ""
    q: Annotated[
        str, Meta(max_length=MAX_QUERY_CHARS, description="Part of the number, a title or the customer's name.")
    ] = ""
    customer: Annotated[_Criterion, describe_field("Only the orders of the customer with this `id`.")] = ""
    date: Annotated[_Criterion, describe_field("The delivery or pickup day as YYYY-MM-DD.")] = ""
    method: Annotated[_Criterion, describe_field("The name of a shipping method, or pick-up.")] = ""
    place: Annotated[_Criterion, describe_field("A city, or the start of a postal code.")] = ""
    sku: _Criterion = ""


class AdminOrderListRequest(OrderCriteria, frozen=True, kw_only=True):
    """Filters and pagination for orders."""

    updated_since_ms: Annotated[Natural, describe_field("Only orders changed at or after this time.")] = 0
    limit: _Limit = _PAGE_SIZE
    cursor: _Cursor = ""


class BulkActionInput(OrderCriteria, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A step for the orders that match. At least one filter or `orders` is required."""

    action: Annotated[BulkStep, describe_field("`credit` issues the credit notes that are due.")]
    orders: (
        Annotated[tuple[str, ...], Meta(min_length=1, max_length=MAX_BULK_ORDERS, description="Order IDs or numbers.")]
        | None
    ) = None
    text: _Text = ""
    new_date: Annotated[str, describe_field("For move: the new day as YYYY-MM-DD.")] = ""
    close_old_day: Annotated[
        bool | None, describe_field("For move; needs settings:write. Default: true if a whole `date` moves.")
    ] = None
    restock: Annotated[bool, describe_field("For cancel and not-collected: whether the goods go back on sale.")] = True


class ShortageInput(OrderCriteria, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """How much there is of a product for the orders that match."""

    sku: Sku
    available: _QuantityInput
    text: _Text = ""
    keep_selling: Annotated[bool, describe_field("Leave the stock as it is.")] = False
    substitute: Annotated[str, describe_field("The SKU to offer instead. Declining cancels what is missing.")] = ""


class BulkActionOrder(ApiResponse, frozen=True, kw_only=True):
    """An order in the result of a bulk action."""

    id: str
    number: str
    reason: Annotated[str, describe_field("Why it was skipped, or why its buyer was not told.")]


class BulkActionResult(ApiResponse, frozen=True, kw_only=True):
    """What a bulk action has done."""

    updated: list[BulkActionOrder]
    skipped: list[BulkActionOrder]
    untold: Annotated[list[BulkActionOrder], describe_field("Updated orders whose buyers get no email about it.")]
    warning: str


class AdminOrderPage(CursorPage, frozen=True, kw_only=True):
    """Orders, least recently changed first. An order that changes while you page is listed again at the end."""

    orders: list[AdminOrder]


class LineInput(AdminInput, frozen=True, kw_only=True):
    """A quantity of an order line."""

    line: Annotated[
        Natural, describe_field("`line` of the order line. Deposits follow their goods: list one only in a return.")
    ]
    quantity: _QuantityInput


_Lines = Annotated[list[LineInput] | None, describe_field("Default: everything that remains.")]


class OrderActionInput(AdminInput, frozen=True, kw_only=True):
    """Base class for changes to an order."""

    expected_version: Annotated[Natural | None, describe_field("Fail unless the order has this `version`.")] = None


class AcceptOrderInput(OrderActionInput, frozen=True, kw_only=True):
    """What to accept."""

    lines: _Lines = None
    text: _Text | None = None


class RejectOrderInput(OrderActionInput, frozen=True, kw_only=True):
    """Why an order is declined."""

    reason: _Text


class CancelOrderInput(OrderActionInput, frozen=True, kw_only=True):
    """What to cancel."""

    lines: _Lines = None
    reason: _Text | None = None
    restock: Annotated[bool | None, describe_field("Whether the goods go back on sale. Default: true.")] = None
    occurred_at_ms: _OccurredAt = None


class AmendedItemInput(AdminInput, frozen=True, kw_only=True):
    """A product's new quantity or final weight, including what has shipped. A new SKU adds it, and 0 removes it."""

    sku: Sku
    quantity: _QuantityInput
    price_minor: Annotated[
        Natural | None,
        describe_field(
            "A new unit price, gross or net like the line's `unit_price`, that replaces the line's discounts. "
            "Needs customer_prices:write."
        ),
    ] = None


class AmendmentInput(OrderActionInput, frozen=True, kw_only=True):
    """Changes to an accepted order. All but `items`, `reason` and `restock` need customer_prices:write."""

    items: Annotated[tuple[AmendedItemInput, ...], Meta(max_length=1_000)] = ()
    occurred_at_ms: _OccurredAt = None
    keep_prices: Annotated[bool, describe_field("Do not evaluate quantity prices and shipping rates again.")] = False
    shipping_fee_minor: Annotated[Natural | None, describe_field("Gross or net, like the current fee.")] = None
    discount_minor: Annotated[Natural, describe_field("Including tax.")] = 0
    discount_bp: Annotated[Natural, describe_field("Instead of `discount_minor`: 1000 is 10 % of the goods.")] = 0
    discount_sku: Annotated[str, describe_field("Limits the discount to one product.")] = ""
    remove_discounts: Annotated[bool, describe_field("Withdraw the earlier discounts.")] = False
    restock: Annotated[bool, describe_field("Put removed goods back on sale even if they are sold out.")] = False
    reason: _Text = ""


class AmendmentAnswerInput(OrderActionInput, frozen=True, kw_only=True):
    """The change that waits for the buyer."""

    amendment: Annotated[HexHash, describe_field("`id` of the order's `pending_amendment`.")]


class ImageInput(AdminInput, frozen=True, kw_only=True):
    """A photo for a product. It is resized, and its location data is removed."""

    sku: str
    content: Annotated[bytes, describe_field("A JPEG, PNG, WebP, GIF or HEIC file of up to 12 MB, in base64.")]


class ImageOrderInput(AdminInput, frozen=True, kw_only=True):
    """The uploaded photos that a product keeps."""

    sku: str
    images: Annotated[list[str], describe_field("Hashes from the product's `images`, the main photo first.")]


class NewOrderItem(OrderItemInput, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A SKU and quantity."""

    price_minor: Annotated[
        Natural | None,
        describe_field(
            "The unit price that you charged, gross or net like the line's `unit_price`. "
            "Default: the current price. Needs customer_prices:write. Each item with a price is its own line, for "
            "rounding and returns. Those that repeat a SKU come last."
        ),
    ] = None


class NewOrderInput(AdminInput, frozen=True, kw_only=True):
    """An order that a customer has given you directly. Short stock refuses it, unless it is a back order."""

    items: Annotated[list[NewOrderItem], Meta(min_length=1, max_length=1_000)]
    customer: CustomerDetails = field(default_factory=CustomerDetails)
    shipping_method: Annotated[str, describe_field("Its name; empty for pickup.")] = ""
    payment_method: Annotated[
        str, describe_field("A name or kind. Default: in person at pickup, or else your first.")
    ] = ""
    delivery_date: Annotated[str, describe_field("YYYY-MM-DD, if the method has fixed days.")] = ""
    discount_code: str = ""
    purchase_order_number: Annotated[str, describe_field("The customer's order or job number.")] = ""
    is_paid: Annotated[bool, describe_field("Record the payment too. Needs payments:write.")] = False
    is_handed_over: Annotated[bool, describe_field("Record the delivery too. Needs shipments:write.")] = False
    paid_by: Annotated[ManualMethod, describe_field("How they paid, with `is_paid`.")] = ""
    note: Annotated[str, describe_field("The customer's wishes, for the packer and the driver.")] = ""
    account: Annotated[str, describe_field("The name or ID of a trade account, as in `coopnode customer list`.")] = ""
    discount: Annotated[
        str,
        describe_field("Such as 10%, or 3.00: before tax in the US and Canada. Needs customer_prices:write."),
    ] = ""
    certificate: Annotated[
        str, describe_field("The number of a tax exemption certificate. In the EU, needs customer_prices:write.")
    ] = ""
    exempt_tax: Annotated[str, describe_field("The one tax that it covers.")] = ""
    is_taxable: Annotated[bool, describe_field("Charge tax although the account is exempt.")] = False
    correct_stock: Annotated[bool, describe_field("Raise the stock if it is too low. Needs stock:write.")] = False
    is_backorder: Annotated[bool, describe_field("Owe what the stock lacks. Needs stock:write.")] = False
    addition_to: Annotated[str, describe_field("An order whose withdrawn change sets the highest prices.")] = ""
    occurred_at_ms: _OccurredAt = None


class CustomerCorrectionInput(AdminInput, frozen=True, kw_only=True):
    """The details to replace. Those that are left out, also within an address, stay as they are."""

    customer: CustomerDetails

    remove: tuple[RemovableDetail, ...] = ()


class ShipmentUpdateInput(OrderActionInput, frozen=True, kw_only=True):
    """A shipment's new status and details."""

    status: _ShipmentStatus | None = None
    carrier: str | None = None
    tracking_number: str | None = None
    eta_ms: Annotated[Natural | None, describe_field("Expected arrival.")] = None
    shipped_ms: Annotated[Natural | None, describe_field("When the goods left, if not now.")] = None
    location: Annotated[str | None, describe_field("Where to pick it up.")] = None
    text: _Text | None = None


class ShipmentInput(ShipmentUpdateInput, frozen=True, kw_only=True):
    """A new shipment. Its status defaults to `shipped`.

    A lower quantity ships only a part. To bill a final weight, first send it to the order's `amendments`.
    """

    lines: _Lines = None

    ship_unpaid: Annotated[bool, describe_field("Required for an order that still awaits its payment in advance.")] = (
        False
    )


class ShipmentList(ApiResponse, frozen=True, kw_only=True):
    """An order's shipments."""

    shipments: list[ShipmentSchema]


class ReturnInput(OrderActionInput, frozen=True, kw_only=True):
    """Goods that came back."""

    lines: Annotated[list[LineInput] | None, describe_field("Default: what the buyer asked to return.")] = None
    restock: Annotated[bool, describe_field("Whether to add them to the stock.")] = True
    keep_shipping: Annotated[bool | None, describe_field("Keep the shipping fee even if everything is back.")] = None
    occurred_at_ms: _OccurredAt = None
    text: _Text | None = None


class AmountInput(OrderActionInput, frozen=True, kw_only=True):
    """An amount of money."""

    amount_minor: Annotated[int | None, describe_field("In minor units. Default: what is outstanding.")] = None


class PaymentInput(AmountInput, frozen=True, kw_only=True):
    """Money that has been transferred. A negative amount takes back one that was recorded by mistake."""

    currency: Annotated[str | None, describe_field("Default: the order's.")] = None
    method: Annotated[str | None, describe_field("Such as `cash`.")] = None
    paid_ms: Natural | None = None
    payment_id: Annotated[str | None, describe_field("The bank's or provider's ID. An order records it only once.")] = (
        None
    )


class RefundInput(PaymentInput, frozen=True, kw_only=True):
    """Money that has been paid back. Unless it was due, the price is lowered by it."""

    keep_price: Annotated[bool, describe_field("Have the buyer owe the amount again instead.")] = False


# Invoices


class InvoiceInput(OrderActionInput, frozen=True, kw_only=True):
    """What to invoice."""

    lines: _Lines = None
    includes_shipping: Annotated[bool | None, describe_field("With `lines`: whether to charge shipping.")] = None
    billing_address: Annotated[PostalAddress | None, describe_field("Completes or corrects the order's.")] = None
    vat_id: Annotated[str | None, describe_field("The buyer's VAT ID, if the order lacks it.")] = None
    text: _Text | None = None


class AdminInvoice(ApiResponse, frozen=True, kw_only=True):
    """An invoice or credit note that you have issued."""

    kind: _DocumentKind
    number: str
    order: OrderId
    order_number: str
    issued_ms: TimestampMs
    due_ms: TimestampMs | None
    total: PriceSchema
    net: Annotated[PriceSchema | None, describe_field("Null, like `tax` and `customer`, once the document is erased.")]
    tax: Annotated[PriceSchema | None, describe_field("`total` can differ from `net` plus `tax` by a rounding amount.")]
    customer: Annotated[str | None, describe_field("The name on the document. Empty for a receipt.")]
    credited_invoice: Annotated[str, describe_field("The number of the invoice that a credit note corrects.")]
    monthly_orders: Annotated[
        list[OrderId], describe_field("All orders on a monthly invoice that states a bank account. Pay each its share.")
    ]


class InvoiceListRequest(CursorRequest, frozen=True, kw_only=True):
    """Filters for invoices."""

    issued_since_ms: Annotated[Natural, describe_field("Only documents issued at or after this time.")] = 0


class AdminInvoicePage(CursorPage, frozen=True, kw_only=True):
    """Invoices and credit notes, oldest first."""

    invoices: list[AdminInvoice]
