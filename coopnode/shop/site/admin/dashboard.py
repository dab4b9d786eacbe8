"""Admin dashboard, with the tasks that await the member, and health page."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta

from aiohttp import web

from coopnode.common.features import find_owner
from coopnode.common.i18n import _, format_month
from coopnode.common.schemas import Json
from coopnode.node.catalog import publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import MemberSchema
from coopnode.node.governance.ballot_status import list_unconfirmed_ballots
from coopnode.node.governance.members.rpc_schemas import ReconnectToCoop
from coopnode.node.governance.operator_alerts import (
    get_term_end_warning,
    get_treasurer_warning,
    is_losing_second_teller,
)
from coopnode.node.governance.procedure.views import iter_pending_amendments
from coopnode.node.governance.views import GovernanceView
from coopnode.node.inventory import operations as inventory_operations
from coopnode.node.inventory.rpc_schemas import ListInventory
from coopnode.node.runtime import operations as node_operations
from coopnode.node.runtime.backups.status import build_shop_report
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.runtime.recovery.destinations import diagnose_destinations
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.server.monitoring import peer_status
from coopnode.node.server.monitoring.readiness import READINESS_KEY
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import MemberTask
from coopnode.node.storage import Transaction
from coopnode.node.storage.database import is_storage_failure
from coopnode.protocol.durations import add_months, to_month
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.shop.governance.admin import joining
from coopnode.shop.moderation import decisions
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders import sales_reports
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.payments.methods import load_payment_methods
from coopnode.shop.payments.providers import is_test_method
from coopnode.shop.site import MANIFEST, panels
from coopnode.shop.site.admin import lists, onboarding
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.web_operations import ShowOverview

MAX_DASHBOARD_ITEMS = 5
"""Pending items shown on the dashboard. The rest are on their own pages."""
MAX_STATEMENT_MONTHS = 3
SALES_DAYS = 30
_RECONNECTED = flash("reconnected", "A member answered there, and the address is saved.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the dashboard routes."""
    node = admin.node

    async def show_dashboard(request: web.Request) -> web.StreamResponse:
        """Show pending tasks and the shop's status."""
        if joining.is_waiting(node.context):
            return see_other(joining.PATH)
        report = await connectivity.get_report(node)
        liveness_report = await liveness.get_report(node)
        zone = await lists.get_time_zone(node)
        today = lists.get_today(node, zone)
        periods = sales_reports.split_periods(today - timedelta(days=SALES_DAYS - 1), today, zone)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            governance = GovernanceView(tx, node.context, catalog)
            waiting = ListOrders(needs_action=True, limit=MAX_DASHBOARD_ITEMS)
            low_stock = ListInventory(MAX_DASHBOARD_ITEMS, stock="low", is_published=True, sort="stock")
            return {
                "shop": catalog.get_member(node.context.member_id, include_hidden=True),
                "moderation": decisions.get_tasks(tx, node.context),
                "orders": order_operations.list_orders(tx, node.context, waiting),
                "sales": sales_reports.sum_sales(tx, periods),
                "sales_days": periods.first_days,
                "today": today.isoformat(),
                "order_days": tx.table(OrderTable).count_open_by_day(),
                "open_count": tx.table(OrderTable).count_open_sales(),
                "low_stock": inventory_operations.list_inventory(tx, node.context, low_stock),
                "polls": [*governance.list_awaiting_ballot(), *governance.list_awaiting_second()],
                "unconfirmed_ballots": list_unconfirmed_ballots(tx, node.context),
                "connectivity": report,
                "liveness": liveness_report,
                "backup": build_shop_report(tx, node.context),
                "paused_destinations": diagnose_destinations(tx, node.context),
                "tasks": list_tasks(tx, node.context),
                "failed_job_count": sum(tx.jobs.count_failing().values()),
                "notices": onboarding.get_node_notices(node),
                "checklist": onboarding.get_checklist(tx, catalog, node, report),
                "publication": publication_status.get_publication_status(tx, node.context),
            }

        return await admin.render_page(request, "admin/dashboard.html", build)

    async def load_health(request: web.Request, _form: Form) -> PageValues:
        """Show connectivity and replication status in non-technical terms."""
        report = await connectivity.get_report(node)
        snapshot = peer_status.take_snapshot(node)
        unready_reasons = await request.app[READINESS_KEY].get_unready_reasons()

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            status = node_operations.get_status(tx, node.context, GetStatus())
            restrictions = peer_status.format_restrictions(snapshot, node, catalog)
            connected = {member.member for member in report.members.connected}
            faulty = {fault.member for fault in status.faults}
            current = {member.member for member in status.members if member.complete or member.remote_collections}

            def rank_problems_first(member: MemberSchema) -> tuple[bool, bool, bool]:
                return member.member not in faulty, member.member in current, member.member in connected

            others = (member for member in status.members if member.member != status.member)
            return {
                "members": sorted(others, key=rank_problems_first),
                "page": lists.parse_page(request),
                "page_size": lists.PAGE_SIZE,
                "connected_members": connected,
                "current_members": current - faulty,
                "connectivity": report,
                "publication": status.publication,
                "warnings": [*unready_reasons, *status.warnings],
                "faults": status.faults,
                "restrictions": [*restrictions.throttled, *restrictions.banned],
                "is_hosted": bool(node.context.config.hosting_url),
            }

        return build

    async def reconnect(request: web.Request, form: Form) -> web.StreamResponse:
        """Reconnect to the co-op with another member's address or invitation."""
        errors = FormErrors()
        with errors.catch("invitation"):
            await admin.execute(request, ReconnectToCoop(form.get("invitation", "")))
        return await health.render(request, form, errors) if errors else see_other(health.path, done=_RECONNECTED)

    yield admin.page_route("/admin", show_dashboard, ShowOverview)
    health = AdminPage(admin, "/admin/health", "admin/health.html", load_health)
    yield health.route(GetStatus)
    yield health.form("/reconnect", reconnect, ReconnectToCoop)


