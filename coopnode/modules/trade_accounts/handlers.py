"""Message handler for trade accounts. It runs on the seller's node and on the customer's, which can be the same."""

from __future__ import annotations

import json
import re

from coopnode.modules.trade_accounts import accounts, balances, monthly_invoices, moves
from coopnode.modules.trade_accounts.local_companies import is_local_customer
from coopnode.modules.trade_accounts.notifications import TradeEvent, notify_customer, notify_seller
from coopnode.modules.trade_accounts.price_lists import handlers as delivery
from coopnode.modules.trade_accounts.privacy import DECLINED_RETENTION_DAYS
from coopnode.modules.trade_accounts.tables import CreditEntryRow, TradeAccountRow, TradeAccountTable
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import trade_accounts
from coopnode.protocol.orders.bodies import omit_fields
from coopnode.protocol.orders.trade_accounts import CUSTOMER_TYPES, TRADE_ACCOUNT, AccountStatus, TradeMessageType
from coopnode.shop.buyers.guests import blocklist

BANK_REFERENCE = re.compile(r"[0-9-]{10} bank:[0-9a-f/]+")
MAX_PENDING_PER_NODE = 200
"""Further applications through one node wait there until the seller has decided on some."""


def _admit_message(mailbox: MessageBox, message: DirectMessage) -> None:
    trade_accounts.verify_company_signature(message, mailbox.context.require_coop().origin_id)
    table = mailbox.tx.table(TradeAccountTable)
    seller, home = trade_accounts.get_seller_and_home(message)
    body = message.body
    is_unknown_move = body["type"] == TradeMessageType.MOVE and table.get(seller, body["customer"]) is None
    is_new = is_unknown_move or body["type"] == TradeMessageType.APPLICATION
    if is_new and table.count_pending(seller, home) >= MAX_PENDING_PER_NODE:
        raise ProtocolError(RejectionReason.QUOTA, "too many applications from this node await a decision")


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    message = load_thread(mailbox.tx, thread_id).first_message
    if message is None:
        return
    seller, home = trade_accounts.get_seller_and_home(message)
    body = message.body
    is_seller = seller == mailbox.context.member_id
    if is_seller and not mailbox.can_auto_reply and body["type"] in CUSTOMER_TYPES and home != seller:
        mailbox.tx.messages.set_timer(thread_id, TRADE_ACCOUNT, 0)  # a move needs an answer
        return
    previous = mailbox.tx.table(TradeAccountTable).get(seller, body["customer"])
    account = previous or TradeAccountRow(seller, body["customer"], home, updated_at_ms=mailbox.context.env.now_ms())
    if body["type"] in (TradeMessageType.APPLICATION, TradeMessageType.MOVE):
        _apply_customer_message(mailbox, message, account, previous)
    elif body["type"] in CUSTOMER_TYPES:
        if is_seller:
            _apply_notice(mailbox, message, previous)
    elif not is_seller and previous is None and not is_local_customer(mailbox, body["customer"]):
        mailbox.tx.messages.delete_thread(thread_id)
    elif body["type"] == TradeMessageType.HOME:
        moves.apply_home(mailbox, message, account)
    elif body["type"] == TradeMessageType.TERMS:
        with destinations.review_if_suspect(mailbox.tx, mailbox.context, mailbox.context.env, thread_id):
            _apply_terms(mailbox, message, account, previous)
    elif body["type"] == TradeMessageType.STATEMENT:
        _apply_statement(mailbox.tx, message, account)
    elif is_seller:
        fields = (body["revision"], body["amount_minor"], body["currency"], body.get("reference", ""))
        entry = CreditEntryRow(thread_id, account.customer_id, *fields)
        with destinations.review_if_suspect(mailbox.tx, mailbox.context, mailbox.context.env, thread_id):
            _add_credit(mailbox.tx.table(TradeAccountTable), entry)
        balances.pay_from_top_up(mailbox, entry)
        balances.review_account(mailbox, account)


def _add_credit(table: TradeAccountTable, entry: CreditEntryRow) -> None:
    """Store an entry, unless its bank transaction was credited again after a restore, before this one came back."""
    earlier = table.list_credits(entry.customer_id) if BANK_REFERENCE.fullmatch(entry.reference) else ()
    if not any((row.reference, row.amount_minor) == (entry.reference, entry.amount_minor) for row in earlier):
        table.add_credit(entry)


def _apply_notice(mailbox: MessageBox, message: DirectMessage, account: TradeAccountRow | None) -> None:
    if message.body["type"] == TradeMessageType.IMPORT:
        moves.report_import(mailbox, message)
    elif account is not None:
        moves.apply_instruction(mailbox, message, account)
    mailbox.tx.messages.delete_thread(message.thread_id)


