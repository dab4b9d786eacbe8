"""Admin pages for sales orders, purchases, the pick list and saved replies.

All pages work on phones and without JavaScript.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import replace

from coopnode.common.errors import NodeError
from coopnode.common.permissions import Permission
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.invoices.rpc_schemas import INCOMPLETE_INVOICE
from coopnode.sales.orders import descriptions as order_descriptions
from coopnode.sales.orders import rpc_schemas, saved_replies
from coopnode.sales.payments.rpc_schemas import RefundCardPayment
from coopnode.web.admin import lists, order_forms, staff_orders
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors, read_integer
from coopnode.web.admin.pages import AdminPage, PageValues, operation_route
from coopnode.web.api import catalog
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import ORDER_UPDATED, REMOVED, flash

PATH = "/admin/orders"
EXPORT_BATCH_SIZE = 200
NEEDS_ACTION = "needs_action"
"""Value of the `status` filter that selects the orders waiting for this member's action."""
_REFUND_REQUESTED = flash("refund_requested", "Refund requested. It is recorded here as soon as Stripe confirms it.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the order management routes."""

    async def list_orders(request: web.Request) -> web.StreamResponse:
        """List orders. Query parameters: `side`, `status`, `payment`, `days`, `q`, `sort`, `page`."""
        filters, page = await _parse_filters(admin, request), lists.parse_page(request)
        query = {
            name: request.query.get(name, "") for name in ("side", "status", "payment", "days", "sort", "customer")
        }
        values = {
            "order_list": await admin.execute(
                request, replace(filters, limit=lists.PAGE_SIZE, offset=(page - 1) * lists.PAGE_SIZE)
            ),
            "form": query | {"q": filters.query},
            "page": page,
            "page_size": lists.PAGE_SIZE,
        }
        return await admin.render_page(request, "admin/orders.html", values)

    async def show_order(request: web.Request) -> web.StreamResponse:
        """Show an order and mark it as read. `reply` prefills the message with a saved reply."""
        order, side = request.match_info["order"], _get_side(request)
        response = await page.render(request)
        await admin.execute(request, rpc_schemas.MarkOrderRead(order, side))
        return response

    async def load_order(request: web.Request, form: Form) -> PageValues:
        side = form.get("side") or _get_side(request)
        order = await admin.execute(request, rpc_schemas.GetOrder(request.match_info["order"], side))
        order_forms.require_read_access(admin, request, order.side)
        replies = (await admin.execute(request, rpc_schemas.ListSavedReplies())).replies
        selected = next((reply.text for reply in replies if reply.name == request.query.get("reply")), "")
        method = order.shipping_method
        return {
            "order": order,
            "has_customer": order.customer != rpc_schemas.CustomerDetails(),
            "permitted": {
                kind.value
                for kind in OrderEventKind
                if admin.can(
                    request, *rpc_schemas.SubmitOrderAction(order.id, kind, side=order.side).list_permissions()
                )
            },
            "replies": replies,
            "message_text": form.get("text") or saved_replies.render_saved_reply(selected, order),
            "form": {},
            "is_pickup": (method is not None and method.kind == ShippingKind.PICKUP.value) or bool(order.collector),
        }

    async def post_order_event(request: web.Request, form: Form) -> web.StreamResponse:
        """Add the event named by `action` to an order."""
        order = request.match_info["order"]
        view = await admin.execute(request, rpc_schemas.GetOrder(order, form.get("side", "")))
        try:
            version = read_integer(form, "version")
            data = order_forms.parse_event_data(form)
            await admin.execute(
                request,
                rpc_schemas.SubmitOrderAction(
                    order, form.get("action", ""), data, view.side, version, "keep_price" in form, "ship_unpaid" in form
                ),
            )
        except NodeError as error:
            if error.code == INCOMPLETE_INVOICE and form.get("action") == OrderEventKind.INVOICE:
                return see_other(f"{PATH}/{order}/new-invoice")
            errors = FormErrors.of(order_descriptions.describe_action_error(error.code) or error)
            return await page.render(request, form, errors)
        return see_other(f"{PATH}/{order}", side=form.get("side", ""), done=ORDER_UPDATED)

    async def show_pick_list(request: web.Request) -> web.StreamResponse:
        """Show the outstanding quantities of all accepted orders, by product."""
        day = request.query.get("date", "")
        pick_list = await admin.execute(request, rpc_schemas.GetPickList(day))
        return await admin.render_page(request, "admin/pick_list.html", {"pick_list": pick_list, "selected_date": day})

    async def export_orders(request: web.Request) -> web.StreamResponse:
        """Download orders as CSV, one row per line item. Takes the list's filters."""
        filters, offset = await _parse_filters(admin, request), 0
        headers = {
            "Content-Type": "text/csv; charset=utf-8",
            "Content-Disposition": 'attachment; filename="orders.csv"',
            "Cache-Control": "no-store",
        }
        export = rpc_schemas.ExportOrders(
            filters.side,
            filters.status,
            filters.query,
            EXPORT_BATCH_SIZE,
            needs_action=filters.needs_action,
            payment=filters.payment,
            created_since_ms=filters.created_since_ms,
            customer=filters.customer,
        )
        batch = await admin.execute(request, export)  # invalid filters must fail before streaming starts
        response = web.StreamResponse(headers=headers)
        await response.prepare(request)
        while batch.csv:
            await response.write(batch.csv.encode())
            offset += batch.order_count
            if batch.order_count < EXPORT_BATCH_SIZE:
                break
            batch = await admin.execute(request, replace(export, offset=offset))
        return response

    async def load_replies(request: web.Request, form: Form) -> PageValues:
        """Show the saved replies (reusable messages to buyers). `name` selects one for editing."""
        replies, name = (
            (await admin.execute(request, rpc_schemas.ListSavedReplies())).replies,
            request.query.get("name", ""),
        )
        selected = next((reply for reply in replies if reply.name == name), rpc_schemas.SavedReply("", ""))
        draft = rpc_schemas.SavedReply(form.get("name", selected.name), form.get("text", selected.text))
        return {"replies": replies, "draft": draft}

    yield admin.page_route(PATH, list_orders, rpc_schemas.ListOrders)
    yield admin.page_route(f"{PATH}/pick-list", show_pick_list, rpc_schemas.GetPickList)
    yield admin.page_route(f"{PATH}/export", export_orders, rpc_schemas.ExportOrders)
    yield from staff_orders.create_routes(admin)
    replies = AdminPage(admin, f"{PATH}/replies", "admin/saved_replies.html", load_replies)
    yield replies.route(rpc_schemas.ListSavedReplies)
    yield replies.action("", rpc_schemas.SetSavedReply, flash("reply_saved", "Reply saved."))
    yield replies.button("/remove", rpc_schemas.RemoveSavedReply, REMOVED)
    yield admin.page_route(f"{PATH}/{{order}}", show_order, rpc_schemas.GetOrder)
    yield admin.form_route(f"{PATH}/{{order}}", post_order_event, Permission.ORDERS_READ)
    page = AdminPage(admin, PATH + "/{order}", "admin/order.html", load_order)
    yield page.action("/refund", RefundCardPayment, _REFUND_REQUESTED, _parse_refund, to=PATH + "/{order}?side=seller")
    erased = flash("erased", "The name and address have been erased.")
    yield operation_route(admin, f"{page.path}/erase", rpc_schemas.EraseCustomerData, page.path, erased, _parse_erasure)


def _parse_refund(form: Form) -> RefundCardPayment:
    amount_minor = order_forms.parse_event_data(form).get("amount_minor")
    return RefundCardPayment(form["order"], amount_minor, read_integer(form, "version"))


def _parse_erasure(form: Form) -> rpc_schemas.EraseCustomerData:
    return rpc_schemas.EraseCustomerData(form["order"])  # only the terminal can force it


def _get_side(request: web.Request) -> str:
    return request.query.get("side", "")


async def _parse_filters(admin: AdminAuth, request: web.Request) -> rpc_schemas.ListOrders:
    """Return the order filters from the query string."""
    order_forms.require_read_access(admin, request, _get_side(request))
    status, days = request.query.get("status") or "placed", request.query.get("days", "")
    return rpc_schemas.ListOrders(
        side=_get_side(request) or OrderSide.SELLER.value,
        needs_action=status == NEEDS_ACTION,
        status="all" if status == NEEDS_ACTION else status,
        query=catalog.parse_search_text(request).strip(),
        payment=request.query.get("payment", ""),
        created_since_ms=(await lists.get_period_starts(admin.node)).get(days) if days else None,
        sort=request.query.get("sort") or "-date",
        customer=request.query.get("customer", ""),
    )
