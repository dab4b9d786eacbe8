"""Which versions (heads) of its own catalog this database descends from, and what it changed in each.

A head with our signature that is not in this history belongs to another *branch*: one that was lost in a rollback, or
that of a second copy of the node. Revisions are clock readings, so such a head can be older or newer than ours. The
history is the local half of the three-way merge in `catalog_merge.py`. See protocol/spec/catalog.md, section 3.4.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import msgspec
from msgspec import Struct

from coopnode.common.environment import Environment
from coopnode.node.storage import Transaction, instance_ids
from coopnode.node.storage.tables.gossip_items import MAX_SEQ
from coopnode.node.storage.tables.pending_edits import PendingEditRow
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.records import STOCK

MAX_HEADS = 10_000
PRUNE_INTERVAL = 100
PARENT_BYTES = 4
"""How much of an instance ID names the head from which that instance went on."""
_REJECTED_HEAD_PREFIX = "rejected_own_head/"
_FLOOR_PREFIX = "own_head_floor/"
"""Keys in `meta`, by stream: the version up to which every head counts as known, though it is not in the log."""
_SALVAGED_PREFIX = "salvaged_records/"
"""Keys in `meta`, by stream: the revision that the last repair found, and the records of it that were intact."""
_MIN_EPOCH_KEY = "min_branch_epoch"
_DERIVED_KEY = "derived_edits"
_CONTACT_INSTANCE_KEY = "last_connected_instance"
"""Key in `meta`: the latest instance that has caught up with a peer."""
_CONTACT_HEAD_KEY = "last_connected_head"
"""Key in `meta`: the ID of the last head before that."""


class StockMovement(Struct, frozen=True, array_like=True):
    """A relative change of stock, which unlike a count also applies on top of another branch's quantity."""

    key: bytes
    change_milli: int
    """Negative for a sale."""
    order_id: bytes = b""
    repeats_ms: int = 0
    """When another branch made this change, if it was repeated here because that branch had not been merged."""

    def is_included_in(self, head: SignedHead) -> bool:
        """Return whether another branch's quantity already reflects this change."""
        return 0 < self.repeats_ms <= head.version.rev // 1_000


class CatalogChanges(Struct, omit_defaults=True):
    """What this database did to its catalog in one or several versions."""

    edited: dict[str, set[bytes]] = {}
    """The keys that were set or deleted, by collection."""
    imported: set[str] = set()
    """The collections that a large import changed, whose keys are not listed."""
    movements: list[StockMovement] = []

    def add(self, later: CatalogChanges) -> None:
        """Include the changes of a later version."""
        for collection, keys in later.edited.items():
            self.edited.setdefault(collection, set()).update(keys)
        self.imported |= later.imported
        self.movements += later.movements


class ChangesSinceFork(NamedTuple):
    """The published changes of this database, as compared with another branch."""

    missing: CatalogChanges
    """Those that the branch does not include."""
    doubtful: CatalogChanges
    """Those that are earlier than the branch's head but reached no peer. They precede the fork if the branch is our own
    lost future, and follow it if the branch is a copy that ran alongside."""


class DerivedEdits(Struct):
    """The pending edits that nobody chose, because they follow from a sale or a merge."""

    digests: dict[str, dict[bytes, bytes]] = {}
    """The digest of each one's value by collection and key, which reveals whether it has been edited since."""
    movements: list[StockMovement] = []

    def contains(self, collection: str, key: bytes, value: bytes | None) -> bool:
        """Return whether a pending edit is one of these."""
        digest = self.digests.get(collection, {}).get(key)
        return digest is not None and digest == _hash_value(value)

    def classify(self, collection: str, edits: Mapping[bytes, bytes | None]) -> CatalogChanges:
        """Return what some pending edits of one collection amount to."""
        edited = {key for key, value in edits.items() if not self.contains(collection, key, value)}
        movements = [movement for movement in self.movements if collection == STOCK and movement.key in edits]
        return CatalogChanges({collection: edited} if edited else {}, set(), movements)


# Heads


def create_instance(env: Environment, parent_id: bytes | None) -> bytes:
    """Return a new instance ID that tells another branch from which head this one went on."""
    parent = (parent_id or bytes(PARENT_BYTES))[:PARENT_BYTES]
    return env.random_bytes(instance_ids.ID_BYTES - PARENT_BYTES) + parent


