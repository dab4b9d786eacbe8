"""Join a co-op: fetch and verify its founding data (genesis) and roster, then submit an application.

Requests go through the HTTP tunnel. Any node may supply the genesis and the roster proof, because they are verified
against the co-op ID in the invitation. The invitation itself goes only to a node that proves to be a member on that
roster. Blocks are for members, so they follow after admission. See protocol/spec/core.md §7.2.
"""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import TypeVar
from urllib.parse import unquote, urlsplit

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import AddressKind, classify_url, open_client
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.peer_client import (
    BLOCKS_PATH,
    AnyListener,
    PeerClient,
    PeerRequestError,
    TunnelResponse,
    TunnelTarget,
    read_limited_body,
)
from coopnode.node.state import local_coop_state
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import contain_errors
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow, get_invitation_source
from coopnode.protocol import validation
from coopnode.protocol.crypto.signing import COOP_ID_BYTES
from coopnode.protocol.encoding import check_value_count, encode, unpack
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks, invitation, statements
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.governance.invitation import InvitationCode
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import MAX_ENDPOINT_BYTES, MAX_MESSAGE_BYTES, MAX_NAME_BYTES, MAX_STATEMENT_BYTES
from coopnode.protocol.p2p.circuits import get_direct_url
from coopnode.protocol.p2p.items import ItemKind

log = logging.getLogger(__name__)
MAX_PROBLEM_BYTES = 64 * 1024
TIMEOUT_S = 20.0
MAX_CHAIN_RESPONSE_BYTES = 4 * MAX_MESSAGE_BYTES
GENESIS_PATH = "/coop/v1/genesis"
ROSTER_PATH = "/coop/v1/roster"
APPLICATIONS_PATH = "/coop/v1/applications"
INITIAL_POLL_INTERVAL_S = 0.3
NAMES_PER_REQUEST = 1_000
"""Page size when fetching member names."""
T = TypeVar("T")
_BLOCKS_RESPONSE_SHAPE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("more", validation.boolean),
    ("blocks", validation.array(validation.blob(1, MAX_MESSAGE_BYTES), 0, 1_000)),
    ("identities", validation.array(validation.blob(65, MAX_STATEMENT_BYTES + 64), 0, 1_000)),
)


class _BootstrapPeer(Struct, frozen=True):
    """A node that is known only by its address, as from an invitation."""

    client: PeerClient
    address: PeerAddressRow
    coop_id: bytes

    async def get(self, path: str, listener: AnyListener) -> bytes:
        """Return the body of a successful response. Raises PeerRequestError."""
        return (await self.request(path, listener)).require_ok().body

    async def fetch_genesis(self) -> CoopGenesis:
        """Return the verified genesis. Raises PeerRequestError or ProtocolError."""
        return blocks.verify_genesis(await self.get(GENESIS_PATH, AnyListener.UNVERIFIED), self.coop_id)

    async def request(self, path: str, listener: AnyListener) -> TunnelResponse:
        """Return the response whatever its status. Raises PeerRequestError."""
        target = TunnelTarget(self.address, self.coop_id, listener)
        return await self.client.request(target, path, max_bytes=MAX_CHAIN_RESPONSE_BYTES, timeout_s=TIMEOUT_S)

    async def submit_application(self, code: InvitationCode, application: bytes) -> None:
        """Send the application if the node is a member. Raises PeerRequestError, or NodeError if it is rejected."""
        body = encode([code.statement.signed.to_bytes(), application])
        target = TunnelTarget(self.address, self.coop_id, AnyListener.ON_ROSTER)
        response = await self.client.request(
            target, APPLICATIONS_PATH, body, max_bytes=MAX_PROBLEM_BYTES, timeout_s=TIMEOUT_S
        )
        if response.status >= 400:
            raise NodeError("The application was rejected: {reason}", reason=_get_problem_detail(response))


async def join_coop(context: NodeContext, text: str, *, associate: bool = False) -> list[str]:
    """Download and verify the co-op's roster, then apply for membership (non-voting if *associate*).

    Works without a running node; `poll_for_admission` then waits for the block that admits us. Returns the
    invitation's addresses from the one that answered on; those before it have failed. Raises NodeError.
    """
    code = _parse_invitation(context, text)

    async def apply(peer: _BootstrapPeer) -> list[str]:
        await _join_via(context, peer, code, associate=associate)
        return [get_direct_url(url) for url in code.endpoints[code.endpoints.index(peer.address.url) :]]

    return await _try_endpoints(context, code, apply)


