"""The product editor: details, images and variants in one form that works without JavaScript.

A rejected form is shown again with everything that was entered, including uploaded images.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import _
from coopnode.common.image_processing import MAX_IMAGE_BYTES
from coopnode.common.schemas import Json
from coopnode.node.catalog import barcode_lookup
from coopnode.node.catalog.barcode_lookup import BarcodeLookupResult
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.variants import MAX_OPTIONS
from coopnode.node.inventory.rpc_schemas import (
    GetInventoryItem,
    GetProductVariants,
    GetShopDefaults,
    ProductSaved,
    SaveProduct,
)
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import ALLERGENS
from coopnode.shop.products.admin.images import ImageUploader
from coopnode.shop.products.admin.inventory import EDITOR_PATH, list_categories
from coopnode.shop.products.admin.product_form import ProductForm, VariantRow, format_listing
from coopnode.shop.products.admin.recounts import find_recounts
from coopnode.shop.products.admin.stock_notices import describe_movements, name_movements
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, read_integer
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

MAX_FORM_BYTES = 4 * MAX_IMAGE_BYTES


class ProductEditor:
    """Handlers of the product editor. The parameter or field `sku` names the product, and is empty for a new one."""

    def __init__(self, admin: AdminAuth) -> None:
        self._admin = admin
        self._node = admin.node
        self._uploader = ImageUploader(admin.node)

    async def show(self, request: web.Request) -> web.StreamResponse:
        """Show a product. A new one starts from the product `copy`, or from what others publish about `gtin`."""
        if sku := request.query.get("sku", ""):
            product = (await self._load(request, sku))[0]
            return await self._render(request, sku, product, FormErrors(), shown=product.list_fingerprints())
        if original := request.query.get("copy", ""):
            product = (await self._load(request, original))[0]
            product.rows = [VariantRow(row.values, price=row.price) for row in product.rows]
            product.values["title"] = _("Copy of {title}", title=product.values["title"])
            return await self._render(request, "", product, FormErrors(), is_unsaved=True)
        errors = FormErrors()
        lookup = None
        if gtin := request.query.get("gtin", "").strip():
            with errors.catch():
                lookup = await self._look_up_barcode(gtin)
        defaults = await self._admin.execute(request, GetShopDefaults())
        suggested = lookup.fields if lookup else {}
        product = ProductForm(format_listing({**suggested, "tax_included": defaults.tax_included}))
        product.rows[0].gtin = lookup.gtin if lookup else ""
        return await self._render(request, "", product, errors, barcode_lookup=lookup)

    async def submit(self, request: web.Request, form: Form) -> web.StreamResponse:
        """Save the product. `command` names the button that was pressed, if it was not Save."""
        sku = form.get("sku", "")
        command = form.get("command", "")
        before, saved = await self._load(request, sku) if sku else (None, {})
        product = ProductForm.from_submission(form)
        product.has_us_gallons = (await self._admin.execute(request, GetShopDefaults())).has_us_gallons
        errors = FormErrors()
        if before is not None:
            product.keep_newer_values(before, saved, set(form.get("shown", "").split()), errors)
        new_values = [form.get(f"new_values{option}", "") for option in range(MAX_OPTIONS)]
        product.add_option_values(new_values, errors)
        pending = {f"new_values{option}": text for option, text in enumerate(new_values) if errors}
        counted_at_ms = read_integer(form, "counted_at_ms")
        product.edit_images(command)
        await self._add_images(request, form, product, errors)
        # New variants need their prices and stock first, and a new product is not created before Save is pressed.
        if command != "add_variants" and (sku or not command):
            save = product.build_request(before, saved, errors)
            save = save and replace(save, counted_at_ms=counted_at_ms)
            counted = [item.sku for item in save.variants if item.quantity_milli is not None] if save else []
            if recounts := await self._node.read(find_recounts, self._node.context, counted, counted_at_ms):
                counted_at_ms = None
                for index, row in enumerate(product.rows):
                    if row.saved_sku in recounts:
                        errors[f"quantity{index}"] = recounts[row.saved_sku]
            elif save is not None and (result := await self._save(request, save, product, errors)):
                changes = await self._node.read(name_movements, result.levels if sku else [])
                kept_sku = sku if sku and sku not in save.removed_skus else save.variants[0].sku
                return see_other(EDITOR_PATH, sku=kept_sku, done=flash("product_saved", "Product saved."), **changes)
        shown = before.list_fingerprints() if before else ()
        return await self._render(
            request, sku, product, errors, pending=pending, is_unsaved=True, shown=shown, counted_at_ms=counted_at_ms
        )

    async def _save(
        self, request: web.Request, save: SaveProduct, product: ProductForm, errors: FormErrors
    ) -> ProductSaved | None:
        try:
            result = await self._admin.execute(request, save)
        except NodeError as error:
            # The request leaves out removed rows, so its indexes differ from the form's.
            kept = [index for index, row in enumerate(product.rows) if not row.is_removed]
            field = re.fullmatch(r"(\D+)(\d+)", error.field)
            errors[f"{field[1]}{kept[int(field[2])]}" if field else ""] = error.message
            return None
        return None if errors else result

    async def _load(self, request: web.Request, sku: str) -> tuple[ProductForm, dict[str, Json]]:
        """Return a saved product's form, and its listings by SKU."""
        variants = (await self._admin.execute(request, GetProductVariants(sku))).variants
        item = next(variant for variant in variants if variant.sku == sku)
        return ProductForm.from_listings(item, variants), {variant.sku: variant.listing for variant in variants}

    async def _add_images(self, request: web.Request, form: Form, product: ProductForm, errors: FormErrors) -> None:
        for upload in (await read_posted_form(request)).files.get("file", []):
            with upload.file, errors.catch("file"):
                try:
                    product.add_image((await self._uploader.store(upload.file)).hex())
                except InvalidInputError as error:
                    raise InvalidInputError("{name}: {reason}", name=upload.filename, reason=error) from error
        if form.get("suggested_image"):
            with errors.catch("file"):
                product.add_image(form["suggested_image"])

    async def _look_up_barcode(self, gtin: str) -> BarcodeLookupResult:
        context = self._node.context
        search_service = SearchService(self._node.indexer, context)
        return await self._node.read(
            lambda tx: barcode_lookup.look_up_barcode(search_service, tx, CatalogReader(tx, context), gtin)
        )

    async def _render(
        self,
        request: web.Request,
        sku: str,
        product: ProductForm,
        errors: FormErrors,
        *,
        pending: Form | None = None,
        **values: object,
    ) -> web.StreamResponse:
        """Render the editor. *pending* holds entered option values that have not become variants."""
        currency = product.values["currency"] or self._node.context.config.currency

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "sku": sku,
                "product": product,
                "changes": describe_movements(tx, self._node.context, request.query.get("changes", "")),
                "form": {**product.values, "currency": currency, **(pending or {})},
                "errors": errors,
                "categories": list_categories(tx),
                "allergens": ALLERGENS,
                "listing": catalog.get_listing(self._node.context.member_id, sku) if sku else None,
                "barcode_lookup": None,
                "is_unsaved": False,
                "shown": (),
                "counted_at_ms": None,
            } | values

        return await self._admin.render_page(request, "admin/product_form.html", build, status=400 if errors else 200)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the product editor."""
    editor = ProductEditor(admin)
    yield admin.page_route(EDITOR_PATH, editor.show, GetInventoryItem)
    yield admin.form_route(EDITOR_PATH, editor.submit, SaveProduct, max_bytes=MAX_FORM_BYTES)
