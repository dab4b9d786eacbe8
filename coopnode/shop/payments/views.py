"""Build the views of an order's payment for the pages, API and CLI."""

from __future__ import annotations

from itertools import takewhile

from msgspec.structs import asdict, replace

from coopnode.common.i18n import _, ngettext
from coopnode.common.money import format_money
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.storage import Transaction
from coopnode.protocol.orders import collecting, payments
from coopnode.protocol.orders.bodies import PayeeAccount, QuotedPayment
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import bank_details, signed_accounts
from coopnode.shop.invoices.bank_accounts import AccountNumbers, list_account_rows
from coopnode.shop.orders.automatic_texts import PAYMENT_DETAILS_REVOKED, PAYMENT_DETAILS_WITHHELD, translate_text
from coopnode.shop.payments import joint, schemas, status
from coopnode.shop.payments.methods import is_secure_url
from coopnode.shop.payments.references import derive_payment_reference

LINK_DELAY_MS = 30_000
"""How long the buyer waits for a payment link before being told that something is wrong."""


def build_payment_view(order: OrderState, now_ms: int, postponed_minor: int = 0) -> schemas.OrderPaymentSchema:
    """Return an order's payment status with instructions for paying the rest, except for *postponed_minor*."""
    due_minor = 0 if status.is_too_early_to_pay(order) else status.get_amount_due_minor(order)
    amount_minor = max(0, due_minor - postponed_minor)
    due_ms = status.get_due_ms(order)
    method = order.payment_method or {}
    account = get_payee_account(order)
    link_status, url = _get_link(order, order.balance_due_minor - postponed_minor, now_ms)
    is_early = status.is_awaiting_handover(order) and not status.is_joint_payment(order)
    if is_early or not any(_names_account(event) for event in _list_since_revocation(order)):
        account = None
    if method and not _is_in_force(order, OrderEventKind.QUOTE):
        method = {**method, "text": ""}
    return schemas.OrderPaymentSchema(
        status=status.mark_overdue(status.get_payment_status(order), due_ms, now_ms),
        method=build_payment_option(method) if method else None,
        due_ms=due_ms,
        amount_due=PriceSchema.from_minor(amount_minor, order.currency) if amount_minor else None,
        awaits_tax=status.is_held_for_tax(order),
        awaits_stock=status.is_held_for_stock(order) or 0 < due_minor <= postponed_minor,
        reference=get_payment_reference(order),
        is_collected=order.is_collected,
        shared_invoice=shared.number if (shared := status.find_shared_invoice(order)) else "",
        account=_build_account(account) if account and amount_minor else None,
        url=url if amount_minor and is_secure_url(url) else "",
        link_status=link_status if amount_minor else "",
        is_test=status.is_in_test_mode(order),
        is_emailed_by_seller=bool((order.quote or {}).get("emails_payment_details"))
        if status.is_through_other_site(order)
        else None,
        transactions=list_transactions(order),
        other_currencies=tuple(
            PriceSchema.from_minor(minor, currency) for currency, minor in order.foreign_balances.items()
        ),
    )


def build_joint_payment_view(
    tx: Transaction, payment: OrderState, collector_name: str, now_ms: int
) -> schemas.JointPaymentSchema:
    """Return a joint payment with instructions for paying the rest."""
    view = build_payment_view(payment, now_ms, joint.get_postponed_minor(tx, payment))
    due_ms = joint.get_due_ms(tx, payment)
    pending_minor = joint.get_pending_refund_minor(tx, payment)
    if 0 < payment.balance_due_minor <= pending_minor and not joint.has_unpaid_order(tx, payment):
        # The collector has paid a refund before its seller approved it. The buyer owes nothing.
        view = replace(view, status="paid", amount_due=None, account=None, url="", link_status="")
    return schemas.JointPaymentSchema(
        id=payment.history[0].message.thread_id.hex(),
        member_name=collector_name,
        orders=tuple(line.quoted["sku"] for line in payment.lines if line.quoted["unit_price_minor"]),
        paid=PriceSchema.from_minor(payment.paid_minor - payment.refunded_minor, payment.currency),
        reported_paid=PriceSchema.from_minor(
            max(0, payment.reported_paid_minor - payment.refunded_minor), payment.currency
        ),
        balance_due=PriceSchema.from_minor(payment.balance_due_minor, payment.currency),
        pending_refund=PriceSchema.from_minor(pending_minor, payment.currency),
        payment=replace(view, due_ms=due_ms, status=status.mark_overdue(view.status, due_ms, now_ms)),
    )


