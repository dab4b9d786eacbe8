"""Issue one invoice for all that a customer has received in a month.

Every order gets an `invoice` event with the same number, so credit notes, payments and the accounting export keep
working order by order. The files travel with the first event only. See protocol/spec/trade-accounts.md, section 5.
"""

from __future__ import annotations

import logging
from collections import defaultdict, deque
from collections.abc import Hashable, Iterator, Sequence
from datetime import datetime

from msgspec import Struct

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.modules.trade_accounts.notifications import TradeEvent, notify_seller
from coopnode.modules.trade_accounts.rpc_schemas import InvoiceRunResult
from coopnode.modules.trade_accounts.tables import TradeAccountTable, TradeOrderRow
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.messages import MAX_INT64
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_ORDER_LINES
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.trade_accounts import TRADE_ACCOUNT
from coopnode.shop.invoices import collective, issuing, requirements, signed_accounts
from coopnode.shop.invoices.issuing import InvoiceDraft
from coopnode.shop.orders.handlers import MAX_MESSAGES_PER_SIDE
from coopnode.shop.orders.numbering import INVOICE_SERIES, allocate_number
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import recording, references
from coopnode.shop.payments.status import is_invoiced_monthly

log = logging.getLogger(__name__)

_FAILED_KEY = "monthly_invoice_failed"
"""Prefix of the `meta` keys that hold the day on which a customer's invoice could last not be issued."""


class _Part(Struct, frozen=True):
    thread_id: bytes
    order: OrderState
    draft: InvoiceDraft


