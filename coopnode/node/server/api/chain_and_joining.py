"""HTTP endpoints for nodes that join or verify a co-op: genesis, roster, blocks, ballots and applications.

The genesis and the roster are public, because they are needed to verify everything else. Blocks and ballots are served
only inside the tunnel, to a dialer that proves a member's key.
"""

from __future__ import annotations

from typing import Any

from aiohttp import hdrs, web

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.node.p2p.dialer_proof import identify_dialer
from coopnode.node.p2p.join import APPLICATIONS_PATH
from coopnode.node.p2p.peer_client import BALLOTS_PATH, BLOCKS_PATH
from coopnode.node.p2p.request_handlers import handle_blocks_request
from coopnode.node.p2p.tunnel_transport import HANDSHAKE_HASH_INFO
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import endpoints
from coopnode.node.server.api.catalog import require_coop
from coopnode.node.server.api.endpoints import MSGPACK, BallotListRequest, BlockListRequest
from coopnode.node.server.api.routing import bind_operation, parse_query
from coopnode.node.state.consensus.state_proofs import build_roster_proof
from coopnode.node.state.ingest.pipeline import IngestStatus
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.state import MemberEntry
from coopnode.protocol.limits import MAX_ITEMS, MAX_RESPONSE_BYTES, MAX_STATEMENT_BYTES
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import BlocksRequest

_APPLICATION_SHAPE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("invitation", validation.blob(65, MAX_STATEMENT_BYTES + 64)),
    ("application", validation.blob(65, MAX_STATEMENT_BYTES + 64)),
)
MAX_BALLOT_RESPONSE_BYTES = MAX_RESPONSE_BYTES // 2
"""Size limit for the ballots in one response."""


def _read_ballots(tx: Transaction, poll_id: bytes, kind: str, after: bytes) -> list[Any]:
    """Return `[has_more, ballots]`: one page of a poll's ballots, from voters whose ID is greater than `after`."""
    stored = tx.poll_archive.list_statements(poll_id, kind)
    if not stored:
        raise NotFoundError("No ballots for this poll are stored on this node.")
    remaining = [ballot for ballot in stored if statements.decode_statement(ballot).member_id > after]
    batch: list[bytes] = []
    bytes_left = MAX_BALLOT_RESPONSE_BYTES
    for data in remaining[:MAX_ITEMS]:
        bytes_left -= len(data)
        if bytes_left < 0:
            break
        batch.append(data)
    return [len(batch) < len(remaining), batch]


def require_roster_entry(node: NodeRuntime, request: web.Request, *, is_current: bool) -> MemberEntry:
    """Return the roster entry of the member who sent a tunnel request. Raises NodeError (403) for anyone else."""
    coop = require_coop(node)
    handshake_hash = request.get_extra_info(HANDSHAKE_HASH_INFO, b"")
    member_id = identify_dialer(coop, request.headers.get(hdrs.AUTHORIZATION, ""), handshake_hash)
    entry = coop.state.members.get(member_id or b"")
    if entry is None or (is_current and not coop.state.is_member(entry.member_id)):
        raise NodeError("Only members of the co-op may read this.", status=403, code=RejectionReason.NOT_MEMBER.value)
    return entry


def create_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the public routes from which other nodes and verifiers learn who the co-op is."""
    cached_proof: tuple[LocalCoopView | None, int, bytes] = None, 0, b""

    async def get_genesis(request: web.Request) -> web.Response:
        """Return the co-op's signed founding data (the genesis), from which its ID is derived."""
        bundle = await node.read(lambda tx: tx.blocks.get_genesis())
        if bundle is None:
            raise NotFoundError("This node is not part of a co-op yet.")
        return web.Response(body=bundle, content_type=MSGPACK)

    async def get_roster_proof(request: web.Request) -> web.Response:
        """Return a proof of the public state, or an empty body if the client already knows the latest block."""
        nonlocal cached_proof
        query = parse_query(request, endpoints.RosterRequest)
        require_coop(node)
        coop = await node.write(lambda _: node.context.require_coop())  # without uncommitted blocks
        if coop.state.slot <= query.after:
            return web.Response(body=b"", content_type=MSGPACK)
        checkpoint_slot = query.after if query.resume == "true" else 0
        cached_coop, cached_slot, proof = cached_proof
        if cached_coop is not coop or cached_slot != checkpoint_slot:
            proof = await node.read(build_roster_proof, coop, checkpoint_slot)
            cached_proof = coop, checkpoint_slot, proof
        return web.Response(body=proof, content_type=MSGPACK)

    return [*bind_operation(endpoints.GENESIS, get_genesis), *bind_operation(endpoints.ROSTER_PROOF, get_roster_proof)]


