"""Public read-only governance API: proposals, minutes, policies, tellers and state proofs.

Clients are anonymous, so members' business is left out, whatever cookies a request carries.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, cast

import msgspec
from aiohttp import ETag, web

from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import ApiResponse, Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import ListingLookupRequest
from coopnode.node.governance import calendar
from coopnode.node.governance.public_views import PublicGovernanceView
from coopnode.node.governance.schemas import CharterResponse, PolicyResponse
from coopnode.node.server.api import endpoints
from coopnode.node.server.api.catalog import msgpack_response, parse_listing_path, require_coop, respond_from_snapshot
from coopnode.node.server.api.routing import bind_operation, parse_query
from coopnode.node.server.middleware.responses import matches_etag
from coopnode.node.server.services.container import WebServices
from coopnode.node.server.services.proofs import ProofService
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.charter import DEFAULT_RULES


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the governance API routes."""
    node = services.node
    cache = services.cache
    proofs = ProofService(node)

    async def respond(request: web.Request, build: Callable[[PublicGovernanceView], ApiResponse]) -> web.Response:
        """Call `build` with a view of the co-op's governance data and return its result as a JSON response."""
        require_coop(node)

        def build_payload(tx: Transaction, catalog: CatalogReader) -> Json:
            return cast(Json, msgspec.to_builtins(build(PublicGovernanceView(tx, node.context, catalog))))

        return await respond_from_snapshot(node, cache, request, build_payload, varies_by_polls=True)

    def bind_view(endpoint: endpoints.ApiEndpoint[Any], build: Callable[..., ApiResponse]) -> Iterator[web.RouteDef]:
        """Serve what `build` returns for a view and, by name, the endpoint's path and query parameters."""

        async def handle(request: web.Request) -> web.Response:
            query = msgspec.structs.asdict(parse_query(request, endpoint.query_type))
            return await respond(request, partial(build, **query, **request.match_info))

        return bind_operation(endpoint, handle)

    async def get_proposal(request: web.Request) -> web.Response:
        """Return a proposal with its text, rule, ballots, comments and entries in the minutes."""
        requested_id = parse_proposal_id(request.match_info["id"])
        return await respond(request, lambda views: views.get_proposal(requested_id))

    async def get_calendar(_: web.Request) -> web.Response:
        """Return an iCalendar feed of the dates on which polls open, close and are due for review."""
        coop = require_coop(node)

        def build(tx: Transaction) -> str:
            views = PublicGovernanceView(tx, node.context, node.open_catalog(tx))
            polls = map(views.redact, views.governance.list_polls())
            return calendar.render_feed(coop.state.name, polls, node.context.env.now_ms())

        body = (await node.read(build)).encode()
        headers = {"Content-Type": calendar.MEDIA_TYPE, "Cache-Control": "no-cache"}
        return web.Response(body=body, headers=headers)

    async def get_state_proof(request: web.Request) -> web.Response:
        """Return one entry of the co-op state with a proof that can be verified from the co-op ID alone."""
        key = build_state_key(request.match_info["kind"], request.match_info["name"])
        require_coop(node)
        coop = await proofs.get_committed_coop()
        etag = ETag(f"{coop.coop_id.hex()[:16]}.{coop.state.slot}", is_weak=True)
        response = (
            web.Response(status=304)
            if matches_etag(request, etag.value)
            else msgpack_response(await proofs.get_state_proof(coop, key))
        )
        response.etag = etag
        response.headers["Cache-Control"] = "no-cache"
        return response

    async def get_offer_proof(request: web.Request) -> web.Response:
        """Return a listing with the proofs that the verification page needs to check the listing and its seller."""
        member_id, sku = parse_listing_path(request)
        parse_query(request, ListingLookupRequest)
        require_coop(node)
        return msgpack_response(await proofs.get_offer_proof(member_id, sku))

    async def get_testimonial_proof(request: web.Request) -> web.Response:
        """Return a buyer's signed testimonial about a member, with its proof."""
        member_id = parse_member_id(request.match_info["member"])
        require_coop(node)
        return msgpack_response(await proofs.get_testimonial_proof(member_id, request.match_info["key"]))

    yield from bind_view(endpoints.PROPOSALS, PublicGovernanceView.list_proposals)
    yield from bind_operation(endpoints.PROPOSAL, get_proposal)
    yield from bind_view(endpoints.MINUTES, PublicGovernanceView.list_minutes)
    yield from bind_view(endpoints.MINUTES_BLOCK, lambda views, block: views.get_block(block))
    yield from bind_view(endpoints.POLICY, lambda views: PolicyResponse(policy=views.governance.list_policy()))
    yield from bind_view(endpoints.POLICY_PARAMETER, PublicGovernanceView.get_policy)
    yield from bind_view(
        endpoints.CHARTER, lambda views: CharterResponse(charter=views.governance.list_charter_rules())
    )
    yield from bind_view(endpoints.ROSTER, PublicGovernanceView.list_members)
    yield from bind_view(endpoints.TELLERS, lambda views: views.governance.get_tellers())
    yield from bind_operation(endpoints.VOTE_CALENDAR, get_calendar)
    yield from bind_operation(endpoints.STATE_PROOF, get_state_proof)
    yield from bind_operation(endpoints.LISTING_PROOF, get_offer_proof)
    yield from bind_operation(endpoints.TESTIMONIAL_PROOF, get_testimonial_proof)


# URL parsing, shared with the web pages


def parse_proposal_id(text: str) -> bytes:
    """Parse a full proposal ID. Raises NotFoundError if it is malformed."""
    if len(text) != 64 or not set(text.lower()) <= set("0123456789abcdef"):
        raise NotFoundError("A proposal ID must have 64 hex digits.")
    return bytes.fromhex(text)


def build_state_key(kind: str, name: str) -> bytes:
    """Return the key under which the governance state stores the entry with this `kind` and `name`.

    Raises NotFoundError unless `kind` is "member", "outcome", "policy", "office" or "charter".
    """
    prefix = kind.encode() + b"/"
    if kind == "member":
        return prefix + parse_member_id(name)
    if kind == "outcome":
        return prefix + parse_proposal_id(name)
    if kind in ("policy", "office") or (kind == "charter" and name in DEFAULT_RULES):
        return prefix + name.encode()
    raise NotFoundError("Proofs are available for: member, policy, charter, office and outcome.")
