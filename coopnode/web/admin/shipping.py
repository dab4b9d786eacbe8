"""Admin pages for shipping methods."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import replace

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, parsing_input
from coopnode.common.rpc import RequestT
from coopnode.sales.shipping import rpc_schemas
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import format_form, parse_form
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.rendering.flash import REMOVED, SAVED

PATH = "/admin/shipping"
MAX_DISTANCE_KM = 21_000


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the shipping method routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the shipping methods, with a form to add one or to edit the one given as `name`."""
        methods = (await admin.execute(request, rpc_schemas.ListShippingMethods())).shipping_methods
        selected = next((method for method in methods if method.name == request.query.get("name")), None)
        values = form or (_to_form_values(selected) if selected else {"currency": admin.node.context.config.currency})
        return {"shipping_methods": methods, "form": values}

    page = AdminPage(admin, PATH, "admin/shipping.html", load, inputs=rpc_schemas.SetShippingMethod)
    yield page.route(rpc_schemas.ListShippingMethods)
    yield page.action("", rpc_schemas.SetShippingMethod, SAVED, _parse_form)
    yield page.button("/remove", rpc_schemas.RemoveShippingMethod, REMOVED)


def _to_form_values(method: rpc_schemas.ShippingTermsView) -> Form:
    """Return the form values for a shipping method."""
    return {
        **format_form(rpc_schemas.SetShippingMethod, method),
        **({} if method.minimum_minor else {"minimum": ""}),
        **dict(zip(("min_days", "max_days"), map(str, method.days or ()), strict=False)),
        "countries": " ".join(method.countries),
        "weight_rates": "; ".join(
            f"{money.format_milli(grams)}={money.format_amount(fee, method.currency)}"
            for grams, fee in method.weight_rates
        ),
        "is_net": "" if method.tax_included else "1",
    }


def _parse_form(form: Form) -> rpc_schemas.SetShippingMethod:
    """Parse the shipping method form. Raises InvalidInputError."""
    form = {**form, "currency": form.get("currency") or "EUR"}
    method = parse_terms(rpc_schemas.SetShippingMethod, form, tax_included=not form.get("is_net"))
    if method.within_m is not None and not 0 < method.within_m <= MAX_DISTANCE_KM * 1_000:
        raise InvalidInputError("Enter the distance in kilometers, such as 8 or 2.5.").for_field("within_km")
    rates = filter(str.strip, form.get("weight_rates", "").split(";"))
    with parsing_input("weight_rates"):
        return replace(method, weight_rates=tuple(money.parse_weight_rate(text, method.currency) for text in rates))


def parse_terms(request_type: type[RequestT], form: Form, **given: object) -> RequestT:
    """Like `parse_form`, for shipping terms with a fee, countries and a delivery time."""
    if not form.get("fee", "").strip():
        raise InvalidInputError("Enter the shipping rate, or 0 for free shipping.").for_field("fee")
    countries = tuple(form.get("countries", "").replace(",", " ").split())
    return parse_form(request_type, form, countries=countries, days=_parse_days(form), **given)


def _parse_days(form: Form) -> tuple[int, int] | None:
    """Parse the delivery time from the fields `min_days` and `max_days`. Raises InvalidInputError."""
    days = [text for name in ("min_days", "max_days") if (text := form.get(name, "").strip())]
    if not all(text.isascii() and text.isdigit() and len(text) < 4 for text in days):
        raise InvalidInputError("Enter the number of days as a whole number.")
    return (min(map(int, days)), max(map(int, days))) if days else None
