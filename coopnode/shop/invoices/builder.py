"""Build the model of a document from an order's state. Pure functions; the caller supplies the parties.

All amounts come from the pricing module. A document reflects the order at the time of its event, so later shipments and
payments appear only on later documents.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from fractions import Fraction
from itertools import accumulate, groupby, pairwise
from typing import NamedTuple

from msgspec.structs import asdict, replace

from coopnode.common import units
from coopnode.common.country_defaults import NATIONAL_TAX_NAMES
from coopnode.common.i18n import _
from coopnode.common.money import currency_exponent, format_tax_rate
from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.protocol.decimals import Quantity, decode_decimal, round_to_places
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind, ShipmentStatus, ShippingKind
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderShipment, OrderState
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.orders.totals import (
    OrderTotal,
    PricedLine,
    TaxCategory,
    TaxedShare,
    TaxRate,
    compute_total,
    is_deposit,
)
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.invoices import bank_details, signed_accounts, tax_ids
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.invoices.models import (
    BankAccount,
    DocumentAdjustment,
    DocumentKind,
    DocumentLine,
    DocumentParty,
    DocumentTax,
    DocumentTotals,
    Invoice,
    ItemizedTax,
    LineAmounts,
    OrderDocument,
    PaymentMeans,
    TaxBreakdown,
)
from coopnode.shop.orders.amendments.substitutes import find_missing
from coopnode.shop.orders.amendments.views import get_line_title
from coopnode.shop.orders.automatic_texts import PAYMENT_DETAILS_REVOKED, translate_text
from coopnode.shop.orders.purchase_order_lines import PurchaseOrderLines
from coopnode.shop.payments.status import DOOR, get_method_kind, get_shipped_ms, is_paid_in_person, iter_events
from coopnode.shop.shipping.order_days import get_delivery_day
from coopnode.shop.taxes.decision import follows_eu_rules
from coopnode.shop.taxes.models import TaxOrigin

PIECE_UNIT_CODE = "C62"
_MAX_LINE_ERROR_MINOR = 2
_ONE_MILLI = 1_000
_MEANS_WITHOUT_ACCOUNT: dict[str, PaymentMeans] = {
    PaymentKind.PICKUP: PaymentMeans.CASH,
    DOOR: PaymentMeans.CASH,
    PaymentKind.LINK: PaymentMeans.ONLINE,
    PaymentKind.STRIPE: PaymentMeans.ONLINE,
}


class DocumentParties(NamedTuple):
    """Who sells, who is billed, and who receives the goods unless they are picked up."""

    seller: DocumentParty
    buyer: DocumentParty
    deliver_to: DocumentParty | None = None


def list_documents(order: OrderState) -> list[tuple[DocumentKind, str]]:
    """Return the (kind, number) of each of an order's documents. The order and its confirmation have no number."""
    documents: list[tuple[DocumentKind, str]] = []
    if order.shipping_method is not None:  # ordered on the current quote
        documents.append((DocumentKind.ORDER, ""))
        if order.number or order.status is OrderStatus.REJECTED:
            documents.append((DocumentKind.CONFIRMATION, ""))
    documents += [(DocumentKind.PACKING_SLIP, str(shipment.number)) for shipment in order.shipments]
    documents += [(DocumentKind.INVOICE, invoice.number) for invoice in order.invoices]
    return documents + [(DocumentKind.CREDIT_NOTE, credit_note.number) for credit_note in order.credit_notes]


def build_document(
    order: OrderState, thread_id: bytes, kind: DocumentKind, number: str, parties: DocumentParties
) -> OrderDocument:
    """Build an order, confirmation or packing slip that `list_documents` has listed."""
    base = _start_document(order, thread_id, kind, number, parties)
    if kind is DocumentKind.PACKING_SLIP:
        shipment = order.shipments[int(number) - 1]
        return _build_packing_slip(order, shipment, base, _find_shipment_event(order, shipment).message.sent_at_ms)
    return _build_order_document(order, base)


