"""Admin pages for many sales at once. Each takes the order query, in which `orders` names checked rows."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from aiohttp import web
from yarl import URL

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.money import parse_quantity_input
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.headers import download_response
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import layout
from coopnode.shop.invoices.operations import load_document
from coopnode.shop.invoices.rpc_schemas import NEXT_SHIPMENT
from coopnode.shop.orders.admin.order_query import parse_order_query, read_parameters
from coopnode.shop.orders.batches import rpc_schemas as schemas
from coopnode.shop.orders.batches.lists import get_delivery_list, iter_orders
from coopnode.shop.orders.batches.rpc_schemas import MAX_BULK_ORDERS, BulkStep, UpdateOrders
from coopnode.shop.orders.operations import find_order, select_sales
from coopnode.shop.orders.rpc_schemas import OrderQuery
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.orders.web_operations import PrintOrders
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

LIST_PATH = "/admin/orders"
PATH = f"{LIST_PATH}/bulk"
_PRINTOUTS = ("pick-list", "delivery-list", "labels", "packing-slips")
_ORDERS_UPDATED = flash("orders_updated", "The selected orders have been updated.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the printouts and the bulk actions."""
    yield from _create_print_routes(admin)
    yield from _create_shortage_routes(admin)
    for step in BulkStep:
        yield from _create_step_routes(admin, step)


def _create_print_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    context = admin.node.context

    async def show_list(
        request_type: type[schemas.GetPickList | schemas.GetDeliveryList], template: str, request: web.Request
    ) -> web.StreamResponse:
        """Show the pick list, the delivery list or the labels."""
        query = await parse_order_query(admin.node, request.query)
        operation: RpcRequest[Any] = query.to_request(request_type)
        values = {
            "result": await admin.execute(request, operation),
            "order_days": (await admin.execute(request, schemas.ListOrderDays())).days,
            "form": read_parameters(request.query),
            "printout": request.url.name,
        }
        return await admin.render_page(request, template, values)

    async def download_deliveries(request: web.Request) -> web.StreamResponse:
        """Download the delivery list, for a carrier or a route planner."""
        query = await parse_order_query(admin.node, request.query)
        result = await admin.execute(request, query.to_request(schemas.GetDeliveryList))
        return download_response(result.csv.encode(), "deliveries.csv", "text/csv")

    async def open_print_view(_request: web.Request, form: Form) -> web.StreamResponse:
        """Redirect to the `printout` for the selected orders, by default their confirmations."""
        path = _get_printout_path(form) or f"{PATH}/print"
        return see_other(path, **_read_selection(form))

    async def show_packing_slips(request: web.Request) -> web.StreamResponse:
        """Show a packing slip for each stop of the delivery list that has goods, in its sequence."""
        query = await parse_order_query(admin.node, request.query)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            stops = get_delivery_list(tx, context, query.to_request(schemas.GetDeliveryList)).stops
            slips = (
                load_document(tx, context, bytes.fromhex(stop.id), "packing-slip", NEXT_SHIPMENT)
                for stop in stops
                if stop.goods
            )
            return {"sheets": list(map(layout.build_layout, slips)), "failures": []}

        return await admin.render_page(request, "admin/orders_print.html", build)

    async def show_print_view(request: web.Request) -> web.StreamResponse:
        """Show the confirmation of each order on its own sheet, or the order if it is not accepted yet."""
        query = await parse_order_query(admin.node, request.query)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            sheets = []
            failures = []
            for name in query.orders or [row.thread_id.hex() for row in select_sales(tx, context, query)]:
                try:
                    row = find_order(tx, name, OrderSide.SELLER)
                    document = load_document(tx, context, row.thread_id, "confirmation" if row.number else "order")
                    sheets.append(layout.build_layout(document))
                except NodeError as error:
                    failures.append({"name": name[:8], "reason": error.message})
            return {"sheets": sheets, "failures": failures}

        return await admin.render_page(request, "admin/orders_print.html", build)

    for name, request_type, template in (
        ("pick-list", schemas.GetPickList, "admin/pick_list.html"),
        ("delivery-list", schemas.GetDeliveryList, "admin/delivery_list.html"),
        ("labels", schemas.GetDeliveryList, "admin/order_labels.html"),
    ):
        yield admin.page_route(f"{LIST_PATH}/{name}", partial(show_list, request_type, template), request_type)
    yield admin.page_route(f"{LIST_PATH}/delivery-list/export", download_deliveries, schemas.GetDeliveryList)
    yield admin.page_route(f"{LIST_PATH}/packing-slips", show_packing_slips, PrintOrders)
    yield admin.form_route(f"{PATH}/print", open_print_view, PrintOrders)
    yield admin.page_route(f"{PATH}/print", show_print_view, PrintOrders)


