"""What the emails about an order say: the confirmation, and an update for each event.

Consumers must receive the confirmation and the seller's terms on a durable medium (Directive 2011/83/EU, article 8(7)).
Anyone may have typed a guest's address, so it gets only what the sellers wrote, never the buyer's name or address.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice

from msgspec import Struct

from coopnode.common import i18n
from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import _, translate_message
from coopnode.common.money import format_money
from coopnode.common.unit_names import format_with_unit
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.legal_texts import LegalTextKind
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders.events import KINDS_WITHOUT_ADDRESS, OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.legal import texts as legal_texts
from coopnode.shop.notifications.channels import EmailAttachment
from coopnode.shop.notifications.content import EmailContent, EmailLink, EmailRow, EmailSection, format_row
from coopnode.shop.notifications.tables.notifications import NotificationRow
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders import views as order_views
from coopnode.shop.orders.addresses import format_locality
from coopnode.shop.orders.amendments.weights import is_ready_notice
from coopnode.shop.orders.automatic_texts import AUTOMATIC_MESSAGES
from coopnode.shop.orders.descriptions import (
    COLLECTOR_REFUND_EVENT,
    DELAYED_CANCELLATION,
    GOODS_STAY_ORDERED,
    JOINT_REFUND_EVENT,
    NEEDS_APPROVER,
    PROPOSAL_EVENT,
    UNCONFIRMED_EVENT,
    get_next_action_label,
    get_status_label,
)
from coopnode.shop.orders.notifications import get_order_side
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.orders.rpc_schemas import OrderView
from coopnode.shop.orders.schemas import AmendmentSchema, PostalAddress
from coopnode.shop.orders.tables.orders import OrderRow
from coopnode.shop.payments import views as payment_views
from coopnode.shop.payments.joint import APPROVAL_DAYS
from coopnode.shop.payments.schemas import JointPaymentSchema
from coopnode.shop.payments.status import find_shared_invoice, is_shared
from coopnode.shop.shipping.order_days import get_new_day
from coopnode.shop.taxes.filters import describe_included_tax

_ATTACHED_KINDS = (LegalTextKind.TERMS, LegalTextKind.WITHDRAWAL, LegalTextKind.IMPRINT)
_FAILED_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)
_UNACCEPTED_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED, *_FAILED_STATUSES)


class OrderEmail(Struct, frozen=True):
    """An email about one order or checkout."""

    subject: str
    content: EmailContent
    attachments: tuple[EmailAttachment, ...] = ()


def build_confirmation(
    tx: Transaction,
    context: NodeContext,
    rows: Sequence[OrderRow],
    page_url: str,
    *,
    is_verified: bool,
    can_accept: bool = True,
) -> OrderEmail:
    """Describe a guest's orders in the current locale. The shipping address is included only if *is_verified*.

    *can_accept* is false for a company's user who may not accept changes, and so is not asked to.
    """
    orders = [_load_view(tx, context, row) for row in rows]
    placed = format_row(_("Order date"), i18n.format_datetime(rows[0].created_at_ms))
    sections = [EmailSection(lines=[placed], button=EmailLink(_("View your order"), page_url) if page_url else None)]
    attachments: list[EmailAttachment] = []
    sections += islice((section for order in orders for section in _iter_joint_payment(order)), 1)
    for order in orders:
        needs_approver = not can_accept and _is_undecided(order)
        remark = NEEDS_APPROVER.translate() if needs_approver else _describe_acceptance(order)
        sections.append(_build_summary(order, remark, _get_seller_text(order), can_accept=can_accept))
        sections += _iter_arrangements(order, shows_address=is_verified)
        files = [] if order.status in _FAILED_STATUSES else list(_load_legal_texts(tx, context, order))
        sections.append(_build_seller_section(tx, context, order))
        if files:
            sections.append(EmailSection(lines=[_("Attached for your records:"), *(file.name for file in files)]))
        attachments += files
    name = orders[0].member_name if len(orders) == 1 else context.require_state().name
    if changed_order := next(filter(_is_changed_checkout, orders), None):
        subject = _get_change_title(changed_order.member_name, can_accept=can_accept)
        title = subject
    elif all(order.status not in _UNACCEPTED_STATUSES for order in orders):
        subject = _("Order confirmation from {name}", name=name)
        title = _("Thank you for your order!")
    else:
        subject = _("Your order at {name}", name=name)
        title = subject
    return OrderEmail(subject, EmailContent(title, sections), tuple(dict.fromkeys(attachments)))


def build_update(
    tx: Transaction,
    context: NodeContext,
    row: OrderRow,
    notice: NotificationRow,
    summary: str,
    page_url: str,
    *,
    can_accept: bool = True,
    with_collective: bool = True,
) -> OrderEmail:
    """Describe an event to the other side: what happened, what to do, and the order as it is now.

    *can_accept* is as in `build_confirmation`. *with_collective* tells whether the reader may see collective invoices.
    """
    order = _load_view(tx, context, row)
    state = order_operations.load_order(tx, row.thread_id)
    if with_collective and order.side == OrderSide.BUYER and (invoice := _find_billed_invoice(state, notice)):
        return _build_shared_invoice(order, invoice, notice)
    if not can_accept and notice.event_kind == PROPOSAL_EVENT:
        summary = _get_change_title(order.member_name, can_accept=False)
    title = summary
    sections = []
    for event, view in zip(state.history, order.history, strict=True):
        if view.message_id == notice.event_id:
            title = _get_specific_title(order, event, can_accept=can_accept) or summary
            is_said_by_title = event.kind is OrderEventKind.COMMENT or title != summary
            description = "" if is_said_by_title else view.description
            quote = view.text.removeprefix(title).strip()  # The message about a new day starts with the title.
            if view.side == order.side == OrderSide.BUYER and not _is_automatic(event):
                quote = ""  # A receipt leaves out the guest's own text.
            sections.append(
                EmailSection(lines=[description, *_describe_details(order, event, notice.event_kind)], quote=quote)
            )
    if order.pending_amendment is not None:
        sections.append(_build_proposal(order.pending_amendment, order.currency))
    if order.side == OrderSide.SELLER:
        warnings = [warning.translate() for warning in order.warnings] if order.status == "ordered" else []
        sections.append(EmailSection(lines=warnings, button=EmailLink(_("View order"), page_url)))
    elif page_url:
        sections.append(_build_next_step(order, notice.event_kind, page_url, can_accept=can_accept))
    sections.append(_build_summary(order, can_accept=can_accept))
    sections += [*_iter_arrangements(order, shows_address=False), *_iter_joint_payment(order)]
    if notice.event_kind == UNCONFIRMED_EVENT:  # A message on the order page may not reach them.
        sections.append(_build_seller_section(tx, context, order))
    return OrderEmail(title, EmailContent(title, sections))


def _find_billed_invoice(order: OrderState, notice: NotificationRow) -> OrderInvoice | None:
    """Return the invoice for several orders that an event issues or reminds of."""
    if notice.event_kind == OrderEventKind.PAYMENT_REMINDER:
        return find_shared_invoice(order)
    issued = (invoice for invoice in order.invoices if invoice.message_id.hex() == notice.event_id)
    return next(filter(is_shared, issued), None)


def _build_shared_invoice(order: OrderView, invoice: OrderInvoice, notice: NotificationRow) -> OrderEmail:
    """Describe an invoice for several orders. This order does not know how much of it is paid."""
    name = order.member_name
    label = _("Invoice {number}", number=invoice.number)
    title = format_row(name, label)
    if notice.event_kind == OrderEventKind.PAYMENT_REMINDER:
        title = _("{name} reminds you of invoice {number}.", name=name, number=invoice.number)
    lines = [format_row(label, format_money(invoice.document_total_minor, order.currency))]
    if "due_ms" in invoice.body:
        lines.append(format_row(_("Due date"), i18n.format_date(invoice.body["due_ms"])))
    lines.append(_("It covers several orders. Please pay what is still open on it."))
    quote = next((event.text for event in order.history if event.message_id == notice.event_id), "")
    sections = [EmailSection(lines=lines, quote=quote)]
    if payment_views.has_payee_details(order.payment):
        details = payment_views.describe_transfer(order.payment)
        details.append(payment_views.get_check_instructions(order.payment))
        details.append(payment_views.describe_verification(order.payment, order.customer.email))
        sections.append(EmailSection(_("Payment"), details))
    return OrderEmail(title, EmailContent(title, sections))


def build_joint_update(
    tx: Transaction, context: NodeContext, row: OrderRow, notice: NotificationRow, page_url: str
) -> OrderEmail | None:
    """Describe a transaction of an order's joint payment, and what is still open. Returns None if it is gone."""
    order = _load_view(tx, context, row)
    if (joint := order.joint_payment) is None:
        return None
    transaction = joint.payment.transactions[int(notice.event_id)]
    amount = format_money(abs(transaction.amount.minor), transaction.amount.currency)
    lines = [format_row(_("Joint payment"), joint.payment.reference)]
    if notice.event_kind == JOINT_REFUND_EVENT and transaction.amount.minor < 0:
        title = _("{name} sent you a refund of {amount}.", name=joint.member_name, amount=amount)
        lines.append(payment_views.describe_refund_route(joint.payment, transaction.method))
    elif notice.event_kind == JOINT_REFUND_EVENT:
        title = _("The refund of {amount} from {name} was reversed.", name=joint.member_name, amount=amount)
    elif transaction.amount.minor < 0:
        title = _("Your payment of {amount} to {name} was reversed.", name=joint.member_name, amount=amount)
    else:
        title = _("{name} received your payment of {amount}.", name=joint.member_name, amount=amount)
    button = EmailLink(_("View your order"), page_url) if page_url else None
    sections = [EmailSection(lines=lines, button=button), *_iter_joint_payment(order)]
    return OrderEmail(title, EmailContent(title, sections))