def get_payment_reference(order: OrderState) -> str:
    """Return what the buyer quotes when paying an order; "" if it has no reference."""
    if order.is_collected and (payment_id := status.get_joint_payment_id(order)):
        return derive_payment_reference(payment_id)
    return _get_invoiced_account(order).get("reference") or (order.quote or {}).get("payment_reference", "")


def get_payee_account(order: OrderState) -> PayeeAccount | None:
    """Return the bank account that the buyer is asked to pay into: the latest invoice's, or else the quote's."""
    if order.is_collected:
        return None
    is_transfer = status.get_payment_kind(order) is PaymentKind.TRANSFER or status.is_joint_payment(order)
    quoted = signed_accounts.read_account(order.payment_method or {}) if is_transfer else None
    return _get_invoiced_account(order) or quoted or None


def get_account_in_text(order: OrderState) -> PayeeAccount | None:
    """Return the national account that a buyer on release 0.3 reads in the method's text, even before an invoice."""
    account = signed_accounts.read_account(order.payment_method or {})
    is_shown = "account_number" in account and status.get_amount_due_minor(order)
    return account if is_shown and _is_in_force(order, OrderEventKind.QUOTE) else None


def _get_invoiced_account(order: OrderState) -> PayeeAccount:
    accounts = (signed_accounts.read_account(invoice.body) for invoice in reversed(order.invoices))
    return next(filter(None, accounts), PayeeAccount())


def build_payment_option(method: QuotedPayment) -> schemas.PaymentOptionSchema:
    """Return the view of a quoted payment method."""
    return schemas.PaymentOptionSchema(
        name=method["name"],
        kind=status.get_method_kind(method),
        due_days=method.get("due_days"),
        text=translate_text(signed_accounts.remove_fallback(method).get("text", "")),
        shipping_methods=status.list_door_deliveries(method),
    )


