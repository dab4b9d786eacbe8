"""Join two branches of an order's history, which two copies of this shop have written without knowing of each other.

One branch stands, and the other's events are signed again after it. After a restore, people redo the work that seems
to be missing, so what both branches record counts once. That is a guess, so the order goes into the `fork_report`.
See protocol/spec/messaging.md §3.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from coopnode.common.errors import NodeError
from coopnode.common.schemas import Json
from coopnode.node.p2p.messaging.send_receive import BranchMessage, MessageBox, load_thread
from coopnode.node.state import fork_report
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders import payments, reducer
from coopnode.protocol.orders.bodies import omit_fields, select_fields
from coopnode.protocol.orders.collecting import RECEIPT_ID_PREFIX
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import archive, issuing, requirements
from coopnode.shop.orders import automatic_texts, integration_events, numbering, sending
from coopnode.shop.orders.loading import reduce_thread

_REPLAYED_PREFIX = "replayed_message/"
"""Keys in `meta`, followed by a hex ID: messages of a branch that does not stand, which were dealt with."""
_MONEY_EVENTS = (OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND, OrderEventKind.REPORT_PAYMENT)
_GOODS_EVENTS = (
    OrderEventKind.CANCEL,
    OrderEventKind.SHIPMENT,
    OrderEventKind.RECEIVE,
    OrderEventKind.REQUEST_RETURN,
    OrderEventKind.RECEIVE_RETURN,
)
_DERIVED_EVENTS = (OrderEventKind.UPDATE_PICKUPS, OrderEventKind.CONFIRM_FUNDS, OrderEventKind.PAYMENT_RECEIPT)
_UNBOOKED_EVENTS = (
    OrderEventKind.REQUEST_QUOTE,
    OrderEventKind.QUOTE,
    OrderEventKind.PLACE_ORDER,
    OrderEventKind.ACCEPT,
    OrderEventKind.REJECT,
    OrderEventKind.COMMENT,
)
_DESCRIPTIVE_FIELDS = ("text", "reason", "method", "paid_ms", "payment_id", "shipped_ms", "eta_ms", "restock")
"""What a person may enter differently when they record the same thing again."""


def is_replayed(tx: Transaction, message: DirectMessage) -> bool:
    """Return whether a message of a branch that does not stand was dealt with."""
    return tx.meta.get(_REPLAYED_PREFIX + message.message_id.hex()) is not None


def mark_replayed(tx: Transaction, message: DirectMessage) -> None:
    """Record that a message must not be signed again."""
    tx.meta.set(_REPLAYED_PREFIX + message.message_id.hex(), b"1")


def should_resend(message: DirectMessage) -> bool:
    """Return whether to send an order message again after a restore from backup.

    Quotes and other automatic messages are not resent, because the node generates them again.
    """
    body = message.body
    return (
        (body.get("event") != OrderEventKind.QUOTE or "rfq_lines" in body)
        and body.get("event") not in _DERIVED_EVENTS
        and not str(body.get("payment_id")).startswith(RECEIPT_ID_PREFIX)
        and body.get("reason", body.get("text")) not in automatic_texts.AUTOMATIC_MESSAGES
    )


def can_redate(message: DirectMessage) -> bool:
    """Return whether an order message may get another date. Documents and payments must keep theirs."""
    return message.body.get("event") in (*_UNBOOKED_EVENTS, *_GOODS_EVENTS)


def is_automatic(message: DirectMessage) -> bool:
    """Return whether a node sends such a message by itself, so that it is no conflict if both copies have."""
    return message.body.get("event") == OrderEventKind.ACCEPT or not should_resend(message)


def report_changed_twice(tx: Transaction, thread_id: bytes) -> None:
    """Ask the operator to check an order."""
    with fork_report.edit_report(tx) as report:
        report.changed_twice = sorted({*report.changed_twice, thread_id.hex()})


def join_branches(mailbox: MessageBox, standing: Sequence[DirectMessage], branch: Sequence[BranchMessage]) -> None:
    """Add the events of *branch* to an order that has the *standing* ones. Both are this member's, oldest first.

    The last messages of *branch* may be in the order already, if the standing branch is the shorter one.
    """
    tx = mailbox.tx
    thread_id = branch[0].message.thread_id
    if not all(map(is_automatic, standing)) and not all(is_automatic(entry.message) for entry in branch):
        report_changed_twice(tx, thread_id)
    replay = _BranchReplay(mailbox, thread_id, standing)
    for entry in branch:
        if should_resend(entry.message) and not is_replayed(tx, entry.message):
            with suppress(ProtocolError):  # The thread is full, and the order is reported.
                replay.add(entry)
    order = replay.load_order()
    if order is not None and get_party_member_id(order.seller) == mailbox.context.member_id:
        # The index goes by the number of events, which need not have changed.
        integration_events.index_documents(tx, thread_id, order)


class _BranchReplay:
    """Adds one branch's events to an order, one by one."""

    def __init__(self, mailbox: MessageBox, thread_id: bytes, standing: Sequence[DirectMessage]) -> None:
        self._mailbox = mailbox
        self._tx = mailbox.tx
        self._thread_id = thread_id
        self._standing_ids = {message.message_id for message in standing}
        self._unmatched = list(standing)
        """The standing events that no event of the other branch has been found to repeat."""

    def load_order(self) -> OrderState | None:
        """Return the order, or None while some of its messages are on their way."""
        thread = load_thread(self._tx, self._thread_id)
        order = reduce_thread(thread)
        is_complete = order is not None and len(order.history) == sum(thread.next_numbers.values())
        return order if is_complete else None

    def add(self, entry: BranchMessage) -> None:
        """Make an event count, unless it repeats a standing one. Raises ProtocolError if the thread is full."""
        message = entry.message
        body = message.body
        kind = body.get("event")
        order = self.load_order()
        is_stored = self._tx.messages.get(message.message_id) is not None
        is_applied = is_stored and (order is None or _is_applied(order, message))
        twin = self._pop_twin(message)
        if not is_applied:
            mark_replayed(self._tx, message)
            if order is not None and _is_recorded(order, body):
                return
            # A transaction's ID must reach the order, or its source would report the money again.
            if twin is not None and "payment_id" not in body:
                self._report_repetition()
                return
            if order is None:
                self._mailbox.send_again(entry)
            elif kind in archive.DOCUMENT_EVENTS:
                self._add_document(order, entry, is_stored=is_stored)
            elif _is_allowed(order, order.get_side(message.author), body):
                self._mailbox.send_again(entry)
            else:
                # An ignored event shows in the history what was lost. Late messages may also still make it valid.
                if not is_stored and (kind in (*_MONEY_EVENTS, *_GOODS_EVENTS) or not _is_local(order)):
                    self._mailbox.send_again(entry)
                return
        if kind in _MONEY_EVENTS:
            self._reverse_repeated_money(message, twin)

    def _pop_twin(self, message: DirectMessage) -> DirectMessage | None:
        """Return the standing event that records the same money or goods, if any. Each is returned once."""
        kind = message.body.get("event")
        if kind not in (*_MONEY_EVENTS, *_GOODS_EVENTS):
            return None
        rivals = self._list_rivals(message)
        if kind in _MONEY_EVENTS and not _sum_amounts(rivals):  # It was taken back.
            return None
        facts = omit_fields(message.body, *_DESCRIPTIVE_FIELDS)
        twin = next((rival for rival in rivals if omit_fields(rival.body, *_DESCRIPTIVE_FIELDS) == facts), None)
        if twin is not None:
            self._unmatched.remove(twin)
        return twin

    def _list_rivals(self, message: DirectMessage) -> list[DirectMessage]:
        """Return the standing events that *message* may repeat. Transactions with different IDs are different."""
        body = message.body
        return [
            other
            for other in self._unmatched
            if other.author == message.author
            and select_fields(other.body, "event", "currency") == select_fields(body, "event", "currency")
            and not ("payment_id" in body and other.body.get("payment_id", body["payment_id"]) != body["payment_id"])
        ]

    def _reverse_repeated_money(self, message: DirectMessage, twin: DirectMessage | None) -> None:
        """Take back what an applied payment or refund repeats: all of a twin, or else what is more than was due."""
        if (order := self.load_order()) is None:
            return
        body = message.body
        rivals = [twin] if twin else self._list_rivals(message)
        repeated_minor = body["amount_minor"]
        if twin is None:
            excess_minor = _get_excess_minor(order, body)
            repeated_minor = max(0, min(repeated_minor, _sum_amounts(rivals), excess_minor))
        if not repeated_minor:
            return
        entered = rivals[0] if "payment_id" in body else message  # The entry by hand is the one to correct.
        reversal = {
            **select_fields(entered.body, "event", "currency", "method", "paid_ms"),
            "amount_minor": -repeated_minor,
        }
        side = order.get_side(message.author)
        if _is_allowed(order, side, reversal):
            sending.send_event(self._mailbox, order, side, reversal)
            self._report_repetition()

    def _report_repetition(self) -> None:
        with fork_report.edit_report(self._tx) as report:
            report.counted_once = sorted({*report.counted_once, self._thread_id.hex()})

    def _add_document(self, order: OrderState, entry: BranchMessage, *, is_stored: bool) -> None:
        """Add an invoice or credit note. One that does not fit stays on file as an ignored event, and is reported."""
        body = _omit_stated_taxes(order, entry.message.body)
        if body["event"] == OrderEventKind.INVOICE and not _is_allowed(order, OrderSide.SELLER, body):
            order = self._void_competing_invoices(order, body)
        if not is_stored or _is_allowed(order, OrderSide.SELLER, body):
            sending.send_event(self._mailbox, order, OrderSide.SELLER, body, entry.private or None)
            order = self.load_order() or order
        totals = {issued.number: issued.document_total_minor for issued in (*order.invoices, *order.credit_notes)}
        number = body["number"]
        model = archive.unpack_model(entry.private)
        if not _is_recorded(order, body) or (model is not None and model.totals.total_minor != totals[number]):
            report_changed_twice(self._tx, self._thread_id)
            with fork_report.edit_report(self._tx) as report:
                report.unrecorded_invoices[number] = self._thread_id.hex()

    def _void_competing_invoices(self, order: OrderState, invoice: Mapping[str, Any]) -> OrderState:
        """Void the standing branch's invoices if that makes room for *invoice*, and return the order.

        The buyer holds two invoices for one supply, so the books need both, and a credit note for one of them.
        """
        numbering.advance_counters(self._tx, order)
        credit_notes: list[Json] = []
        voided = order
        try:
            for issued in order.invoices:
                is_open = issued.open_items or issued.open_shipping
                if is_open and "collective" not in issued.body and issued.message_id in self._standing_ids:
                    fields = issuing.build_full_credit_note(order, issued.number)
                    draft = issuing.draft_invoice(
                        self._tx, self._mailbox.context, self._thread_id, order, OrderEventKind.CREDIT_NOTE, fields
                    )
                    requirements.require_complete(draft.gaps)
                    body = draft.body | {"number": f"-{len(credit_notes)}"}  # The real numbers are drawn below.
                    voided = reducer.validate_event(voided, OrderSide.SELLER, body)
                    credit_notes.append(fields)
            reducer.validate_event(voided, OrderSide.SELLER, invoice)
            for fields in credit_notes:
                issuing.issue_invoice(self._mailbox, self._thread_id, order, OrderEventKind.CREDIT_NOTE, fields)
                order = self.load_order() or order
                with fork_report.edit_report(self._tx) as report:
                    report.voided_invoices[fields["invoice"]] = invoice["number"]
        except (NodeError, ProtocolError):
            return order
        return order


