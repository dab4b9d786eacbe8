"""Replica modes: a node stores all, some or none of the other members' catalog records.

Every node stores each catalog's signed root hash. A partial replica stores some record types in full and only the
hashes of the others, so it can still verify the root hash and serve Merkle proofs. See protocol/spec/gossip.md.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import StrEnum
from typing import Any

from coopnode.protocol.catalog.trie import SubtreeSummary


class ReplicaMode(StrEnum):
    """How much of other members' catalogs a node stores."""

    FULL = "full"
    SCOPED = "scoped"
    LIGHT = "light"


CollectionFilter = Callable[[str, SubtreeSummary], bool]
"""Decides from a collection's name and signed summary whether to replicate it."""


def accept_all_collections(_collection: str, _summary: SubtreeSummary) -> bool:
    """A replication filter that accepts every collection (record type) of a catalog."""
    return True


def parse_replica_mode(value: Any) -> ReplicaMode:
    """Parse how much catalog data a peer says it stores. None means `FULL`; an unknown value means `LIGHT`."""
    if value is None:
        return ReplicaMode.FULL
    return ReplicaMode(value) if value in set(ReplicaMode) else ReplicaMode.LIGHT


def get_skipped_collections(
    state: Mapping[str, SubtreeSummary], collection_filter: CollectionFilter
) -> dict[str, SubtreeSummary]:
    """Return the collections (record types) of a catalog that this node does not replicate."""
    return {name: summary for name, summary in state.items() if not collection_filter(name, summary)}
