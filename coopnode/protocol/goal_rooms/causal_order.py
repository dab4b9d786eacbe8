"""Deterministic causal ordering of a goal room's log entries.

Entries form a hash DAG and are sorted by depth, then by ID. Each entry therefore follows its ancestors, and the order
depends on neither clocks nor arrival order. Sets of entries are bitmasks, with one bit per position in the order. See
protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping

from msgspec import Struct

from coopnode.protocol.goal_rooms.entry import RoomEntry


class CausalOrder(Struct, frozen=True):
    """The log entries of one goal room in causal order, with ancestry queries."""

    order: tuple[RoomEntry, ...]
    """Entries whose ancestors are all present."""
    missing: frozenset[bytes]
    """IDs of entries that are referenced as parents but not present."""
    tips: frozenset[bytes]
    """IDs of the entries in `order` without children: the parents of the next entry."""
    _positions: Mapping[bytes, int]
    _ancestors: tuple[int, ...]
    """For each position, a bitmask of its ancestors and itself."""
    _depths: tuple[int, ...]
    """For each position, the length of the longest path to the root."""

    def __contains__(self, entry_id: bytes) -> bool:
        return entry_id in self._positions

    def has_seen(self, later: bytes, earlier: bytes) -> bool:
        """Return whether the log entry *earlier* is the entry *later* or one of its ancestors."""
        return bool(self._ancestors[self._positions[later]] >> self._positions[earlier] & 1)

    def has_seen_any(self, later: bytes, mask: int) -> bool:
        """Return whether a bitmask of log entries contains the entry *later* or any of its ancestors."""
        return bool(self._ancestors[self._positions[later]] & mask)

    def filter_unseen(self, later: bytes, mask: int) -> int:
        """Remove the log entry *later* and its ancestors from a bitmask of entries, and return the rest."""
        return mask & ~self._ancestors[self._positions[later]]

    def compute_descendants(self, first: int) -> list[int]:
        """Return, for each log entry from position *first* on, a bitmask of that entry and its descendants."""
        descendants = [1 << position for position in range(first, len(self.order))]
        for position in range(len(self.order) - 1, first - 1, -1):
            for parent in self.order[position].parents:
                if self._positions[parent] >= first:
                    descendants[self._positions[parent] - first] |= descendants[position - first]
        return descendants

    def get_bit(self, entry_id: bytes) -> int:
        """Return the bit that represents a log entry in bitmasks of entries."""
        return 1 << self._positions[entry_id]

    def has_seen_all(self, later: bytes) -> bool:
        """Return whether every log entry sorted before the entry *later* is one of its ancestors."""
        position = self._positions[later]
        return self._ancestors[position] == (1 << position + 1) - 1

    def get_causal_past(self, entry_ids: Iterable[bytes]) -> frozenset[bytes]:
        """Return the given log entry IDs and those of all their ancestors. Unknown IDs are ignored."""
        mask = 0
        for entry_id in entry_ids:
            if entry_id in self._positions:
                mask |= self._ancestors[self._positions[entry_id]]
        return frozenset(entry.entry_id for position, entry in enumerate(self.order) if mask >> position & 1)


def build_causal_order(entries: Iterable[RoomEntry]) -> CausalOrder:
    """Sort a goal room's log entries so that each follows its ancestors."""
    return _append_entries(
        CausalOrder((), frozenset(), frozenset(), {}, (), ()), {entry.entry_id: entry for entry in entries}
    )


def extend_causal_order(previous: CausalOrder, new: Iterable[RoomEntry]) -> CausalOrder | None:
    """Append *new* log entries to a goal room's sorted log. Return None if the whole log must be sorted again."""
    new_entries = {entry.entry_id: entry for entry in new}
    if not previous.missing.isdisjoint(new_entries):
        return None
    extended = _append_entries(previous, new_entries)
    last = len(previous.order) - 1
    if len(extended.order) < len(previous.order) + len(new_entries):
        return None
    if new_entries and last >= 0 and _sort_key(extended, last) > _sort_key(extended, last + 1):
        return None
    return extended


def _sort_key(causal_order: CausalOrder, position: int) -> tuple[int, bytes]:
    return causal_order._depths[position], causal_order.order[position].entry_id


def _append_entries(previous: CausalOrder, new_entries: Mapping[bytes, RoomEntry]) -> CausalOrder:
    """Topologically sort a goal room's new log entries and append them to the existing order."""
    positions = dict(previous._positions)
    children = defaultdict[bytes, list[RoomEntry]](list)
    pending_parents: dict[bytes, int] = {}
    missing = set(previous.missing)
    depth_by_id: dict[bytes, int] = {}
    for entry in new_entries.values():
        pending_parents[entry.entry_id] = sum(parent not in positions for parent in entry.parents)
        for parent in entry.parents:
            if parent not in positions:
                children[parent].append(entry)
                if parent not in new_entries:
                    missing.add(parent)
    ready = [entry for entry in new_entries.values() if not pending_parents[entry.entry_id]]
    while ready:
        entry = ready.pop()
        depths = (
            depth_by_id[parent] if parent in depth_by_id else previous._depths[positions[parent]]
            for parent in entry.parents
        )
        depth_by_id[entry.entry_id] = 1 + max(depths, default=-1)
        for child in children[entry.entry_id]:
            pending_parents[child.entry_id] -= 1
            if not pending_parents[child.entry_id]:
                ready.append(child)
    order = sorted(
        (new_entries[entry] for entry in depth_by_id), key=lambda entry: (depth_by_id[entry.entry_id], entry.entry_id)
    )
    ancestors = list(previous._ancestors)
    for position, entry in enumerate(order, len(previous.order)):
        positions[entry.entry_id] = position
        bits = 1 << position
        for parent in entry.parents:
            bits |= ancestors[positions[parent]]
        ancestors.append(bits)
    parents = {parent for entry in order for parent in entry.parents}
    return CausalOrder(
        (*previous.order, *order),
        frozenset(missing),
        frozenset({*previous.tips, *depth_by_id} - parents),
        positions,
        tuple(ancestors),
        (*previous._depths, *(depth_by_id[entry.entry_id] for entry in order)),
    )
