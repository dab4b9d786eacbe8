"""Join a co-op over HTTP: fetch and verify its founding data (genesis) and blocks, then submit an application.

The responding node is not trusted: everything is verified against the co-op ID in the invitation. See
protocol/spec/gossip.md.
"""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol, TypeVar

import aiohttp

from coopnode.common.errors import NodeError
from coopnode.core.context import NodeContext
from coopnode.protocol import validation
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks, invitation, statements
from coopnode.protocol.governance.invitation import InvitationCode
from coopnode.protocol.limits import MAX_MESSAGE_BYTES, MAX_NAME_BYTES, MAX_STATEMENT_BYTES
from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage import Transaction

log = logging.getLogger(__name__)
MAX_PROBLEM_BYTES = 64 * 1024

TIMEOUT = aiohttp.ClientTimeout(total=20)
INITIAL_POLL_INTERVAL_S = 0.3
NAMES_PER_REQUEST = 1_000
"""Page size when fetching member names."""
T = TypeVar("T")
_BLOCKS_RESPONSE_SHAPE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("more", validation.boolean),
    ("blocks", validation.array(validation.blob(1, MAX_MESSAGE_BYTES), 0, 1_000)),
    ("identities", validation.array(validation.blob(65, MAX_STATEMENT_BYTES + 64), 0, 1_000)),
)


class JoinHost(Protocol):
    """Node services that joining needs."""

    @property
    def context(self) -> NodeContext:
        """The node context."""

    async def import_blocks(self, blocks: Sequence[bytes], identity_statements: Sequence[bytes]) -> None:
        """Import finalized blocks. Raises ProtocolError for an invalid block."""

    async def start_coop_services(self) -> None:
        """Start the services that require a co-op."""


async def join_coop(context: NodeContext, text: str, *, associate: bool = False) -> None:
    """Download and verify the co-op's governance blocks, then apply for membership (non-voting if *associate*).

    Works without a running node; `poll_for_admission` then waits for the block that admits us. Raises NodeError.
    """
    parsed_invitation = _parse_invitation(context, text)
    await _try_endpoints(
        parsed_invitation, lambda client, url: _join_via(context, client, url, parsed_invitation, associate=associate)
    )


async def fetch_chain(context: NodeContext, text: str) -> dict[bytes, str]:
    """Download a co-op's governance blocks with an invitation, without asking to join. Return the members' names.

    The names are unverified; everything else is verified. Raises NodeError.
    """
    parsed_invitation = _parse_invitation(context, text)
    names = await _try_endpoints(
        parsed_invitation, lambda client, url: _fetch_chain_from(context, client, url, parsed_invitation)
    )
    context.write(_save_invitation, parsed_invitation)
    return names


async def restore_chain(context: NodeContext, urls: Sequence[str]) -> bool:
    """Download the co-op's governance blocks again from any of *urls* after data loss.

    Returns whether the node has a co-op afterwards. The URLs are untrusted, so the co-op must match our stored co-op ID
    or be one for which we have signed data.
    """
    async with aiohttp.ClientSession(timeout=TIMEOUT) as client:
        for url in urls:
            try:
                if context.membership is None:
                    bundle = await _get(client, f"{url}/coop/v1/genesis")
                    coop_id = blocks.compute_coop_id(bundle)
                    if not context.database.read(_is_own_coop, context, coop_id):
                        continue
                    context.write(context.import_genesis, bundle, coop_id)
                await fetch_blocks(context, client, url, _make_block_importer(context))
            except (aiohttp.ClientError, OSError, TimeoutError, NodeError, ProtocolError) as error:
                log.info("Cannot fetch the chain from %s: %s", url, _describe_error(error))
            if context.is_member:
                return True
    return context.membership is not None


def _is_own_coop(tx: Transaction, context: NodeContext, coop_id: bytes) -> bool:
    identity = context.keys.identity
    for item in tx.gossip_items.list_by_kind(ItemKind.STATEMENT, context.member_id):
        try:
            statements.verify_statement(statements.decode_statement(item.data), coop_id, identity)
        except ProtocolError:
            continue
        return True
    return tx.meta.get("coop_id") == coop_id


