"""The bank's open work, which the dashboard shows and which keeps the module switched on."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message, _
from coopnode.modules.bank.direct_debits import service as mandates
from coopnode.modules.bank.rpc_schemas import TransactionStatus
from coopnode.modules.bank.tables import BankTransactionTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.ledger import hooks as ledger_hooks
from coopnode.shop.ledger.periods import DateRange


@hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Count the mandates that this member has given or holds, and the transactions that await a decision."""
    mailbox = MessageBox(tx, context)
    obligations = []
    threads = (*mandates.list_own_threads(mailbox), *mandates.list_member_threads(mailbox)) if context.coop else ()
    if count := len({thread.thread_id for thread in threads if thread.state.grant}):
        obligations.append(Message("Direct debit mandates: {count}", count=count))
    if count := tx.table(BankTransactionTable).count_by_status().get(TransactionStatus.REVIEW, 0):
        obligations.append(Message("Bank transactions to review: {count}", count=count))
    return obligations


@hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[hooks.MemberTask]:
    """Count the transactions that await a decision."""
    count = tx.table(BankTransactionTable).count_by_status().get(TransactionStatus.REVIEW, 0)
    yield hooks.MemberTask(_("Bank transactions to review"), count, "/admin/bank", "payments:read")


@ledger_hooks.list_closing_warnings.implement
def list_closing_warnings(tx: Transaction, period: DateRange) -> list[Message]:
    """Count the period's transactions that await a decision."""
    rows = tx.table(BankTransactionTable).list_between(str(period.first), str(period.last))
    count = sum(row.status == TransactionStatus.REVIEW for row in rows)
    return [Message("Bank transactions to review: {count}", count=count)] if count else []
