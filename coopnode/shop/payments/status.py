"""Derive an order's payment status, due date and payment links from its events."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import dropwhile, takewhile
from typing import Final, Literal, TypeVar

from msgspec import Struct

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_date_ms
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party, make_party_id, make_thread_id
from coopnode.protocol.orders.bodies import QuotedPayment
from coopnode.protocol.orders.collecting import (
    RECEIPT_ID_PREFIX,
    VIA_COLLECTOR,
    VIA_JOINT_PAYMENT,
    get_acknowledged_minor,
)
from coopnode.protocol.orders.events import (
    ORDER_MESSAGE_KIND,
    OrderEventKind,
    PaymentKind,
    ShipmentStatus,
    ShippingKind,
)
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderState
from coopnode.protocol.orders.payments import is_collected_in_person
from coopnode.protocol.orders.totals import TaxCategory, get_tax_rate
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders.automatic_texts import MISSING_TAX, NOT_PAID, RUN_SHORT, TEST_PAYMENT
from coopnode.shop.payments.schemas import MANUAL_METHODS, PaymentKindName, PaymentStatusName
from coopnode.shop.shipping.order_days import get_delivery_day

_StatusT = TypeVar("_StatusT", bound=str)
CHECK: Final = "check"
"""A kind of payment method. Release 0.3 rejects unknown kinds, so it is sent as a `transfer` with the flag `check`."""
DOOR: Final = "door"
"""Payment to the driver. For the same reason, it is sent as an `invoice` with the field `at_door`."""
PREPAID_KINDS = frozenset({CHECK, PaymentKind.TRANSFER, PaymentKind.LINK, PaymentKind.STRIPE})
ON_ACCOUNT = "on_account"
"""The name of the payment method under a trade account. Its kind is `invoice`."""
PREPAID_CREDIT = "prepaid_credit"
"""The `method` of payments from a customer's prepaid credit, and of refunds to it."""
OFFSET = "offset"
"""The `method` of a refund that the buyer has taken by deducting it from a transfer for another order."""
JOINT_PREFIX = "joint:"
"""Followed by the name of one of a site's payment methods, it names that method for any seller's order."""
JOINT_SEAT = 2
"""The seat of the payer in a joint payment; see `joint`."""
_USUAL_METHODS = {
    "pickup": "cash",
    DOOR: "cash",
    "invoice": "transfer",
    "bank transfer": "transfer",
    "wire transfer": "transfer",
    "e-transfer": "transfer",
    "interac e-transfer": "transfer",
    "ach": "transfer",
    "bacs": "transfer",
    OFFSET: "transfer",
}
COLLECTING_EVENTS = frozenset(
    {
        OrderEventKind.CONFIRM_FUNDS,
        OrderEventKind.PAYMENT_RECEIPT,
        OrderEventKind.CONFIRM_REMITTANCE,
        OrderEventKind.CONFIRM_REPAYMENT,
    }
)
MAX_LATE_ENTRY_MS = 31 * DAY_MS
OPEN_STATUSES: tuple[PaymentStatusName, ...] = ("unpaid", "partly_paid")
_TEST_PAGE = re.compile(
    r"https://((buy|donate|book)\.stripe\.com/test_|([a-z]+\.)?sandbox\.paypal\.com/)", re.IGNORECASE
)


class PaymentLink(Struct, frozen=True):
    """A page of the seller's payment provider that was created for one order."""

    payment_id: str
    url: str
    amount_minor: int
    until_ms: int

    @property
    def is_test(self) -> bool:
        """Whether the page is in Stripe's test mode. Its ID shows that, also to a buyer on another member's site."""
        return self.payment_id.startswith("cs_test_")


def get_payment_kind(order: OrderState) -> PaymentKind | None:
    """Return the kind of the chosen payment method, or None if none was chosen."""
    return None if order.payment_method is None else PaymentKind(order.payment_method["kind"])


def get_method_kind(method: QuotedPayment) -> PaymentKindName:
    """Return the kind of a quoted method as people know it, which may be `CHECK` or `DOOR`."""
    kind = PaymentKind(method["kind"])
    if kind is PaymentKind.INVOICE and isinstance(method.get("at_door"), list):
        return DOOR
    return CHECK if kind is PaymentKind.TRANSFER and method.get("check") is True else kind.value


def list_door_deliveries(method: QuotedPayment) -> tuple[str, ...]:
    """Return the names of the shipping methods to which payment at the door is limited; () if it is not."""
    names = method.get("at_door")
    return tuple(name for name in names if isinstance(name, str)) if isinstance(names, list) else ()


