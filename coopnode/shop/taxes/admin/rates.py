"""Admin page for tax rates by destination."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED, SAVED
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.uploads import read_upload
from coopnode.shop.taxes.csv_import import decode_file
from coopnode.shop.taxes.rpc_schemas import ImportTaxRates, ListTaxRates, RemoveTaxRate, SetTaxRate

PATH = "/admin/taxes"
MAX_UPLOAD_BYTES = 4 * 1024 * 1024


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the tax table routes."""

    async def load(request: web.Request, _form: Form) -> PageValues:
        """Show a `page` of the rates that match `q`."""
        query = request.query.get("q", "")
        table = await admin.execute(request, ListTaxRates(query))
        return asdict(table) | {"query": query, "page": lists.parse_page(request), "page_size": lists.PAGE_SIZE}

    async def import_file(request: web.Request, form: Form) -> web.StreamResponse:
        """Add the rates in an uploaded file."""
        file = (await read_posted_form(request)).get_file("file")
        if not isinstance(file, web.FileField):
            raise InvalidInputError("Choose a file first.").for_field("file")
        text = decode_file(await read_upload(file, Path.read_bytes))
        options = {name.removeprefix("file_"): value for name, value in form.items()}
        await admin.execute(request, parse_form(ImportTaxRates, options, text=text))
        return see_other(PATH, done=SAVED)

    page = AdminPage(admin, PATH, "admin/taxes.html", load, inputs=SetTaxRate)
    yield page.route(ListTaxRates)
    yield page.action("", SetTaxRate, SAVED, _parse_form)
    yield page.form("/import", import_file, ImportTaxRates, max_bytes=MAX_UPLOAD_BYTES)
    yield page.button("/remove", RemoveTaxRate, REMOVED)


def _parse_form(form: Form) -> SetTaxRate:
    destination = "-".join(filter(None, (form.get(name, "").strip() for name in ("destination", "region"))))
    return parse_form(SetTaxRate, form, destination=destination, replace=bool(form.get("replace")))
