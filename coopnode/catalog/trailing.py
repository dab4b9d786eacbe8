"""Finds out from the store alone what has changed in the catalogues: for who is not told by the node that writes.

Never writes, and never misses a change: each has a number, and a look begins behind the last one that was seen. The
thing to understand: what a member has changed since is in the operations that are kept for peers that lag a little
behind. Where they do not reach back far enough, as after a large import, it is in the chunks that are others now.
"""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.gossip import bridge
from coopnode.store import Tables
from coopnode.store.catalogue import Held
from coopnode.store.tries import Changed
from protocol import chunks
from protocol import head as heads
from protocol.encoding import decode
from protocol.head import Stream, Version
from protocol.limits import MAX_OPS_BYTES, STREAM_PUBLIC
from protocol.records import LISTING, PROFILE, STOCK

News = tuple[Stream, Mapping[str, Changed], int]
"""Whose catalogue, what has changed in its collections, and the number of the change."""
Outlines = dict[tuple[Stream, str], dict[str, tuple[int, int]]]
MOST_RECENT = 100_000
"""So many single changes are named at most; with more of them the whole catalogue is taken as new."""


class Trail:
    """How far somebody has followed."""

    def __init__(self) -> None:
        self._seq = 0
        self._versions: dict[Stream, Version | None] = {}
        self._outlines: Outlines = {}
        """The chunks when they were looked at the last time: what has changed since is among what they say now."""

    def begin(self, tables: Tables) -> None:
        """Take what is there now as seen."""
        self._seq = tables.catalogue.last_change()
        for stream, head, *_ in tables.catalogue.sums():
            if stream.number == STREAM_PUBLIC:
                self._versions[stream] = heads.read(head).version
                _compared(tables, stream, self._outlines, self._outlines)

    def news(self, tables: Tables) -> list[News]:
        """Return what has changed since the last look. A look that fails has seen nothing."""
        found: list[News] = []
        versions: dict[Stream, Version | None] = {}
        outlines: Outlines = {}
        for stream, seq in tables.catalogue.changed_since(self._seq):
            changed, versions[stream] = self._changed(tables, stream, outlines)
            found.append((stream, changed, seq))
        if found:
            self._seq = found[-1][2]
            self._versions |= versions
            self._outlines |= outlines
        return found

    def _changed(
        self, tables: Tables, stream: Stream, outlines: Outlines
    ) -> tuple[Mapping[str, Changed], Version | None]:
        """Return what has changed in a catalogue, and which version of it is here now."""
        if stream.number != STREAM_PUBLIC:
            return {}, None
        before, held = self._versions.get(stream), tables.catalogue.held(stream)
        if held is None or held.head is None:
            return _everything(), None
        now = heads.read(held.head).version
        if before == now:
            return {}, now
        changed = None if before is None else changes_since(tables, held, before)
        return _compared(tables, stream, self._outlines, outlines) if changed is None else changed, now


def changes_since(tables: Tables, held: Held, before: Version) -> dict[str, Changed] | None:
    """Return what has changed in a catalogue since an earlier version; None where its operations do not tell."""
    assert held.head is not None
    now = heads.read(held.head).version
    kept = tables.catalogue.ops_from(held, now.epoch, before.rev) if before.epoch == now.epoch else []
    if not kept or kept[-1][0] != now.rev:
        return None
    changed: dict[str, Changed] = {}
    for _, packed in kept:
        for name, ops in chunks.read_ops(bridge.inflated(decode(packed, 2 * MAX_OPS_BYTES))).items():
            put = {key: value for key, value in ops.items() if value is not None}
            removed = [key for key, value in ops.items() if value is None]
            changed.setdefault(name, Changed()).add(Changed(put=put, removed=removed))
    return changed


def _compared(tables: Tables, stream: Stream, before: Outlines, now: Outlines) -> Mapping[str, Changed]:
    """Return by which chunks a catalogue differs from what it was *before*; notes what they are *now*."""
    changed, held = _everything(), tables.catalogue.held(stream)
    if held is None:
        return changed
    for name in (LISTING, STOCK):
        old = before.get((stream, name))
        new = now[stream, name] = tables.catalogue.outline(held, name)
        if old is None or sum(recent for _, recent in new.values()) > MOST_RECENT:
            continue
        rewritten = [prefix for prefix, (number, _) in new.items() if old.get(prefix, (0, 0))[0] != number]
        if (rewritten and name == STOCK) or (not rewritten and old.keys() != new.keys()):
            continue  # stock is read quickly, and chunks that leave no other behind are rare
        recent = list(tables.catalogue.recent(held, name))
        changed[name] = Changed(
            put={key: value for key, value in recent if value is not None},
            removed=[key for key, value in recent if value is None],
            rewritten=rewritten,
        )
    return changed


def _everything() -> dict[str, Changed]:
    return {name: Changed(gone=True) for name in (LISTING, STOCK, PROFILE)}
