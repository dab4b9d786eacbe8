"""What a seller's staff do for customers: enter their orders, correct their details and look them up.

A phone or counter order is a guest's order on the seller's own site, so stock, tax, invoices and the co-op's fee work
as for any other. It is exempt from the limits and the expiry that guard against anonymous buyers.
"""

from __future__ import annotations

import re
from collections import Counter
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction

import msgspec

from coopnode.common.authors import is_permitted
from coopnode.common.country_defaults import has_eu_rules
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message, to_date
from coopnode.common.inputs import FOREVER_MS
from coopnode.common.money import parse_discount_input, parse_price_input
from coopnode.common.permissions import Permission
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.inventory.rpc_schemas import ChangeStock, StockChange
from coopnode.node.inventory.stock_changes import queue_changes
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.stock_ledger import load_deficit, load_quantity
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.crypto.discount_codes import normalize_code
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.orders import events
from coopnode.protocol.orders.amendments import preview_amendment
from coopnode.protocol.orders.bodies import QuoteLine, select_fields
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState, compute_quote_total, replace_price, sum_by_sku
from coopnode.protocol.orders.totals import OrderTotal
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus, get_next_status
from coopnode.shop.buyers.guests import expiry
from coopnode.shop.cart import checkout
from coopnode.shop.cart.models import validate_item_quantity
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes
from coopnode.shop.invoices.settings import load_taxing_terms
from coopnode.shop.ledger.periods import parse_past_day
from coopnode.shop.orders import (
    automatic_texts,
    buyer_automation,
    customers,
    debt_controls,
    descriptions,
    late_movements,
    loading,
    notifications,
    operations,
    reservations,
    seller_automation,
    sending,
    stalled_orders,
)
from coopnode.shop.orders.amendments.drafts import discount_line, get_goods_minor
from coopnode.shop.orders.amendments.operations import send_amendment, separate_lines
from coopnode.shop.orders.amendments.rpc_schemas import OrderChanges
from coopnode.shop.orders.customer_accounts import CompanyCustomer, get_accounts
from coopnode.shop.orders.offer_forms import parse_delivery_date
from coopnode.shop.orders.quotes import LIMITED_STOCK, PICKUP_METHOD_NAME, QUANTITY_STEP, SOLD_OUT, is_pickup_name
from coopnode.shop.orders.rpc_schemas import (
    CloseOrder,
    CorrectCustomer,
    CreateOrder,
    CustomerDetails,
    CustomerPage,
    CustomerSummary,
    HonorPrice,
    ListCustomers,
    OrderView,
    PreviewOrder,
    WriteOffOrder,
)
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import write_offs
from coopnode.shop.payments.methods import choose_payment_method
from coopnode.shop.payments.status import (
    ON_ACCOUNT,
    has_buyer_goods,
    have_goods_left,
    is_entered_by_seller,
    is_on_account,
)
from coopnode.shop.shipping.delivery_days import find_default_day
from coopnode.shop.taxes.decision import get_vat_territory, is_outside_vat_area
from coopnode.shop.taxes.editing import parse_exemption
from coopnode.shop.taxes.models import TaxExemption, format_place
from coopnode.shop.taxes.places import find_origin


def create_order(tx: Transaction, context: NodeContext, request: CreateOrder) -> OrderView:
    """Place and accept an order. Raises NodeError, and then orders nothing, unless it can be supplied as entered."""
    if request.paid_by and not request.is_paid:
        raise InvalidInputError("Confirm that the customer has paid, or leave this empty.").for_field("paid_by")
    mailbox = MessageBox(tx, context)
    key = request.idempotency_key or context.env.random_bytes(16).hex()
    if request.addition_to:
        _, proposal = _load_withdrawn_proposal(tx, request.addition_to)
        key = f"addition {proposal.message.message_id.hex()}"
    secret = derive_secret(context.keys, f"staff order {key}")[:32]
    repeatable = checkout.find_repeatable_checkout(tx, context, context.member_id, secret)
    if repeatable.order is not None:
        return operations.load_order_view(mailbox, repeatable.order.thread_id, OrderSide.SELLER)
    with _track_goods(tx, context, request):
        thread_id = _enter_order(mailbox, request, repeatable)
        _record_payment_and_handover(mailbox, thread_id, request)
    return operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def _track_goods(tx: Transaction, context: NodeContext, request: CreateOrder) -> AbstractContextManager[None]:
    """Return the block in which to enter an order, so that a count since its time stays right."""
    if not request.occurred_at_ms:
        return nullcontext()
    if not request.is_handed_over:  # Goods that are still on the shelf were counted, and must be deducted.
        raise InvalidInputError("Confirm that the customer has the goods, or leave this empty.").for_field(
            "occurred_at"
        )
    needed = Counter[str]()
    for item in request.items:
        needed[item.sku] += int(validate_item_quantity(item.quantity) * 1_000)
    return late_movements.track_goods(tx, context, request.occurred_at_ms, needed)


