"""Work to do after a transaction commits: broadcast, sync, message delivery and indexing.

A running node does it right after the commit; otherwise it happens at the next start.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from msgspec import Struct

from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.p2p.items import DeflatedDelta, GossipItem


class PublishedHead(Struct, frozen=True):
    """A newly signed catalog version (head) and its changes."""

    head: SignedHead
    changed: Mapping[str, CollectionChanges]
    change_seq: int
    delta: DeflatedDelta | None = None
    """The changes as they are sent, if they travel with the head."""


class PostCommit(Struct):
    """The follow-up work that a transaction collects in `Transaction.post_commit`."""

    items: list[GossipItem] = msgspec.field(default_factory=list)
    """Newly accepted gossip items from other members."""
    own_items: list[GossipItem] = msgspec.field(default_factory=list)
    """Our own gossip items. They go to all peers, including the one whose message triggered them."""
    heads: list[SignedHead] = msgspec.field(default_factory=list)
    """New signed catalog versions whose records may need syncing, including those of another branch of our own."""
    published: list[PublishedHead] = msgspec.field(default_factory=list)
    roster_changed: bool = False
    chain_replaced: bool = False
    """Whether the node now follows another branch of the chain, so that it must sync with every peer again."""
    has_outgoing_messages: bool = False
    """Whether direct messages are waiting for delivery."""
    needs_backup: bool = False
    """Whether an order, invoice or idempotency key is new, so that nobody should hear of it before it is backed up."""
    recovery_requests: list[tuple[bytes, int]] = msgspec.field(default_factory=list)
    """(member ID, since_ms) for restored members that request their messages again."""

    def merge(self, other: PostCommit) -> None:
        """Add the work in *other* to this one."""
        self.items.extend(other.items)
        self.own_items.extend(other.own_items)
        self.heads.extend(other.heads)
        self.published.extend(other.published)
        self.roster_changed = self.roster_changed or other.roster_changed
        self.chain_replaced = self.chain_replaced or other.chain_replaced
        self.has_outgoing_messages = self.has_outgoing_messages or other.has_outgoing_messages
        self.needs_backup = self.needs_backup or other.needs_backup
        self.recovery_requests.extend(other.recovery_requests)