def _load_view(tx: Transaction, context: NodeContext, row: OrderRow) -> OrderView:
    state = order_operations.load_order(tx, row.thread_id)
    side = get_order_side(row.side)
    return order_views.build_order_view(MessageBox(tx, context), row.thread_id, state, side, CatalogReader(tx, context))


def _get_change_title(name: str, *, can_accept: bool) -> str:
    if can_accept:
        return _("Your order at {name} has changed and needs your approval.", name=name)
    return _("{name} proposes a change to your order.", name=name)


def _get_specific_title(order: OrderView, event: OrderEvent, *, can_accept: bool) -> str:
    """Return a title for the events whose kind alone does not say what happened, or else ""."""
    is_receipt = event.side is OrderSide.BUYER and order.side == OrderSide.BUYER
    if is_receipt and event.kind is OrderEventKind.CANCEL and order.status == OrderStatus.CANCELED:
        if _is_automatic(event):
            return _("Your order at {name} was canceled.", name=order.member_name)
        return _("You canceled your order at {name}.", name=order.member_name)
    if event.side is not OrderSide.SELLER or order.is_expired:
        return ""
    number = order.number
    name = order.member_name
    if event.kind is OrderEventKind.QUOTE and _is_changed_checkout(order):
        return _get_change_title(name, can_accept=can_accept)
    if is_ready_notice(event):
        return _("Your order {number} at {name} is ready for pickup.", number=number, name=name)
    if day := get_new_day(event):
        return _("Your order has been moved to {day}.", day=i18n.format_day(day))
    if event.kind is OrderEventKind.CANCEL and order.status == OrderStatus.CANCELED:
        return _("Your order {number} at {name} was canceled.", number=number, name=name)
    if event.kind is not OrderEventKind.SHIPMENT or len(order.shipments) > 1 or order.status == OrderStatus.ACCEPTED:
        return ""
    titles = {
        ShipmentStatus.READY: _("Your order {number} at {name} is ready for pickup.", number=number, name=name),
        ShipmentStatus.SHIPPED: _("Your order {number} at {name} is on its way.", number=number, name=name),
        ShipmentStatus.DELIVERED: _("Your order {number} at {name} was delivered.", number=number, name=name),
    }
    return "" if order.collector else titles[ShipmentStatus(event.body["status"])]


