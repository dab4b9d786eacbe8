"""The ledger entries of an order's documents and payments, for its seller or its buyer."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from datetime import date, tzinfo
from decimal import Decimal

from msgspec.structs import replace

from coopnode.common.i18n import to_date, to_entered_date
from coopnode.modules.books.tax_dates import DatedQuantity
from coopnode.node.storage import Transaction
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog.records import DIGITAL, SERVICE
from coopnode.protocol.limits import MAX_ORDER_LINES
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderState
from coopnode.protocol.orders.totals import OrderTotal, TaxCategory, TaxRate, TaxSubtotal, get_tax_rate
from coopnode.shop.invoices import archive, collective, tax_ids
from coopnode.shop.invoices.models import DocumentParty, DocumentTax
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import get_month
from coopnode.shop.payments import purchases, status
from coopnode.shop.taxes.models import REGIONAL_TAX_COUNTRIES, format_place


def iter_entries(
    tx: Transaction, order: OrderState, base: LedgerEntry, dates: Mapping[bytes, list[DatedQuantity]], zone: tzinfo
) -> Iterator[LedgerEntry]:
    """Yield an order's entries. *base* has what they share, and *dates* is from `date_documents`."""
    documents = {issued.message_id: issued for issued in (*order.invoices, *order.credit_notes)}
    bases = {}
    for event in order.history:
        message = event.message
        entry_id = f"{base.order_id} {message.number:03} {message.message_id.hex()[:16]}"
        base = replace(base, id=entry_id, sent_ms=message.sent_at_ms)
        if issued := documents.get(message.message_id):
            for entry in _iter_document_entries(tx, order, issued, base, dates[message.message_id], zone):
                yield entry
                base = replace(base, party=entry.party, invoice=entry.invoice)
        elif base.is_purchase:
            bases[message.message_id] = base
        elif event.reason is None and event.kind in (OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND):
            yield _build_payment(order, event, base, zone)
    for booking in purchases.iter_bookings(order) if base.is_purchase else ():
        entry = _build_payment(order, booking.event, bases[booking.event.message.message_id], zone)
        yield replace(entry, paid_minor=booking.amount_minor, sent_ms=booking.cause.message.sent_at_ms)


def iter_subtotals(
    order: OrderState, total: OrderTotal, base: LedgerEntry, home: str
) -> Iterator[tuple[TaxRate, LedgerEntry]]:
    """Yield an entry for each tax and country of a total, given the seller's country."""
    business = tax_ids.get_vat_country(base.party_vat_id) or base.party_vat_id[:2]
    countries = {"K": business, "AE": business, "G": (order.request or {}).get("country", "")}
    parts = list(_split_by_country(order, total))
    # What makes an order's documents add up to its total belongs to no rate.
    remainder_minor = total.rounding_minor - sum(part.rounding_minor for _, part in parts)
    last_indexes = {part.tax: index for index, (_, part) in enumerate(parts)}
    for index, (tax_country, part) in enumerate(parts):
        country = countries.get(part.tax.category, tax_country or home)
        deposits = (line for line in total.lines if line.is_deposit and last_indexes.get(line.tax) == index)
        reasons = (line.quoted.get("exemption_reason", "") for line in total.lines if line.tax == part.tax)
        entry = replace(
            base.with_subtotal(part),
            exemption="; ".join(dict.fromkeys(filter(None, reasons))),
            id=f"{base.id} {index}",
            country=country,
            is_foreign=country != home,
            rounding_minor=part.rounding_minor + (0 if index else remainder_minor),
            deposit_minor=sum(line.net_minor - line.allowance_net_minor for line in deposits),
        )
        yield part.tax, entry


def _build_payment(order: OrderState, event: OrderEvent, base: LedgerEntry, zone: tzinfo) -> LedgerEntry:
    body = event.body
    is_refund = purchases.is_refund(event)
    day = to_entered_date(body.get("paid_ms", base.sent_ms), zone)
    chosen = status.get_method_kind(order.payment_method) if order.payment_method else ""
    return replace(
        base,
        type="refund" if is_refund else "payment",
        day=day,
        document_day=day,
        currency=body.get("currency", order.currency),
        paid_minor=-body["amount_minor"] if is_refund else body["amount_minor"],
        payment_method=status.resolve_method(body.get("method", ""), chosen) or "other",
        payment_id=body.get("payment_id", ""),
    )


