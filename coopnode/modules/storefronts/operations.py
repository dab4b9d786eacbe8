"""RPC operations for managing this member's storefronts."""

from __future__ import annotations

from collections import Counter

from msgspec import convert

from coopnode.common.branding import parse_color
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.text import slugify
from coopnode.modules.storefronts import rpc_schemas as schemas
from coopnode.modules.storefronts import views
from coopnode.modules.storefronts.schemas import StorefrontListResponse
from coopnode.modules.storefronts.tables import StorefrontTable
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import ListingSchema, PriceSchema
from coopnode.node.runtime.https import addresses
from coopnode.node.runtime.https.models import DomainState, DomainStatus
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import SECTION, STOREFRONT
from coopnode.protocol.durations import DAY_MS, to_month


def set_storefront(tx: Transaction, context: NodeContext, request: schemas.SetStorefront) -> schemas.SavedKey:
    """Create or update a storefront."""
    slug = request.storefront.strip() or slugify(request.name)
    if not slug or slug != slugify(slug):
        raise InvalidInputError(
            "The storefront name must contain letters or digits, because its URL is derived from it."
        )
    context.check_name(tx, request.name)
    if not request.name.strip():
        require_own_storefront(tx, context, slug)
    existing = own_records.get_own_record(tx, context, STOREFRONT, slug.encode())
    record = {} if existing is None else records.decode_record(STOREFRONT, slug.encode(), existing)
    updates = {
        "name": request.name.strip() or None,
        "text": request.text and request.text.strip(),
        "color": request.color and parse_color(request.color),
        "logo": request.logo,
        "domain": request.domain and _parse_domain(tx, context, slug, request.domain),
        "embed_origins": request.embed_origins and sorted(set(map(addresses.parse_origin, request.embed_origins))),
    }
    record |= {field: value for field, value in updates.items() if value is not None}
    if len(record.get("embed_origins", ())) > schemas.MAX_EMBED_ORIGINS:
        raise InvalidInputError(
            "A storefront can be embedded in at most {limit} sites.", limit=schemas.MAX_EMBED_ORIGINS
        )
    own_records.publish_records(tx, context, [(STOREFRONT, slug.encode(), omit_empty(record))])
    return schemas.SavedKey(get_publication_status(tx, context), slug)


def _parse_domain(tx: Transaction, context: NodeContext, key: str, text: str) -> str:
    domain = addresses.parse_domain(text, context.config.public_url)
    storefronts = views.list_storefronts(tx, context, context.member_id)
    taken = [storefront.domain for storefront in storefronts if storefront.domain and storefront.key != key]
    if domain in taken:
        raise InvalidInputError("This domain is already in use on this site.")
    if len(taken) >= schemas.MAX_DOMAINS:
        raise InvalidInputError("At most {limit} of your storefronts can have a domain.", limit=schemas.MAX_DOMAINS)
    return domain


def remove_storefront(tx: Transaction, context: NodeContext, request: schemas.RemoveStorefront) -> PublishResult:
    """Delete a storefront and its sections. The listings are not affected."""
    key = request.storefront
    require_own_storefront(tx, context, key)
    deletions = [
        (SECTION, section_key, None)
        for section_key in own_records.get_own_records(tx, context, SECTION)
        if section_key.startswith(f"{key}/".encode())
    ]
    own_records.publish_records(tx, context, [(STOREFRONT, key.encode(), None), *deletions])
    return PublishResult(get_publication_status(tx, context))


def list_storefronts(tx: Transaction, context: NodeContext, request: schemas.ListStorefronts) -> StorefrontListResponse:
    """List this member's storefronts."""
    return StorefrontListResponse(storefronts=views.list_storefronts(tx, context, context.member_id))


def get_storefront(tx: Transaction, context: NodeContext, request: schemas.GetStorefront) -> schemas.StorefrontView:
    """Return a storefront's sections, including hidden items and why they are hidden."""
    require_own_storefront(tx, context, request.storefront)
    storefront = views.get_storefront(tx, context, context.member_id, request.storefront)
    sections = views.resolve_sections(
        tx, context, CatalogReader(tx, context), storefront, lambda listing: convert(listing, ListingSchema)
    )
    status = addresses.load_domain_status(context.data_dir, storefront.domain) or DomainStatus(
        DomainState.NEEDS_HOST_APPROVAL if context.config.hosting_url else DomainState.PENDING
    )
    return schemas.StorefrontView(
        storefront, sections, status if storefront.domain else None, _list_months(tx, context, storefront.key)
    )


def _list_months(tx: Transaction, context: NodeContext, key: str) -> list[schemas.StorefrontMonth]:
    """Return a storefront's figures. A commission counts in the month of its order."""
    months: dict[int, schemas.StorefrontMonth] = {}

    def get_month(at_ms: int) -> schemas.StorefrontMonth:
        return months.setdefault(to_month(at_ms), schemas.StorefrontMonth(to_month(at_ms)))

    for day, visits, embed_views in tx.table(StorefrontTable).list_views(key):
        get_month(day * DAY_MS).visits += visits
        get_month(day * DAY_MS).embed_views += embed_views
    order_times = tx.table(StorefrontTable).list_order_times(key)
    for at_ms in order_times.values():
        get_month(at_ms).orders += 1
    earnings: Counter[tuple[int, str]] = Counter()
    for row in tx.table(StorefrontTable).list_commissions():
        if row.curator == context.member_id and row.thread_id in order_times:
            earnings[to_month(order_times[row.thread_id]), row.currency] += row.amount_minor
    for (month, currency), amount_minor in sorted(earnings.items()):
        months[month].earnings.append(PriceSchema.from_minor(amount_minor, currency))
    return [months[month] for month in sorted(months, reverse=True)]


def require_own_storefront(tx: Transaction, context: NodeContext, key: str) -> None:
    """Raise NotFoundError if this member has no such storefront."""
    if not key or own_records.get_own_record(tx, context, STOREFRONT, key.encode(errors="replace")) is None:
        raise NotFoundError("Storefront not found.")


OPERATIONS = (
    mutation(schemas.SetStorefront, set_storefront),
    mutation(schemas.RemoveStorefront, remove_storefront),
    query(schemas.ListStorefronts, list_storefronts),
    query(schemas.GetStorefront, get_storefront),
)
