"""Admin pages for storefronts: sections, licenses and commission.

Products are added from their listing pages and arranged here.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NameInUseError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.modules.storefronts import rpc_schemas, views
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.products.admin.images import MAX_UPLOAD_BYTES, ImageUploader
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form, require_free_name
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import REMOVED, SAVED, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/storefronts"
ADD_ITEM_PATH = f"{PATH}/items"
_LICENSE_GRANTED = flash("license_granted", "License granted. They can now list your products.")
_RESPONSE_SENT = flash("response_sent", "Your response has been sent.")
_LICENSE_REQUESTED = flash(
    "license_requested", "Request sent. Once the seller approves, you can add their products to your storefront."
)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the storefront management routes."""
    node = admin.node
    uploader = ImageUploader(admin.node)

    # Overview

    async def load_overview(request: web.Request, form: Form) -> PageValues:
        """Show the member's storefronts, earned commission, and licenses to sell each other's products."""
        storefronts = (await admin.execute(request, rpc_schemas.ListStorefronts())).storefronts
        licenses = await admin.execute(request, rpc_schemas.ListLicenses())
        commissions = await admin.execute(request, rpc_schemas.ListCommissions())
        return {"storefronts": storefronts, **asdict(licenses), **asdict(commissions)}

    async def save_storefront(request: web.Request, form: Form) -> web.StreamResponse:
        """Create a storefront, or update the one given as `storefront`."""
        update = rpc_schemas.SetStorefront(
            name=form.get("name", ""),
            storefront=form.get("storefront", ""),
            text=_get_multiline(form, "text") if "text" in form else None,
            color=form.get("color") if "use_color" in form or "color" not in form else "",
            logo=b"" if "remove_logo" in form else None,
        )
        if not update.storefront:
            for storefront in (await admin.execute(request, rpc_schemas.ListStorefronts())).storefronts:
                if storefront.key == slugify(update.name):
                    raise NameInUseError(storefront.name)
        saved = await admin.execute(request, update)
        return see_other(f"{PATH}/{saved.key}" if update.storefront else f"/shop/{saved.key}")

    async def load_sharing(request: web.Request, form: Form) -> PageValues:
        """Show a storefront's domain, and the snippet that embeds `content`: "section:KEY" or "product:MEMBER:SKU"."""
        key = request.match_info["key"]
        content = request.query.get("content", "")
        kind, _unused, name = content.partition(":")
        view = await admin.execute(request, rpc_schemas.GetStorefront(key))
        embed = rpc_schemas.GetEmbedSnippet(key, f"{request.scheme}://{request.host}")
        embed.section = name if kind == "section" else ""
        embed.product = tuple(name.split(":", 1)) if kind == "product" else ()
        snippet = await admin.execute(request, embed)
        stored = {"domain": view.storefront.domain, "origins": "\n".join(snippet.origins), "content": content}
        return {
            **asdict(view),
            "snippet": snippet.html,
            "form": stored | dict(form),
            "is_hosted": bool(node.context.config.hosting_url),
        }

    # Sections

    async def load_storefront(request: web.Request, form: Form) -> PageValues:
        """Show a storefront's sections, including the items hidden from buyers and the reason for each."""
        key = request.match_info["key"]
        months = (await admin.execute(request, rpc_schemas.GetStorefront(key))).months

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            storefront = views.get_storefront(tx, node.context, node.context.member_id, key)
            # A new reader, to show public prices without this member's discounts.
            sections = views.resolve_sections(tx, node.context, CatalogReader(tx, node.context), storefront, dict)
            return {"storefront": storefront, "sections": sections, "months": months, "rejected": form, "form": {}}

        return build

    async def edit_section(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a storefront section. The field `remove` deletes it; `remove_item` deletes one item."""
        key = request.match_info["key"]
        section = form.get("section", "")
        if "remove" in form:
            await admin.execute(request, rpc_schemas.RemoveSection(key, section))
        elif "remove_item" in form:
            member, _unused, sku = form["remove_item"].partition(":")
            await admin.execute(request, rpc_schemas.RemoveSectionItem(key, section, member, sku))
        else:
            if not section:
                sections = await node.read(views.load_sections, node.context, node.context.member_id, key)
                require_free_name(form, (other.record["name"] for other in sections))
            await admin.execute(request, _parse_section_form(key, form))
        return see_other(f"{PATH}/{key}", done=REMOVED if {"remove", "remove_item"} & form.keys() else SAVED)

    # Adding items

    async def load_item(request: web.Request, form: Form) -> PageValues:
        """Show the form to add a listing (`member`, `sku`) to a storefront, or to ask its seller for permission."""
        member, sku = ((form or request.query).get(name, "") for name in ("member", "sku"))
        seller_id = parse_member_id(member)
        storefronts = (await admin.execute(request, rpc_schemas.ListStorefronts())).storefronts
        targets = [
            await admin.execute(request, rpc_schemas.GetStorefront(storefront.key)) for storefront in storefronts
        ]
        license_requests = (await admin.execute(request, rpc_schemas.ListLicenses())).outgoing_requests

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
            }

        return build

    async def add_item(request: web.Request, form: Form) -> web.StreamResponse:
        """Add a listing to the storefront section that the `target` field names as "storefront/section".

        If the section part is empty, a section is created with the title in `new_section`.
        """
        member = form.get("member", "")
        sku = form.get("sku", "")
        storefront, _unused, section = form.get("target", "").partition("/")
        quantity = form.get("quantity", "").strip() or "1"
        note = _get_multiline(form, "note")
        if not (quantity.isascii() and quantity.isdigit() and len(quantity) < 10):
            raise InvalidInputError("Enter the quantity as a whole number, such as 3.")
        if not section:
            section = (
                await admin.execute(request, rpc_schemas.SetSection(storefront, form.get("new_section", "")))
            ).key
        await admin.execute(request, rpc_schemas.AddSectionItem(storefront, section, member, sku, int(quantity), note))
        return see_other(f"{PATH}/{storefront}", done=flash("storefront_item_added", "Added to your storefront."))

    async def request_license(request: web.Request, form: Form) -> web.StreamResponse:
        """Ask a seller for permission to offer their products in this member's storefronts."""
        member = form.get("member", "")
        sku = form.get("sku", "")
        await admin.execute(request, rpc_schemas.RequestLicense(member, text=_get_multiline(form, "text")))
        return see_other(ADD_ITEM_PATH, member=member, sku=sku, done=_LICENSE_REQUESTED)

    async def upload_logo(request: web.Request, form: Form) -> web.StreamResponse:
        """Set the logo of the storefront whose key is in the field `sku`."""
        digest = await uploader.store_form_file(request)
        key = form.get("sku", "")
        if digest is None:
            raise InvalidInputError("Choose a file first.")
        storefront = (await admin.execute(request, rpc_schemas.GetStorefront(key))).storefront
        await admin.execute(request, rpc_schemas.SetStorefront(storefront.name, key, logo=digest))
        return see_other(f"{PATH}/{key}", done=SAVED)

    yield admin.form_route(f"{PATH}/logo", upload_logo, rpc_schemas.SetStorefront, max_bytes=MAX_UPLOAD_BYTES)
    overview = AdminPage(admin, PATH, "admin/storefronts.html", load_overview, inputs=rpc_schemas.GrantLicense)
    yield overview.route(rpc_schemas.ListStorefronts)
    yield admin.form_route(
        "/admin/storefront", overview.catch(save_storefront, refill=False), rpc_schemas.SetStorefront
    )
    yield operation_route(admin, "/admin/storefront/remove", rpc_schemas.RemoveStorefront, PATH, REMOVED)
    yield overview.action("/license", rpc_schemas.GrantLicense, _LICENSE_GRANTED, _parse_license_form)
    yield overview.button("/license/revoke", rpc_schemas.RevokeLicense, REMOVED)
    yield overview.action("/license/reject", rpc_schemas.RejectLicenseRequest, _RESPONSE_SENT, refill=False)
    yield overview.button("/mark-paid", rpc_schemas.MarkCommissionsPaid, flash("commission_paid", "Marked as paid."))
    yield overview.action("/dispute", rpc_schemas.DisputeCommission, SAVED, refill=False)
    item = AdminPage(admin, ADD_ITEM_PATH, "admin/storefront_item.html", load_item)
    yield item.route(rpc_schemas.AddSectionItem)
    yield item.form("", add_item, rpc_schemas.AddSectionItem)
    yield admin.form_route(f"{PATH}/license/request", item.catch(request_license), rpc_schemas.RequestLicense)
    sharing = AdminPage(admin, PATH + "/{key}/sharing", "admin/storefront_sharing.html", load_sharing)
    yield sharing.route(rpc_schemas.GetStorefront)
    yield sharing.action("", rpc_schemas.SetStorefront, SAVED, _parse_sharing_form)
    editor = AdminPage(admin, PATH + "/{key}", "admin/storefront.html", load_storefront)
    yield editor.route(rpc_schemas.GetStorefront)
    yield editor.form("", edit_section, rpc_schemas.SetSection)


def _get_multiline(form: Form, name: str) -> str:
    return form.get(name, "").replace("\r\n", "\n")


def _parse_sharing_form(form: Form) -> rpc_schemas.SetStorefront:
    origins = tuple(form["origins"].replace(",", " ").split()) if "origins" in form else None
    return rpc_schemas.SetStorefront(storefront=form["key"], domain=form.get("domain"), embed_origins=origins)


def _parse_section_form(storefront: str, form: Form) -> rpc_schemas.SetSection:
    """Parse the form for a storefront section. Raises InvalidInputError."""
    position = form.get("position", "").strip()
    if position and not (position.isascii() and position.isdigit() and len(position) < 6):
        raise InvalidInputError("Enter the position as a whole number, such as 3.")
    member, _unused, sku = form.get("related_listing", "").partition(":")
    return rpc_schemas.SetSection(
        storefront=storefront,
        name=form.get("name", ""),
        section=form.get("section", ""),
        text=_get_multiline(form, "text"),
        position=int(position) if position else -1,
        is_bundle="is_bundle" in form,
        related_listing=(member, sku) if sku else (),
        relation=form.get("relation", ""),
    )


def _parse_license_form(form: Form) -> rpc_schemas.GrantLicense:
    """Parse the form that lets other members offer this member's products. Raises InvalidInputError."""
    members = tuple(member.strip() for member in form.get("members", "").split(",") if member.strip())
    countries = tuple(map(regions.parse_country, form.get("countries", "").replace(",", " ").split()))
    return parse_form(rpc_schemas.GrantLicense, form, members=members, countries=countries)
