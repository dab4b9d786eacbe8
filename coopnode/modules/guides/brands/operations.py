"""Brands that the co-op owns and licenses to its members, maintained by members elected as brand stewards.

Sellers enter a brand name in their listings as usual. Whether they hold a license for it is checked each time a listing
is displayed, so revoking a license needs no change to any listing.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from msgspec import Struct, convert
from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.inputs import format_last_day, parse_last_day_ms
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.modules.guides import confirmations, office_records
from coopnode.modules.guides.brands import rpc_schemas
from coopnode.modules.guides.operations import load_guides
from coopnode.node.catalog import publication_status
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.governance.guide_markup import get_image_name
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.trading_names import get_name_keys
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import office_records as catalog_office_records
from coopnode.protocol.catalog.office_records import BRAND, BRAND_LICENSE, STEWARD

MAX_BRAND_KEY_BYTES = 40
"""Leaves room for a member ID and a timestamp in a record key."""
_URL_SCHEMES = ("https://", "http://")


class CoopBrand(Struct, frozen=True):
    """The current state of a co-op brand."""

    key: str
    fields: Mapping[str, Any]
    licenses: Mapping[str, Mapping[str, Any]]
    """Licenses by hex member ID, excluding revoked ones."""

    @property
    def name(self) -> str:
        """The brand name, as used in listings."""
        return str(self.fields["name"])

    @property
    def logo_url(self) -> str:
        """The URL of the logo, or "" if there is none."""
        url = str(self.fields.get("logo_url", ""))
        return url if url.startswith(_URL_SCHEMES) else ""

    @property
    def logo_version(self) -> str:
        """A cache-busting value for the brand's logo, which changes whenever the logo's URL does."""
        return get_image_name(self.logo_url) if self.logo_url else ""


class ListingBrand(Struct, frozen=True):
    """The co-op brand that a listing names."""

    brand: CoopBrand
    is_licensed: bool


def load_brands(tx: Transaction, context: NodeContext) -> dict[str, CoopBrand]:
    """Return the co-op's brands by key."""
    brand_fields: dict[str, Mapping[str, Any]] = {}
    licenses: defaultdict[str, dict[str, Mapping[str, Any]]] = defaultdict(dict)
    for subject, versions in office_records.load_office_records(tx, context, STEWARD, (BRAND, BRAND_LICENSE)).items():
        key, _, member = subject.partition("/")
        if versions[0].fields.get("withdrawn"):
            continue
        if versions[0].collection == BRAND_LICENSE:
            licenses[key][member] = versions[0].fields
        elif not member:
            brand_fields[key] = versions[0].fields
    return {key: CoopBrand(key, fields, licenses.get(key, {})) for key, fields in brand_fields.items()}


def get_listing_brand(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, listing: ListingView
) -> ListingBrand | None:
    """Return the co-op brand that a listing names or imitates, or None."""
    brand_name = str(listing.get("brand", "")).strip()
    all_brands: dict[str, CoopBrand] = catalog.get_or_compute("brands", lambda: load_brands(tx, context))
    exact = [brand for brand in all_brands.values() if brand.name.casefold() == brand_name.casefold()]
    names = (brand_name, slugify(brand_name))  # The slug lacks signs such as ™, which would be read as letters.
    matches = exact or [
        brand for brand in all_brands.values() for name in names if get_name_keys(brand.name) & get_name_keys(name)
    ]
    if not matches:
        return None
    coop_brand = matches[0]
    grant = coop_brand.licenses.get(listing["member"])
    is_licensed = catalog_office_records.can_use_brand(grant, listing["sku"], listing, context.env.now_ms())
    is_unread = _is_guide_unread(tx, context, bytes.fromhex(listing["member"]), grant or {})
    return ListingBrand(coop_brand, is_licensed and not is_unread)


def _is_guide_unread(tx: Transaction, context: NodeContext, member_id: bytes, grant: Mapping[str, Any]) -> bool:
    # Any version counts, or an editor who corrects a typo would suspend every license.
    return "guide" in grant and confirmations.find_confirmed_version_ms(tx, context, member_id, grant["guide"]) is None


