"""Listing lookups, from the local database or forwarded to another node.

A full replica answers everything itself. A partial replica forwards queries that touch a catalog it does not store,
verifies the proofs, and notes the origin in the response. Forwarded results replace the local ones; the two are not
merged. Buyers are never redirected or shown unverified data.
"""

from __future__ import annotations

from coopnode.catalog.proofs import RecordProver
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.catalog.search_service import search_listings
from coopnode.catalog.visibility import load_visibility
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import Message, _
from coopnode.common.schemas import Json
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.query_forwarding import ForwardedResult
from coopnode.protocol.catalog import proved_records, records
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.errors import ProtocolError
from coopnode.storage import Transaction

_UNREACHABLE_MESSAGE = Message(
    "The members' sites that have this product information cannot be reached right now. Try again later."
)


async def is_partial_replica(node: NodeRuntime, cache: CatalogCache) -> bool:
    """Return whether this node lacks the listings of at least one member."""
    if node.context.scope.replica is ReplicaMode.FULL:
        return False
    return await node.read(lambda tx: bool(CatalogReader(tx, node.context, cache).get_coverage()["not_replicated"]))


async def search_remote(node: NodeRuntime, cache: CatalogCache, text: str, limit: int, offset: int) -> Json | None:
    """Search on another node. Returns None if local data suffices or no node answered."""
    if not await is_partial_replica(node, cache):
        return None
    forwarded = await node.forwarder.search(text, limit, offset)
    if forwarded is None:
        return None

    def build(tx: Transaction) -> Json:
        catalog = CatalogReader(tx, node.context, cache)
        return {
            "total": forwarded.total,
            "limit": limit,
            "offset": offset,
            "listings": format_forwarded_listings(catalog, forwarded),
            "coverage": catalog.get_coverage(),
            **describe_origin(node, catalog, forwarded, single=False),
        }

    return await node.read(build)


async def fetch_remote_listing(node: NodeRuntime, cache: CatalogCache, member_id: bytes, sku: str) -> Json | None:
    """Fetch a listing from another node. Returns None if it is stored here or no node answered.

    Raises NotFoundError if a Merkle proof shows that the listing is not in the seller's signed catalog.
    """
    if not await _is_remote_listing(node, cache, member_id, sku):
        return None
    forwarded = await node.forwarder.fetch_listing(member_id, sku)
    if forwarded is None:
        return None

    def build(tx: Transaction) -> Json:
        catalog = CatalogReader(tx, node.context, cache)
        listings = format_forwarded_listings(catalog, forwarded)
        if not listings:
            raise NotFoundError(
                "This seller does not offer this product (confirmed through {name}).",
                name=catalog.get_member_name(forwarded.member_id),
            )
        return listings[0] | describe_origin(node, catalog, forwarded, single=True)

    return await node.read(build)


async def search_with_proofs(
    node: NodeRuntime, cache: CatalogCache, text: str, limit: int, offset: int, *, allow_forwarding: bool = True
) -> bytes:
    """Search for listings on this or another node and return their records with Merkle proofs."""
    if allow_forwarding and await is_partial_replica(node, cache):
        forwarded = await node.forwarder.search(text, limit, offset)
        if forwarded is not None:
            return proved_records.encode_proved_records(forwarded.total, await _get_forwarded_rows(node, forwarded))

    def build(tx: Transaction) -> bytes:
        results = search_listings(tx, node.context, node.indexer, text, limit, offset)
        return proved_records.encode_proved_records(
            results.total, _create_prover(tx, node).prove_listings((hit.member_id, hit.sku) for hit in results.hits)
        )

    return await node.read(build)


async def get_listing_bundle(
    node: NodeRuntime, cache: CatalogCache, member_id: bytes, sku: str, *, allow_forwarding: bool = True
) -> bytes:
    """Return a listing's records with their Merkle proofs, or a proof of its absence. Raises NotFoundError."""
    return proved_records.encode_proved_records(
        1, await _get_proved_rows(node, cache, member_id, sku, allow_forwarding=allow_forwarding)
    )


async def get_offer_rows(
    node: NodeRuntime, cache: CatalogCache, member_id: bytes, sku: str, *, allow_forwarding: bool = True
) -> list[ProvedRecord]:
    """Return the records of a listing, its stock and its seller's profile, with Merkle proofs.

    They are fetched from another node if they are not stored here. Raises NotFoundError.
    """
    rows = await _get_proved_rows(node, cache, member_id, sku, allow_forwarding=allow_forwarding)
    profile = await node.read(lambda tx: _create_prover(tx, node).prove_profile(member_id))
    return rows if profile is None else [*rows, profile]


async def _get_proved_rows(
    node: NodeRuntime, cache: CatalogCache, member_id: bytes, sku: str, *, allow_forwarding: bool
) -> list[ProvedRecord]:
    if allow_forwarding and await _is_remote_listing(node, cache, member_id, sku):
        forwarded = await node.forwarder.fetch_listing(member_id, sku)
        if forwarded is None:
            raise _unreachable_error(node)
        rows: list[ProvedRecord] | None = await _get_forwarded_rows(node, forwarded)
    else:
        rows = await node.read(lambda tx: _create_prover(tx, node).prove_listing(member_id, sku))
    if not rows:
        raise NotFoundError("This site has no data to verify whether the seller offers this product.")
    return rows


