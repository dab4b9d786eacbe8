"""Apply an exemption certificate that arrives after the sale: void the invoices, amend the tax, and invoice again.

Net amounts stay as they are, and with them the co-op's fee. See protocol/spec/orders.md, section 5.1.
"""

from __future__ import annotations

from fractions import Fraction

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.inputs import FOREVER_MS
from coopnode.common.schemas import Json
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.decimals import PRICE_PLACES, encode_decimal, round_to_places
from coopnode.protocol.orders.amendments import preview_amendment
from coopnode.protocol.orders.bodies import EventBody, LineChange, NamedTaxFields, QuoteLine, select_fields
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.invoices import can_invoice_shipping
from coopnode.protocol.orders.models import OrderInvoice, OrderState, get_price
from coopnode.protocol.orders.totals import compute_total, get_tax_rate, is_tax_included
from coopnode.protocol.orders.transitions import OrderSide, get_next_status
from coopnode.shop.invoices import issuing
from coopnode.shop.invoices.rpc_schemas import ExemptOrder
from coopnode.shop.invoices.settings import load_taxing_terms
from coopnode.shop.orders import seller_automation, sending
from coopnode.shop.orders.amendments.repricing import has_catalog_prices
from coopnode.shop.orders.operations import send_order_event
from coopnode.shop.orders.quotes import convert_line, is_physical
from coopnode.shop.orders.tax_exemptions import knows_named_taxes
from coopnode.shop.payments.recording import load_sale, send_seller_event
from coopnode.shop.taxes.decision import TAX_FIELDS, apply_exemptions
from coopnode.shop.taxes.editing import parse_exemption
from coopnode.shop.taxes.models import TaxExemption, format_place
from coopnode.shop.taxes.table import TaxTable, build_tax_fields


def apply_certificate(mailbox: MessageBox, thread_id: bytes, request: ExemptOrder) -> None:
    """Take the tax that a certificate covers off a sale. After an InvalidInputError, roll the transaction back."""

    def load() -> OrderState:  # Automatic invoicing can follow each event.
        return load_sale(mailbox.tx, mailbox.context, thread_id)

    before = load()
    _check_order(before)
    seller_automation.require_recovered(mailbox, thread_id)
    changes = _list_changes(load_taxing_terms(mailbox.tx, mailbox.context).saved_tax_table, before, request)
    reason = changes[0]["tax"]["exemption_reason"]
    while open_invoices := _list_open_invoices(order := load()):
        fields = issuing.build_full_credit_note(order, open_invoices[0].number) | {"text": reason}
        send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.CREDIT_NOTE, fields)
    send_seller_event(mailbox, order, _build_amendment(order, changes, reason))
    if replacement := _get_replacement_fields(before, load()):
        send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.INVOICE, replacement)


def _check_order(order: OrderState) -> None:
    with sending.checking_event():
        get_next_status(OrderSide.SELLER, OrderEventKind.AMEND, order.status)
    if order.pending_amendment is not None:
        raise InvalidInputError("The customer has not answered your proposed change. Wait, or withdraw it first.")
    if not has_catalog_prices(order):
        raise InvalidInputError("A certificate does not cover a group buy or a pickup route.")
    if not knows_named_taxes(order):
        raise InvalidInputError(
            "This order came from a site with version 0.3, so its tax cannot change. "
            "Record a return and enter the order again with the certificate."
        )


def _list_open_invoices(order: OrderState) -> list[OrderInvoice]:
    return [invoice for invoice in order.invoices if invoice.open_items or invoice.open_shipping]