def list_lines_to_pack(order: OrderState) -> tuple[tuple[int, Quantity], ...]:
    """Return the (index, quantity) of the goods still to be shipped, less those for which a substitute is on offer."""
    missing = find_missing(order)
    return tuple(
        (index, quantity)
        for index, line in enumerate(order.lines)
        if not is_deposit(line.quoted) and (quantity := line.unfulfilled - missing.get(index, 0))
    )


def build_next_packing_slip(
    order: OrderState, thread_id: bytes, parties: DocumentParties, now_ms: int
) -> OrderDocument:
    """Build the packing slip for all that is still to be shipped, so that it can go into the box."""
    number = len(order.shipments) + 1
    shipment = OrderShipment(number, ShipmentStatus.READY, list_lines_to_pack(order), {})
    base = _start_document(order, thread_id, DocumentKind.PACKING_SLIP, str(number), parties)
    slip = _build_packing_slip(order, shipment, base, now_ms)
    # Nothing follows this shipment: missing goods are either replaced or canceled.
    return replace(slip, lines=tuple(replace(line, outstanding=Decimal(0)) for line in slip.lines))


def build_invoice(order: OrderState, thread_id: bytes, issued: OrderInvoice, parties: DocumentParties) -> Invoice:
    """Build the invoice or credit note that was last added to *order*, with texts in the current locale."""
    body = issued.body
    kind = DocumentKind.CREDIT_NOTE if issued.credited_invoice else DocumentKind.INVOICE
    base = _start_document(order, thread_id, kind, issued.number, parties)
    purchase = PurchaseOrderLines(order)
    base = _add_amounts(base, _iter_invoice_lines(order, purchase, issued), issued.total, issued.prepaid_minor)
    account = None
    if payee := signed_accounts.read_account(body):
        account = replace(BankAccount(**payee), reference=payee.get("reference", base.number))
    original = next((candidate for candidate in order.invoices if candidate.number == issued.credited_invoice), None)
    shipments = [_find_shipment_event(order, shipment) for shipment in order.shipments]
    invoice = replace(
        Invoice(**asdict(base)),
        issued_ms=issued.issued_ms,
        text=body.get("text", ""),
        due_ms=body.get("due_ms", 0),
        shipped_ms=max((get_shipped_ms(order, event) for event in shipments), default=0),
        taxes=tuple(_add_exemption(breakdown, order, issued) for breakdown in base.taxes),
        account=account,
        credited_invoice=issued.credited_invoice,
        credited_invoice_ms=0 if original is None else original.issued_ms,
    )
    invoice = _move_shipping_to_lines(invoice, len(order.lines), purchase.shipping_id)
    return _apply_category_rules(_add_payment_terms(order, invoice))


def _start_document(
    order: OrderState, thread_id: bytes, kind: DocumentKind, number: str, parties: DocumentParties
) -> OrderDocument:
    return OrderDocument(
        kind=kind,
        number=number or order.number or thread_id.hex(),
        order_id=thread_id.hex(),
        order_number=order.number,
        purchase_order_number=order.purchase_order_number,
        **parties._asdict(),
        currency=order.currency,
        shipping_method=""
        if order.shipping_method is None or order.shipping_method["kind"] == ShippingKind.NONE
        else order.shipping_method["name"],
        delivery_day=get_delivery_day(order)[0],
    )


