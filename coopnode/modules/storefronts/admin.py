"""Admin pages for storefronts: sections, licenses and commission.

Products are added from their listing pages and arranged here.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.catalog.queries import CatalogReader
from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import translate_message
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.core.rpc import parse_date_ms, parse_member_id
from coopnode.governance import parsing as governance_parsing
from coopnode.modules.storefronts import views
from coopnode.modules.storefronts.rpc_schemas import (
    AddSectionItem,
    GetEmbedSnippet,
    GetStorefront,
    GrantLicense,
    ListCommissions,
    ListLicenses,
    ListStorefronts,
    MarkCommissionsPaid,
    RejectLicenseRequest,
    RemoveSection,
    RemoveSectionItem,
    RemoveStorefront,
    RequestLicense,
    RevokeLicense,
    SetSection,
    SetStorefront,
)
from coopnode.protocol.durations import DAY_MS
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.images import MAX_UPLOAD_BYTES, ImageUploader
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/storefronts"
ADD_ITEM_PATH = f"{PATH}/items"
LICENSE_FIELDS = ("name", "members", "commission", "category", "tag", "countries", "until")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the storefront management routes."""
    node, uploader = admin.node, ImageUploader(admin.node)

    # Overview

    async def show_overview(request: web.Request) -> web.StreamResponse:
        """Show the member's storefronts, earned commission, and licenses to sell each other's products."""
        return await render_overview(request, {}, "")

    async def render_overview(
        request: web.Request, form: Form, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        storefronts = (await admin.execute(request, ListStorefronts())).storefronts
        licenses, commissions = (
            await admin.execute(request, ListLicenses()),
            await admin.execute(request, ListCommissions()),
        )
        values = {
            "storefronts": storefronts,
            **asdict(licenses),
            **asdict(commissions),
            "form": {name: form.get(name, "") for name in LICENSE_FIELDS},
            "error_message": error_message,
        }
        return await admin.render_page(request, "admin/storefronts.html", lambda *_: values, status=status)

    async def save_storefront(request: web.Request, form: Form) -> web.StreamResponse:
        """Create a storefront, or update the one given as `storefront`."""
        update = SetStorefront(
            name=form.get("name", ""),
            storefront=form.get("storefront", ""),
            text=_get_multiline(form, "text"),
            color=form.get("color") if "use_color" in form or "color" not in form else "",
            logo=b"" if "remove_logo" in form else None,
        )
        try:
            saved = await admin.execute(request, update)
        except NodeError as error:
            return await render_overview(request, {}, translate_message(error), 400)
        return see_other(f"{PATH}/{saved.key}" if update.storefront else f"/shop/{saved.key}")

    async def show_sharing(request: web.Request) -> web.StreamResponse:
        """Show a storefront's domain, and the snippet that embeds `content`: "section:KEY" or "product:MEMBER:SKU"."""
        return await render_sharing(request, {}, "")

    async def render_sharing(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        key, content = request.match_info["key"], request.query.get("content", "")
        kind, _unused, name = content.partition(":")
        view = await admin.execute(request, GetStorefront(key))
        snippet = await admin.execute(
            request,
            GetEmbedSnippet(
                key,
                f"{request.scheme}://{request.host}",
                section=name if kind == "section" else "",
                product=tuple(name.split(":", 1)) if kind == "product" else (),
            ),
        )
        stored = {"domain": view.storefront.domain, "origins": "\n".join(snippet.origins), "content": content}
        values = {
            **asdict(view),
            "snippet": snippet.html,
            "form": stored | dict(form),
            "is_hosted": bool(node.context.config.hosting_url),
            "error_message": error_message,
        }
        return await admin.render_page(
            request, "admin/storefront_sharing.html", lambda *_: values, status=400 if error_message else 200
        )

    async def save_sharing(request: web.Request, form: Form) -> web.StreamResponse:
        """Save a storefront's `domain`, or the `origins` of the sites that may embed it."""
        key, origins = request.match_info["key"], form.get("origins")
        try:
            await admin.execute(
                request,
                SetStorefront(
                    storefront=key,
                    domain=form.get("domain"),
                    embed_origins=None if origins is None else tuple(origins.replace(",", " ").split()),
                ),
            )
        except InvalidInputError as error:
            return await render_sharing(request, form, translate_message(error))
        return see_other(f"{PATH}/{key}/sharing", done="saved")

    async def remove_storefront(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete a storefront."""
        await admin.execute(request, RemoveStorefront(form.get("storefront", "")))
        return see_other(PATH, done="gone")

    async def grant_license(request: web.Request, form: Form) -> web.StreamResponse:
        """Allow other members to offer this member's products in their storefronts."""
        try:
            await admin.execute(request, _parse_license_form(form))
        except NodeError as error:
            return await render_overview(request, form, translate_message(error), 400)
        return see_other(PATH, done="license_granted")

    async def revoke_license(request: web.Request, form: Form) -> web.StreamResponse:
        """Revoke another member's permission to offer this member's products in their storefront."""
        await admin.execute(request, RevokeLicense(form.get("name", "")))
        return see_other(PATH, done="gone")

    async def reject_license_request(request: web.Request, form: Form) -> web.StreamResponse:
        """Reject another member's request to offer this member's products in their storefront."""
        try:
            await admin.execute(request, RejectLicenseRequest(form.get("member", ""), form.get("reason", "")))
        except NodeError as error:
            return await render_overview(request, {}, translate_message(error), 400)
        return see_other(PATH, done="response_sent")

    async def mark_commission_paid(request: web.Request, form: Form) -> web.StreamResponse:
        """Mark as paid all commission due from the form's `member`, or due to them if the field `owed` is present."""
        await admin.execute(request, MarkCommissionsPaid(form.get("member", ""), owed="owed" in form))
        return see_other(PATH, done="commission_paid")

    # Sections

    async def show_storefront(request: web.Request) -> web.StreamResponse:
        """Show a storefront's sections, including the items hidden from buyers and the reason for each."""
        return await render_storefront(request, request.match_info["key"], "")

    async def render_storefront(
        request: web.Request, key: str, error_message: str, status: int = 200, form: Form | None = None
    ) -> web.StreamResponse:
        months = (await admin.execute(request, GetStorefront(key))).months

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            storefront = views.get_storefront(tx, node.context, node.context.member_id, key)
            # A new reader, to show public prices without this member's discounts.
            sections = views.resolve_sections(tx, node.context, CatalogReader(tx, node.context), storefront, dict)
            return {
                "storefront": storefront,
                "sections": sections,
                "months": months,
                "rejected": form or {},
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/storefront.html", build, status=status)

    async def edit_section(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a storefront section. The field `remove` deletes it; `remove_item` deletes one item."""
        key, section = request.match_info["key"], form.get("section", "")
        try:
            if "remove" in form:
                await admin.execute(request, RemoveSection(key, section))
            elif "remove_item" in form:
                member, _unused, sku = form["remove_item"].partition(":")
                await admin.execute(request, RemoveSectionItem(key, section, member, sku))
            else:
                await admin.execute(request, _parse_section_form(key, form))
        except NodeError as error:
            return await render_storefront(request, key, translate_message(error), 400, form)
        return see_other(f"{PATH}/{key}", done="gone" if {"remove", "remove_item"} & form.keys() else "saved")

    # Adding items

    async def show_add_item(request: web.Request) -> web.StreamResponse:
        """Show the form to add a listing (`member`, `sku`) to a storefront, or to ask its seller for permission."""
        return await render_add_item(request, request.query.get("member", ""), request.query.get("sku", ""), "")

    async def render_add_item(
        request: web.Request, member: str, sku: str, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        seller_id = parse_member_id(member)
        storefronts = (await admin.execute(request, ListStorefronts())).storefronts
        targets = [await admin.execute(request, GetStorefront(storefront.key)) for storefront in storefronts]
        license_requests = (await admin.execute(request, ListLicenses())).outgoing_requests

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            listing = catalog.get_listing(seller_id, sku)
            if listing is None:
                raise NotFoundError("Product not found.")
            terms = SellerTerms(tx, node.context, seller_id)
            return {
                "listing": listing,
                "commission_bp": terms.get_commission_bp(node.context.member_id, sku, listing),
                "targets": targets,
                "license_request": next((entry for entry in license_requests if entry.member == member), None),
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/storefront_item.html", build, status=status)

    async def add_item(request: web.Request, form: Form) -> web.StreamResponse:
        """Add a listing to the storefront section that the `target` field names as "storefront/section".

        If the section part is empty, a section is created with the title in `new_section`.
        """
        member, sku = form.get("member", ""), form.get("sku", "")
        storefront, _unused, section = form.get("target", "").partition("/")
        quantity, note = form.get("quantity", "").strip() or "1", _get_multiline(form, "note")
        try:
            if not (quantity.isascii() and quantity.isdigit() and len(quantity) < 10):
                raise InvalidInputError("Enter the quantity as a whole number, such as 3.")
            if not section:
                section = (await admin.execute(request, SetSection(storefront, form.get("new_section", "")))).key
            await admin.execute(request, AddSectionItem(storefront, section, member, sku, int(quantity), note))
        except NodeError as error:
            return await render_add_item(request, member, sku, translate_message(error), 400)
        return see_other(f"{PATH}/{storefront}", done="storefront_item_added")

    async def request_license(request: web.Request, form: Form) -> web.StreamResponse:
        """Ask a seller for permission to offer their products in this member's storefronts."""
        member, sku = form.get("member", ""), form.get("sku", "")
        try:
            await admin.execute(request, RequestLicense(member, text=_get_multiline(form, "text")))
        except NodeError as error:
            return await render_add_item(request, member, sku, translate_message(error), 400)
        return see_other(ADD_ITEM_PATH, member=member, sku=sku, done="license_requested")

    async def upload_logo(request: web.Request, form: Form) -> web.StreamResponse:
        """Set the logo of the storefront whose key is in the field `sku`."""
        digest, key = await uploader.store_form_file(request), form.get("sku", "")
        if digest is None:
            raise InvalidInputError("Choose a file first.")
        storefronts = (await admin.execute(request, ListStorefronts())).storefronts
        storefront = next((candidate for candidate in storefronts if candidate.key == key), None)
        if storefront is None:
            raise NotFoundError("Storefront not found.")
        await admin.execute(request, SetStorefront(storefront.name, key, logo=digest))
        return see_other(f"{PATH}/{key}", done="saved")

    yield admin.form_route(f"{PATH}/logo", upload_logo, SetStorefront, max_bytes=MAX_UPLOAD_BYTES)
    yield admin.page_route(PATH, show_overview, ListStorefronts)
    yield admin.form_route("/admin/storefront", save_storefront, SetStorefront)
    yield admin.form_route("/admin/storefront/remove", remove_storefront, RemoveStorefront)
    yield admin.form_route(f"{PATH}/license", grant_license, GrantLicense)
    yield admin.form_route(f"{PATH}/license/revoke", revoke_license, RevokeLicense)
    yield admin.form_route(f"{PATH}/license/reject", reject_license_request, RejectLicenseRequest)
    yield admin.form_route(f"{PATH}/license/request", request_license, RequestLicense)
    yield admin.form_route(f"{PATH}/mark-paid", mark_commission_paid, MarkCommissionsPaid)
    yield admin.page_route(ADD_ITEM_PATH, show_add_item, Permission.PRODUCTS_WRITE)
    yield admin.form_route(ADD_ITEM_PATH, add_item, Permission.PRODUCTS_WRITE)
    yield admin.page_route(f"{PATH}/{{key}}", show_storefront, GetStorefront)
    yield admin.page_route(f"{PATH}/{{key}}/sharing", show_sharing, GetStorefront)
    yield admin.form_route(f"{PATH}/{{key}}/sharing", save_sharing, SetStorefront)
    yield admin.form_route(f"{PATH}/{{key}}", edit_section, Permission.PRODUCTS_WRITE)


def _get_multiline(form: Form, name: str) -> str:
    return form.get(name, "").replace("\r\n", "\n")


def _parse_section_form(storefront: str, form: Form) -> SetSection:
    """Parse the form for a storefront section. Raises InvalidInputError."""
    position = form.get("position", "").strip()
    if position and not (position.isascii() and position.isdigit() and len(position) < 6):
        raise InvalidInputError("Enter the position as a whole number, such as 3.")
    member, _unused, sku = form.get("related_listing", "").partition(":")
    return SetSection(
        storefront=storefront,
        name=form.get("name", ""),
        section=form.get("section", ""),
        text=_get_multiline(form, "text"),
        position=int(position) if position else -1,
        is_bundle="is_bundle" in form,
        related_listing=(member, sku) if sku else (),
        relation=form.get("relation", ""),
    )


def _parse_license_form(form: Form) -> GrantLicense:
    """Parse the form that lets other members offer this member's products. Raises InvalidInputError."""
    values = {name: form.get(name, "").strip() for name in LICENSE_FIELDS}
    return GrantLicense(
        name=values["name"],
        members=tuple(member.strip() for member in values["members"].split(",") if member.strip()),
        commission_bp=governance_parsing.parse_percentage(values["commission"] or "0"),
        category=values["category"],
        tag=values["tag"],
        countries=tuple(map(regions.parse_country, values["countries"].replace(",", " ").split())),
        until_ms=parse_date_ms(values["until"]) + DAY_MS - 1 if values["until"] else None,
    )
