"""Issue invoices and credit notes: draft, check, render, and only then draw the number and send."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import msgspec
from msgspec.structs import asdict, replace

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PRIVATE_BYTES
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import events, invoices
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.amendments import changes_tax
from coopnode.protocol.orders.bodies import omit_fields
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind
from coopnode.protocol.orders.invoices import EMPTY_DOCUMENT
from coopnode.protocol.orders.models import OrderInvoice, OrderState
from coopnode.protocol.orders.totals import TaxCategory, get_tax_rate
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import archive, builder, parties, requirements, signed_accounts, tax_ids
from coopnode.shop.invoices import rpc_schemas as schemas
from coopnode.shop.invoices.bank_accounts import AccountNumbers, identify_account
from coopnode.shop.invoices.builder import DocumentParties
from coopnode.shop.invoices.models import DocumentParty, Invoice
from coopnode.shop.invoices.settings import (
    ACCOUNT_DETAIL,
    get_issuer,
    is_detail_paused,
    load_confirmed_settings,
    load_invoice_settings,
)
from coopnode.shop.invoices.tables import IssuedInvoiceTable
from coopnode.shop.orders import addresses, loading, sending
from coopnode.shop.orders.numbering import INVOICE_SERIES, allocate_number, get_next_number
from coopnode.shop.payments.methods import find_transfer_account, find_withheld_offer, is_suspect_account
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.payments.status import (
    get_method_kind,
    has_unconfirmed_pickup,
    is_awaiting_handover,
    is_counter_sale,
    is_invoiced_monthly,
    is_paid_in_person,
    iter_events,
)

DEFAULT_PREFIX = "INV-"
_PRIVATE_OVERHEAD_BYTES = 100


class InvoiceDraft(msgspec.Struct, frozen=True):
    """An invoice or credit note as it would be issued now, with the next free number."""

    body: Json
    """The order event."""
    invoice: Invoice
    gaps: schemas.InvoiceGaps
    drafted_ms: int
    """The time for which the number was chosen."""
    issued: OrderInvoice
    """The document as the order would record it."""


def draft_invoice(
    tx: Transaction,
    context: NodeContext,
    thread_id: bytes,
    order: OrderState,
    kind: OrderEventKind,
    fields: Mapping[str, Any],
    billing: schemas.BillingDetails | None = None,
) -> InvoiceDraft:
    """Draft and check an invoice or credit note without changing anything.

    *fields* override the event's defaults, and *billing* the buyer's details. Raises InvalidInputError, or
    ProtocolError if the order would reject the event.
    """
    settings = load_confirmed_settings(tx)
    now_ms = context.env.now_ms()
    issuer = get_issuer(tx, context, settings)
    body = {**_get_default_fields(tx, context, order, kind, settings, issuer, now_ms), **fields, "event": kind.value}
    try:
        updated = order_reducer.validate_event(order, OrderSide.SELLER, body)
    except ProtocolError as error:
        if "taxes" in fields and error.reason is RejectionReason.TOTAL_MISMATCH:
            raise InvalidInputError(
                "Nothing was issued. Shipping was quoted without tax, so this rate would change the agreed total. "
                "Enter an exemption reason if one applies, or set the product's rate and have it ordered again.",
                code=schemas.INCOMPLETE_INVOICE,
            ) from error
        if kind is OrderEventKind.CREDIT_NOTE and not order.invoices:
            raise InvalidInputError(
                "There is nothing to credit: this order has no invoice.", code=error.reason.value
            ) from error
        if error.detail == EMPTY_DOCUMENT and kind is OrderEventKind.INVOICE:
            raise InvalidInputError(
                "There is nothing to invoice: all accepted items are invoiced. To correct an invoice, void it first."
            ) from error
        if error.detail == EMPTY_DOCUMENT:
            raise InvalidInputError(
                "There is nothing to credit: no invoiced item was returned, canceled or reduced in price."
            ) from error
        raise
    issued = (updated.invoices if kind is OrderEventKind.INVOICE else updated.credit_notes)[-1]
    if settings.exemption_reason and kind is OrderEventKind.INVOICE:
        _check_no_tax(updated)
    seller = parties.parse_party(asdict(issuer), member=context.member_id.hex())
    document_parties = _get_parties(tx, context, order, seller, issued.credited_invoice, billing)
    with i18n.use_locale(get_language(context, order)), i18n.use_country(seller.country):
        invoice = builder.build_invoice(updated, thread_id, issued, document_parties)
    invoice = replace(invoice, time_zone=context.config.time_zone)
    invoice = replace(invoice, tax_registrations=_list_tax_registrations(tx, context, invoice))
    if kind is OrderEventKind.CREDIT_NOTE:
        is_receipt = issued.credited_invoice in list_open_receipts(order)
    else:
        is_anonymous = not (invoice.buyer.address or _is_entered(billing))
        if is_receipt := body.pop("receipt", is_anonymous) and requirements.allows_receipt(invoice):
            body["receipt"] = True
    if is_receipt:
        invoice = replace(invoice, is_receipt=True, buyer=DocumentParty(""))
    return InvoiceDraft(body, invoice, requirements.find_gaps(invoice), now_ms, issued)


def _list_tax_registrations(tx: Transaction, context: NodeContext, invoice: Invoice) -> tuple[str, ...]:
    """Return the numbers for the taxes charged, and for the national ones, which HST and exports fall under."""
    countries = {tax.place[:2] for tax in invoice.itemized_taxes} | {invoice.seller.country}
    charged = {(tax.place, tax.name) for tax in invoice.itemized_taxes}
    table = SellerTerms(tx, context, context.member_id).saved_tax_table
    numbers: dict[str, str] = {}
    for place in sorted(countries | {place for place, _name in charged}):
        for rate in table.list_rates(place):
            if rate.registration and (place in countries or (place, rate.name) in charged):
                numbers.setdefault(rate.registration, f"{rate.name or place}: {rate.registration}")
    return tuple(numbers.values())


def draft_first_invoice(
    tx: Transaction,
    context: NodeContext,
    thread_id: bytes,
    order: OrderState,
    kind: OrderEventKind,
    fields: Mapping[str, Any],
    billing: schemas.BillingDetails | None = None,
) -> tuple[InvoiceDraft, dict[int, Quantity]]:
    """Like `draft_invoice`, but leave out and return the lines that need an invoice of their own (BR-O-11)."""
    draft = draft_invoice(tx, context, thread_id, order, kind, fields, billing)
    rest = {}
    if kind is OrderEventKind.INVOICE and len(draft.invoice.taxes) > 1 and "number" not in fields:
        lines = dict(draft.issued.lines)
        rest = {
            n: lines.pop(n)
            for n in list(lines)
            if order.lines[n].quoted.get("tax_category") == TaxCategory.OUT_OF_SCOPE
        }
        if rest:
            has_fee = bool(lines) and any(
                fee.tax.category is not TaxCategory.OUT_OF_SCOPE for fee in draft.issued.total.shipping
            )
            lines, rest = (lines, rest) if lines else (rest, {})
            selected = {"lines": encode_lines(lines), "includes_shipping": has_fee}
            draft = draft_invoice(tx, context, thread_id, order, kind, {**fields, **selected}, billing)
    return draft, dict(rest)


def issue_invoice(
    mailbox: MessageBox,
    thread_id: bytes,
    order: OrderState,
    kind: OrderEventKind,
    fields: Mapping[str, Any],
    billing: schemas.BillingDetails | None = None,
) -> DirectMessage:
    """Issue an invoice or credit note, and send it to the buyer with its files.

    Takes the arguments and raises the errors of `draft_invoice`; an InvalidInputError with the code INCOMPLETE_INVOICE
    names what is missing. After an error, the transaction must be rolled back if receipts were to be replaced.
    """
    if (number := fields.get("number")) and (
        re.fullmatch(r"[0-9]{4}(-[0-9]+)?-[0-9]{5,}", number) or mailbox.tx.table(IssuedInvoiceTable).find(number)
    ):
        raise InvalidInputError("The number {number} is already in use, or looks like an order number.", number=number)
    is_whole = kind is OrderEventKind.INVOICE and not fields.keys() & {"lines", "includes_shipping", "receipt"}
    receipts = list_open_receipts(order) if is_whole else []
    if receipts and (_is_entered(billing) or parties.load_parties(mailbox.tx, mailbox.context, order).buyer.address):
        for receipt in receipts:
            issue_invoice(mailbox, thread_id, order, OrderEventKind.CREDIT_NOTE, build_full_credit_note(order, receipt))
            order = load_sale(mailbox.tx, mailbox.context, thread_id)
    draft, rest = draft_first_invoice(mailbox.tx, mailbox.context, thread_id, order, kind, fields, billing)
    requirements.require_complete(draft.gaps)
    with i18n.use_locale(get_language(mailbox.context, order)):
        private = render_files(draft.invoice)
    if "number" not in fields:
        allocate_number(mailbox.tx, INVOICE_SERIES, draft.drafted_ms, mailbox.context.config.zone)
    message = sending.send_event(mailbox, order, OrderSide.SELLER, draft.body, private)
    if rest:
        order = load_sale(mailbox.tx, mailbox.context, thread_id)  # automatic invoicing may have taken some
        if rows := encode_lines({n: min(quantity, order.lines[n].uninvoiced) for n, quantity in rest.items()}):
            # The fee is left over if only such goods are shipped.
            has_fee = invoices.can_invoice_shipping(order) and fields.get("includes_shipping", "lines" not in fields)
            selected = {"lines": rows, "includes_shipping": has_fee}
            issue_invoice(mailbox, thread_id, order, kind, {**omit_fields(fields, "taxes"), **selected})
    return message


def is_documented_at_counter(
    tx: Transaction, context: NodeContext, order: OrderState, billing: schemas.BillingDetails | None
) -> bool:
    """Return whether a counter sale already has the document that invoicing it would give."""
    if not is_counter_sale(order) or order.invoiced_minor != order.total.total_minor or _is_entered(billing):
        return False
    return not (list_open_receipts(order) and parties.load_parties(tx, context, order).buyer.address)


def encode_lines(quantities: Mapping[int, Quantity]) -> list[list[int | str]]:
    """Return the `lines` field for the positive quantities, which are given by line number."""
    return [[number, encode_decimal(quantity)] for number, quantity in quantities.items() if quantity > 0]


def list_open_receipts(order: OrderState) -> list[str]:
    """Return the numbers of the receipts that are not fully credited."""
    receipts = (issued for issued in order.invoices if issued.body.get("receipt"))
    return [receipt.number for receipt in receipts if receipt.open_items or receipt.open_shipping]


def _is_entered(billing: schemas.BillingDetails | None) -> bool:
    return billing is not None and any(
        (billing.address.street, billing.address.postcode, billing.address.city, billing.vat_id)
    )


def render_files(invoice: Invoice) -> dict[str, bytes]:
    """Return the private part of an invoice's event. Raises InvalidInputError if it does not fit in a message."""
    private = archive.render_private_part(invoice)
    if sum(map(len, private.values())) + _PRIVATE_OVERHEAD_BYTES > MAX_PRIVATE_BYTES:
        raise InvalidInputError("This document is too large to send. Issue several, with fewer lines each.")
    return private


