"""Order state: lines, shipments, invoices and the balance due.

Only the reducer produces new states. Each line tracks quantities from ordered to returned, and everything else is
derived from them. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.totals import OrderTotal, compute_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus

EventBody = Mapping[str, Any]
EXPORT = "G"
"""UNCL 5305 tax category for goods that leave the EU."""


@dataclass(frozen=True, slots=True)
class OrderLine:
    """A line of the current quote with its fulfillment quantities."""

    quoted: EventBody
    ordered: int = 0
    accepted: int = 0
    canceled: int = 0
    fulfilled: int = 0
    """Shipped or ready for pickup."""
    received: int = 0
    returning: int = 0
    """Requested for return by the buyer."""
    returned: int = 0
    invoiced: int = 0
    """Invoiced, net of credit notes."""

    @property
    def unfulfilled(self) -> int:
        """The quantity still to be shipped."""
        return self.accepted - self.canceled - self.fulfilled

    @property
    def in_transit(self) -> int:
        """The quantity that was shipped but has been neither received nor returned."""
        return self.fulfilled - max(self.received, self.returned)

    @property
    def uninvoiced(self) -> int:
        """The quantity not yet invoiced; negative if invoiced goods were canceled or returned."""
        return self.accepted - self.canceled - self.returned - self.invoiced


@dataclass(frozen=True, slots=True)
class OrderShipment:
    """Goods shipped together."""

    number: int
    status: ShipmentStatus
    lines: tuple[tuple[int, int], ...]
    """(line number, quantity)"""
    details: EventBody
    """The latest carrier, tracking and pickup details."""
    received: bool = False


@dataclass(frozen=True, slots=True)
class OrderInvoice:
    """An invoice or a credit note issued for an order."""

    message_id: bytes
    number: str
    issued_ms: int
    lines: tuple[tuple[int, int], ...]
    includes_shipping: bool
    total: OrderTotal
    body: EventBody
    prepaid_minor: int = 0
    """The amount already paid when it was issued."""
    credited_invoice: str = ""
    """For a credit note, the number of the invoice that it corrects; otherwise ""."""


@dataclass(frozen=True, slots=True)
class OrderPayment:
    """Money that the seller has received or paid back."""

    amount_minor: int
    """Negative for a refund, or for the correction of a payment."""
    currency: str
    payment_id: str
    """The provider's or bank's ID of the transaction; "" if it was entered by hand."""


@dataclass(frozen=True, slots=True)
class OrderEvent:
    """One event in an order's history: a message from the buyer or seller, and whether it was rejected."""

    message: DirectMessage
    side: OrderSide
    kind: OrderEventKind | None
    reason: RejectionReason | None = None
    """Why the event was rejected; None if it was applied."""
    detail: str = ""


@dataclass(frozen=True, slots=True)
class OrderState:
    """The current state of an order."""

    buyer: bytes
    """The buyer's party ID: a member ID plus one byte, 0 for the member or higher for its guests. Likewise `seller`."""
    seller: bytes
    status: OrderStatus = OrderStatus.NEW
    request: EventBody | None = None
    quote: EventBody | None = None
    quote_id: bytes | None = None
    lines: tuple[OrderLine, ...] = ()
    shipping_method: EventBody | None = None
    """The shipping method chosen by the buyer."""
    placement: EventBody | None = None
    """Body of the PLACE_ORDER event, including any pickup details."""
    number: str = ""
    """The seller's order number."""
    reference: str = ""
    """The buyer's reference."""
    shipments: tuple[OrderShipment, ...] = ()
    invoices: tuple[OrderInvoice, ...] = ()
    credit_notes: tuple[OrderInvoice, ...] = ()
    reported_paid_minor: int = 0
    """Payments reported by the buyer."""
    paid_minor: int = 0
    """Payments confirmed by the seller."""
    refunded_minor: int = 0
    payment_method: EventBody | None = None
    """The payment method chosen by the buyer; None if the quote offers none."""
    payments: tuple[OrderPayment, ...] = ()
    """All confirmed payments and refunds, including those in other currencies."""
    dispute: str = ""
    """The buyer's open complaint."""
    history: tuple[OrderEvent, ...] = ()

    @property
    def currency(self) -> str:
        """The currency of all amounts; "" until there is a quote."""
        return "" if self.quote is None else str(self.quote["currency"])

    def get_billable_quantity(self, line: OrderLine) -> int:
        """Return the quantity to be paid for. Before acceptance, this is the quoted quantity."""
        if self.number:  # accepted, so the rest of the quote no longer matters
            return line.accepted - line.canceled - line.returned
        return int(line.quoted["quantity"])

    @property
    def has_shipping_fee(self) -> bool:
        """Whether shipping is charged, which requires at least one billable item."""
        return self.shipping_method is not None and any(map(self.get_billable_quantity, self.lines))

    @property
    def total(self) -> OrderTotal:
        """The current total of goods and shipping."""
        return compute_total(
            ((line.quoted, self.get_billable_quantity(line)) for line in self.lines),
            self.shipping_method if self.has_shipping_fee else None,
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
        is_between_members = not self.buyer[-1] and get_party_member_id(self.buyer) != get_party_member_id(self.seller)
        return is_between_members and self.quote is not None and bool(self.quote.get("on_statement"))

    @property
    def exemption_category(self) -> str:
        """The tax category code (UNCL 5305) if the order is wholly or partly tax-free; otherwise ""."""
        quote = self.quote or {}
        return EXPORT if quote.get("export") else str(quote.get("tax_exemption", ""))

    def get_side(self, author: bytes) -> OrderSide:
        """Return the side, buyer or seller, that the participant `author` takes in this order."""
        return OrderSide.BUYER if author == self.buyer else OrderSide.SELLER


def compute_quote_total(quote: EventBody, method_index: int) -> OrderTotal:
    """Return a quote's total with the chosen shipping method. The buyer must repeat this total when ordering."""
    return compute_total(((line, line["quantity"]) for line in quote["lines"]), quote["shipping_methods"][method_index])


def quote_matches_request(quote: EventBody, request: EventBody) -> bool:
    """Return whether a quote contains exactly the requested items.

    Automatic ordering checks this because a price limit alone would let the seller substitute other goods.
    """
    quoted, requested = Counter[str](), Counter[str]()
    for line in quote["lines"]:
        quoted[line["sku"]] += line["quantity"]
    for sku, quantity in request["items"]:
        requested[sku] += quantity
    return quoted == requested
