"""Admin pages for shipping methods."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common import money, regions
from coopnode.common.errors import InvalidInputError
from coopnode.common.money import parse_price_input
from coopnode.sales.shipping.rpc_schemas import (
    ListShippingMethods,
    RemoveShippingMethod,
    SetShippingMethod,
    ShippingTermsView,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.rendering.flash import REMOVED, SAVED

PATH = "/admin/shipping"
FIELDS = (
    *("name", "fee", "free_from", "minimum", "currency", "within_km", "countries", "min_days", "max_days"),
    *("weight_rates", "max_weight", "is_net"),
)
MAX_DISTANCE_KM = 21_000


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the shipping method routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the shipping methods, with a form to add one or to edit the one given as `name`."""
        methods = (await admin.execute(request, ListShippingMethods())).shipping_methods
        selected = next((method for method in methods if method.name == request.query.get("name")), None)
        values = form or _to_form_values(selected, admin.node.context.config.currency)
        return {"shipping_methods": methods, "form": values}

    page = AdminPage(admin, PATH, "admin/shipping.html", load)
    yield page.route(ListShippingMethods)
    yield page.action("", SetShippingMethod, SAVED, _parse_form)
    yield page.button("/remove", RemoveShippingMethod, REMOVED)


def _to_form_values(method: ShippingTermsView | None, currency: str) -> Form:
    """Return the form values for a shipping method."""
    if method is None:
        return {"currency": currency}
    amounts = {"fee": method.fee_minor, "free_from": method.free_from_minor, "minimum": method.minimum_minor or None}
    min_days, max_days = map(str, method.days or ("", ""))
    return {
        "name": method.name,
        "currency": method.currency,
        **{name: money.format_amount(minor, method.currency) for name, minor in amounts.items() if minor is not None},
        "within_km": "" if method.within_m is None else f"{method.within_m / 1_000:g}",
        "countries": " ".join(method.countries),
        "min_days": min_days,
        "max_days": max_days,
        "weight_rates": "; ".join(
            f"{money.format_milli(grams)}={money.format_amount(fee, method.currency)}"
            for grams, fee in method.weight_rates
        ),
        "max_weight": money.format_milli(method.max_weight_g) if method.max_weight_g else "",
        "is_net": "" if method.tax_included else "1",
    }


def _parse_form(form: Form) -> SetShippingMethod:
    """Parse the shipping method form. Raises ParseError or InvalidInputError."""
    values = {name: form.get(name, "").strip() for name in FIELDS}
    currency = regions.parse_currency(values["currency"] or "EUR")
    if not values["fee"]:
        raise InvalidInputError("Enter the shipping rate, or 0 for free shipping.")
    within_m = money.parse_quantity(values["within_km"]) if values["within_km"] else None
    if within_m is not None and not 0 < within_m <= MAX_DISTANCE_KM * 1_000:
        raise InvalidInputError("Enter the distance in kilometers, such as 8 or 2.5.")
    return SetShippingMethod(
        name=values["name"],
        fee_minor=parse_price_input(values["fee"], currency, "fee"),
        currency=currency,
        free_from_minor=parse_price_input(values["free_from"], currency, "free_from") if values["free_from"] else None,
        minimum_minor=parse_price_input(values["minimum"], currency, "minimum") if values["minimum"] else None,
        within_m=within_m,
        countries=tuple(values["countries"].replace(",", " ").split()),
        days=parse_days(form),
        weight_rates=tuple(
            money.parse_weight_rate(text, currency) for text in values["weight_rates"].split(";") if text.strip()
        ),
        max_weight_g=money.parse_quantity(values["max_weight"], decimal=".,") if values["max_weight"] else None,
        tax_included=not values["is_net"],
    )


def parse_days(form: Form) -> tuple[int, int] | None:
    """Parse the delivery time from the fields `min_days` and `max_days`. Raises InvalidInputError."""
    days = [text for name in ("min_days", "max_days") if (text := form.get(name, "").strip())]
    if not all(text.isascii() and text.isdigit() and len(text) < 4 for text in days):
        raise InvalidInputError("Enter the number of days as a whole number.")
    return (min(map(int, days)), max(map(int, days))) if days else None
