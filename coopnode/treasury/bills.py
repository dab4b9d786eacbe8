"""Present a monthly statement or a month's commissions in the layout of an invoice."""

from __future__ import annotations

from functools import partial

from coopnode.catalog.queries import CatalogReader
from coopnode.common.i18n import _, format_date
from coopnode.common.money import format_money
from coopnode.core.context import NodeContext
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.invoices import bank_details, settings
from coopnode.sales.invoices.layout import DocumentLayout, ItemRow, PaymentBlock, TotalRow
from coopnode.sales.invoices.models import BankAccount
from coopnode.storage import Transaction
from coopnode.treasury.rpc_schemas import MemberBill


def get_address(tx: Transaction, context: NodeContext, member_id: bytes) -> list[str]:
    """Return a member's name and address: from the invoice settings for this member, else from their profile."""
    name = CatalogReader(tx, context).get_member_name(member_id)
    if member_id != context.member_id:
        return [name, *SellerTerms(tx, context, member_id).get_profile().get("address", "").splitlines()[:6]]
    own = settings.get_issuer(tx, context, settings.load_invoice_settings(tx))
    lines = own.name or name, *own.address.splitlines(), f"{own.postcode} {own.city}".strip(), own.vat_id
    return list(filter(None, lines))


def build_layout(bill: MemberBill) -> DocumentLayout:
    """Return the texts of a bill in the current locale."""
    money, total_minor = partial(format_money, currency=bill.currency), sum(item[2] for item in bill.items)
    facts = [(_("Amount"), money(bill.due_minor)), (_("Payment reference"), bill.number)]
    if account := bill.account:
        facts += [(_("Pay to"), account.name), ("IBAN", bank_details.format_iban(account.iban)), ("BIC", account.bic)]
    terms = "" if account else _("Ask {name} for payment details.", name=bill.issuer[0])
    heading = _("Payment due by {day}", day=format_date(bill.due_ms))
    return DocumentLayout(
        title=bill.title,
        seller=bill.issuer,
        buyer=bill.recipient,
        deliver_to=[],
        facts=[(_("Number"), bill.number), (_("Date"), format_date(bill.issued_ms))],
        text="" if bill.has_ended else _("This month is still open, so the amounts may change."),
        columns=(_("Description"), _("Order"), _("Amount")),
        items=[ItemRow(title, (order, money(minor))) for title, order, minor in bill.items],
        totals=[
            TotalRow(_("Total"), money(total_minor)),
            TotalRow(_("Amount paid"), money(total_minor - bill.due_minor)),
            TotalRow(_("Owed to you") if bill.due_minor < 0 else _("Amount due"), money(abs(bill.due_minor)), True),
        ],
        notes=[_("This statement is not a VAT invoice.")],
        payment=PaymentBlock(heading, [fact for fact in facts if fact[1]], terms) if bill.due_minor > 0 else None,
        footer=[],
    )


def render_pdf(bill: MemberBill) -> bytes:
    """Render a bill as PDF/A-3, with a payment QR code if a SEPA transfer is due."""
    from coopnode.sales.invoices import pdf  # loads the PDF library and the fonts

    qr = None
    if account := bill.account:
        payee = BankAccount(account.name, account.iban, account.bic, bill.number)
        qr = bank_details.make_transfer_qr(payee, bill.due_minor, bill.currency)
    return pdf.render_layout(build_layout(bill), bill.issuer[0], bill.issued_ms, qr)
