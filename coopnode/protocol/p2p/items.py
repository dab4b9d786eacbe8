"""Gossip items: the signed objects that nodes broadcast.

An item is a head (a catalog's version and root hash), a statement (such as a ballot) or an identity statement (a key
change). Its slot is a key for its subject; only the latest item per slot is kept.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum

from coopnode.protocol.crypto import signing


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
    item_id: bytes = field(init=False, compare=False)
    """SHA-256 of the body."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "item_id", signing.parse_signed_object(self.data, len(self.data)).object_id)
