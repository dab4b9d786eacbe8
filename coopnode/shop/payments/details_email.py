"""Email the payment details from the seller's node to a buyer who ordered on another member's site.

That site renders the buyer's pages, QR codes and invoices, and could put its own account there. The address is only
the site's word, so the email contains nothing that the buyer or the site wrote.
"""

from __future__ import annotations

import hashlib

from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.common.money import format_money
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.buyers.guests import emails
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.invoices.bank_accounts import identify_account
from coopnode.shop.orders import loading
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import views
from coopnode.shop.payments.schemas import OrderPaymentSchema


def queue_details(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> None:
    """Queue the email if a sale's quote promises it, once for each account or payment page and reference."""
    if not (order.quote or {}).get("emails_payment_details"):
        return
    site = get_party_member_id(order.buyer)
    payment = views.build_payment_view(order, context.env.now_ms())
    if not views.has_payee_details(payment) or not (address := loading.load_customer_details(tx, order).email):
        return
    # The orders on a collective invoice share a reference, so each of their buyers gets one email.
    account = payment.account and identify_account(payment.account)
    details = f"{site.hex()} {address} {account} {payment.url} {payment.reference}"
    if not tx.table(OrderTable).add_payment_email(hashlib.sha256(details.encode()).digest(), thread_id):
        return
    locale = i18n.parse_locale((order.request or {}).get("language", ""), context.config.language)
    with i18n.use_locale(locale), i18n.use_country(get_shop_country(tx, context)):
        language = i18n.get_locale()
        name = CatalogReader(tx, context).get_member_name(context.member_id)
        texts = _("Payment details from {name}", name=name), _write_text(order, payment, name)
    email = emails.QueuedEmail(address, language, *texts, purpose=EmailPurpose.PAYMENT, sender=site.hex())
    emails.queue_email(tx, context, email, thread_id=thread_id)


def _write_text(order: OrderState, payment: OrderPaymentSchema, seller_name: str) -> str:
    lines = []
    if payment.amount_due and not any("collective" in invoice.body for invoice in order.invoices):
        lines.append(order.number and _("Order {number}", number=order.number))
        lines.append(_("Amount due: {price}", price=format_money(payment.amount_due.minor, order.currency)))
    lines.append(payment.url and _("{label}: {value}", label=_("Pay online"), value=payment.url))
    lines.append(views.get_check_instructions(payment))
    paragraphs = (
        _(
            "An order with this email address was placed with {name} through another member's site. These payment "
            "details come directly from the shop.",
            name=seller_name,
        ),
        "\n".join(filter(None, (*lines, *views.describe_transfer(payment)))),
        _("If a page, QR code, invoice or email shows other details, do not pay, and contact the shop."),
        views.describe_payee_check(payment),
    )
    return "\n\n".join(paragraphs)