def _record_payment_and_handover(mailbox: MessageBox, thread_id: bytes, request: CreateOrder) -> None:
    """Send the events that have already happened to a new order. Raises InvalidInputError."""
    order = operations.load_order(mailbox.tx, thread_id)
    # Goods that leave unpaid are credit, whatever the payment method is called.
    is_debt = request.account and request.is_handed_over and not request.is_paid and not is_on_account(order)
    if is_debt and not get_accounts(mailbox.tx).has_credit(mailbox.context, order):
        raise _build_credit_error()

    def send(kind: OrderEventKind, **data: object) -> None:
        operations.send_order_event(mailbox, thread_id, OrderSide.SELLER, kind, data)

    if request.is_paid and order.total.total_minor:
        # An order without goods cannot have "payment at pickup", but is paid at the counter all the same.
        is_unshipped = (order.shipping_method or {}).get("kind") == events.ShippingKind.NONE
        is_cash = is_unshipped and request.is_handed_over and not request.payment_method
        method = request.paid_by or ("cash" if is_cash else "")
        send(
            OrderEventKind.CONFIRM_PAYMENT,
            amount_minor=order.total.total_minor,
            **({"method": method} if method else {}),
        )
    if request.is_handed_over:
        send(OrderEventKind.SHIPMENT, status=events.ShipmentStatus.DELIVERED.value)
    if request.is_paid and request.is_handed_over:
        send(OrderEventKind.COMPLETE)


def preview_order(tx: Transaction, context: NodeContext, request: PreviewOrder) -> PriceSchema:
    """Return the total of a real order, which is then undone. Raises NodeError as `create_order` does."""
    repeatable = checkout.find_repeatable_checkout(tx, context, context.member_id, context.env.random_bytes(16).hex())
    tx.begin_savepoint()
    try:
        with _track_goods(tx, context, request.draft):
            order = operations.load_order(tx, _enter_order(MessageBox(tx, context), request.draft, repeatable))
    finally:
        tx.end_savepoint(roll_back=True)
    return PriceSchema.from_minor(order.total.total_minor, order.currency)


def _enter_order(mailbox: MessageBox, request: CreateOrder, repeatable: checkout.RepeatableCheckout) -> bytes:
    """Quote, place, accept and discount an order, and return its ID."""
    tx = mailbox.tx
    _check_stock(tx, mailbox.context, request)
    thread_id = _request_quote(tx, mailbox.context, request, repeatable)
    # Kept even without an email address, for the link to the order if one is added later.
    access_token = repeatable.access_token
    notifications.save_access_token(tx, mailbox.context, checkout.hash_access_token(access_token), access_token)
    _place_order(mailbox, thread_id, request)
    order = operations.load_order(tx, thread_id)
    if order.status is OrderStatus.REJECTED:
        raise InvalidInputError("{reason}", reason=descriptions.get_event_text(order.history[-1]))
    if is_on_account(order) and not request.is_paid and not get_accounts(tx).is_credit_granted(thread_id):
        raise _build_credit_error()
    if not order.number:
        operations.send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.ACCEPT, {})
    if request.addition_to:
        _keep_proposed_prices(mailbox, thread_id, request.addition_to)
    _set_prices(mailbox, thread_id, request)
    try:
        discount_minor, discount_bp = parse_discount_input(request.discount, order.currency)
        if discount_minor or discount_bp:
            is_net = codes.has_net_amounts(SellerTerms(tx, mailbox.context, mailbox.context.member_id))
            changes = OrderChanges(
                discount_minor=discount_minor, is_discount_before_tax=is_net, discount_bp=discount_bp
            )
            send_amendment(mailbox, thread_id, changes)
    except InvalidInputError as error:
        raise error.for_field("discount") from None
    return thread_id


