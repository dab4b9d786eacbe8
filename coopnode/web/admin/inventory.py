"""Admin pages for inventory: stock quantities and the listing form.

An invalid form is shown again with its values and the error. Listing fields that are not on the form, such as images,
are preserved.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.catalog import barcode_lookup
from coopnode.catalog.barcode_lookup import BarcodeLookupResult
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.search_service import SearchService
from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NodeError, ParseError
from coopnode.common.i18n import Message, translate_message
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.inventory.importers import fields
from coopnode.inventory.importers.pricing_fields import PRICING_FIELDS, parse_pricing_fields
from coopnode.inventory.rpc_schemas import (
    AddListing,
    GetInventoryItem,
    InventoryItemDetails,
    ListInventory,
    RemoveListing,
    SetStock,
)
from coopnode.storage import Transaction
from coopnode.web.admin import inventory_export
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.api import catalog
from coopnode.web.middleware.redirects import see_other

LISTINGS_PER_PAGE = 50
INVENTORY_PATH = "/admin/stock"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the inventory routes."""

    async def list_inventory(request: web.Request) -> web.StreamResponse:
        """List the inventory. Query parameters: `q`, `offset`."""
        text = catalog.parse_search_text(request).strip()
        offset = catalog.parse_int_param(request, "offset", 0, 0, catalog.MAX_ROW_OFFSET)
        page = await admin.node.execute(ListInventory(LISTINGS_PER_PAGE, offset, text))
        return await admin.render_page(
            request,
            "admin/inventory.html",
            lambda *_: {
                "inventory": page,
                "q": text,
                "limit": LISTINGS_PER_PAGE,
                "exports": inventory_export.EXPORT_CHOICES,
            },
        )

    async def set_quantity(request: web.Request, form: Form) -> web.StreamResponse:
        """Set a listing's stock quantity. Returns JSON to scripts and a redirect to forms."""
        sku = form.get("sku", "")
        await admin.node.execute(SetStock(sku, parse_stock_quantity(form.get("quantity", ""))))
        if "application/json" in request.headers.get("Accept", ""):
            return web.json_response({"saved": True})
        return see_other(INVENTORY_PATH, done="saved", q=form.get("q", ""), offset=form.get("offset", "0"))

    async def show_listing_form(request: web.Request) -> web.StreamResponse:
        """Show the form for the listing `sku`, or for a new one."""
        sku, gtin = request.query.get("sku", ""), request.query.get("gtin", "").strip()
        if not sku:
            defaults = {"currency": admin.node.context.config.currency, "tax_included": "1"}
            if not gtin:
                return await render_listing_form(request, defaults, is_new=True)
            try:
                product_info = await look_up_gtin(gtin)
            except InvalidInputError as error:
                return await render_listing_form(
                    request, defaults, is_new=True, error_message=translate_message(error), status=400
                )
            return await render_listing_form(
                request, defaults | _prefill_from_product(product_info), is_new=True, product_info=product_info
            )
        return await render_listing_form(
            request, _to_form_values(await admin.node.execute(GetInventoryItem(sku))), is_new=False
        )

    async def look_up_gtin(gtin: str) -> BarcodeLookupResult:
        search_service = SearchService(admin.node.indexer, admin.node.context)
        return await admin.node.read(
            lambda tx: barcode_lookup.look_up_barcode(search_service, tx, CatalogReader(tx, admin.node.context), gtin)
        )

    async def render_listing_form(
        request: web.Request,
        values: Json,
        *,
        is_new: bool,
        error_message: str = "",
        status: int = 200,
        product_info: BarcodeLookupResult | None = None,
    ) -> web.StreamResponse:
        form_values = {name: values.get(name, "") for name in FIELDS}

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            listing = None if is_new else catalog.get_listing(admin.node.context.member_id, form_values["sku"])
            return {
                "form_values": form_values,
                "is_new": is_new,
                "error_message": error_message,
                "listing": listing,
                "barcode_lookup": product_info,
            }

        return await admin.render_page(request, "admin/product_form.html", build, status=status)

    async def save_listing(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a listing."""
        is_new = form.get("is_new") == "1"
        sku = form.get("sku", "").strip()
        try:
            before = {} if is_new else (await admin.node.execute(GetInventoryItem(sku))).listing
            if is_new and sku and await _listing_exists(admin, sku):
                raise InvalidInputError("You already have a product with this SKU.")
            listing = _parse_listing_form(form, before)
            quantity = form.get("quantity", "").strip()
            quantity_milli = parse_stock_quantity(quantity) if quantity else None
            await admin.node.execute(AddListing(sku or slugify(listing["title"]), listing, quantity_milli))
        except (NodeError, ParseError) as error:
            error_message = Message("{reason:sentence}", reason=error).translate()
            return await render_listing_form(
                request, dict(form), is_new=is_new, error_message=error_message, status=400
            )
        return see_other(INVENTORY_PATH, done="saved", q=sku)

    async def remove_listing(_: web.Request, form: Form) -> web.StreamResponse:
        """Delete a listing."""
        await admin.node.execute(RemoveListing(form.get("sku", "")))
        return see_other(INVENTORY_PATH, done="removed")

    yield admin.page_route(INVENTORY_PATH, list_inventory, Permission.PRODUCTS_READ)
    yield admin.form_route(f"{INVENTORY_PATH}/quantity", set_quantity, Permission.STOCK_WRITE)
    yield admin.page_route(f"{INVENTORY_PATH}/product", show_listing_form, Permission.PRODUCTS_READ)
    yield admin.form_route(f"{INVENTORY_PATH}/product", save_listing, Permission.PRODUCTS_WRITE)
    yield admin.form_route(f"{INVENTORY_PATH}/remove", remove_listing, Permission.PRODUCTS_WRITE)


FIELDS = (
    *("sku", "title", "price", "currency", "quantity", "text", "category", "brand", "unit", "pack", "gtin", "tax"),
    *("tax_included", "min_quantity", "tags", "url", "attributes"),
    "image",
    *PRICING_FIELDS,
)
"""The fields of the listing form."""


async def _listing_exists(admin: AdminAuth, sku: str) -> bool:
    try:
        await admin.node.execute(GetInventoryItem(sku))
    except NodeError:
        return False
    return True


def parse_stock_quantity(text: str) -> int:
    """Parse a stock quantity into thousandths. Raises InvalidInputError."""
    try:
        return money.parse_quantity(text.strip())
    except ParseError as error:
        raise InvalidInputError("Enter the stock quantity as a number, such as 12 or 2.5.") from error


def _to_form_values(item: InventoryItemDetails) -> Json:
    """Return the form values for a listing."""
    listing = item.listing
    price = money.format_amount(item.price.minor, item.price.currency) if item.price else ""
    return {
        **{name: field.format_listing(listing) for name, field in PRICING_FIELDS.items()},
        "sku": item.sku,
        "title": listing["title"],
        "price": price,
        "currency": listing.get("currency", ""),
        "quantity": item.quantity or "",
        "text": listing.get("text", ""),
        "category": " > ".join(listing.get("category", ())),
        "brand": listing.get("brand", ""),
        "unit": listing.get("unit", ""),
        "pack": money.format_milli(listing["pack_milli"]) if "pack_milli" in listing else "",
        "gtin": listing.get("gtin", ""),
        "tax": money.format_tax_rate(listing["tax_bp"]) if "tax_bp" in listing else "",
        "tax_included": "1" if listing.get("tax_included", True) else "",
        "min_quantity": str(listing.get("min_quantity", "")),
        "tags": ", ".join(listing.get("tags", ())),
        "url": listing.get("url", ""),
        "attributes": "\n".join(f"{name}: {value}" for name, value in listing.get("attributes", {}).items()),
    }


def _prefill_from_product(product_info: BarcodeLookupResult) -> Json:
    """Return form values for a new listing from what other members publish about the product."""
    attributes = {"gtin": product_info.gtin, **product_info.fields}
    values: Json = {name: attributes[name] for name in ("title", "brand", "unit", "gtin") if name in attributes}
    if "category" in attributes:
        values["category"] = " > ".join(attributes["category"])
    if "pack_milli" in attributes:
        values["pack"] = money.format_milli(attributes["pack_milli"])
    if "image_urls" in attributes:
        values["image"] = attributes["image_urls"][0]
    return values


def _parse_listing_form(form: Form, before: Json) -> Json:
    """Parse the listing form with the same rules as a file import. Raises ParseError or InvalidInputError."""
    values = {name: form.get(name, "").strip() for name in FIELDS}
    form_keys = {"price_minor", "pack_milli", "tax_bp", *FIELDS, *(field.key for field in PRICING_FIELDS.values())}
    listing: Json = {name: value for name, value in before.items() if name not in form_keys}
    listing["title"] = fields.parse_title(values["title"])
    if values["price"]:
        currency = values["currency"].upper() or "EUR"
        listing |= {"price_minor": money.parse_price(values["price"], currency), "currency": currency}
    listing |= parse_pricing_fields(values, listing.get("currency", ""))
    for name in ("brand", "url"):
        if values[name]:
            listing[name] = values[name]
    if values["text"]:
        listing["text"] = values["text"].replace("\r\n", "\n")
    for name, field, parse in (
        ("category", "category", fields.parse_category_path),
        ("unit", "unit", fields.parse_unit_code),
        ("pack", "pack_milli", money.parse_quantity),
        ("gtin", "gtin", fields.parse_gtin),
        ("tax", "tax_bp", fields.parse_tax_bp),
        ("min_quantity", "min_quantity", fields.parse_integer),
        ("tags", "tags", fields.parse_tags),
    ):
        if values[name]:
            listing[field] = parse(values[name])
    if values["image"] and (urls := fields.filter_urls([values["image"]])):
        listing["image_urls"] = urls
    if "tax_bp" in listing or "tax_class" in listing:
        listing["tax_included"] = bool(values["tax_included"])
    elif not (values["tax_included"] or before.get("tax_included", True)):
        listing["tax_included"] = False  # the price excludes tax, but the rate is not specified
    attributes = [line.partition(":") for line in values["attributes"].splitlines() if line.strip()]
    if not all(colon and name.strip() and value.strip() for name, colon, value in attributes):
        raise InvalidInputError("Enter one attribute per line, such as “Color: red”.")
    if attributes:
        listing["attributes"] = {name.strip(): value.strip() for name, _colon, value in attributes}
    return listing
