"""What trade accounts add to other pages."""

from __future__ import annotations

from coopnode.modules.trade_accounts import views
from coopnode.web.rendering.panels import PanelPage


def dashboard_warnings(page: PanelPage) -> dict[str, object]:
    """Return the numbers of applications and of customers with overdue invoices."""
    return {"customer_tasks": views.count_tasks(page.tx, page.node.context)}