def _is_local(order: OrderState) -> bool:
    return get_party_member_id(order.buyer) == get_party_member_id(order.seller)


def _is_applied(order: OrderState, message: DirectMessage) -> bool:
    return any(event.message.message_id == message.message_id and event.reason is None for event in order.history)


def _is_recorded(order: OrderState, body: Mapping[str, Any]) -> bool:
    """Return whether an order has the very transaction or document that an event names."""
    if body.get("event") in archive.DOCUMENT_EVENTS:
        documents = (*order.invoices, *order.credit_notes)
        return any((issued.number, issued.issued_ms) == (body["number"], body["issued_ms"]) for issued in documents)
    return (
        body.get("event") in _MONEY_EVENTS and "payment_id" in body and payments.has_payment(order, body["payment_id"])
    )


def _is_allowed(order: OrderState, side: OrderSide, body: Mapping[str, object]) -> bool:
    try:
        reducer.validate_event(order, side, body)
    except ProtocolError:
        return False
    return True


def _sum_amounts(sent: Sequence[DirectMessage]) -> int:
    return sum(message.body["amount_minor"] for message in sent)


def _get_excess_minor(order: OrderState, body: Mapping[str, Any]) -> int:
    """Return by how much an order's payments or refunds, whichever *body* is, exceed what was due."""
    if body.get("currency", order.currency) != order.currency or body["event"] == OrderEventKind.REPORT_PAYMENT:
        return 0
    return order.balance_due_minor if body["event"] == OrderEventKind.REFUND else -order.balance_due_minor


def _omit_stated_taxes(order: OrderState, body: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return an invoice without the taxes that another has stated in the same way, since a line takes only one."""
    quoted = {number: line.quoted for number, line in enumerate(order.lines)}
    taxes = [
        stated
        for stated in body.get("taxes", ())
        if select_fields(stated, "tax_bp", "tax_category")
        != select_fields(quoted.get(stated["line"], {}), "tax_bp", "tax_category")
    ]
    return {**body, "taxes": taxes} if taxes else omit_fields(body, "taxes")
