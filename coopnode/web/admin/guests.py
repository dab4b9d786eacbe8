"""Admin page for the limits on unpaid orders, for blocking buyers and for erasing a guest's data."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.schemas import Json
from coopnode.sales.guests.rpc_schemas import BlockBuyer, EraseGuestData, GetGuestSettings, SetGuestLimits
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/guests"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the guest limit routes."""

    async def show_guest_settings(request: web.Request) -> web.StreamResponse:
        """Show the limits and the blocked buyers."""
        return await render(request, {}, "")

    async def render(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        settings = await admin.execute(request, GetGuestSettings())

        def build(_: Transaction, catalog: CatalogReader) -> Json:
            return {
                "form": {name: form.get(name, str(value)) for name, value in asdict(settings.limits).items()},
                "guest_email": form.get("email", ""),
                "entered_buyer": form.get("buyer", ""),
                "blocked": settings.blocked,
                "members": catalog.list_members(include_hidden=True),
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/guests.html", build, status=400 if error_message else 200)

    async def save_limits(request: web.Request, form: Form) -> web.StreamResponse:
        """Change the limits."""
        try:
            values = {name: _parse_number(form.get(name, "")) for name in SetGuestLimits.__struct_fields__}
            await admin.execute(request, SetGuestLimits(**values))
        except NodeError as error:
            return await render(request, form, translate_message(error))
        return see_other(PATH, done="saved")

    async def block_buyer(request: web.Request, form: Form) -> web.StreamResponse:
        """Refuse `buyer` or whoever placed `order`, or with `unblock` admit them again."""
        try:
            await admin.execute(
                request,
                BlockBuyer(form.get("buyer", ""), "unblock" not in form, form.get("order", ""), "site_only" in form),
            )
        except NodeError as error:
            return await render(request, form, translate_message(error))
        return see_other(PATH, done="saved")

    async def erase_guest(request: web.Request, form: Form) -> web.StreamResponse:
        """Erase the data of the guest with the address `email`."""
        try:
            await admin.execute(request, EraseGuestData(form.get("email", "")))
        except NodeError as error:
            return await render(request, form, translate_message(error))
        return see_other(PATH, done="guest_erased")

    yield admin.form_route(f"{PATH}/erase", erase_guest, EraseGuestData)
    yield admin.page_route(PATH, show_guest_settings, GetGuestSettings)
    yield admin.form_route(PATH, save_limits, SetGuestLimits)
    yield admin.form_route(f"{PATH}/block", block_buyer, BlockBuyer)


def _parse_number(text: str) -> int:
    try:
        return int(text[:10])
    except ValueError as error:
        raise InvalidInputError("Enter a whole number in each field.") from error