def _is_automatic(event: OrderEvent) -> bool:
    """Return whether a node has sent an event by itself, as when it gives up on a seller."""
    return str(event.body.get("reason")) in AUTOMATIC_MESSAGES


def _is_undecided(order: OrderView) -> bool:
    """Return whether a quote or an amendment waits for the buyer."""
    return order.display_status == "awaiting_approval"


def _is_changed_checkout(order: OrderView) -> bool:
    """Return whether a guest has to approve a quote that they did not ask for."""
    is_open_quote = order.status == OrderStatus.QUOTED and _is_undecided(order)
    return is_open_quote and order.side == OrderSide.BUYER and order.for_guest and not order.is_rfq


def _describe_changes(order: OrderView) -> Iterator[str]:
    """Yield how a quote differs from the checkout, and what happens if the buyer does nothing."""
    quoted = {line.sku: line for line in order.lines if not line.is_deposit}
    for item in order.requested_items:
        line = quoted.get(item.sku)
        if line is None and item.title != item.sku:
            yield format_row(item.title, _("No longer available"))
        elif line is not None and line.quantity != item.quantity:
            difference = _describe_difference(item.quantity, line.quantity, line.unit_label)
            yield f"{_format_item(line.quantity, line.unit_label, line.title)} ({difference})"
    if order.quote and order.quote.unavailable_date:
        yield format_row(i18n.format_day(order.quote.unavailable_date), _("No longer available"))
    yield from (warning.translate() for warning in order.warnings)
    if order.joint_payment and order.id in order.joint_payment.orders:
        yield _(
            "Unless it is approved within {number} days, it is canceled and you get back what you have paid for it.",
            number=APPROVAL_DAYS,
        )


