"""Put a document into words in the current locale. The web page and the PDF both show this layout, so they agree."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from decimal import Decimal
from fractions import Fraction
from itertools import product

from msgspec import Struct

from coopnode.common import i18n
from coopnode.common.country_defaults import TAX_INVOICE_COUNTRIES
from coopnode.common.i18n import _, format_day
from coopnode.common.money import format_base_price, format_money, format_number
from coopnode.common.unit_names import format_with_unit, get_unit_label
from coopnode.protocol.decimals import ExactNumber, round_half_up, round_to_places
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.shop.invoices import bank_details, signed_accounts, tax_ids
from coopnode.shop.invoices.bank_accounts import AccountNumbers, list_account_rows
from coopnode.shop.invoices.models import (
    DocumentAdjustment,
    DocumentKind,
    DocumentLine,
    DocumentParty,
    DocumentTax,
    Invoice,
    ItemizedTax,
    LineAmounts,
    OrderDocument,
    PaymentMeans,
)
from coopnode.shop.orders.addresses import format_locality
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME

LabeledText = tuple[str, str]


class ItemRow(Struct, frozen=True):
    """A row of the table of items."""

    title: str
    cells: tuple[str, ...]
    """One for each column after the first."""
    sku: str = ""
    note: str = ""


class TotalRow(Struct, frozen=True):
    """A row below the table of items."""

    label: str
    amount: str
    is_emphasized: bool = False


class PaymentBlock(Struct, frozen=True):
    """How and when to pay an invoice."""

    heading: str
    facts: list[LabeledText]
    terms: str


class DocumentLayout(Struct, frozen=True):
    """The texts of a document, from top to bottom. Each party is a list of lines that starts with the name."""

    title: str
    seller: list[str]
    buyer: list[str]
    deliver_to: list[str]
    """Empty if the goods go to the buyer's address or are picked up."""
    facts: list[LabeledText]
    text: str
    columns: tuple[str, ...]
    items: list[ItemRow]
    totals: list[TotalRow]
    notes: list[str]
    payment: PaymentBlock | None
    footer: list[str]


def get_kind_label(kind: str) -> str:
    """Return what a kind of document is called."""
    return {
        DocumentKind.ORDER: _("Order"),
        DocumentKind.CONFIRMATION: _("Order confirmation"),
        DocumentKind.PACKING_SLIP: _("Packing slip"),
        DocumentKind.INVOICE: _("Invoice"),
        DocumentKind.CREDIT_NOTE: _("Credit note"),
    }[DocumentKind(kind)]


def build_layout(document: OrderDocument) -> DocumentLayout:
    """Return the texts of a document."""
    seller = document.seller
    recipient = document.deliver_to
    is_slip = document.kind is DocumentKind.PACKING_SLIP
    buyer = _format_party(recipient if is_slip and recipient else document.buyer, seller)
    deliver_to = [] if recipient is None else _format_party(recipient, seller)
    is_net = _shows_net_prices(document)
    if is_slip:
        columns: tuple[str, ...] = (_("Product"), _("In this shipment"), _("Still to be shipped"))
        items = [_format_shipped_line(line) for line in document.lines]
    else:
        columns = (_("Product"), _("Quantity"), _("Price excl. tax") if is_net else _("Price"), _("Tax"), _("Amount"))
        items = [] if document.is_rejected else list(_iter_priced_rows(document, is_net))
    has_number = document.kind is not DocumentKind.ORDER or document.order_number
    return DocumentLayout(
        title=_get_title(document) + (f" {document.number}" if has_number else ""),
        seller=_format_party(seller, document.buyer),
        buyer=buyer,
        deliver_to=[] if deliver_to == buyer else deliver_to,
        facts=_drop_empty(_iter_facts(document)),
        text=document.text,
        columns=columns,
        items=items,
        totals=[] if is_slip or document.is_rejected else list(_iter_totals(document, is_net)),
        notes=list(dict.fromkeys(filter(None, _iter_notes(document, is_net)))),
        payment=_build_payment(document) if isinstance(document, Invoice) else None,
        footer=_list_footer_items(seller),
    )