def list_transactions(order: OrderState) -> tuple[schemas.TransactionSchema, ...]:
    """Return an order's confirmed payments and refunds, oldest first."""
    messages = (
        event.message for event in status.iter_events(order, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
    )
    return tuple(
        schemas.TransactionSchema(
            amount=PriceSchema.from_minor(payment.amount_minor, payment.currency),
            paid_ms=message.body.get("paid_ms", message.sent_at_ms),
            method=message.body.get("method", ""),
            payment_id=payment.payment_id,
        )
        for payment, message in zip(order.payments, messages, strict=True)
    )


def list_signed_accounts(order: OrderState) -> list[schemas.BankAccountSchema]:
    """Return every bank account that the seller has signed in the current quote or in an invoice."""
    bodies = (*(order.quote or {}).get("payment_methods", ()), *(invoice.body for invoice in order.invoices))
    return list(
        dict.fromkeys(_build_account(account) for account in map(signed_accounts.read_account, bodies) if account)
    )


def list_signed_urls(order: OrderState) -> list[str]:
    """Return the payment pages that the seller has signed: those in the quote, and the latest payment link."""
    quoted = [method["url"] for method in (order.quote or {}).get("payment_methods", ()) if "url" in method]
    return quoted + [link.url for link in status.list_payment_links(order)[-1:]]


def _build_account(account: PayeeAccount) -> schemas.BankAccountSchema:
    return schemas.BankAccountSchema(name=account["name"], **asdict(AccountNumbers.of(account)))


def _list_since_revocation(order: OrderState) -> list[OrderEvent]:
    """Return the seller's events since they last revoked their payment details, or all of them; latest first."""
    events = (event for event in reversed(order.history) if event.side is OrderSide.SELLER and event.reason is None)
    return list(takewhile(lambda event: event.body.get("text") != PAYMENT_DETAILS_REVOKED, events))


def _is_in_force(order: OrderState, kind: OrderEventKind) -> bool:
    """Return whether the seller has sent an event of this kind whose payment details are not revoked."""
    return any(event.kind is kind for event in _list_since_revocation(order))


def _names_account(event: OrderEvent) -> bool:
    if event.kind is OrderEventKind.INVOICE:
        return bool(signed_accounts.read_account(event.body))
    return event.kind is OrderEventKind.QUOTE


def _get_link(order: OrderState, amount_minor: int, now_ms: int) -> tuple[schemas.PaymentLinkStatus, str]:
    if status.get_payment_kind(order) is not PaymentKind.STRIPE:
        url = (order.payment_method or {}).get("url", "")
        return "", (url if _is_in_force(order, OrderEventKind.QUOTE) else "")
    request = status.get_link_request(order)
    if request is not None:
        return "delayed" if now_ms - request.message.sent_at_ms > LINK_DELAY_MS else "preparing", ""
    for link in status.list_payment_links(order)[-1:]:
        is_used = payments.has_payment(order, link.payment_id) or status.has_test_payment(order)
        is_current = link.amount_minor == amount_minor and not is_used
        if is_current and now_ms < link.until_ms and _is_in_force(order, OrderEventKind.PAYMENT_LINK):
            return "ready", link.url
    return "expired", ""


def get_check_instructions(payment: schemas.OrderPaymentSchema) -> str:
    """Return where to send a check; "" unless one is due."""
    method = payment.method
    if method is None or method.kind != status.CHECK or not payment.amount_due:
        return ""
    return "" if method.text == translate_text(PAYMENT_DETAILS_WITHHELD) else method.text


def has_payee_details(payment: schemas.OrderPaymentSchema) -> bool:
    """Return whether the buyer is told where to send money."""
    return bool(payment.account or payment.url or get_check_instructions(payment))


# Labels


def describe_amount_due(payment: schemas.OrderPaymentSchema) -> str:
    """Return what to pay for an order, without making a share look like its invoice's total."""
    assert payment.amount_due is not None
    price = format_money(payment.amount_due.minor, payment.amount_due.currency)
    if payment.shared_invoice:
        return _("This order's share of invoice {number}: {price}", number=payment.shared_invoice, price=price)
    return _("Amount due: {price}", price=price)


def describe_transfer(payment: schemas.OrderPaymentSchema) -> list[str]:
    """Return the lines of an email that give the account and the reference."""
    rows = {}
    if (account := payment.account) is not None:
        rows = {_("Pay to"): account.name, **dict(list_account_rows(account))}
    rows[_("Payment reference")] = bank_details.format_payment_reference(payment.reference, account)
    lines = [_("{label}: {value}", label=label, value=value) for label, value in rows.items() if value]
    if account and payment.method and payment.method.kind in (PaymentKind.PICKUP, status.DOOR):
        lines.append(_("If you pay in person, do not also transfer this amount."))
    return lines


def describe_payee_check(payment: schemas.OrderPaymentSchema) -> str:
    """Return how the buyer's bank (Verification of Payee) or the payment provider shows who gets the money."""
    if get_check_instructions(payment) or (payment.account and not payment.account.iban):
        return _("Make sure that the payee is the shop.")
    if payment.account is None:
        return _("Make sure that the payment page names the shop.")
    return _(
        "Make sure that the payee is the shop, also after scanning a QR code. Do not pay if your bank's payee name "
        "check reports that the name and the IBAN do not match."
    )


def describe_verification(payment: schemas.OrderPaymentSchema, buyer_email: str) -> str:
    """Return how to check payment details that this site shows for another member; "" if there are none."""
    if payment.is_emailed_by_seller is None or not has_payee_details(payment):
        return ""
    if not payment.is_emailed_by_seller:
        source = _(
            "This shop sends no email itself, so you get these payment details only through this site. If in doubt, "
            "ask the shop directly."
        )
    elif not buyer_email:
        source = _(
            "You gave no email address, so the shop cannot send you these payment details itself. If in doubt, ask "
            "the shop directly."
        )
    else:
        source = _(
            "The shop also emails you these payment details itself. Pay only if they match. If no email arrives, ask "
            "the shop directly."
        )
    return f"{source} {describe_payee_check(payment)}"


def describe_collecting(order: OrderState, seller: str, collector: str) -> str:
    """Return what a verified order proves about a joint payment, given its members' names; "" if nothing."""
    if status.is_joint_payment(order):
        return _("This is a joint payment, which {name} collects for the shops that it lists.", name=collector)
    if not order.is_collected:
        return ""
    if not order.number:
        return _("{name} may collect the payment only if {seller} accepts this order.", name=collector, seller=seller)
    return _(
        "{seller} has licensed {name} to collect the payment {reference}, and receipts show {price} as paid for this "
        "order.",
        seller=seller,
        name=collector,
        reference=get_payment_reference(order),
        price=format_money(order.collected_minor, order.currency),
    )


def get_kind_label(kind: str) -> str:
    """Return the buyer's name for a kind of payment method; other text is returned as it is."""
    labels: dict[str, str] = {
        PaymentKind.PICKUP: _("Pay at pickup"),
        PaymentKind.INVOICE: _("Invoice"),
        PaymentKind.TRANSFER: _("Bank transfer in advance"),
        PaymentKind.LINK: _("Payment link"),
        PaymentKind.STRIPE: _("Card or wallet"),
        status.DOOR: _("Pay at the door"),
        status.CHECK: _("Pay by check"),
        "card": _("Card terminal"),
        status.ON_ACCOUNT: _("On account"),
        status.PREPAID_CREDIT: _("Prepaid credit"),
        collecting.VIA_COLLECTOR: _("Collected by another member"),
        collecting.VIA_JOINT_PAYMENT: _("Joint payment"),
    }
    return labels.get(kind, kind)


def get_method_label(method: str) -> str:
    """Return the name of a way in which money has moved."""
    labels = {
        "cash": _("Cash"),
        "check": _("Paper check"),
        "transfer": _("Bank transfer"),
        status.OFFSET: _("Offset against another order"),
    }
    return labels.get(method) or get_kind_label(method)


def get_used_method(payment: schemas.OrderPaymentSchema, stated: str = "") -> str:
    """Return the method under which the books have a transaction of this payment that states *stated*."""
    return status.resolve_method(stated, payment.method.kind if payment.method else "")


def describe_refund_route(payment: schemas.OrderPaymentSchema, method: str = "") -> str:
    """Tell a buyer how money comes back: by *method* if the seller has named one, or else as it was paid."""
    paid_with = (row.method for row in reversed(payment.transactions) if row.amount.minor > 0 and row.method)
    chosen = payment.method.kind if payment.method else ""
    match method or next(paid_with, chosen):
        case PaymentKind.STRIPE:
            return _("The money goes back to your card or wallet, which can take up to 10 business days.")
        case PaymentKind.TRANSFER | PaymentKind.INVOICE:
            return _("The money comes by bank transfer, which can take a few days.")
        case PaymentKind.PICKUP | status.DOOR | "cash":
            return _("The money is paid back in person.")
        case collecting.VIA_COLLECTOR | collecting.VIA_JOINT_PAYMENT:
            return _("The shop that you paid refunds the money, or deducts it from what you still owe for this cart.")
        case status.ON_ACCOUNT | status.PREPAID_CREDIT:
            return _("The money is credited to your account with the shop.")
        case status.OFFSET:
            return _("It was offset against what you owed for another order.")
    if method:
        return _("Refunded by: {method}", method=get_method_label(method))
    return _("The money comes back the way you paid.")


def describe_payment_method(name: str, kind: str, due_days: int | None) -> str:
    """Return a method's name with its kind and terms, such as "Invoice, due in 14 days"."""
    if name.startswith(status.JOINT_PREFIX):
        return _("Joint payment")
    label = get_kind_label(name) if name in (kind, status.ON_ACCOUNT) else f"{name} ({get_kind_label(kind)})"
    if not due_days or kind in (PaymentKind.PICKUP, status.DOOR):
        return label
    return f"{label}, " + ngettext("due in {number} day", "due in {number} days", due_days)


def get_payment_status_label(name: str) -> str:
    """Return the label of a payment status; "" if there is nothing to pay."""
    labels = {
        "unpaid": _("unpaid"),
        "partly_paid": _("partly paid"),
        "overdue": _("overdue"),
        "paid": _("paid"),
        "refund_due": _("refund due"),
        "refunded": _("refunded"),
        "written_off": _("written off"),
    }
    return labels.get(name, "")
