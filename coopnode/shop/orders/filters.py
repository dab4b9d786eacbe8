"""Template filters for carts and orders, in the buyer's terms.

Protocol statuses are translated into what has happened and who needs to act next.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from markupsafe import Markup
from msgspec import Struct

from coopnode.common import i18n, units
from coopnode.common.i18n import Message
from coopnode.common.unit_names import format_with_unit
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.orders.totals import BP_SCALE
from coopnode.shop.cart.checkout import CheckoutOrderView
from coopnode.shop.invoices import bank_accounts, bank_details
from coopnode.shop.invoices.bank_accounts import SCHEME_FIELDS, AccountNumbers, list_account_rows
from coopnode.shop.orders import automatic_texts, quotes
from coopnode.shop.orders.addresses import format_address_line, format_locality
from coopnode.shop.orders.buyer_automation import describe_lapsed_limit
from coopnode.shop.orders.descriptions import DELAYED_CANCELLATION, GOODS_STAY_ORDERED, NEEDS_APPROVER, get_status_label
from coopnode.shop.orders.rpc_schemas import OrderEventView, OrderLineView, OrderView
from coopnode.shop.orders.schemas import ShipmentSchema
from coopnode.shop.payments import views as payment_views
from coopnode.shop.payments.schemas import OrderPaymentSchema, PaymentOptionSchema
from coopnode.shop.payments.views import has_payee_details
from coopnode.shop.shipping.schemas import ShippingOptionSchema

_ = i18n._
ngettext = i18n.ngettext


class OrderMilestone(Struct, frozen=True):
    """A step in an order's timeline."""

    label: str
    at_ms: int | None
    """None if it is still to come."""


class Shortage(Struct, frozen=True):
    """What the buyer gets less of than they ordered, with the seller's words about it."""

    lines: list[OrderLineView]
    reason: str


def find_shortage(order: CheckoutOrderView) -> Shortage | None:
    """Return what the seller has taken out of an order, or has announced to be short of."""
    events = [event for event in order.history if event.side == "seller" and event.rejection_reason is None]
    if not order.number:
        announcement = automatic_texts.translate_text(automatic_texts.RUN_SHORT)
        is_announced = order.status == "ordered" and any(event.text == announcement for event in events)
        return Shortage([], announcement) if is_announced else None
    answers = [event for event in events if event.action in ("accept", "cancel")]
    has_canceled = any(event.action == "cancel" for event in answers)
    lines = [line for line in order.lines if _is_short(line) and not line.is_deposit]
    if order.is_expired or not lines or not (has_canceled or any(line.accepted < line.ordered for line in lines)):
        return None
    return Shortage(lines, answers[-1].text)


def _is_short(line: OrderLineView) -> bool:
    """Return whether less is supplied than was ordered, and than a final weight may differ by."""
    ordered = decode_decimal(line.ordered)
    supplied = decode_decimal(line.supplied)
    return (ordered - supplied) * BP_SCALE > ordered * (line.weight_tolerance_bp or 0)


def find_repeated_skus(lines: Iterable[OrderLineView]) -> set[str]:
    """Return the products that have several lines, which a form must tell apart by their prices."""
    counts = Counter(line.sku for line in lines if not line.is_deposit)
    return {sku for sku, count in counts.items() if count > 1}


def format_unavailable_reason(reason: str, available: Quantity, unit_label: str = "") -> str:
    """Explain why a cart line cannot be supplied as requested."""
    quantity = format_with_unit(available, unit_label)
    labels = {
        quotes.UNKNOWN_SKU: _("No longer available"),
        quotes.SELLER_AWAY: _("Cannot be ordered at the moment"),
        quotes.NO_PRICE: _("Price on request: contact the seller"),
        quotes.SOLD_OUT: _("Sold out"),
        quotes.LIMITED_STOCK: _("Only {number} left", number=quantity),
        quotes.MINIMUM_QUANTITY: _("Minimum order: {number}", number=quantity),
        quotes.QUANTITY_STEP: _("Rounded up to {number}", number=quantity),
        quotes.OTHER_CURRENCY: _("Sold in a different currency: order it separately"),
    }
    return labels.get(reason, reason)