def _apply_customer_message(
    mailbox: MessageBox, message: DirectMessage, account: TradeAccountRow, previous: TradeAccountRow | None
) -> None:
    tx = mailbox.tx
    body = message.body
    now_ms = mailbox.context.env.now_ms()
    is_seller = account.seller == mailbox.context.member_id
    needs_terms = False
    if is_seller and account.is_company:
        if (reviewed := moves.review_claim(mailbox, message, account)) is None:
            tx.messages.delete_thread(message.thread_id)
            return
        account = reviewed
    is_application = body["type"] == TradeMessageType.APPLICATION
    if is_application and _is_new_application(account, body["revision"]):
        _supersede(tx, account.application_thread)
        details = accounts.load_private_part(tx, message)
        is_open = body["revision"] > account.answered_revision and account.status == AccountStatus.DECLINED
        account = account._replace(
            name=details.get("name", ""),
            details=json.dumps(details, ensure_ascii=False),
            status=AccountStatus.PENDING.value if is_open else account.status,
            application_revision=body["revision"],
            application_thread=message.thread_id,
            updated_at_ms=now_ms,
        )
        is_pending = account.status == AccountStatus.PENDING
        if is_pending and is_seller and blocklist.is_applicant_refused(tx, account.customer_id, account.home):
            account = _decline(mailbox.context, account)
            needs_terms = True
        elif is_pending:
            notify_seller(tx, mailbox.context, account, TradeEvent.APPLIED)
            notify_customer(mailbox, account, TradeEvent.APPLIED)
    elif is_application and is_seller and account.application_thread != message.thread_id:
        tx.messages.delete_thread(message.thread_id)
        needs_terms = True  # a node that knew them would not apply
    elif not is_application and is_seller and previous is None:
        # The account was erased here. Declining lets the company apply again.
        account = _decline(mailbox.context, account)._replace(
            application_thread=message.thread_id,  # so that the message is erased with the account
        )
        needs_terms = True
    tx.table(TradeAccountTable).save(account)
    if is_seller and needs_terms and account.status != AccountStatus.PENDING:
        accounts.send_terms(mailbox, account)
        balances.send_statement(mailbox, account, is_forced=True)


def _decline(context: NodeContext, account: TradeAccountRow) -> TradeAccountRow:
    currency = account.currency or context.config.currency or "XXX"
    return account._replace(status=AccountStatus.DECLINED.value, currency=currency)


def _is_new_application(account: TradeAccountRow, revision: int) -> bool:
    """Return whether an application replaces the details. Those under review or approved are never replaced."""
    if revision <= account.application_revision:
        return False
    is_answered = revision <= account.answered_revision  # the answer was recovered first
    return is_answered or not account.application_revision or account.status == AccountStatus.DECLINED


def _apply_terms(
    mailbox: MessageBox, message: DirectMessage, account: TradeAccountRow, previous: TradeAccountRow | None
) -> None:
    body = message.body
    if body["revision"] <= account.terms_revision:
        return
    _supersede(mailbox.tx, account.terms_thread)
    is_reopened = body["status"] == AccountStatus.DECLINED and account.application_revision > body["application"]
    private = accounts.load_private_part(mailbox.tx, message)
    if account.seller == mailbox.context.member_id and "name" in private:  # details that staff have entered
        details = omit_fields(private, "exemptions", "text")
        account = account._replace(name=details["name"], details=json.dumps(details, ensure_ascii=False))
    terms = {
        "status": AccountStatus.PENDING.value if is_reopened else body["status"],
        **{name: body[name] for name in ("currency", "credit_limit_minor", "payment_days")},
        **{name: body.get(name, "") for name in ("exemption_reason", "price_list")},
        **{name: int(body.get(name, False)) for name in ("monthly_invoice", "vat_id_verified")},
        "note": private.get("text", ""),
    }
    has_changed = account._replace(**terms) != account
    account = account._replace(
        **terms,
        answered_revision=body["application"],
        terms_revision=body["revision"],
        terms_thread=message.thread_id,
        updated_at_ms=mailbox.context.env.now_ms(),
    )
    mailbox.tx.table(TradeAccountTable).save(account)
    if has_changed and not is_reopened:
        is_same_status = previous is not None and previous.status == account.status
        notify_customer(mailbox, account, TradeEvent.CHANGED if is_same_status else TradeEvent(account.status))
    if has_changed and account.seller == mailbox.context.member_id and mailbox.can_send:
        delivery.handle_account_change(mailbox, account, previous)
        balances.review_account(mailbox, account)


def _apply_statement(tx: Transaction, message: DirectMessage, account: TradeAccountRow) -> None:
    if message.body["revision"] > account.statement_revision:
        balances.save_statement(tx, account, message.body, message.thread_id)
    elif message.thread_id != account.statement_thread:
        _supersede(tx, message.thread_id)


def _supersede(tx: Transaction, thread_id: bytes) -> None:
    if thread_id:
        tx.messages.delete_thread(thread_id)


def _run_tasks(mailbox: MessageBox) -> None:
    """Erase declined and unanswered applications, and issue the monthly invoices that are due."""
    before_ms = mailbox.context.env.now_ms() - DECLINED_RETENTION_DAYS * DAY_MS
    for account in mailbox.tx.table(TradeAccountTable).list_unapproved(before_ms):
        accounts.erase_account(mailbox.tx, account)
    monthly_invoices.issue_due_invoices(mailbox)


HANDLERS = {
    TRADE_ACCOUNT: MessageHandler(
        lambda message, _: trade_accounts.check_trade_message(message),
        _handle_thread,
        _run_tasks,
        lambda _: False,
        _admit_message,
    )
}