def _build_order_document(order: OrderState, base: OrderDocument) -> OrderDocument:
    is_confirmation = base.kind is DocumentKind.CONFIRMATION
    answer = OrderEventKind.ACCEPT if order.number else OrderEventKind.REJECT
    event_kind = answer if is_confirmation else OrderEventKind.PLACE_ORDER
    *_earlier, entry = iter_events(order, event_kind)
    messages = [event.message for event in order.history[: order.history.index(entry) + 1]]
    order = reduce_order(messages)  # without later amendments
    quantities = {index: line.accepted if is_confirmation else line.ordered for index, line in enumerate(order.lines)}
    shipping = order.shipping_method if any(quantities.values()) else None
    total = compute_total(((order.lines[index].quoted, quantity) for index, quantity in quantities.items()), shipping)
    purchase = PurchaseOrderLines(order)
    lines = []
    for index, priced in enumerate(total.lines):
        parts = _build_parts(order, purchase, index, purchase.split(index, priced.quantity))
        lines += _price_parts([part for part in parts if part.ordered], priced, order.currency)
    return replace(
        _add_amounts(base, lines, total),
        issued_ms=entry.message.sent_at_ms,
        text=entry.body.get("text", entry.body.get("reason", "")),
        is_rejected=event_kind is OrderEventKind.REJECT,
    )


def _build_packing_slip(order: OrderState, shipment: OrderShipment, base: OrderDocument, sent_ms: int) -> OrderDocument:
    purchase = PurchaseOrderLines(order)
    lines = []
    for index, quantity in shipment.lines:
        line = order.lines[index]
        if is_deposit(line.quoted):
            continue
        before = sum(dict(earlier.lines).get(index, 0) for earlier in order.shipments[: shipment.number - 1])
        shipped = sum(dict(earlier.lines).get(index, 0) for earlier in order.shipments[: shipment.number])
        parts = _build_parts(order, purchase, index, purchase.split(index, quantity, purchase.split(index, before)))
        outstanding = purchase.split(index, max(0, line.supplied - shipped), purchase.split(index, shipped))
        for part, rest in zip(parts, outstanding, strict=True):
            if part.quantity:
                lines.append(replace(part, outstanding=Decimal(decode_decimal(rest))))
    return replace(
        base,
        issued_ms=sent_ms,
        shipped_ms=sent_ms,
        lines=tuple(lines),
        text=shipment.details.get("text", ""),
        carrier=shipment.details.get("carrier", ""),
        tracking_number=shipment.details.get("tracking_number", ""),
    )


# Invoices


def _iter_invoice_lines(
    order: OrderState, purchase: PurchaseOrderLines, issued: OrderInvoice
) -> Iterator[DocumentLine]:
    count = len(issued.lines)
    for (index, shares), priced in zip(
        purchase.split_document(issued).items(), issued.total.lines[:count], strict=True
    ):
        parts = _build_parts(order, purchase, index, shares)
        yield from _price_parts([part for part in parts if part.quantity], priced, order.currency)
    for index, priced in zip(issued.reduced_lines, issued.total.lines[count:], strict=True):
        (line,) = _price_parts([_build_line(order, index, priced.quantity)], priced, order.currency)
        yield _describe_reduction(order, line)


def _describe_reduction(order: OrderState, line: DocumentLine) -> DocumentLine:
    """Turn a credit note's line into the price reduction for its goods, which are not returned."""
    # The same goods can also be a line of this credit note, and line numbers are unique.
    return DocumentLine(
        number=len(order.lines) + line.number,
        sku="",
        title=_("Price reduction: {title}", title=line.title),
        quantity=line.quantity,
        ordered=line.quantity,
        amounts=line.amounts,
    )


def _add_exemption(breakdown: TaxBreakdown, order: OrderState, issued: OrderInvoice) -> TaxBreakdown:
    """Add why no tax is charged: as the lines state it, or else as the seller's settings do."""
    category = breakdown.tax.category
    issuer = issued.body.get("seller", {})
    if category is TaxCategory.EXPORT and not follows_eu_rules(TaxOrigin(issuer.get("country", ""))):
        return replace(breakdown, exemption_reason=_("Tax-free export."))
    if category in tax_ids.EXEMPTION_REASONS:
        breakdown = replace(breakdown, exemption_code=tax_ids.EXEMPTION_REASONS[category].code)
    if category not in (TaxCategory.EXEMPT, TaxCategory.OUT_OF_SCOPE):
        return breakdown
    quoted_lines = [line.quoted for line in order.lines]
    reasons = [
        quoted.get("exemption_reason", issuer.get("exemption_reason", ""))
        for quoted in quoted_lines
        if quoted.get("tax_category") == category
    ]
    return replace(
        breakdown,
        exemption_reason="; ".join(dict.fromkeys(filter(None, reasons))),
        exemption_code=breakdown.exemption_code or issuer.get("exemption_code", ""),
    )


