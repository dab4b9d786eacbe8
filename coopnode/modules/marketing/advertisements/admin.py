"""The admin page on which members preview, propose and end advertisements."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.marketing.advertisements import rpc_schemas as schemas
from coopnode.modules.marketing.advertisements.service import ADMIN_PATH
from coopnode.shop.products.admin.images import MAX_UPLOAD_BYTES, ImageUploader
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage
from coopnode.shop.site.flash import PROPOSED, REMOVED
from coopnode.shop.site.redirects import see_other


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the advertisement routes."""
    uploader = ImageUploader(admin.node)

    async def add_advertisement(request: web.Request, form: Form) -> web.StreamResponse:
        """Propose an advertisement, and go on to the vote."""
        digest = await uploader.store_form_file(request) or b""
        proposal = await admin.execute(request, parse_form(schemas.AddAdvertisement, form, image=digest.hex()))
        return see_other(f"/votes/{proposal.id}", done=PROPOSED)

    page = AdminPage(
        admin, ADMIN_PATH, "admin/advertisements.html", schemas.ListAdvertisements, inputs=schemas.AddAdvertisement
    )
    yield page.route(schemas.ListAdvertisements)
    yield page.form("", add_advertisement, schemas.AddAdvertisement, max_bytes=MAX_UPLOAD_BYTES)
    yield page.action("/stop", schemas.StopAdvertisement, PROPOSED, to="/votes/{result.id}")
    yield page.button("/remove", schemas.RemoveAdvertisement, REMOVED)
