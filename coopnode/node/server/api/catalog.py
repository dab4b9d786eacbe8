"""Read-only JSON API for listings, members and node status.

All data is public, so there is no authentication, CORS is open and the Host header is not checked (DNS rebinding gains
nothing). Each response is built from one database snapshot, which its ETag identifies.
"""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Callable, Iterator
from functools import partial
from typing import cast

from aiohttp import ETag, web
from msgspec import structs

import coopnode
from coopnode.common import schemas
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.catalog.listing_links import add_links
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.product_api_schemas import ListingSearchRequest
from coopnode.node.catalog.queries import CatalogCache, CatalogReader
from coopnode.node.catalog.schemas import ListingDetailRequest, ListingProofRequest
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import endpoints
from coopnode.node.server.api.routing import bind_operation, parse_query
from coopnode.node.server.api.search_queries import add_location_note, to_listing_query
from coopnode.node.server.headers import CACHEABLE_KEY
from coopnode.node.server.middleware.responses import matches_etag, prefers_type
from coopnode.node.server.monitoring import peer_status
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.server.services.proofs import ProofService
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import proved_records
from coopnode.protocol.catalog.replica_modes import ReplicaMode

PayloadBuilder = Callable[[Transaction, CatalogReader], schemas.Json]
JsonLdConverter = Callable[[schemas.Json], schemas.Json]
"""Converts a payload to schema.org JSON-LD."""


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the catalog API routes."""
    node = services.node
    cache = services.cache
    proofs = ProofService(node)
    respond = partial(respond_from_snapshot, node, cache)

    async def search_listings(request: web.Request) -> web.Response:
        """Search the co-op's catalog."""
        params = parse_query(request, ListingSearchRequest)
        query = to_listing_query(params)

        def build(tx: Transaction, catalog: CatalogReader) -> schemas.Json:
            page = listing_lookup.search_listings(node, tx, catalog, query, params.limit, params.offset)
            page["note"] = add_location_note(page["note"], params)
            return page | {"listings": [add_links(catalog, listing) for listing in page["listings"]]}

        etag_suffix = "" if query.is_text_only else get_hourly_etag_suffix(node)
        return await respond(request, build, etag_suffix=etag_suffix, cacheable=True)

    async def get_listing(request: web.Request) -> web.Response:
        """Return one listing of a member."""
        member_id, sku = parse_listing_path(request)
        params = parse_query(request, ListingDetailRequest)
        extra: schemas.Json = {}
        if params.proof:
            require_coop(node)
            extra["proof"] = b64encode(await proofs.get_offer_proof(member_id, sku)).decode()

        def to_json_ld(value: schemas.Json) -> schemas.Json:
            from coopnode.node.server.api import json_ld

            return json_ld.build_product([cast(ListingView, value)], get_site_url(node))

        def build(_: Transaction, catalog: CatalogReader) -> schemas.Json:
            listing = listing_lookup.require_listing(catalog, member_id, sku)
            return add_links(catalog, listing) | catalog.get_cut_off_fields() | extra

        return await respond(request, build, to_json_ld=to_json_ld, cacheable=not params.proof)

    async def search_with_proofs(request: web.Request) -> web.Response:
        """Search and return the results with proofs."""
        require_coop(node)
        params = parse_query(request, ListingSearchRequest)
        search_args = to_listing_query(params), params.limit, params.offset
        return msgpack_response(await node.read(listing_lookup.search_with_proofs, node, *search_args))

    async def get_listing_with_proof(request: web.Request) -> web.Response:
        """Return a listing with its proof, or a proof of absence. Query parameters: `member`, `sku`."""
        require_coop(node)
        params = parse_query(request, ListingProofRequest)
        member_id = parse_member_id(params.member)
        rows = await node.read(listing_lookup.prove_listing, node, member_id, params.sku)
        return msgpack_response(proved_records.encode_proved_records(1, rows))

    async def list_members(request: web.Request) -> web.Response:
        """Return the members and how much of each catalog is replicated here."""
        coop = require_coop(node)
        paging = parse_query(request, schemas.PaginationRequest)

        def build(_: Transaction, catalog: CatalogReader) -> schemas.Json:
            return {
                "coop": coop.state.name,
                "coop_id": coop.coop_id.hex(),
                "total": len(catalog.list_member_ids()),
                "limit": paging.limit,
                "offset": paging.offset,
                "members": catalog.list_members(paging.limit, paging.offset),
                "coverage": catalog.get_coverage(),
            }

        return await respond(request, build)

    async def get_member(request: web.Request) -> web.Response:
        """Return one member."""
        member_id = parse_member_id(request.match_info["member"])
        coop = require_coop(node)

        def build(tx: Transaction, catalog: CatalogReader) -> schemas.Json:
            from coopnode.node.catalog import testimonials

            catalog.require_shown_member(member_id)
            published = testimonials.serialize_published_testimonials(tx, node.context, catalog, member_id)
            return {**catalog.get_member(member_id), "testimonials": published}

        from coopnode.node.server.api import json_ld

        return await respond(
            request,
            build,
            to_json_ld=lambda value: json_ld.build_organization(value, get_site_url(node), coop=coop.state.name),
        )

    async def get_status(request: web.Request) -> web.Response:
        """Return the node's identity and replication status."""
        snapshot = peer_status.take_snapshot(node)

        def build(tx: Transaction, catalog: CatalogReader) -> schemas.Json:
            restrictions = peer_status.format_restrictions(snapshot, node, catalog)
            return get_node_status(node, tx, catalog) | structs.asdict(restrictions)

        return await respond(request, build, etag_suffix=snapshot.etag_suffix)

    yield from bind_operation(endpoints.LISTINGS, search_listings)
    yield from bind_operation(endpoints.LISTING, get_listing)
    yield from bind_operation(endpoints.PROVED_LISTINGS, search_with_proofs)
    yield from bind_operation(endpoints.PROVED_LISTING, get_listing_with_proof)
    yield from bind_operation(endpoints.MEMBERS, list_members)
    yield from bind_operation(endpoints.MEMBER, get_member)
    yield from bind_operation(endpoints.STATUS, get_status)


