"""The admin's product list, with stock quantities that are edited in place, its bulk actions and its download."""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from aiohttp import web
from yarl import URL

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, ParseError
from coopnode.common.rpc import parse_request
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.operations import get_inventory_item
from coopnode.node.inventory.rpc_schemas import GetInventoryItem, ListInventory, SetStock, UpdateProducts
from coopnode.node.inventory.stock_input import describe_change, format_quantity, parse_stock_change
from coopnode.node.server.api import catalog
from coopnode.node.server.headers import start_download
from coopnode.node.storage import Transaction
from coopnode.shop.imports.exporters.registry import FORMATS
from coopnode.shop.imports.rpc_schemas import ExportInventory
from coopnode.shop.products.admin.recounts import find_recounts
from coopnode.shop.products.admin.stock_notices import describe_movements, name_movements
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, read_integer
from coopnode.shop.site.flash import SAVED, flash

INVENTORY_PATH = "/admin/stock"
EDITOR_PATH = f"{INVENTORY_PATH}/product"
MAX_CATEGORIES = 500
"""Categories offered in filters and suggestions."""
_STATUSES = {"published": True, "unpublished": False}
_STOCK_REFUSALS = ("insufficient_stock", "untracked_stock")
_PRODUCTS_DELETED = flash("products_deleted", "The selected products have been deleted.")
_PRODUCTS_UPDATED = flash("products_updated", "The selected products have been updated.")
EXPORT_CHOICES = (("csv", "CSV"), ("ndjson", "NDJSON"), ("google", "Google Merchant"), ("dfc", "DFC"), ("ubl", "UBL"))
"""The formats offered on the page, with their untranslated labels."""
_CHUNK_BYTES = 256 * 1024


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the product list."""

    async def list_inventory(request: web.Request) -> web.StreamResponse:
        """List the products. Query parameters: `q`, `status`, `stock`, `category`, `sort`, `page`."""
        query = {name: request.query.get(name, "") for name in ("status", "stock", "category", "sort")}
        query["q"] = catalog.parse_search_text(request).strip()
        page = lists.parse_page(request)
        filters = ListInventory(
            limit=lists.PAGE_SIZE,
            offset=(page - 1) * lists.PAGE_SIZE,
            text=query["q"],
            is_published=_STATUSES.get(query["status"]),
            stock=query["stock"],
            category=query["category"],
            sort=query["sort"] or "title",
        )
        inventory = await admin.execute(request, filters)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {
                "inventory": inventory,
                "changes": describe_movements(tx, admin.node.context, request.query.get("changes", "")),
                "form": query,
                "page": page,
                "page_size": lists.PAGE_SIZE,
                "categories": list_categories(tx),
                "exports": EXPORT_CHOICES,
            }

        return await admin.render_page(request, "admin/inventory.html", build)

    async def set_quantity(request: web.Request, form: Form) -> web.StreamResponse:
        """Set or adjust a listing's stock. Returns JSON to scripts and a redirect to forms."""
        wants_json = "application/json" in request.headers.get("Accept", "")
        try:
            return await save_quantity(request, form, wants_json=wants_json)
        except NodeError as error:
            if not wants_json or not (isinstance(error, InvalidInputError) or error.code in _STOCK_REFUSALS):
                raise
            return web.json_response({"error": error.message.translate()}, status=error.status)

    async def save_quantity(request: web.Request, form: Form, *, wants_json: bool) -> web.StreamResponse:
        change = parse_stock_change(form.get("sku", ""), form.get("quantity", ""))
        counted_at_ms = read_integer(form, "counted_at_ms")
        context = admin.node.context
        counted = [change.sku] if change.delta_milli is None else []
        if recounts := await admin.node.read(find_recounts, context, counted, counted_at_ms):
            if not wants_json:
                raise InvalidInputError(recounts[change.sku])
            question = recounts[change.sku].translate()
            return web.json_response({"saved": False, "question": question, "counted_at_ms": context.env.now_ms()})
        update = SetStock(change.sku, change.quantity_milli, None, change.delta_milli, counted_at_ms=counted_at_ms)
        result = await admin.execute(request, update)
        if wants_json:
            answer = {
                "saved": True,
                "quantity": format_quantity(result.quantity_milli),
                "change": describe_change(result),
                "counted_at_ms": context.env.now_ms(),
            }
            return web.json_response(answer)
        return lists.return_to_list(INVENTORY_PATH, form, SAVED, **await admin.node.read(name_movements, [result]))

    async def update_products(request: web.Request, form: Form) -> web.StreamResponse:
        """Apply a bulk action. One that needs a value or a confirmation first shows a form for it."""
        action = request.path.rpartition("/")[2]
        skus = lists.parse_selection(form.get("sku", ""))
        errors = FormErrors()
        if action in ("publish", "unpublish") or "confirmed" in form:
            kind = "adjust_price" if action == "set_price" and form.get("mode") == "percent" else action
            with errors.catch():
                update = parse_request(UpdateProducts, {"skus": skus, "action": kind, "value": form.get("value", "")})
                return await _finish_bulk_action(admin, request, form, update)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            items = []
            for sku in skus:
                with suppress(NotFoundError):  # reported when the action is applied
                    items.append(get_inventory_item(tx, admin.node.context, GetInventoryItem(sku)))
            return {
                "action": action,
                "skus": skus,
                "items": items,
                "form": form,
                "errors": errors,
                "categories": list_categories(tx),
                "list_url": lists.get_list_url(INVENTORY_PATH, form),
            }

        return await admin.render_page(request, "admin/products_bulk.html", build, status=400 if errors else 200)

    yield admin.page_route(INVENTORY_PATH, list_inventory, ListInventory)
    yield admin.form_route(f"{INVENTORY_PATH}/quantity", set_quantity, SetStock)
    yield admin.form_route(f"{INVENTORY_PATH}/bulk/set_stock", update_products, UpdateProducts([], "set_stock"))
    for name in ("publish", "unpublish", "delete", "set_price", "set_category", "set_tolerance"):
        yield admin.form_route(f"{INVENTORY_PATH}/bulk/{name}", update_products, UpdateProducts)
    yield from _create_export_routes(admin)


