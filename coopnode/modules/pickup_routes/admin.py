"""Admin page for pickup routes, on which the member collects a buyer's orders from several sellers."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from aiohttp import web

from coopnode.common import money, regions
from coopnode.common.errors import InvalidInputError
from coopnode.modules.pickup_routes.rpc_schemas import (
    ListPickupRoutes,
    ListRouteDeliveries,
    PickupRouteTermsView,
    RemovePickupRoute,
    SetPickupRoute,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.admin.shipping import parse_days
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import REMOVED, SAVED

PATH = "/admin/pickup-routes"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing pickup routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the pickup routes, with a form to add one or to edit the one given by `name`."""
        routes = (await admin.execute(request, ListPickupRoutes())).pickup_routes
        if not form:
            edited = next((route for route in routes if route.name == request.query.get("name")), None)
            form = {"currency": admin.node.context.config.currency} if edited is None else _to_form_values(edited)
        return {"routes": routes, "form": form}

    async def save_pickup_route(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or replace a pickup route."""
        errors = FormErrors()
        with errors.catch():
            command = _parse_form(form, errors)
            if not errors:
                await admin.execute(request, command)
        return await page.render(request, form, errors) if errors else see_other(PATH, done=SAVED)

    async def show_deliveries(request: web.Request) -> web.StreamResponse:
        """List the open consolidated deliveries with their stops."""
        orders = (await admin.execute(request, ListRouteDeliveries())).orders
        return await admin.render_page(request, "admin/route_deliveries.html", lambda *_: {"deliveries": orders})

    yield admin.page_route(f"{PATH}/deliveries", show_deliveries, ListRouteDeliveries)
    page = AdminPage(admin, PATH, "admin/pickup_routes.html", load)
    yield page.route(ListPickupRoutes)
    yield page.button("/remove", RemovePickupRoute, REMOVED)
    yield admin.form_route(PATH, save_pickup_route, SetPickupRoute)


def _to_form_values(route: PickupRouteTermsView) -> Form:
    fees = {"fee": route.fee_minor, "per_stop": route.per_stop_minor, "per_km": route.per_km_minor}
    limits = {"within_km": route.within_m, "max_kg": route.max_weight_g}
    return {
        "name": route.name,
        "currency": route.currency,
        "countries": " ".join(route.countries),
        **dict(zip(("min_days", "max_days"), map(str, route.days or ()), strict=False)),
        "tax": "" if route.tax_bp is None else money.format_milli(route.tax_bp * 10),
        **{name: money.format_amount(minor, route.currency) for name, minor in fees.items()},
        **{name: money.format_milli(milli) for name, milli in limits.items() if milli is not None},
    }


def _parse_form(form: Form, errors: FormErrors) -> SetPickupRoute:
    """Parse the form, recording problems with numbers in *errors*. Raises InvalidInputError for the rest."""
    currency = regions.parse_currency(form.get("currency", ""))
    parse_fee, parse_limit = partial(money.parse_price, currency=currency), partial(money.parse_quantity, decimal=".,")

    def read(name: str, parse: Callable[[str], int]) -> int | None:
        with errors.catch(name):
            if text := form.get(name, "").strip():
                return parse(text)
            if name == "fee":
                raise InvalidInputError("Enter the shipping rate, or 0 for free shipping.")
        return None

    return SetPickupRoute(
        name=form.get("name", ""),
        currency=currency,
        fee_minor=read("fee", parse_fee) or 0,
        per_stop_minor=read("per_stop", parse_fee) or 0,
        per_km_minor=read("per_km", parse_fee) or 0,
        within_m=read("within_km", parse_limit),
        max_weight_g=read("max_kg", parse_limit),
        tax_bp=read("tax", lambda text: round(money.parse_tax_rate(text))),
        countries=tuple(form.get("countries", "").split()),
        days=parse_days(form),
    )
