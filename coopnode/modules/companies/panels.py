"""What companies add to other pages."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.companies import operations
from coopnode.modules.companies.rpc_schemas import ListCompanies
from coopnode.shop.site.panels import PanelPage


def guest_settings(page: PanelPage) -> Json:
    """List the companies for the operator."""
    return {"companies": operations.list_companies(page.tx, page.node.context, ListCompanies()).companies}


def account_orders(page: PanelPage) -> Json:
    """Confirm that a company account was closed."""
    return {"is_closed": page.request.query.get("done") == "company_closed"}