def explain_status(order: CheckoutOrderView, *, can_accept: bool = True) -> str:
    """Tell the buyer what their order's status means for them, depending on whether they *can_accept* changes."""
    if any(message.has_left and message.attempts for message in order.pending_messages):
        return _("{name} has left the co-op and may never get this. Contact them directly.", name=order.member_name)
    undelivered = order.pending_messages if order.status in ("requested", "ordered") else ()
    if any(message.is_cut_off or message.attempts for message in undelivered):
        if order.requested_date:
            return _("{name} will confirm later. Until then, your day is not certain.", name=order.member_name)
        return _("{name} will confirm later. Your order reaches them automatically.", name=order.member_name)
    if order.is_cancellation_delayed:
        return DELAYED_CANCELLATION.translate()
    if not can_accept and order.display_status == "awaiting_approval" and not order.is_waiting_for_stops:
        return NEEDS_APPROVER.translate()
    if order.pending_amendment is not None and order.pending_amendment.declining_cancels:
        return _("After your cancellation, the rest costs more. It is on hold until you approve the new total.")
    if order.pending_amendment is not None:
        return _("The seller has proposed a change. Please review it.")
    if order.is_combined_delivery and order.status in ("rejected", "canceled"):
        return GOODS_STAY_ORDERED.translate()
    if order.has_limit_lapsed:
        return describe_lapsed_limit(order.member_name).translate()
    if order.is_waiting_for_stops:
        return _("This order will be placed automatically once all other sellers have confirmed.")
    texts = {
        "requested": _("The shop is confirming price and availability. This takes a moment."),
        "awaiting_approval": _("The order has changed since you saw it. Review and confirm it."),
        "ordered": _("The seller has yet to confirm your order."),
        "awaiting_payment": _(
            "The seller has confirmed your order, and will fulfill it once your payment has arrived."
        ),
        "ready": _("Your order is ready for pickup."),
        "shipped": _("All items are on their way to you."),
        "delivered": _("The seller has fulfilled your order."),
        "received": _("You have received all items."),
        "completed": _("This order is complete."),
        "rejected": _("{name} cannot fulfill this order.", name=order.member_name),
        **dict.fromkeys(("canceled", "expired"), _("Nothing will be shipped and there is nothing to pay.")),
    }
    status = order.status if order.status == "requested" else order.display_status
    return texts.get(status) or _describe_next_step(order)


def is_unshipped(order: CheckoutOrderView, shipment: ShipmentSchema | None = None) -> bool:
    """Return whether an order, or one of its shipments, has only services and digital goods."""
    if shipment is None:
        return order.shipping_method is not None and order.shipping_method.kind == "none"
    return all(order.lines[number].fulfillment for number, _quantity in shipment.lines)


def _describe_next_step(order: CheckoutOrderView) -> str:
    """Describe what happens next with an accepted order."""
    if order.collector == order.member:
        return _("{name} will deliver it to you.", name=order.member_name)
    if order.collector:
        return _("{name} will pick it up and deliver it to you.", name=order.collector_name)
    if order.pickups:
        return _("Your items will be collected from all sellers and delivered together.")
    if is_unshipped(order):
        return _("The seller will post your link or further details on this page.")
    if order.is_pickup:
        return _("Your order is being prepared. This page will show when it is ready for pickup.")
    return _("Your order is being prepared for shipping.")


def list_milestones(order: CheckoutOrderView) -> list[OrderMilestone]:
    """Return the steps that an order has reached, in their order, and then those that remain."""
    times_ms = {event.action: event.sent_at_ms for event in order.history if event.rejection_reason is None}
    is_pickup = order.is_pickup and not order.collector
    is_finished = order.status in ("received", "completed") or order.display_status == "received"
    shipments_ms = [event.sent_at_ms for event in order.history if event.action == "shipment" and order.shipments]
    notices_ms = [event.sent_at_ms for event in order.history if event.description == _("Ready for pickup")]
    shipped_label = _("Ready for pickup") if is_pickup else _("Shipped")
    if order.status == "accepted" and order.shipments and order.display_status != "ready":
        shipped_label = _("Partly ready for pickup") if is_pickup else _("Partly shipped")
    if is_unshipped(order):
        shipped_label = _("Delivered")
    steps = [
        OrderMilestone(_("Order placed"), times_ms.get("place_order")),
        OrderMilestone(_("Confirmed by the seller"), times_ms.get("accept")),
        OrderMilestone(shipped_label, min(shipments_ms + notices_ms, default=None)),
        OrderMilestone(
            _("Picked up") if is_pickup else _("Received"),
            times_ms.get("receive", times_ms.get("shipment")) if is_finished else None,
        ),
    ]
    reached = [step for step in steps if step.at_ms is not None]
    # The buyer's and the seller's clocks may differ, so only the payment is placed by its time.
    if order.payment.status == "paid" and (paid_ms := times_ms.get("confirm_payment")):
        reached.insert(sum((step.at_ms or 0) <= paid_ms for step in reached), OrderMilestone(_("Paid"), paid_ms))
    if order.status in ("rejected", "canceled"):
        # Goods that were ready but never collected end their order as a return.
        endings = ("request_quote", "reject", "cancel", "withdraw", "receive_return")
        ended_ms = max(times_ms.get(action, 0) for action in endings)
        return [*reached, OrderMilestone(get_status_label(order.display_status).capitalize(), ended_ms)]
    return reached + [step for step in steps if step.at_ms is None and not is_finished]


def list_conversation(order: OrderView) -> list[OrderEventView]:
    """Return the messages about an order, without the reasons for a hold that is over."""
    outdated = () if order.status == "ordered" else automatic_texts.HOLD_MESSAGES
    hidden = {automatic_texts.translate_text(text) for text in outdated}
    events = (event for event in order.history if event.side == "buyer" or event.text not in hidden)
    # The page itself says when an order awaits approval.
    events = (event for event in events if event.text != automatic_texts.translate_text(automatic_texts.STALLED))
    return [event for event in events if event.text or event.action == "payment_reminder"]


