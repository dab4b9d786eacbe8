"""Admin page for pickup routes, on which the member collects a buyer's orders from several sellers."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common import money
from coopnode.modules.pickup_routes import rpc_schemas as schemas
from coopnode.modules.pickup_routes.operations import derive_route_key
from coopnode.shop.shipping.admin import parse_terms
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import format_form, require_free_name
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED, SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/pickup-routes"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing pickup routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the pickup routes, with a form to add one or to edit the one given by `name`."""
        routes = (await admin.execute(request, schemas.ListPickupRoutes())).pickup_routes
        if not form:
            edited = next((route for route in routes if route.name == request.query.get("name")), None)
            form = {"currency": admin.node.context.config.currency} if edited is None else _to_form_values(edited)
        return {"routes": routes, "form": form}

    async def save(request: web.Request, form: Form) -> web.StreamResponse:
        """Create a pickup route, or replace the one that is being edited."""
        saved = (await admin.execute(request, schemas.ListPickupRoutes())).pickup_routes
        require_free_name(form, (route.name for route in saved), derive_route_key)
        await admin.execute(request, _parse_form(form))
        return see_other(PATH, done=SAVED)

    async def show_deliveries(request: web.Request) -> web.StreamResponse:
        """List the open consolidated deliveries with their stops."""
        orders = (await admin.execute(request, schemas.ListRouteDeliveries())).orders
        return await admin.render_page(request, "admin/route_deliveries.html", {"deliveries": orders})

    yield admin.page_route(f"{PATH}/deliveries", show_deliveries, schemas.ListRouteDeliveries)
    page = AdminPage(admin, PATH, "admin/pickup_routes.html", load, inputs=schemas.SetPickupRoute)
    yield page.route(schemas.ListPickupRoutes)
    yield page.button("/remove", schemas.RemovePickupRoute, REMOVED)
    yield page.form("", save, schemas.SetPickupRoute)


def _to_form_values(route: schemas.PickupRouteTermsView) -> Form:
    days = dict(zip(("min_days", "max_days"), map(str, route.days or ()), strict=False))
    return {
        **format_form(schemas.SetPickupRoute, route),
        **days,
        "countries": " ".join(route.countries),
        "saved_name": route.name,
        "tax": "" if route.tax_bp is None else money.format_tax_rate(route.tax_bp),
    }


def _parse_form(form: Form) -> schemas.SetPickupRoute:
    # A tax rate can have more decimals than other percentages.
    tax_bp = money.parse_tax_rate_input(form["tax"], "tax") if form.get("tax", "").strip() else None
    return parse_terms(schemas.SetPickupRoute, form, tax_bp=tax_bp)
