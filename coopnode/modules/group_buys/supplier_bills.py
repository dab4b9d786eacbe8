"""Outside suppliers' bills in the organizer's books. They outlast their group buys."""

from __future__ import annotations

from datetime import date

from msgspec.structs import replace

from coopnode.common.i18n import to_date
from coopnode.modules.group_buys import price_lists, queries
from coopnode.modules.group_buys.rpc_schemas import ReceiveDelivery
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyStatus
from coopnode.shop.ledger import hooks
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import parse_past_day
from coopnode.shop.ledger.saved_entries import load_entries, save_entries


def record_bill(tx: Transaction, context: NodeContext, key: str, group_buy: GroupBuy, request: ReceiveDelivery) -> None:
    """Save or correct the bill for a delivery, and its payment. Raises InvalidInputError for a wrong date."""
    name = _get_name(key, group_buy)
    now_ms = context.env.now_ms()
    today = to_date(now_ms, context.config.zone)
    before = load_entries(tx, name)
    day = parse_past_day(request.date, today, "date") if request.date or not before else before[0].day
    number = " ".join(request.invoice.split())[:64] or (before[0].number if before else key)
    invoice_day = day
    if request.invoice_date:
        invoice_day = parse_past_day(request.invoice_date, today, "invoice_date")
    elif before and before[0].document_day != before[0].day:
        invoice_day = before[0].document_day
    charges = _build_charges(tx, context, name, group_buy, day, number)
    charges = [replace(entry, document_day=invoice_day) for entry in charges]
    # A rate that a correction removes stays with nothing charged, so that a closed period gets its correction.
    entries = {entry.id: replace(entry, invoice=number) if entry.paid_minor else entry - entry for entry in before}
    entries |= {entry.id: replace(entry, sent_ms=before[0].sent_ms if before else now_ms) for entry in charges}
    open_minor = sum(entry.gross_minor - entry.paid_minor for entry in entries.values())
    if request.paid:
        paid_day = parse_past_day(request.paid, today, "paid")
        payments = [entry for entry in entries.values() if entry.paid_minor]
        if open_minor:
            payment = _start_entry(name, group_buy, paid_day, number)
            payment = replace(payment, id=f"{name} payment {len(entries)}", type="payment", number="")
            entries[payment.id] = replace(payment, paid_minor=open_minor, payment_method="transfer", sent_ms=now_ms)
        elif payments:  # Nothing is left to pay, so the date corrects that of the latest payment.
            entries[payments[-1].id] = replace(payments[-1], day=paid_day, document_day=paid_day)
    save_entries(tx, name, entries.values())


def keep_unrecorded_bills(tx: Transaction, context: NodeContext) -> None:
    """Save the bills that are known only from their group buys. Call it before changing or deleting one."""
    for name, entries in _load_unrecorded(tx, context).items():
        save_entries(tx, name, entries)


@hooks.list_ledger_entries.implement
def list_ledger_entries(tx: Transaction, context: NodeContext) -> list[LedgerEntry]:
    """Return the bills that are not saved."""
    return [entry for entries in _load_unrecorded(tx, context).values() for entry in entries]


def _load_unrecorded(tx: Transaction, context: NodeContext) -> dict[str, list[LedgerEntry]]:
    """Return the bills of deliveries under release 0.3 or since a restored backup, dated like their orders."""
    bills = {}
    for key, listed in queries.list_own_group_buys(tx, context).items():
        name = _get_name(key, listed)
        if listed.supplier and listed.status is GroupBuyStatus.BOUGHT and not load_entries(tx, name):
            group_buy = queries.get_own_group_buy(tx, context, key) or listed
            day = to_date(listed.sent_ms or listed.closes_ms, context.config.zone)
            bills[name] = _build_charges(tx, context, name, group_buy, day, key)
    return bills


def _get_name(key: str, group_buy: GroupBuy) -> str:
    return f"supplier_bill/{key}/{group_buy.closes_ms}"  # A later group buy may get the same key.


def _start_entry(name: str, group_buy: GroupBuy, day: date, number: str) -> LedgerEntry:
    entry = LedgerEntry(name, "invoice", day, day, group_buy.currency, order_id=name, number=number, invoice=number)
    return replace(
        entry, party=group_buy.supplier, description=group_buy.title, account=Account.PURCHASES, is_purchase=True
    )


def _build_charges(
    tx: Transaction, context: NodeContext, name: str, group_buy: GroupBuy, day: date, number: str
) -> list[LedgerEntry]:
    total = price_lists.compute_purchase(group_buy, is_received=True)
    base = replace(_start_entry(name, group_buy, day, number), country=get_shop_country(tx, context))
    return [replace(entry, id=f"{name} {entry.tax_key}") for entry in map(base.with_subtotal, total.subtotals)]