async def fetch_chain(context: NodeContext, text: str) -> dict[bytes, str]:
    """Download a co-op's roster with an invitation, without asking to join. Return the members' names.

    The names are as a member reports them; everything else is verified. Raises NodeError.
    """
    code = _parse_invitation(context, text)
    names = await _try_endpoints(context, code, lambda peer: _fetch_chain_from(context, peer))
    context.write(save_invitation, code)
    return names


async def fetch_roster(context: NodeContext, source: str) -> list[PeerAddressRow]:
    """Download the public state from a member's address or invitation. Return the address that answered, if any.

    Without an invitation, nothing vouches for the co-op's ID. Raises NodeError if *source* is malformed.
    """
    coop_id = decode_invitation(source).coop_id if is_invitation(source) else None
    for address in parse_addresses(source):
        try:
            await import_roster(context, address, coop_id)
        except (PeerRequestError, ProtocolError) as error:
            log.debug("Cannot fetch the roster from %s: %s", address.url, error)
        else:
            return [address]
    return []


async def import_roster(context: NodeContext, address: PeerAddressRow, coop_id: bytes | None) -> None:
    """Download the public state of the co-op that answers at *address*. Raises PeerRequestError or ProtocolError."""
    async with create_client(context) as client:
        coop_id = coop_id or blocks.compute_coop_id(await _fetch_public_genesis(client, address))
        await _import_chain(context, _BootstrapPeer(client, address, coop_id))


async def fetch_blocks(
    context: NodeContext, client: PeerClient, address: PeerAddressRow, host: PeerHost | None
) -> bool:
    """Import the blocks that we lack from the node at *address*, and return False if it refuses our key.

    Raises PeerRequestError or ProtocolError.
    """
    return await _fetch_blocks(context, _BootstrapPeer(client, address, context.require_coop().coop_id), host)


async def fetch_genesis(context: NodeContext, text: str) -> tuple[CoopGenesis, InvitationCode]:
    """Download and verify the genesis of the co-op in an invitation, without storing anything. Raises NodeError."""
    code = decode_invitation(text)
    return await _try_endpoints(context, code, _BootstrapPeer.fetch_genesis), code


async def check_invitation(context: NodeContext, text: str) -> None:
    """Check an invitation against the co-op's current roster, without storing anything.

    Raises NodeError if it cannot admit this node. A revocation is not on the roster and shows only when applying.
    """
    try:
        code = decode_invitation(text)
    except NodeError as error:
        raise NodeError(Message("This is not a complete invitation. Copy the whole link again.")) from error

    async def fetch(peer: _BootstrapPeer) -> CoopState:
        genesis = await peer.fetch_genesis()
        if proof := await peer.get(f"{ROSTER_PATH}?after=0", AnyListener.UNVERIFIED):
            return local_coop_state.coop_from_roster_proof(genesis, proof).state
        return local_coop_state.coop_from_genesis(genesis).state

    state = await _try_endpoints(context, code, fetch)
    if context.member_id not in state.members and (problem := find_invitation_problem(context, code, state)):
        raise NodeError(problem)


def find_invitation_problem(context: NodeContext, code: InvitationCode, state: CoopState) -> Message | None:
    """Return why an invitation can no longer admit anyone, as far as the roster shows."""
    if state.invitation_uses.get(code.statement.slot, 0) >= code.statement.fields["uses"]:
        return Message("This invitation has already been used. Ask the member for a new one.")
    inviter = state.members.get(code.statement.member_id)
    has_new_key = inviter is not None and code.statement.epoch < inviter.epoch
    if has_new_key or max(state.time_ms, context.env.now_ms()) > code.statement.fields["until_ms"]:
        return Message("This invitation has expired. Ask the member for a new one.")
    return None


async def restore_chain(context: NodeContext, urls: Sequence[str]) -> bool:
    """Download the co-op's governance blocks again from any of *urls* after data loss.

    Returns whether the node has a co-op afterwards. The URLs are untrusted, so the co-op must match our stored co-op ID
    or be one for which we have signed data.
    """
    stored = {address.url: address for address in context.database.read(lambda tx: tx.peers.list_addresses())}
    async with create_client(context) as client:
        client.invitation_urls = [url for url, address in stored.items() if address.is_from_invitation]
        for url in urls:
            try:
                await _restore_chain_from(context, client, stored.get(url) or PeerAddressRow(url, None, "contact", 0))
            except (PeerRequestError, NodeError, ProtocolError) as error:
                log.info("Cannot fetch the chain from %s: %s", url, error)
            if context.is_member:
                return True
    return context.coop is not None


