"""Reconnects a member or applicant to its co-op, given an invitation or another member's address.

Only the addresses in an invitation matter here, so it may be expired or used up. An address is saved once a member has
proved to answer there. Either side may be a former member with open orders.
See protocol/spec/identity.md section 3.3.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.node.p2p import join
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.contact_exchange import retry_deliveries
from coopnode.node.p2p.peer_client import AnyListener, ForeignListenerError, PeerClient, PeerRequestError
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.circuits import get_direct_url


def is_address_for_known_coop(context: NodeContext, text: str) -> bool:
    """Return whether *text* is no invitation, and this node has a roster against which to check it as an address."""
    return context.coop is not None and not join.is_invitation(text)


async def reconnect(context: NodeContext, text: str, host: PeerHost | None = None) -> list[PeerAddressRow]:
    """Save and return the addresses in *text* at which another member answers. *host* is the running node, if any.

    Raises:
        NodeError: *text* is no invitation or address, or leads to no other member of this co-op. Nothing is saved.
    """
    coop = context.require_coop()
    if join.is_invitation(text) and join.decode_invitation(text).coop_id != coop.coop_id:
        raise InvalidInputError(
            "This invitation is from another co-op, and this node already belongs to the co-op '{name}'. To move to "
            "its successor, use `coopnode coop continue INVITATION`.",
            name=coop.state.name,
        )
    # A relay is a member too, and knows the way to those behind it.
    candidates = {
        get_direct_url(address.url): replace(address, url=get_direct_url(address.url))
        for address in join.parse_addresses(text)
    }
    async with join.create_client(context) as client:
        outcomes = await asyncio.gather(*(_check(context, client, address, host) for address in candidates.values()))
    verified = [outcome for outcome in outcomes if isinstance(outcome, PeerAddressRow)]
    if not verified:
        reasons = [outcome.translate() for outcome in outcomes if isinstance(outcome, Message)]
        raise InvalidInputError(
            "{reasons} Nothing was changed. Ask a member whose node is running for their address or an invitation.",
            reasons=" ".join(reasons) or Message("This invitation contains no address."),
        )
    if host is None:
        context.write(_save_addresses, context, verified)
    else:
        await host.write(_save_addresses, context, verified)
    return verified


async def _check(
    context: NodeContext, client: PeerClient, address: PeerAddressRow, host: PeerHost | None
) -> PeerAddressRow | Message:
    """Return the address with the member who answers there, or why it is of no use."""
    is_key_refused = False
    try:
        try:
            proof = await client.identify(address, AnyListener.EVER_ON_ROSTER)
        except ForeignListenerError:
            # They may have joined, or recovered their key, while we were cut off. Blocks verify themselves.
            with suppress(PeerRequestError, ProtocolError):
                is_key_refused = not await join.fetch_blocks(context, client, address, host)
            proof = await client.identify(address, AnyListener.EVER_ON_ROSTER)
    except ForeignListenerError:
        if is_key_refused:
            return Message(
                "The node at {url} refuses this node's key, which may have been replaced. If it is a member's, run "
                "`coopnode stop` and `coopnode restore --from {url}`. This node's data is kept, and can be added.",
                url=address.url,
            )
        return Message("The node at {url} is not a member of this co-op.", url=address.url)
    except PeerRequestError:
        return Message("No node answers at {url}.", url=address.url)
    if proof.member_id == context.member_id:
        return Message("{url} is your own address.", url=address.url)
    # New keys shut out their old machine, whose connection would keep us from dialing this one.
    await join.import_blocks(context, [], [statement.signed.to_bytes() for statement in proof.log], host)
    return replace(address, member_id=proof.member_id, last_seen_ms=context.env.now_ms())


def _save_addresses(tx: Transaction, context: NodeContext, addresses: list[PeerAddressRow]) -> None:
    for address in addresses:
        assert address.member_id is not None
        tx.peers.add_address(address.url, address.member_id, address.source)
        tx.peers.record_handshake(address.url, address.member_id, address.last_seen_ms)
    retry_deliveries(tx, context)
