"""Admin pages for low stock, suppliers and reorder points."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.models import SearchQuery
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.reorder.rpc_schemas import ListReorderRules, RemoveReorderRule, SetReorderRule
from coopnode.modules.shopping.service import ShoppingService
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.inventory import parse_stock_quantity
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/reorder"
_FIELDS = ("sku", "reorder_point", "quantity", "line")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the reorder routes."""

    async def render(
        request: web.Request, submitted: Form | None = None, error_message: str = "", status: int = 200
    ) -> web.StreamResponse:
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
        values = {
            "rules": result.rules,
            "shopping_list": result.shopping_list,
            "matches": matches,
            "form_values": {name: (submitted or defaults).get(name, "") for name in _FIELDS},
            "error_message": error_message,
        }
        return await admin.render_page(request, "admin/reorder.html", lambda *_unused: values, status=status)

    async def show_low_stock(request: web.Request) -> web.StreamResponse:
        """Show low-stock products and who sells them. `sku` prefills the form."""
        return await render(request)

    async def save_reorder_rule(request: web.Request, form: Form) -> web.StreamResponse:
        """Set the stock level at which a product should be reordered, and the quantity to order."""
        try:
            quantity = form.get("quantity", "").strip() or "1"
            if not (quantity.isascii() and quantity.isdigit() and len(quantity) <= 9):
                raise InvalidInputError("Enter the reorder quantity as a whole number.")
            reorder_point_milli = parse_stock_quantity(form.get("reorder_point", ""))
            sku, line = form.get("sku", "").strip(), form.get("line", "").strip()
            await admin.execute(request, SetReorderRule(sku, reorder_point_milli, int(quantity), line))
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="reorder_rule_saved")

    async def remove_reorder_rule(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete a product's reorder rule."""
        await admin.execute(request, RemoveReorderRule(form.get("sku", "")))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_low_stock, ListReorderRules)
    yield admin.form_route(PATH, save_reorder_rule, SetReorderRule)
    yield admin.form_route(f"{PATH}/remove", remove_reorder_rule, RemoveReorderRule)
