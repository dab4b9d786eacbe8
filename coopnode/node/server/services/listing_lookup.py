"""Listing lookups for pages and the API, with the messages that buyers see if another node does not answer."""

from __future__ import annotations

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import _
from coopnode.common.schemas import Json
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.models import SearchQuery
from coopnode.node.catalog.proofs import RecordProver
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.p2p import remote_catalogs
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import proved_records
from coopnode.protocol.catalog.proved_records import ProvedRecord


def search_listings(
    node: NodeRuntime, tx: Transaction, catalog: CatalogReader, query: SearchQuery, limit: int, offset: int
) -> Json:
    """Return one page of listings that match *query*."""
    hits = SearchService(node.indexer, node.context).search_listings(tx, query, limit, offset)
    return catalog.build_search_page(hits, limit, offset) | {"note": get_outage_note(node)}


def search_with_proofs(tx: Transaction, node: NodeRuntime, query: SearchQuery, limit: int, offset: int) -> bytes:
    """Search for listings and return their records with Merkle proofs."""
    results = SearchService(node.indexer, node.context).search_listings(tx, query, limit, offset)
    prover = RecordProver(tx, load_visibility(tx, node.context))
    rows = prover.prove_listings((hit.member_id, hit.sku) for hit in results.hits)
    return proved_records.encode_proved_records(results.total, rows)


def prove_listing(
    tx: Transaction, node: NodeRuntime, member_id: bytes, sku: str, *, include_profile: bool = False
) -> list[ProvedRecord]:
    """Return a listing and its stock with proofs of their presence or absence. Raises NotFoundError or NodeError."""
    prover = RecordProver(tx, load_visibility(tx, node.context))
    rows = prover.prove_listing(member_id, sku)
    if not rows:
        _check_reachable(member_id, sku)
        raise NotFoundError("This site has no data to verify whether the seller offers this product.")
    profile = prover.prove_profile(member_id) if include_profile else None
    return rows if profile is None else [*rows, profile]


def require_listing(catalog: CatalogReader, member_id: bytes, sku: str) -> ListingView:
    """Return a listing. Raises NotFoundError, or NodeError if the nodes that store it do not answer."""
    listing = catalog.get_listing(member_id, sku)
    if listing is None:
        _check_reachable(member_id, sku)
        raise NotFoundError("Product not found for this seller.")
    return listing


def get_outage_note(node: NodeRuntime) -> str:
    """Return a notice for buyers while searches cover only the catalogs that this node stores, otherwise ""."""
    if not node.remote_catalogs.is_search_unreachable:
        return ""
    return _("Other shops' products cannot be searched right now, so some results are missing. Try again later.")


def _check_reachable(member_id: bytes, sku: str) -> None:
    if remote_catalogs.is_unreachable(member_id, sku):
        raise NodeError(
            "The members' sites that have this product information cannot be reached right now. Try again later.",
            status=503,
            code="not_replicated",
        )
