"""Admin pages for sales orders, purchases, the pick list and saved replies.

All pages work on phones and without JavaScript.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.schemas import Json
from coopnode.protocol.orders.events import ShippingKind
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.orders import labels as order_labels
from coopnode.sales.orders import pick_lists
from coopnode.web.admin import order_forms
from coopnode.web.admin.auth import AdminAuth, Form, see_other
from coopnode.web.api import catalog

PATH = "/admin/orders"
ORDERS_PER_PAGE = 30
EXPORT_BATCH_SIZE = 200


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the order management routes."""

    async def list_orders(request: web.Request) -> web.StreamResponse:
        """List orders. Query parameters: `side`, `show`, `q`, `offset`."""
        filters = _parse_filters(request)
        offset = catalog.parse_int_param(request, "offset", 0, 0, catalog.MAX_ROW_OFFSET)
        waiting = filters["show"] == "waiting"
        result = await admin.run_operation(
            "order.list",
            **(filters | ({"show": "all"} if waiting else {})),
            waiting=waiting,
            limit=ORDERS_PER_PAGE,
            offset=offset,
        )
        values = {**result, "filters": filters, "limit": ORDERS_PER_PAGE}
        return await admin.render_page(request, "admin/orders.html", lambda *_: values)

    async def show_order(request: web.Request) -> web.StreamResponse:
        """Show an order and mark it as read. `reply` prefills the message with a saved reply."""
        order, side = request.match_info["order"], _get_side(request)
        response = await render_order(request, {}, "")
        await admin.run_operation("order.seen", order=order, side=side)
        return response

    async def render_order(
        request: web.Request, form: Form, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        side = form.get("side") or _get_side(request)
        order = await admin.run_operation("order.show", order=request.match_info["order"], side=side)
        replies = (await admin.run_operation("reply.list"))["replies"]
        selected = next((reply["text"] for reply in replies if reply["name"] == request.query.get("reply")), "")
        values = {
            "order": order,
            "replies": replies,
            "written": form.get("text") or pick_lists.render_saved_reply(selected, order),
            "error_message": error_message,
            "is_fetched": (order["shipping_method"] or {}).get("kind") == ShippingKind.PICKUP
            or bool(order["collector"]),
        }
        return await admin.render_page(request, "admin/order.html", lambda *_: values, status=status)

    async def post_order_event(request: web.Request, form: Form) -> web.StreamResponse:
        """Add the event named by `action` to an order."""
        order = request.match_info["order"]
        try:
            arguments = {name: form.get(name, "") for name in ("side", "action")}
            expected_version = int(form["stands"]) if form.get("stands", "").isdecimal() else None
            await admin.run_operation(
                "order.do", order=order, **arguments, data=order_forms.parse_event_data(form), stands=expected_version
            )
        except NodeError as error:
            return await render_order(
                request, form, order_labels.describe_action_error(error.code) or translate_message(error), 400
            )
        return see_other(f"{PATH}/{order}", side=form.get("side", ""), done="stepped")

    async def erase_customer_data(request: web.Request, _: Form) -> web.StreamResponse:
        """Erase the buyer's personal data."""
        order = request.match_info["order"]
        await admin.run_operation("order.erase", order=order)
        return see_other(f"{PATH}/{order}", done="erased")

    async def show_pick_list(request: web.Request) -> web.StreamResponse:
        """Show the outstanding quantities of all accepted orders, by product."""
        result = await admin.run_operation("order.pick")
        return await admin.render_page(request, "admin/pick_list.html", lambda *_: result)

    async def export_orders(request: web.Request) -> web.StreamResponse:
        """Download orders as CSV, one row per line item. Query parameters: `side`, `show`, `q`."""
        filters, offset = _parse_filters(request), 0
        headers = {
            "Content-Type": "text/csv; charset=utf-8",
            "Content-Disposition": 'attachment; filename="orders.csv"',
            "Cache-Control": "no-store",
        }
        batch = await admin.run_operation(
            "order.table", **filters, limit=EXPORT_BATCH_SIZE
        )  # invalid filters must fail before streaming starts
        response = web.StreamResponse(headers=headers)
        await response.prepare(request)
        while batch["csv"]:
            await response.write(batch["csv"].encode())
            offset += batch["orders"]
            if batch["orders"] < EXPORT_BATCH_SIZE:
                break
            batch = await admin.run_operation("order.table", **filters, limit=EXPORT_BATCH_SIZE, offset=offset)
        return response

    async def show_replies(request: web.Request) -> web.StreamResponse:
        """Show the saved replies. `name` selects one for editing."""
        return await render_replies(request, {}, "")

    async def render_replies(
        request: web.Request, form: Form, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        result = await admin.run_operation("reply.list")
        name = request.query.get("name", "")
        selected = next((reply for reply in result["replies"] if reply["name"] == name), {"name": "", "text": ""})
        values: Json = {**result, "one": {**selected, **form}, "error_message": error_message}
        return await admin.render_page(request, "admin/saved_replies.html", lambda *_: values, status=status)

    async def save_reply(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a saved reply."""
        try:
            await admin.run_operation(
                "reply.keep", name=form.get("name", ""), text=form.get("text", "").replace("\r\n", "\n")
            )
        except NodeError as error:
            return await render_replies(request, form, translate_message(error), 400)
        return see_other(f"{PATH}/replies", done="text")

    async def remove_reply(_: web.Request, form: Form) -> web.StreamResponse:
        """Delete a saved reply."""
        await admin.run_operation("reply.remove", name=form.get("name", ""))
        return see_other(f"{PATH}/replies", done="gone")

    yield admin.page_route(PATH, list_orders)
    yield admin.page_route(f"{PATH}/pick", show_pick_list)
    yield admin.page_route(f"{PATH}/export", export_orders)
    yield admin.page_route(f"{PATH}/replies", show_replies)
    yield admin.form_route(f"{PATH}/replies", save_reply)
    yield admin.form_route(f"{PATH}/replies/remove", remove_reply)
    yield admin.page_route(f"{PATH}/{{order}}", show_order)
    yield admin.form_route(f"{PATH}/{{order}}", post_order_event)
    yield admin.form_route(f"{PATH}/{{order}}/erase", erase_customer_data)


def _get_side(request: web.Request) -> str:
    return request.query.get("side", "")


def _parse_filters(request: web.Request) -> dict[str, str]:
    """Return the order filters from the query string."""
    return {
        "side": _get_side(request) or OrderSide.SELLER.value,
        "show": request.query.get("show", "orders"),
        "text": catalog.parse_search_text(request).strip(),
    }