def _iter_document_entries(
    tx: Transaction,
    order: OrderState,
    issued: OrderInvoice,
    base: LedgerEntry,
    quantities: list[DatedQuantity],
    zone: tzinfo,
) -> Iterator[LedgerEntry]:
    """Yield one entry for each tax, country and month of delivery."""
    body = issued.body
    corrections = {}
    issuing_zone = zone
    destination = ""
    if document := archive.find_invoice(tx, issued):
        other = document.seller if base.is_purchase else document.buyer
        issuing_zone = document.zone
        if document.seller.country in REGIONAL_TAX_COUNTRIES and not base.is_purchase:
            destination = _find_destination(order, document.seller)
        base = replace(base, party=other.name, party_vat_id=other.vat_id)
        corrections = collective.get_tax_corrections(document, base.order_id)
        # The seller's file is not checked, and rounding explains at most one minor unit for each order.
        limit_minor = min(len(document.orders), MAX_ORDER_LINES)
        corrections = {tax: minor for tax, minor in corrections.items() if abs(minor) <= limit_minor}
    if issued.credited_invoice:
        base = replace(base, type="credit_note", invoice=issued.credited_invoice)
    else:
        due = str(to_date(body["due_ms"], issuing_zone)) if "due_ms" in body else ""
        base = replace(base, type="receipt" if body.get("receipt") else "invoice", invoice=issued.number, due=due)
    base = replace(base, document_day=to_date(issued.issued_ms, issuing_zone), number=issued.number)
    for tax, entry in iter_subtotals(order, issued.total, base, body.get("seller", {}).get("country", "")):
        correction = corrections.pop(DocumentTax(tax.category, Decimal(entry.tax_percent)), 0)
        rest = replace(entry, tax_minor=entry.tax_minor + correction, rounding_minor=entry.rounding_minor - correction)
        if tax.category in (TaxCategory.EXEMPT, TaxCategory.OUT_OF_SCOPE) and not rest.named_taxes:
            rest = replace(rest, destination=destination)
        *earlier, (last_day, _) = _divide_by_month(issued, tax, rest.gross_minor, quantities, zone)
        for day, gross_minor in earlier:
            part = rest.take(gross_minor)
            rest -= part
            yield replace(part, day=day)
        yield replace(-rest if issued.credited_invoice else rest, day=last_day)


def _find_destination(order: OrderState, seller: DocumentParty) -> str:
    """Return the place to which an order's goods were sent, or else the shop's, such as "US-TX"."""
    request = order.request or {}
    is_shipped = (order.shipping_method or {}).get("kind") == ShippingKind.SHIP
    is_digital = any(line.quoted.get("fulfillment") == DIGITAL for line in order.lines)
    if (is_shipped or is_digital) and "country" in request:
        return format_place(request["country"], request.get("region", ""))
    return format_place(seller.country, seller.region)


def _divide_by_month(
    issued: OrderInvoice, tax: TaxRate, gross_minor: int, quantities: list[DatedQuantity], zone: tzinfo
) -> list[tuple[date, int]]:
    """Divide a subtotal by the value delivered in each month. Each part is dated with the month's last delivery."""
    lines = {number: priced for (number, _), priced in zip(issued.lines, issued.total.lines, strict=False)}
    days = {}
    values = Counter[int]()
    for part in sorted(quantities):
        if part.quantity and (line := lines[part.line]).tax == tax:
            day = to_date(part.at_ms, zone)
            days[get_month(day)] = day
            values[get_month(day)] += round(
                Decimal(line.gross_minor - line.allowance_minor) * part.quantity / line.quantity
            )
    if not +values or gross_minor <= 0:
        return [(to_date(min(quantities).at_ms, zone), gross_minor)]
    weights = [max(0, value) for value in values.values()]
    return list(zip(days.values(), allocate_by_weight(gross_minor, weights), strict=True))


def _split_by_country(order: OrderState, total: OrderTotal) -> Iterator[tuple[str, TaxSubtotal]]:
    """Yield the subtotals with the quote's `tax_country`, or with "" for services and collected goods."""
    country = (order.quote or {}).get("tax_country", "")
    local = (SERVICE,) if (order.shipping_method or {}).get("kind") == ShippingKind.SHIP else (SERVICE, None)
    # An amendment may since have replaced the tax under which a document was issued.
    quoted_lines = [*(order.quote or {}).get("lines", ()), *(line.quoted for line in order.lines)]
    quoted_lines += (line.quoted for line in total.lines)
    rates = {get_tax_rate(quoted) for quoted in quoted_lines if quoted.get("fulfillment") not in local}
    for part in total.subtotals:
        if part.parts:
            yield part.parts[0].tax.place[:2], part
            continue
        is_taxable = part.tax.category in (TaxCategory.STANDARD, TaxCategory.ZERO_RATED)
        if not (country and is_taxable and part.tax in rates):
            yield "", part
            continue
        lines = (line for line in total.lines if line.tax == part.tax and line.quoted.get("fulfillment") in local)
        net_minor = sum(line.net_minor - line.allowance_net_minor for line in lines)
        tax_minor = part.tax.compute_tax(net_minor)
        if net_minor:
            yield "", TaxSubtotal(part.tax, net_minor, tax_minor)
        yield (
            country,
            TaxSubtotal(
                part.tax, part.net_minor - net_minor, part.tax_minor - tax_minor, rounding_minor=part.rounding_minor
            ),
        )