def record_head(tx: Transaction, head: SignedHead, changes: CatalogChanges) -> None:
    """Add a head that this node has just signed."""
    encoded = msgspec.msgpack.encode(changes, order="deterministic")
    position = tx.own_heads.add(head.stream.number, *head.version, head.head_id, head.instance, encoded)
    if position % PRUNE_INTERVAL == 0:
        for number, epoch, rev in tx.own_heads.delete_until(position - MAX_HEADS):
            accept_until(tx, number, StreamVersion(epoch, rev))


def is_known(tx: Transaction, head: SignedHead) -> bool:
    """Return whether this database has signed or merged a head of its own catalog."""
    return head.version <= _get_floor(tx, head.stream.number) or tx.own_heads.contains(head.head_id)


def has_version(tx: Transaction, number: int, version: StreamVersion) -> bool:
    """Like `is_known`, for a head of which only the stream number and version are given."""
    return tx.own_heads.contains_version(number, *version) or version <= _get_floor(tx, number)


def is_wanted(tx: Transaction, head: SignedHead) -> bool:
    """Return whether to merge a head of our own catalog that a peer has shown."""
    return head.version.epoch >= tx.meta.get_int(_MIN_EPOCH_KEY) and not is_known(tx, head)


def ignore_epochs_before(tx: Transaction, epoch: int) -> None:
    """Want no further heads of earlier epochs."""
    if epoch > tx.meta.get_int(_MIN_EPOCH_KEY):
        tx.meta.set_int(_MIN_EPOCH_KEY, epoch)


def has_ignored_epochs(tx: Transaction) -> bool:
    """Return whether the heads of an earlier key are no longer merged."""
    return tx.meta.get_int(_MIN_EPOCH_KEY) > 0


def has_history(tx: Transaction) -> bool:
    """Return whether this database has ever held its member's catalog."""
    return tx.own_heads.get_last_id() is not None or bool(tx.meta.list_names(_FLOOR_PREFIX))


def accept_until(tx: Transaction, number: int, version: StreamVersion) -> None:
    """Count every head of a stream up to *version* as known."""
    if version > _get_floor(tx, number):
        tx.meta.set(f"{_FLOOR_PREFIX}{number}", msgspec.msgpack.encode(version))


def forget_stream(tx: Transaction, number: int) -> None:
    """Count every head of a stream as unknown, so that records which the database has lost are merged back."""
    tx.own_heads.delete_stream(number)
    tx.meta.set(f"{_FLOOR_PREFIX}{number}", msgspec.msgpack.encode(StreamVersion(0, 0)))


def keep_rejected_head(tx: Transaction, stream: StreamId) -> None:
    """Remember our stream's head before it is cleared, because the key that signed it has lost to another copy's."""
    if (state := tx.catalogs.get_stream(stream)) is not None and state.head is not None:
        tx.meta.set(f"{_REJECTED_HEAD_PREFIX}{stream.number}", state.head)


def reinstate_rejected_head(tx: Transaction, stream: StreamId) -> None:
    """Give a stream without a head the one that covers its records. Only for a copy that is about to be merged."""
    state = tx.catalogs.get_stream(stream)
    head = tx.meta.get(f"{_REJECTED_HEAD_PREFIX}{stream.number}")
    if state is not None and state.head is None and head is not None:
        tx.catalogs.set_head(state, head)


def record_contact(tx: Transaction, instance: bytes) -> None:
    """Note that a peer has caught up with all heads so far, and will get those that *instance* signs."""
    if tx.meta.get(_CONTACT_INSTANCE_KEY) != instance:
        tx.meta.set(_CONTACT_INSTANCE_KEY, instance)
        tx.meta.set(_CONTACT_HEAD_KEY, tx.own_heads.get_last_id())


def load_changes_since_fork(tx: Transaction, head: SignedHead) -> ChangesSinceFork:
    """Return the published changes that another branch's *head* does not include, or may not."""
    if position := _find_named_fork(tx, head):
        return ChangesSinceFork(_load_changes(tx, position), doubtful=CatalogChanges())
    position = tx.own_heads.find_before(*head.version)
    doubtful = _load_changes(tx, _find_last_shared(tx) or position, until=position)
    return ChangesSinceFork(_load_changes(tx, position), doubtful)


