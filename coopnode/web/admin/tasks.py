"""What awaits the member, apart from the sales and votes that have their own cards on the dashboard."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.features import find_owner
from coopnode.common.i18n import _
from coopnode.core import hooks
from coopnode.core.context import NodeContext
from coopnode.core.hooks import MemberTask
from coopnode.governance.operator_alerts import get_term_end_warning
from coopnode.governance.procedure.views import iter_pending_amendments
from coopnode.governance.views import GovernanceView
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.treasury.models import to_month
from coopnode.storage.database import Transaction, is_storage_failure
from coopnode.storage.tables.orders import OrderFilter
from coopnode.web.manifest import MANIFEST
from coopnode.web.rendering import panels

MAX_STATEMENT_MONTHS = 3


def list_tasks(tx: Transaction, context: NodeContext) -> list[MemberTask]:
    """Return the tasks of the base and the active modules. A source that fails is replaced by a notice."""
    tasks: list[MemberTask] = []
    for source in (_iter_base_tasks, _iter_treasury_tasks, *hooks.list_tasks.load(tx.modules.is_active)):
        try:
            tasks += (task for task in source(tx, context) if task.total)
        except Exception as error:
            if is_storage_failure(error):
                raise
            notice = panels.report_failure(find_owner(source) or MANIFEST, "tasks")
            tasks.append(MemberTask(notice.striptags(), 1, "/admin", "admin:access"))
    return tasks


def _iter_base_tasks(tx: Transaction, context: NodeContext) -> Iterator[MemberTask]:
    roster, member_id = context.require_membership().roster, context.member_id
    count = tx.orders.count(OrderFilter("buyer", needs_action=True))
    path = "/admin/orders?side=buyer&status=needs_action"
    yield MemberTask(_("Purchases that need your attention"), count, path, "purchasing:read")
    applicants = {entry.member_id for entry in tx.gossip_items.list_statements(statements.APPLICATION.encode())}
    yield MemberTask(
        _("Applicants"), len(applicants.difference(roster.current)), "/admin/invitations", "governance:vote"
    )
    count = roster.is_active(member_id) * sum(
        entry.supporter_id != member_id and newcomer_id not in roster.objections
        for newcomer_id, entry in roster.probations.items()
    )
    yield MemberTask(_("New members without a vote"), count, "/admin/membership", "governance:read")
    if roster.members[member_id].status == "dormant":
        yield MemberTask(_("Restore my voting rights"), 1, "/admin/membership", "governance:vote")
    if get_term_end_warning(roster, context.env.now_ms()):
        yield MemberTask(_("The tellers' term ends soon. Propose an election."), 1, "/admin/propose", "governance:vote")
    for poll in roster.polls.values():
        title, path = poll.proposal.fields["title"], f"/votes/{poll.poll_id.hex()}"
        if context.env.now_ms() < poll.opens_at_ms:
            amendments = iter_pending_amendments(tx, GovernanceView(tx, context), poll, member_id)
            count = sum(amendment.can_endorse for amendment in amendments)
            yield MemberTask(_("Amendments to “{title}”", title=title), count, f"{path}#amendments", "governance:vote")
        is_nominated = member_id in list_candidates(poll.effect) and context.env.now_ms() < poll.closes_at_ms
        if is_nominated and member_id not in dict(poll.revisions.responses):
            text = _("You are nominated in “{title}”. Accept or decline before voting closes.", title=title)
            yield MemberTask(text, 1, path, "governance:vote")


def _iter_treasury_tasks(tx: Transaction, context: NodeContext) -> Iterator[MemberTask]:
    if "treasurer" not in context.require_membership().roster.offices:  # nobody could record a payment
        return
    from coopnode.treasury import billing_statements, reports, totals

    month = to_month(context.env.now_ms())
    for _index in range(MAX_STATEMENT_MONTHS):
        month -= 89 if month % 100 == 1 else 1  # YYYYMM
        run = billing_statements.load_statements(tx, context, totals.AccountingPeriod(month, month))
        period = f"{month // 100}-{month % 100:02}"
        path = f"/admin/treasury/statement?period={period}"
        count = sum(key[0] == context.member_id and row.outstanding_minor < 0 for key, row in run.statements.items())
        yield MemberTask(_("Your unpaid statement for {month}", month=period), count, path, "treasury:read")
        if reports.is_treasurer(tx, context):
            count = sum(row.outstanding_minor != 0 for row in run.statements.values()) + len(run.discrepancies)
            yield MemberTask(
                _("Statements and disputes to settle for {month}", month=period), count, path, "treasury:read"
            )
