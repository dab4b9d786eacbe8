"""The HTTP requests that carry direct messages. See protocol/spec/core.md section 10.4."""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.node.p2p.peer_client import PeerClient, PeerRequestError, PeerTimeoutError, PeerUnreachableError
from coopnode.node.storage.tables.messages import DeliveryFailure
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.limits import MAX_PACKET_BATCH_BYTES

MESSAGES_PATH = "/coop/v1/messages"
RELAY_FETCH_PATH = "/coop/v1/messages/fetch"
RESPONSE_TIMEOUT_S = 30.0


async def post_packets(
    client: PeerClient,
    member_id: bytes,
    addresses: Sequence[PeerAddressRow],
    path: str,
    body: bytes,
    *,
    wait_s: float = 0,
) -> bytes:
    """Post to a member's node and return the response body. *wait_s* is how long the node may hold a long poll.

    Raises PeerRequestError with the reason that the outbox shows.
    """
    try:
        response = await client.request_member(
            member_id, addresses, path, body, max_bytes=MAX_PACKET_BATCH_BYTES, timeout_s=RESPONSE_TIMEOUT_S + wait_s
        )
    except PeerTimeoutError as error:
        raise PeerRequestError(DeliveryFailure.TIMED_OUT) from error
    except PeerUnreachableError as error:
        raise PeerRequestError(DeliveryFailure.UNREACHABLE if addresses else DeliveryFailure.NO_ADDRESS) from error
    return response.body