def _set_prices(mailbox: MessageBox, thread_id: bytes, request: CreateOrder) -> None:
    """Amend the lines whose entered price is not the quoted one. Raises InvalidInputError."""
    if not request.prices:
        return
    if request.discount_code or request.addition_to:
        raise InvalidInputError("An order with its own prices can take only a discount that you enter.")
    order = operations.load_order(mailbox.tx, thread_id)
    quoted = {line.quoted["sku"]: line.quoted["unit_price_minor"] for line in order.total.lines if not line.is_deposit}
    if prices := {sku: price for sku, price in request.prices.items() if price != quoted.get(sku)}:
        with debt_controls.checking_debt(mailbox.tx, mailbox.context, thread_id):
            send_amendment(mailbox, thread_id, OrderChanges(prices=prices))
    if request.separate_lines:
        with debt_controls.checking_debt(mailbox.tx, mailbox.context, thread_id):
            separate_lines(mailbox, thread_id, request.separate_lines)


def _load_withdrawn_proposal(tx: Transaction, name: str) -> tuple[OrderState, OrderEvent]:
    """Return a sale and its latest change. Raises InvalidInputError unless that was proposed and then dropped."""
    order = operations.load_order(tx, operations.find_order(tx, name, OrderSide.SELLER).thread_id)
    kinds = (OrderEventKind.AMEND, OrderEventKind.REJECT_AMENDMENT)
    changes = [event for event in order.history if event.kind in kinds and event.reason is None]
    if [event.kind for event in changes[-2:]] != list(kinds):
        raise InvalidInputError("This order has changed. Check its current status.")
    return order, changes[-2]


def _keep_proposed_prices(mailbox: MessageBox, thread_id: bytes, original_name: str) -> None:
    """Discount each product to what the withdrawn change would have added to the original order."""
    original, proposal = _load_withdrawn_proposal(mailbox.tx, original_name)
    with sending.checking_event():
        proposed = preview_amendment(original, proposal.body)
    order = operations.load_order(mailbox.tx, thread_id)
    before = _sum_goods(original)
    after = _sum_goods(proposed)
    for sku, quantity in _sum_goods(order).items():
        added = after.get(sku, 0) - before.get(sku, 0)
        if added <= 0:
            continue
        agreed_minor = max(0, get_goods_minor(proposed, sku) - get_goods_minor(original, sku))
        excess_per_unit = Fraction(get_goods_minor(order, sku)) / quantity - agreed_minor / added
        discount_minor = round(excess_per_unit * min(quantity, added))
        if discount_minor > 0:
            send_amendment(mailbox, thread_id, OrderChanges(discount_minor=discount_minor, discount_sku=sku))


def _sum_goods(order: OrderState) -> dict[str, Fraction]:
    """Return the billed quantity of each SKU, without deposits."""
    quantities = sum_by_sku((line.quoted["sku"], line.quantity) for line in order.total.lines if not line.is_deposit)
    return {sku: Fraction(quantity) for sku, quantity in quantities.items() if quantity}


def _build_credit_error() -> InvalidInputError:
    return InvalidInputError(
        "This customer has too little credit left. Have them pay before they get the goods, or change their terms."
    ).for_field("account")


def _request_quote(
    tx: Transaction, context: NodeContext, request: CreateOrder, repeatable: checkout.RepeatableCheckout
) -> bytes:
    """Have this node quote an order to itself, and return the order's ID."""
    access_token = repeatable.access_token
    customer = customers.default_to_own_country(tx, context, request.customer)
    fields = {"entered_by_seller": True, "language": context.config.language}
    if request.account:
        company = get_accounts(tx).find_company(context, request.account)
        _check_account_email(company, request.customer.email)
        fields["trade_account"] = company.customer_id
        customer = msgspec.to_builtins(company.details) | customer
        if request.shipping_method and "billing_address" in customer:
            customer.setdefault("shipping_address", customer["billing_address"])
    if number := " ".join(request.purchase_order_number.split()):
        fields["purchase_order_number"] = number
    if request.is_taxable:
        fields["taxable"] = True
    if request.certificate.strip():
        if request.is_taxable:
            raise InvalidInputError("Either enter a certificate or charge tax.").for_field("certificate")
        fields["exemption"] = _build_exemption(load_taxing_terms(tx, context), request)
    draft = replace(_build_draft(tx, context, request), thread_subject=repeatable.thread_subject)
    checkout.check_out(tx, context, access_token, [draft], customer, fields)
    return checkout.list_checkout_orders(tx, context, access_token)[0].thread_id


