"""Admin page for the limits on unpaid orders, for blocking buyers and for erasing a guest's data."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests.rpc_schemas import BlockBuyer, EraseGuestData, GetGuestSettings, SetGuestLimits
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED, flash

PATH = "/admin/guests"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the guest limit routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the limits and the blocked buyers."""
        settings = await admin.execute(request, GetGuestSettings())

        def build(_: Transaction, catalog: CatalogReader) -> Json:
            return {
                "form": {name: form.get(name, str(value)) for name, value in asdict(settings.limits).items()},
                "guest_email": form.get("email", ""),
                "entered_buyer": form.get("buyer", ""),
                "blocked": settings.blocked,
                "members": catalog.list_member_names(include_hidden=True),
            }

        return build

    page = AdminPage(admin, PATH, "admin/guests.html", load)
    yield page.route(GetGuestSettings)
    yield page.action("", SetGuestLimits, SAVED)
    yield page.action(
        "/block", BlockBuyer, SAVED, lambda form: parse_form(BlockBuyer, form, is_blocked="unblock" not in form)
    )
    yield page.action("/erase", EraseGuestData, flash("guest_erased", "The guest's data has been deleted."))
