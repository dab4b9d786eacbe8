"""What the PunchOut formats carry. Amounts are net and in major currency units, as in the formats."""

from __future__ import annotations

from decimal import Decimal

from msgspec import Struct

from coopnode.shop.orders.schemas import PostalAddress

EACH = "EA"
"""The UN/ECE Recommendation 20 code that procurement systems use for goods that are counted."""

# Part IDs of charges, followed by a SKU or a shipping method. As lines, they survive every procurement system.
DEPOSIT_PREFIX = "DEPOSIT:"
SHIPPING_PREFIX = "SHIPPING:"


class PunchOutError(Exception):
    """A request that is refused with a cXML status code. The text is English, for the other system's log."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class Credential(Struct, frozen=True):
    """Names one party of a cXML document."""

    domain: str
    identity: str


class Envelope(Struct, frozen=True):
    """Who has sent a request to whom."""

    buyer: Credential
    supplier: Credential
    payload_id: str = ""
    is_test: bool = False


class PunchOutItem(Struct, frozen=True):
    """One line of a cart or purchase order."""

    part_id: str
    seller: str
    """The member ID in hex, carried in `SupplierPartAuxiliaryID` or `EXT_PRODUCT_ID`. May be empty in a request."""
    quantity: Decimal
    unit_price: Decimal | None = None
    """Of one unit."""
    currency: str = ""
    unit: str = EACH
    number: int = 0
    """The buyer's line number."""

    requested_date: str = ""
    """YYYY-MM-DD."""
    note: str = ""
    """Its comments and other remarks for the seller."""


class CartLine(Struct, frozen=True):
    """An item with the details that a procurement system shows."""

    item: PunchOutItem
    title: str
    seller_name: str
    amount: Decimal
    tax: Decimal
    unspsc: str = ""
    gtin: str = ""
    manufacturer: str = ""
    manufacturer_part_id: str = ""
    lead_time_days: int | None = None


class PunchOutSession(Struct, frozen=True):
    """One visit of a procurement system's user."""

    account_id: int
    return_url: str
    envelope: Envelope | None = None
    """None for OCI."""
    operation: str = "create"
    """`create`, `edit` or `inspect`."""
    buyer_cookie: str = ""
    items: tuple[PunchOutItem, ...] = ()
    """The cart to edit or inspect. For `create`, the product to show first, if any."""
    ship_to: PostalAddress | None = None
    oci_fields: dict[str, str] = {}
    """Control fields that SAP expects back."""


class PurchaseOrder(Struct, frozen=True):
    """An OrderRequest."""

    envelope: Envelope
    order_id: str
    kind: str
    """`new`, `update` or `delete`."""
    items: tuple[PunchOutItem, ...]
    ship_to: PostalAddress | None = None
    shipping: Decimal = Decimal(0)
    """What the header allows for shipping that has no line."""
    accounting_codes: tuple[str, ...] = ()
    bill_to: PostalAddress | None = None
    note: str = ""
    """The header's remarks, for every seller."""