def find_fork(tx: Transaction, head: SignedHead) -> int:
    """Return the position of our last head that a merge takes another branch's *head* to include."""
    return _find_named_fork(tx, head) or tx.own_heads.find_before(*head.version)


def _find_named_fork(tx: Transaction, head: SignedHead) -> int:
    return (
        tx.own_heads.find_before(*head.version, head.instance)  # we are a snapshot of that very instance
        or tx.own_heads.find_by_prefix(head.instance[-PARENT_BYTES:])
    )


def _find_last_shared(tx: Transaction) -> int:
    """Return the position of the last head that was probably passed to a peer, or 0 if that is unknown."""
    position = tx.own_heads.find_before(MAX_SEQ, MAX_SEQ, tx.meta.get(_CONTACT_INSTANCE_KEY) or b"")
    head_id = tx.meta.get(_CONTACT_HEAD_KEY)
    return position if position or not head_id else tx.own_heads.find_by_prefix(head_id)


def _load_changes(tx: Transaction, after: int, until: int = MAX_SEQ) -> CatalogChanges:
    changes = CatalogChanges()
    for encoded in tx.own_heads.list_changes(after, until):
        changes.add(msgspec.msgpack.decode(encoded, type=CatalogChanges))
    return changes


def _get_floor(tx: Transaction, number: int) -> StreamVersion:
    encoded = tx.meta.get(f"{_FLOOR_PREFIX}{number}")
    return StreamVersion(0, 0) if encoded is None else msgspec.msgpack.decode(encoded, type=StreamVersion)


# Pending edits


def queue_derived_edits(
    tx: Transaction, rows: Iterable[PendingEditRow], movements: Iterable[StockMovement] = ()
) -> None:
    """Queue edits that must not override another branch: the results of *movements*, or of a merge."""
    derived = load_derived_edits(tx)
    queued = list(rows)
    for collection, key, value in queued:
        is_pending, previous = tx.pending_edits.get(collection, key)
        # A sale from a count that is still unpublished remains a count.
        if not is_pending or derived.contains(collection, key, previous):
            derived.digests.setdefault(collection, {})[key] = _hash_value(value)
    derived.movements += movements
    tx.meta.set(_DERIVED_KEY, msgspec.msgpack.encode(derived))
    tx.pending_edits.add(queued)


def queue_salvaged_records(tx: Transaction, head: SignedHead, rows: Sequence[PendingEditRow]) -> None:
    """Queue the intact records of a damaged *head*. They override earlier heads, but yield to a later one."""
    changes = CatalogChanges()
    for collection, key, _ in rows:
        changes.edited.setdefault(collection, set()).add(key)
    encoded = msgspec.msgpack.encode((head.version.rev, changes), order="deterministic")
    tx.meta.set(f"{_SALVAGED_PREFIX}{head.stream.number}", encoded)
    queue_derived_edits(tx, rows)


def load_salvaged_changes(tx: Transaction, head: SignedHead) -> CatalogChanges:
    """Return the records that a repair has kept, unless another branch's *head* is later than they are."""
    encoded = tx.meta.get(f"{_SALVAGED_PREFIX}{head.stream.number}")
    if encoded is None:
        return CatalogChanges()
    salvaged_rev, changes = msgspec.msgpack.decode(encoded, type=tuple[int, CatalogChanges])
    return changes if head.version.rev <= salvaged_rev else CatalogChanges()


def load_derived_edits(tx: Transaction) -> DerivedEdits:
    """Return what `queue_derived_edits` has queued since the last publication."""
    encoded = tx.meta.get(_DERIVED_KEY)
    return DerivedEdits() if encoded is None else msgspec.msgpack.decode(encoded, type=DerivedEdits)


def pop_derived_edits(tx: Transaction) -> DerivedEdits:
    """Like `load_derived_edits`, for the publication that empties the queue."""
    derived = load_derived_edits(tx)
    if derived.digests or derived.movements:
        tx.meta.set(_DERIVED_KEY, None)
    return derived


def _hash_value(value: bytes | None) -> bytes:
    return b"" if value is None else hashlib.sha256(value).digest()[:8]
