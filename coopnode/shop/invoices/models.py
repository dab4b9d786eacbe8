"""Format-independent models of order documents. `Invoice` is the semantic model of EN 16931.

BT and BG are that standard's business terms and groups. The models are plain data with every amount stated, so that a
stored invoice does not depend on the code that calculated it. Amounts are in minor currency units.
"""

from __future__ import annotations

from datetime import UTC, tzinfo
from decimal import Decimal
from enum import StrEnum

from msgspec import Struct
from msgspec.structs import astuple

from coopnode.common.i18n import find_zone
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.shop.invoices.bank_accounts import NationalFields

_MAX_EXPONENT = 30


class DocumentKind(StrEnum):
    """The kinds of order document."""

    ORDER = "order"
    CONFIRMATION = "confirmation"
    PACKING_SLIP = "packing-slip"
    """Rendered as a despatch advice in UBL."""
    INVOICE = "invoice"
    CREDIT_NOTE = "credit-note"


class DocumentFormat(StrEnum):
    """The file formats of order documents."""

    UBL = "ubl"
    PDF = "pdf"
    """PDF/A-3. That of an invoice or credit note is a Factur-X file: it contains the CII."""
    CII = "cii"
    """UN/CEFACT Cross Industry Invoice. Invoices and credit notes only."""


class PaymentMeans(StrEnum):
    """Payment means codes (UNCL 4461)."""

    UNDEFINED = "1"
    CASH = "10"
    TRANSFER = "30"
    SEPA_TRANSFER = "58"
    ONLINE = "68"
    CLEARING = "97"
    """Through the co-op's monthly statement."""


class DocumentParty(Struct, frozen=True):
    """A seller (BG-4), buyer (BG-7) or recipient of goods (BG-13). Missing fields are empty."""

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
    region: str = ""
    """State or province code."""

    @property
    def electronic_address(self) -> tuple[str, str]:
        """The scheme (EAS) and value of BT-34 or BT-49: the Peppol ID, or else the email address, which may be ""."""
        scheme, _, identifier = self.peppol.partition(":")
        return (scheme, identifier) if identifier else ("EM", self.email)

    @property
    def address_lines(self) -> tuple[str, str, str]:
        """The address in the three lines that EN 16931 has."""
        first, second, *others = (*self.address, "", "")
        return first, second, ", ".join(filter(None, others))


class BankAccount(NationalFields, frozen=True):
    """The account to pay into (BG-17)."""

    name: str
    iban: str = ""
    bic: str = ""
    reference: str = ""
    """Payment reference for the transfer (BT-83)."""


class _BoundedNumbers(Struct, frozen=True):
    """Rejects decimals such as 1e999999999, which another node could send to make formatting hang."""

    def __post_init__(self) -> None:
        for value in astuple(self):
            if isinstance(value, Decimal) and not (value.is_finite() and abs(value.adjusted()) <= _MAX_EXPONENT):
                raise ValueError("a number is out of range")


class DocumentTax(_BoundedNumbers, frozen=True):
    """A tax category and its rate."""

    category: TaxCategory
    percent: Decimal


class LineAmounts(_BoundedNumbers, frozen=True, kw_only=True):
    """The amounts of a line: quantity x net price / base quantity - discount = net amount."""

    tax: DocumentTax
    net_minor: int
    """BT-131."""
    net_price_minor: Decimal
    """BT-146."""
    base_quantity: int = 1
    """BT-149."""
    discount_minor: int = 0
    """BT-136."""
    discount_reason: str = ""
    tax_included: bool
    """Whether the quoted amounts, which are the ones that the buyer was shown, include tax."""
    quoted_minor: int
    quoted_price_minor: Decimal
    quoted_list_price_minor: Decimal = Decimal(0)


class DocumentLine(_BoundedNumbers, frozen=True, kw_only=True):
    """One line item (BG-25)."""

    number: int
    """1-based line number in the quote, shared by all of the order's documents."""
    part: int = 0
    """1-based, if that line is split because it covers several lines of the buyer's purchase order."""
    sku: str
    title: str
    quantity: Decimal
    """The accepted quantity on a confirmation; the shipped quantity on a packing slip."""
    ordered: Decimal
    """The quantity in the whole order."""
    outstanding: Decimal = Decimal(0)
    """The quantity still to be shipped. Packing slips only."""
    gtin: str = ""
    unit: str = "C62"
    """Unit of measure (UN/ECE Recommendation 20)."""
    amounts: LineAmounts | None = None
    """None on a packing slip, which may accompany a gift, and for a line that was not accepted."""
    note: str = ""
    """BT-127. This and the next field tie a line of a collective invoice to its order."""
    purchase_order_number: str = ""
    """BT-128."""
    order_line_id: str = ""
    """The line's number in the order that the document refers to (BT-132); "" if it is not known."""
    pack_label: str = ""
    """For a package whose title does not state its size, such as "× 100 g". Its `unit` is the piece."""

    @property
    def id(self) -> str:
        """BT-126, which is unique in the document."""
        return f"{self.number}.{self.part}" if self.part else str(self.number)


