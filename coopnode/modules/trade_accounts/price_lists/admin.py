"""Admin pages for contract price lists, both given and received."""

from __future__ import annotations

import re
from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.schemas import Json
from coopnode.common.text import split_entries
from coopnode.modules.trade_accounts.price_lists import files
from coopnode.modules.trade_accounts.price_lists import rpc_schemas as schemas
from coopnode.node.server.headers import download_response
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.shop.imports import code_tables
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, read_currency
from coopnode.shop.site.flash import REMOVED, flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.uploads import read_upload

PATH = "/admin/price-lists"
LIST_PATH = f"{PATH}/show"
MAX_UPLOAD_BYTES = 32 * 1024 * 1024
_TAX_BASES = {"net": False, "gross": True}
_LINE_FIELDS = (
    *("sku", "price", "discount_percent", "min_quantity", "part_number"),
    *("valid_from", "valid_until", "category", "tag", "applies_to_tiers"),
)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the price list routes."""
    node = admin.node

    async def show_price_lists(request: web.Request) -> web.StreamResponse:
        """List the price lists, with a form to create one."""
        return await render_overview(request, {}, None)

    async def render_overview(request: web.Request, form: Form, error: NodeError | None) -> web.StreamResponse:
        values = {"overview": await admin.execute(request, schemas.ListPriceLists())}
        return await render(request, "admin/price_lists.html", values, form, error)

    async def show_price_list(request: web.Request) -> web.StreamResponse:
        """Show a `page` of the list `name`, or its lines for a `code`. `check` compares it with the catalog."""
        return await render_list(request, request.query.get("name", ""), {}, None, check="check" in request.query)

    async def render_list(
        request: web.Request, name: str, form: Form, error: NodeError | None, *, check: bool = False, **values: object
    ) -> web.StreamResponse:
        page = int(text) if re.fullmatch("[1-9][0-9]{0,5}", text := request.query.get("page", "")) else 1
        code = request.query.get("code", "")
        values = {
            "shown": await admin.execute(request, schemas.GetPriceList(name, (page - 1) * schemas.PAGE_SIZE, code)),
            "candidates": (await admin.execute(request, schemas.ListPriceLists())).candidates,
            "check": None,
            "page": page,
            "page_size": schemas.PAGE_SIZE,
            "code": code,
            "imported": None,
        } | values
        if check:
            report = await admin.execute(request, schemas.CheckPriceList(name))
            values["check"] = report
        return await render(request, "admin/price_list.html", values, form, error)

    async def render(
        request: web.Request, template: str, values: Json, form: Form, error: NodeError | None
    ) -> web.StreamResponse:
        context = values | {
            "form": {"currency": node.context.config.currency, **form},
            "errors": FormErrors.of(error),
            "bad_rows": error.rows if isinstance(error, code_tables.InvalidRowsError) else (),
        }
        return await admin.render_page(request, template, context, status=error.status if error else 200)

    async def create_price_list(request: web.Request, form: Form) -> web.StreamResponse:
        """Create a list from an uploaded file, or an empty one."""
        name = " ".join(form.get("name", "").split())
        customers = split_entries(form.get("customers", ""))
        try:
            file = (await read_posted_form(request)).get_file("file")
            if any(row.name == name for row in (await admin.execute(request, schemas.ListPriceLists())).price_lists):
                if isinstance(file, web.FileField):
                    file.file.close()
                raise InvalidInputError("A price list named '{name}' exists already. Open it to change it.", name=name)
            if isinstance(file, web.FileField):
                return await import_file(request, form, file, customers)
            currency = read_currency(form)
            tax_included = _TAX_BASES.get(form.get("tax_basis", ""))
            await admin.execute(request, schemas.ImportPriceList(name, [], currency, tax_included, customers))
        except NodeError as error:
            return await render_overview(request, form, error)
        return see_other(LIST_PATH, name=name)

    async def import_file(
        request: web.Request, form: Form, file: web.FileField, customers: list[str] | None
    ) -> web.StreamResponse:
        parsed = await read_upload(file, lambda path: files.read_price_list(path, form.get("currency", "")))
        tax_included = parsed.resolve_tax_basis(_TAX_BASES.get(form.get("tax_basis", "")))
        view = await admin.execute(
            request,
            schemas.ImportPriceList(form.get("name", ""), parsed.lines, parsed.currency, tax_included, customers),
        )
        return await render_list(request, view.name, {}, None, check=True, imported=parsed)

    async def change_price_list(request: web.Request, form: Form) -> web.StreamResponse:
        """Replace a list's lines or customers, add a line, or remove a line or the list."""
        name = form.get("name", "")
        action = request.match_info["action"]
        try:
            if action == "import":
                if not isinstance(file := (await read_posted_form(request)).get_file("file"), web.FileField):
                    raise InvalidInputError("Choose a file first.")
                return await import_file(request, form, file, None)
            if action == "customers":
                await admin.execute(request, schemas.GetPriceList(name))  # or a list removed meanwhile would come back
                await admin.execute(
                    request, schemas.SetPriceListCustomers(name, split_entries(form.get("customers", "")))
                )
            elif action == "add":
                await admin.execute(
                    request, schemas.AddPriceListLine(name, {field: form.get(field, "") for field in _LINE_FIELDS})
                )
            else:
                line = _parse_number(form["line"]) if "line" in form else None
                await admin.execute(
                    request, schemas.RemovePriceList(name, line, _parse_number(form.get("updated_at_ms", "")))
                )
                if line is None:
                    return see_other(PATH, done=REMOVED)
        except NodeError as error:
            return await render_list(request, name, form, error)
        return see_other(LIST_PATH, name=name, done=flash("price_list_saved", "Saved. The change applies at once."))

    async def download_price_list(request: web.Request) -> web.StreamResponse:
        """Download the list `name` as CSV. With `seller`, it is one that this member has received."""
        seller = request.query.get("seller", "")
        exported = await admin.execute(request, schemas.ExportPriceList(request.query.get("name", ""), seller))
        return download_response(exported.csv, "price-list.csv", "text/csv")

    yield admin.page_route(PATH, show_price_lists, schemas.ListPriceLists)
    yield admin.page_route(LIST_PATH, show_price_list, schemas.GetPriceList)
    yield admin.page_route(f"{PATH}/export", download_price_list, schemas.ExportPriceList)
    yield admin.form_route(PATH, create_price_list, schemas.ImportPriceList, max_bytes=MAX_UPLOAD_BYTES)
    yield admin.form_route(
        PATH + "/{action:import|customers|add|remove}",
        change_price_list,
        schemas.ImportPriceList,
        max_bytes=MAX_UPLOAD_BYTES,
    )


def _parse_number(text: str) -> int:
    return int(text) if re.fullmatch("[0-9]{1,15}", text) else 0
