"""Bulk actions of the order list: accept, mark as shipped, and print."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import _, translate_message
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.invoices import layout
from coopnode.shop.invoices.operations import load_document
from coopnode.shop.orders import descriptions
from coopnode.shop.orders.operations import find_order
from coopnode.shop.orders.rpc_schemas import GetOrder, OrderView, SubmitOrderAction
from coopnode.shop.orders.web_operations import PrintOrders
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

LIST_PATH = "/admin/orders"
PATH = f"{LIST_PATH}/bulk"
_ORDERS_UPDATED = flash("orders_updated", "The selected orders have been updated.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the bulk actions."""

    async def submit_to_each(
        action: OrderEventKind, check: Callable[[OrderView], None], request: web.Request, form: Form
    ) -> web.StreamResponse:
        """Send an event on each selected order in its own transaction, and report those for which it fails."""
        selection = lists.parse_selection(form.get("order", ""))
        failures = []
        for order_id in selection:
            name = order_id[:8]
            try:
                order = await admin.execute(request, GetOrder(order_id, OrderSide.SELLER))
                name = _name_order(order.number, order.customer.name or order.member_name)
                check(order)
                await admin.execute(request, SubmitOrderAction(order.id, action, {}, OrderSide.SELLER, order.version))
            except NodeError as error:
                reason = descriptions.describe_action_error(error.code) or translate_message(error)
                failures.append({"name": name, "url": f"{LIST_PATH}/{order_id}?side=seller", "reason": reason})
        return await lists.finish_bulk_action(
            admin, request, LIST_PATH, form, _ORDERS_UPDATED, failures, len(selection)
        )

    async def accept(request: web.Request, form: Form) -> web.StreamResponse:
        """Accept the selected orders in full."""
        return await submit_to_each(OrderEventKind.ACCEPT, _check_can_accept, request, form)

    async def ship(request: web.Request, form: Form) -> web.StreamResponse:
        """Mark all remaining items of the selected orders as shipped."""
        return await submit_to_each(OrderEventKind.SHIPMENT, _check_can_ship, request, form)

    async def open_print_view(_request: web.Request, form: Form) -> web.StreamResponse:
        """Redirect to the printable documents of the selected orders."""
        return see_other(f"{PATH}/print", orders=",".join(lists.parse_selection(form.get("order", ""))))

    async def show_print_view(request: web.Request) -> web.StreamResponse:
        """Show the confirmation of each order in `orders` on its own sheet, or the order if it is not accepted yet."""
        selection = lists.parse_selection(request.query.get("orders", "").replace(",", "\n"))

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            sheets = []
            failures = []
            for order_id in selection:
                name = order_id[:8]
                try:
                    row = find_order(tx, order_id, OrderSide.SELLER)
                    name = _name_order(row.number, row.customer or catalog.get_member_name(row.member_id))
                    document = load_document(
                        tx, admin.node.context, row.thread_id, "confirmation" if row.number else "order"
                    )
                    sheets.append(layout.build_layout(document))
                except NodeError as error:
                    failures.append({"name": name, "reason": translate_message(error)})
            return {"sheets": sheets, "failures": failures}

        return await admin.render_page(request, "admin/orders_print.html", build)

    yield admin.form_route(f"{PATH}/accept", accept, SubmitOrderAction)
    yield admin.form_route(f"{PATH}/ship", ship, SubmitOrderAction.for_seller("shipment"))
    yield admin.form_route(f"{PATH}/print", open_print_view, PrintOrders)
    yield admin.page_route(f"{PATH}/print", show_print_view, PrintOrders)


def _name_order(number: str, customer: str) -> str:
    return f"{number or _('Unnumbered order')} · {customer}"


def _check_can_accept(order: OrderView) -> None:
    if order.status != OrderStatus.ORDERED:
        raise InvalidInputError(
            "It is not waiting to be accepted. Status: {label}.",
            label=descriptions.get_status_label(order.display_status),
        )
    if order.tax_exemption:
        raise InvalidInputError("No tax is charged on it. Open the order to check the exemption first.")


def _check_can_ship(order: OrderView) -> None:
    if order.status == OrderStatus.ORDERED:
        raise InvalidInputError("Accept it first.")
    if OrderEventKind.SHIPMENT not in order.allowed_actions or not any(line.unfulfilled for line in order.lines):
        raise InvalidInputError(
            "It has nothing to ship. Status: {label}.", label=descriptions.get_status_label(order.display_status)
        )
    if order.collector or (order.shipping_method and order.shipping_method.kind == ShippingKind.PICKUP.value):
        raise InvalidInputError("It will be picked up. Open the order to mark it as ready for pickup.")
    if any(line.unfulfilled and line.fulfillment for line in order.lines):
        raise InvalidInputError("It has a digital product or a service. Open the order to deliver it.")
    if any(line.unfulfilled and line.weight_tolerance_bp is not None for line in order.lines):
        raise InvalidInputError("It is billed by final weight. Open the order to enter the weights.")
