"""Order state: lines, shipments, invoices and the balance due.

Only the reducer produces new states. Each line tracks quantities from ordered to returned, and everything else is
derived from them. See protocol/spec/core.md §11 and orders.md.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, cast

from msgspec import Struct

from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, is_guest_party
from coopnode.protocol.orders.bodies import (
    EventBody,
    LinePrice,
    QuoteBody,
    QuotedPayment,
    QuotedShipping,
    QuoteLine,
    RequestBody,
    omit_fields,
    select_fields,
)
from coopnode.protocol.orders.events import PRICE_FIELDS, OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.totals import OrderTotal, PricedItem, compute_total, is_deposit, list_quoted_lines
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus

EXPORT = "G"
"""UNCL 5305 tax category for goods that leave the EU."""


@dataclass(frozen=True, slots=True)
class OrderLine:
    """A line of the current quote with its fulfillment quantities."""

    quoted: QuoteLine
    """As quoted, except for the price fields that an amendment has replaced."""
    ordered: Quantity = 0
    """The quantity that the buyer has agreed to."""
    accepted: Quantity = 0
    canceled: Quantity = 0
    fulfilled: Quantity = 0
    """Shipped or ready for pickup."""
    received: Quantity = 0
    returning: Quantity = 0
    """Requested for return by the buyer."""
    returned: Quantity = 0
    invoiced: Quantity = 0
    """Invoiced, net of credit notes."""

    @property
    def supplied(self) -> Quantity:
        """The quantity that has been or will be shipped."""
        return decode_decimal(self.accepted - self.canceled)

    @property
    def unfulfilled(self) -> Quantity:
        """The quantity still to be shipped."""
        return decode_decimal(self.accepted - self.canceled - self.fulfilled)

    @property
    def in_transit(self) -> Quantity:
        """The quantity that was shipped but has been neither received nor returned."""
        return decode_decimal(self.fulfilled - max(self.received, self.returned))

    @property
    def uninvoiced(self) -> Quantity:
        """The quantity not yet invoiced; negative if invoiced goods were canceled or returned."""
        return decode_decimal(self.accepted - self.canceled - self.returned - self.invoiced)


@dataclass(frozen=True, slots=True)
class OrderShipment:
    """Goods shipped together."""

    number: int
    status: ShipmentStatus
    lines: tuple[tuple[int, Quantity], ...]
    """(line number, quantity)"""
    details: EventBody
    """The latest carrier, tracking and pickup details."""
    received: bool = False


@dataclass(frozen=True, slots=True)
class InvoicedItem:
    """A quantity of an order line that stands on an invoice, at the price that the invoice now charges for it."""

    line: int
    quantity: Quantity
    price: LinePrice
    """The line's PRICE_FIELDS."""


class OrderAmendment(Struct, frozen=True):
    """An `amend` event that waits for the buyer's consent."""

    message_id: bytes
    body: EventBody


@dataclass(frozen=True, slots=True)
class OrderInvoice:
    """An invoice or a credit note issued for an order."""

    message_id: bytes
    number: str
    issued_ms: int
    lines: tuple[tuple[int, Quantity], ...]
    includes_shipping: bool
    total: OrderTotal
    """Its `lines` correspond to `lines`, then `reduced_lines`. Its rounding amount makes all documents add up."""
    body: EventBody
    tax_basis: tuple[PricedItem, ...] = ()
    """The order's `tax_basis` when it was issued."""
    prepaid_minor: int = 0
    """The amount already paid when it was issued."""
    credited_invoice: str = ""
    """For a credit note, the number of the invoice that it corrects; otherwise ""."""
    reduced_lines: tuple[int, ...] = ()
    """For a credit note, the lines for which it credits an allowance that was granted after the invoice."""
    open_items: tuple[InvoicedItem, ...] = ()
    """For an invoice, what its credit notes have left of its lines."""
    open_shipping: QuotedShipping | None = None
    """For an invoice, the shipping method with the fee that it charges, unless that was credited."""

    @property
    def document_total_minor(self) -> int:
        """The total that the document states, which for a collective invoice includes its other orders."""
        collective = None if self.credited_invoice else self.body.get("collective")
        return self.total.total_minor if collective is None else int(collective["total_minor"])


class OrderPayment(Struct, frozen=True):
    """Money that the seller has received or paid back."""

    amount_minor: int
    """Negative for a refund, or for the correction of a payment."""
    currency: str
    payment_id: str
    """The provider's or bank's ID of the transaction; "" if it was entered by hand."""


