"""Admin page for the co-op's brands, which elected stewards manage."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.modules.guides.brands import operations as brands
from coopnode.modules.guides.rpc_schemas import (
    GrantBrandLicense,
    ListBrands,
    RemoveBrand,
    RevokeBrandLicense,
    SetBrand,
)
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/brands"
BRAND_FIELDS = ("name", "description", "guide", "logo_url")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing brands and their licenses."""
    node = admin.node

    async def show_brands(request: web.Request) -> web.StreamResponse:
        """List the brands and their licenses. A steward can add a brand or edit the one given by `brand`."""
        return await render(request, None, FormErrors())

    async def render(request: web.Request, form: Form | None, errors: FormErrors) -> web.StreamResponse:
        views = (await admin.execute(request, ListBrands())).brands
        if form is None:
            edited = next((view for view in views if view.key == request.query.get("brand")), None)
            form = {} if edited is None else {name: getattr(edited, name) for name in BRAND_FIELDS}

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "brands": views,
                "members": [(member["member"], member["name"]) for member in catalog.list_members()],
                "is_steward": brands.is_steward(tx, node.context),
                "form": form,
                "errors": errors,
            }

        return await admin.render_page(request, "admin/brands.html", build, status=400 if errors else 200)

    async def change_brand(request: web.Request, form: Form) -> web.StreamResponse:
        """Save or remove a brand, or grant or revoke a license for it."""
        brand, member, errors = form.get("brand", ""), form.get("member", ""), FormErrors()
        category, tag, until = (form.get(name, "").strip() for name in ("category", "tag", "until"))
        skus = tuple(filter(None, map(str.strip, form.get("skus", "").splitlines())))
        with errors.catch():
            match request.match_info["action"]:
                case "save":
                    await admin.execute(
                        request, SetBrand(*(form.get(name, "").replace("\r\n", "\n") for name in BRAND_FIELDS))
                    )
                case "remove":
                    await admin.execute(request, RemoveBrand(brand))
                case "grant":
                    await admin.execute(request, GrantBrandLicense(brand, member, category, tag, skus, until))
                case _:
                    await admin.execute(request, RevokeBrandLicense(brand, member))
        return await render(request, form, errors) if errors else see_other(PATH, done="saved")

    yield admin.page_route(PATH, show_brands, ListBrands)
    yield admin.form_route(PATH + "/{action:save|remove|grant|revoke}", change_brand, Permission.GOVERNANCE_VOTE)