# Payment


def sum_order_totals(orders: Iterable[OrderView]) -> list[PriceSchema]:
    """Return the total of the binding orders in each currency, including those that await their seller."""
    totals = Counter[str]()
    for order in orders:
        if order.expected_total:
            totals[order.expected_total.currency] += order.expected_total.minor
        elif order.total and order.status not in ("requested", "quoted", "rejected", "canceled"):
            totals[order.currency] += order.total.minor
    return [PriceSchema.from_minor(minor, currency) for currency, minor in totals.items()]


def format_payment_method(method: PaymentOptionSchema, *, shows_term: bool = True) -> str:
    """Return a payment method's name and terms."""
    return payment_views.describe_payment_method(method.name, method.kind, method.due_days if shows_term else None)


def list_suitable_payments(
    methods: Iterable[PaymentOptionSchema], shipping: ShippingOptionSchema | None, collector: str | None = None
) -> list[PaymentOptionSchema]:
    """Return the payment methods that go with a shipping method, or all while that is unknown."""
    if shipping is None:
        return list(methods)
    return [method for method in methods if method.suits("hub" if collector else shipping.kind, shipping.name)]


def split_account_fields(values: object, default_scheme: str) -> tuple[dict[str, Message], dict[str, Message]]:
    """Return the labels, by name, of the fields that a form for a bank account shows first, and of the others."""
    scheme = AccountNumbers.of(values).scheme or default_scheme
    names = (*SCHEME_FIELDS[scheme], "bic") if scheme in ("iban", "other") else SCHEME_FIELDS[scheme]
    labels = bank_accounts.FIELD_LABELS
    return {name: labels[name] for name in names}, {name: labels[name] for name in labels if name not in names}


def render_transfer_qr(payment: OrderPaymentSchema) -> Markup:
    """Return the QR code for transferring the amount due, or nothing if it is not a SEPA transfer."""
    account = payment.account
    amount = payment.amount_due
    if account is None or amount is None:
        return Markup()
    svg = bank_details.render_transfer_qr(
        account.name, account.iban, account.bic, payment.reference, amount.minor, amount.currency
    )
    return Markup(svg)  # noqa: S704 - consists of the library's path data only


# Add-to-cart forms


def get_reorder_cart_fields(orders: Sequence[OrderView]) -> list[tuple[str, str]]:
    """Return the form fields that add these orders' products to the cart, for the same way of delivery.

    Deposits, delivery services and quoted items from outside the catalog are left out.
    """
    items: list[tuple[str, Quantity, str]] = []
    methods = []
    destination = ""
    for order in orders:
        if address := order.customer.shipping_address:
            destination = address.postcode or address.city
        if not order.is_combined_delivery:
            items += [(order.member, quantity, sku) for sku, quantity in order.wanted_items if sku]
            if order.shipping_method and not order.collector:
                methods.append(("shipping_method", f"{order.member}:{order.shipping_method.name}"))
    if destination:  # without one, the cart offers no delivery within a radius
        methods.append(("near", destination))
    fields = get_cart_fields(items)
    return fields + methods if fields else []


def get_cart_fields(items: Iterable[tuple[str, Quantity, str]]) -> list[tuple[str, str]]:
    """Return the form fields that add (seller, quantity, SKU) to the cart, except items from outside the catalog."""
    return [
        ("add", f"{seller}:{quantity}:{sku}") for seller, quantity, sku in items if not re.fullmatch("#[0-9]+", sku)
    ]


FILTERS: dict[str, Callable[..., Any]] = {
    "reorder_cart_fields": get_reorder_cart_fields,
    "is_unshipped": is_unshipped,
    "order_totals": sum_order_totals,
    "repeated_skus": find_repeated_skus,
    "shortage": find_shortage,
    "conversation": list_conversation,
    "milestones": list_milestones,
    "availability_note": format_unavailable_reason,
    "status_explanation": explain_status,
    "account_form_fields": split_account_fields,
    "account_rows": list_account_rows,
    "short_reference": bank_details.shorten_reference,
    "iban": bank_details.format_iban,
    "has_payee_details": has_payee_details,
    "suitable_payments": list_suitable_payments,
    "amount_due": payment_views.describe_amount_due,
    "payment_kind": payment_views.get_kind_label,
    "method_label": payment_views.get_method_label,
    "used_method": payment_views.get_used_method,
    "payment_method": format_payment_method,
    "payment_reference": bank_details.format_payment_reference,
    "payment_status": payment_views.get_payment_status_label,
    "payment_verification": payment_views.describe_verification,
    "refund_route": payment_views.describe_refund_route,
    "transfer_qr": render_transfer_qr,
    "address_line": format_address_line,
    "country_name": i18n.get_country_name,
    "locality": format_locality,
    "unit_symbol": units.get_unit_symbol,
}
