"""Format-independent models of order documents."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum

from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders.totals import OrderTotal, PricedLine


class DocumentKind(StrEnum):
    """The kinds of order document."""

    ORDER = "order"
    CONFIRMATION = "confirmation"
    PACKING_SLIP = "packing-slip"
    """Rendered as a despatch advice in UBL."""
    INVOICE = "invoice"
    CREDIT_NOTE = "credit-note"


@dataclass(frozen=True, slots=True)
class DocumentParty:
    """A buyer or seller. Missing fields are empty."""

    name: str
    address: tuple[str, ...] = ()
    """Address lines above the city."""
    postcode: str = ""
    city: str = ""
    country: str = ""
    """ISO 3166-1 alpha-2 code."""
    email: str = ""
    phone: str = ""
    vat_id: str = ""
    tax_number: str = ""
    registration: str = ""
    peppol: str = ""
    """Peppol participant ID, such as 0088:7300010000001."""
    member: str = ""
    """The member ID in hex; "" for a guest."""


@dataclass(frozen=True, slots=True)
class BankAccount:
    """The account to pay into."""

    name: str
    iban: str
    bic: str
    reference: str
    """Payment reference for the transfer."""


@dataclass(frozen=True, slots=True)
class DocumentLine:
    """One line item."""

    number: int
    """1-based line number in the quote, shared by all of the order's documents."""
    sku: str
    title: str
    quantity: Quantity
    """The accepted quantity on a confirmation; the shipped quantity on a packing slip."""
    ordered: Quantity
    """The quantity in the whole order."""
    outstanding: Quantity = 0
    """The quantity still to be shipped. Packing slips only."""
    gtin: str = ""
    unit: str = "C62"
    """Unit of measure (UN/ECE Recommendation 20)."""
    amounts: PricedLine | None = None
    """None on a packing slip, which may accompany a gift."""
    discount_reasons: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class OrderDocument:
    """A document generated from an order, such as a confirmation, packing slip or invoice."""

    kind: DocumentKind
    number: str
    """The shipment, invoice or credit note number; otherwise the order number."""
    issued_ms: int
    order_id: str
    """The order's ID in hex, which is the ID of its message thread."""
    order_number: str
    """The seller's order number."""
    reference: str
    """The buyer's reference."""
    seller: DocumentParty
    buyer: DocumentParty
    currency: str
    lines: tuple[DocumentLine, ...]
    totals: OrderTotal = field(default_factory=OrderTotal)
    prepaid_minor: int = 0
    """Paid before the document was issued."""
    shipping_method: str = ""
    """Name of the shipping method."""
    text: str = ""
    exemption_reason: str = ""
    """The seller's stated reason for charging no tax."""
    exemption_code: str = ""
    """The VATEX code for that reason, if the seller gave one."""
    exemption_category: str = ""
    """UNCL 5305 category for untaxed amounts; "" for the default."""
    shipped_ms: int = 0
    """When the goods were shipped; 0 if not yet."""
    due_ms: int = 0
    account: BankAccount | None = None
    is_centrally_billed: bool = False
    """Whether it is settled through the co-op's monthly statement."""
    credited_invoice: str = ""
    """Number of the invoice that a credit note corrects."""
    credited_invoice_ms: int = 0
    """Issue time of that invoice."""
    carrier: str = ""
    tracking_number: str = ""
    is_rejected: bool = False
    """Whether a confirmation rejects the order."""

    @property
    def payable_minor(self) -> int:
        """The amount due."""
        return self.totals.total_minor - self.prepaid_minor

    @property
    def buyer_reference(self) -> str:
        """The buyer's reference, or the order ID if there is none."""
        return self.reference or self.order_id