def issue_due_invoices(mailbox: MessageBox) -> None:
    """Invoice one customer's shipments of past months. After a failure, that customer is retried the next day.

    One customer per call keeps the write transaction short.
    """
    tx = mailbox.tx
    context = mailbox.context
    now_ms = context.env.now_ms()
    month_ms = get_month_start_ms(context)
    if not mailbox.can_auto_reply:
        return
    table = tx.table(TradeAccountTable)
    for customer_id in dict.fromkeys(row.customer_id for row in table.list_uninvoiced_orders(month_ms)):
        key = f"{_FAILED_KEY} {customer_id.hex()}"
        if tx.meta.get_int(key) == now_ms // DAY_MS:
            continue
        with mailbox.isolate(TRADE_ACCOUNT, part=f"monthly invoice {customer_id.hex()}"):
            if problems := issue_invoices(mailbox, customer_id, month_ms).problems:
                log.warning("A monthly invoice is incomplete: %s", problems[0])
                tx.meta.set_int(key, now_ms // DAY_MS)
                if (account := table.get(context.member_id, customer_id)) is not None:
                    notify_seller(tx, context, account, TradeEvent.INVOICE_FAILED)
            return


def get_month_start_ms(context: NodeContext) -> int:
    """Return when the shop's current month began."""
    now = datetime.fromtimestamp(context.env.now_ms() / 1_000, context.config.zone)
    return int(datetime(now.year, now.month, 1, tzinfo=now.tzinfo).timestamp()) * 1_000


def issue_invoices(mailbox: MessageBox, customer_id: bytes, shipped_before_ms: int = MAX_INT64) -> InvoiceRunResult:
    """Invoice a customer's shipped goods. Orders that cannot share a document get separate invoices."""
    run = InvoiceRunResult([], [])
    groups = defaultdict[Hashable, list[_Part]](list)
    for row in _list_due_orders(mailbox.tx, mailbox.context, customer_id, shipped_before_ms):
        try:
            part = _draft_part(mailbox.tx, mailbox.context, row.thread_id)
        except NodeError as error:
            order_row = mailbox.tx.table(OrderTable).get(row.thread_id, "seller")
            number = "" if order_row is None else order_row.number
            run.problems.append(Message("Order {number}: {reason}", number=number, reason=error.message))
        else:
            days = (part.order.payment_method or {}).get("due_days")
            groups[part.order.buyer, days, collective.get_merge_key(part.draft.invoice)].append(part)
    chunks = deque(chunk for group in groups.values() for chunk in _split(group))
    while chunks:
        parts = chunks.popleft()
        try:
            # Drafted again, because an earlier invoice of this run may have taken the number.
            current = (
                [_draft_part(mailbox.tx, mailbox.context, part.thread_id) for part in parts] if run.numbers else parts
            )
            run.numbers.append(_issue(mailbox, current))
        except NodeError as error:
            if len(parts) == 1:
                run.problems.append(error.message)
            else:  # long texts can make the files too large for one message
                chunks.extendleft((parts[len(parts) // 2 :], parts[: len(parts) // 2]))
    return run


def _list_due_orders(tx: Transaction, context: NodeContext, customer_id: bytes, before_ms: int) -> list[TradeOrderRow]:
    table = tx.table(TradeAccountTable)
    rows = [row for row in table.list_uninvoiced_orders(before_ms) if row.customer_id == customer_id]
    # Only a run by hand bills a voided invoice again, since the seller may have voided it for good.
    for row in table.list_open_orders(customer_id) if before_ms == MAX_INT64 else ():
        order = recording.load_sale(tx, context, row.thread_id)
        if row not in rows and is_invoiced_monthly(order) and issuing.get_uninvoiced_fields(order, with_voided=True):
            rows.append(row)
    return rows


def _draft_part(tx: Transaction, context: NodeContext, thread_id: bytes) -> _Part:
    """Draft one order's share of the invoice. Raises NodeError."""
    order = recording.load_sale(tx, context, thread_id)
    if load_thread(tx, thread_id).next_numbers[order.seller] >= MAX_MESSAGES_PER_SIDE:
        raise InvalidInputError("This order was changed too often. Place a new one.")
    fields = (issuing.get_uninvoiced_fields(order, with_voided=True) or {}) | {"receipt": False}
    try:
        draft, _left_for_next_run = issuing.draft_first_invoice(
            tx, context, thread_id, order, OrderEventKind.INVOICE, fields
        )
    except ProtocolError as error:
        raise InvalidInputError("This action is not possible now: {detail}.", detail=error.detail) from error
    requirements.require_complete(draft.gaps)
    return _Part(thread_id, order, draft)


def _split(parts: Sequence[_Part]) -> Iterator[list[_Part]]:
    """Split orders so that no invoice has more lines than one order can have."""
    chunk: list[_Part] = []
    for part in parts:
        if chunk and sum(len(other.draft.invoice.lines) for other in (*chunk, part)) > MAX_ORDER_LINES:
            yield chunk
            chunk = []
        chunk.append(part)
    yield chunk


def _issue(mailbox: MessageBox, parts: Sequence[_Part]) -> str:
    """Issue one invoice and return its number. Raises InvalidInputError before a number is drawn."""
    first = parts[0]
    shared = {name: value for name, value in first.draft.body.items() if name in ("number", "issued_ms", "due_ms")}
    reference = references.derive_payment_reference(first.thread_id + shared["number"].encode())
    if account := signed_accounts.read_account(first.draft.body):
        shared.update(signed_accounts.write_account(account | {"reference": reference}))
    with (
        i18n.use_locale(issuing.get_language(mailbox.context, first.order)),
        i18n.use_country(get_shop_country(mailbox.tx, mailbox.context)),
    ):
        invoice = collective.merge_invoices([part.draft.invoice for part in parts], reference)
        files = issuing.render_files(invoice)
    allocate_number(mailbox.tx, INVOICE_SERIES, first.draft.drafted_ms, mailbox.context.config.zone)
    summary: dict[str, object] = {"total_minor": invoice.totals.total_minor}
    for part in parts:
        message = mailbox.send(
            ORDER_MESSAGE_KIND,
            {**part.draft.body, **shared, "collective": dict(summary)},
            thread_id=part.thread_id,
            to=[part.order.buyer],
            private=files if part is first else None,
        )
        summary.setdefault("document", message.message_id)
    return invoice.number