def _get_title(document: OrderDocument) -> str:
    is_invoice = document.kind is DocumentKind.INVOICE
    if is_invoice and document.totals.tax_minor and document.seller.country in TAX_INVOICE_COUNTRIES:
        return _("Tax invoice")
    return _("Receipt") if is_invoice and document.is_receipt else get_kind_label(document.kind)


def _format_party(party: DocumentParty, other: DocumentParty) -> list[str]:
    country = i18n.get_country_name(party.country) if party.country not in ("", other.country) else ""
    return list(filter(None, (party.name, *party.address_lines, *format_locality(party), country)))


def _shows_net_prices(document: OrderDocument) -> bool:
    # A business deducts tax from an invoice with net prices (Directive 2006/112/EC, Article 226). British ones rarely
    # give their VAT ID, since invoices need not show it (VAT Regulations 1995, regulation 14).
    is_tax_invoice = isinstance(document, Invoice) and not document.is_receipt and document.totals.tax_minor
    if is_tax_invoice and (document.buyer.vat_id or document.seller.country == "GB"):
        return True
    # If any price excludes tax, show all prices net so that the amounts add up.
    return any(line.amounts and not line.amounts.tax_included for line in document.lines)


def _iter_facts(document: OrderDocument) -> Iterator[LabeledText]:
    yield _("Date"), _format_date(document, document.issued_ms)
    if document.kind not in (DocumentKind.ORDER, DocumentKind.CONFIRMATION):
        yield _("Order"), document.order_number
    if isinstance(document, Invoice) and document.buyer.country not in ("", document.seller.country):
        yield _("Currency"), document.currency  # Many countries write "$".
    yield _("Purchase order number"), document.purchase_order_number
    if document.kind is DocumentKind.INVOICE:
        yield _("Shipping date"), _format_date(document, document.shipped_ms)
    if isinstance(document, Invoice) and any(document.period_ms):
        days = dict.fromkeys(_format_date(document, time_ms) for time_ms in document.period_ms)
        yield _("Delivery period"), " – ".join(days)
    if isinstance(document, Invoice) and document.credited_invoice:
        number = document.credited_invoice
        original = _("Receipt {number}", number=number) if document.is_receipt else _("Invoice {number}", number=number)
        yield _("Credit for"), f"{original}, {_format_date(document, document.credited_invoice_ms)}"
    yield _("Your VAT ID"), document.buyer.vat_id
    if not isinstance(document, Invoice):
        yield _("Delivery day"), format_day(document.delivery_day)
    yield _("Carrier"), document.carrier
    yield _("Tracking number"), document.tracking_number
    if not document.charges:
        is_pickup = document.shipping_method == PICKUP_METHOD_NAME
        yield _("Delivery method"), _("Pickup") if is_pickup else document.shipping_method


def _format_shipped_line(line: DocumentLine) -> ItemRow:
    outstanding = _format_quantity(line.outstanding, line) if line.outstanding else ""
    return ItemRow(line.title, (_format_quantity(line.quantity, line), outstanding), line.sku)


def _iter_priced_rows(document: OrderDocument, is_net: bool) -> Iterator[ItemRow]:
    def format_adjustment(title: str, share: DocumentAdjustment, sign: int) -> ItemRow:
        amount = format_money(sign * (share.net_minor if is_net else share.quoted_minor), document.currency)
        return ItemRow(title, ("", "", _format_rate(document, share.tax), amount))

    yield from (_format_priced_line(line, document, is_net) for line in document.lines)
    for share in document.allowances:
        is_named = share.reason not in ("", _("Discount"))
        yield format_adjustment(_("Discount: {reason}", reason=share.reason) if is_named else _("Discount"), share, -1)
    yield from (format_adjustment(_("Shipping: {name}", name=share.reason), share, 1) for share in document.charges)