def _describe_details(order: OrderView, event: OrderEvent, notice_kind: str) -> Iterator[str]:
    if notice_kind in (OrderEventKind.REFUND, COLLECTOR_REFUND_EVENT) and event.body["amount_minor"] > 0:
        yield payment_views.describe_refund_route(order.payment, event.body.get("method", ""))
    elif event.kind is OrderEventKind.SHIPMENT:
        body = event.body
        rows = {
            _("Carrier"): body.get("carrier"),
            _("Tracking"): body.get("tracking_number"),
            _("Location"): "" if order.collector else body.get("location"),
        }
        yield from (format_row(label, value) for label, value in rows.items() if value)


def _build_next_step(order: OrderView, event_kind: str, page_url: str, *, can_accept: bool) -> EmailSection:
    label = _("View your order")
    if order.is_combined_delivery and order.display_status in ("awaiting_stops", *_FAILED_STATUSES):
        advice = _describe_acceptance(order)
    elif not can_accept and _is_undecided(order):
        advice = NEEDS_APPROVER.translate()
    elif order.next_action in (OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.PLACE_ORDER):
        is_on_hold = order.pending_amendment is not None
        advice = (
            _("Nothing is shipped until you answer.") if is_on_hold else _("The seller is waiting for your answer.")
        )
        label = get_next_action_label(order.next_action)
    elif event_kind == UNCONFIRMED_EVENT:
        advice = _("Contact the shop directly, or cancel the order.")
    elif event_kind == OrderEventKind.COMMENT:
        advice = _("You can reply on your order page.")
    elif order.balance_due and order.balance_due.minor < 0:
        refund = _("You will get {price} back.", price=format_money(-order.balance_due.minor, order.currency))
        advice = f"{refund} {payment_views.describe_refund_route(order.payment)}"
    elif order.status in _FAILED_STATUSES:
        advice = _describe_acceptance(order)
    elif not (order.payment.awaits_tax or order.payment.awaits_stock) and (
        (order.is_awaiting_payment and not _has_reported_full_payment(order))
        or event_kind == OrderEventKind.PAYMENT_REMINDER
    ):
        advice = _("Please pay using the details below.")
    elif order.display_status == "ready":
        advice = _("Give your order number when you pick it up.")
    else:
        advice = _("Any questions? Write to the shop on your order page.")
    return EmailSection(lines=[advice], button=EmailLink(label, page_url))