def _check_account_email(company: CompanyCustomer, email: str) -> None:
    """Raise InvalidInputError for another address than the account's, which must get its invoices and their links."""
    if email and email.strip().lower() != company.details.email.lower():
        raise InvalidInputError(
            "Email about this order goes to the address of its trade account. Leave this empty, or have the "
            "customer's details corrected."
        ).for_field("email")


def _check_stock(tx: Transaction, context: NodeContext, request: CreateOrder) -> None:
    """Raise InvalidInputError if the stock is short, unless the request corrects it or is a back order.

    This is the order's only stock check. It is accepted in the same transaction, and what is missing becomes a deficit.
    """
    if request.is_backorder and (request.correct_stock or request.is_handed_over):
        raise InvalidInputError("Goods on back order cannot already be here. Select only one of the two.")
    terms = SellerTerms(tx, context, context.member_id)
    corrections = []
    quantities = sum_by_sku((item.sku, decode_decimal(validate_item_quantity(item.quantity))) for item in request.items)
    for sku, quantity in quantities.items():
        if terms.get_listing(sku) is None:  # The quote names it as unknown.
            continue
        available = reservations.get_available_quantity(tx, context, terms, sku, b"")
        if available is None or quantity <= available:
            continue
        # What is owed can be recorded only for a product that is counted.
        stock_milli = load_quantity(tx, context, sku)
        if stock_milli is not None and request.is_backorder:
            continue
        if request.is_handed_over:
            if stock_milli is None:  # It is only switched off online.
                continue
            # The customer at the counter comes before any quote, and with a correction also before a waiting order.
            held_milli = 0 if request.correct_stock else reservations.get_held_milli(tx, sku)
            available = decode_decimal(Decimal(max(0, stock_milli - held_milli)) / 1_000)
            if quantity <= available:
                continue
        unpacked_milli = reservations.sum_unpacked_milli(tx, [sku])[sku]
        # Otherwise, a correction does not free the goods that others have reserved.
        if request.correct_stock and stock_milli is not None and stock_milli == available * 1_000:
            # Goods of unpacked orders are still on the shelf. Selling them makes those orders short, and finds nothing.
            shelf_milli = stock_milli - load_deficit(tx, sku, stock_milli) + unpacked_milli
            if (found_milli := int(quantity * 1_000) - shelf_milli) > 0:
                corrections.append(StockChange(sku, delta_milli=found_milli))
            continue
        if unpacked_milli:
            raise InvalidInputError(
                "{name}: {available} available, and {number} more sold in orders that are not packed yet.",
                name=sku,
                available=available,
                number=decode_decimal(Decimal(unpacked_milli) / 1_000),
            )
        reason = descriptions.get_unavailable_label(LIMITED_STOCK if available else SOLD_OUT)
        raise InvalidInputError("{name}: {reason}", name=sku, reason=reason)
    if corrections:  # Accepting the order publishes them.
        queue_changes(tx, context, ChangeStock(corrections), is_correction=True)


def _build_exemption(terms: SellerTerms, request: CreateOrder) -> list[str]:
    """Return the request's `exemption` field, for where the goods go. Raises InvalidInputError."""
    place = terms.tax_origin
    # Elsewhere, taking a customer's certificate is part of a cashier's job.
    if has_eu_rules(place.country) and not is_permitted(Permission.CUSTOMER_PRICES_WRITE):
        raise debt_controls.DebtControlError(
            Message(
                "Only an owner or a manager can sell without tax. An API token needs the scope customer_prices:write."
            )
        )
    is_pickup = is_pickup_name(terms, request.shipping_method or PICKUP_METHOD_NAME)
    if (address := request.customer.shipping_address) and not is_pickup:
        place = find_origin({"country": place.country, **msgspec.to_builtins(address)})
    entered = TaxExemption(
        format_place(place.country, place.region), request.exempt_tax, request.certificate, FOREVER_MS
    )
    try:
        exemption = parse_exemption(terms.tax_table, entered)
    except InvalidInputError as error:
        raise error.for_field("exempt_tax" if error.field == "tax" else "certificate") from None
    return [exemption.place, exemption.tax, exemption.certificate]