def _move_shipping_to_lines(invoice: Invoice, last_number: int, order_line_id: str) -> Invoice:
    """Turn the shipping charges into lines if the buyer ordered shipping as one, or there is no other (BR-16)."""
    if len(invoice.charges) != 1:  # One line for each tax rate would bill the ordered quantity several times.
        order_line_id = ""
    if invoice.lines and not order_line_id:
        return invoice
    last_number = max([last_number, *(line.number for line in invoice.lines)])
    lines = tuple(
        DocumentLine(
            number=number,
            sku="",
            title=_("Shipping: {name}", name=charge.reason),
            quantity=Decimal(1),
            ordered=Decimal(1),
            order_line_id=order_line_id,
            amounts=LineAmounts(
                tax=charge.tax,
                net_minor=charge.net_minor,
                net_price_minor=Decimal(charge.net_minor),
                tax_included=False,
                quoted_minor=charge.net_minor,
                quoted_price_minor=Decimal(charge.net_minor),
            ),
        )
        for number, charge in enumerate(invoice.charges, last_number + 1)
    )
    lines_minor = invoice.totals.lines_minor + invoice.totals.charges_minor
    totals = replace(invoice.totals, lines_minor=lines_minor, charges_minor=0)
    return replace(invoice, lines=(*invoice.lines, *lines), charges=(), totals=totals)


def _add_payment_terms(order: OrderState, invoice: Invoice) -> Invoice:
    method = signed_accounts.remove_fallback(order.payment_method or {})
    if invoice.kind is DocumentKind.CREDIT_NOTE:
        return replace(
            invoice, payment_terms=_("This amount will be refunded or deducted from your outstanding balance.")
        )
    if order.is_centrally_billed:
        terms = _("No separate payment is needed. This order goes on the co-op statement for the month of delivery.")
        return replace(invoice, payment_means=PaymentMeans.CLEARING, payment_terms=terms)
    means = _MEANS_WITHOUT_ACCOUNT.get(get_method_kind(method) if method else "", PaymentMeans.UNDEFINED)
    if invoice.account is not None:
        is_sepa = bank_details.is_sepa(invoice.account.iban, invoice.currency)
        means = PaymentMeans.SEPA_TRANSFER if is_sepa else PaymentMeans.TRANSFER
    if invoice.totals.payable_minor <= 0:
        return replace(invoice, payment_means=means, payment_terms=_("Paid in full."), due_ms=0)
    notes = ["" if invoice.due_ms else _("Payment due on receipt")]
    if invoice.account is not None and is_paid_in_person(order):
        notes.append(_("If you pay in person, do not also transfer this amount."))
    sellers_texts = (event.body.get("text") for event in order.history if event.side is OrderSide.SELLER)
    if PAYMENT_DETAILS_REVOKED not in sellers_texts:
        notes += [translate_text(method.get("text", "")), method.get("url", "")]
    # DE-R-018 reserves lines that start with "#" for cash discounts.
    terms = " – ".join(filter(None, notes)).lstrip("# ")
    terms = signed_accounts.add_to_terms(terms, AccountNumbers.of(invoice.account))
    return replace(invoice, payment_means=means, payment_terms=terms)


