"""Admin pages for the member's own standing orders, and for its subscribers."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.standing_orders import forms, operations
from coopnode.modules.standing_orders.rpc_schemas import CreateStandingOrder, ListStandingOrders, ListSubscribers
from coopnode.shop.cart.pages.cart import load_cart
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/standing-orders"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for the member's standing orders."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the standing orders or, with `order`, offer to repeat that purchase."""
        order = (form or request.query).get("order", "")
        creation = CreateStandingOrder(order)
        preview = None
        if order:
            preview = await node.read(operations.preview_standing_order, node.context, creation, 0)
        return {
            "order": order,
            "submitted": form,
            "preview": preview,
            "standing_orders": (await admin.execute(request, ListStandingOrders())).standing_orders,
        }

    async def save_standing_order(request: web.Request, form: Form) -> web.StreamResponse:
        """Create, edit or change a standing order."""
        if "order" in form:
            await admin.execute(request, forms.parse_creation(form))
        elif "action" in form:
            await admin.execute(request, forms.parse_change(form))
        else:
            await admin.execute(request, forms.parse_edit(form, await load_cart(node, request)))
        return see_other(PATH, done=flash("standing_order_saved", "Saved."))

    async def load_subscribers(request: web.Request, _form: Form) -> PageValues:
        return {"subscribers": (await admin.execute(request, ListSubscribers())).subscribers}

    yield AdminPage(admin, "/admin/subscribers", "admin/subscribers.html", load_subscribers).route(ListSubscribers)
    page = AdminPage(admin, PATH, "admin/standing_orders.html", load)
    yield page.route(ListStandingOrders)
    yield page.form("", save_standing_order, CreateStandingOrder)