def _parse_invitation(context: NodeContext, text: str) -> InvitationCode:
    try:
        parsed_invitation = invitation.parse_invitation(text)
    except ProtocolError as rejection:
        raise NodeError("The invitation is invalid or incomplete: {detail}.", detail=rejection.detail) from rejection
    membership = context.membership
    if membership is not None and (context.is_member or membership.coop_id != parsed_invitation.coop_id):
        raise NodeError("This node already belongs to the co-op '{name}'.", name=membership.roster.name)
    return parsed_invitation


async def _try_endpoints(
    parsed_invitation: InvitationCode, action: Callable[[aiohttp.ClientSession, str], Awaitable[T]]
) -> T:
    """Call *action* for each endpoint of the invitation and return the first successful result."""
    async with aiohttp.ClientSession(timeout=TIMEOUT) as client:
        errors = []
        for url in parsed_invitation.endpoints:
            try:
                return await action(client, url)
            except (aiohttp.ClientError, OSError, TimeoutError, ProtocolError) as error:
                errors.append(f"{url}: {_describe_error(error)}")
    details = "; ".join(errors) or "the invitation contains no address"
    raise NodeError(
        "Could not reach any member's node to join ({details}). Ask for a new invitation or try again later.",
        details=details,
    )


def _describe_error(error: Exception) -> str:
    """Return the reason for a failed request. Timeouts and some connection errors have no message of their own."""
    return "the request timed out" if isinstance(error, TimeoutError) else str(error) or type(error).__name__


async def _fetch_chain_from(
    context: NodeContext, client: aiohttp.ClientSession, url: str, parsed_invitation: InvitationCode
) -> dict[bytes, str]:
    if context.membership is None:
        bundle = await _get(client, f"{url}/coop/v1/genesis")
        context.write(context.import_genesis, bundle, parsed_invitation.coop_id)
    await fetch_blocks(context, client, url, _make_block_importer(context))
    members = context.require_membership().roster.members
    names: dict[bytes, str] = {}
    for offset in range(
        0, len(members), NAMES_PER_REQUEST
    ):  # the count comes from the verified chain, not from the responder
        batch = parse_member_names(
            await _get(client, f"{url}/api/v1/members?limit={NAMES_PER_REQUEST}&offset={offset}")
        )
        names |= {member_id: name[:MAX_NAME_BYTES] for member_id, name in batch.items() if member_id in members}
    return names


def parse_member_names(body: bytes) -> dict[bytes, str]:
    """Parse a member list into names by member ID. Raises ProtocolError (malformed)."""
    try:
        return {bytes.fromhex(entry["member"]): str(entry["name"]) for entry in json.loads(body)["members"]}
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        raise ProtocolError(RejectionReason.MALFORMED, "the node returned an invalid member list") from error


def _save_invitation(tx: Transaction, parsed_invitation: InvitationCode) -> None:
    """Save the invitation and its node URLs, and clear any pending membership application."""
    tx.meta.set("invitation", invitation.format_invitation(parsed_invitation).encode())
    tx.meta.set("application", None)
    for endpoint in parsed_invitation.endpoints:
        tx.peers.add_address(endpoint, None, "invitation")


async def _join_via(
    context: NodeContext, client: aiohttp.ClientSession, url: str, parsed_invitation: InvitationCode, *, associate: bool
) -> None:
    bundle = await _get(client, f"{url}/coop/v1/genesis")
    application = context.write(_prepare_application, context, parsed_invitation, bundle, associate=associate)
    await fetch_blocks(context, client, url, _make_block_importer(context))
    if not context.is_member:  # otherwise this is an existing member that lost its database
        await _submit_application(client, url, parsed_invitation, application)