def _build_draft(tx: Transaction, context: NodeContext, request: CreateOrder) -> checkout.SellerOrderDraft:
    if not request.items:
        raise InvalidInputError("Select at least one item.")
    terms = SellerTerms(tx, context, context.member_id)
    code = normalize_code(request.discount_code)
    for item in request.items:
        if (listing := terms.get_listing(item.sku)) is None:
            raise InvalidInputError("You have no product with the SKU '{sku}'.", sku=truncate_input(item.sku))
        if "price_minor" not in listing:
            raise InvalidInputError("'{title}' has no price. Give the product one first.", title=listing["title"])
    if (own := codes.load_code(tx, code)) is None and code:
        raise InvalidInputError("There is no discount named '{name}'.", name=truncate_input(code)).for_field(
            "discount_code"
        )
    method = request.shipping_method or PICKUP_METHOD_NAME
    day = parse_delivery_date(context, request.delivery_date) or find_default_day(tx, terms, method)
    return checkout.SellerOrderDraft(
        context.member_id,
        tuple((item.sku, validate_item_quantity(item.quantity)) for item in request.items),
        buyer_automation.PriceLimit(-1, "", method),
        # Goods that the customer already has must not take a place on a delivery day.
        delivery_date="" if request.is_handed_over else day,
        note=request.note,
        discount_key=own.key if own else b"",
    )


def _place_order(mailbox: MessageBox, thread_id: bytes, request: CreateOrder) -> None:
    """Order the quote that this node has just given itself. Raises InvalidInputError if it is not what was entered."""
    order = operations.load_order(mailbox.tx, thread_id)
    index = _check_quote(mailbox, order, request)
    quote = order.quote or {}
    default = ""
    if not request.is_paid and any(method.get("on_account") for method in quote.get("payment_methods", ())):
        default = ON_ACCOUNT
    elif quote["shipping_methods"][index]["kind"] == events.ShippingKind.PICKUP:
        default = events.PaymentKind.PICKUP
    payment = choose_payment_method(quote, {"shipping_method": index}, request.payment_method or default)
    buyer_automation.place_order(mailbox, thread_id, order, index, payment)


def _check_quote(mailbox: MessageBox, order: OrderState, request: CreateOrder) -> int:
    """Return the index of the chosen shipping method. Raises InvalidInputError if the quote differs from the entry."""
    if (quote := order.quote) is None:
        raise InvalidInputError("{reason}", reason=descriptions.get_event_text(order.history[-1]))
    for sku, reason in quote.get("unavailable", ()):
        line = next((line for line in quote["lines"] if line["sku"] == sku), None)
        if line and reason == QUANTITY_STEP:
            raise InvalidInputError("'{title}' is sold in whole units.", title=line["title"])
        raise InvalidInputError("{name}: {reason}", name=sku, reason=descriptions.get_unavailable_label(reason))
    if (key := (order.request or {}).get("discount_key")) and "discount_code" not in quote:
        terms = SellerTerms(mailbox.tx, mailbox.context, mailbox.context.member_id)
        codes.apply_code(terms, key, quote["lines"], order.currency)  # raises the reason
    index = buyer_automation.find_shipping_method(
        order, request.shipping_method, can_ship=bool(request.shipping_method)
    )
    if index is None:
        raise InvalidInputError(
            "'{name}' is not an available shipping method: {choices}.",
            name=truncate_input(request.shipping_method),
            choices=", ".join(method["name"] for method in quote["shipping_methods"]),
        ).for_field("shipping_method")
    return index


