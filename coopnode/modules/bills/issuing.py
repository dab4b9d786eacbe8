"""Turn a charge into an EN 16931 invoice. The agreed amount includes any VAT, so invoicing never changes a debt."""

from __future__ import annotations

from calendar import monthrange
from datetime import datetime
from decimal import Decimal

from msgspec.structs import asdict, replace

from coopnode.common.errors import InvalidInputError, parsing_input
from coopnode.common.i18n import _, format_month
from coopnode.common.money import format_tax_rate, parse_tax_rate
from coopnode.common.regions import parse_country
from coopnode.modules.bills import service
from coopnode.modules.bills.tables import BillKey, BillRecord
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.totals import TaxCategory, TaxRate
from coopnode.protocol.treasury.bills import DOCUMENT, FEE
from coopnode.shop.invoices import issuing, models, parties, requirements, settings, signed_accounts, tax_ids
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.invoices.bank_details import shorten_reference
from coopnode.shop.invoices.models import BankAccount, DocumentKind, DocumentParty, Invoice, PaymentMeans
from coopnode.shop.ledger.jurisdictions import split_tax
from coopnode.shop.orders import addresses
from coopnode.shop.orders.numbering import allocate_number
from coopnode.shop.treasury import billing_statements, reports

_UNTAXED = {"reverse-charge": "AE", "exempt": "E", "out-of-scope": "O"}
_BUYER_FIELDS = ("name", "address", "postcode", "city", "country", "vat_id")


def get_title(key: BillKey) -> str:
    """Return what a charge is for."""
    month = format_month(key.month)
    return _("Co-op fee for {month}", month=month) if key.charge == FEE else _("Commission for {month}", month=month)


def get_defaults(tx: Transaction, context: NodeContext, key: BillKey, documents: list[BillRecord]) -> dict[str, str]:
    """Return the buyer and the tax of their previous invoice, or else their profile without a tax."""
    earlier = (row for row in documents[::-1] if (row.key.creditor, row.key.debtor) == (key.creditor, key.debtor))
    if (record := next(earlier, None)) and (invoice := service.find_invoice(tx, record)) and invoice.taxes:
        buyer = asdict(invoice.buyer) | {"address": ", ".join(invoice.buyer.address)}
        tax = next(
            (name for name, code in _UNTAXED.items() if code == record.tax_category), format_tax_rate(record.tax_bp)
        )
        reason = invoice.taxes[0].exemption_reason
    else:
        buyer = settings.suggest_settings(tx, context, key.debtor)
        tax = ""
        reason = ""
    return {name: buyer.get(name, "") for name in _BUYER_FIELDS} | {"tax": tax, "reason": reason}


def issue_document(
    mailbox: MessageBox,
    key: BillKey,
    amount_minor: int,
    balance: service.BillBalance,
    fields: dict[str, str],
    credited: BillRecord | None = None,
) -> str:
    """Issue an invoice or credit note for a positive amount and return its number. Roll back after a NodeError.

    The amount of *credited* is what earlier credit notes have left of that invoice.
    """
    tx = mailbox.tx
    context = mailbox.context
    now_ms = context.env.now_ms()
    issuer, _account = _load_issuer(tx, context, key)
    category, rate_bp = (
        (credited.tax_category, credited.tax_bp) if credited else _parse_tax(fields["tax"], issuer.country)
    )
    rate = TaxRate(TaxCategory(category or "O"), rate_bp)
    sign = -1 if credited else 1
    # What a credit note leaves is taxed like an invoice for that amount, so the parts add up to the whole.
    open_minor = credited.amount_minor if credited else amount_minor
    before = round(rate.to_net(open_minor))
    after = round(rate.to_net(open_minor - amount_minor))
    net_minor = before - after
    tax_minor = rate.compute_tax(before) - rate.compute_tax(after)
    prefix = f"FEE-{context.member_id.hex()[:6].upper()}" if key.charge == FEE else "COM"
    number = f"{prefix}-{allocate_number(tx, prefix, now_ms, context.config.zone)}"
    record = BillRecord(key, DOCUMENT, number, now_ms, amount_minor, net_minor, tax_minor, rate.category.value, rate_bp)
    invoice = _build_invoice(tx, context, record, fields)
    if credited:
        terms = _("This amount will be refunded or deducted from your outstanding balance.")
        invoice = replace(invoice, kind=DocumentKind.CREDIT_NOTE, payment_terms=terms, account=None)
        invoice = replace(invoice, credited_invoice=credited.number, credited_invoice_ms=credited.at_ms)
        if credited.key.month != key.month:  # Monthly reports do not say when returned goods were sold.
            text = _("This credit is set against the latest invoices, but may concern orders on earlier ones.")
            invoice = replace(invoice, text=text)
    else:
        invoice = _add_payment(tx, invoice, key, balance)
    gaps = requirements.find_gaps(invoice)
    if key.charge == FEE and gaps.settings:
        raise InvalidInputError(
            "Nothing was issued. Enter the co-op's details: {fields}.", fields=requirements.join_fields(gaps.settings)
        )
    requirements.require_complete(gaps)
    record = replace(record, amount_minor=sign * amount_minor, net_minor=sign * net_minor, tax_minor=sign * tax_minor)
    service.send_record(mailbox, replace(record, credits=invoice.credited_invoice), issuing.render_files(invoice))
    return number