def list_tasks(tx: Transaction, context: NodeContext) -> list[MemberTask]:
    """Return the tasks of the shop and the active modules. A source that fails is replaced by a notice."""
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
    state = context.require_state()
    member_id = context.member_id
    count = tx.table(OrderTable).count(OrderFilter("buyer", needs_action=True))
    path = "/admin/orders?side=buyer&status=needs_action"
    yield MemberTask(_("Purchases that need your attention"), count, path, "purchasing:read")
    count = sum(is_test_method(tx, context, method) for method in load_payment_methods(tx))
    yield MemberTask(_("Payment methods in test mode"), count, "/admin/payments", "payments:read")
    applicants = {entry.member_id for entry in tx.gossip_items.list_statements(statements.APPLICATION.encode())}
    yield MemberTask(
        _("Applicants"), len(applicants.difference(state.current)), "/admin/invitations", "governance:vote"
    )
    count = state.is_active(member_id) * sum(
        entry.supporter_id != member_id and newcomer_id not in state.objections
        for newcomer_id, entry in state.probations.items()
    )
    yield MemberTask(_("New members without a vote"), count, "/admin/membership", "governance:read")
    if state.members[member_id].status == "dormant":
        yield MemberTask(_("Restore my voting rights"), 1, "/admin/membership", "governance:vote")
    if get_term_end_warning(state, context.env.now_ms()):
        yield MemberTask(_("A term of office ends soon. Propose an election."), 1, "/admin/propose", "governance:vote")
    if warning := get_treasurer_warning(tx, context):
        yield MemberTask(warning, 1, "/admin/propose", "governance:vote")
    if is_losing_second_teller(state):
        text = _("Soon only one member will record decisions. Propose an election.")
        yield MemberTask(text, 1, "/admin/propose", "governance:vote")
    for poll in state.polls.values():
        title = poll.proposal.fields["title"]
        path = f"/votes/{poll.poll_id.hex()}"
        if context.env.now_ms() < poll.opens_at_ms:
            amendments = iter_pending_amendments(tx, GovernanceView(tx, context), poll, member_id)
            count = sum(amendment.can_endorse for amendment in amendments)
            yield MemberTask(_("Amendments to “{title}”", title=title), count, f"{path}#amendments", "governance:vote")
        if poll.is_refusable_by(member_id, context.env.now_ms()) and poll.proposal.member_id != member_id:
            yield MemberTask(_("You are named as the payee in “{title}”", title=title), 1, path, "governance:vote")
        is_nominated = member_id in list_candidates(poll.effect) and context.env.now_ms() < poll.closes_at_ms
        if is_nominated and member_id not in dict(poll.revisions.responses):
            text = _("You are nominated in “{title}”. Accept or decline before voting closes.", title=title)
            yield MemberTask(text, 1, path, "governance:vote")


def _iter_treasury_tasks(tx: Transaction, context: NodeContext) -> Iterator[MemberTask]:
    if "treasurer" not in context.require_state().offices:  # nobody could record a payment
        return
    from coopnode.shop.treasury import billing_statements, books, reports, totals

    if reports.is_treasurer(tx, context) and reports.is_account_lapsing(tx, context):
        text = _("Enter the co-op's bank account again, so that statements show it")
        yield MemberTask(text, 1, "/admin/treasury/statement", "treasury:read")
    coop_books = books.CoopBooks(tx, context)
    month = to_month(context.env.now_ms())
    for _index in range(MAX_STATEMENT_MONTHS):
        month = add_months(month, -1)
        run = billing_statements.load_statements(tx, context, totals.AccountingPeriod(month, month), coop_books)
        run = billing_statements.select_due(context, run)
        period = format_month(month)
        path = f"/admin/treasury/statement?period={period}"
        count = sum(key[0] == context.member_id and row.outstanding_minor < 0 for key, row in run.statements.items())
        yield MemberTask(_("Your unpaid statement for {month}", month=period), count, path, "treasury:read")
        if reports.is_treasurer(tx, context):
            count = sum(bool(row.get_settlement_entries()) for row in run.statements.values()) + len(run.discrepancies)
            yield MemberTask(
                _("Statements and disputes to settle for {month}", month=period), count, path, "treasury:read"
            )