def _list_changes(table: TaxTable, order: OrderState, request: ExemptOrder) -> list[LineChange]:
    """Return a change for each line that the certificate relieves. Raises InvalidInputError if there is none."""
    skus = {line.quoted["sku"] for line in order.lines}
    selected = skus if request.skus is None else set(request.skus)
    if unknown := selected - skus:
        raise InvalidInputError("'{sku}' is not in this order.", sku=truncate_input(min(unknown)))
    charged = {
        number: _list_taxes(table, order, line.quoted)
        for number, line in enumerate(order.lines)
        if line.quoted["sku"] in selected and line.supplied and get_tax_rate(line.quoted).rate_bp
    }
    changes: list[LineChange] = []
    if charged:
        # As on a new order, the certificate is for where the goods go. A service may be taxed in another state.
        numbers = sorted(charged, key=lambda number: not is_physical(order.lines[number].quoted))
        exemption = _parse_certificate(table, [tax for number in numbers for tax in charged[number]], request)
        for number, taxes in charged.items():
            quoted = order.lines[number].quoted
            fields = apply_exemptions([exemption], taxes, select_fields(quoted, *TAX_FIELDS))
            if get_tax_rate(fields).rate_bp < get_tax_rate(quoted).rate_bp:
                price = get_price(_convert_to_net(quoted, fields))
                changes.append({"line": number, "price": price, "tax": fields | {"tax_included": False}})
    if not changes:
        raise InvalidInputError("None of these items has a tax that the certificate covers.")
    return changes


def _list_taxes(table: TaxTable, order: OrderState, line: QuoteLine) -> list[NamedTaxFields]:
    """Return the taxes that a line's rate stands for."""
    if "taxes" in line:
        return line["taxes"]
    if country := (order.quote or {}).get("tax_country"):
        return [{"place": country, "tax_bp": line["tax_bp"]}]
    home = format_place(table.origin.country, table.origin.region)
    explained = build_tax_fields(table.explain_rate(line["tax_bp"]))
    return explained.get("taxes") or [{"place": home, "tax_bp": line["tax_bp"]}]


def _parse_certificate(table: TaxTable, taxes: list[NamedTaxFields], request: ExemptOrder) -> TaxExemption:
    """Return the certificate for the place that levies the tax it names, or else for the state."""
    name = request.exempt_tax.strip().casefold()
    named = [tax for tax in taxes if name and tax.get("name", "").casefold() == name]
    place = max((tax["place"] for tax in named or taxes), key=len)
    try:
        return parse_exemption(table, TaxExemption(place, request.exempt_tax, request.certificate, FOREVER_MS))
    except InvalidInputError as error:
        raise error.for_field("exempt_tax" if error.field == "tax" else "certificate") from None


def _convert_to_net(line: QuoteLine, new_tax: QuoteLine) -> QuoteLine:
    """Return a line with net prices, and with discounts that are worth as much before tax as they were."""
    net_share = get_tax_rate(line).to_net(1)
    converted = convert_line(line, tax_included=False)
    if "markdown_minor" in line and is_tax_included(line):
        converted["markdown_minor"] = _scale(line["markdown_minor"], net_share)
    if "allowance_minor" in line:  # It always includes tax.
        converted["allowance_minor"] = _scale(line["allowance_minor"], net_share / get_tax_rate(new_tax).to_net(1))
    return converted


def _scale(price_minor: int | str, factor: Fraction) -> int | str:
    return encode_decimal(round_to_places(Fraction(price_minor) * factor, PRICE_PLACES))


def _build_amendment(order: OrderState, changes: list[LineChange], reason: str) -> EventBody:
    body: EventBody = {"event": OrderEventKind.AMEND.value, "changes": changes, "reason": reason}
    method = order.shipping_method
    if method and method["fee_minor"] and is_tax_included(method):
        net_minor = compute_total((), method, basis=order.tax_basis).net_minor
        body["shipping"] = {"fee_minor": net_minor, "tax_included": False}
    return body | {"total_minor": preview_amendment(order, body).total.total_minor}


def _get_replacement_fields(before: OrderState, order: OrderState) -> Json | None:
    """Return the fields of an invoice for what was invoiced *before* and is still owed, or None if nothing is."""
    missing = {
        number: min(old.invoiced - line.invoiced, line.uninvoiced)
        for number, (old, line) in enumerate(zip(before.lines, order.lines, strict=True))
    }
    rows = issuing.encode_lines(missing)
    has_fee = before.is_shipping_invoiced and can_invoice_shipping(order)
    if not (rows or has_fee):
        return None
    fields: Json = {"includes_shipping": has_fee} | ({"lines": rows} if rows else {})
    # A certificate does not extend the time to pay. If several invoices become one, none may fall due sooner.
    if due_times_ms := [invoice.body["due_ms"] for invoice in _list_open_invoices(before) if "due_ms" in invoice.body]:
        fields["due_ms"] = max(due_times_ms)
    return fields
