"""Stock work in the admin: goods receipt, count, waste, a product's history, and the product chooser's search."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import count, takewhile

from aiohttp import web

from coopnode.common import money
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import _
from coopnode.common.inputs import parse_past_time_ms
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory import lookup
from coopnode.node.inventory.operations import get_inventory_item
from coopnode.node.inventory.rpc_schemas import (
    MAX_NOTE_CHARS,
    ChangedStockLevel,
    ChangeStock,
    GetInventoryItem,
    GetStockHistory,
    InventoryItem,
    ListInventory,
    StockChange,
)
from coopnode.node.inventory.stock_input import describe_change, parse_stock_change
from coopnode.node.server.api import catalog
from coopnode.node.state.stock_ledger import load_deficit
from coopnode.node.storage import Transaction
from coopnode.shop.orders.reservations import sum_unpacked_milli
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.products.admin.inventory import INVENTORY_PATH, list_categories, parse_stock_quantity
from coopnode.shop.products.admin.recounts import find_recounts
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, read_integer

SHEETS = ("receipt", "count", "waste")
"""The pages on which staff enter a quantity beside each product."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes."""
    context = admin.node.context

    async def suggest_products(request: web.Request) -> web.StreamResponse:
        """Return the products that match `q`, for the chooser."""
        search = ListInventory(lookup.MAX_SUGGESTIONS, text=catalog.parse_search_text(request), sort="title")
        matches = await admin.node.read(lookup.find_products, context, search)
        products = [
            {
                "sku": item.sku,
                "title": item.title,
                "details": _describe(item),
                "price": item.price.text if item.price else "",
            }
            for item in matches.products
        ]
        texts = {"label": _("Suggestions"), "empty": _("No products found")}
        return web.json_response({"products": products, "sku": matches.sku, **texts})

    async def show_history(request: web.Request) -> web.StreamResponse:
        """Show the movements of the product `sku`."""
        page = lists.parse_page(request)
        query = GetStockHistory(request.query.get("sku", ""), lists.PAGE_SIZE, (page - 1) * lists.PAGE_SIZE)
        history = await admin.execute(request, query)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            order_ids = {bytes.fromhex(movement.order) for movement in history.movements if movement.order}
            rows = (tx.table(OrderTable).get(order_id, "seller") for order_id in order_ids)
            numbers = {row.thread_id.hex(): row.number for row in rows if row}
            return {"history": history, "order_numbers": numbers, "page": page, "page_size": lists.PAGE_SIZE}

        return await admin.render_page(request, "admin/stock_history.html", build)

    async def show_sheet(request: web.Request) -> web.StreamResponse:
        """Show the products to enter quantities for. Query parameters: `q`, `category`, `page` and `note`."""
        return await _render_sheet(admin, request, request.query, FormErrors())

    async def save_sheet(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the filled rows, all or none, and show their old and new quantities.

        With the query parameter `browse`, save nothing, and keep the filled rows above the products that it asks for.
        """
        errors = FormErrors()
        if "browse" in request.query:
            return await _render_sheet(admin, request, _keep_filled_rows(form), errors)
        changes = []
        rows = {form[f"sku{row}"]: row for row in _list_rows(form)}
        for row in _list_rows(form):
            with errors.catch(f"quantity{row}"):
                if form.get(f"quantity{row}", "").strip():
                    changes.append(_parse_row(_get_sheet(request), form, row))
        occurred_at_ms = None
        with errors.catch("occurred_at"):
            occurred_at_ms = parse_past_time_ms(form.get("occurred_at", ""), context.config.zone, context.env.now_ms())
        counted_at_ms = read_integer(form, "counted_at_ms")
        counted = [change.sku for change in changes if change.delta_milli is None]
        unpacked = {sku: parse_stock_quantity(form.get(f"unpacked{rows[sku]}") or "0") for sku in counted}
        recounts = await admin.node.read(find_recounts, context, counted, counted_at_ms, unpacked)
        errors.update({f"quantity{rows[sku]}": question for sku, question in recounts.items()})
        if not errors:
            with errors.catch():
                if not changes:
                    raise InvalidInputError("Enter a quantity for at least one product.")
                # The browser's back button brings back a used key. Other numbers are then another delivery.
                key = form.get("key", "") and f"{form['key']} {changes}"
                note = form.get("note", "").strip()[:MAX_NOTE_CHARS]
                batch = ChangeStock(
                    changes, note=note, counted_at_ms=counted_at_ms, idempotency_key=key, occurred_at_ms=occurred_at_ms
                )
                result = await admin.execute(request, batch)
                return await _render_sheet(
                    admin, request, {"note": batch.note}, errors, result.levels, list(_iter_shortages(form))
                )
        return await _render_sheet(admin, request, form, errors)

    yield admin.page_route(f"{INVENTORY_PATH}/suggestions", suggest_products, ListInventory)
    yield admin.page_route(f"{INVENTORY_PATH}/history", show_history, GetStockHistory)
    for sheet in SHEETS:
        yield admin.page_route(f"{INVENTORY_PATH}/{sheet}", show_sheet, ChangeStock)
        yield admin.form_route(f"{INVENTORY_PATH}/{sheet}", save_sheet, ChangeStock)


async def _render_sheet(
    admin: AdminAuth,
    request: web.Request,
    entered: Mapping[str, str],
    errors: FormErrors,
    saved: Sequence[ChangedStockLevel] = (),
    shortages: Sequence[tuple[str, str]] = (),
) -> web.StreamResponse:
    context = admin.node.context
    sheet = _get_sheet(request)
    page = lists.parse_page(request)
    text = catalog.parse_search_text(request)
    category = request.query.get("category", "")
    search = ListInventory(lists.PAGE_SIZE, (page - 1) * lists.PAGE_SIZE, text, category=category, sort="title")

    def load_items(tx: Transaction, skus: Iterable[str]) -> list[InventoryItem]:
        return [get_inventory_item(tx, context, GetInventoryItem(sku)) for sku in skus]

    def build(tx: Transaction, _catalog: CatalogReader) -> Json:
        matches = lookup.find_products(tx, context, search)
        # A rejected form keeps its products, so that no number ends up beside another one.
        items = load_items(tx, (entered[f"sku{row}"] for row in _list_rows(entered)))
        counted_at_ms = context.env.now_ms()
        if items and not errors:  # Kept rows must still be checked for sales since they were counted.
            counted_at_ms = read_integer(entered, "counted_at_ms") or counted_at_ms
        if not (items and errors):
            kept_skus = {item.sku for item in items}
            items += [item for item in matches.products if item.sku not in kept_skus]
        unpacked = sum_unpacked_milli(tx, [item.sku for item in items]) if sheet == "count" else {}
        deficits = {item.sku: load_deficit(tx, item.sku, 0) for item in items if item.quantity == "0"}
        defaults = {"key": context.env.random_bytes(16).hex(), "note": ""}
        return {
            "sheet": sheet,
            "items": items,
            "chosen_sku": matches.sku,
            "unpacked": {sku: money.format_milli(milli) for sku, milli in unpacked.items() if milli},
            "saved": list(
                zip(load_items(tx, (level.sku for level in saved)), map(describe_change, saved), strict=True)
            ),
            "form": {**defaults, **entered, "q": text, "category": category, "counted_at_ms": counted_at_ms},
            "deficits": {sku: money.format_milli(milli) for sku, milli in deficits.items() if milli},
            "shortages": dict(shortages),
            "errors": errors,
            "categories": list_categories(tx),
            "total": matches.total,
            "page": page,
            "page_size": lists.PAGE_SIZE,
        }

    return await admin.render_page(request, "admin/stock_sheet.html", build, status=400 if errors else 200)


def _get_sheet(request: web.Request) -> str:
    return request.path.rpartition("/")[2]


def _list_rows(form: Mapping[str, str]) -> list[int]:
    return list(takewhile(lambda row: f"sku{row}" in form, count()))


def _keep_filled_rows(form: Form) -> dict[str, str]:
    """Return the form without its empty rows."""
    kept = {name: form[name] for name in ("key", "note", "counted_at_ms", "occurred_at") if name in form}
    filled = [row for row in _list_rows(form) if form.get(f"quantity{row}", "").strip()]
    for position, row in enumerate(filled):
        for name in ("sku", "quantity", "sold", "unpacked"):
            kept[f"{name}{position}"] = form.get(f"{name}{row}", "")
    return kept


def _parse_row(sheet: str, form: Form, row: int) -> StockChange:
    """Return the change that a row asks for. Raises InvalidInputError."""
    sku = form[f"sku{row}"]
    if lookup.is_barcode(text := form[f"quantity{row}"].strip()):
        raise InvalidInputError("This looks like a barcode. Scan it into the search field.")
    change = parse_stock_change(sku, text)
    milli = change.quantity_milli
    if sheet == "receipt":
        return StockChange(sku, delta_milli=change.delta_milli or milli or 0, reason="receipt")
    if sheet == "waste":
        delta_milli = change.delta_milli or -(milli or 0)
        return StockChange(sku, delta_milli=delta_milli, reason="waste" if delta_milli else None)
    if milli is None:
        return change
    return StockChange(sku, quantity_milli=milli, sold_milli=_parse_sold(form, row))


def _parse_sold(form: Form, row: int) -> int:
    return parse_stock_quantity(form.get(f"sold{row}") or "0")


def _iter_shortages(form: Form) -> Iterator[tuple[str, str]]:
    """Yield the SKU and counted quantity of each saved row of which open orders need more."""
    for row in _list_rows(form):
        if text := form.get(f"quantity{row}", "").strip():
            change = parse_stock_change(form[f"sku{row}"], text)
            if change.quantity_milli is not None and change.quantity_milli < _parse_sold(form, row):
                yield change.sku, text


def _describe(item: InventoryItem) -> str:
    stock = item.quantity and _("{label}: {value}", label=_("Stock"), value=item.quantity)
    status = "" if item.is_published else _("Unpublished")
    return " · ".join(filter(None, (item.sku, item.price.text if item.price else "", stock, status)))
