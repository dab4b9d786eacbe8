"""Answers the queries of members whose nodes store only some catalogs. See protocol/spec/gossip.md section 7.1."""

from __future__ import annotations

from typing import Annotated, TypeVar

import msgspec
from aiohttp import web
from msgspec import Meta

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.catalog.forwarded_searches import SearchRequest
from coopnode.node.catalog.proofs import RecordProver
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.p2p.peer_client import LISTINGS_PATH, SEARCH_PATH
from coopnode.node.p2p.query_forwarding import MAX_LISTINGS_PER_REQUEST
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api.chain_and_joining import require_roster_entry
from coopnode.node.server.api.endpoints import MSGPACK
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import proved_records
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.encoding import check_value_count
from coopnode.protocol.errors import ProtocolError

T = TypeVar("T")


class _ListingRequest(msgspec.Struct, frozen=True):
    listings: Annotated[list[tuple[bytes, str]], Meta(max_length=MAX_LISTINGS_PER_REQUEST)]


def create_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the routes, which are served only inside the HTTP tunnel. They never forward a query again."""

    async def parse_request(request: web.Request, body_type: type[T]) -> T:
        require_roster_entry(node, request, is_current=True)
        try:
            data = await request.read()
            check_value_count(data)
            return msgspec.msgpack.decode(data, type=body_type)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError, ProtocolError) as error:
            raise InvalidInputError("Invalid message: {detail}.", detail=str(error), code="malformed") from error

    async def search(request: web.Request) -> web.Response:
        """Run a search for another member's node."""
        body = await parse_request(request, SearchRequest)
        if node.context.scope.replica is not ReplicaMode.FULL:
            raise NodeError("This node does not store all catalogs.", status=503, code="not_replicated")
        answer = await node.read(SearchService(node.indexer, node.context, body.hidden).answer, body.search)
        return web.Response(body=msgspec.msgpack.encode(answer), content_type=MSGPACK)

    async def prove_listings(request: web.Request) -> web.Response:
        """Return those of the requested listings that are stored here, with proofs of their presence or absence."""
        body = await parse_request(request, _ListingRequest)

        def prove(tx: Transaction) -> bytes:
            prover = RecordProver(tx, load_visibility(tx, node.context), is_local_only=True)
            rows = prover.prove_listings(body.listings, include_absent=True)
            return proved_records.encode_proved_records(len(rows) // 2, rows)

        return web.Response(body=await node.read(prove), content_type=MSGPACK)

    return [web.post(SEARCH_PATH, search), web.post(LISTINGS_PATH, prove_listings)]
