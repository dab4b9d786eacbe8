"""Build the views of orders for the web pages, API and CLI.

Customer data is shown only to the order's two parties, and only until it is erased.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from msgspec import convert
from msgspec.structs import replace

from coopnode.common.i18n import Message, _, format_calendar_date, to_entered_date
from coopnode.common.money import format_minor, format_money, format_tax_rate
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema, UnitPriceSchema
from coopnode.node.catalog.unit_prices import describe_sale_unit, get_measure_unit
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import fork_report, suspect_threads
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.messages import OutboxEntry
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.durations import to_month
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders import amendments, commissions, invoices, transitions
from coopnode.protocol.orders.bodies import QuotedShipping
from coopnode.protocol.orders.events import OrderEventKind, PickupStatus, ShippingKind
from coopnode.protocol.orders.group_buys import is_fee_owed_by_organizer, is_group_buy_share
from coopnode.protocol.orders.models import (
    OrderEvent,
    OrderInvoice,
    OrderLine,
    OrderShipment,
    OrderState,
    compute_quote_total,
)
from coopnode.protocol.orders.totals import OrderTotal, compute_line_amount, is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.protocol.treasury import sales
from coopnode.shop.buyers.guests import expiry
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import builder, issuing, signed_accounts
from coopnode.shop.legal import texts as legal_texts
from coopnode.shop.legal import withdrawals
from coopnode.shop.orders import (
    buy_again,
    buyer_automation,
    descriptions,
    handlers,
    loading,
    offers,
    stalled_orders,
    treasury_reporting,
)
from coopnode.shop.orders import rpc_schemas as schemas
from coopnode.shop.orders.amendments import repricing
from coopnode.shop.orders.amendments import views as amendment_views
from coopnode.shop.orders.amendments.weights import list_unweighed_lines
from coopnode.shop.orders.email_status import get_email_status
from coopnode.shop.orders.hooks import explain_late_booking
from coopnode.shop.orders.schemas import QuoteSchema, RequestedItemSchema, ShipmentSchema, TaxSchema
from coopnode.shop.orders.seller_automation import is_credit_to_suspended_member
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable, PriceLimitRow
from coopnode.shop.orders.tax_exemptions import has_tax_added
from coopnode.shop.payments import providers, write_offs
from coopnode.shop.payments import views as payment_views
from coopnode.shop.payments.joint import find_joint_payment
from coopnode.shop.payments.schemas import JointPaymentSchema
from coopnode.shop.payments.status import (
    COLLECTING_EVENTS,
    get_balance_minor,
    is_awaiting_payment,
    iter_events,
    mark_overdue,
)
from coopnode.shop.shipping import delivery_days
from coopnode.shop.shipping.order_days import get_delivery_day, get_new_day, get_quoted_days
from coopnode.shop.shipping.schemas import DeliveryDaysSchema, ShippingOptionSchema
from coopnode.shop.taxes.held_orders import explain_missing_tax


def build_order_summary(
    row: OrderRow, catalog: CatalogReader, unread_events: Sequence[str], now_ms: int
) -> schemas.OrderSummary:
    """Return the summary of an order that is shown in order lists."""
    return schemas.OrderSummary(
        id=row.thread_id.hex(),
        side=row.side,
        status=row.status,
        display_status=row.display_status or row.status,
        number=row.number,
        title=row.title,
        member=row.member_id.hex(),
        member_name=catalog.get_member_name(row.member_id),
        total=build_optional_price(row.total_minor, row.currency),
        payment_status=mark_overdue(row.payment_status, row.payment_due_ms, now_ms),
        customer_name=row.customer,
        for_guest=row.for_guest,
        next_action=row.next_action,
        unread_events=list(unread_events),
        created_at_ms=row.created_at_ms,
        updated_at_ms=row.updated_at_ms,
    )


def build_order_view(
    mailbox: MessageBox, thread_id: bytes, order: OrderState, side: OrderSide, catalog: CatalogReader
) -> schemas.OrderView:
    """Return an order in full, as its buyer or seller sees it."""
    seller_id = get_party_member_id(order.seller)
    currency = order.currency
    total = order.total
    counterparty = seller_id if side is OrderSide.BUYER else get_party_member_id(order.buyer)
    request = order.request or {}
    is_undecided = side is OrderSide.BUYER and order.status is transitions.QUOTED
    limit = mailbox.tx.table(OrderTable).get_price_limit(thread_id) if is_undecided else None
    offered = delivery_days.drop_closed_days(mailbox.tx, mailbox.context, order)
    quote = _build_quote(offered, limit, mailbox.context.env.now_ms())
    payment = payment_views.build_payment_view(order, mailbox.context.env.now_ms())
    is_written_off = side is OrderSide.SELLER and write_offs.is_written_off(mailbox.tx, thread_id, order)
    if is_written_off:
        payment = replace(payment, status=write_offs.WRITTEN_OFF)
    seller_terms = SellerTerms(mailbox.tx, mailbox.context, get_party_member_id(order.seller))
    joint_payment = _build_joint_payment(mailbox.tx, mailbox.context, order, catalog)
    if payment.status == "refunded" and order.returned_minor and joint_payment and joint_payment.balance_due.minor < 0:
        payment = replace(payment, status="refund_due")  # It is approved, but the collector has yet to pay it.
    collector_id = limit.collector_id if limit else loading.get_carrier_id(order)
    method = order.shipping_method
    if method is not None and not order.has_shipping_fee:  # Everything was canceled or returned.
        method = method | {"fee_minor": 0}
    if side is OrderSide.SELLER and order.status is transitions.QUOTED and "rfq" in request and order.quote:
        # The seller has named the shipping in their quote, so show the total that the buyer compares.
        method = order.quote["shipping_methods"][0]
        total = compute_quote_total(order.quote, 0)
    elif side is OrderSide.SELLER and order.quote and (agreed := stalled_orders.find_agreed_total(order)):
        method = order.quote["shipping_methods"][agreed.method_index]
        total = compute_quote_total(order.quote, agreed.method_index)
    pending = order.pending_amendment
    delivery_date, delivery_hours = get_delivery_day(order)
    provider = providers.find_order_provider(order) if side is OrderSide.SELLER else None
    deadline = expiry.get_expiry(mailbox.tx, mailbox.context, order) if side is OrderSide.SELLER else None
    customer = loading.load_customer_details(mailbox.tx, order)
    return schemas.OrderView(
        id=thread_id.hex(),
        side=side.value,
        status=expiry.get_shown_status(order).value,
        display_status=handlers.load_display_status(mailbox, thread_id, order),
        number=order.number,
        purchase_order_number=order.purchase_order_number,
        member=counterparty.hex(),
        member_name=catalog.get_member_name(counterparty),
        for_guest=bool(request.get("guest")),
        next_action=str(handlers.get_next_action(order, side, customer, is_written_off=is_written_off)),
        allowed_actions=_list_allowed_actions(order, side),
        currency=currency,
        needs_address=side is OrderSide.BUYER
        and bool(buyer_automation.list_unaddressed_methods(mailbox.tx, thread_id, order)),
        is_rfq="rfq" in request,
        requested_items=_list_requested_items(catalog, seller_id, order),
        wanted_items=buy_again.list_wanted_items(order),
        lines=[_build_line(number, line, order, seller_terms) for number, line in enumerate(order.lines)],
        discounts=amendment_views.list_discounts(order),
        pending_amendment=None
        if pending is None
        else amendment_views.build_amendment_view(order, pending.body, pending.message_id),
        warnings=list(_iter_warnings(mailbox, order, side, catalog, limit)),
        needs_credit_note=bool(invoices.list_invoices_to_credit(order)),
        is_awaiting_payment=is_awaiting_payment(order),
        needs_weights=bool(list_unweighed_lines(order)) and not is_group_buy_share(order),
        needs_invoice=bool(order.number)
        and (any(line.uninvoiced > 0 for line in order.lines) or invoices.can_invoice_shipping(order)),
        shipping_method=None if method is None else build_shipping_option(method, total.total_minor, currency),
        delivery_date=delivery_date,
        delivery_hours=delivery_hours,
        requested_date=_get_requested_day(mailbox.tx, thread_id, order, quote),
        note=loading.load_note(mailbox.tx, order),
        collector=None if collector_id is None else collector_id.hex(),
        collector_name=None if collector_id is None else catalog.get_member_name(collector_id),
        is_combined_delivery=loading.is_pickup_route(order),
        pickups=_build_pickups(mailbox.tx, mailbox.context, order, catalog),
        commission=_build_commission(order, catalog),
        quote=quote,
        tax_exemption=order.exemption_category,
        vat_id=loading.get_buyer_vat_id(mailbox.tx, order),
        total=build_optional_price(total.total_minor, currency),
        expected_total=_build_expected_total(mailbox.tx, thread_id, order, side),
        net=build_optional_price(total.net_minor, currency),
        taxes=build_taxes(total, currency),
        tax_rates=_build_tax_rates(total, currency),
        coop_fee=_build_coop_fee(order, catalog) if side is OrderSide.SELLER else None,
        reported_paid=build_optional_price(order.reported_paid_minor, currency),
        paid=build_optional_price(order.paid_minor, currency),
        refunded=build_optional_price(order.refunded_minor, currency),
        balance_due=build_optional_price(get_balance_minor(order), currency),
        payment=payment,
        joint_payment=joint_payment,
        stripe=None if provider is None else provider.build_status(mailbox.tx, thread_id, order),
        on_statement=order.is_centrally_billed,
        is_expired=any(map(expiry.is_expiry_event, order.history)),
        expires_at_ms=None if deadline is None else deadline.at_ms,
        statement_month=_get_statement_month(mailbox, thread_id, order),
        shipments=[_build_shipment(shipment) for shipment in order.shipments],
        invoices=[_build_invoice(invoice, currency) for invoice in order.invoices],
        credit_notes=[_build_invoice(credit_note, currency) for credit_note in order.credit_notes],
        documents=_list_documents(order),
        legal_texts=legal_texts.list_order_versions(order),
        withdrawals=withdrawals.list_withdrawals(mailbox.tx, order),
        dispute=_load_dispute(mailbox.tx, order),
        customer=customer,
        email_status=get_email_status(mailbox.tx, mailbox.context, order, customer.email)
        if side is OrderSide.SELLER
        else None,
        history=_build_history(mailbox.tx, thread_id, order, side),
        version=get_order_version(order),
        pending_messages=[
            build_pending_message(delivery, catalog) for delivery in mailbox.tx.messages.list_unacknowledged(thread_id)
        ],
    )


def _build_expected_total(tx: Transaction, thread_id: bytes, order: OrderState, side: OrderSide) -> PriceSchema | None:
    if side is OrderSide.SELLER:
        agreed = stalled_orders.find_agreed_total(order)
        return None if agreed is None else build_optional_price(agreed.total_minor, order.currency)
    if order.status is not transitions.REQUESTED or not is_guest_party(order.buyer):
        return None
    limit = tx.table(OrderTable).get_price_limit(thread_id)
    if limit is None or limit.max_total_minor <= 0:
        return None
    return build_optional_price(limit.max_total_minor, limit.currency)


def _build_joint_payment(
    tx: Transaction, context: NodeContext, order: OrderState, catalog: CatalogReader
) -> JointPaymentSchema | None:
    if (payment := find_joint_payment(tx, context, order)) is None:
        return None
    name = catalog.get_member_name(context.member_id)
    return payment_views.build_joint_payment_view(tx, payment, name, context.env.now_ms())


def _iter_warnings(
    mailbox: MessageBox, order: OrderState, side: OrderSide, catalog: CatalogReader, limit: PriceLimitRow | None
) -> Iterator[Message]:
    thread_id = order.history[0].message.thread_id
    if suspect_threads.is_suspect(mailbox.tx, thread_id):
        yield Message(
            "A thief may have changed this order with your keys. Check its prices, its bank account and the stock of "
            "its goods, compare its payments with your bank statement, and warn the other side if something is wrong."
        )
    if side is OrderSide.BUYER and not is_guest_party(order.buyer):
        yield from _iter_late_bookings(mailbox, order, OrderEventKind.REPORT_PAYMENT)
    if order.is_centrally_billed and order.is_billing_suspended:
        yield Message(
            "Until the buyer closes their complaint, {price} of this order is not on the co-op statement.",
            price=format_money(order.withheld_minor, order.currency),
        )
    if side is OrderSide.SELLER:
        if thread_id.hex() in fork_report.load_report(mailbox.tx).changed_twice:
            yield Message("Two copies of this shop changed this order: check its history before you refund or ship.")
        if order.status is transitions.ORDERED and expiry.is_from_former_member(mailbox.context, order):
            yield Message("This buyer is no longer a member. Check the prices and payment terms before you accept.")
        if order.status is transitions.ORDERED and is_credit_to_suspended_member(mailbox.context, order):
            yield Message("This buyer is suspended from the co-op: accept only if you trust them to pay later.")
        if order.status is transitions.ORDERED and repricing.has_catalog_prices(order):
            quoted_lines = (line.quoted for line in order.lines)
            if missing_tax := explain_missing_tax(mailbox.tx, mailbox.context, quoted_lines):
                yield missing_tax
        yield from offers.list_shortages(mailbox.tx, mailbox.context, thread_id, order)
        yield from repricing.list_unmet_minimums(mailbox, order)
        if skipped := issuing.explain_skipped_invoice(mailbox.tx, mailbox.context, thread_id, order):
            yield skipped
        yield from _iter_late_bookings(mailbox, order, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
        if order.status is transitions.CANCELED and _has_lost_payment_in_person(mailbox, order):
            yield Message(
                "The buyer can no longer pay you as agreed for their other orders. "
                "Follow up the open amount under Joint payments."
            )
    elif order.status is transitions.CANCELED and loading.is_pickup_route(order):
        yield descriptions.GOODS_STAY_ORDERED
    elif limit is not None:
        yield from buyer_automation.list_changed_goods(order, limit)
        if buyer_automation.has_limit_lapsed(order, limit, mailbox.context.env.now_ms()):
            yield buyer_automation.describe_lapsed_limit(catalog.get_member_name(get_party_member_id(order.seller)))
        elif problem := buyer_automation.find_payment_problem(order, limit):
            yield problem


def _iter_late_bookings(mailbox: MessageBox, order: OrderState, *kinds: OrderEventKind) -> Iterator[Message]:
    """Yield the notice for the latest payment only, since the earlier ones have had theirs."""
    for event in list(iter_events(order, *kinds))[-1:]:
        if "paid_ms" in event.body:
            day = to_entered_date(event.body["paid_ms"], mailbox.context.config.zone)
            yield from filter(
                None, explain_late_booking.run(mailbox.tx, mailbox.context, day, event.message.sent_at_ms)
            )


def _has_lost_payment_in_person(mailbox: MessageBox, order: OrderState) -> bool:
    """Return whether an order's joint payment is still open, and has fallen back to another method."""
    payment = find_joint_payment(mailbox.tx, mailbox.context, order)
    if payment is None or payment.payment_method is None or payment.balance_due_minor <= 0:
        return False
    return payment.payment_method["name"] != (order.request or {})["joint_payment"]["method"]


