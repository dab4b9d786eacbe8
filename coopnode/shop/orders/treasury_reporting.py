"""Record this member's sales and purchases and publish their monthly totals for the treasury.

Both parties derive sales from order messages automatically. Totals are published at most hourly, so that individual
sales cannot be observed in real time. The exception is a total that the other member has already published.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial

from coopnode.node.governance import parameter_history
from coopnode.node.p2p.messaging import receipts
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import decode_record
from coopnode.protocol.durations import DAY_MS, to_month
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters, scheduled_effects
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.treasury import sales, sales_reports
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.treasury.tables.sales import TreasurySaleTable

MAX_DUE_ORDERS = 2_000
"""Bounds the time to catch up. The orders' own timers record the rest."""
PUBLISH_INTERVAL_MS = 3_600_000
LAST_PUBLISHED_KEY = "accounts_published_at_ms"
"""`meta` key for the time of the last publication."""


def record_order_sales(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> None:
    """Record the sales and returns that an order has produced so far."""
    if order.number:
        save_sales(tx, context, thread_id, _derive_sales(tx, context, thread_id, order))


def record_block_outside_coop(tx: Transaction, state: CoopState) -> None:
    """Keep our sales that are quoted at this block out of the treasury, also after a readmission."""
    tx.meta.set_int(_get_outside_key(state, state.slot), 1)


def _get_outside_key(state: CoopState, slot: int) -> str:
    return f"outside_coop/{state.coop_id.hex()}/{slot}"


def _is_outside_coop(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    quote = order.quote
    if quote is None or quote.get("fee_bp") or get_party_member_id(order.buyer) != get_party_member_id(order.seller):
        return False
    return bool(tx.meta.get_int(_get_outside_key(context.require_state(), quote.get("block", 0))))


def load_arrivals(tx: Transaction, context: NodeContext, order: OrderState) -> sales.ArrivalTimes:
    """Return when an order's messages arrived, if its sales depend on that."""
    if not sales.is_dated_by_arrival(order):
        return sales.NO_ARRIVALS
    return receipts.load_arrival_times(tx, context.member_id, (event.message for event in order.history))


def _derive_sales(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> list[RecognizedSale]:
    if _is_outside_coop(tx, context, order):
        return []
    now_ms = context.env.now_ms()
    arrivals = load_arrivals(tx, context, order)
    order_sales = sales.derive_order_sales(thread_id, order, partial(get_lowest_fee_bp, tx, context), now_ms, arrivals)
    return [*order_sales, *sales.derive_referral_sales(thread_id, order, now_ms, arrivals)]


def _iter_due_orders(tx: Transaction, context: NodeContext) -> Iterator[tuple[bytes, OrderState]]:
    """Yield the orders whose fee may have accrued unrecorded, because the node was off or unsure of its clock."""
    for thread_id, kind in tx.messages.list_due_timers(context.env.now_ms(), MAX_DUE_ORDERS):
        if kind == ORDER_MESSAGE_KIND and (order := reduce_thread(load_thread(tx, thread_id))) and order.number:
            yield thread_id, order


def catch_up(mailbox: MessageBox) -> None:
    """Record and publish the sales that have accrued while the node was off. Nothing expires by this."""
    if mailbox.can_auto_reply:
        with mailbox.isolate(ORDER_MESSAGE_KIND, part="sales totals"):
            for thread_id, order in _iter_due_orders(mailbox.tx, mailbox.context):
                record_order_sales(mailbox.tx, mailbox.context, thread_id, order)
            publish_accounts(mailbox)


def check_message_date(mailbox: MessageBox, message: DirectMessage) -> None:
    """Reject a message that is dated in the future, which would postpone the fee and the bill. The sender retries."""
    if message.sent_at_ms > mailbox.context.env.now_ms() + sales.MAX_CLOCK_LEAD_MS:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "the message is dated more than a day ahead; check the clock")


def save_sales(tx: Transaction, context: NodeContext, thread_id: bytes, thread_sales: Iterable[RecognizedSale]) -> None:
    """Store the sales derived from one order's or commission's messages, from this member's point of view."""
    coop = context.require_coop()
    table = tx.table(TreasurySaleTable)
    if coop.genesis.predecessors:
        stored_ids = table.list_sale_ids(thread_id)  # These stay if a reinstatement changes the seller's `since_ms`.
        thread_sales = [
            sale for sale in thread_sales if sale.sale_id in stored_ids or _is_after_admission(sale, coop.state)
        ]
    table.set_order_sales(thread_id, thread_sales, context.member_id)


def _is_after_admission(sale: RecognizedSale, state: CoopState) -> bool:
    """Return whether the seller had joined this successor co-op. Earlier sales belong to the predecessor's treasury.

    Seller and buyer move at different times, so both go by the roster.
    """
    seller = state.members.get(sale.seller)
    return seller is not None and sale.at_ms >= seller.since_ms


def publish_accounts(mailbox: MessageBox) -> None:
    """Publish this member's monthly sales and purchase totals if they changed, at most hourly.

    Totals that confirm the other member's published ones go out at once: they reveal nothing new, and the trade is
    shown as disputed until then. So do those of past months, which the treasurer may be about to bill and close, and
    all totals on the member's last day, since nothing that they publish after leaving counts.
    """
    tx = mailbox.tx
    now_ms = mailbox.context.env.now_ms()
    own_id = mailbox.context.member_id
    leaves_at_ms = mailbox.context.require_state().departures.get(own_id)
    is_last_day = leaves_at_ms is not None and leaves_at_ms - now_ms <= DAY_MS
    is_due = is_last_day or abs(now_ms - tx.meta.get_int(LAST_PUBLISHED_KEY)) >= PUBLISH_INTERVAL_MS
    rows = []
    for month, currency, counterparty in tx.table(TreasurySaleTable).list_unpublished_accounts():
        account_key = sales_reports.AccountKey(month, currency, counterparty)
        is_ready = is_due or month < to_month(now_ms)
        claim = None if is_ready else _load_new_claim(tx, own_id, account_key)
        if not is_ready and claim is None:
            continue
        entry = build_own_entry(tx, own_id, account_key)
        if claim is not None and not _do_agree(entry, claim):
            continue
        rows.append((sales_reports.ACCOUNT_COLLECTION, account_key.to_key(), entry.to_value()))
        tx.table(TreasurySaleTable).mark_published(month, currency, counterparty)
    if rows:
        if is_due:
            tx.meta.set_int(LAST_PUBLISHED_KEY, now_ms)
        own_records.publish_records(tx, mailbox.context, rows)


def build_unpublished_entries(
    tx: Transaction, context: NodeContext
) -> dict[sales_reports.AccountKey, sales_reports.AccountEntry]:
    """Return this member's totals that are ahead of their published ones. Read-only."""
    coop = context.require_coop()
    due = [
        sale
        for thread_id, order in _iter_due_orders(tx, context)
        for sale in _derive_sales(tx, context, thread_id, order)
        if not coop.genesis.predecessors or _is_after_admission(sale, coop.state)
    ]
    keys = {sales_reports.AccountKey(*account) for account in tx.table(TreasurySaleTable).list_unpublished_accounts()}
    keys.update(sales_reports.build_account(context.member_id, due))
    return {key: build_own_entry(tx, context.member_id, key, due) for key in keys}


def build_own_entry(
    tx: Transaction, own_id: bytes, key: sales_reports.AccountKey, due: Iterable[RecognizedSale] = ()
) -> sales_reports.AccountEntry:
    """Total this member's recorded sales and purchases for one account, published or not, and those that are *due*."""
    rows = tx.table(TreasurySaleTable).list_by_account(key.month, key.currency, key.counterparty)
    by_id = {sale.sale_id: sale for _, sale in rows} | {sale.sale_id: sale for sale in due}
    return sales_reports.build_account(own_id, by_id.values()).get(key, sales_reports.NO_ENTRY)


def _load_new_claim(tx: Transaction, own_id: bytes, key: sales_reports.AccountKey) -> sales_reports.AccountEntry | None:
    """Return the other member's published totals of an account if they differ from this member's published ones."""
    if key.counterparty == own_id:
        return None
    claim = _load_entry(tx, key.counterparty, sales_reports.AccountKey(key.month, key.currency, own_id))
    return None if _do_agree(_load_entry(tx, own_id, key), claim) else claim


def _load_entry(tx: Transaction, member_id: bytes, key: sales_reports.AccountKey) -> sales_reports.AccountEntry:
    value = tx.catalogs.get(StreamId(member_id, STREAM_MEMBERS), sales_reports.ACCOUNT_COLLECTION, key.to_key())
    try:
        return (
            sales_reports.NO_ENTRY
            if value is None
            else sales_reports.parse_account_entry(decode_record(sales_reports.ACCOUNT_COLLECTION, key.to_key(), value))
        )
    except ProtocolError:
        return sales_reports.NO_ENTRY


def _do_agree(first: sales_reports.AccountEntry, second: sales_reports.AccountEntry) -> bool:
    return not sales_reports.is_disputed(first, second) and not sales_reports.is_disputed(second, first)


def get_lowest_fee_bp(tx: Transaction, context: NodeContext, at_ms: int) -> int:
    """Return the co-op's lowest sales fee, in basis points, during the 24 hours before *at_ms*."""
    coop = context.require_coop()
    window_start_ms = at_ms - DAY_MS
    state = scheduled_effects.anticipate_fee(coop.state, at_ms)
    current = state.policy_entries.get(parameters.FEE)
    if current is None or current.since_ms <= window_start_ms:
        return parameters.get_int_parameter(state.policy, parameters.FEE)
    values = parameter_history.get_parameter_history(tx, coop, parameters.FEE, at_ms)
    initial = [change for change in values if change.since_ms <= window_start_ms][-1:]
    in_force = [*initial, *(change for change in values if window_start_ms < change.since_ms <= at_ms)]
    return min(
        (parameters.get_int_parameter({parameters.FEE: change.value}, parameters.FEE) for change in in_force),
        default=0,
    )