async def respond_from_snapshot(
    node: NodeRuntime,
    cache: CatalogCache,
    request: web.Request,
    build: PayloadBuilder,
    *,
    varies_by_polls: bool = False,
    etag_suffix: str = "",
    to_json_ld: JsonLdConverter | None = None,
    cacheable: bool = False,
) -> web.Response:
    """Respond with the payload that `build` reads from a database snapshot, or 304 if the ETag matches.

    Set `varies_by_polls` if the payload changes when a poll opens or closes. Set `cacheable` if it depends only on the
    database. `to_json_ld` converts the payload for clients that prefer JSON-LD.
    """
    is_linked = to_json_ld is not None and prefers_type(request, endpoints.JSON_LD, endpoints.JSON)

    def read_snapshot(tx: Transaction) -> tuple[str, str | None, str]:
        catalog = CatalogReader(tx, node.context, cache)
        etag = f"{node.context.publisher.instance.hex()}.{catalog.version}.{node.indexer.version}"
        if node.context.scope.replica is not ReplicaMode.FULL:  # another node's answers change independently
            etag = f"{etag}.{node.context.env.now_ms()}"
        if etag_suffix:
            etag = f"{etag}.{etag_suffix}"
        if varies_by_polls:
            from coopnode.node.governance.views import GovernanceView

            etag = f"{etag}.{GovernanceView(tx, node.context, catalog).count_elapsed_deadlines()}"
        if is_linked:
            etag = f"{etag}.linked"
        if matches_etag(request, etag, allow_wildcard=False):
            return etag, None, ""
        value = build(tx, catalog)
        if matches_etag(request, etag):  # "*" matches only if the resource exists, which is now known
            return etag, None, ""
        if to_json_ld is not None and is_linked:
            return etag, schemas.to_json(to_json_ld(value)), ""
        return etag, schemas.to_json(value), build_link_header(request, value)

    etag, text, link_header = await node.read(read_snapshot)
    if text is None:
        response = web.Response(status=304)
    else:
        response = web.Response(text=text, content_type=endpoints.JSON_LD if is_linked else endpoints.JSON)
        if to_json_ld is not None:
            response.headers["Vary"] = "Accept"
        if link_header:
            response.headers["Link"] = link_header
        if cacheable:
            response[CACHEABLE_KEY] = True
    # Weak ETag: ages in the body keep changing while the tag stays the same.
    response.etag = ETag(etag, is_weak=True)
    response.headers["Cache-Control"] = "no-cache"
    return response