def _build_pickups(
    tx: Transaction, context: NodeContext, order: OrderState, catalog: CatalogReader
) -> list[schemas.RoutePickup]:
    """Return the stops of a consolidated delivery in visiting order; [] for any other order."""
    weights_g = dict((order.request or {}).get("stops", ()))
    return [
        schemas.RoutePickup(
            row["member"].hex(),
            catalog.get_member_name(row["member"]),
            row["number"],
            ", ".join(SellerTerms(tx, context, row["member"]).get_profile().get("address", "").splitlines()),
            PickupStatus.CANCELED.value if order.status is transitions.CANCELED else row["status"],
            [(title, decode_decimal(quantity)) for title, quantity in row.get("goods", ())],
            weights_g.get(row["member"], 0),
            row.get("date", ""),
        )
        for row in loading.get_pickups(order)
    ]


def get_order_version(order: OrderState) -> int:
    """Return how many events have changed the order's state or day, for optimistic concurrency checks."""
    valid = (event for event in order.history if event.reason is None)
    return sum(event.kind is not OrderEventKind.COMMENT or bool(get_new_day(event)) for event in valid)


def build_pending_message(delivery: OutboxEntry, catalog: CatalogReader) -> schemas.PendingMessageView:
    """Return the view of a direct message that its recipient has not acknowledged, with its delivery status."""
    name = catalog.get_member_name(delivery.member_id)
    is_cut_off = catalog.version.cut_off_since_ms is not None
    return schemas.PendingMessageView(
        message_id=delivery.message_id.hex(),
        member=delivery.member_id.hex(),
        member_name=name,
        description=descriptions.describe_pending_delivery(delivery, name, is_cut_off=is_cut_off),
        since_ms=delivery.since_ms,
        next_attempt_ms=delivery.next_attempt_ms,
        attempts=delivery.attempts,
        relay_count=delivery.relay_count,
        error_message=delivery.last_error,
        is_cut_off=is_cut_off,
        has_left=catalog.has_left(delivery.member_id),
    )


