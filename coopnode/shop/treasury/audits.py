"""Audits of disputed trades: a treasurer's requests for proof, and the members' automatic responses.

The result counts only on the node that verified the signatures, so nobody has to take the treasurer's word for it. See
protocol/spec/treasury.md, section 7.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.messaging import receipts
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import (
    THREAD_ID_BYTES,
    DirectMessage,
    get_party_member_id,
    get_party_seat,
    make_party_id,
    make_thread_id,
)
from coopnode.protocol.orders.commissions import COMMISSION
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.treasury import audits, sales
from coopnode.protocol.treasury.audits import AUDIT, MAX_MESSAGES_PER_SIDE, RESPONSE_PERIOD_MS, EvidenceItem
from coopnode.protocol.treasury.sales_reports import AccountEntry, TradeKey, parse_account_entry
from coopnode.shop.orders import treasury_reporting
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from coopnode.shop.treasury.tables.treasury_totals import AuditRow, TreasuryTotalsTable
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot

RETRY_INTERVAL_MS = 3_600_000
"""How often a member checks again whether it can respond, for example once it has received the disputed record."""
MAX_REQUESTS = 2
"""Per member and audit: one for the trade, and one for the orders that only the other member presented."""


def request_proof(mailbox: MessageBox, trade: TradeKey) -> int:
    """Ask both members of a disputed trade for their signed orders, and return the deadline for their responses.

    Replaces an earlier audit of the trade. Raises InvalidInputError if the trade is not disputed.
    """
    tx = mailbox.tx
    context = mailbox.context
    trades = TradeSnapshot(tx, context.require_coop())
    is_known = all(context.require_coop().get_identity(member_id) for member_id in trade[2:])
    if not is_known or trade not in trades.list_disputed_trades(AccountingPeriod(trade[0], trade[0])):
        raise InvalidInputError(
            "These members have no dispute in that month. Run `coopnode treasury show` to list them."
        )
    audit = AuditRow(trade, context.env.random_bytes(THREAD_ID_BYTES), context.env.now_ms() + RESPONSE_PERIOD_MS)
    tx.table(TreasuryTotalsTable).save_audit(audit)
    for member_id in trade[2:]:
        if member_id != context.member_id:
            _send_request(mailbox, audit, member_id, ())
    return audit.deadline_ms


def _validate_message(message: DirectMessage, first: DirectMessage | None) -> None:
    if len(message.recipients) != 1 or (first is not None and (first.kind, first.parties) != (AUDIT, message.parties)):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "an audit is between one treasurer and one member")
    is_request = first is None or first.author == message.author
    if message.number >= (MAX_REQUESTS if is_request else MAX_MESSAGES_PER_SIDE):
        raise ProtocolError(RejectionReason.QUOTA, "the audit has too many messages")
    (audits.check_request if is_request else audits.check_response)(message.body)


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    first = load_thread(mailbox.tx, thread_id).first_message
    if first is None or first.kind != AUDIT:
        return
    trade = first.body["month"], first.body["currency"], first.body["seller"], first.body["buyer"]
    if first.member_id != mailbox.context.member_id:
        _respond(mailbox, first, trade)
    elif (audit := mailbox.tx.table(TreasuryTotalsTable).get_audits().get(trade)) is not None:
        _evaluate(mailbox, audit, thread_id)


def _load_exchange(tx: Transaction, thread_id: bytes) -> tuple[list[DirectMessage], list[dict[str, Any]]]:
    """Return the requests in an audit's thread that await a response, and the bodies of the responses so far."""
    thread = load_thread(tx, thread_id)
    if thread.first_message is None:
        return [], []
    requests, responses = (
        [message for message in thread.by_author.get(party, ()) if message.kind == AUDIT]
        for party in (thread.first_message.author, thread.first_message.recipients[0])
    )
    bodies = [message.body for message in responses]
    return requests[sum(body["last"] for body in bodies) :], bodies


# The audited member


def _respond(mailbox: MessageBox, first: DirectMessage, trade: TradeKey) -> None:
    """Send the requested orders, but only to a treasurer, and only for a trade of ours that is really disputed."""
    tx = mailbox.tx
    context = mailbox.context
    now_ms = context.env.now_ms()
    requests, responses = _load_exchange(tx, first.thread_id)
    if not requests or context.member_id not in trade[2:]:
        return
    coop = context.require_coop()
    terms = reports.get_treasurer_terms(tx, coop).get(first.member_id, [])
    is_entitled = any(first_ms <= now_ms <= last_ms for first_ms, last_ms in terms)
    is_entitled = is_entitled and TradeSnapshot(tx, coop).is_disputed(trade)
    if not is_entitled or not mailbox.can_auto_reply:
        if now_ms < tx.messages.get_last_activity_ms(first.thread_id) + RESPONSE_PERIOD_MS:
            tx.messages.set_timer(first.thread_id, AUDIT, now_ms + RETRY_INTERVAL_MS)
        return
    bodies = _build_response(tx, context, trade, requests[0].body["threads"] or _list_own_threads(tx, context, trade))
    for body in bodies[: MAX_MESSAGES_PER_SIDE - len(responses)]:
        mailbox.send(
            AUDIT, body, thread_id=first.thread_id, to=[first.author], seat=get_party_seat(first.recipients[0])
        )