def create_client(context: NodeContext) -> PeerClient:
    """Return a client for use without a running node."""
    return PeerClient(context, context.config.public_url or f"http://{context.config.host}")


async def _restore_chain_from(context: NodeContext, client: PeerClient, address: PeerAddressRow) -> None:
    coop_id = context.database.read(_load_coop_id, context)
    if coop_id is None:
        coop_id = blocks.compute_coop_id(await _fetch_public_genesis(client, address))
        if not context.database.read(_has_signed_for, context, coop_id):
            raise PeerRequestError("the node belongs to another co-op")
    await _import_chain(context, _BootstrapPeer(client, address, coop_id))


async def _fetch_public_genesis(client: PeerClient, address: PeerAddressRow) -> bytes:
    """Fetch the genesis as a browser would, since a channel cannot be opened without the co-op ID.

    This is the only request to a node outside the tunnel. It reveals nothing that is not public, and the caller must
    not trust the response. Raises PeerRequestError.
    """
    policy = client.get_policy(address.source)
    try:
        policy.check_url(address.url)
        async with (
            asyncio.timeout(TIMEOUT_S),
            open_client(policy) as session,
            session.get(address.url.rstrip("/") + GENESIS_PATH, headers={"Accept-Encoding": "identity"}) as response,
        ):
            response.raise_for_status()
            return await read_limited_body(response, MAX_CHAIN_RESPONSE_BYTES)
    except Exception as error:  # as in `PeerClient.request`
        raise PeerRequestError(str(error) or type(error).__name__) from error


def _load_coop_id(tx: Transaction, context: NodeContext) -> bytes | None:
    """Return the stored co-op ID, or None if it is lost or our own signatures show that it is damaged."""
    if context.coop is not None:
        return context.coop.coop_id
    coop_id = tx.meta.get("coop_id")
    if coop_id is None or len(coop_id) != COOP_ID_BYTES:
        return None
    has_statements = bool(tx.gossip_items.list_by_kind(ItemKind.STATEMENT, context.member_id))
    return coop_id if not has_statements or _has_signed_for(tx, context, coop_id) else None


def _has_signed_for(tx: Transaction, context: NodeContext, coop_id: bytes) -> bool:
    """Return whether one of our stored statements was signed for this co-op."""
    identity = context.keys.identity
    for item in tx.gossip_items.list_by_kind(ItemKind.STATEMENT, context.member_id):
        try:
            statements.verify_statement(statements.decode_statement(item.data), coop_id, identity)
        except ProtocolError:
            continue
        return True
    return False


def is_invitation(text: str) -> bool:
    """Return whether *text* is meant as an invitation, rather than as an address."""
    return invitation.SCHEME in unquote("".join(text.split()))


def parse_addresses(text: str) -> list[PeerAddressRow]:
    """Return where to look for a member, given an invitation, a node's address or a link to any of its pages.

    Raises NodeError if *text* is none of these.
    """
    if is_invitation(text):
        return list_invitation_addresses(decode_invitation(text))
    text = text.strip()
    problem = InvalidInputError("This is neither an invitation nor an address such as https://bakery.example.")
    urls = []
    for link in [text] if "://" in text else [f"https://{text}", f"http://{text}"]:
        try:
            parts = urlsplit(link)
            is_valid = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
        except ValueError as error:
            raise problem from error
        origin = f"{parts.scheme}://{parts.netloc}"
        if not is_valid or " " in link or not link.isprintable() or len(origin + parts.path) > MAX_ENDPOINT_BYTES:
            raise problem
        urls += [origin, origin + parts.path.rstrip("/")]  # behind a proxy, the path may be part of the address
    return [PeerAddressRow(url, None, "invitation", 0) for url in dict.fromkeys(urls)]


def list_invitation_addresses(code: InvitationCode) -> list[PeerAddressRow]:
    """Return the addresses in an invitation, with the source that says how far each is trusted.

    A public address after the first may have been chosen by another member, whose host name must not be able to lead
    us into our own network.
    """
    addresses = []
    for position, url in enumerate(code.endpoints):
        is_secondhand = position > 0 and classify_url(url) is AddressKind.PUBLIC
        addresses.append(PeerAddressRow(url, None, "contact" if is_secondhand else get_invitation_source(url), 0))
    return addresses