def _format_priced_line(line: DocumentLine, document: OrderDocument, is_net: bool) -> ItemRow:
    amounts = line.amounts
    currency = document.currency
    quantity = _format_quantity(line.quantity, line)
    if amounts is None:
        return ItemRow(line.title, (quantity, "", "", _("unavailable")), line.sku)
    if document.kind is DocumentKind.CONFIRMATION and line.quantity != line.ordered:
        quantity += " " + _("of {number}", number=_format_quantity(line.ordered, line))
    note = ""
    if amounts.discount_minor:
        regular_minor = amounts.net_price_minor if is_net else amounts.quoted_list_price_minor
        regular = format_base_price(regular_minor, currency, amounts.base_quantity)
        note = _("regular price {price}: {reason}", price=regular, reason=amounts.discount_reason)
    note = "; ".join(filter(None, (line.note, note)))
    price_minor = _get_charged_net_price(amounts, line.quantity) if is_net else amounts.quoted_price_minor
    amount_minor = amounts.net_minor if is_net else amounts.quoted_minor
    price = format_base_price(price_minor, currency, amounts.base_quantity, is_exact=True)
    if amounts.base_quantity > 1 and not line.pack_label and (unit := get_unit_label(line.unit)):
        price += f"\u00a0{unit}"
    return ItemRow(
        line.title,
        (quantity, price, _format_rate(document, amounts.tax), format_money(amount_minor, currency)),
        line.sku,
        note,
    )


def _get_charged_net_price(amounts: LineAmounts, quantity: Decimal) -> ExactNumber:
    """Return the net unit price after the line's discount, with enough decimals to multiply out to its amount."""
    if not (amounts.discount_minor and quantity > 0 and amounts.base_quantity > 0):
        return amounts.net_price_minor
    if not amounts.tax_included:
        return amounts.quoted_price_minor
    units = Fraction(quantity) / amounts.base_quantity
    prices = [round_to_places(amounts.net_minor / units, places) for places in (0, 2, 4, 6)]
    return next((price for price in prices if round_half_up(Fraction(price) * units) == amounts.net_minor), prices[-1])


def _iter_totals(document: OrderDocument, is_net: bool) -> Iterator[TotalRow]:
    totals = document.totals
    currency = document.currency
    if is_net:
        yield TotalRow(_("Subtotal excl. tax"), format_money(totals.net_minor, currency))
        yield from (_format_tax_row(tax, currency) for tax in document.list_taxes() if tax.percent)
        if totals.rounding_minor:
            yield TotalRow(_("Rounding"), format_money(totals.rounding_minor, currency))
    yield TotalRow(_("Total"), format_money(totals.total_minor, currency), is_emphasized=True)
    if totals.prepaid_minor:
        yield TotalRow(_("Amount paid"), format_money(totals.prepaid_minor, currency))
        yield TotalRow(_("Amount due"), format_money(totals.payable_minor, currency), is_emphasized=True)


def _format_tax_row(tax: ItemizedTax, currency: str) -> TotalRow:
    rate = f"{format_number(tax.percent)} %"
    amount = format_money(tax.net_minor, currency)
    if tax.name:
        label = _("{name} {rate} on {amount}", name=tax.name, rate=rate, amount=amount)
    else:
        label = _("{rate} tax on {amount}", rate=rate, amount=amount)
    return TotalRow(label, format_money(tax.tax_minor, currency))


def _format_included_tax(tax: ItemizedTax, currency: str) -> str:
    rate = f"{tax.name} {format_number(tax.percent)} %".lstrip()
    return _(
        "{tax} tax ({rate} on {amount})",
        tax=format_money(tax.tax_minor, currency),
        rate=rate,
        amount=format_money(tax.net_minor, currency),
    )


