"""Admin page for the co-op's brands, which elected stewards manage."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.i18n import get_locale
from coopnode.common.schemas import Json
from coopnode.modules.guides import office_records
from coopnode.modules.guides.brands import rpc_schemas as schemas
from coopnode.modules.guides.operations import list_guides
from coopnode.modules.guides.rpc_schemas import ListGuides
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.office_records import STEWARD
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED

BRAND_FIELDS = ("name", "description", "guide", "logo_url")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing brands and their licenses."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the brands and their licenses. A steward can add a brand or edit the one given by `brand`."""
        views = (await admin.execute(request, schemas.ListBrands())).brands
        if not form:
            edited = next((view for view in views if view.key == request.query.get("brand")), None)
            form = {} if edited is None else {name: getattr(edited, name) for name in BRAND_FIELDS}

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            guides = list_guides(tx, node.context, ListGuides(get_locale())).guides
            return {
                "guides": [(guide.name, guide.title) for guide in guides],
                "brands": views,
                "form": form,
                "members": catalog.list_member_names(),
                "is_steward": office_records.holds_office(tx, node.context, STEWARD),
            }

        return build

    page = AdminPage(admin, "/admin/brands", "admin/brands.html", load)
    yield page.route(schemas.ListBrands)
    yield page.action("/save", schemas.SetBrand, SAVED)
    yield page.action("/remove", schemas.RemoveBrand, SAVED)
    yield page.action("/grant", schemas.GrantBrandLicense, SAVED)
    yield page.action("/revoke", schemas.RevokeBrandLicense, SAVED)