class OrderEvent(Struct, frozen=True):
    """One event in an order's history: a message from the buyer or seller, and whether it was rejected."""

    message: DirectMessage
    side: OrderSide
    kind: OrderEventKind | None
    reason: RejectionReason | None = None
    """Why the event was rejected; None if it was applied."""
    detail: str = ""
    is_proposal: bool = False
    """Whether this is an amendment that needed the buyer's consent."""

    @property
    def body(self) -> EventBody:
        """The event's fields, unless it is a request or a quote. They are well formed if it has a `kind`."""
        return cast("EventBody", self.message.body)


@dataclass(frozen=True)
class OrderState:
    """The current state of an order."""

    buyer: bytes
    """The buyer's party ID: a member ID plus one byte, 0 for the member or higher for its guests. Likewise `seller`."""
    seller: bytes
    status: OrderStatus = OrderStatus.NEW
    request: RequestBody | None = None
    quote: QuoteBody | None = None
    quote_id: bytes | None = None
    lines: tuple[OrderLine, ...] = ()
    shipping_method: QuotedShipping | None = None
    """The shipping method chosen by the buyer, with its current fee."""
    placement: EventBody | None = None
    """Body of the PLACE_ORDER event, including any pickup details."""
    number: str = ""
    """The seller's order number."""
    purchase_order_number: str = ""
    """The buyer's order number."""
    pending_amendment: OrderAmendment | None = None
    shipments: tuple[OrderShipment, ...] = ()
    invoices: tuple[OrderInvoice, ...] = ()
    credit_notes: tuple[OrderInvoice, ...] = ()
    reported_paid_minor: int = 0
    """Payments reported by the buyer."""
    paid_minor: int = 0
    """Payments confirmed by the seller."""
    refunded_minor: int = 0
    payment_method: QuotedPayment | None = None
    """The payment method chosen by the buyer; None if the quote offers none."""
    payments: tuple[OrderPayment, ...] = ()
    """All confirmed payments and refunds, including those in other currencies."""
    receipt_minor: int = 0
    """The total of the collector's latest receipt."""
    returned_minor: int = 0
    """The refunds that the seller has told the collector to pay."""
    remitted_minor: int = 0
    """What the collector has passed on outside the monthly statement, less repayments."""
    dispute: str = ""
    """The buyer's open complaint."""
    keeps_shipping_fee: bool = False
    """Whether the fee stays owed even if all goods come back."""
    history: tuple[OrderEvent, ...] = ()

    @property
    def currency(self) -> str:
        """The currency of all amounts; "" until there is a quote."""
        return "" if self.quote is None else str(self.quote["currency"])

    def get_billable_quantity(self, line: OrderLine) -> Quantity:
        """Return the quantity to be paid for. Before acceptance, this is the quoted quantity."""
        if self.number:  # accepted, so the rest of the quote no longer matters
            return decode_decimal(line.accepted - line.canceled - line.returned)
        return decode_decimal(line.quoted["quantity"])

    @property
    def has_shipping_fee(self) -> bool:
        """Whether shipping is charged, which requires a billable item unless the seller keeps the fee."""
        if self.shipping_method is None:
            return False
        return self.keeps_shipping_fee or any(map(self.get_billable_quantity, self.lines))

    @property
    def is_shipping_invoiced(self) -> bool:
        """Whether the shipping fee is on an invoice and has not been credited."""
        return any(invoice.open_shipping for invoice in self.invoices)

    @property
    def invoiced_minor(self) -> int:
        """The total of all invoices, less that of all credit notes."""
        return sum(invoice.total.total_minor for invoice in self.invoices) - sum(
            note.total.total_minor for note in self.credit_notes
        )

    @property
    def tax_basis(self) -> tuple[PricedItem, ...]:
        """The goods over whose tax rates the shipping fee is split: all that are shipped, even if they come back.

        An invoice for the fee fixes the split, so that later cancellations cannot contradict it.
        """
        for invoice in self.invoices:
            if invoice.open_shipping:
                return invoice.tax_basis
        if self.number:
            return tuple((line.quoted, line.supplied) for line in self.lines)
        return tuple(list_quoted_lines(line.quoted for line in self.lines))

    @cached_property
    def total(self) -> OrderTotal:
        """The current total of goods and shipping. Its `lines` correspond to the order's."""
        return compute_total(
            ((line.quoted, self.get_billable_quantity(line)) for line in self.lines),
            self.shipping_method if self.has_shipping_fee else None,
            basis=self.tax_basis,
        )

    @property
    def balance_due_minor(self) -> int:
        """The amount still owed to the seller; negative if a refund is due."""
        is_binding = self.number or self.status is OrderStatus.ORDERED
        paid_minor = max(self.paid_minor, self.refunded_minor)  # a refund implies a payment, even an unconfirmed one
        return (self.total.total_minor if is_binding else 0) - paid_minor + self.refunded_minor

    @property
    def foreign_balances(self) -> dict[str, int]:
        """What the seller holds in currencies other than the order's, in minor units. It never pays for the order."""
        balances = Counter[str]()
        for payment in self.payments:
            if payment.currency != self.currency:
                balances[payment.currency] += payment.amount_minor
        return {currency: amount_minor for currency, amount_minor in balances.items() if amount_minor}

    @property
    def is_centrally_billed(self) -> bool:
        """Whether the order is between two members and paid through the co-op's monthly billing statement."""
        is_between_members = not is_guest_party(self.buyer) and get_party_member_id(self.buyer) != get_party_member_id(
            self.seller
        )
        return is_between_members and self.quote is not None and bool(self.quote.get("on_statement"))

    @property
    def is_billing_suspended(self) -> bool:
        """Whether a dispute keeps goods off the monthly statement (protocol/spec/treasury.md, section 6)."""
        if not self.dispute:
            return False
        is_received = not any(line.unfulfilled or line.in_transit for line in self.lines)
        return not (is_received and self.quote is not None and self.quote.get("binding_receipt"))

    @property
    def withheld_minor(self) -> int:
        """The part of the total that is not billed while `is_billing_suspended`.

        Delivery is only the seller's claim until the buyer confirms it. After that, a complaint about one item must
        not take back the price of the others.
        """
        if self.quote is None or not self.quote.get("binding_receipt"):
            return self.total.total_minor
        kept = ((line.quoted, min(line.received, self.get_billable_quantity(line))) for line in self.lines)
        return max(0, self.total.total_minor - compute_total(kept).total_minor)

    @property
    def is_collected(self) -> bool:
        """Whether both sides have agreed that a guest pays their site instead of the seller."""
        is_licensed = (self.payment_method or {}).get("collected", False)
        return is_licensed and "joint_payment" in (self.request or {}) and is_guest_party(self.buyer)

    @property
    def collected_minor(self) -> int:
        """What the buyer has paid the seller through the collector, less the refunds that go back that way."""
        return self.receipt_minor - self.returned_minor

    @property
    def exemption_category(self) -> str:
        """The tax category code (UNCL 5305) if the order is wholly or partly tax-free; otherwise ""."""
        quote = self.quote or {}
        return EXPORT if quote.get("export") else str(quote.get("tax_exemption", ""))

    def get_side(self, author: bytes) -> OrderSide:
        """Return the side, buyer or seller, that the participant `author` takes in this order."""
        return OrderSide.BUYER if author == self.buyer else OrderSide.SELLER


