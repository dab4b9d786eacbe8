"""Decide which node a company's trade account belongs to (protocol/spec/trade-accounts.md, section 3.1).

Anyone with an export has the company's keys, so a signature only makes another node a *candidate*. The account follows
once its home node or the seller confirms.
"""

from __future__ import annotations

from contextlib import suppress

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.modules.trade_accounts import accounts, balances
from coopnode.modules.trade_accounts.local_companies import find_local_company
from coopnode.modules.trade_accounts.notifications import TradeEvent, notify_seller
from coopnode.modules.trade_accounts.price_lists import handlers as delivery
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders.trade_accounts import AccountStatus, TradeMessageType

_HOME_FIELDS = ("home", "candidate", "transfer_key")


def review_claim(mailbox: MessageBox, message: DirectMessage, account: TradeAccountRow) -> TradeAccountRow | None:
    """As the seller, check a company's application or move. Return the account if it is from its home node."""
    sender = message.member_id
    sequence = message.body["sequence"]
    key = message.body["transfer_key"]
    if sender == account.home and sequence >= account.sequence:
        updated = account._replace(sequence=sequence, transfer_key=key)
        if account.transfer_key in (b"", key):
            return updated
        return publish_home(mailbox, updated._replace(candidate=b""), account)
    # Anyone with an export can raise the sequence, so it must not keep the company from applying.
    is_new_applicant = (
        sender != account.home
        and message.body["type"] == TradeMessageType.APPLICATION
        and message.body["revision"] > account.application_revision
    )
    is_current = sequence > account.sequence  # otherwise it was sent before a later move or key
    if not is_current and not is_new_applicant:
        return None
    if account.status == AccountStatus.DECLINED:  # there are no terms to protect
        updated = account._replace(home=sender, candidate=b"", sequence=sequence, transfer_key=key)
        return publish_home(mailbox, updated, account)
    if is_current and key == account.transfer_key:
        publish_home(mailbox, account._replace(candidate=sender), account)
    elif sender != account.seller:
        _send_home(mailbox, account, sender)
    return None


def apply_instruction(mailbox: MessageBox, message: DirectMessage, account: TradeAccountRow) -> None:
    """As the seller, follow a `confirm` or `close` message if it is from the account's home node."""
    if message.member_id != account.home:
        return
    if message.body["type"] == TradeMessageType.CLOSE:
        publish_home(mailbox, account._replace(home=b""), account)
    elif message.body["candidate"] == account.candidate:
        decide_move(mailbox, account, is_confirmed=True)


def decide_move(mailbox: MessageBox, account: TradeAccountRow, *, is_confirmed: bool) -> None:
    """As the seller, make an account's candidate its home node, or drop the candidate."""
    home = account.candidate if is_confirmed else account.home
    publish_home(mailbox, account._replace(home=home, candidate=b"", sequence=account.sequence + is_confirmed), account)


def publish_home(mailbox: MessageBox, account: TradeAccountRow, previous: TradeAccountRow) -> TradeAccountRow:
    """As the seller, store and return a changed account, and tell every node that is or was involved."""
    account = account._replace(home_revision=max(mailbox.context.env.now_ms(), previous.home_revision + 1))
    _save_home(mailbox, account, previous)
    for node in sorted({account.home, account.candidate, previous.home, previous.candidate} - {b"", account.seller}):
        _send_home(mailbox, account, node)
    if account.home != previous.home and account.status != AccountStatus.PENDING:
        accounts.send_terms(mailbox, account)
        balances.send_statement(mailbox, account, is_forced=True)
        delivery.handle_account_change(mailbox, account, previous)
    return account


def apply_home(mailbox: MessageBox, message: DirectMessage, account: TradeAccountRow) -> None:
    """Store a seller's `home` message. The seller's own node learns from it only after a restore."""
    body = message.body
    is_first = not account.home_revision and account.seller != mailbox.context.member_id
    if is_first or body["revision"] > account.home_revision:
        fields = {name: body.get(name, b"") for name in _HOME_FIELDS}
        _save_home(
            mailbox, account._replace(**fields, sequence=body["sequence"], home_revision=body["revision"]), account
        )


def report_import(mailbox: MessageBox, message: DirectMessage) -> None:
    """Tell the administrators of a company on this node that a current export was imported on another."""
    company = find_local_company(mailbox, message.body["customer"])
    if company is not None and company.transfer_key == message.body["transfer_key"]:
        company.report_import(CatalogReader(mailbox.tx, mailbox.context).get_member_name(message.member_id))


def _send_home(mailbox: MessageBox, account: TradeAccountRow, node: bytes) -> None:
    if mailbox.context.require_state().is_member(node):
        fields = {name: value for name in _HOME_FIELDS if (value := getattr(account, name))}
        fields |= {"sequence": account.sequence, "revision": account.home_revision}
        accounts.send_to_customer(mailbox, account._replace(home=node), TradeMessageType.HOME, 0, fields)


def _save_home(mailbox: MessageBox, account: TradeAccountRow, previous: TradeAccountRow) -> None:
    """Store an account, and notify the seller and the company of a requested or completed move."""
    tx = mailbox.tx
    context = mailbox.context
    known = tx.table(TradeAccountTable).list_by_customer(account.customer_id)
    tx.table(TradeAccountTable).save(account)
    if account.home == previous.home and account.candidate not in (b"", previous.candidate):
        event = TradeEvent.MOVE_REQUESTED
        node = account.candidate
        is_reported = any(row.candidate == node for row in known)
    elif account.home and account.home == previous.candidate:
        event = TradeEvent.MOVED
        node = account.home
        is_reported = any(row.home == account.home for row in known)
    else:
        return
    notify_seller(tx, context, account, event)
    company = find_local_company(mailbox, account.customer_id)
    if company is not None and account.home == context.member_id and company.transfer_key != account.transfer_key:
        with suppress(NodeError):  # the key was replaced while the seller did not yet listen to this node
            company.announce_key(account.seller)
    if company is not None and previous.home == context.member_id and not is_reported:  # once for all suppliers
        name = CatalogReader(tx, context).get_member_name(node)
        if event is TradeEvent.MOVED:
            company.report_move(Message("Your trade account has moved to the site of {name}.", name=name))
        else:
            company.report_move(Message("Someone asks to move this trade account to the site of {name}.", name=name))