def _parse_tax(text: str, country: str) -> tuple[str, int]:
    if text == "0" and country == "US":  # Under a VAT, the kind of exemption matters.
        return TaxCategory.OUT_OF_SCOPE.value, 0
    if text in _UNTAXED:
        return _UNTAXED[text], 0
    with parsing_input("tax"):
        if text and (rate_bp := parse_tax_rate(text)) and rate_bp == int(rate_bp):
            return TaxCategory.STANDARD.value, int(rate_bp)
    raise InvalidInputError("Enter the tax: a rate such as 19, or one of {choices}.", choices=", ".join(_UNTAXED))


def _load_issuer(tx: Transaction, context: NodeContext, key: BillKey) -> tuple[DocumentParty, BankAccount | None]:
    if key.charge == FEE:
        journal = reports.load_journal(tx, context)
        seller = parties.parse_party(journal.issuer, member=context.require_coop().coop_id.hex()[:40])
        account = signed_accounts.read_treasury_account(reports.load_payment_account(tx, context))
        holder = account.get("name", "")
        numbers = AccountNumbers.of(account)
    else:
        own = settings.load_confirmed_settings(tx)
        seller = parties.parse_party(asdict(settings.get_issuer(tx, context, own)), member=context.member_id.hex())
        holder = own.account_holder or seller.name
        numbers = AccountNumbers.of(own)
    reference = shorten_reference(key.reference, key.currency)
    return seller, BankAccount(holder, reference=reference, **numbers.fields) if numbers else None


def _build_invoice(tx: Transaction, context: NodeContext, record: BillRecord, fields: dict[str, str]) -> Invoice:
    key = record.key
    config = context.config
    net = record.net_minor
    one = Decimal(1)
    seller, account = _load_issuer(tx, context, key)
    buyer = parties.parse_party(fields, member=key.debtor.hex())
    buyer = replace(
        buyer,
        country=buyer.country and parse_country(buyer.country),
        vat_id=buyer.vat_id and tax_ids.parse_vat_id(buyer.vat_id),
    )
    seller = issuing.add_peppol_id(_add_region(seller))
    buyer = issuing.add_peppol_id(_add_region(buyer))
    tax = models.DocumentTax(TaxCategory(record.tax_category), Decimal(format_tax_rate(record.tax_bp)))
    if tax.category is TaxCategory.OUT_OF_SCOPE:  # BR-O-02
        seller = replace(seller, vat_id="")
        buyer = replace(buyer, vat_id="")
    reason = fields["reason"] if tax.category in (TaxCategory.EXEMPT, TaxCategory.OUT_OF_SCOPE) else ""
    if tax.category is TaxCategory.EXEMPT and not reason:
        raise InvalidInputError("Enter the reason for the tax exemption.")
    exemption = tax_ids.EXEMPTION_REASONS.get(tax.category)
    amounts = models.LineAmounts(
        tax=tax,
        net_minor=net,
        net_price_minor=Decimal(net),
        tax_included=False,
        quoted_minor=net,
        quoted_price_minor=Decimal(net),
    )
    parts = split_tax(f"{seller.country}-{buyer.region}", format_tax_rate(record.tax_bp), record.tax_minor)
    year, month = divmod(key.month, 100)
    gross = net + record.tax_minor
    first, last = (datetime(year, month, day, 12, tzinfo=config.zone) for day in (1, monthrange(year, month)[1]))
    totals = models.DocumentTotals(lines_minor=net, net_minor=net, tax_minor=record.tax_minor, gross_minor=gross)
    return Invoice(
        kind=DocumentKind.INVOICE,
        number=record.number,
        issued_ms=record.at_ms,
        order_id=key.reference,
        order_number="",
        purchase_order_number="",
        seller=seller,
        buyer=buyer,
        currency=key.currency,
        account=account,
        lines=(
            models.DocumentLine(number=1, sku="", title=get_title(key), quantity=one, ordered=one, amounts=amounts),
        ),
        taxes=(models.TaxBreakdown(tax, net, record.tax_minor, reason, exemption.code if exemption else ""),),
        itemized_taxes=tuple(
            models.ItemizedTax(part.place, part.name, Decimal(part.percent), net, part.tax_minor)
            for part in parts
            if part.name
        ),
        totals=replace(totals, rounding_minor=record.amount_minor - gross, payable_minor=record.amount_minor),
        period_ms=(int(first.timestamp()) * 1_000, int(last.timestamp()) * 1_000),
        time_zone=config.time_zone,
    )


def _add_region(party: DocumentParty) -> DocumentParty:
    """Add the state or province of the postal code, which the journal has no field for."""
    if party.region or party.country in tax_ids.EU_COUNTRIES:
        return party
    return replace(party, region=addresses.find_region(party.country, party.postcode))


def _add_payment(tx: Transaction, invoice: Invoice, key: BillKey, balance: service.BillBalance) -> Invoice:
    if balance.is_cleared:
        terms = _("This amount is settled through the co-op's monthly statement. Do not pay it separately.")
        return replace(invoice, account=None, payment_means=PaymentMeans.CLEARING, payment_terms=terms)
    payable = max(0, min(invoice.totals.total_minor, balance.total_minor - balance.paid_minor))
    totals = replace(invoice.totals, payable_minor=payable, prepaid_minor=invoice.totals.total_minor - payable)
    due_ms = invoice.issued_ms + settings.load_invoice_settings(tx).payment_days * DAY_MS
    if key.charge == FEE:
        due_ms = max(invoice.issued_ms, billing_statements.get_due_ms(key.month))
    means = PaymentMeans.TRANSFER if invoice.account else PaymentMeans.UNDEFINED
    terms = signed_accounts.add_to_terms("", AccountNumbers.of(invoice.account)) if payable else ""
    return replace(invoice, totals=totals, due_ms=due_ms, payment_means=means, payment_terms=terms)
