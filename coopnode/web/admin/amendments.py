"""The admin page for changing an accepted order. The seller always sees a preview first."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common import money
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.amendments.rpc_schemas import AmendOrder, OrderChanges, PreviewAmendment
from coopnode.sales.orders.rpc_schemas import GetOrder
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import ORDER_UPDATED

PATH = "/admin/orders/{order}/edit"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for changing an order."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the form for changing an order's items, discount and shipping fee."""
        order = await admin.execute(request, GetOrder(request.match_info["order"], OrderSide.SELLER.value))
        return {"order": order, "entered": form, "preview": None}

    async def submit_form(request: web.Request, form: Form) -> web.StreamResponse:
        """Preview the changes, or apply them if the form has the `version` of a previewed order."""
        order = request.match_info["order"]
        changes = _parse_changes(form)
        if not form.get("version", "").isdecimal():
            preview = await admin.execute(request, PreviewAmendment(order, changes))
            return await page.render(request, form, preview=preview)
        await admin.execute(request, AmendOrder(order, changes, int(form["version"])))
        return see_other(f"/admin/orders/{order}", side=OrderSide.SELLER.value, done=ORDER_UPDATED)

    page = AdminPage(admin, PATH, "admin/order_edit.html", load)
    yield page.route(AmendOrder)
    yield page.form("", submit_form, AmendOrder)


def _parse_changes(form: Form) -> OrderChanges:
    """Parse the form, whose items are the fields `sku0` and `quantity0` and so on. Raises InvalidInputError."""
    currency, fee = form.get("currency", ""), form.get("shipping_fee", "").strip()
    fee_minor = money.parse_price_input(fee, currency, "shipping_fee", is_signed=True) if fee else None
    discount_minor, discount_bp = money.parse_discount_input(form.get("discount", ""), currency)
    return OrderChanges(
        quantities=[
            (sku.strip(), money.parse_quantity_input(form.get("quantity" + name.removeprefix("sku"), "")))
            for name, sku in form.items()
            if name.startswith("sku") and sku.strip()
        ],
        keep_prices=bool(form.get("keep_prices")),
        shipping_fee_minor=fee_minor,
        discount_minor=discount_minor,
        discount_bp=discount_bp,
        discount_sku=form.get("discount_on", ""),
        remove_discounts=bool(form.get("remove_discounts")),
        reason=form.get("reason", ""),
    )