def correct_customer(tx: Transaction, context: NodeContext, request: CorrectCustomer) -> OrderView:
    """Replace some of a sale's customer details. Raises InvalidInputError."""
    mailbox = MessageBox(tx, context)
    thread_id = operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    order = operations.load_order(tx, thread_id)
    if request.customer.vat_id or request.customer.peppol:
        raise InvalidInputError("Enter a VAT ID or Peppol ID with the billing details of the invoice.")
    before = loading.load_customer_details(tx, order)
    kept = msgspec.structs.replace(before, **{name: getattr(CustomerDetails(), name) for name in request.remove})
    after = customers.correct_details(kept, request.customer)
    account_id = loading.get_customer_id(context, order) if is_entered_by_seller(order) else None
    if account_id and after.email != before.email:
        _check_account_email(get_accounts(tx).find_company(context, account_id.hex()), after.email)
    elif before.email not in ("", after.email):
        _check_can_replace_email(order)
    _check_destination(SellerTerms(tx, context, context.member_id), order, before, after)
    has_moved = after.shipping_address != before.shipping_address
    if has_moved and customers.is_within_radius(tx, context, order, after.shipping_address) is False:
        raise InvalidInputError("This address is outside the delivery radius.")
    if changed := [name for name in loading.CORRECTABLE_FIELDS if getattr(before, name) != getattr(after, name)]:
        private = select_fields(msgspec.to_builtins(after), *changed)
        if removed := [name for name in changed if name not in private]:
            private["removed"] = removed
        with sending.checking_event():
            events.validate_private_fields(private)
            get_next_status(OrderSide.SELLER, OrderEventKind.CORRECT_CUSTOMER, order.status)
            sending.send_event(
                mailbox, order, OrderSide.SELLER, {"event": OrderEventKind.CORRECT_CUSTOMER.value}, private
            )
    if "email" in changed and (checkout_id := loading.find_own_checkout(tx, context, order)):
        notifications.redirect_emails(tx, context, checkout_id, after.email)
    elif "email" in changed:
        notifications.confirm_to_corrected_address(tx, context, operations.load_order(tx, thread_id))
    return operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def _check_can_replace_email(order: OrderState) -> None:
    """Protect a buyer who has paid or knows how to: the new address gets the order's link, and the old one loses it."""
    is_unpaid_staff_order = is_entered_by_seller(order) and not (order.payments or order.receipt_minor)
    if not is_unpaid_staff_order and not is_permitted(Permission.PAYMENTS_WRITE):
        raise InvalidInputError("Only a manager can replace this order's email address.").for_field("email")


def honor_price(tx: Transaction, context: NodeContext, request: HonorPrice) -> OrderView:
    """Quote a stalled order again with a discount, so that the guest's site orders it. Raises NodeError."""
    mailbox = MessageBox(tx, context)
    thread_id = operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    seller_automation.require_recovered(mailbox, thread_id)
    order = operations.load_order(tx, thread_id)
    agreed = stalled_orders.find_agreed_total(order)
    if agreed is None or agreed.total_minor != parse_price_input(request.total, order.currency, "total"):
        raise InvalidInputError("The customer is not waiting for this total. Look at the order again.")
    previous = order.quote or {}
    lines = _discount_to(compute_quote_total(previous, agreed.method_index), agreed.total_minor)
    seller_automation.send_quote(mailbox, thread_id, order, {"lines": lines})
    quote = operations.load_order(tx, thread_id).quote or {}  # still the old one if nothing can be supplied
    is_same = quote["shipping_methods"] == previous["shipping_methods"] and not quote.get("unavailable")
    if not is_same or compute_quote_total(quote, agreed.method_index).total_minor > agreed.total_minor:
        raise InvalidInputError("Your stock or shipping no longer allows this total. Contact the customer.")
    return operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def _discount_to(total: OrderTotal, target_minor: int) -> list[QuoteLine]:
    """Return the lines with a discount that lowers the total to the target, as far as the goods' price allows."""
    weights = [0 if line.is_deposit else line.gross_minor - line.allowance_minor for line in total.lines]
    discount_minor = min(total.total_minor - target_minor, sum(weights))
    parts = allocate_by_weight(discount_minor, weights) if discount_minor else weights
    return [
        replace_price(line.quoted, discount_line(line, part_minor, is_before_tax=False)) if part_minor else line.quoted
        for line, part_minor in zip(total.lines, parts, strict=True)
    ]