def build_optional_price(amount_minor: int, currency: str) -> PriceSchema | None:
    """Return an amount as a price for display, or None if the order has no currency yet."""
    return PriceSchema.from_minor(amount_minor, currency) if currency else None


def build_shipping_option(
    method: QuotedShipping, total_minor: int, currency: str, fixed_days: DeliveryDaysSchema | None = None
) -> ShippingOptionSchema:
    """Return a quoted shipping method with the order total that results from it."""
    days = method.get("days")
    return ShippingOptionSchema(
        name=method["name"],
        kind=ShippingKind(method["kind"]).value,
        fee=PriceSchema.from_minor(method["fee_minor"], currency),
        total=PriceSchema.from_minor(total_minor, currency),
        days=None if days is None else (days[0], days[1]),
        location=method.get("location", ""),
        delivery_days=fixed_days,
    )


def build_event_view(tx: Transaction, event: OrderEvent, order: OrderState) -> schemas.OrderEventView:
    """Return the view of one event in an order's history, described in the current locale."""
    return schemas.OrderEventView(
        message_id=event.message.message_id.hex(),
        side="seller" if event.side is OrderSide.SELLER else "buyer",
        action=None if event.kind is None else event.kind.value,
        sent_at_ms=event.message.sent_at_ms,
        description=descriptions.describe_event(order, event),
        text=loading.load_detached_text(tx, event) or descriptions.get_event_text(event),
        rejection_reason=None if event.reason is None else event.reason.value,
        rejection_detail=event.detail,
        rejection_description=descriptions.describe_rejection(event.reason),
    )