def is_paid_in_person(order: OrderState) -> bool:
    """Return whether the buyer has chosen to pay when they get the goods."""
    return order.payment_method is not None and get_method_kind(order.payment_method) in (DOOR, "pickup")


def is_settled_separately(order: OrderState) -> bool:
    """Return whether an order is paid by invoice, on account, on the co-op's statement or through a collector."""
    kind = get_payment_kind(order)
    is_by_invoice = bool(order.invoices) if kind is None else kind is PaymentKind.INVOICE
    return (is_by_invoice and not is_paid_in_person(order)) or order.is_centrally_billed or order.is_collected


def is_awaiting_handover(order: OrderState) -> bool:
    """Return whether the buyer will pay when they get the goods, and has none yet. No transfer is asked of them."""
    if not is_paid_in_person(order) or order.status in (OrderStatus.RECEIVED, OrderStatus.COMPLETED):
        return False
    if get_payment_kind(order) is PaymentKind.PICKUP:
        return not have_goods_left(order)
    return not any(row.status is ShipmentStatus.DELIVERED or row.received for row in order.shipments)


def is_receipt_trusted(order: OrderState) -> bool:
    """Return whether the seller knows who says that they have the goods. Anyone can say so as a guest."""
    return not is_guest_party(order.buyer) or is_on_account(order) or is_entered_by_seller(order)


def has_unconfirmed_pickup(order: OrderState) -> bool:
    """Return whether a guest says that they have collected goods, but the seller has recorded no handover or money."""
    if order.quote is None or order.placement is None or not any(line.received for line in order.lines):
        return False
    is_paid = order.paid_minor > order.refunded_minor or order.collected_minor
    if is_receipt_trusted(order) or is_paid or order.status is OrderStatus.COMPLETED:
        return False
    return (
        is_collected_in_person(order.quote, order.placement)
        and all(row.status is ShipmentStatus.READY for row in order.shipments)
        and any(line.fulfilled > line.returned for line in order.lines)
    )


def is_joint_payment(order: OrderState) -> bool:
    """Return whether this is no sale, but a collector's record of what a buyer pays for several."""
    return order.buyer == make_party_id(get_party_member_id(order.seller), JOINT_SEAT)


def get_joint_payment_id(order: OrderState) -> bytes | None:
    """Return the ID, on the buyer's site, of the joint payment that an order asks for, or None."""
    terms = (order.request or {}).get("joint_payment")
    site = get_party_member_id(order.buyer)
    return None if terms is None else make_thread_id(ORDER_MESSAGE_KIND, site, site, terms["subject"])


def get_receipt_id(receipt: OrderEvent) -> str:
    """Return the `payment_id` with which a seller acknowledges a collector's receipt."""
    return RECEIPT_ID_PREFIX + receipt.message.message_id.hex()[:16]


def get_collector_method(order: OrderState) -> str:
    """Return the `method` of the payments and refunds that go through an order's collector."""
    return VIA_COLLECTOR if is_through_other_site(order) else VIA_JOINT_PAYMENT


def has_confirmed_funds(order: OrderState) -> bool:
    """Return whether an order awaits its acceptance, and its collector has said that the buyer has paid for it."""
    if not order.is_collected or order.status is not OrderStatus.ORDERED:
        return False
    *_, latest = iter_events(order, OrderEventKind.PLACE_ORDER, OrderEventKind.CONFIRM_FUNDS)
    return latest.kind is OrderEventKind.CONFIRM_FUNDS


def _get_unacknowledged_minor(order: OrderState) -> int:
    """Return what the collector adds to the seller's payments. It counts even if the seller is offline or denies it."""
    if has_confirmed_funds(order):
        return max(0, order.balance_due_minor)
    return order.receipt_minor - get_acknowledged_minor(order) if order.is_collected else 0


def find_closed_debt(order: OrderState) -> int | None:
    """Return the index of the event with which release 0.3 closed a debt, as if the goods had been returned."""
    for event in iter_events(order, OrderEventKind.RECEIVE_RETURN):
        if event.body.get("text") == NOT_PAID and have_goods_left(order):
            return order.history.index(event)
    return None


def resolve_method(stated: str, chosen_kind: str) -> str:
    """Return how money has moved: as its event states, or else as is usual for the order's kind of payment method."""
    method = " ".join((stated or chosen_kind).lower().split())
    return _USUAL_METHODS.get(method, method)


def get_manual_method(order: OrderState) -> str:
    """Return how the latest payment was made, if that is one of `MANUAL_METHODS`, or else ""."""
    methods = [event.body.get("method", "") for event in iter_events(order, OrderEventKind.CONFIRM_PAYMENT)]
    return methods[-1] if methods and methods[-1] in MANUAL_METHODS else ""


