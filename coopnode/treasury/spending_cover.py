"""Whether the treasury can pay for a proposed expense. Like the journal, the answer is for members only."""

from __future__ import annotations

from coopnode.common.i18n import _
from coopnode.common.money import format_minor
from coopnode.core.context import NodeContext
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.treasury.journal import summarize_journal
from coopnode.storage import Transaction
from coopnode.treasury import reports
from coopnode.treasury.rpc_schemas import SpendingCover


def get_spending_cover(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> SpendingCover:
    """Compare an unfinished spending proposal with the treasury's funds in its currency. Empty for other proposals.

    Money that is owed to members, or that other votes have approved and is not yet spent, is not available.
    """
    membership, effect = context.require_membership(), proposal.fields["effect"]
    if effect["kind"] != "spend" or proposal.statement_id in membership.roster.outcomes:
        return SpendingCover()
    if context.scope.replica is ReplicaMode.LIGHT:
        return SpendingCover(
            warning=_("This node does not store the treasury's journal. Ask the treasurer for the balance.")
        )
    currency = effect["currency"]
    approved = {
        approval.poll_id: (approval.amount_minor, approval.currency)
        for approval in reports.list_approved_spending(tx, membership)
    } | {
        poll.poll_id: (poll.effect["amount_minor"], poll.effect["currency"])
        for poll in membership.roster.polls.values()
        if poll.effect["kind"] == "spend" and poll.enact_at_ms is not None and poll.poll_id != proposal.statement_id
    }
    entries = [posted.entry for posted in reports.list_journal_entries(tx, context)]
    summary = summarize_journal(entries, currency, approved)
    committed_minor = max(0, summary.pass_through_minor) + sum(
        max(0, amount_minor - summary.spent_by_poll.get(poll_id, 0))
        for poll_id, (amount_minor, approved_currency) in approved.items()
        if approved_currency == currency
    )
    text = _(
        "Treasury balance: {balance}. Already approved for spending or owed to members: {committed}.",
        balance=format_minor(summary.balance_minor, currency),
        committed=format_minor(committed_minor, currency),
    )
    shortfall_minor = effect["amount_minor"] + committed_minor - summary.balance_minor
    if shortfall_minor <= 0:
        return SpendingCover(text)
    shortfall = format_minor(shortfall_minor, currency)
    return SpendingCover(text, _("The treasury does not cover this expense: it is {amount} short.", amount=shortfall))
