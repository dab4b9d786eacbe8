"""Admin page for tax rates by destination."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.sales.taxes.rpc_schemas import ListTaxRates, RemoveTaxRate, SetTaxRate
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/taxes"
FIELDS = ("destination", "percent", "postcode", "tax_class")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the tax table routes."""

    async def show_tax_rates(request: web.Request) -> web.StreamResponse:
        """List the tax rates, with a form to add one."""
        return await render(request, {}, "")

    async def render(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        rates = (await admin.execute(request, ListTaxRates())).rates
        return await admin.render_page(
            request,
            "admin/taxes.html",
            lambda *_: {"rates": rates, "form": {**form, **_get_values(form)}, "error_message": error_message},
            status=400 if error_message else 200,
        )

    async def save_tax_rate(request: web.Request, form: Form) -> web.StreamResponse:
        """Add or replace a tax rate."""
        destination = "-".join(filter(None, (form.get(name, "").strip() for name in ("destination", "region"))))
        try:
            await admin.execute(request, SetTaxRate(**_get_values(form) | {"destination": destination}))
        except NodeError as error:
            return await render(request, form, translate_message(error))
        return see_other(PATH, done="saved")

    async def remove_tax_rate(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete a tax rate."""
        values = _get_values(form)
        await admin.execute(request, RemoveTaxRate(values["destination"], values["postcode"], values["tax_class"]))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_tax_rates, ListTaxRates)
    yield admin.form_route(PATH, save_tax_rate, SetTaxRate)
    yield admin.form_route(f"{PATH}/remove", remove_tax_rate, RemoveTaxRate)


def _get_values(form: Form) -> dict[str, str]:
    return {name: form.get(name, "").strip() for name in FIELDS}
