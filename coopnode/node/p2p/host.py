"""What the networking components need from the running node (`node.runtime.node_runtime`)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Protocol, TypeVar

from msgspec import Struct

from coopnode.node.state.host import NodeHost
from coopnode.protocol.p2p.items import DeflatedDelta, ItemKind

if TYPE_CHECKING:
    from coopnode.common.replica_config import ReplicaScope
    from coopnode.node.p2p.connection import PeerConnection
    from coopnode.node.p2p.peer_client import PeerClient
    from coopnode.node.p2p.secure_socket import ChannelListener
    from coopnode.node.state.ingest.pipeline import IngestResult
    from coopnode.node.storage import Transaction
    from coopnode.node.storage.post_commit import PostCommit
    from coopnode.node.storage.trie.collections import CollectionChanges
    from coopnode.protocol.catalog.head import SignedHead, StreamId


T = TypeVar("T")
IncomingItem = tuple[ItemKind, bytes]
PushedDeltas = Mapping[bytes, DeflatedDelta]
"""Unverified changes by the encoded head with which they arrived."""


class StreamSyncResult(Struct, frozen=True):
    """The changes that a finished sync, or a narrower replica scope, made to our copy of a catalog."""

    stream: StreamId
    changed: dict[str, CollectionChanges]
    change_seq: int


class PeerHost(NodeHost, Protocol):
    """A running node as a peer of other members' nodes."""

    channel_listener: ChannelListener
    peer_client: PeerClient

    def get_connections(self) -> Mapping[bytes, PeerConnection]:
        """Return the open connections by member ID."""

    async def start_coop_services(self) -> None:
        """Start the services that require a co-op."""

    # Gossip

    async def ingest_items(
        self,
        items: Sequence[IncomingItem],
        source: PeerConnection | None,
        *,
        pushed: bool = False,
        deltas: PushedDeltas | None = None,
    ) -> list[IngestResult]:
        """Validate and store gossip items, batched with concurrent arrivals, and relay the new ones."""

    async def run_post_commit(
        self, post_commit: PostCommit, source: PeerConnection | None, *, pushed: bool = False
    ) -> None:
        """Run the follow-up work of a committed transaction."""

    async def write_replica(self, function: Callable[[Transaction], T]) -> T:
        """Change other members' catalogs in a transaction that a power failure may undo."""

    async def make_durable(self) -> None:
        """Return once everything committed so far would survive a power failure."""

    def relay_items(self, post_commit: PostCommit, source: PeerConnection | None, *, pushed: bool) -> None:
        """Broadcast gossip items and schedule a sync for new catalog versions."""

    def skip_item(self, item_id: bytes) -> None:
        """Mark a gossip item as received without relaying it, so that it is not requested from peers again."""

    async def import_blocks(self, blocks: Sequence[bytes], identity_statements: Sequence[bytes]) -> None:
        """Import finalized blocks. Raises ProtocolError for an invalid block."""

    async def record_peer_synced(self, member_id: bytes, generation: int, *, has_blocks: bool) -> None:
        """Record that a peer has sent all its gossip, unless catching up has started over since `generation`."""

    async def halt_publishing(self, reason: str, instance: bytes | None, key: bytes) -> None:
        """Stop publishing because another running node uses this member's keys."""

    # Catalog sync

    @property
    def scope(self) -> ReplicaScope:
        """Which parts of other members' catalogs this node replicates."""

    async def ingest_head(self, data: bytes, connection: PeerConnection) -> SignedHead | None:
        """Validate and store a signed catalog version that a peer sent during sync; return it if it is valid."""

    def can_fetch(self, head: SignedHead) -> bool:
        """Return whether the publishing quota of a catalog's author allows fetching this version now."""

    def rank_sync_peers(self, author: bytes, providers: list[PeerConnection]) -> list[PeerConnection]:
        """Return the open connections in the order in which to request a catalog from them."""

    async def on_stream_synced(self, result: StreamSyncResult) -> None:
        """Update read models, such as the search index, after a synced catalog was committed."""