def _build_history(
    tx: Transaction, thread_id: bytes, order: OrderState, side: OrderSide
) -> list[schemas.OrderEventView]:
    """Return the signed events and, for the seller alone, a write-off."""
    history = [build_event_view(tx, event, order) for event in order.history]
    if side is OrderSide.SELLER and order.shipments and (write_off := write_offs.find_write_off(tx, thread_id)):
        view = schemas.OrderEventView(
            message_id="",
            side="seller",
            action="write_off",
            sent_at_ms=write_off.recorded_ms,
            description=_("Written off as of {day}. The buyer is not told.", day=format_calendar_date(write_off.day)),
            text="",
            rejection_reason=None,
            rejection_detail="",
            rejection_description="",
        )
        insort(history, view, key=lambda event: event.sent_at_ms)
    return history


def _load_dispute(tx: Transaction, order: OrderState) -> str:
    """Return the text of the open dispute, or ""."""
    disputes = [event for event in order.history if event.kind is OrderEventKind.DISPUTE and event.reason is None]
    return order.dispute and (loading.load_detached_text(tx, disputes[-1]) or order.dispute)


def _list_allowed_actions(order: OrderState, side: OrderSide) -> list[str]:
    kinds = transitions.get_allowed_events(side, order.status) - {OrderEventKind.UPDATE_PICKUPS, *COLLECTING_EVENTS}
    if not withdrawals.can_withdraw(order):
        kinds -= {OrderEventKind.WITHDRAW}
    if order.pending_amendment is None:
        kinds -= {OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.REJECT_AMENDMENT}
    return sorted(kind.value for kind in kinds)