def issue_automatic_invoice(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """Issue the document that is due at the counter or under automatic invoicing, if nothing is missing."""
    pending = get_due_invoice(mailbox.tx, order)
    if pending is not None:
        with suppress(InvalidInputError, ProtocolError):  # see `explain_skipped_invoice`
            issue_invoice(mailbox, thread_id, order, *pending)


def explain_skipped_invoice(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState
) -> i18n.Message | None:
    """Return what keeps a sale's automatic invoice or credit note from being issued, if anything does."""
    is_open = invoices.list_invoices_to_credit(order) or get_uninvoiced_fields(order)
    if not is_open or (pending := get_due_invoice(tx, order)) is None:
        return None
    try:
        reasons = requirements.describe_gaps(draft_first_invoice(tx, context, thread_id, order, *pending)[0].gaps)
    except InvalidInputError as error:
        reasons = [error.message]
    except ProtocolError:  # The order allows no document now.
        return None
    if not reasons:
        return None
    return i18n.Message(
        "The automatic invoice or credit note was not issued. {details} Then issue it by hand.",
        details=i18n.join_sentences(reasons),
    )


def build_full_credit_note(order: OrderState, number: str) -> Json:
    """Return the fields of a credit note that voids an invoice ("" for the latest).

    Raises InvalidInputError if there is no such invoice or it is fully credited.
    """
    invoice = next((issued for issued in reversed(order.invoices) if number in ("", issued.number)), None)
    if invoice is None:
        raise InvalidInputError("This order has no such invoice.")
    can_credit_shipping = invoice.open_shipping is not None
    rows = [[item.line, encode_decimal(item.quantity)] for item in invoice.open_items]
    if not rows and not can_credit_shipping:
        raise InvalidInputError("This invoice has already been fully credited.")
    return {"invoice": invoice.number, "includes_shipping": can_credit_shipping} | ({"lines": rows} if rows else {})


def get_due_invoice(tx: Transaction, order: OrderState) -> tuple[OrderEventKind, Json] | None:
    """Return the kind and fields of the invoice or credit note to issue automatically for an order, if any."""
    if not order.number or not (is_counter_sale(order) or load_invoice_settings(tx).automatic):
        return None
    if invoices.list_invoices_to_credit(order):
        return OrderEventKind.CREDIT_NOTE, {}
    if (fields := get_uninvoiced_fields(order)) is None:
        return None
    is_uncollected = is_awaiting_handover(order) or (is_paid_in_person(order) and has_unconfirmed_pickup(order))
    if is_uncollected and order.balance_due_minor > 0:  # It would ask for a transfer.
        return None
    if not is_invoiced_monthly(order):
        return OrderEventKind.INVOICE, fields
    # A replacement that waited for the monthly invoice would be in another tax period than its credit note.
    return (OrderEventKind.INVOICE, fields | {"receipt": False}) if _is_replacement(order, fields) else None


def _is_replacement(order: OrderState, fields: Json) -> bool:
    """Return whether a new invoice has goods or shipping that were last invoiced at another price."""
    if fields["includes_shipping"] and any(invoice.total.shipping for invoice in order.invoices):
        return True
    last_prices = {
        number: priced.quoted
        for invoice in order.invoices
        for (number, _quantity), priced in zip(invoice.lines, invoice.total.lines, strict=True)
    }
    numbers = last_prices.keys() & {number for number, _quantity in fields.get("lines", ())}
    return any(invoices.is_repriced(last_prices[number], order.lines[number].quoted) for number in numbers)


def get_uninvoiced_fields(order: OrderState, *, with_voided: bool = False) -> Json | None:
    """Return the fields of an invoice for what was shipped and never invoiced, or None if there is nothing.

    *with_voided* also invoices what credit notes have taken back without a return.
    """
    # Nothing is invoiced again at the same price: the seller may have credited it on purpose.
    earlier = [] if with_voided else _list_invoices_at_current_tax(order)
    remaining = [line.fulfilled - (line.returned + line.invoiced if with_voided else 0) for line in order.lines]
    for invoice in earlier:
        for (number, quantity), priced in zip(invoice.lines, invoice.total.lines, strict=True):
            if not invoices.is_repriced(priced.quoted, order.lines[number].quoted):
                remaining[number] -= quantity
    quantities = (min(quantity, line.uninvoiced) for quantity, line in zip(remaining, order.lines, strict=True))
    rows = encode_lines(dict(enumerate(quantities)))
    invoiced_fees = [sum(share.amount_minor for share in invoice.total.shipping) for invoice in earlier]
    fee_minor = (order.shipping_method or {}).get("fee_minor")
    includes_shipping = invoices.can_invoice_shipping(order) and fee_minor not in invoiced_fees
    if rows:
        return {"lines": rows, "includes_shipping": includes_shipping}
    is_only_fee_left = includes_shipping and not any(line.uninvoiced for line in order.lines)
    return {"includes_shipping": True} if is_only_fee_left else None


def _list_invoices_at_current_tax(order: OrderState) -> list[OrderInvoice]:
    """Return the invoices since the last change of tax, for which all earlier ones were voided."""
    count = 0
    voided = 0
    for event in iter_events(order, OrderEventKind.INVOICE, OrderEventKind.AMEND):
        if event.kind is OrderEventKind.INVOICE:
            count += 1
        elif changes_tax(event.body):
            voided = count
    return list(order.invoices[voided:])


def _get_default_fields(
    tx: Transaction,
    context: NodeContext,
    order: OrderState,
    kind: OrderEventKind,
    settings: schemas.InvoiceSettings,
    issuer: schemas.InvoiceIssuer,
    now_ms: int,
) -> Json:
    serial = get_next_number(tx, INVOICE_SERIES, now_ms, context.config.zone)
    fields: Json = {"number": (settings.prefix or DEFAULT_PREFIX) + serial, "issued_ms": now_ms}
    if issuer.name:
        # The event has no field for the state, which is in the attached documents.
        fields["seller"] = {name: value for name, value in asdict(issuer).items() if value and name != "region"}
    if kind is OrderEventKind.CREDIT_NOTE:
        candidates = invoices.list_invoices_to_credit(order) or order.invoices
        return fields | {"invoice": candidates[-1].number if candidates else "-"}
    if settings.note:
        fields["text"] = settings.note
    untaxed = list_untaxed_lines(order)
    if settings.exemption_reason and untaxed:
        category = TaxCategory.EXEMPT if issuer.vat_id or issuer.tax_number else TaxCategory.OUT_OF_SCOPE
        fields["taxes"] = [
            {"line": number, "tax_category": category.value, "exemption_reason": settings.exemption_reason}
            for number in untaxed
        ]
    if order.is_centrally_billed:  # the buyer pays the co-op and must not pay twice
        return fields
    return fields | _get_payment_fields(tx, context, order, settings, issuer, now_ms)


def list_untaxed_lines(order: OrderState) -> list[int]:
    """Return the numbers of the lines that have neither a tax rate nor a reason for having none."""
    categories = (get_tax_rate(line.quoted).category for line in order.lines)
    return [number for number, category in enumerate(categories) if category is TaxCategory.UNKNOWN]


def _get_payment_fields(
    tx: Transaction,
    context: NodeContext,
    order: OrderState,
    settings: schemas.InvoiceSettings,
    issuer: schemas.InvoiceIssuer,
    now_ms: int,
) -> Json:
    """Return the due date and account: those of the chosen payment method, the settings, or else another method."""
    method = order.payment_method or {"kind": PaymentKind.INVOICE}
    # A buyer who was to pay at pickup and gets an unpaid invoice pays it like any other.
    is_on_terms = method["kind"] in (PaymentKind.INVOICE, PaymentKind.PICKUP)
    days = method.get("due_days", settings.payment_days or None) if is_on_terms else None
    fields: Json = {} if days is None else {"due_ms": now_ms + days * DAY_MS}
    if order.is_collected:  # The seller's own account would invite a second payment.
        return fields | {"text": "\n".join(filter(None, (method.get("text"), settings.note)))}
    account = signed_accounts.read_account(find_withheld_offer(tx, context, order) or method)
    identifier = identify_account(account)
    if is_suspect_account(tx, order, identifier) or is_detail_paused(tx, ACCOUNT_DETAIL, identifier):
        account = {}
    own = AccountNumbers.of(settings)
    if own and not account and (is_on_terms or get_method_kind(method) == PaymentKind.TRANSFER.value):
        account = signed_accounts.build_account(settings.account_holder or issuer.name or "-", own)
    if is_on_terms and not account:
        account = find_transfer_account(tx, context, order)
    if not account:
        return fields
    if reference := (order.quote or {}).get("payment_reference"):
        account["reference"] = reference
    return {**fields, **signed_accounts.write_account(account)}


def _check_no_tax(order: OrderState) -> None:
    """Raise InvalidInputError if an order contradicts the seller's statement that they never charge tax."""
    if order.exemption_category:
        raise InvalidInputError(
            "This order was sold with tax removed, but your invoice settings say that you never charge tax."
        )
    if any(get_tax_rate(line.quoted).rate_bp for line in order.lines):
        raise InvalidInputError(
            "Your invoice settings say that you charge no tax, but this order includes tax. Clear the "
            "exemption reason, or issue this invoice elsewhere."
        )


def _get_parties(
    tx: Transaction,
    context: NodeContext,
    order: OrderState,
    seller: DocumentParty,
    credited: str,
    billing: schemas.BillingDetails | None,
) -> DocumentParties:
    """Return the parties of a new document.

    The buyer is the one on the credited or else the latest invoice, so that a correction carries over and a credit note
    is possible after the customer data was erased.
    """
    sources = (issued for issued in reversed(order.invoices) if credited or not issued.body.get("receipt"))
    previous = next((issued for issued in sources if credited in ("", issued.number)), None)
    source = (previous and archive.find_invoice(tx, previous)) or parties.load_parties(tx, context, order)
    buyer = source.buyer
    deliver_to = source.deliver_to
    if previous and previous.total.subtotals[0].tax.category is TaxCategory.OUT_OF_SCOPE:  # it omits VAT IDs
        buyer = replace(buyer, vat_id=loading.get_buyer_vat_id(tx, order))
    # The buyer's node may have checked nothing. What the seller cannot correct must not block the invoice.
    buyer = replace(
        buyer,
        vat_id=tax_ids.parse_or_omit(tax_ids.parse_vat_id, buyer.vat_id),
        peppol=tax_ids.parse_or_omit(tax_ids.parse_peppol_id, buyer.peppol),
    )
    if billing is not None:
        events.validate_private_fields({"billing_address": msgspec.to_builtins(billing.address)})
        entered = parties.parse_party(asdict(billing.address))
        buyer = replace(buyer, **{name: value for name, value in asdict(entered).items() if value})
        if billing.vat_id:
            vat_id = tax_ids.parse_vat_id(billing.vat_id)
            is_derived = buyer.peppol == tax_ids.derive_peppol_id(buyer.vat_id)
            buyer = replace(buyer, vat_id=vat_id, peppol="" if is_derived else buyer.peppol)
    if deliver_to is not None and not _is_complete_address(deliver_to):
        deliver_to = None  # such as the free text of a member's profile, which is also their billing address
    return DocumentParties(add_peppol_id(seller), add_peppol_id(buyer), deliver_to)


def _is_complete_address(party: DocumentParty) -> bool:
    try:
        addresses.parse_postcode(party.country, party.postcode)
    except InvalidInputError:
        return False
    return not addresses.list_missing_fields(parties.to_postal_address(replace(party, name="-")))


def add_peppol_id(party: DocumentParty) -> DocumentParty:
    """Derive a missing Peppol ID from the VAT ID."""
    return replace(party, peppol=party.peppol or tax_ids.derive_peppol_id(party.vat_id))


def get_language(context: NodeContext, order: OrderState) -> str:
    """Return the locale in which the buyer ordered, or else this node's."""
    tag = str((order.request or {}).get("language", ""))
    return i18n.parse_locale(tag, context.config.language)
