"""Fetch another branch of this member's own catalog from a peer, and merge it."""

from __future__ import annotations

import logging
from collections.abc import Sequence

from coopnode.node.p2p.connection import NoResponseError, PeerConnection
from coopnode.node.state import catalog_history
from coopnode.node.state.catalog_merge import BranchDownload
from coopnode.node.state.host import NodeHost
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.messages import TrieResponse

log = logging.getLogger(__name__)


async def merge_reported_branches(host: NodeHost, connection: PeerConnection, heads: Sequence[bytes]) -> None:
    """Merge what a newly connected peer holds of our catalog and we do not. *heads* are those in its status."""
    connection.is_merging = True
    try:
        if await host.read(host.context.find_unknown_heads, heads):  # a normal day costs no write
            for head in await host.write(host.context.notice_branches, heads):
                await merge_from_peer(host, connection, head)
    finally:
        connection.is_merging = False


async def merge_from_peer(host: NodeHost, connection: PeerConnection, head: SignedHead) -> bool:
    """Merge the branch with this *head*, and return whether it is merged now.

    A peer may have received the head without its records. The version that it does hold is then merged, if unknown.
    """
    try:
        held = await _download_and_merge(host, connection, head)
        for other in await host.read(host.context.find_unknown_heads, [held] if held else []):
            await _download_and_merge(host, connection, other)
    except NoResponseError as error:
        log.debug("Cannot fetch our own catalog from %r: %s", connection, error)
    except ProtocolError as rejection:
        connection.close(rejection.reason, rejection.detail)
    return not await host.read(catalog_history.is_wanted, head)


async def _download_and_merge(host: NodeHost, connection: PeerConnection, head: SignedHead) -> bytes | None:
    """Merge a branch. If the peer lacks its records, return the head of those that it has instead."""
    if not await host.read(catalog_history.is_wanted, head):
        return None
    download = await host.read(BranchDownload, head)
    while not download.walk.is_done:
        for request in download.walk.next_requests():
            response = await connection.request_with_retry(request, TrieResponse)
            if not (response.items or response.state):
                return response.head
            await host.write(download.receive, request, response)  # not `read`, which may run it twice
    await host.write(host.context.merge_branch, head, download.records)
    return None