def create_member_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the routes for members-only data. They are served only inside the HTTP tunnel."""

    async def get_blocks(request: web.Request) -> web.Response:
        """Return the finalized governance blocks after a given number, with the key records needed to verify them."""
        entry = require_roster_entry(node, request, is_current=False)
        after = parse_query(request, BlockListRequest).after
        reply = await node.read(handle_blocks_request, BlocksRequest(0, after), entry)
        return web.Response(body=encode([reply.has_more, reply.certificates, reply.identities]), content_type=MSGPACK)

    async def get_ballots(request: web.Request) -> web.Response:
        """Return the ballots counted in a poll, ordered by voter, for a recount."""
        require_roster_entry(node, request, is_current=True)
        query = parse_query(request, BallotListRequest)
        try:
            poll_id = bytes.fromhex(request.match_info["poll"])
        except ValueError as error:
            raise NotFoundError("The poll ID must be hexadecimal.") from error
        page = await node.read(_read_ballots, poll_id, query.kind, bytes.fromhex(query.after))
        return web.Response(body=encode(page), content_type=MSGPACK)

    return [web.get(BLOCKS_PATH, get_blocks), web.get(BALLOTS_PATH + "/{poll}", get_ballots)]


def create_application_route(node: NodeRuntime) -> web.RouteDef:
    """Return the route for membership applications. It is served only inside the HTTP tunnel."""

    async def submit_application(request: web.Request) -> web.Response:
        """Receive a membership application and its invitation. Admission happens later, through consensus."""
        if request.content_type != MSGPACK:
            raise NodeError(
                "An application must be sent as {msgpack}.", msgpack=MSGPACK, status=415, code="unsupported_type"
            )
        try:
            body = decode(await request.read(), 2 * MAX_STATEMENT_BYTES + 256)
            invitation, application = validation.check_row(body, _APPLICATION_SHAPE)
            # The sender is anonymous and has no quota, so this must not be a way to submit other statements.
            until_ms = statements.decode_statement_as(invitation, statements.INVITATION).fields["until_ms"]
            slot = statements.decode_statement_as(application, statements.APPLICATION).slot
        except ProtocolError as error:
            raise InvalidInputError(
                "Invalid application: {detail}.", detail=error.detail, code=error.reason.value
            ) from error
        # Blocks go by the application's own date, so only the node that first receives it can tell that it is late.
        is_waiting = await node.read(lambda tx: tx.gossip_items.get_by_slot(ItemKind.STATEMENT, slot) is not None)
        if node.context.env.now_ms() > until_ms and not is_waiting:
            raise NodeError(
                "Your invitation is no longer valid: ask a member for a new one.",
                code=RejectionReason.INVITATION_VOID.value,
            )
        invitation_result, application_result = await node.ingest_items(
            [(ItemKind.STATEMENT, statement) for statement in (invitation, application)], None
        )
        if application_result.status in (IngestStatus.REJECTED, IngestStatus.DEFERRED):
            if application_result.status is IngestStatus.DEFERRED and invitation_result.reason is not None:
                raise NodeError(invitation_result.detail, code=RejectionReason.INVITATION_VOID.value)
            reason = application_result.reason
            raise NodeError(application_result.detail, code="" if reason is None else reason.value)
        return web.Response(status=202)

    return web.post(APPLICATIONS_PATH, submit_application)
