"""Admin pages for shipping methods, and for delivery and pickup days."""

from __future__ import annotations

import re
from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import replace

from coopnode.common import money, regions
from coopnode.common.errors import InvalidInputError, parsing_input
from coopnode.common.measures import DISTANCE, WEIGHT, Measure
from coopnode.common.money import parse_price_input
from coopnode.common.rpc import RequestT
from coopnode.node.catalog.shipping_terms import derive_shipping_key
from coopnode.node.inventory.rpc_schemas import GetShopDefaults
from coopnode.node.runtime.rpc_schemas import GetProfile
from coopnode.node.state.shop_country import get_shop_country
from coopnode.shop.products.locations import has_geographic_data
from coopnode.shop.shipping import rpc_schemas
from coopnode.shop.shipping.rpc_schemas import DeliveryDaysView, ListDeliveryDays, RemoveDeliveryDays, SetDeliveryDays
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import format_form, parse_form, require_free_name
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.admin.profile import parse_place, update_profile
from coopnode.shop.site.flash import REMOVED, SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/shipping"
MAX_DISTANCE_KM = 21_000


MAX_RATE_ROWS = 64
DAYS_PATH = "/admin/delivery-days"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the shipping method routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the shipping methods, with a form to add one or to edit the one given as `name`."""
        listed = await admin.execute(request, rpc_schemas.ListShippingMethods())
        methods = listed.shipping_methods
        profile = await admin.execute(request, GetProfile())
        selected = next((method for method in methods if method.name == request.query.get("name")), None)
        blank = {"currency": admin.node.context.config.currency}
        if not (await admin.execute(request, GetShopDefaults())).tax_included:
            blank["is_net"] = "1"
        country = await admin.node.read(get_shop_country, admin.node.context)
        values = form or (_to_form_values(selected, country) if selected else blank)
        return {
            "shipping_methods": methods,
            "offers_pickup": listed.offers_pickup,
            "pickup_places": listed.pickup_places,
            "has_place": profile.place is not None,
            "can_locate": await admin.node.read(has_geographic_data, admin.node.context.config),
            "form": values,
            "unit_country": country,
            "weight_unit": WEIGHT.get_unit(country),
            "distance_unit": DISTANCE.get_unit(country),
            "rate_count": max(_list_rate_rows(values), default=-1) + 3,
        }

    async def save(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or replace a shipping method."""
        method = _parse_form(form)
        saved = (await admin.execute(request, rpc_schemas.ListShippingMethods())).shipping_methods
        require_free_name(form, (other.name for other in saved), derive_shipping_key)
        if place := parse_place(form):
            await update_profile(admin, request, place=place)
        await admin.execute(request, method)
        return see_other(PATH, done=SAVED)

    page = AdminPage(admin, PATH, "admin/shipping.html", load, inputs=rpc_schemas.SetShippingMethod)
    yield page.route(rpc_schemas.ListShippingMethods)
    yield page.form("", save, rpc_schemas.SetShippingMethod)
    yield page.action("/pickup", rpc_schemas.SetPickup, SAVED, refill=False)
    yield page.button("/remove", rpc_schemas.RemoveShippingMethod, REMOVED)
    yield from _create_place_routes(admin)
    yield from _create_day_routes(admin)
    holiday = AdminPage(admin, f"{PATH}/holiday", "admin/holiday.html", rpc_schemas.GetHoliday, rpc_schemas.SetHoliday)
    yield holiday.route(rpc_schemas.GetHoliday)
    yield holiday.action("", rpc_schemas.SetHoliday, SAVED)
    yield holiday.button("/remove", rpc_schemas.RemoveHoliday, REMOVED)


def _to_form_values(method: rpc_schemas.ShippingTermsView, country: str) -> Form:
    """Return the form values for a shipping method."""

    def format_limit(measure: Measure, limit: int | None) -> str:
        return (
            "" if limit is None else measure.format_limit(limit, country).removesuffix(f" {measure.get_unit(country)}")
        )

    return {
        **format_form(rpc_schemas.SetShippingMethod, method),
        "saved_name": method.name,
        **({} if method.minimum_minor else {"minimum": ""}),
        **dict(zip(("min_days", "max_days"), map(str, method.days or ()), strict=False)),
        "countries": " ".join(method.countries),
        "postcodes": ", ".join(method.postcodes),
        "within_km": format_limit(DISTANCE, method.within_m),
        "max_weight": format_limit(WEIGHT, method.max_weight_g),
        **{f"over{row}": format_limit(WEIGHT, grams) for row, (grams, _) in enumerate(method.weight_rates)},
        **{f"rate{row}": money.format_amount(fee, method.currency) for row, (_, fee) in enumerate(method.weight_rates)},
        "is_net": "" if method.tax_included else "1",
    }


