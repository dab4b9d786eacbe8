"""Admin dashboard and health page."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.governance.ballot_status import list_unconfirmed_ballots
from coopnode.governance.views import GovernanceView
from coopnode.inventory import operations as inventory_operations
from coopnode.inventory.rpc_schemas import ListInventory
from coopnode.moderation import decisions
from coopnode.node import operations as node_operations
from coopnode.node.backups.status import build_backup_report
from coopnode.node.connectivity import report as connectivity
from coopnode.node.liveness import report as liveness
from coopnode.node.rpc_schemas import GetStatus
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.orders.rpc_schemas import (
    GetSalesSummary,
    ListOrders,
)
from coopnode.storage import Transaction
from coopnode.web.admin import joining, lists, onboarding, tasks
from coopnode.web.admin.auth import AdminAuth
from coopnode.web.middleware.redirects import see_other
from coopnode.web.monitoring import peer_status
from coopnode.web.monitoring.readiness import READINESS_KEY

MAX_DASHBOARD_ITEMS = 5
"""Pending items shown on the dashboard. The rest are on their own pages."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the dashboard routes."""
    node = admin.node

    async def show_dashboard(request: web.Request) -> web.StreamResponse:
        """Show pending tasks and the shop's status."""
        if joining.is_waiting(node.context):
            return see_other(joining.PATH)
        report = await connectivity.get_report(node)
        liveness_report = await liveness.get_report(node)
        period_starts = await lists.get_period_starts(node)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            shop = catalog.get_member(node.context.member_id, include_hidden=True)
            governance = GovernanceView(tx, node.context, catalog)
            return {
                "shop": shop,
                "moderation": decisions.get_tasks(tx, node.context),
                "orders": order_operations.list_orders(
                    tx, node.context, ListOrders(needs_action=True, limit=MAX_DASHBOARD_ITEMS)
                ),
                "sales": order_operations.get_sales_summary(
                    tx, node.context, GetSalesSummary([*period_starts.values()])
                ),
                "low_stock": inventory_operations.list_inventory(
                    tx, node.context, ListInventory(MAX_DASHBOARD_ITEMS, stock="low", is_published=True, sort="stock")
                ),
                "polls": [*governance.list_awaiting_ballot(), *governance.list_awaiting_second()],
                "unconfirmed_ballots": list_unconfirmed_ballots(tx, node.context),
                "connectivity": report,
                "liveness": liveness_report,
                "backup": build_backup_report(tx, node.context.data_dir, node.context.env.now_ms()),
                "tasks": tasks.list_tasks(tx, node.context),
                "failed_job_count": sum(tx.jobs.count_failing().values()),
                "notices": onboarding.get_node_notices(node),
                "checklist": onboarding.get_checklist(tx, catalog, node, report),
                "publication": publication_status.get_publication_status(tx, node.context),
            }

        return await admin.render_page(request, "admin/dashboard.html", build)

    async def show_health(request: web.Request) -> web.StreamResponse:
        """Show connectivity and replication status in non-technical terms."""
        report = await connectivity.get_report(node)
        snapshot = peer_status.take_snapshot(node)
        unready_reasons = await request.app[READINESS_KEY].get_unready_reasons()

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            status = node_operations.get_status(tx, node.context, GetStatus())
            restrictions = peer_status.format_restrictions(snapshot, node, catalog)
            return {
                "members": [member for member in status.members if member.member != status.member],
                "connected_members": {member.member for member in report.members.connected},
                "connectivity": report,
                "publication": status.publication,
                "warnings": [*unready_reasons, *status.warnings],
                "faults": status.faults,
                "restrictions": [*restrictions.throttled, *restrictions.banned],
                "is_hosted": bool(node.context.config.hosting_url),
            }

        return await admin.render_page(request, "admin/health.html", build)

    yield admin.page_route("/admin", show_dashboard, Permission.ADMIN_ACCESS)
    yield admin.page_route("/admin/health", show_health, GetStatus)