def _prepare_application(
    tx: Transaction, context: NodeContext, parsed_invitation: InvitationCode, bundle: bytes, *, associate: bool
) -> bytes:
    if context.membership is None:  # otherwise an earlier attempt already imported it
        context.import_genesis(tx, bundle, parsed_invitation.coop_id)
    application = context.create_application(tx, parsed_invitation, associate=associate)
    tx.meta.set("application", application)
    return application


def _make_block_importer(context: NodeContext) -> Callable[[Sequence[bytes], Sequence[bytes]], Awaitable[None]]:
    async def import_blocks(blocks: Sequence[bytes], identity_statements: Sequence[bytes]) -> None:
        _, rejection = context.write(context.import_blocks, blocks, identity_statements)
        if rejection is not None:
            raise rejection

    return import_blocks


async def fetch_blocks(
    context: NodeContext,
    client: aiohttp.ClientSession,
    url: str,
    import_blocks: Callable[[Sequence[bytes], Sequence[bytes]], Awaitable[None]],
) -> None:
    """Fetch and import the missing finalized blocks. Raises ProtocolError for invalid ones."""
    while True:
        slot = context.require_membership().roster.slot
        data = await _get(client, f"{url}/coop/v1/blocks?after={slot}")
        has_more, blocks, identity_statements = validation.check_row(unpack(data), _BLOCKS_RESPONSE_SHAPE)
        await import_blocks(blocks, identity_statements)
        if not has_more or context.require_membership().roster.slot == slot:
            return


async def poll_for_admission(host: JoinHost, client: aiohttp.ClientSession) -> None:
    """Until this node is admitted, poll the inviting nodes for new blocks and resubmit its membership application.

    If it is instead waiting for the co-op to approve a replacement key, it only fetches blocks. Never returns.
    """
    context = host.context
    delay_s = INITIAL_POLL_INTERVAL_S
    while True:
        await asyncio.sleep(delay_s)
        if context.membership is None or context.is_member:
            continue
        text, application = context.database.read(_load_application)
        if text is None:
            continue
        parsed_invitation = invitation.parse_invitation(text)
        for url in parsed_invitation.endpoints:
            try:
                await fetch_blocks(context, client, url, host.import_blocks)
                if application is not None and not context.is_member:
                    await _submit_application(client, url, parsed_invitation, application)
            except (aiohttp.ClientError, OSError, TimeoutError, NodeError, ProtocolError) as error:
                log.info("Waiting for admission: %s", _describe_error(error))
        delay_s = min(1.5 * delay_s, 10.0)


def _load_application(tx: Transaction) -> tuple[str | None, bytes | None]:
    text = tx.meta.get("invitation")
    return None if text is None else text.decode(), tx.meta.get("application")


async def _get(client: aiohttp.ClientSession, url: str) -> bytes:
    async with client.get(url, allow_redirects=False) as response:
        response.raise_for_status()
        data = bytearray()
        async for chunk in response.content.iter_any():  # a single read returns only the bytes received so far
            data += chunk
            if len(data) > 4 * MAX_MESSAGE_BYTES:
                raise NodeError("The response from {url} is too large.", url=url)
        return bytes(data)


async def _submit_application(
    client: aiohttp.ClientSession, url: str, parsed_invitation: InvitationCode, application: bytes
) -> None:
    body = encode([parsed_invitation.statement.signed.to_bytes(), application])
    async with client.post(f"{url}/coop/v1/applications", data=body, allow_redirects=False) as response:
        if response.status >= 400:
            raise NodeError("The application was rejected: {reason}", reason=await _read_problem_detail(response))


async def _read_problem_detail(response: aiohttp.ClientResponse) -> str:
    """Return the detail of a size-limited problem response, or else the HTTP reason phrase."""
    try:
        problem = json.loads(await response.content.read(MAX_PROBLEM_BYTES))
    except (ValueError, RecursionError):
        problem = None
    detail = problem.get("detail") if isinstance(problem, dict) else None
    return str(detail or response.reason)
