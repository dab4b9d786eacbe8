"""Admin pages for the member's own standing orders."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.modules.standing_orders import forms, operations
from coopnode.modules.standing_orders.rpc_schemas import CreateStandingOrder, ListStandingOrders
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other
from coopnode.web.shop.cart import load_cart

PATH = "/admin/standing-orders"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for the member's standing orders."""
    node = admin.node

    async def show_standing_orders(request: web.Request) -> web.StreamResponse:
        """List the standing orders or, with `order`, offer to repeat that purchase."""
        return await render(request, request.query.get("order", ""), {}, None)

    async def render(request: web.Request, order: str, form: Form, error: NodeError | None) -> web.StreamResponse:
        creation, preview = CreateStandingOrder(order), None
        if order:
            preview = await node.read(operations.preview_standing_order, node.context, creation, 0)
        values = {
            "order": order,
            "submitted": form,
            "errors": {"": error.message} if error else {},
            "preview": preview,
            "standing_orders": (await admin.execute(request, ListStandingOrders())).standing_orders,
        }
        status = 200 if error is None else error.status
        return await admin.render_page(request, "admin/standing_orders.html", lambda *_: values, status=status)

    async def save_standing_order(request: web.Request, form: Form) -> web.StreamResponse:
        """Create, edit or change a standing order."""
        try:
            if "order" in form:
                await admin.execute(request, forms.parse_creation(form))
            elif "action" in form:
                await admin.execute(request, forms.parse_change(form))
            else:
                await admin.execute(request, forms.parse_edit(form, await load_cart(node, request)))
        except NodeError as error:
            return await render(request, form.get("order", ""), form, error)
        return see_other(PATH, done="standing_order_saved")

    yield admin.page_route(PATH, show_standing_orders, ListStandingOrders)
    yield admin.form_route(PATH, save_standing_order, CreateStandingOrder)