def _apply_category_rules(invoice: Invoice) -> Invoice:
    """Add or leave out what EN 16931 demands for the invoice's tax categories."""
    categories = {breakdown.tax.category for breakdown in invoice.taxes}
    if TaxCategory.INTRA_COMMUNITY in categories:
        # BR-IC-11, BR-IC-12: goods count as delivered on the invoice date at the latest, and collected ones go to the
        # buyer's address.
        buyer = invoice.buyer
        destination = DocumentParty(
            buyer.name, buyer.address, buyer.postcode, buyer.city, buyer.country, region=buyer.region
        )
        invoice = replace(
            invoice, shipped_ms=invoice.shipped_ms or invoice.issued_ms, deliver_to=invoice.deliver_to or destination
        )
    if categories == {TaxCategory.OUT_OF_SCOPE}:  # BR-O-02
        invoice = replace(invoice, seller=replace(invoice.seller, vat_id=""), buyer=replace(invoice.buyer, vat_id=""))
    return invoice


# Lines and totals


def _add_amounts(
    base: OrderDocument, lines: Iterable[DocumentLine], total: OrderTotal, prepaid_minor: int = 0
) -> OrderDocument:
    """Add lines and totals to a document."""
    notes = (line.quoted.get("exemption_reason") for line in total.lines if line.tax.parts and line.tax.rate_bp)
    return replace(
        base,
        lines=tuple(lines),
        allowances=tuple(map(_build_adjustment, total.allowances)),
        charges=tuple(map(_build_adjustment, total.shipping)),
        taxes=tuple(_iter_breakdowns(total)),
        itemized_taxes=tuple(_iter_itemized_taxes(total)),
        tax_name=NATIONAL_TAX_NAMES.get(base.seller.country, ""),
        tax_notes=tuple(dict.fromkeys(filter(None, notes))),
        totals=DocumentTotals(
            lines_minor=total.lines_net_minor,
            allowances_minor=total.allowances_net_minor,
            charges_minor=total.shipping_net_minor,
            net_minor=total.net_minor,
            tax_minor=total.tax_minor,
            gross_minor=total.gross_minor,
            prepaid_minor=prepaid_minor,
            rounding_minor=total.rounding_minor,
            payable_minor=total.total_minor - prepaid_minor,
        ),
    )


def _iter_breakdowns(total: OrderTotal) -> Iterator[TaxBreakdown]:
    """Yield one for each category and rate (BR-S-08), even if different named taxes add up to it."""
    for tax, group in groupby(total.subtotals, lambda subtotal: _build_tax(subtotal.tax)):
        subtotals = list(group)
        yield TaxBreakdown(tax, sum(part.net_minor for part in subtotals), sum(part.tax_minor for part in subtotals))


def _iter_itemized_taxes(total: OrderTotal) -> Iterator[ItemizedTax]:
    if any(subtotal.parts for subtotal in total.subtotals):
        for part in total.itemized_taxes:
            percent = Decimal(format_tax_rate(part.tax.rate_bp))
            yield ItemizedTax(part.tax.place, part.tax.name, percent, part.net_minor, part.tax_minor)


def _build_line(order: OrderState, index: int, quantity: Quantity) -> DocumentLine:
    quoted = order.lines[index].quoted
    # Use the unit of measure only if it is in the code list and one unit of sale is exactly one of it.
    is_measured = quoted.get("unit") in units.UNIT_CODES and quoted.get("pack_milli", _ONE_MILLI) == _ONE_MILLI
    return DocumentLine(
        number=index + 1,
        sku=quoted["sku"],
        title=get_line_title(order, index),
        quantity=Decimal(quantity),
        ordered=Decimal(order.lines[index].ordered),
        gtin=quoted.get("gtin", ""),
        unit=quoted["unit"] if is_measured else PIECE_UNIT_CODE,
        pack_label="" if is_measured else describe_sale_unit(quoted),
    )