def _has_reported_full_payment(order: OrderView) -> bool:
    return bool(order.total and order.reported_paid and order.reported_paid.minor >= order.total.minor)


def _build_proposal(amendment: AmendmentSchema, currency: str) -> EmailSection:
    items = [
        EmailRow(
            _format_item(line.quantity, line.unit_label, line.title),
            format_money(line.amount.after.minor, currency),
            _describe_difference(line.previous_quantity, line.quantity, line.unit_label),
        )
        for line in amendment.lines
    ]
    totals = []
    if amendment.discount.before != amendment.discount.after:
        totals.append(EmailRow(_("Discount"), format_money(-amendment.discount.after.minor, currency)))
    if amendment.shipping_fee.before != amendment.shipping_fee.after:
        totals.append(EmailRow(_("Shipping"), format_money(amendment.shipping_fee.after.minor, currency)))
    totals.append(EmailRow(_("New total"), format_money(amendment.total.after.minor, currency), is_total=True))
    return EmailSection(_("Proposed change"), items=items, totals=totals)


def _describe_acceptance(order: OrderView) -> str:
    if order.status in _FAILED_STATUSES:
        if order.is_combined_delivery:
            return GOODS_STAY_ORDERED.translate()
        if order.is_cancellation_delayed:
            return DELAYED_CANCELLATION.translate()
        return _("Nothing will be shipped and there is nothing to pay.")
    if order.display_status == "awaiting_stops":
        return _("This order will be placed automatically once all other sellers have confirmed.")
    if order.status == OrderStatus.QUOTED:
        return _("This order is not placed yet. Review it on your order page.")
    if order.status in _UNACCEPTED_STATUSES:
        return _("The seller has not confirmed this order yet.")
    return _("The seller has confirmed this order.")


def _get_seller_text(order: OrderView) -> str:
    """Return what the seller wrote with their latest answer to a checkout."""
    answers = (OrderEventKind.QUOTE, OrderEventKind.ACCEPT, OrderEventKind.REJECT)
    texts = [event.text for event in order.history if event.action in answers and not event.rejection_reason]
    return texts[-1] if texts else ""


def _build_seller_section(tx: Transaction, context: NodeContext, order: OrderView) -> EmailSection:
    profile = SellerTerms(tx, context, bytes.fromhex(order.member)).get_profile()
    address = ", ".join(profile.get("address", "").splitlines())
    contact = ", ".join(profile[name] for name in ("email", "phone") if name in profile)
    return EmailSection(_("Seller"), [_("You are buying from {name}.", name=order.member_name), address, contact])


def _build_summary(order: OrderView, remark: str = "", quote: str = "", *, can_accept: bool = True) -> EmailSection:
    """Return the goods and the total, under the same two statuses that the order's page shows."""
    heading = _("Order {number}", number=order.number) if order.number else _("Order")
    if order.side == OrderSide.BUYER or not order.for_guest:
        heading += f" · {order.member_name}"
    elif order.customer.name:
        heading += f" · {order.customer.name}"
    payment = order.payment.status and payment_views.get_payment_status_label(order.payment.status)
    if (order.display_status, order.payment.status) == ("awaiting_payment", "unpaid"):
        payment = ""  # It would say the same twice.
    progress = get_status_label(order.display_status, order.side if can_accept else "")
    status = format_row(_("Status"), ", ".join(filter(None, (progress, payment))))
    lines = [_("Order reference {reference}", reference=order.reference), status, remark]
    if _is_changed_checkout(order):
        lines += _describe_changes(order)
    if not order.lines or order.total is None or order.status in _FAILED_STATUSES:
        # The title of an unknown product is its SKU, which is the buyer's text.
        known_items = (item for item in order.requested_items if item.title != item.sku)
        # An item without a SKU is from a request for quotation, and its text has the quantity.
        items = [
            EmailRow(_format_item(item.quantity, item.unit_label, item.title) if item.sku else item.title)
            for item in known_items
        ]
        totals = []
        if total := order.expected_total:
            totals.append(EmailRow(_("Expected total"), format_money(total.minor, total.currency), is_total=True))
        return EmailSection(heading, lines, quote, items, totals)
    totals = list(_iter_totals(order, order.total.minor))
    return EmailSection(heading, lines, quote, list(_iter_items(order)), totals)