def build_taxes(total: OrderTotal, currency: str) -> tuple[TaxSchema, ...]:
    """Return each tax that a total includes."""
    return tuple(
        TaxSchema(
            name=part.tax.name,
            place=part.tax.place,
            percent=format_tax_rate(part.tax.rate_bp),
            net=PriceSchema.from_minor(part.net_minor, currency),
            tax=PriceSchema.from_minor(part.tax_minor, currency),
        )
        for part in total.itemized_taxes
    )


def _build_tax_rates(total: OrderTotal, currency: str) -> list[schemas.TaxRateTotal]:
    return [
        schemas.TaxRateTotal(
            rate.tax.category.value,
            rate.tax.rate_bp,
            PriceSchema.from_minor(rate.net_minor, currency),
            PriceSchema.from_minor(rate.tax_minor, currency),
        )
        for rate in total.subtotals
    ]


def _build_line(number: int, line: OrderLine, order: OrderState, seller: SellerTerms) -> schemas.OrderLineView:
    quoted = line.quoted
    quantity = order.get_billable_quantity(line)
    return schemas.OrderLineView(
        line=number,
        sku=quoted["sku"],
        title=amendment_views.get_line_title(order, number),
        quantity=quantity,
        unit_price=UnitPriceSchema.from_line(quoted, order.currency),
        amount=PriceSchema.from_minor(compute_line_amount(quoted, quantity), order.currency),
        unit=get_measure_unit(quoted),
        unit_label=describe_sale_unit(quoted),
        is_deposit=is_deposit(quoted),
        fulfillment=quoted.get("fulfillment", ""),
        weight_tolerance_bp=quoted.get("weight_tolerance_bp"),
        discounts=list(quoted.get("discounts", ())),
        tier_quantity=quoted.get("tier_quantity"),
        tax_bp=decode_decimal(quoted["tax_bp"]) if "tax_bp" in quoted else None,
        tax_included=not has_tax_added(quoted) or ("tax_bp" not in quoted and seller.charges_no_tax),
        ordered=line.ordered,
        supplied=line.supplied,
        max_quantity=amendments.get_max_quantity(line),
        accepted=line.accepted,
        canceled=line.canceled,
        fulfilled=line.fulfilled,
        received=line.received,
        returning=line.returning,
        returned=line.returned,
        invoiced=line.invoiced,
        uninvoiced=line.uninvoiced,
        unfulfilled=line.unfulfilled,
        in_transit=line.in_transit,
        returnable=decode_decimal(line.fulfilled - line.returned - line.returning),
        unreturned=decode_decimal(line.fulfilled - line.returned),
    )


