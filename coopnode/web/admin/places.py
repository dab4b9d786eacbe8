"""Admin page for importing towns and postal codes."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.places.geonames import MAX_FILE_BYTES, read_postal_areas
from coopnode.catalog.places.rpc_schemas import ImportPlaces, ListPlaces, RemovePlaces
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import translate_message
from coopnode.common.regions import list_countries
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other
from coopnode.web.request_bodies import (
    read_posted_form,
)

PATH = "/admin/places"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for imported places."""

    async def show_places(request: web.Request, error_message: str = "") -> web.StreamResponse:
        """List the imported countries, with a form to import another."""
        values = {
            "postcode_counts": (await admin.execute(request, ListPlaces())).postcode_counts,
            "country_names": dict(list_countries()),
            "errors": {"file": error_message} if error_message else {},
        }
        status = 400 if error_message else 200
        return await admin.render_page(request, "admin/places.html", lambda *_: values, status=status)

    async def import_places(request: web.Request, _: Form) -> web.StreamResponse:
        """Import an uploaded GeoNames file."""
        file = (await read_posted_form(request)).get_file("file")
        try:
            if not isinstance(file, web.FileField):
                raise InvalidInputError("Choose a file first.")
            with file.file as stream:
                areas = await asyncio.to_thread(lambda: read_postal_areas(stream.read()))
        except InvalidInputError as error:
            return await show_places(request, translate_message(error))
        await admin.execute(request, ImportPlaces(areas))
        return see_other(PATH, done="saved")

    async def remove_places(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete a country's places."""
        await admin.execute(request, RemovePlaces(form.get("country", "")))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_places, ListPlaces)
    yield admin.form_route(PATH, import_places, ImportPlaces, max_bytes=2 * MAX_FILE_BYTES)
    yield admin.form_route(f"{PATH}/remove", remove_places, RemovePlaces)