def _iter_items(order: OrderView) -> Iterator[EmailRow]:
    for line in order.lines:
        if line.quantity or line.ordered:
            amount = format_money(line.amount.minor, order.currency)
            yield EmailRow(
                _format_item(line.quantity, line.unit_label, line.title),
                amount if line.tax_included else f"{amount} {_('plus tax')}",
                _describe_difference(line.ordered, line.quantity, line.unit_label),
            )


def _format_item(quantity: Quantity, unit_label: str, title: str) -> str:
    return f"{format_with_unit(quantity, unit_label or '×')} {title}"


def _describe_difference(before: Quantity, after: Quantity, unit_label: str) -> str:
    if not before or before == after:
        return ""
    return _("instead of {quantity}", quantity=format_with_unit(before, unit_label))


def _iter_totals(order: OrderView, total_minor: int) -> Iterator[EmailRow]:
    for discount in order.discounts:
        yield EmailRow(discount.reason or _("Discount"), format_money(discount.amount.minor, order.currency))
    method = order.shipping_method
    if _is_changed_checkout(order) and order.quote and order.quote.selected_method is not None:
        method = order.quote.shipping_methods[order.quote.selected_method]
    if method is not None and method.kind != "none":
        name = _("Pickup") if method.kind == "pickup" else method.name
        if order.collector:
            name = _("Delivered by {name}", name=order.collector_name)
        elif method.days:
            name += ", " + i18n.ngettext("{number} day", "{number} days", method.days[1])
        yield EmailRow(name, format_money(method.fee.minor, order.currency))
    shown_minor = total_minor if method is None else method.total.minor
    listed_minor = sum(line.amount.minor for line in order.lines) + (method.fee.minor if method else 0)
    listed_minor += sum(discount.amount.minor for discount in order.discounts)
    if shown_minor > listed_minor:
        yield EmailRow(_("Tax on net prices"), format_money(shown_minor - listed_minor, order.currency))
    yield EmailRow(_("Total"), format_money(shown_minor, order.currency), is_total=True)
    for tax in order.taxes if shown_minor == total_minor else ():  # A quote's taxes leave out the shipping.
        yield EmailRow(describe_included_tax(tax), format_money(tax.tax.minor, order.currency))


def _iter_arrangements(order: OrderView, *, shows_address: bool) -> Iterator[EmailSection]:
    """Yield when and where the goods are handed over, and how they are paid."""
    if order.status in _FAILED_STATUSES:
        return
    if shows_address and order.purchase_order_number:  # Like the address, it is the buyer's text.
        yield EmailSection(lines=[format_row(_("Purchase order number"), order.purchase_order_number)])
    if order.collector and order.side == OrderSide.BUYER:
        yield EmailSection(_("Delivery"), [_("{name} will deliver it to you.", name=order.collector_name)])
    elif (method := order.shipping_method) is not None:
        is_pickup = method.kind == "pickup"
        lines = method.location.splitlines()
        if is_pickup and method.name != PICKUP_METHOD_NAME:
            lines.insert(0, method.name)
        if order.delivery_date:
            day = ", ".join(filter(None, (i18n.format_day(order.delivery_date), order.delivery_hours)))
            lines.insert(0, format_row(_("Pickup day") if is_pickup else _("Delivery day"), day))
        if shows_address and method.kind not in KINDS_WITHOUT_ADDRESS:
            lines += _describe_address(order.customer.shipping_address)
        if lines:
            yield EmailSection(_("Pickup") if is_pickup else _("Delivery"), lines)
    elif order.requested_date:
        yield EmailSection(lines=[format_row(_("Requested day"), i18n.format_day(order.requested_date))])
    if lines := list(_describe_payment(order)):
        yield EmailSection(_("Payment"), lines)