class DocumentAdjustment(Struct, frozen=True):
    """The part of an allowance (BG-20) or shipping charge (BG-21) that falls under one tax rate."""

    reason: str
    tax: DocumentTax
    net_minor: int
    quoted_minor: int


class TaxBreakdown(Struct, frozen=True):
    """The taxable amount and the tax for one category and rate (BG-23)."""

    tax: DocumentTax
    net_minor: int
    tax_minor: int
    exemption_reason: str = ""
    """The seller's own wording. Categories other than EXEMPT have a standard one."""
    exemption_code: str = ""
    """VATEX code."""


class ItemizedTax(_BoundedNumbers, frozen=True):
    """One tax of a country or state. EN 16931 has only the sum of a line's rates, so the XML lacks these."""

    place: str
    name: str
    percent: Decimal
    net_minor: int
    tax_minor: int


class InvoicedOrder(Struct, frozen=True):
    """One order's share of the tax on a collective invoice."""

    order_id: str
    taxes: tuple[TaxBreakdown, ...]


class DocumentTotals(Struct, frozen=True, kw_only=True):
    """The totals (BG-22): BT-106 to BT-110 and BT-112 to BT-115, in this order."""

    lines_minor: int = 0
    allowances_minor: int = 0
    charges_minor: int = 0
    net_minor: int = 0
    tax_minor: int = 0
    gross_minor: int = 0
    prepaid_minor: int = 0
    rounding_minor: int = 0
    payable_minor: int = 0

    @property
    def total_minor(self) -> int:
        """The agreed total."""
        return self.gross_minor + self.rounding_minor


class OrderDocument(Struct, frozen=True, kw_only=True):
    """An order, order confirmation or packing slip, and what they have in common with an invoice."""

    kind: DocumentKind
    number: str
    """The shipment, invoice or credit note number; otherwise the order number."""
    issued_ms: int = 0
    order_id: str
    """The order's ID in hex, which is the ID of its message thread."""
    order_number: str
    """The seller's order number (BT-14)."""
    purchase_order_number: str
    seller: DocumentParty
    buyer: DocumentParty
    deliver_to: DocumentParty | None = None
    currency: str
    lines: tuple[DocumentLine, ...] = ()
    allowances: tuple[DocumentAdjustment, ...] = ()
    charges: tuple[DocumentAdjustment, ...] = ()
    taxes: tuple[TaxBreakdown, ...] = ()
    tax_name: str = ""
    """What the tax is called if it is not itemized, such as "VAT"."""
    itemized_taxes: tuple[ItemizedTax, ...] = ()
    """Empty unless the lines have named taxes."""
    tax_notes: tuple[str, ...] = ()
    """The certificates that free the buyer from only some of them."""
    tax_registrations: tuple[str, ...] = ()
    """The seller's numbers for them, each after the tax's name."""
    totals: DocumentTotals = DocumentTotals()
    shipping_method: str = ""
    """Name of the shipping method."""
    delivery_day: str = ""
    """The agreed delivery or pickup day as YYYY-MM-DD."""
    text: str = ""
    shipped_ms: int = 0
    """When the goods were shipped (BT-72); 0 if not yet."""
    carrier: str = ""
    tracking_number: str = ""
    is_rejected: bool = False
    """Whether a confirmation rejects the order."""
    is_receipt: bool = False
    """Whether it is a simplified invoice (Directive 2006/112/EC, Article 226b) or corrects one. These have no XML."""
    time_zone: str = ""

    @property
    def zone(self) -> tzinfo:
        """The time zone of its dates."""
        return find_zone(self.time_zone) or UTC

    @property
    def buyer_reference(self) -> str:
        """BT-10 and BT-13: the buyer's purchase order number, or the order ID if there is none."""
        return self.purchase_order_number or self.order_id

    def list_taxes(self) -> list[ItemizedTax]:
        """Return the named taxes, or else one for each known rate."""
        return list(self.itemized_taxes) or [
            ItemizedTax("", self.tax_name, part.tax.percent, part.net_minor, part.tax_minor)
            for part in self.taxes
            if part.tax.category is not TaxCategory.UNKNOWN
        ]


class Invoice(OrderDocument, frozen=True, kw_only=True):
    """An invoice or a credit note."""

    payment_means: PaymentMeans = PaymentMeans.UNDEFINED
    payment_terms: str = ""
    """BT-20, in the language in which the invoice was issued."""
    due_ms: int = 0
    account: BankAccount | None = None
    credited_invoice: str = ""
    """Number of the invoice that a credit note corrects (BT-25)."""
    credited_invoice_ms: int = 0
    orders: tuple[InvoicedOrder, ...] = ()
    """Empty unless this is a collective invoice."""
    period_ms: tuple[int, int] = (0, 0)
    """The first and last delivery on a collective invoice (BG-14)."""

    @property
    def order_reference(self) -> str:
        """BT-13. Empty for a collective invoice whose lines belong to different purchase orders."""
        return self.purchase_order_number if self.orders else self.buyer_reference

    @property
    def type_code(self) -> str:
        """BT-3 (UNCL 1001)."""
        return "381" if self.kind is DocumentKind.CREDIT_NOTE else "380"