def build_brand_views(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> list[rpc_schemas.BrandView]:
    """Return all brands with the licenses of current members."""
    now_ms = context.env.now_ms()
    members = {key.hex(): key for key in context.require_state().current}

    def build_license(member: str, fields: Mapping[str, Any]) -> rpc_schemas.BrandLicense:
        holder = asdict(catalog.get_named_member(members[member]))
        status = {
            "until": format_last_day(fields.get("until_ms"), context.config.zone),
            "is_expired": now_ms > fields.get("until_ms", now_ms),
            "is_guide_unread": _is_guide_unread(tx, context, members[member], fields),
        }
        unlimited: Json = {"category": [], "tag": "", "skus": [], "until_ms": None, "guide": ""}
        return convert({**unlimited, **fields, **holder, **status}, rpc_schemas.BrandLicense)

    return [
        rpc_schemas.BrandView(
            key=coop_brand.key,
            name=coop_brand.name,
            logo_url=coop_brand.logo_url,
            logo_version=coop_brand.logo_version,
            description=coop_brand.fields.get("text", ""),
            guide=coop_brand.fields.get("guide", ""),
            licenses=[build_license(key, fields) for key, fields in coop_brand.licenses.items() if key in members],
        )
        for coop_brand in load_brands(tx, context).values()
    ]


# RPC operations


def list_brands(tx: Transaction, context: NodeContext, request: rpc_schemas.ListBrands) -> rpc_schemas.BrandList:
    """List the co-op's brands and their licenses."""
    return rpc_schemas.BrandList(build_brand_views(tx, context, CatalogReader(tx, context)))


def set_brand(tx: Transaction, context: NodeContext, request: rpc_schemas.SetBrand) -> rpc_schemas.SavedBrand:
    """Create or update a brand."""
    _require_steward(tx, context)
    key = slugify(request.name)
    if not key or len(key.encode()) > MAX_BRAND_KEY_BYTES:
        raise InvalidInputError("The brand name must be short and contain letters or digits.")
    if request.logo_url and not request.logo_url.startswith(_URL_SCHEMES):
        raise InvalidInputError("The logo URL must start with https://.")
    existing = load_brands(tx, context).get(key)
    if existing is None:
        context.check_name(tx, request.name)
        _revoke_earlier_licenses(tx, context, key)
    fields = {} if existing is None else dict(existing.fields)
    updates = {
        "name": " ".join(request.name.split()),
        "text": request.description,
        "guide": request.guide,
        "logo_url": request.logo_url,
    }
    fields |= {field: value.strip() for field, value in updates.items() if value is not None}
    return rpc_schemas.SavedBrand(_publish_record(tx, context, BRAND, key, fields).publication, key)


def remove_brand(tx: Transaction, context: NodeContext, request: rpc_schemas.RemoveBrand) -> PublishResult:
    """Remove a brand. Its logo disappears from all listings."""
    _require_steward(tx, context)
    coop_brand = _get_brand(tx, context, request.brand)
    return _publish_record(tx, context, BRAND, coop_brand.key, {"name": coop_brand.name, "withdrawn": True})


def grant_brand_license(tx: Transaction, context: NodeContext, request: rpc_schemas.GrantBrandLicense) -> PublishResult:
    """License a brand to a member for all or some products, replacing any earlier license."""
    _require_steward(tx, context)
    coop_brand = _get_brand(tx, context, request.brand)
    member_id = resolve_current_member(tx, context, request.member)
    fields: dict[str, Any] = {
        "category": [part.strip() for part in request.category.split(">") if part.strip()],
        "tag": request.tag.strip(),
        "skus": [sku.strip() for sku in request.skus if sku.strip()],
        "until_ms": parse_last_day_ms(request.until, context.config.zone, "until") if request.until else "",
        "guide": request.required_guide,
    }
    if request.required_guide and request.required_guide not in load_guides(tx, context, include_private=True):
        raise InvalidInputError("This guide does not exist.").for_field("required_guide")
    if request.until and fields["until_ms"] < context.env.now_ms():
        raise InvalidInputError("The end date is in the past. Choose a later date.")
    return _publish_record(tx, context, BRAND_LICENSE, f"{coop_brand.key}/{member_id.hex()}", fields)


def revoke_brand_license(
    tx: Transaction, context: NodeContext, request: rpc_schemas.RevokeBrandLicense
) -> PublishResult:
    """Revoke a member's brand license."""
    _require_steward(tx, context)
    coop_brand = _get_brand(tx, context, request.brand)
    member_id = resolve_current_member(tx, context, request.member)
    if member_id.hex() not in coop_brand.licenses:
        raise NotFoundError("This member has no license for this brand.")
    return _publish_record(tx, context, BRAND_LICENSE, f"{coop_brand.key}/{member_id.hex()}", {"withdrawn": True})


# Helpers


def _require_steward(tx: Transaction, context: NodeContext) -> None:
    if not office_records.holds_office(tx, context, STEWARD):
        raise NodeError(
            "Only a steward can manage the co-op's brands. To elect one: `coopnode vote propose --elect steward`."
        )


def _revoke_earlier_licenses(tx: Transaction, context: NodeContext, key: str) -> None:
    """Revoke the licenses of a removed brand, which would otherwise apply to a new one of the same name."""
    for subject, versions in office_records.load_office_records(tx, context, STEWARD, (BRAND_LICENSE,)).items():
        if subject.startswith(f"{key}/") and not versions[0].fields.get("withdrawn"):
            rows = [(BRAND_LICENSE, subject, {"withdrawn": True})]
            office_records.publish_office_records(tx, context, rows, versions[0].at_ms)


def _get_brand(tx: Transaction, context: NodeContext, text: str) -> CoopBrand:
    coop_brand = load_brands(tx, context).get(slugify(text))
    if coop_brand is None:
        raise NotFoundError("This brand does not exist. Run `coopnode brand list` to see all brands.")
    return coop_brand


def _publish_record(
    tx: Transaction, context: NodeContext, collection: str, subject: str, fields: Json
) -> PublishResult:
    versions = office_records.load_office_records(tx, context, STEWARD, (BRAND, BRAND_LICENSE)).get(subject, ())
    rows = [(collection, subject, omit_empty(fields))]
    office_records.publish_office_records(tx, context, rows, versions[0].at_ms if versions else 0)
    return PublishResult(publication_status.get_publication_status(tx, context))


OPERATIONS = (
    query(rpc_schemas.ListBrands, list_brands),
    mutation(rpc_schemas.SetBrand, set_brand),
    mutation(rpc_schemas.RemoveBrand, remove_brand),
    mutation(rpc_schemas.GrantBrandLicense, grant_brand_license),
    mutation(rpc_schemas.RevokeBrandLicense, revoke_brand_license),
)