def have_goods_left(order: OrderState) -> bool:
    """Return whether anything was sent or handed over."""
    return any(row.status is not ShipmentStatus.READY or row.received for row in order.shipments)


def has_buyer_goods(order: OrderState) -> bool:
    """Like `have_goods_left`, but completing an order also counts as its handover."""
    return have_goods_left(order) or order.status is OrderStatus.COMPLETED


def get_proposed_increase_minor(order: OrderState) -> int:
    """Return what the change that waits for the buyer would add to the total. That much is not worth refunding yet."""
    pending = order.pending_amendment
    return max(0, pending.body["total_minor"] - order.total.total_minor) if pending else 0


def is_negotiating(order: OrderState) -> bool:
    """Return whether an order may yet be placed, so that a payment counts toward it and is not due back."""
    return order.status in (OrderStatus.REQUESTED, OrderStatus.QUOTED)


def get_debt_minor(order: OrderState) -> int:
    """Return the order's balance without what the seller has refunded ahead of a return that is still requested."""
    balance_minor = order.balance_due_minor
    if balance_minor <= 0 or not order.refunded_minor or not any(line.returning for line in order.lines):
        return balance_minor
    events = iter_events(order, OrderEventKind.REQUEST_RETURN, OrderEventKind.WITHDRAW, OrderEventKind.REFUND)
    since_request = dropwhile(lambda event: event.kind is OrderEventKind.REFUND, events)
    refunded_minor = sum(event.body["amount_minor"] for event in since_request if event.kind is OrderEventKind.REFUND)
    lines = tuple(replace(line, returned=line.returned + line.returning) for line in order.lines)
    return max(0, balance_minor - max(0, refunded_minor), replace(order, lines=lines).balance_due_minor)


def get_balance_minor(order: OrderState) -> int:
    """Return what the buyer owes or, if negative, gets back. They do not get back a late payment of a closed debt."""
    if is_negotiating(order):
        return 0
    balance_minor = get_debt_minor(order) - _get_unacknowledged_minor(order)
    if balance_minor < 0 and (closed_at := find_closed_debt(order)):
        from coopnode.protocol.orders.reducer import reduce_order  # imported on first use to keep startup fast

        before = reduce_order([event.message for event in order.history[:closed_at]])
        return min(0, balance_minor + before.total.total_minor - order.total.total_minor)
    return balance_minor


def get_payment_status(order: OrderState) -> PaymentStatusName:
    """Return how far an order is paid. Never "overdue", which depends on the time; see `mark_overdue`."""
    balance_minor = get_balance_minor(order)
    has_paid = order.paid_minor + _get_unacknowledged_minor(order) > order.refunded_minor
    if balance_minor < 0:
        return "refund_due"
    if balance_minor > 0 and not order.is_centrally_billed:
        return "partly_paid" if has_paid else "unpaid"
    if order.foreign_balances:
        return "refund_due"
    if has_paid and is_negotiating(order):  # The total is not agreed yet.
        return "partly_paid"
    if has_paid:
        return "paid"
    return "refunded" if order.refunded_minor else ""


def is_awaiting_payment(order: OrderState) -> bool:
    """Return whether an order was to be paid in advance and is not, so that its goods should stay in the shop.

    What final weights have added is owed, but holds nothing up: the buyer could not have paid it in advance.
    """
    if get_payment_kind(order) not in PREPAID_KINDS or get_payment_status(order) not in OPEN_STATUSES:
        return False
    return get_balance_minor(order) > _get_overweight_minor(order)


def _get_overweight_minor(order: OrderState) -> int:
    """Return the price of what the seller supplies beyond the quantities that the buyer has agreed to."""
    if all(line.accepted <= line.ordered for line in order.lines):
        return 0
    if (quote := order.quote or {}).get("fixed_discount"):  # It is the same for any weight.
        from coopnode.shop.orders.amendments.drafts import remove_discounts  # imported on first use, as above

        order = remove_discounts(order, quote.get("discount_code", ""))
    lines = tuple(
        replace(line, accepted=max(min(line.accepted, line.ordered), line.canceled + line.returned))
        for line in order.lines
    )
    return order.total.total_minor - replace(order, lines=lines).total.total_minor


def mark_overdue(status: _StatusT, due_ms: int | None, now_ms: int) -> _StatusT | Literal["overdue"]:
    """Return "overdue" if money is owed past the due date, and otherwise *status*."""
    return "overdue" if status in OPEN_STATUSES and due_ms is not None and due_ms < now_ms else status