def compute_quote_total(quote: QuoteBody, method_index: int) -> OrderTotal:
    """Return a quote's total with the chosen shipping method. The buyer must repeat this total when ordering."""
    return compute_total(list_quoted_lines(quote["lines"]), quote["shipping_methods"][method_index])


def get_price(line: LinePrice) -> LinePrice:
    """Return the fields of a line that an amendment can replace."""
    return select_fields(line, *PRICE_FIELDS)


def replace_price(line: QuoteLine, price: LinePrice) -> QuoteLine:
    """Return a line with the price fields of *price* instead of its own."""
    return {**omit_fields(line, *PRICE_FIELDS), **get_price(price)}


def quote_matches_request(quote: QuoteBody, request: RequestBody) -> bool:
    """Return whether a quote contains exactly the requested items.

    Automatic ordering checks this because a price limit alone would let the seller substitute other goods.
    """
    goods = [(line["sku"], line["quantity"]) for line in quote["lines"] if not is_deposit(line)]
    return sum_by_sku(goods) == sum_by_sku(request["items"])


def sum_by_sku(items: Iterable[Sequence[Any]]) -> dict[str, Quantity]:
    """Return the total quantity of each SKU, given (SKU, quantity) rows as they appear in events."""
    quantities: defaultdict[str, Quantity] = defaultdict(int)
    for sku, quantity in items:
        quantities[sku] = decode_decimal(quantities[sku] + decode_decimal(quantity))
    return dict(quantities)
