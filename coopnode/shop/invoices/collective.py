"""Merge the invoices of several orders into one collective invoice. Pure functions.

EN 16931 has one order reference per invoice, so each line names its orders itself: the purchase order as the line's
object identifier (BT-128), and both numbers in its note (BT-127).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from decimal import ROUND_HALF_UP
from itertools import chain

from msgspec.structs import replace

from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.shop.invoices import models
from coopnode.shop.invoices.bank_accounts import identify_account


def get_merge_key(invoice: models.Invoice) -> Hashable:
    """Return a value that is equal for invoices that one document can state."""
    categories = {breakdown.tax.category for breakdown in invoice.taxes}
    return (
        replace(invoice.buyer, email="", phone=""),
        invoice.currency,
        identify_account(invoice.account),
        TaxCategory.OUT_OF_SCOPE in categories,  # BR-O-11
        invoice.deliver_to if TaxCategory.INTRA_COMMUNITY in categories else None,  # BR-IC-12
    )


def merge_invoices(parts: Sequence[models.Invoice], payment_reference: str) -> models.Invoice:
    """Return one invoice for *parts*, which have the same number and merge key, with texts in the current locale.

    Its total is exactly the sum of theirs. Tax is computed once per rate (BR-CO-17), and the rounding amount takes up
    the difference. Named taxes stay as they were charged on each sale.
    """
    taxes = tuple(_merge_taxes(parts))

    def add_up(name: str) -> int:
        return sum(getattr(part.totals, name) for part in parts)

    tax_minor = sum(breakdown.tax_minor for breakdown in taxes)
    totals = replace(
        models.DocumentTotals(**{name: add_up(name) for name in models.DocumentTotals.__struct_fields__}),
        tax_minor=tax_minor,
        gross_minor=add_up("net_minor") + tax_minor,
        rounding_minor=add_up("total_minor") - add_up("net_minor") - tax_minor,
    )
    base = next((part for part in parts if part.totals.payable_minor > 0), parts[0])  # it has the payment terms
    dates_ms = [part.shipped_ms or part.issued_ms for part in parts]
    is_one_order = len({part.purchase_order_number for part in parts}) == 1
    lines = chain.from_iterable(map(_label_lines, parts))
    return replace(
        base,
        order_number="",
        purchase_order_number=base.purchase_order_number if is_one_order else "",
        deliver_to=base.deliver_to if len({part.deliver_to for part in parts}) == 1 else None,
        shipping_method="",
        shipped_ms=0,
        period_ms=(min(dates_ms), max(dates_ms)),
        lines=tuple(replace(line, number=number, part=0) for number, line in enumerate(lines, 1)),
        allowances=tuple(_label_adjustment(part, share) for part in parts for share in part.allowances),
        charges=tuple(_label_adjustment(part, share) for part in parts for share in part.charges),
        taxes=taxes,
        itemized_taxes=tuple(_merge_itemized_taxes(parts)),
        tax_notes=tuple(dict.fromkeys(note for part in parts for note in part.tax_notes)),
        tax_registrations=tuple(dict.fromkeys(number for part in parts for number in part.tax_registrations)),
        totals=totals,
        account=base.account and replace(base.account, reference=payment_reference),
        orders=tuple(models.InvoicedOrder(part.order_id, part.taxes) for part in parts),
    )


def get_tax_corrections(invoice: models.Invoice, order_id: str) -> dict[models.DocumentTax, int]:
    """Return what to add to one order's tax amounts so that those of all orders add up to the invoice's.

    The difference for each rate goes to the first order that has this rate.
    """
    corrections = {}
    for breakdown in invoice.taxes:
        shares = [
            (order.order_id, part) for order in invoice.orders for part in order.taxes if part.tax == breakdown.tax
        ]
        if shares and shares[0][0] == order_id:
            corrections[breakdown.tax] = breakdown.tax_minor - sum(part.tax_minor for _id, part in shares)
    return corrections


def _merge_taxes(parts: Sequence[models.Invoice]) -> Iterator[models.TaxBreakdown]:
    breakdowns = [breakdown for part in parts for breakdown in part.taxes]
    for tax in sorted({breakdown.tax for breakdown in breakdowns}, key=lambda tax: (tax.category, tax.percent)):
        same = [breakdown for breakdown in breakdowns if breakdown.tax == tax]
        net_minor = sum(breakdown.net_minor for breakdown in same)
        tax_minor = int((net_minor * tax.percent / 100).to_integral_value(ROUND_HALF_UP))
        if any(part.itemized_taxes for part in parts):
            tax_minor = sum(breakdown.tax_minor for breakdown in same)
        reasons = (reason for breakdown in same for reason in breakdown.exemption_reason.split("; "))
        reason = "; ".join(dict.fromkeys(filter(None, reasons)))
        yield models.TaxBreakdown(tax, net_minor, tax_minor, reason, same[0].exemption_code)


def _merge_itemized_taxes(parts: Sequence[models.Invoice]) -> Iterator[models.ItemizedTax]:
    if not any(part.itemized_taxes for part in parts):
        return
    groups = defaultdict(list)
    for tax in chain.from_iterable(part.list_taxes() for part in parts):
        groups[tax.place, tax.name, tax.percent].append(tax)
    for key, taxes in groups.items():
        yield models.ItemizedTax(*key, sum(tax.net_minor for tax in taxes), sum(tax.tax_minor for tax in taxes))


def _label_lines(part: models.Invoice) -> Iterator[models.DocumentLine]:
    facts = [_("Order {number}", number=part.order_number)]
    if part.purchase_order_number:
        facts.append(_("Purchase order {number}", number=part.purchase_order_number))
    if part.shipped_ms:
        facts.append(i18n.format_calendar_date(i18n.to_date(part.shipped_ms, part.zone)))
    for line in part.lines:
        yield replace(line, note=", ".join(facts), purchase_order_number=part.purchase_order_number)


def _label_adjustment(part: models.Invoice, share: models.DocumentAdjustment) -> models.DocumentAdjustment:
    return replace(share, reason=f"{share.reason or _('Discount')} ({part.purchase_order_number or part.order_number})")