def get_hourly_etag_suffix(node: NodeRuntime) -> str:
    """Return an ETag suffix that changes hourly, because search ranking changes over time even if no data does."""
    return f"h{node.context.env.now_ms() // 3_600_000}"


def build_link_header(request: web.Request, value: schemas.Json) -> str:
    """Return the Link header (RFC 8288) for the next and previous page, or "" if there are none."""
    url = request.rel_url
    if value.get("cursor"):
        return f'<?{url.update_query(cursor=value["cursor"]).raw_query_string}>; rel="next"'
    if "offset" not in value:
        return ""
    limit = value["limit"]
    offset = value["offset"]
    max_offset = schemas.MAX_OFFSET if "listings" in value else schemas.MAX_ROW_OFFSET
    offsets = {}
    if offset + limit < value["total"] and offset + limit <= max_offset:
        offsets["next"] = offset + limit
    if offset > 0:
        offsets["prev"] = max(0, offset - limit)
    # Relative URLs also work behind a proxy.
    queries = {rel: url.update_query(offset=page_offset).raw_query_string for rel, page_offset in offsets.items()}
    return ", ".join(f'<?{query}>; rel="{rel}"' for rel, query in queries.items())


# Request and response helpers, shared with the web pages


def parse_search_text(request: web.Request) -> str:
    """Return the `q` parameter. Raises InvalidInputError if it is too long."""
    text = request.query.get("q", "")
    if len(text) > schemas.MAX_QUERY_CHARS:
        raise InvalidInputError(
            "The search text is too long: {count} characters (maximum {limit}).",
            count=len(text),
            limit=schemas.MAX_QUERY_CHARS,
        )
    return text


def parse_listing_path(request: web.Request) -> tuple[bytes, str]:
    """Return the member ID and SKU from a listing's URL.

    The SKU is the rest of the path and may contain slashes. If that is empty, the `sku` query parameter is used,
    because the SKUs "." and ".." cannot appear in a path.
    """
    return parse_member_id(request.match_info["member"]), request.match_info["sku"] or request.query.get("sku", "")


def parse_product_id(request: web.Request) -> int | None:
    """Return the product ID from the URL, or None if it is malformed or too large."""
    text = request.match_info["product_id"]
    return int(text) if text.isascii() and text.isdigit() and len(text) <= 20 and int(text) < 2**64 else None


def msgpack_response(body: bytes) -> web.Response:
    """Return a MessagePack response for an encoded bundle of catalog records and their Merkle proofs."""
    return web.Response(body=body, content_type="application/msgpack", headers={"Cache-Control": "no-cache"})


def get_site_url(node: NodeRuntime) -> str:
    """Return the site's public base URL without a trailing slash."""
    return node.context.config.public_url.rstrip("/") or node.url


def require_coop(node: NodeRuntime) -> LocalCoopView:
    """Return the node's co-op membership. Raises NodeError if it has not joined a co-op."""
    coop = node.context.coop
    if coop is None:
        raise NodeError("This site is not part of a co-op yet.", code="no_coop")
    return coop


def get_node_status(node: NodeRuntime, tx: Transaction, catalog: CatalogReader) -> schemas.Json:
    """Return the node's public status."""
    coop = node.context.coop
    return {
        "version": coopnode.__version__,
        "name": node.context.config.name,
        "member": node.context.member_id.hex(),
        "is_member": node.context.is_member,
        "coop": None if coop is None else coop.state.name,
        "coop_id": None if coop is None else coop.coop_id.hex(),
        "block": None if coop is None else coop.state.slot,
        "frontier": tx.gossip_items.get_frontier().hex(),
        "replica": node.context.scope.replica.value,
        "coverage": catalog.get_coverage(),
        "searchable": node.indexer.searchable_seq >= catalog.version.change_seq,
    }


def parse_int_param(request: web.Request, name: str, default: int, minimum: int, maximum: int) -> int:
    """Return an integer query parameter. Raises InvalidInputError if it is out of range."""
    text = request.query.get(name)
    if text is None:
        return default
    if not (text.isascii() and text.isdigit() and len(text) < 12 and minimum <= int(text) <= maximum):
        raise InvalidInputError(
            "'{name}' must be an integer from {minimum} to {maximum}.", name=name, minimum=minimum, maximum=maximum
        )
    return int(text)
