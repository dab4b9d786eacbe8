"""Admin pages for sales orders and their amendments, purchases and saved replies.

All pages work on phones and without JavaScript.

Each form submits explicit quantities for the order lines that it showed. Items added to the order in the meantime are
therefore never shipped, returned or canceled by accident.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import replace
from yarl import URL

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.inputs import parse_date_ms
from coopnode.common.money import parse_price_input
from coopnode.common.schemas import Json
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.inventory.lookup import resolve_sku
from coopnode.node.server.api import catalog
from coopnode.node.server.headers import start_download
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus, ShippingKind
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.rpc_schemas import INCOMPLETE_INVOICE
from coopnode.shop.orders import descriptions as order_descriptions
from coopnode.shop.orders import offers, operations, reservations, rpc_schemas, saved_replies
from coopnode.shop.orders.addresses import read_shipping_address
from coopnode.shop.orders.admin import empties, staff_orders
from coopnode.shop.orders.admin.order_query import parse_order_query, read_parameters
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges, PreviewAmendment
from coopnode.shop.orders.batches.rpc_schemas import BulkStep, ListOrderDays, UpdateOrders
from coopnode.shop.orders.rpc_schemas import GetOrder
from coopnode.shop.orders.schemas import AmendmentSchema
from coopnode.shop.orders.web_operations import ShowPurchases, SubmitOrderForm
from coopnode.shop.payments.cash import CashPayment, split_cash
from coopnode.shop.payments.rpc_schemas import RefundCardPayment
from coopnode.shop.payments.status import resolve_method
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, read_integer
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import ORDER_UPDATED, REMOVED, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/orders"
EXPORT_BATCH_SIZE = 200
MAX_COUNTED_ORDERS = 1_000
"""How far the list counts ahead of the current page."""
_REFUND_REQUESTED = flash("refund_requested", "Refund requested. It is recorded here as soon as Stripe confirms it.")
QUANTITY_PREFIX = "quantity"
"""Followed by the line number, names the quantity field of an order line."""
TEXT_FIELDS = (
    "text",
    "reason",
    "carrier",
    "tracking_number",
    "location",
    "method",
    "status",
    "amendment",
    "delivery_date",
)
NUMBER_FIELDS = ("shipment", "shipping_method", "payment_method")
EDIT_PATH = "/admin/orders/{order}/edit"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the order management routes."""

    async def list_orders(request: web.Request) -> web.StreamResponse:
        """List orders. Takes the order query and `page`."""
        filters = await _parse_filters(admin, request)
        page = lists.parse_page(request)
        if filters.sku:  # Without JavaScript, the chooser sends the name or barcode as it was typed.
            sku = await admin.node.read(resolve_sku, admin.node.context, filters.sku)
            if sku.strip() != filters.sku:
                return see_other(str(URL(PATH).with_query(request.query).update_query(sku=sku)))
        form = read_parameters(request.query)
        offset = (page - 1) * lists.PAGE_SIZE
        max_total = offset + MAX_COUNTED_ORDERS
        values = {
            "max_total": max_total,
            "order_list": await admin.execute(
                request,
                filters.to_request(
                    rpc_schemas.ListOrders,
                    sort=form["sort"] or "-date",
                    limit=lists.PAGE_SIZE,
                    offset=offset,
                    max_total=max_total,
                    with_requests=not form["status"],
                ),
            ),
            "form": form,
            "order_days": (await admin.execute(request, ListOrderDays())).days,
            "steps": [step for step in BulkStep if admin.can(request, *UpdateOrders(action=step).list_permissions())],
            "page": page,
            "page_size": lists.PAGE_SIZE,
        }
        return await admin.render_page(request, "admin/orders.html", values)

    async def show_order(request: web.Request) -> web.StreamResponse:
        """Show an order and mark it as read. `reply` prefills the message with a saved reply."""
        order = request.match_info["order"]
        side = _get_side(request)
        response = await page.render(request)
        await admin.execute(request, rpc_schemas.MarkOrderRead(order, side))
        return response

    async def find_short_lines(order: rpc_schemas.OrderView) -> dict[int, Quantity]:
        is_waiting = order.side == OrderSide.SELLER and order.status == OrderStatus.ORDERED
        return await admin.node.read(_load_short_lines, admin.node.context, order.id) if is_waiting else {}

    async def load_order(request: web.Request, form: Form) -> PageValues:
        side = form.get("side") or _get_side(request)
        order = await admin.execute(request, rpc_schemas.GetOrder(request.match_info["order"], side))
        require_read_access(admin, request, order.side)
        replies = (await admin.execute(request, rpc_schemas.ListSavedReplies())).replies
        selected = next((reply.text for reply in replies if reply.name == request.query.get("reply")), "")
        method = order.shipping_method
        actions = {
            kind.value: rpc_schemas.SubmitOrderAction(order.id, kind, side=order.side) for kind in OrderEventKind
        }
        return {
            "order": order,
            "short_lines": await find_short_lines(order),
            "has_customer": order.customer != rpc_schemas.CustomerDetails(),
            "permitted": {kind for kind, action in actions.items() if admin.can(request, *action.list_permissions())},
            "replies": replies,
            "message_text": form.get("text") or saved_replies.render_saved_reply(selected, order),
            "form": {},
            "entered": form,
            "is_pickup": (method is not None and method.kind == ShippingKind.PICKUP.value) or bool(order.collector),
        }

    async def post_order_event(request: web.Request, form: Form) -> web.StreamResponse:
        """Add the event named by `action` to an order. With `handed_over`, its shipments are then delivered."""
        order = request.match_info["order"]
        view = await admin.execute(request, rpc_schemas.GetOrder(order, form.get("side", "")))
        try:
            version = read_integer(form, "version")
            data = parse_event_data(form)
            change_minor = 0
            if "handed_over" in form and (cash := _split_cash(view, data)):
                data["amount_minor"] = cash.paid_minor
                change_minor = cash.change_minor
            action = rpc_schemas.SubmitOrderAction(
                order, form.get("action", ""), data, view.side, version, "keep_price" in form, "ship_unpaid" in form
            )
            await admin.execute(
                request, replace(action, shipping_address=read_shipping_address(form), weigh_later=True)
            )
            for fields in _list_handovers(view) if "handed_over" in form else ():
                handover = rpc_schemas.SubmitOrderAction(order, OrderEventKind.SHIPMENT, fields, view.side)
                await admin.execute(request, handover)
        except NodeError as error:
            if error.code == INCOMPLETE_INVOICE and form.get("action") == OrderEventKind.INVOICE:
                return see_other(f"{PATH}/{order}/new-invoice")
            summary = order_descriptions.describe_action_error(error.code)
            if error.code == RejectionReason.LIMIT_EXCEEDED and await find_short_lines(view):
                summary = ""  # The error names the product and its stock.
            errors = FormErrors.of(summary or error)
            return await page.render(request, form, errors)
        if change_minor:  # No redirect, because a link must not be able to state an amount.
            return await page.render(request, form, change=PriceSchema.from_minor(change_minor, view.currency))
        return see_other(f"{PATH}/{order}", side=form.get("side", ""), done=ORDER_UPDATED)

    async def export_orders(request: web.Request) -> web.StreamResponse:
        """Download orders as CSV, one row per line item. Takes the list's filters."""
        filters = await _parse_filters(admin, request)
        offset = 0
        export = filters.to_request(rpc_schemas.ExportOrders, limit=EXPORT_BATCH_SIZE)
        batch = await admin.execute(request, export)  # invalid filters must fail before streaming starts
        response = await start_download(request, "orders.csv", "text/csv")
        while batch.csv:
            await response.write(batch.csv.encode())
            offset += batch.order_count
            if batch.order_count < EXPORT_BATCH_SIZE:
                break
            batch = await admin.execute(request, replace(export, offset=offset))
        return response

    async def load_replies(request: web.Request, form: Form) -> PageValues:
        """Show the saved replies (reusable messages to buyers). `name` selects one for editing."""
        replies = (await admin.execute(request, rpc_schemas.ListSavedReplies())).replies
        name = request.query.get("name", "")
        selected = next((reply for reply in replies if reply.name == name), rpc_schemas.SavedReply("", ""))
        draft = rpc_schemas.SavedReply(form.get("name", selected.name), form.get("text", selected.text))
        return {"replies": replies, "draft": draft}

    yield admin.page_route(PATH, list_orders, rpc_schemas.ListOrders)
    yield admin.page_route(f"{PATH}/export", export_orders, rpc_schemas.ExportOrders)
    yield from staff_orders.create_routes(admin)
    yield from empties.create_routes(admin)
    replies = AdminPage(admin, f"{PATH}/replies", "admin/saved_replies.html", load_replies)
    yield replies.route(rpc_schemas.ListSavedReplies)
    yield replies.action("", rpc_schemas.SetSavedReply, flash("reply_saved", "Reply saved."))
    yield replies.button("/remove", rpc_schemas.RemoveSavedReply, REMOVED)
    yield admin.page_route(f"{PATH}/{{order}}", show_order, rpc_schemas.GetOrder)
    yield admin.form_route(f"{PATH}/{{order}}", post_order_event, SubmitOrderForm)
    page = AdminPage(admin, PATH + "/{order}", "admin/order.html", load_order)
    yield page.action("/refund", RefundCardPayment, _REFUND_REQUESTED, _parse_refund, to=PATH + "/{order}?side=seller")
    erased = flash("erased", "The name and address have been erased.")
    yield operation_route(admin, f"{page.path}/erase", rpc_schemas.EraseCustomerData, page.path, erased, _parse_erasure)
    yield from _create_amendment_routes(admin)


