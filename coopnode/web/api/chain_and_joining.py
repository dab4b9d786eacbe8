"""HTTP endpoints for nodes that join or verify a co-op: governance blocks, ballots and membership applications.

The charter, blocks and members' keys are public because they are needed to verify everything else.
"""

from __future__ import annotations

from typing import Any

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.core.ingest.pipeline import IngestStatus
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.join import APPLICATIONS_PATH
from coopnode.p2p.request_handlers import handle_request
from coopnode.protocol import validation
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_ITEMS, MAX_RESPONSE_BYTES, MAX_STATEMENT_BYTES
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import BlocksRequest, BlocksResponse
from coopnode.storage import Transaction
from coopnode.web.api import endpoints
from coopnode.web.api.endpoints import MSGPACK, BallotListRequest, BlockListRequest
from coopnode.web.api.routing import bind_operation, parse_query

_APPLICATION_SHAPE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("invitation", validation.blob(65, MAX_STATEMENT_BYTES + 64)),
    ("application", validation.blob(65, MAX_STATEMENT_BYTES + 64)),
)
MAX_BALLOT_RESPONSE_BYTES = MAX_RESPONSE_BYTES // 2
"""Size limit for the ballots in one response."""


def _read_ballots(tx: Transaction, poll_id: bytes, after: bytes) -> list[Any]:
    """Return `[has_more, ballots]`: one page of a poll's ballots, from voters whose ID is greater than `after`."""
    stored = tx.poll_archive.list_statements(poll_id, statements.BALLOT)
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


def create_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the routes through which other nodes and verifiers download governance data."""

    async def get_genesis(request: web.Request) -> web.Response:
        """Return the co-op's signed founding data (the genesis), from which its ID is derived."""
        bundle = await node.read(lambda tx: tx.blocks.get_genesis())
        if bundle is None:
            raise NotFoundError("This node is not part of a co-op yet.")
        return web.Response(body=bundle, content_type=MSGPACK)

    async def get_blocks(request: web.Request) -> web.Response:
        """Return the finalized governance blocks after a given number, with the key records needed to verify them."""
        reply = await node.read(handle_request, BlocksRequest(0, parse_query(request, BlockListRequest).after))
        assert isinstance(reply, BlocksResponse)
        return web.Response(body=encode([reply.has_more, reply.certificates, reply.identities]), content_type=MSGPACK)

    async def get_ballots(request: web.Request) -> web.Response:
        """Return the ballots counted in a poll, ordered by voter, for a recount."""
        voter = bytes.fromhex(parse_query(request, BallotListRequest).after)
        try:
            poll_id = bytes.fromhex(request.match_info["poll"])
        except ValueError as error:
            raise NotFoundError("The poll ID must be hexadecimal.") from error
        return web.Response(body=encode(await node.read(_read_ballots, poll_id, voter)), content_type=MSGPACK)

    return [
        *bind_operation(endpoints.GENESIS, get_genesis),
        *bind_operation(endpoints.BLOCKS, get_blocks),
        *bind_operation(endpoints.BALLOTS, get_ballots),
    ]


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
        except ProtocolError as error:
            raise InvalidInputError(
                "Invalid application: {detail}.", detail=error.detail, code=error.reason.value
            ) from error
        invitation_result, application_result = await node.ingest_items(
            [(ItemKind.STATEMENT, statement) for statement in (invitation, application)], None
        )
        if application_result.status in (IngestStatus.REJECTED, IngestStatus.DEFERRED):
            if application_result.status is IngestStatus.DEFERRED and invitation_result.reason is not None:
                raise NodeError(invitation_result.detail, code=RejectionReason.INVITATION_VOID.value)
            raise NodeError(
                application_result.detail,
                code="" if application_result.reason is None else application_result.reason.value,
            )
        return web.Response(status=202)

    return web.post(APPLICATIONS_PATH, submit_application)
