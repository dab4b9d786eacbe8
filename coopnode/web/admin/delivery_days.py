"""Admin page for delivery and pickup days."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common import regions
from coopnode.sales.shipping.rpc_schemas import DeliveryDaysView, ListDeliveryDays, RemoveDeliveryDays, SetDeliveryDays
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.rendering.flash import REMOVED, SAVED

PATH = "/admin/delivery-days"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing delivery and pickup days."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the schedules with their bookings, and a form to add one or to edit the one given by `method`."""
        result = await admin.execute(request, ListDeliveryDays())
        if not form:
            edited = next((view for view in result.schedules if view.method == request.query.get("method")), None)
            defaults = {"cutoff_days": "1", "cutoff_time": "12:00", "time_zone": result.default_time_zone}
            form = defaults if edited is None else _to_form_values(edited)
        return {"result": result, "form": form, "time_zones": regions.list_time_zones()}

    page = AdminPage(admin, PATH, "admin/delivery_days.html", load, inputs=SetDeliveryDays)
    yield page.route(ListDeliveryDays)
    yield page.action("", SetDeliveryDays, SAVED)
    yield page.button("/remove", RemoveDeliveryDays, REMOVED)


def _to_form_values(view: DeliveryDaysView) -> Form:
    return {
        **{name: str(getattr(view, name)) for name in ("method", "cutoff_days", "cutoff_time", "time_zone", "hours")},
        "weekdays": "\n".join(map(str, view.weekdays)),
        "capacity": str(view.capacity or ""),
        "closed": "\n".join(view.closed),
    }
