"""Admin page for tax rates by destination."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage
from coopnode.shop.site.flash import REMOVED, SAVED
from coopnode.shop.taxes.rpc_schemas import ListTaxRates, RemoveTaxRate, SetTaxRate

PATH = "/admin/taxes"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the tax table routes."""
    page = AdminPage(admin, PATH, "admin/taxes.html", ListTaxRates, inputs=SetTaxRate)
    yield page.route(ListTaxRates)
    yield page.action("", SetTaxRate, SAVED, _parse_form)
    yield page.button("/remove", RemoveTaxRate, REMOVED)


def _parse_form(form: Form) -> SetTaxRate:
    destination = "-".join(filter(None, (form.get(name, "").strip() for name in ("destination", "region"))))
    return parse_form(SetTaxRate, form, destination=destination)