def _parse_form(form: Form) -> rpc_schemas.SetShippingMethod:
    """Parse the shipping method form. Raises InvalidInputError."""
    form = {**form, "currency": form.get("currency") or "EUR"}
    postcodes = tuple(filter(str.strip, re.split("[,;\n]", form.get("postcodes", ""))))
    method = parse_terms(
        rpc_schemas.SetShippingMethod,
        form,
        tax_included=not form.get("is_net"),
        postcodes=postcodes,
        within_m=_parse_limit(form, "within_km", DISTANCE) if form.get("within_km", "").strip() else None,
        max_weight_g=_parse_limit(form, "max_weight", WEIGHT) if form.get("max_weight", "").strip() else None,
    )
    if method.within_m is not None and not 0 < method.within_m <= MAX_DISTANCE_KM * 1_000:
        raise InvalidInputError("Enter a distance such as 8 or 2.5.").for_field("within_km")
    rates = []
    for row in _list_rate_rows(form):
        grams = _parse_limit(form, f"over{row}", WEIGHT)
        rates.append((grams, parse_price_input(form.get(f"rate{row}", ""), method.currency, f"rate{row}")))
    return replace(method, weight_rates=tuple(rates))


def _parse_limit(form: Form, name: str, measure: Measure) -> int:
    with parsing_input(name):
        return measure.parse_limit(form.get(name, ""), form.get("unit_country", ""))


def _list_rate_rows(form: Form) -> list[int]:
    return [row for row in range(MAX_RATE_ROWS) if form.get(f"over{row}") or form.get(f"rate{row}")]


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


def _create_place_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for adding and editing a pickup place."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show a form to add a pickup place, or to edit the one given as `name`."""
        for place in (await admin.execute(request, rpc_schemas.ListShippingMethods())).pickup_places:
            if not form and place.name == request.query.get("name"):
                form = {"name": place.name, "saved_name": place.name, "address": place.address}
        return {"form": form}

    async def save(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or replace a pickup place."""
        saved = (await admin.execute(request, rpc_schemas.ListShippingMethods())).pickup_places
        require_free_name(form, (place.name for place in saved), derive_shipping_key)
        await admin.execute(request, parse_form(rpc_schemas.SetPickupPlace, form))
        return see_other(PATH, done=SAVED)

    page = AdminPage(admin, f"{PATH}/place", "admin/pickup_place.html", load, inputs=rpc_schemas.SetPickupPlace)
    yield page.route(rpc_schemas.ListShippingMethods)
    yield page.form("", save, rpc_schemas.SetPickupPlace)


def _create_day_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing delivery and pickup days."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the schedules with their bookings, and a form to add one or to edit the one given by `method`."""
        result = await admin.execute(request, ListDeliveryDays())
        if not form:
            edited = next((view for view in result.schedules if view.method == request.query.get("method")), None)
            defaults = {"cutoff_days": "1", "cutoff_time": "12:00", "time_zone": result.default_time_zone}
            defaults["method"] = request.query.get("method", "")
            form = defaults if edited is None else _to_days_form(edited)
        return {"result": result, "form": form, "time_zones": regions.list_time_zones()}

    page = AdminPage(admin, DAYS_PATH, "admin/delivery_days.html", load, inputs=SetDeliveryDays)
    yield page.route(ListDeliveryDays)
    yield page.action("", SetDeliveryDays, SAVED)
    yield page.button("/remove", RemoveDeliveryDays, REMOVED)


def _to_days_form(view: DeliveryDaysView) -> Form:
    return {
        **{name: str(getattr(view, name)) for name in ("method", "cutoff_days", "cutoff_time", "time_zone", "hours")},
        "weekdays": "\n".join(map(str, view.weekdays)),
        "capacity": str(view.capacity or ""),
        "closed": "\n".join(view.closed),
        "extra": "\n".join(view.extra),
    }
