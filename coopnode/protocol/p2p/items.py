"""Gossip items: the signed objects that nodes broadcast.

An item is a head (a catalog's version and root hash), a statement (such as a ballot) or an identity statement (a key
change). Its slot is a key for its subject; only the latest item per slot is kept.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.crypto import signing
from coopnode.protocol.limits import MAX_PUSHED_DELTA_BYTES

DeflatedDelta = list[list[Any]]
"""The changes of one catalog version as they are sent: [[collection, deflated body], ...]."""


class ItemKind(Enum):
    """Type of a gossip item."""

    HEAD = "heads"
    STATEMENT = "statements"
    IDENTITY = "identities"


@dataclass(frozen=True, slots=True)
class GossipItem:
    """A signed object to broadcast. A newer one with the same `slot` (a key for its subject) replaces it."""

    kind: ItemKind
    slot: bytes
    data: bytes
    author: bytes
    """ID of the member who signed it."""
    delta: DeflatedDelta | None = field(default=None, compare=False)
    """For a head, its verified changes if they travel with it. See `can_push_delta`."""
    item_id: bytes = field(init=False, compare=False)
    """SHA-256 of the body."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "item_id", signing.parse_signed_object(self.data, len(self.data)).object_id)


def can_push_delta(head: SignedHead, delta: DeflatedDelta) -> bool:
    """Return whether a head has a delta that is small enough to travel with it. See protocol/spec/gossip.md §3.4."""
    sent_bytes = sum(len(name) + len(body) for name, body in delta)
    return head.since_rev > 0 and max(head.delta_bytes, sent_bytes) <= MAX_PUSHED_DELTA_BYTES
