"""The rows of the accounting export: invoices and credit notes by tax rate, payments and refunds.

Amounts are signed from the seller's side: credit notes and refunds are negative. An order's `gross` amounts minus its
`paid` amounts are what the buyer still owes on its invoices.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from decimal import Decimal

from coopnode.common.i18n import to_datetime
from coopnode.common.money import format_amount, format_tax_rate
from coopnode.common.text import escape_csv_formula
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderState
from coopnode.sales.customer_accounts import PrepaidEntry
from coopnode.sales.invoices import archive, collective
from coopnode.sales.invoices.models import DocumentTax
from coopnode.sales.payments.status import PREPAID_CREDIT

COLUMNS = (
    *("date", "type", "number", "invoice", "order", "party", "party_vat_id", "country", "due", "currency"),
    *("tax_category", "tax_percent", "net", "tax", "rounding", "gross", "paid", "payment_method", "payment_id"),
)
_TEXT_COLUMNS = ("number", "invoice", "order", "party", "party_vat_id", "country", "payment_method", "payment_id")
_PAYMENT_TYPES = {OrderEventKind.CONFIRM_PAYMENT: ("payment", 1), OrderEventKind.REFUND: ("refund", -1)}


def iter_rows(mailbox: MessageBox, order: OrderState, party: str, *, is_seller: bool) -> Iterator[tuple[str, ...]]:
    """Yield an order's rows, oldest first. *party* names the other side where no stored invoice does."""
    documents = {issued.message_id: issued for issued in (*order.invoices, *order.credit_notes)}
    defaults = {"order": order.number, "party": party, "currency": order.currency}
    for event in order.history:
        rows: list[dict[str, str]] = []
        if (issued := documents.get(event.message.message_id)) is not None:
            if (invoice := archive.find_invoice(mailbox, issued)) is not None:
                other = invoice.buyer if is_seller else invoice.seller
                country = (invoice.deliver_to or other).country if is_seller else other.country
                defaults |= {"party": other.name, "party_vat_id": other.vat_id, "country": country}
            order_id = event.message.thread_id.hex()
            corrections = {} if invoice is None else collective.get_tax_corrections(invoice, order_id)
            rows = list(_iter_document_rows(issued, order.currency, corrections))
        elif event.reason is None and event.kind in _PAYMENT_TYPES:
            rows = [_build_payment_row(event, order, *_PAYMENT_TYPES[event.kind])]
            if event.body.get("method") == PREPAID_CREDIT:  # no money moves, so it also leaves the credit
                sign = -_PAYMENT_TYPES[event.kind][1]
                rows.append(_build_payment_row(event, order, "credit_use", sign) | {"order": "", "invoice": ""})
        for row in rows:
            yield _format_row(defaults | row)


def format_credit_row(entry: PrepaidEntry) -> tuple[str, ...]:
    """Return the row for a top-up or repayment of prepaid credit."""
    return _format_row(
        {
            "date": _format_date(entry.at_ms),
            "type": "credit_top_up" if entry.amount_minor > 0 else "credit_repayment",
            "party": entry.customer_name,
            "currency": entry.currency,
            "paid": format_amount(entry.amount_minor, entry.currency),
            "payment_id": entry.reference,
        }
    )


def _format_row(row: Mapping[str, str]) -> tuple[str, ...]:
    cells = (row.get(name, "") for name in COLUMNS)
    return tuple(
        escape_csv_formula(cell) if name in _TEXT_COLUMNS else cell for name, cell in zip(COLUMNS, cells, strict=True)
    )


def _iter_document_rows(
    issued: OrderInvoice, currency: str, corrections: Mapping[DocumentTax, int]
) -> Iterator[dict[str, str]]:
    """Yield one row for each tax rate. The first one carries the rounding amount."""
    sign = -1 if issued.credited_invoice else 1
    for index, part in enumerate(issued.total.subtotals):
        correction = corrections.get(DocumentTax(part.tax.category, Decimal(format_tax_rate(part.tax.rate_bp))), 0)
        amounts = {
            "net": part.net_minor,
            "tax": part.tax_minor + correction,
            "rounding": (0 if index else issued.total.rounding_minor) - correction,
        }
        amounts["gross"] = sum(amounts.values())
        yield {
            "date": _format_date(issued.issued_ms),
            "type": "credit_note" if issued.credited_invoice else "invoice",
            "number": issued.number,
            "invoice": issued.credited_invoice or issued.number,
            "due": _format_date(issued.body["due_ms"]) if "due_ms" in issued.body else "",
            "tax_category": part.tax.category,
            "tax_percent": format_tax_rate(part.tax.rate_bp),
            **{name: format_amount(sign * minor, currency) for name, minor in amounts.items()},
        }


def _build_payment_row(event: OrderEvent, order: OrderState, row_type: str, sign: int) -> dict[str, str]:
    body = event.body
    currency = body.get("currency", order.currency)
    return {
        "date": _format_date(body.get("paid_ms", event.message.sent_at_ms)),
        "type": row_type,
        "invoice": " ".join(issued.number for issued in order.invoices),
        "currency": currency,
        "paid": format_amount(sign * body["amount_minor"], currency),
        "payment_method": body.get("method", (order.payment_method or {}).get("name", "")),
        "payment_id": body.get("payment_id", ""),
    }


def _format_date(time_ms: int) -> str:
    time = to_datetime(time_ms)
    return "" if time is None else f"{time:%Y-%m-%d}"