def decode_invitation(text: str) -> InvitationCode:
    """Decode an invitation code, or a link that has one as its fragment."""
    try:
        return invitation.parse_invitation(unquote(text.rpartition("#")[2]))
    except ProtocolError as rejection:
        raise NodeError("The invitation is invalid or incomplete: {detail}.", detail=rejection.detail) from rejection


def _parse_invitation(context: NodeContext, text: str) -> InvitationCode:
    code = decode_invitation(text)
    coop = context.coop
    if coop is not None and (context.is_member or coop.coop_id != code.coop_id):
        raise NodeError(
            "This node already belongs to the co-op '{name}'. To move to its successor, use `coopnode coop continue "
            "INVITATION`.",
            name=coop.state.name,
        )
    return code


def _list_peers(client: PeerClient, code: InvitationCode) -> list[_BootstrapPeer]:
    return [_BootstrapPeer(client, address, code.coop_id) for address in list_invitation_addresses(code)]


async def _try_endpoints(
    context: NodeContext, code: InvitationCode, action: Callable[[_BootstrapPeer], Awaitable[T]]
) -> T:
    """Call *action* for each endpoint of the invitation and return the first successful result."""
    async with create_client(context) as client:
        client.invitation_urls = [entry.url for entry in list_invitation_addresses(code) if entry.is_from_invitation]
        errors = []
        for peer in _list_peers(client, code):
            try:
                return await action(peer)
            except (PeerRequestError, ProtocolError) as error:
                errors.append(f"{peer.address.url}: {error}")
    details = "; ".join(errors) or "the invitation contains no address"
    raise NodeError(
        "Could not reach any member's node to join ({details}). Try again later, or ask for a new invitation. If the "
        "only reachable node is lost, another member must first make theirs reachable.",
        details=details,
    )


async def _import_chain(context: NodeContext, peer: _BootstrapPeer) -> None:
    if context.coop is None:
        context.write(context.import_genesis, await peer.get(GENESIS_PATH, AnyListener.UNVERIFIED), peer.coop_id)
    await _fetch_blocks(context, peer)


async def _fetch_chain_from(context: NodeContext, peer: _BootstrapPeer) -> dict[bytes, str]:
    await _import_chain(context, peer)
    members = context.require_state().members
    names: dict[bytes, str] = {}
    # The count comes from the verified chain, not from the responder.
    for offset in range(0, len(members), NAMES_PER_REQUEST):
        path = f"/api/v1/members?limit={NAMES_PER_REQUEST}&offset={offset}"
        batch = parse_member_names(await peer.get(path, AnyListener.ON_ROSTER))
        names |= {member_id: name[:MAX_NAME_BYTES] for member_id, name in batch.items() if member_id in members}
    return names


def parse_member_names(body: bytes) -> dict[bytes, str]:
    """Parse a member list into names by member ID. Raises ProtocolError (malformed)."""
    try:
        return {bytes.fromhex(entry["member"]): str(entry["name"]) for entry in json.loads(body)["members"]}
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        raise ProtocolError(RejectionReason.MALFORMED, "the node returned an invalid member list") from error


def save_invitation(tx: Transaction, code: InvitationCode) -> None:
    """Save the invitation and its node URLs, and clear any pending membership application.

    The secret is left out, because it may admit others and only the signing of the application needs it.
    """
    tx.meta.set("invitation", invitation.format_invitation(replace(code, secret=b"")).encode())
    tx.meta.set("application", None)
    for address in list_invitation_addresses(code):
        tx.peers.add_address(get_direct_url(address.url), None, address.source)


async def _join_via(context: NodeContext, peer: _BootstrapPeer, code: InvitationCode, *, associate: bool) -> None:
    bundle = await peer.get(GENESIS_PATH, AnyListener.UNVERIFIED)
    application = context.write(_prepare_application, context, code, bundle, associate=associate)
    await _fetch_blocks(context, peer)
    if not context.is_member:  # otherwise this is an existing member that lost its database
        try:
            context.database.read(context.check_name, context.config.name)
        except InvalidInputError:
            context.write(save_invitation, code)  # so that the node does not apply later either
            raise
        await peer.submit_application(code, application)