async def _finish_bulk_action(
    admin: AdminAuth, request: web.Request, form: Form, update: UpdateProducts
) -> web.Response:
    """Apply an action, and return to the list or show the products for which it has failed."""
    result = await admin.execute(request, update)
    parameters = await admin.node.read(name_movements, result.levels)
    if not result.failures:
        done = _PRODUCTS_DELETED if update.action == "delete" else _PRODUCTS_UPDATED
        return lists.return_to_list(INVENTORY_PATH, form, done, **parameters)

    def build(tx: Transaction, _catalog: CatalogReader) -> Json:
        return {
            "failures": [
                {"name": failure.title or failure.sku, "url": _get_url(failure.sku), "reason": failure.reason}
                for failure in result.failures
            ],
            "changes": describe_movements(tx, admin.node.context, parameters.get("changes", "")),
            "total": len(update.skus),
            "list_url": lists.get_list_url(INVENTORY_PATH, form),
        }

    return await admin.render_page(request, "admin/bulk_result.html", build)


def list_categories(tx: Transaction) -> list[str]:
    """Return the categories of the member's products together with their parents, as sorted paths."""
    paths = (path.split(" > ") for path in tx.inventory.list_categories(MAX_CATEGORIES))
    return sorted({" > ".join(path[:depth]) for path in paths for depth in range(1, len(path) + 1)}, key=str.casefold)


def parse_stock_quantity(text: str) -> int:
    """Parse a stock quantity into thousandths. Raises InvalidInputError."""
    try:
        return money.parse_typed_quantity(text)
    except ParseError as error:
        raise InvalidInputError("Enter the stock quantity as a number, such as 12 or 2.5.") from error


def _get_url(sku: str) -> str:
    return str(URL(EDITOR_PATH).with_query(sku=sku))


def _create_export_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the inventory export route."""

    async def export_inventory(request: web.Request) -> web.StreamResponse:
        """Download all of the member's listings in the given `format`."""
        export_format = FORMATS.get(request.query.get("format", "csv"))
        if export_format is None:
            raise InvalidInputError("Unknown format. Available formats: {formats}.", formats=", ".join(FORMATS))
        with tempfile.TemporaryDirectory() as temp_dir:
            file = Path(temp_dir) / f"stock{export_format.extension}"
            await admin.execute(request, ExportInventory(str(file), export_format.name))
            response = await start_download(request, file.name, export_format.media_type, file.stat().st_size)
            with file.open("rb") as stream:
                while chunk := await asyncio.to_thread(stream.read, _CHUNK_BYTES):
                    await response.write(chunk)
        return response

    yield admin.page_route("/admin/stock/export", export_inventory, ExportInventory)
