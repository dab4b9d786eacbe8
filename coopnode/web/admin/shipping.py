"""Admin pages for shipping methods."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NodeError, ParseError
from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/shipping"
FIELDS = ("name", "fee", "free_from", "minimum", "currency", "within_km", "countries", "days_least", "days_most")
MAX_DISTANCE_KM = 21_000


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the shipping method routes."""

    async def show_shipping_methods(request: web.Request) -> web.StreamResponse:
        """List the shipping methods with a form to add one or edit `name`."""
        return await render(request, None, "")

    async def render(
        request: web.Request, form: Form | None, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        result = await admin.run_operation("shipping.list")
        selected = next((method for method in result["ways"] if method["name"] == request.query.get("name")), None)
        values = dict(form) if form is not None else _to_form_values(selected, admin.node.context.config.currency)
        fields = {name: values.get(name, "") for name in FIELDS}
        return await admin.render_page(
            request,
            "admin/shipping.html",
            lambda *_: {**result, "one": fields, "error_message": error_message},
            status=status,
        )

    async def save_shipping_method(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a shipping method."""
        try:
            await admin.run_operation("shipping.set", way=form.get("name", ""), data=_parse_form(form))
        except (NodeError, ParseError) as error:
            error_message = Message("{reason:sentence}", reason=error).translate()
            return await render(request, form, error_message, 400)
        return see_other(PATH, done="saved")

    async def remove_shipping_method(_: web.Request, form: Form) -> web.StreamResponse:
        """Delete a shipping method."""
        await admin.run_operation("shipping.remove", way=form.get("name", ""))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_shipping_methods)
    yield admin.form_route(PATH, save_shipping_method)
    yield admin.form_route(f"{PATH}/remove", remove_shipping_method)


def _to_form_values(method: Json | None, currency: str) -> Json:
    """Return the form values for a shipping method."""
    if method is None:
        return {"currency": currency}
    days = method["days"] or ("", "")
    return {
        "name": method["name"],
        "currency": method["currency"],
        **{name: (method[name] or "").partition(" ")[0] for name in ("fee", "free_from", "minimum")},
        "within_km": "" if method["within_m"] is None else f"{method['within_m'] / 1_000:g}",
        "countries": ", ".join(method["countries"]),
        "days_least": days[0],
        "days_most": days[1],
    }


def _parse_form(form: Form) -> Json:
    """Parse the form. Raises ParseError or InvalidInputError."""
    values = {name: form.get(name, "").strip() for name in FIELDS}
    fields: Json = {"currency": values["currency"].upper() or "EUR"}
    if not values["fee"]:
        raise InvalidInputError("Enter the shipping rate, or 0 for free shipping.")
    for name in ("fee", "free_from", "minimum"):
        if values[name]:
            fields[f"{name}_minor"] = money.parse_price(values[name], fields["currency"])
    if values["within_km"]:
        within_m = money.parse_quantity(values["within_km"])
        if not 0 < within_m <= MAX_DISTANCE_KM * 1_000:
            raise InvalidInputError("Enter the distance in kilometers, such as 8 or 2.5.")
        fields["within_m"] = within_m
    countries = [value.strip().upper() for value in values["countries"].split(",") if value.strip()]
    if countries:
        fields["countries"] = countries
    days = [values["days_least"] or values["days_most"], values["days_most"] or values["days_least"]]
    if any(days):
        if not all(value.isascii() and value.isdigit() and len(value) < 4 for value in days):
            raise InvalidInputError("Enter the number of days as a whole number.")
        fields["days"] = sorted(map(int, days))
    return fields
