"""The admin page for changing an accepted order. The seller always sees a preview first."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NodeError, ParseError
from coopnode.common.i18n import translate_message
from coopnode.common.permissions import Permission
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.amendments.rpc_schemas import AmendOrder, OrderChanges, PreviewAmendment
from coopnode.sales.orders.rpc_schemas import GetOrder
from coopnode.sales.schemas import AmendmentSchema
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/orders/{order}/edit"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for changing an order."""

    async def show_form(request: web.Request) -> web.StreamResponse:
        """Show the form for changing an order's items, discount and shipping fee."""
        return await render(request, {}, None, "")

    async def render(
        request: web.Request, form: Form, preview: AmendmentSchema | None, error_message: str
    ) -> web.StreamResponse:
        order = await admin.execute(request, GetOrder(request.match_info["order"], OrderSide.SELLER.value))
        values = {"order": order, "entered": form, "preview": preview, "error_message": error_message}
        status = 400 if error_message else 200
        return await admin.render_page(request, "admin/order_edit.html", lambda *_: values, status=status)

    async def submit_form(request: web.Request, form: Form) -> web.StreamResponse:
        """Preview the changes, or apply them if the form has the `version` of a previewed order."""
        order = request.match_info["order"]
        try:
            changes = _parse_changes(form)
            if not form.get("version", "").isdecimal():
                preview = await admin.execute(request, PreviewAmendment(order, changes))
                return await render(request, form, preview, "")
            await admin.execute(request, AmendOrder(order, changes, int(form["version"])))
        except NodeError as error:
            return await render(request, form, None, translate_message(error))
        return see_other(f"/admin/orders/{order}", side=OrderSide.SELLER.value, done="order_updated")

    yield admin.page_route(PATH, show_form, Permission.ORDERS_WRITE)
    yield admin.form_route(PATH, submit_form, AmendOrder)


def _parse_changes(form: Form) -> OrderChanges:
    """Parse the form, whose items are the fields `sku0` and `quantity0` and so on. Raises InvalidInputError."""
    currency, fee = form.get("currency", ""), form.get("shipping_fee", "").strip()
    try:
        fee_minor = money.parse_amount(fee, currency) if fee else None
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error) from error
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
