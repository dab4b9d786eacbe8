"""Admin page for importing towns and postal codes."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.regions import list_countries
from coopnode.modules.places.geonames import MAX_FILE_BYTES, read_postal_areas
from coopnode.modules.places.rpc_schemas import ImportPlaces, ListPlaces, RemovePlaces
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED, SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/places"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for imported places."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the imported countries, with a form to import another."""
        return {
            "postcode_counts": (await admin.execute(request, ListPlaces())).postcode_counts,
            "country_names": dict(list_countries()),
        }

    async def import_places(request: web.Request, _: Form) -> web.StreamResponse:
        """Import an uploaded GeoNames file."""
        file = (await read_posted_form(request)).get_file("file")
        try:
            if not isinstance(file, web.FileField):
                raise InvalidInputError("Choose a file first.")
            with file.file as stream:
                areas = await asyncio.to_thread(lambda: read_postal_areas(stream.read()))
        except InvalidInputError as error:
            return await page.render(request, errors=FormErrors(file=error.message))
        await admin.execute(request, ImportPlaces(areas))
        return see_other(PATH, done=SAVED)

    page = AdminPage(admin, PATH, "admin/places.html", load)
    yield page.route(ListPlaces)
    yield page.button("/remove", RemovePlaces, REMOVED)
    yield admin.form_route(PATH, import_places, ImportPlaces, max_bytes=2 * MAX_FILE_BYTES)