def _list_handovers(order: rpc_schemas.OrderView) -> list[Json]:
    """Return the fields of the `shipment` events which record that the buyer has got all that was ready."""
    delivered = ShipmentStatus.DELIVERED.value
    handovers: list[Json] = [
        {"shipment": shipment.number, "status": delivered}
        for shipment in order.shipments
        if shipment.status != delivered and not shipment.received
    ]
    goods = [line for line in order.lines if line.unfulfilled and not (line.is_deposit or line.fulfillment)]
    if goods and order.display_status == "ready":
        lines = [[line.line, encode_decimal(line.unfulfilled)] for line in goods]
        handovers.append({"status": delivered, "lines": lines})
    return handovers


def _split_cash(order: rpc_schemas.OrderView, payment: Json) -> CashPayment | None:
    """Divide an amount that was received in cash into payment and change. Returns None for other methods."""
    due = order.payment.amount_due
    chosen = order.payment.method
    if due is None or chosen is None or resolve_method(payment.get("method", ""), chosen.kind) != "cash":
        return None
    return split_cash(payment["amount_minor"], due.minor, due.currency) if payment.get("amount_minor") else None


def _load_short_lines(tx: Transaction, context: NodeContext, order_id: str) -> dict[int, Quantity]:
    thread_id = bytes.fromhex(order_id)
    return offers.find_short_lines(tx, context, thread_id, operations.load_order(tx, thread_id))


