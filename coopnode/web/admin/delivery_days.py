"""Admin page for delivery and pickup days."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError
from coopnode.sales.shipping.rpc_schemas import DeliveryDaysView, ListDeliveryDays, RemoveDeliveryDays, SetDeliveryDays
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/delivery-days"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing delivery and pickup days."""

    async def show_schedules(request: web.Request) -> web.StreamResponse:
        """List the schedules with their bookings, and a form to add one or to edit the one given by `method`."""
        return await render(request, None, FormErrors())

    async def render(request: web.Request, form: Form | None, errors: FormErrors) -> web.StreamResponse:
        result = await admin.execute(request, ListDeliveryDays())
        if form is None:
            edited = next((view for view in result.schedules if view.method == request.query.get("method")), None)
            defaults = {"cutoff_days": "1", "cutoff_time": "12:00", "time_zone": result.default_time_zone}
            form = defaults if edited is None else _to_form_values(edited)
        values = {"result": result, "form": form, "errors": errors, "time_zones": regions.list_time_zones()}
        return await admin.render_page(
            request, "admin/delivery_days.html", lambda *_: values, status=400 if errors else 200
        )

    async def save_schedule(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or replace a shipping method's schedule."""
        errors = FormErrors()
        with errors.catch():
            await admin.execute(request, _parse_form(form))
        return await render(request, form, errors) if errors else see_other(PATH, done="saved")

    async def remove_schedule(request: web.Request, form: Form) -> web.StreamResponse:
        """Offer a shipping method without fixed days again."""
        await admin.execute(request, RemoveDeliveryDays(form.get("method", "")))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_schedules, ListDeliveryDays)
    yield admin.form_route(PATH, save_schedule, SetDeliveryDays)
    yield admin.form_route(f"{PATH}/remove", remove_schedule, RemoveDeliveryDays)


def _to_form_values(view: DeliveryDaysView) -> Form:
    return {
        **{name: str(getattr(view, name)) for name in ("method", "cutoff_days", "cutoff_time", "time_zone", "hours")},
        "weekdays": "\n".join(map(str, view.weekdays)),
        "capacity": str(view.capacity or ""),
        "closed": "\n".join(view.closed),
    }


def _parse_form(form: Form) -> SetDeliveryDays:
    capacity = form.get("capacity", "").strip()
    return SetDeliveryDays(
        method=form.get("method", ""),
        weekdays=tuple(map(_parse_number, form.get("weekdays", "").split())),
        cutoff_days=_parse_number(form.get("cutoff_days", "").strip()),
        cutoff_time=form.get("cutoff_time", "").strip(),
        time_zone=form.get("time_zone", ""),
        hours=form.get("hours", "").strip(),
        capacity=_parse_number(capacity) if capacity else None,
        closed=tuple(line for line in form.get("closed", "").splitlines() if line.strip()),
    )


def _parse_number(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) < 10):
        raise InvalidInputError("Enter the days and the orders per day as whole numbers.")
    return int(text)