def _list_own_threads(tx: Transaction, context: NodeContext, trade: TradeKey) -> list[bytes]:
    month, currency, seller, buyer = trade
    is_sold = seller == context.member_id
    rows = tx.table(TreasurySaleTable).list_by_account(month, currency, buyer if is_sold else seller)
    return [thread_id for thread_id, sale in rows if sale.seller == seller]


def _build_response(
    tx: Transaction, context: NodeContext, trade: TradeKey, thread_ids: Iterable[bytes]
) -> list[dict[str, Any]]:
    return audits.encode_response(
        item for thread_id in sorted({*thread_ids}) for item in _iter_evidence(tx, context, trade, thread_id)
    )


def _iter_evidence(
    tx: Transaction, context: NodeContext, trade: TradeKey, thread_id: bytes
) -> Iterator[tuple[bytes, bytes | None]]:
    """Yield an order's messages between the trade's members, with their receipts and without customer data."""
    thread = load_thread(tx, thread_id)
    if thread.first_message is None or thread.first_message.kind not in (ORDER_MESSAGE_KIND, COMMISSION):
        return
    for sent in thread.by_author.values():
        for message in sent:
            if sorted(map(get_party_member_id, message.parties)) == sorted(trade[2:]):
                yield message.signed.to_bytes(), _get_receipt(tx, context, message)


def _get_receipt(tx: Transaction, context: NodeContext, message: DirectMessage) -> bytes | None:
    """Return the other member's receipt, or ours for a late message, since one who backdated it would hide that."""
    stored = tx.messages.get(message.message_id)
    if message.member_id != context.member_id and stored is not None and sales.is_late(message, stored.at_ms):
        return receipts.sign_receipt(tx, context, message.message_id, message.member_id, stored.at_ms)
    return tx.messages.get_receipt(message.message_id, get_party_member_id(message.recipients[0]))


# The treasurer


def _get_thread_id(context: NodeContext, audit: AuditRow, member_id: bytes) -> bytes:
    return make_thread_id(AUDIT, context.member_id, member_id, audit.audit_id)


def _send_request(mailbox: MessageBox, audit: AuditRow, member_id: bytes, thread_ids: Sequence[bytes]) -> None:
    body = dict(zip(("month", "currency", "seller", "buyer"), audit.trade, strict=True))
    threads = {"threads": list(thread_ids[: audits.MAX_REQUESTED_THREADS])}
    mailbox.send(
        AUDIT,
        body | threads,
        thread_id=_get_thread_id(mailbox.context, audit, member_id),
        to=[make_party_id(member_id)],
    )


def _evaluate(mailbox: MessageBox, audit: AuditRow, thread_id: bytes) -> None:
    """Ask each member about the orders that only the other presented, and record the result once it is complete."""
    tx = mailbox.tx
    context = mailbox.context
    now_ms = context.env.now_ms()
    own_id = context.member_id
    members = audit.trade[2:]
    exchanges = {
        member_id: _load_exchange(tx, _get_thread_id(context, audit, member_id))
        for member_id in members
        if member_id != own_id
    }
    is_awaited = any(requests or not responses for requests, responses in exchanges.values())
    if not mailbox.can_auto_reply or (is_awaited and now_ms < audit.deadline_ms):
        tx.messages.set_timer(thread_id, AUDIT, audit.deadline_ms)
        return
    evidence = []
    for member_id, (_, responses) in exchanges.items():
        evidence += _verify(context, audit, member_id, responses)
    if own_id in members:
        thread_ids = [*_list_own_threads(tx, context, audit.trade), *(item.message.thread_id for item in evidence)]
        evidence += _verify(context, audit, own_id, _build_response(tx, context, audit.trade, thread_ids))
    for member_id, (requests, _) in exchanges.items():
        presented = {item.message.thread_id for item in evidence if item.presenter_id == member_id}
        missing = sorted({item.message.thread_id for item in evidence} - presented)
        thread = load_thread(tx, _get_thread_id(context, audit, member_id))
        if missing and not requests and thread.next_numbers.get(make_party_id(own_id)) == 1:
            tx.table(TreasuryTotalsTable).save_audit(
                replace(audit, deadline_ms=now_ms + RESPONSE_PERIOD_MS, proven=None)
            )
            _send_request(mailbox, audit, member_id, missing)
            return  # sending triggers this handler again
    fee_at = partial(treasury_reporting.get_lowest_fee_bp, tx, context)
    proven = audits.prove_trade(audit.trade, evidence, fee_at, now_ms)
    if all(map(_is_valid_entry, proven)):
        tx.table(TreasuryTotalsTable).save_audit(replace(audit, proven=proven))


def _verify(
    context: NodeContext, audit: AuditRow, member_id: bytes, bodies: Iterable[dict[str, Any]]
) -> list[EvidenceItem]:
    coop = context.require_coop()
    return audits.verify_responses(bodies, member_id, audit.trade, coop.coop_id, coop.get_identity)


def _is_valid_entry(entry: AccountEntry) -> bool:
    """Return whether an entry's amounts are in range. Two members can sign orders that add up to more."""
    try:
        parse_account_entry(entry.to_value())
    except ProtocolError:
        return False
    return True


HANDLERS = {AUDIT: MessageHandler(_validate_message, _handle_thread, lambda _: None, lambda _: False)}