def _iter_joint_payment(order: OrderView) -> Iterator[EmailSection]:
    joint = order.joint_payment
    if joint is None or order.side == OrderSide.SELLER or not joint.balance_due.minor:
        return
    lines = list(_describe_payment(order, joint))
    if joint.balance_due.minor < 0:
        lines = [_("Refund due: {price}", price=format_money(-joint.balance_due.minor, joint.balance_due.currency))]
    if joint.asks_for_part:
        lines.append(_("An order with a shortage is not included yet. You pay it once its total is known."))
    if pending_minor := joint.pending_refund.minor:
        price = format_money(pending_minor, joint.pending_refund.currency)
        lines.append(_("A refund of {price} is not included yet. It counts once the shop approves it.", price=price))
    yield EmailSection(_("One payment to {name}", name=joint.member_name), lines)


def _describe_payment(order: OrderView, joint: JointPaymentSchema | None = None) -> Iterator[str]:
    """Describe an order's own payment, or the *joint* payment of its cart."""
    payable = joint or order
    payment = payable.payment
    method = payment.method
    if method is not None:
        is_settled = payment.status in ("paid", "refund_due", "refunded")
        is_too_early = payment.awaits_tax or payment.awaits_stock
        # A delivery day can shorten the term, so the due date replaces it.
        has_no_term = is_settled or is_too_early or (payment.due_ms and order.side == OrderSide.BUYER)
        description = payment_views.describe_payment_method(
            method.name, method.kind, None if has_no_term else method.due_days
        )
        yield format_row(_("Payment method"), description)
        if order.side == OrderSide.BUYER:  # It addresses them.
            yield method.text
    if payment.awaits_tax and order.side == OrderSide.BUYER:
        yield _("Do not pay yet. The shop will add tax and ask you to approve the new total.")
    elif payment.awaits_stock and payment.status in ("unpaid", "partly_paid") and order.side == OrderSide.BUYER:
        yield _("Do not pay yet. The shop will tell you the new total.")
    if payment.amount_due is None or payment.is_collected or order.side == OrderSide.SELLER:
        return
    due = payment_views.describe_amount_due(payment)
    yield f"{due}, {_('by {day}', day=i18n.format_date(payment.due_ms))}" if payment.due_ms else due
    if (reported := payable.reported_paid) and payable.paid and reported.minor > payable.paid.minor:
        yield _("You reported a payment of {price}.", price=format_money(reported.minor, reported.currency))
    if payment.url or payment.link_status:
        yield _("You can pay online on your order page.")
    elif payment_views.has_payee_details(payment):
        yield from payment_views.describe_transfer(payment)
    yield payment_views.describe_verification(payment, order.customer.email)


def _describe_address(address: PostalAddress | None) -> Iterator[str]:
    if address is not None:
        yield from (_("Shipping address"), address.name, *address.street.splitlines())
        yield from format_locality(address)
        yield address.country and i18n.get_country_name(address.country)


def _load_legal_texts(tx: Transaction, context: NodeContext, order: OrderView) -> Iterator[EmailAttachment]:
    """Yield the versions of the seller's texts that the order names."""
    seller = re.sub(r"[^\w&'.-]+", " ", order.member_name).strip()
    headings = {**legal_texts.HEADINGS, **legal_texts.get_headings(tx, context, bytes.fromhex(order.member))}
    for version in order.legal_texts:
        if version.kind in _ATTACHED_KINDS:
            with suppress(NotFoundError):  # the seller has named a text without providing it
                text = legal_texts.load_version(tx, bytes.fromhex(order.member), version.kind, version.digest).text
                heading = translate_message(headings[version.kind])
                yield EmailAttachment(f"{seller} - {heading}.txt", f"{heading}\n\n{text}\n")