def _create_step_routes(admin: AdminAuth, step: BulkStep) -> Iterator[web.RouteDef]:
    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the orders again, with what the step still needs. The form names each, so later ones are left alone."""
        query = await parse_order_query(admin.node, _read_selection(form) if form else request.query)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            rows = select_sales(tx, admin.node.context, query, limit=MAX_BULK_ORDERS)
            return {
                "step": step,
                "closes_old_day": "close_old_day" in form if "confirmed" in form else _is_whole_day(tx, query, rows),
                "has_text": step in schemas.STEPS_WITH_TEXT,
                "has_money": step in schemas.STEPS_WITH_MONEY,
                "sales": list(iter_orders(tx, rows)),
                "get_member_name": catalog.get_member_name,
                "printout": form.get("printout", ""),
                "list_query": form.get("list", request.query_string),
            }

        return build

    async def submit(request: web.Request, form: Form) -> web.StreamResponse:
        """Take the step, or first ask for its details."""
        if "all" in form or (step in schemas.STEPS_TO_CONFIRM and "confirmed" not in form):
            return await page.render(request, form)
        query = await parse_order_query(admin.node, _read_selection(form))
        new_date = form.get("new_date", "")
        update = query.to_request(
            UpdateOrders,
            action=step,
            text=form.get("text", ""),
            new_date=new_date,
            restock="no_restock" not in form,
            close_old_day="close_old_day" in form,
            paid_by=parse_form(UpdateOrders, {"paid_by": form.get("paid_by", "")}, action=step).paid_by,
        )
        if form.get("expected_minor", "").isdecimal():
            update.expected_minor = int(form["expected_minor"][:18])
        result = await admin.execute(request, update)
        list_url = URL(lists.get_list_url(_get_printout_path(form) or LIST_PATH, form)).without_query_params("orders")
        if new_date and result.updated and list_url.query.get("date"):
            list_url = list_url.update_query(date=new_date)
        return await _show_result(admin, request, result, list_url)

    page = AdminPage(admin, f"{PATH}/{step}", "admin/order_step.html", load)
    yield page.route(UpdateOrders(action=step))
    yield page.form("", submit, UpdateOrders(action=step))


def _create_shortage_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def find_demand(request: web.Request, query: OrderQuery) -> schemas.PickListItem | None:
        pick_list = await admin.execute(request, query.to_request(schemas.GetPickList, include_waiting=True))
        return next((item for item in pick_list.items if item.sku == query.sku), None)

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show who has ordered the product `sku`, also outside the query. A stock count passes `available`."""
        query = await parse_order_query(admin.node, request.query)
        if (item := await find_demand(request, query)) is None:
            return see_other(f"{LIST_PATH}/pick-list")
        total = await find_demand(request, OrderQuery(sku=query.sku)) or item
        return {
            "item": item,
            "other_orders": [order for order in total.orders if order not in item.orders],
            "filters": read_parameters(request.query),
            "form": form or {"available": request.query.get("available", "")},
        }

    async def submit(request: web.Request, form: Form) -> web.StreamResponse:
        """Cancel what is missing, or offer a substitute for it."""
        query = await parse_order_query(admin.node, request.query)
        shortage = query.to_request(
            schemas.ReportShortage,
            available=parse_quantity_input(form.get("available", "")),
            text=form.get("text", ""),
            keep_selling="keep_selling" in form,
            substitute=form.get("substitute", "").strip(),
        )
        list_url = URL(LIST_PATH).with_query(request.query).without_query_params("sku", "orders")
        return await _show_result(admin, request, await admin.execute(request, shortage), list_url)

    page = AdminPage(admin, f"{LIST_PATH}/shortage", "admin/shortage.html", load)
    yield page.route(schemas.ReportShortage(available=0))
    yield page.form("", submit, schemas.ReportShortage(available=0))


def _get_printout_path(form: Form) -> str:
    return f"{LIST_PATH}/{form['printout']}" if form.get("printout") in _PRINTOUTS else ""


def _is_whole_day(tx: Transaction, query: OrderQuery, rows: Sequence[OrderRow]) -> bool:
    """Return whether a day was selected, by the filter or by checking each of its several orders."""
    if query.is_whole_day or len(rows) < 2:
        return query.is_whole_day
    table = tx.table(OrderTable)
    sales = table.get_sale_index([row.thread_id for row in rows]).values()
    selected = Counter((sale.day, sale.method) for sale in sales)
    existing = {(group.date, group.method): group.order_count for group in table.count_open_by_day() if group.date}
    return len({sale.day for sale in sales}) == 1 and selected.items() <= existing.items()


def _read_selection(form: Form) -> dict[str, str]:
    """Return the query for the checked rows or, with `all`, for every page of the list. Raises InvalidInputError."""
    if "all" in form:
        return {
            name: value for name, value in read_parameters(URL(lists.get_list_url("", form)).query).items() if value
        }
    if not (orders := form.get("order", "").replace(",", " ").split()):
        raise InvalidInputError("Select between 1 and {limit} rows first.", limit=MAX_BULK_ORDERS)
    return {"orders": ",".join(orders)}


async def _show_result(admin: AdminAuth, request: web.Request, result: schemas.BulkResult, url: URL) -> web.Response:
    """Return to the list at *url*, unless something is left for the user to do."""
    if result.updated and not (result.skipped or result.untold or result.warning):
        return see_other(str(url.update_query(done=_ORDERS_UPDATED)))
    return await admin.render_page(request, "admin/order_results.html", {"result": result, "list_url": str(url)})
