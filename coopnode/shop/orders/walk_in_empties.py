"""Pay out deposits to someone whose sale is unknown, or who bought the goods elsewhere.

Like a till's deposit slip, a payout is an entry of its own in the books. On an anonymous sale, it would change the
refund and the invoice of a stranger.
"""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import to_date
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.bodies import QuoteLine, RequestBody
from coopnode.protocol.orders.totals import compute_total, is_deposit
from coopnode.shop.invoices.settings import get_issuer, load_invoice_settings, load_taxing_terms
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.saved_entries import load_entries, save_entries
from coopnode.shop.orders.quotes import compute_quote
from coopnode.shop.orders.tax_exemptions import apply_tax_to_quote
from coopnode.shop.taxes.held_orders import require_tax

ENTRY_TYPE = "empties"


def pay_out_deposits(tx: Transaction, context: NodeContext, sku: str, quantity: int, method: str) -> PriceSchema:
    """Book today's deposit for some containers as paid out, and return the amount. Raises InvalidInputError.

    A negative *quantity* corrects an earlier payout.
    """
    line, currency = _quote_deposit(tx, context, sku)
    total = compute_total([(line, abs(quantity))])
    now_ms = context.env.now_ms()
    day = to_date(now_ms, context.config.zone)
    (subtotal,) = total.subtotals
    entry_id = f"{ENTRY_TYPE} {context.env.random_bytes(8).hex()}"
    sale = replace(
        LedgerEntry(entry_id, ENTRY_TYPE, day, day, currency, now_ms).with_subtotal(subtotal),
        description=f"{quantity} x {line['title']}",
        country=get_issuer(tx, context, load_invoice_settings(tx)).country,
        deposit_minor=subtotal.net_minor,
        paid_minor=total.total_minor,
        payment_method=method,
    )
    payout = -sale if quantity > 0 else sale
    source = f"{ENTRY_TYPE}/{day}"
    save_entries(tx, source, [*load_entries(tx, source), payout])
    return PriceSchema.from_minor(-payout.paid_minor, currency)


def _quote_deposit(tx: Transaction, context: NodeContext, sku: str) -> tuple[QuoteLine, str]:
    """Return a product's deposit line as a sale at the counter would have it, and its currency."""
    terms = load_taxing_terms(tx, context)
    terms.is_for_staff = True
    request: RequestBody = {"items": [[sku, 1]], "requires_shipping": False, "named_taxes": True}
    quote = apply_tax_to_quote(terms, request, compute_quote(terms, request, lambda _sku: None), None)
    deposits = list(filter(is_deposit, quote.lines))
    if not deposits:
        error = InvalidInputError("You have no product '{sku}' with a deposit.", sku=truncate_input(sku))
        raise error.for_field("sku")
    require_tax(tx, context, deposits)
    return deposits[0], quote.currency