def get_due_ms(order: OrderState) -> int | None:
    """Return when the oldest unpaid amount is due, or None if nothing is owed or no date was agreed.

    Payments count toward the oldest invoice first. Only the seller's clock is used.
    """
    if get_payment_status(order) not in OPEN_STATUSES or is_awaiting_handover(order):
        return None
    if is_awaiting_payment(order) and "due_days" in (method := order.payment_method or {}):
        accepted = next(iter_events(order, OrderEventKind.ACCEPT), None)
        return (
            None if accepted is None else _get_prepayment_due_ms(order, accepted.message.sent_at_ms, method["due_days"])
        )
    return min(
        (invoice.body["due_ms"] for invoice, _ in list_open_invoices(order) if "due_ms" in invoice.body), default=None
    )


def _get_prepayment_due_ms(order: OrderState, accepted_ms: int, due_days: int) -> int:
    """Return the end of the payment term or, if that would miss the delivery, noon UTC of the day before it."""
    due_ms = accepted_ms + due_days * DAY_MS
    day, _hours = get_delivery_day(order)
    with suppress(InvalidInputError):  # It has no day, or another node has sent an invalid one.
        return min(due_ms, max(accepted_ms + DAY_MS // 2, parse_date_ms(day) - DAY_MS // 2))
    return due_ms


def list_open_invoices(order: OrderState) -> list[tuple[OrderInvoice, int]]:
    """Return the invoices that are not fully paid or credited, with the amount left. The oldest is paid first."""
    advanced_minor = order.balance_due_minor - get_debt_minor(order)
    remaining_minor = order.paid_minor - order.refunded_minor + advanced_minor
    invoices = []
    for invoice in order.invoices:
        amount_minor = get_uncredited_minor(order, invoice)
        remaining_minor -= amount_minor
        if amount_minor > 0 and remaining_minor < 0:
            invoices.append((invoice, min(amount_minor, -remaining_minor)))
    return invoices


def find_shared_invoice(order: OrderState) -> OrderInvoice | None:
    """Return the latest open invoice that also bills other orders."""
    invoices = (invoice for invoice, _open_minor in reversed(list_open_invoices(order)))
    return next((invoice for invoice in invoices if is_shared(invoice)), None)


def is_shared(invoice: OrderInvoice) -> bool:
    """Return whether an invoice states more than one order's amount."""
    return invoice.document_total_minor > invoice.total.total_minor


def get_uncredited_minor(order: OrderState, invoice: OrderInvoice) -> int:
    """Return an invoice's total less that of its credit notes."""
    notes = (note for note in order.credit_notes if note.credited_invoice == invoice.number)
    return invoice.total.total_minor - sum(note.total.total_minor for note in notes)


def is_email_left_to_seller(order: OrderState) -> bool:
    """Return whether a guest's site has no mail server, and has asked the seller to email them."""
    return is_through_other_site(order) and bool((order.request or {}).get("email_by_seller"))


def is_through_other_site(order: OrderState) -> bool:
    """Return whether the buyer sees an order through a node that is neither their own nor the seller's."""
    return is_guest_party(order.buyer) and get_party_member_id(order.buyer) != get_party_member_id(order.seller)


def is_entered_by_seller(order: OrderState) -> bool:
    """Return whether the seller's staff entered an order. Another member's node cannot claim that."""
    is_own_site = get_party_member_id(order.buyer) == get_party_member_id(order.seller)
    return is_own_site and (order.request or {}).get("entered_by_seller", False)


def is_counter_sale(order: OrderState) -> bool:
    """Return whether a guest has paid in person, and has been given their goods."""
    is_unshipped = (order.shipping_method or {}).get("kind") != ShippingKind.SHIP
    is_in_person = is_paid_in_person(order) or (is_entered_by_seller(order) and is_unshipped)
    return (
        is_in_person
        and is_guest_party(order.buyer)
        and bool(order.shipments)
        and order.balance_due_minor <= 0 < order.paid_minor
    )


def is_on_account(order: OrderState) -> bool:
    """Return whether the buyer has chosen to pay under the terms of their trade account."""
    return bool((order.payment_method or {}).get("on_account"))


def is_invoiced_monthly(order: OrderState) -> bool:
    """Return whether an order goes on its customer's monthly invoice."""
    return is_on_account(order) and bool((order.payment_method or {}).get("monthly_invoice"))


def is_held_for_tax(order: OrderState) -> bool:
    """Return whether the seller has said that the total still lacks its tax, so that it is too early to pay."""
    if order.status is not OrderStatus.ORDERED:
        return False
    if (order.quote or {}).get("lacks_tax"):
        return True
    # The seller's tax settings may have changed since the quote.
    comments = iter_events(order, OrderEventKind.COMMENT)
    is_told = any(event.side is OrderSide.SELLER and event.body.get("text") == MISSING_TAX for event in comments)
    return is_told and any(get_tax_rate(line.quoted).category is TaxCategory.UNKNOWN for line in order.lines)


def is_held_for_stock(order: OrderState) -> bool:
    """Return whether the seller has announced a shortage, and has yet to say what they can supply."""
    if order.status is not OrderStatus.ORDERED or has_confirmed_funds(order):  # Its collector has been paid.
        return False
    comments = iter_events(order, OrderEventKind.COMMENT)
    return any(event.side is OrderSide.SELLER and event.body.get("text") == RUN_SHORT for event in comments)


def is_too_early_to_pay(order: OrderState) -> bool:
    """Return whether a placed order's total is known to be wrong."""
    return is_held_for_tax(order) or is_held_for_stock(order)


def get_amount_due_minor(order: OrderState) -> int:
    """Return what the buyer should pay now: the balance, or only its invoiced part if they pay by invoice."""
    if get_payment_status(order) not in OPEN_STATUSES or is_negotiating(order):
        return 0
    if order.is_collected:
        return get_balance_minor(order)
    open_minor = order.invoiced_minor - order.paid_minor + order.refunded_minor
    if get_payment_kind(order) not in PREPAID_KINDS and open_minor > 0:
        return min(open_minor, get_debt_minor(order))
    return get_debt_minor(order)


def list_payment_links(order: OrderState) -> list[PaymentLink]:
    """Return the payment links that the seller has sent, oldest first."""
    bodies = (event.body for event in iter_events(order, OrderEventKind.PAYMENT_LINK))
    return [PaymentLink(body["payment_id"], body["url"], body["amount_minor"], body["until_ms"]) for body in bodies]


def is_test_page(url: str) -> bool:
    """Return whether a seller's fixed payment page is in Stripe's test mode or in PayPal's sandbox."""
    return _TEST_PAGE.match(url) is not None


def is_in_test_mode(order: OrderState) -> bool:
    """Return whether the page that the buyer was last given takes only test money."""
    if links := list_payment_links(order):
        return links[-1].is_test
    return is_test_page((order.payment_method or {}).get("url", ""))


def has_test_payment(order: OrderState) -> bool:
    """Return whether the seller has reported a test payment on the latest payment link."""
    events = reversed(list(iter_events(order, OrderEventKind.PAYMENT_LINK, OrderEventKind.COMMENT)))
    comments = takewhile(lambda event: event.kind is OrderEventKind.COMMENT, events)
    return any(event.side is OrderSide.SELLER and event.body["text"] == TEST_PAYMENT for event in comments)


def get_link_request(order: OrderState) -> OrderEvent | None:
    """Return the buyer's event that still awaits a payment link, if any."""
    if get_payment_kind(order) is not PaymentKind.STRIPE or is_too_early_to_pay(order):
        return None
    *_, last = iter_events(
        order, OrderEventKind.PLACE_ORDER, OrderEventKind.REQUEST_PAYMENT_LINK, OrderEventKind.PAYMENT_LINK
    )
    return last if last.kind is not OrderEventKind.PAYMENT_LINK and get_amount_due_minor(order) else None


def get_shipped_ms(order: OrderState, event: OrderEvent) -> int:
    """Return when a `shipment` event took place, which may be before it was entered."""
    stated_ms = event.body.get("shipped_ms", event.message.sent_at_ms)
    if get_earliest_shipping_ms(order) <= stated_ms < order.history[0].message.sent_at_ms:
        return stated_ms
    return clamp_event_ms(order, event, stated_ms)


def get_earliest_shipping_ms(order: OrderState) -> int:
    """Return the earliest time at which an order's goods can have left. Staff may enter an order afterward."""
    return order.history[0].message.sent_at_ms - (MAX_LATE_ENTRY_MS if is_entered_by_seller(order) else 0)


def clamp_event_ms(order: OrderState, event: OrderEvent, stated_ms: int) -> int:
    """Limit the time that an event states to that between the order's first message and its own."""
    return min(max(stated_ms, order.history[0].message.sent_at_ms), event.message.sent_at_ms)


def iter_events(order: OrderState, *kinds: OrderEventKind) -> Iterator[OrderEvent]:
    """Yield an order's applied events of the given kinds, oldest first."""
    return (event for event in order.history if event.reason is None and event.kind in kinds)