def _create_prover(tx: Transaction, node: NodeRuntime) -> RecordProver:
    return RecordProver(tx, load_visibility(tx, node.context))


def search_local(
    node: NodeRuntime, tx: Transaction, catalog: CatalogReader, text: str, limit: int, offset: int
) -> Json:
    """Search the locally stored listings."""
    results = catalog.build_search_page(
        search_listings(tx, node.context, node.indexer, text, limit, offset), limit, offset
    )
    return {**results, "upstream": None, "note": get_partial_replica_note(node, catalog)}


def get_partial_replica_note(node: NodeRuntime, catalog: CatalogReader) -> str:
    """Return a notice for buyers if this node stores only some members' catalogs, otherwise ""."""
    if not catalog.get_coverage()["not_replicated"]:
        return ""
    return f"{_describe_replica(node).translate()} {_('Showing only the products stored on this site.')}"


def get_local_listing(catalog: CatalogReader, member_id: bytes, sku: str) -> Json:
    """Return a locally stored listing. Raises NotFoundError, or NodeError if it may exist on another node."""
    listing = catalog.get_listing(member_id, sku)
    if catalog.is_remote(member_id) and catalog.visibility.shows_listing(member_id, sku, None):
        if listing is None:
            raise NodeError(
                "This seller's catalog is not stored on this site. {advice}",
                advice=_UNREACHABLE_MESSAGE,
                status=503,
                code="not_replicated",
            )
        # Without the note, data that is not replicated (such as stock) would look as if the seller never published it.
        return listing | {
            "upstream": None,
            "note": _("Only part of this seller's catalog is available here, so some details may be missing."),
        }
    if listing is None:
        raise NotFoundError("Product not found for this seller.")
    return listing


async def _is_remote_listing(node: NodeRuntime, cache: CatalogCache, member_id: bytes, sku: str) -> bool:
    """Return whether the listing could exist and be shown, but is not stored on this node."""
    membership = node.context.membership
    if (
        node.context.scope.replica is ReplicaMode.FULL
        or membership is None
        or not membership.roster.can_sell(member_id)
    ):
        return False
    try:
        records.make_listing_key(sku)
    except ProtocolError:
        return False

    def read(tx: Transaction) -> bool:
        catalog = CatalogReader(tx, node.context, cache)
        return catalog.is_remote(member_id) and catalog.visibility.shows_listing(member_id, sku, None)

    return await node.read(read)


def _unreachable_error(node: NodeRuntime) -> NodeError:
    return NodeError(
        "{explanation} {advice}",
        explanation=_describe_replica(node),
        advice=_UNREACHABLE_MESSAGE,
        status=503,
        code="not_replicated",
    )


def _describe_replica(node: NodeRuntime) -> Message:
    """Return a message for buyers that says which members' catalogs this node stores."""
    name = node.context.config.name
    if node.context.scope.replica is ReplicaMode.LIGHT:
        return Message("The site of {name} does not store other sellers' catalogs.", name=name)
    return Message("The site of {name} stores only some of the catalogs.", name=name)


def format_forwarded_listings(catalog: CatalogReader, forwarded: ForwardedResult) -> list[Json]:
    """Convert another node's results to the listing format shown to buyers."""
    listings = []
    for result in forwarded.listings:
        value = result.listing.value
        listing = (
            None
            if value is None
            else catalog.decode_listing(result.listing.head, result.sku, value, result.stock.value)
        )
        if listing is not None:
            listings.append(listing | {"is_verified": True, "is_stale": result.is_stale})
    return listings


def describe_origin(node: NodeRuntime, catalog: CatalogReader, forwarded: ForwardedResult, *, single: bool) -> Json:
    """Return the `upstream` and `note` response fields, which tell the buyer which other node supplied the results."""
    name = catalog.get_member_name(forwarded.member_id)
    if not single:
        explanation = _(
            "These results were provided by {name}. Each one was verified against the seller's own data, but "
            "the list may be incomplete.",
            name=name,
        )
    else:
        explanation = _(
            "This product was provided by {name} and verified against the seller's own data.",
            name=name,
        )
    note = f"{_describe_replica(node).translate()} {explanation}"
    if forwarded.stale_count:
        note += " " + _("{number} of the results may be out of date.", number=forwarded.stale_count)
    if forwarded.rejections:
        note += " " + _("{number} could not be verified and had to be left out.", number=len(forwarded.rejections))
    return {
        "upstream": {
            "member": forwarded.member_id.hex(),
            "name": name,
            "rejected": len(forwarded.rejections),
            "stale": forwarded.stale_count,
        },
        "note": note,
    }


async def _get_forwarded_rows(node: NodeRuntime, forwarded: ForwardedResult) -> list[ProvedRecord]:
    visibility = await node.read(load_visibility, node.context)
    return [
        row
        for result in forwarded.listings
        if visibility.shows_encoded(result.listing.head.stream.member_id, result.sku, result.listing.value)
        for row in (result.listing, result.stock)
    ]
