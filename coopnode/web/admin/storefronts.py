"""Admin pages for storefronts: sections, licenses and commission.

Products are added from their listing pages and arranged here.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.search.documents import CATEGORY_SEPARATOR
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import translate_message
from coopnode.common.schemas import Json
from coopnode.core.rpc import parse_member_id
from coopnode.governance import parsing as governance_parsing
from coopnode.sales.cart.seller_terms import SellerTerms
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/storefronts"
ADD_PRODUCT_PATH = f"{PATH}/goods"
DAY_MS = 86_400_000
LICENSE_FIELDS = ("name", "members", "commission", "category", "tag", "countries", "until")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the storefront management routes."""
    # Overview

    async def show_overview(request: web.Request) -> web.StreamResponse:
        """Show storefronts, licenses, license requests and earned commission."""
        return await render_overview(request, {}, "")

    async def render_overview(
        request: web.Request, form: Form, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        values = {
            **await admin.run_operation("storefront.list"),
            **await admin.run_operation("license.list"),
            **await admin.run_operation("storefront.earned"),
            "one": {name: form.get(name, "") for name in LICENSE_FIELDS},
            "error_message": error_message,
        }
        return await admin.render_page(request, "admin/storefronts.html", lambda *_: values, status=status)

    async def save_storefront(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a storefront."""
        values = {name: form.get(f"front_{name}", "").replace("\r\n", "\n") for name in ("key", "name", "text")}
        color = form.get("front_color") if "front_tinted" in form or "front_color" not in form else ""
        try:
            logo = b"" if "front_plain" in form else None
            saved = await admin.run_operation("storefront.set", **values, color=color, logo=logo)
        except NodeError as error:
            return await render_overview(request, form, translate_message(error), 400)
        return see_other(f"{PATH}/{saved['key']}" if values["key"] else f"/shop/{saved['key']}")

    async def remove_storefront(_: web.Request, form: Form) -> web.StreamResponse:
        """Delete a storefront."""
        await admin.run_operation("storefront.remove", key=form.get("front_key", ""))
        return see_other(PATH, done="gone")

    async def grant_license(request: web.Request, form: Form) -> web.StreamResponse:
        """Allow members to list this member's products."""
        members = [member.strip() for member in form.get("members", "").split(",") if member.strip()]
        try:
            await admin.run_operation(
                "license.grant", name=form.get("name", ""), members=members, data=_parse_license_form(form)
            )
        except NodeError as error:
            return await render_overview(request, form, translate_message(error), 400)
        return see_other(PATH, done="licensed")

    async def revoke_license(_: web.Request, form: Form) -> web.StreamResponse:
        """Revoke a license."""
        await admin.run_operation("license.revoke", name=form.get("name", ""))
        return see_other(PATH, done="gone")

    async def decline_license_request(request: web.Request, form: Form) -> web.StreamResponse:
        """Decline a license request."""
        try:
            await admin.run_operation("license.refuse", member=form.get("member", ""), why=form.get("why", ""))
        except NodeError as error:
            return await render_overview(request, {}, translate_message(error), 400)
        return see_other(PATH, done="answered")

    async def mark_commission_paid(_: web.Request, form: Form) -> web.StreamResponse:
        """Mark all commission due from `member` as paid, or due to them if `owed` is set."""
        await admin.run_operation("storefront.paid", member=form.get("member", ""), owed="owed" in form)
        return see_other(PATH, done="paid")

    # Sections

    async def show_storefront(request: web.Request) -> web.StreamResponse:
        """Show a storefront's sections, including items hidden from buyers and why."""
        return await render_storefront(request, request.match_info["key"], "")

    async def render_storefront(
        request: web.Request, key: str, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        result = await admin.run_operation("section.list", front=key)
        return await admin.render_page(
            request, "admin/storefront.html", lambda *_: {**result, "error_message": error_message}, status=status
        )

    async def edit_section(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a section. `remove` deletes it, and `take` removes one of its items."""
        key, section = request.match_info["key"], form.get("section", "")
        try:
            if "remove" in form:
                await admin.run_operation("section.remove", front=key, section=section)
            elif "take" in form:
                member, _unused, sku = form["take"].partition(":")
                await admin.run_operation("section.take", front=key, section=section, member=member, sku=sku)
            else:
                await admin.run_operation("section.set", front=key, section=section, **_parse_section_form(form))
        except NodeError as error:
            return await render_storefront(request, key, translate_message(error), 400)
        return see_other(f"{PATH}/{key}", done="gone" if {"remove", "take"} & form.keys() else "saved")

    # Adding products

    async def show_add_product(request: web.Request) -> web.StreamResponse:
        """Show the form to add a listing (`member`, `sku`) to a storefront or request a license for it."""
        return await render_add_product(request, request.query.get("member", ""), request.query.get("sku", ""), "")

    async def render_add_product(
        request: web.Request, member: str, sku: str, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        seller_id = parse_member_id(member)
        storefronts = (await admin.run_operation("storefront.list"))["storefronts"]
        targets = [
            {
                "front": storefront,
                "sections": (await admin.run_operation("section.list", front=storefront["key"]))["sections"],
            }
            for storefront in storefronts
        ]
        license_requests = [
            license_request
            for license_request in (await admin.run_operation("license.list"))["own_wishes"]
            if license_request["member"] == member
        ]

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            listing = catalog.get_listing(seller_id, sku)
            if listing is None:
                raise NotFoundError("Product not found.")
            context = admin.node.context
            rate_bp = SellerTerms(tx, context, seller_id).get_commission_bp(context.member_id, sku, listing)
            return {
                "one": listing,
                "commission_bp": rate_bp,
                "places": targets,
                "wish": license_requests[0] if license_requests else None,
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/storefront_item.html", build, status=status)

    async def add_product(request: web.Request, form: Form) -> web.StreamResponse:
        """Add a listing to a section. `place` is storefront/section; with no section, one named `new` is created."""
        member, sku = form.get("member", ""), form.get("sku", "")
        storefront, _unused, section = form.get("place", "").partition("/")
        quantity = form.get("packs", "").strip() or "1"
        try:
            if not (quantity.isascii() and quantity.isdigit() and len(quantity) < 10):
                raise InvalidInputError("Enter the quantity as a whole number, such as 3.")
            if not section:
                section = form.get("new", "").strip()
                await admin.run_operation("section.set", front=storefront, name=section)
            item = {"packs": int(quantity), "text": form.get("text", "").replace("\r\n", "\n")}
            await admin.run_operation("section.put", front=storefront, section=section, member=member, sku=sku, **item)
        except NodeError as error:
            return await render_add_product(request, member, sku, translate_message(error), 400)
        return see_other(f"{PATH}/{storefront}", done="shown")

    async def request_license(request: web.Request, form: Form) -> web.StreamResponse:
        """Request a license from a seller."""
        member, sku = form.get("member", ""), form.get("sku", "")
        try:
            await admin.run_operation("license.ask", member=member, text=form.get("text", "").replace("\r\n", "\n"))
        except NodeError as error:
            return await render_add_product(request, member, sku, translate_message(error), 400)
        return see_other(ADD_PRODUCT_PATH, member=member, sku=sku, done="asked")

    yield admin.page_route(PATH, show_overview)
    yield admin.form_route("/admin/storefront", save_storefront)
    yield admin.form_route("/admin/storefront/remove", remove_storefront)
    yield admin.form_route(f"{PATH}/license", grant_license)
    yield admin.form_route(f"{PATH}/license/revoke", revoke_license)
    yield admin.form_route(f"{PATH}/license/refuse", decline_license_request)
    yield admin.form_route(f"{PATH}/license/ask", request_license)
    yield admin.form_route(f"{PATH}/paid", mark_commission_paid)
    yield admin.page_route(ADD_PRODUCT_PATH, show_add_product)
    yield admin.form_route(ADD_PRODUCT_PATH, add_product)
    yield admin.page_route(f"{PATH}/{{key}}", show_storefront)
    yield admin.form_route(f"{PATH}/{{key}}", edit_section)


def _parse_section_form(form: Form) -> Json:
    """Parse the section form. Raises InvalidInputError."""
    position = form.get("position", "").strip()
    if position and not (position.isascii() and position.isdigit() and len(position) < 6):
        raise InvalidInputError("Enter the position as a whole number, such as 3.")
    member, _unused, sku = form.get("of", "").partition(":")
    return {
        "name": form.get("name", ""),
        "text": form.get("text", "").replace("\r\n", "\n"),
        "position": int(position) if position else -1,
        "together": "together" in form,
        "of": [member, sku] if sku else [],
        "goes": form.get("goes", ""),
    }


def _parse_license_form(form: Form) -> Json:
    """Parse the license form. Raises InvalidInputError."""
    terms: Json = {}
    values = {name: form.get(name, "").strip() for name in LICENSE_FIELDS}
    if values["commission"]:
        terms["commission_bp"] = governance_parsing.parse_percentage(values["commission"])
    if values["category"]:
        terms["category"] = [value.strip() for value in values["category"].split(CATEGORY_SEPARATOR.strip())]
    if values["tag"]:
        terms["tag"] = values["tag"]
    countries = [value.strip().upper() for value in values["countries"].split(",") if value.strip()]
    if countries:
        terms["countries"] = countries
    if values["until"]:
        try:
            day = datetime.strptime(values["until"], "%Y-%m-%d").replace(tzinfo=UTC)
        except ValueError:
            raise InvalidInputError("Enter the date in the format 2027-12-31.") from None
        terms["until_ms"] = int(day.timestamp() * 1_000) + DAY_MS - 1
    return terms