def _iter_notes(document: OrderDocument, is_net: bool) -> Iterator[str]:
    currency = document.currency
    if document.is_rejected:
        yield _("This order was not accepted.")
    if not is_net and document.totals.tax_minor:
        parts = [_format_included_tax(tax, currency) for tax in document.list_taxes()]
        if document.totals.rounding_minor:
            parts.append(_("{amount} rounding", amount=format_money(document.totals.rounding_minor, currency)))
        yield _("Total includes:") + f" {', '.join(parts)}."
    statements = {
        TaxCategory.REVERSE_CHARGE: _("Reverse charge: the customer is liable for VAT."),
        TaxCategory.INTRA_COMMUNITY: _(
            "VAT-exempt intra-Community supply. The customer is liable for VAT in their own country."
        ),
        TaxCategory.EXPORT: _("VAT-exempt export outside the EU."),
        TaxCategory.OUT_OF_SCOPE: _("Not taxable")
        if document.seller.country in ("US", "CA")
        else _("Not subject to VAT."),
    }
    for part in document.taxes:
        yield part.exemption_reason or statements.get(part.tax.category, part.exemption_code)
    yield from document.tax_notes
    yield from document.tax_registrations


def _build_payment(invoice: Invoice) -> PaymentBlock:
    is_payable = invoice.kind is DocumentKind.INVOICE and invoice.payment_means is not PaymentMeans.CLEARING
    if not is_payable or invoice.totals.payable_minor <= 0:
        return PaymentBlock("", [], invoice.payment_terms)
    facts = [(_("Amount"), format_money(invoice.totals.payable_minor, invoice.currency))]
    if account := invoice.account:
        facts += [
            (_("Pay to"), account.name),
            *list_account_rows(account),
            (_("Payment reference"), bank_details.format_payment_reference(account.reference, account)),
        ]
    heading = _("Payment due by {day}", day=_format_date(invoice, invoice.due_ms)) if invoice.due_ms else _("Payment")
    terms = signed_accounts.remove_from_terms(invoice.payment_terms, AccountNumbers.of(account))
    return PaymentBlock(heading, _drop_empty(facts), terms)


def _list_footer_items(seller: DocumentParty) -> list[str]:
    items = (
        seller.phone,
        seller.email,
        seller.registration,
        seller.vat_id and _("{label}: {value}", label=tax_ids.get_vat_id_label(seller.vat_id[:2]), value=seller.vat_id),
        seller.tax_number
        and _("{label}: {value}", label=tax_ids.get_tax_number_label(seller.country), value=seller.tax_number),
    )
    return list(filter(None, items))


def _format_quantity(quantity: Decimal, line: DocumentLine) -> str:
    return format_with_unit(quantity, line.pack_label or get_unit_label(line.unit)).replace(" ", "\u00a0", 1)


def _format_rate(document: OrderDocument, tax: DocumentTax) -> str:
    if tax.category is TaxCategory.EXEMPT and any(
        part.tax.category is TaxCategory.ZERO_RATED for part in document.taxes
    ):
        return "–"  # unlike 0 %; the notes have the reason
    # Revenu Québec does not allow the sum of GST and the provincial rate on a document.
    federal = [part.percent for part in document.itemized_taxes if part.place == "CA"]
    provincial = [part.percent for part in document.itemized_taxes if part.place.startswith("CA-")]
    for percents in product(federal, provincial):
        if all(percents) and sum(percents) == tax.percent:
            return " + ".join(f"{format_number(percent)} %" for percent in percents)
    return "" if tax.category is TaxCategory.UNKNOWN else f"{format_number(tax.percent)} %"


def _format_date(document: OrderDocument, time_ms: int) -> str:
    """Format a date as it appears in the XML."""
    return i18n.format_calendar_date(i18n.to_date(time_ms, document.zone)) if time_ms else ""


def _drop_empty(facts: Iterable[LabeledText]) -> list[LabeledText]:
    return [(label, text) for label, text in facts if text]