def _build_shipment(shipment: OrderShipment) -> ShipmentSchema:
    details = shipment.details
    return ShipmentSchema(
        number=shipment.number,
        status=shipment.status.value,
        received=shipment.received,
        lines=shipment.lines,
        eta_ms=details.get("eta_ms"),
        carrier=details.get("carrier", ""),
        tracking_number=details.get("tracking_number", ""),
        location=details.get("location", ""),
        text=details.get("text", ""),
    )


def _build_commission(order: OrderState, catalog: CatalogReader) -> schemas.OrderCommission | None:
    recipient = (order.quote or {}).get("commission")
    if recipient is None:
        return None
    member_id = recipient["member"]
    amount = PriceSchema.from_minor(commissions.calculate_commission_minor(order), order.currency)
    return schemas.OrderCommission(member_id.hex(), catalog.get_member_name(member_id), recipient["storefront"], amount)


def _build_coop_fee(order: OrderState, catalog: CatalogReader) -> schemas.OrderCoopFee | None:
    """Return the co-op's current fee on an order, or None if no fee was quoted."""
    quote = order.quote or {}
    fee_bp = quote.get("fee_bp", 0)
    if not fee_bp:
        return None
    has_other_payer = is_group_buy_share(order) and "fee_payer" in quote and not is_fee_owed_by_organizer(order)
    is_uncovered = is_group_buy_share(order) and not has_other_payer and not is_guest_party(order.buyer)
    compute = sales.compute_share_fee if is_uncovered else sales.compute_fee
    fee_minor = compute(order.total.goods_net_minor, fee_bp)
    return schemas.OrderCoopFee(
        minor=fee_minor,
        currency=order.currency,
        text=format_minor(fee_minor, order.currency),
        fee_bp=fee_bp,
        payer_name=catalog.get_member_name(quote["fee_payer"]) if has_other_payer else "",
    )