def close_order(tx: Transaction, context: NodeContext, request: CloseOrder) -> OrderView:
    """Write off an unpaid sale or, if the goods are still here, end it as expired. Raises InvalidInputError."""
    mailbox = MessageBox(tx, context)
    thread_id = operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    order = operations.load_order(tx, thread_id)
    if has_buyer_goods(order) and request.only_before_handover:
        raise InvalidInputError("These goods have been handed over. Ask a manager to close the order.")
    if have_goods_left(order) and not request.not_collected:
        return write_off_order(tx, context, WriteOffOrder(request.order))
    if order.number and order.total.total_minor and order.paid_minor > order.refunded_minor:
        raise InvalidInputError(
            "This order has a payment. Cancel its items, or receive packed ones as a return, and then refund it."
        )
    if not order.number or not order.total.total_minor:
        raise InvalidInputError("Only an open order on which nothing has been paid can be closed this way.")
    if not request.not_collected and any(row.status is events.ShipmentStatus.READY for row in order.shipments):
        raise InvalidInputError(
            "These goods are ready for pickup. Close the order as not collected, or record the handover first."
        )
    text = automatic_texts.NOT_COLLECTED if request.not_collected else automatic_texts.NOT_PAID
    for body in expiry.build_expiry_events(order, text):
        fields = {name: value for name, value in body.items() if name != "event"}
        if request.no_restock:
            fields["restock"] = False
        operations.send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind(body["event"]), fields)
    return operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def write_off_order(tx: Transaction, context: NodeContext, request: WriteOffOrder) -> OrderView:
    """Cancel what has not shipped, and write off what is owed for the rest. Raises InvalidInputError."""
    mailbox = MessageBox(tx, context)
    thread_id = operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    if request.undo:
        return _undo_write_off(mailbox, thread_id)
    order = operations.load_order(tx, thread_id)
    if order.is_centrally_billed:
        raise InvalidInputError("This order is settled through the co-op's monthly statement. Ask the treasurer.")
    if order.balance_due_minor <= 0 or not have_goods_left(order):
        raise InvalidInputError("Nothing is owed for delivered goods on this order.")
    now_ms = mailbox.context.env.now_ms()
    day = parse_past_day(request.date, to_date(now_ms, mailbox.context.config.zone), "date")
    if request.date or not write_offs.is_written_off(mailbox.tx, thread_id, order):
        write_offs.save_write_off(mailbox.tx, thread_id, write_offs.WriteOff(day, now_ms))
    if any(line.unfulfilled for line in order.lines):
        operations.send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.CANCEL, {})
    mailbox.dispatch(events.ORDER_MESSAGE_KIND, thread_id)
    return operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def _undo_write_off(mailbox: MessageBox, thread_id: bytes) -> OrderView:
    if write_off := write_offs.find_write_off(mailbox.tx, thread_id):
        write_offs.save_write_off(mailbox.tx, thread_id, write_off._replace(undone_ms=mailbox.context.env.now_ms()))
        mailbox.dispatch(events.ORDER_MESSAGE_KIND, thread_id)
    return operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def _check_destination(terms: SellerTerms, order: OrderState, before: CustomerDetails, after: CustomerDetails) -> None:
    """Raise InvalidInputError if the order's tax or shipping method does not suit a new shipping address."""
    old = before.shipping_address
    new = after.shipping_address
    if old is None or new is None or old == new:
        return
    taxed_by = ["country", *terms.tax_table.list_required_fields(old.country)]
    is_elsewhere = get_vat_territory(new.country, old.postcode) != get_vat_territory(new.country, new.postcode)
    is_elsewhere |= is_outside_vat_area(new.country, old.postcode) != is_outside_vat_area(new.country, new.postcode)
    if is_elsewhere or any(getattr(old, name) not in ("", getattr(new, name)) for name in taxed_by):
        raise InvalidInputError(
            "The tax or the shipping rate may differ at this address. Cancel the order and enter a new one."
        )
    customers.check_destination(terms, new, (order.shipping_method or {}).get("name", ""))


def list_customers(tx: Transaction, context: NodeContext, request: ListCustomers) -> CustomerPage:
    """Return one page of this member's customers, as far as their data has not been erased."""
    rows, total = tx.table(OrderTable).list_customers(request.q.strip(), request.limit, request.offset)
    catalog = CatalogReader(tx, context)
    summaries = []
    for row in rows:
        is_member = bool(re.fullmatch("[0-9a-f]{40}", row.contact))
        name = catalog.get_member_name(bytes.fromhex(row.contact)) if is_member else row.name
        amount = PriceSchema.from_minor(row.total_minor, row.currency)
        summaries.append(CustomerSummary(row.contact, name, is_member, row.order_count, amount, row.last_order_ms))
    return CustomerPage(total, summaries)


OPERATIONS = (
    mutation(CreateOrder, create_order),
    mutation(PreviewOrder, preview_order),
    mutation(CorrectCustomer, correct_customer),
    mutation(HonorPrice, honor_price),
    mutation(CloseOrder, close_order),
    mutation(WriteOffOrder, write_off_order),
    query(ListCustomers, list_customers),
)