def _prepare_application(
    tx: Transaction, context: NodeContext, code: InvitationCode, bundle: bytes, *, associate: bool
) -> bytes:
    if context.coop is None:  # otherwise an earlier attempt already imported it
        context.import_genesis(tx, bundle, code.coop_id)
    save_invitation(tx, code)
    application = context.create_application(tx, code, associate=associate)
    tx.meta.set("application", application)
    return application


async def _fetch_blocks(context: NodeContext, peer: _BootstrapPeer, host: PeerHost | None = None) -> bool:
    """Import the missing finalized blocks, or only the public roster if the co-op does not accept our key.

    Returns False if the node refuses our key as a member's. *host* is the running node, if any.
    Raises ProtocolError for invalid data.
    """
    coop = context.require_coop()
    if not coop.state.slot:
        if proof := await peer.get(f"{ROSTER_PATH}?after={coop.preview_slot}", AnyListener.UNVERIFIED):
            context.write(context.import_roster_proof, proof)
        if context.member_id not in context.require_state().members:
            return True
    while True:
        slot = context.require_state().slot
        response = await peer.request(f"{BLOCKS_PATH}?after={slot}", AnyListener.UNVERIFIED)
        if response.status == 403:  # our key still needs the members' vote, or was replaced
            return False
        data = response.require_ok().body
        check_value_count(data)
        has_more, blocks, identity_statements = validation.check_row(unpack(data), _BLOCKS_RESPONSE_SHAPE)
        await import_blocks(context, blocks, identity_statements, host)
        if not has_more or context.require_state().slot == slot:
            return True


async def import_blocks(
    context: NodeContext, blocks: Sequence[bytes], identity_statements: Sequence[bytes], host: PeerHost | None
) -> None:
    """Import blocks and key changes, through *host* if the node is running. Raises ProtocolError for invalid blocks."""
    if host is not None:
        await host.import_blocks(blocks, identity_statements)
    elif (rejection := context.write(context.import_blocks, blocks, identity_statements)) is not None:
        raise rejection


async def poll_for_admission(host: PeerHost, client: PeerClient) -> None:
    """Until this node is admitted, poll the inviting nodes for new blocks and resubmit its membership application.

    If it instead awaits the co-op's vote on a replacement key or a readmission, it only fetches blocks. Never returns.
    """
    context = host.context
    watcher = context.wakeups.watch(NodeChange.DATA)
    delay_s = INITIAL_POLL_INTERVAL_S
    while True:
        is_applying = context.coop is not None and not context.is_member
        await watcher.wait(delay_s if is_applying else None, min_interval_s=delay_s)
        if context.coop is None or context.is_member:
            continue
        text, application = context.database.read(load_application)
        code = None if text is None else invitation.parse_invitation(text)
        for address in context.database.read(_list_polled_addresses, context, code):
            peer = _BootstrapPeer(client, address, context.require_coop().coop_id)
            with contain_errors():
                try:
                    await _fetch_blocks(context, peer, host)
                    if code is not None and application is not None and not (context.is_member or context.has_left):
                        await peer.submit_application(code, application)
                except (PeerRequestError, NodeError, ProtocolError) as error:
                    log.info("Waiting for admission: %s", error)
        delay_s = min(1.5 * delay_s, 10.0)


def _list_polled_addresses(tx: Transaction, context: NodeContext, code: InvitationCode | None) -> list[PeerAddressRow]:
    addresses = [] if code is None else list_invitation_addresses(code)
    if code is not None or context.has_left or context.publisher.is_awaiting_key_vote(context.require_coop()):
        # A restore or `coop join` saves where the members are. Our invitation can be years old, and a founder has none.
        addresses = [address for address in tx.peers.list_addresses() if address.is_from_invitation] + addresses
    return list({address.url: address for address in addresses}.values())


def load_application(tx: Transaction) -> tuple[str | None, bytes | None]:
    """Return the invitation that this node last used and its signed application. Either may be None."""
    text = tx.meta.get("invitation")
    return None if text is None else text.decode(), tx.meta.get("application")


def _get_problem_detail(response: TunnelResponse) -> str:
    """Return the detail of a problem response (RFC 9457), or else its status."""
    try:
        problem = json.loads(response.body)
    except (ValueError, RecursionError):
        problem = None
    detail = problem.get("detail") if isinstance(problem, dict) else None
    return str(detail or f"HTTP {response.status}")