def _list_sold_out(tx: Transaction, context: NodeContext, amendment: AmendmentSchema) -> list[str]:
    """Return the titles of the sold-out products whose quantity an amendment lowers."""
    terms = SellerTerms(tx, context, context.member_id)
    titles: dict[str, str] = {}
    for line in amendment.lines:
        is_lowered = line.quantity < line.previous_quantity
        if is_lowered and reservations.get_available_quantity(tx, context, terms, line.sku, b"") == 0:
            titles.setdefault(line.sku, line.title)  # A deposit follows its goods.
    return list(titles.values())


def _parse_refund(form: Form) -> RefundCardPayment:
    amount_minor = parse_event_data(form).get("amount_minor")
    return RefundCardPayment(form["order"], amount_minor, read_integer(form, "version"))


def _parse_erasure(form: Form) -> rpc_schemas.EraseCustomerData:
    return rpc_schemas.EraseCustomerData(form["order"])  # only the terminal can force it


def _get_side(request: web.Request) -> str:
    return request.query.get("side", "")


async def _parse_filters(admin: AdminAuth, request: web.Request) -> rpc_schemas.OrderQuery:
    """Return the order filters from the query string."""
    require_read_access(admin, request, _get_side(request))
    return await parse_order_query(admin.node, {**request.query, "q": catalog.parse_search_text(request)})


