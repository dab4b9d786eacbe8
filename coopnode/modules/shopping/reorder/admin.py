"""Admin pages for low stock, suppliers and reorder points."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import parsing_input
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.reorder.rpc_schemas import ListReorderRules, RemoveReorderRule, SetReorderRule
from coopnode.modules.shopping.service import ShoppingService
from coopnode.node.catalog.models import SearchQuery
from coopnode.shop.products.admin.inventory import parse_stock_quantity
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED, flash

PATH = "/admin/reorder"
_FIELDS = ("sku", "reorder_point", "quantity", "line")
_REORDER_RULE_SAVED = flash("reorder_rule_saved", "Saved. This page will show when stock runs low.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the reorder routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show low-stock products and who sells them. `sku` prefills the form."""
        result = await admin.execute(request, ListReorderRules())
        shopping_list = ShoppingList(result.shopping_list)
        matches = await admin.node.services.get(ShoppingService).match_list(
            shopping_list,
            SearchQuery(excluded_seller=admin.node.context.member_id),
            customer_id=admin.node.context.member_id,
        )
        sku = request.query.get("sku", "")
        rule = next((rule for rule in result.rules if rule.sku == sku), None)
        defaults = (
            {"sku": sku} if rule is None else {"sku": sku, "reorder_point": rule.reorder_point, "line": rule.line}
        )
        return {
            "rules": result.rules,
            "shopping_list": result.shopping_list,
            "matches": matches,
            "form_values": {name: (form or defaults).get(name, "") for name in _FIELDS},
        }

    page = AdminPage(admin, PATH, "admin/reorder.html", load)
    yield page.route(ListReorderRules)
    yield page.action("", SetReorderRule, _REORDER_RULE_SAVED, _parse_form)
    yield page.button("/remove", RemoveReorderRule, REMOVED)


def _parse_form(form: Form) -> SetReorderRule:
    with parsing_input("reorder_point"):
        point_milli = parse_stock_quantity(form.get("reorder_point", ""))
    return parse_form(SetReorderRule, form, reorder_point_milli=point_milli)