def _get_requested_day(tx: Transaction, thread_id: bytes, order: OrderState, quote: QuoteSchema | None) -> str:
    """Return the day that the buyer chose for an order that is not placed yet, or "" if the quote rules it out."""
    is_unplaced = order.status in (transitions.OrderStatus.REQUESTED, transitions.QUOTED)
    if not is_unplaced or (quote and quote.unavailable_date):
        return ""
    limit = tx.table(OrderTable).get_price_limit(thread_id)
    # A stop's day concerns the carrier. The buyer sees that of the combined delivery.
    return "" if limit and limit.collector_id else delivery_days.get_wanted_day(order)


def _get_statement_month(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> int:
    """Return the month (YYYYMM) of the co-op's billing statement that includes the order, or 0."""
    if not order.is_centrally_billed:
        return 0
    arrivals = treasury_reporting.load_arrivals(mailbox.tx, mailbox.context, order)
    order_sales = sales.derive_order_sales(thread_id, order, lambda _: 0, mailbox.context.env.now_ms(), arrivals)
    return next((to_month(sale.at_ms) for sale in order_sales if sale.statement_minor), 0)


def _build_quote(order: OrderState, limit: PriceLimitRow | None, now_ms: int) -> QuoteSchema | None:
    if order.quote is None:
        return None
    reserved_until_ms = order.quote.get("reserved_until_ms", 0)
    assert order.quote_id is not None, "a quote always has a message ID"
    requested_date = delivery_days.get_wanted_day(order)
    offered = [dates for _, dates, _ in order.quote.get("delivery_dates", ())]
    is_unavailable = offered and not any(requested_date in dates for dates in offered)
    selected_method = buyer_automation.find_selected_method(order, limit)
    if order.shipping_method and order.status is not OrderStatus.QUOTED:
        selected_method = buyer_automation.find_shipping_method(order, order.shipping_method["name"])
    return QuoteSchema(
        selected_method=selected_method,
        selected_payment=buyer_automation.find_selected_payment(order, limit),
        requested_date=requested_date,
        unavailable_date=requested_date if is_unavailable else "",
        id=order.quote_id.hex(),
        until_ms=order.quote["until_ms"],
        reserved_until_ms=reserved_until_ms if reserved_until_ms > now_ms else None,
        unavailable=tuple((sku, reason) for sku, reason in order.quote.get("unavailable", ())),
        shipping_methods=tuple(
            build_shipping_option(
                method,
                compute_quote_total(order.quote, index).total_minor,
                order.currency,
                get_quoted_days(order.quote, index),
            )
            for index, method in enumerate(order.quote["shipping_methods"])
        ),
        payment_methods=tuple(map(payment_views.build_payment_option, order.quote.get("payment_methods", ()))),
    )


def _list_documents(order: OrderState) -> list[schemas.DocumentRef]:
    receipts = {("invoice", issued.number) for issued in order.invoices if issued.body.get("receipt")}
    return [
        schemas.DocumentRef(kind.value, number, (kind, number) in receipts)
        for kind, number in builder.list_documents(order)
    ]


def _build_invoice(invoice: OrderInvoice, currency: str) -> schemas.InvoiceSummary:
    total = PriceSchema.from_minor(invoice.total.total_minor, currency)
    payee = signed_accounts.read_account(invoice.body)
    account = convert({"iban": "", **payee}, schemas.PaymentAccount) if payee else None
    return schemas.InvoiceSummary(invoice.number, invoice.issued_ms, invoice.body.get("due_ms"), total, account)


def _list_requested_items(catalog: CatalogReader, seller_id: bytes, order: OrderState) -> list[RequestedItemSchema]:
    """Return what the buyer has asked for. The items of a request for quotation have no SKU until they are quoted."""
    request = order.request or {"items": []}
    if "rfq" not in request:
        return [
            _build_item(sku, catalog.get_listing(seller_id, sku) or {}, quantity) for sku, quantity in request["items"]
        ]
    goods = [line.quoted for line in order.lines if not line.quoted.get("deposit")]
    quoted = [_build_item(line["sku"], line, line["quantity"]) for line in goods]
    return quoted or [RequestedItemSchema(sku="", title=text, quantity=1) for text in request["rfq"]["descriptions"]]


def _build_item(sku: str, product: Mapping[str, Any], quantity: int | str) -> RequestedItemSchema:
    return RequestedItemSchema(
        sku=sku,
        title=product.get("title", sku),
        quantity=decode_decimal(quantity),
        unit_label=describe_sale_unit(product),
    )