def _build_parts(
    order: OrderState, purchase: PurchaseOrderLines, index: int, shares: Sequence[Quantity]
) -> list[DocumentLine]:
    """Return one line for each line of the purchase order that an order's line covers, with its share."""
    rows = zip(purchase.list_ids(index), shares, purchase.split(index, order.lines[index].ordered), strict=True)
    return [
        replace(
            _build_line(order, index, decode_decimal(share)),
            part=part if len(shares) > 1 else 0,
            ordered=Decimal(decode_decimal(ordered)),
            order_line_id=line_id,
        )
        for part, (line_id, share, ordered) in enumerate(rows, 1)
    ]


def _price_parts(parts: Sequence[DocumentLine], priced: PricedLine, currency: str) -> list[DocumentLine]:
    """Divide a line's amounts among its parts, so that they add up. A part that was not accepted gets none."""
    if not priced.quantity:
        return list(parts)

    def divide(amount_minor: int) -> list[int]:
        quantities = accumulate((Fraction(part.quantity) for part in parts), initial=Fraction(0))
        sums_minor = (round(amount_minor * quantity / Fraction(priced.quantity)) for quantity in quantities)
        return [after - before for before, after in pairwise(sums_minor)]

    lines = []
    for part, amount_minor, net_minor in zip(parts, divide(priced.amount_minor), divide(priced.net_minor), strict=True):
        quantity = decode_decimal(part.quantity)
        share = dataclasses.replace(priced, quantity=quantity, amount_minor=amount_minor, net_minor=net_minor)
        lines.append(replace(part, amounts=_build_amounts(share, currency) if quantity else None))
    return lines


def _build_amounts(line: PricedLine, currency: str) -> LineAmounts:
    quoted = line.quoted
    tier = [_("{number} or more", number=quoted["tier_quantity"])] if "tier_quantity" in quoted else []
    return LineAmounts(
        tax=_build_tax(line.tax),
        net_minor=line.net_minor,
        net_price_minor=Decimal(_get_net_price(line, currency)),
        base_quantity=line.base_quantity,
        discount_minor=line.discount_minor,
        discount_reason=", ".join([*tier, *quoted.get("discounts", ())]),
        tax_included=line.tax_included,
        quoted_minor=line.amount_minor,
        quoted_price_minor=Decimal(line.unit_price_minor),
        quoted_list_price_minor=Decimal(quoted.get("list_price_minor", 0)),
    )


def _get_net_price(line: PricedLine, currency: str) -> int | Decimal:
    """Return the net price, with more decimals if the currency has none.

    Price x quantity may differ from the line's amount by at most 0.02 (PEPPOL-EN16931-R120), even in yen.
    """
    count = Fraction(line.quantity) / line.base_quantity
    if currency_exponent(currency):
        # Working back from the amount would magnify its rounding for a part of a unit, such as 0.372 kg.
        listed_minor = round_to_places(line.tax.to_net(line.unit_price_minor), 0)
        is_weighed = line.tax_included and count.denominator > 1 and not line.discount_minor
        if is_weighed and abs(Fraction(listed_minor) * count - line.net_minor) < _MAX_LINE_ERROR_MINOR:
            return listed_minor
        return line.net_price_minor
    return round_to_places((line.net_minor + line.discount_minor) / count, 2 + len(str(int(count))))


def _build_adjustment(share: TaxedShare) -> DocumentAdjustment:
    return DocumentAdjustment(share.reason, _build_tax(share.tax), share.net_minor, share.amount_minor)


def _build_tax(tax: TaxRate) -> DocumentTax:
    return DocumentTax(tax.category, Decimal(format_tax_rate(tax.rate_bp)))


# Order history


def _find_shipment_event(order: OrderState, shipment: OrderShipment) -> OrderEvent:
    """Return the event that created a shipment."""
    events = iter_events(order, OrderEventKind.SHIPMENT)
    return next(event for event in events if event.body["shipment"] == shipment.number)