def require_read_access(admin: AdminAuth, request: web.Request, side: str) -> None:
    """End the request with 403 if the orders on *side* are purchases and the user may read only sales."""
    if side == OrderSide.BUYER:
        admin.require_operation(request, ShowPurchases)


def parse_event_data(form: Form) -> Json:
    """Parse an admin order form into the data of an order event. Raises InvalidInputError."""
    data: Json = {name: text for name in TEXT_FIELDS if (text := form.get(name, "").replace("\r\n", "\n").strip())}
    data |= {name: _parse_int(form[name]) for name in NUMBER_FIELDS if form.get(name)}
    if form.get("amount", "").strip():
        data["amount_minor"] = parse_price_input(form["amount"], form.get("currency", ""), "amount", is_signed=True)
    if form.get("paid_on"):
        data["paid_ms"] = parse_date_ms(form["paid_on"])
    if form.get("shipped_on"):
        data["shipped_ms"] = parse_date_ms(form["shipped_on"])
    if "restock" in form:
        data["restock"] = form["restock"] == "yes"
    if form.get("keep_shipping"):
        data["keep_shipping"] = True
    if form.get("foreign_currency"):
        data["currency"] = form.get("currency", "")
    rows = [
        (_parse_int(name.removeprefix(QUANTITY_PREFIX)), money.parse_quantity_input(text.strip() or "0"))
        for name, text in form.items()
        if name.startswith(QUANTITY_PREFIX)
    ]
    if rows:
        data["lines"] = [[line, encode_decimal(quantity)] for line, quantity in rows if quantity]
        if not data["lines"]:
            raise InvalidInputError("Select at least one item.")
    return data


def _parse_int(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= 9):
        raise InvalidInputError("Enter the quantity as a whole number.")
    return int(text)


def _create_amendment_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for changing an order."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the form for changing an order's items, prices, discount and shipping fee."""
        order = await admin.execute(request, GetOrder(request.match_info["order"], OrderSide.SELLER.value))
        return {"order": order, "entered": form, "preview": None}

    async def submit_form(request: web.Request, form: Form) -> web.StreamResponse:
        """Preview the changes, or apply them if the form has the `version` of a previewed order."""
        order = request.match_info["order"]
        changes = _parse_changes(form)
        if not form.get("version", "").isdecimal():
            preview = await admin.execute(request, PreviewAmendment(order, changes))
            sold_out = await admin.node.read(_list_sold_out, admin.node.context, preview)
            return await page.render(request, form, preview=preview, sold_out=sold_out)
        await admin.execute(request, AmendOrder(order, changes, int(form["version"])))
        return see_other(f"/admin/orders/{order}", side=OrderSide.SELLER.value, done=ORDER_UPDATED)

    page = AdminPage(admin, EDIT_PATH, "admin/order_edit.html", load)
    yield page.route(AmendOrder)
    yield page.form("", submit_form, AmendOrder)


def _parse_changes(form: Form) -> OrderChanges:
    """Parse the form, whose items are the fields `sku0`, `quantity0`, `price0` and so on. Raises InvalidInputError."""
    currency = form.get("currency", "")
    fee = form.get("shipping_fee", "").strip()
    fee_minor = money.parse_price_input(fee, currency, "shipping_fee", is_signed=True) if fee else None
    discount_minor, discount_bp = money.parse_discount_input(form.get("discount", ""), currency)
    return OrderChanges(
        quantities=[
            (sku.strip(), money.parse_quantity_input(form.get("quantity" + name.removeprefix("sku"), "")))
            for name, sku in form.items()
            if name.startswith("sku") and sku.strip()
        ],
        keep_prices=bool(form.get("keep_prices")),
        prices={
            form.get("sku" + name.removeprefix("price"), ""): money.parse_price_input(text, currency, name)
            for name, text in form.items()
            if name.startswith("price") and text.strip()
        },
        shipping_fee_minor=fee_minor,
        discount_minor=discount_minor,
        discount_bp=discount_bp,
        discount_sku=form.get("discount_on", ""),
        remove_discounts=bool(form.get("remove_discounts")),
        reason=form.get("reason", ""),
        restock=bool(form.get("restock")),
    )
