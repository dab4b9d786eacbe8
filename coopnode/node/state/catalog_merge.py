"""Merge another branch of this member's catalog: one that a rollback lost, or that of a second copy of the node.

The merge is three-way. A record that was edited here since the fork stays; any other takes the branch's value. Stock
that was only sold here takes the branch's quantity less those sales. The result is queued like any edit, so merging
needs no key and never replaces the local catalog. See protocol/spec/catalog.md, section 3.4.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

import msgspec

from coopnode.node.state import catalog_history, fork_report
from coopnode.node.state.catalog_history import PARENT_BYTES, CatalogChanges, StockMovement
from coopnode.node.storage import Transaction
from coopnode.node.storage.trie.chunk_rows import hash_key
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.discounts import DISCOUNT, DISCOUNT_CODE
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.records import LISTING, POLICY, STOCK
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY, SubtreeSummary
from coopnode.protocol.p2p.catalog_sync import SubtreeReplacement, TrieSync
from coopnode.protocol.p2p.messages import TrieRequest, TrieResponse

BranchRecords = dict[tuple[str, bytes], bytes | None]
"""A branch's values by collection and key, where they differ from ours. None if it lacks the record."""

_OFFER_COLLECTIONS = (
    LISTING,
    POLICY,
    DISCOUNT,
    DISCOUNT_CODE,
    records.PROFILE,
    records.LEGAL,
    records.LOCAL_TAX,
    records.CATEGORY,
    records.STOREFRONT,
    records.SECTION,
)
"""What a thief would change. Stock, accounts and closings record what has happened, and orders depend on them."""
_MAX_REPORTED_RECORDS = 100
_DISTRUSTED_UNTIL_KEY = "offers_distrusted_until_ms"
_STOCK_MERGED_UNTIL_KEY = "stock_merged_until_ms"
_MERGED_STOCK_KEY = "merged_stock_heads"
"""Key in `meta`: the latest heads whose stock was merged, oldest first."""
_MAX_MERGED_HEADS = 100


class _MergedHead(msgspec.Struct, frozen=True, array_like=True):
    """Another branch's head whose stock was merged."""

    head_id: bytes
    instance: bytes
    version: StreamVersion
    position: int
    """That of our own last head before the merge."""


class BranchDownload:
    """Collects the records in which a branch differs from our catalog, verified against its signed head.

    Send the requests of `walk` to a node that has the branch, and pass each response to `receive` until it is done.
    Our catalog may change meanwhile, because such a change wins the merge anyway.
    """

    def __init__(self, tx: Transaction, head: SignedHead) -> None:
        self._tx = tx
        state = tx.catalogs.get_stream(head.stream)
        self.walk = TrieSync(head, {} if state is None else state.local_summaries, self._get_summary)
        self.records: BranchRecords = {}

    def receive(self, tx: Transaction, request: TrieRequest, response: TrieResponse) -> None:
        """Verify a response and compare it with our records. Raises ProtocolError."""
        self._tx = tx
        for subtree in self.walk.receive(request, response):
            ours = self._load_subtree(subtree)
            theirs = _unpack_subtree(subtree)
            for key in ours.keys() | theirs.keys():
                if ours.get(key) != theirs.get(key):
                    self.records[subtree.collection, key] = theirs.get(key)

    def _get_summary(self, collection: str, prefix: str) -> SubtreeSummary:
        state = self._tx.catalogs.get_stream(self.walk.head.stream)
        return EMPTY_SUMMARY if state is None else self._tx.catalogs.get_summary(state, collection, prefix)

    def _load_subtree(self, subtree: SubtreeReplacement) -> dict[bytes, bytes]:
        catalogs = self._tx.catalogs
        stream = self.walk.head.stream
        return {
            key: value
            for prefix in catalogs.list_chunk_prefixes(stream, subtree.collection, subtree.prefix, subtree.prefix + "g")
            for key, value in catalogs.get_records_by_prefix(stream, subtree.collection, prefix)
            if hash_key(key).hex().startswith(subtree.prefix)
        }


def _unpack_subtree(subtree: SubtreeReplacement) -> dict[bytes, bytes]:
    return {} if subtree.chunk is None else dict(zip(subtree.chunk.keys, subtree.chunk.values, strict=True))


def distrust_offers(tx: Transaction, now_ms: int) -> None:
    """Keep products, prices and terms as this database has them, after a restore to a time before a theft."""
    tx.meta.set_int(_DISTRUSTED_UNTIL_KEY, now_ms)


def merge_branch(tx: Transaction, head: SignedHead, branch: BranchRecords, now_ms: int, *, key_epoch: int) -> None:
    """Queue the edits that merge a branch, and report the stock that both sides have sold.

    *key_epoch* is the first epoch of our signing key. The holder of an earlier key can give a head any date.
    """
    local, doubtful = catalog_history.load_changes_since_fork(tx, head)
    local.add(catalog_history.load_salvaged_changes(tx, head))
    derived = catalog_history.load_derived_edits(tx)
    for collection, edits in tx.pending_edits.iter_batches():
        local.add(derived.classify(collection, edits))
    distrusted_until_ms = tx.meta.get_int(_DISTRUSTED_UNTIL_KEY)
    is_distrusted = head.version.rev // 1_000 <= distrusted_until_ms or (
        distrusted_until_ms > 0 and head.version.epoch < key_epoch
    )
    # An earlier merge or a sale may be unpublished. There, the branch can differ even if it equals what is published.
    unpublished = {
        (collection, key): tx.catalogs.get(head.stream, collection, key)
        for collection, digests in derived.digests.items()
        if records.get_stream_number(collection) == head.stream.number
        for key in digests
    }
    merged = {
        (collection, key): value
        for (collection, key), value in (unpublished | branch).items()
        if not (is_distrusted and _is_offer(collection, key))
        and not _is_edited(tx, head.stream, local, collection, key)
    }
    _report_doubtful(tx, merged, doubtful)
    missing = (movement for movement in local.movements if not movement.is_included_in(head))
    for key, movements in _group_by_key(missing).items():
        if (value := merged.get((STOCK, key))) is not None:
            merged[STOCK, key] = _apply_movements(tx, key, value, movements, now_ms)
    _keep_stock_limits(tx, head.stream, merged, now_ms)
    catalog_history.queue_derived_edits(tx, [(collection, key, value) for (collection, key), value in merged.items()])
    catalog_history.accept_until(tx, head.stream.number, head.version)
    if _has_stock(head):
        record_stock_merged(tx, head.version.rev // 1_000)
        merged_head = _MergedHead(head.head_id, head.instance, head.version, tx.own_heads.get_last_position())
        heads = [*_load_merged_heads(tx), merged_head]
        tx.meta.set(_MERGED_STOCK_KEY, msgspec.msgpack.encode(heads[-_MAX_MERGED_HEADS:]))


def record_stock_merged(tx: Transaction, until_ms: int) -> None:
    """Record that the stock reflects the sales up to this time, even those whose orders this database lacks."""
    tx.meta.set_int(_STOCK_MERGED_UNTIL_KEY, max(get_stock_merged_until_ms(tx), until_ms))


def get_stock_merged_until_ms(tx: Transaction) -> int:
    """Return the time up to which the stock reflects the sales of other branches, or 0 if none was merged."""
    return tx.meta.get_int(_STOCK_MERGED_UNTIL_KEY)


def _load_merged_heads(tx: Transaction) -> list[_MergedHead]:
    encoded = tx.meta.get(_MERGED_STOCK_KEY)
    return [] if encoded is None else msgspec.msgpack.decode(encoded, type=list[_MergedHead])


def _has_stock(head: SignedHead) -> bool:
    return head.stream.number == records.get_stream_number(STOCK)


def may_undo_sales(tx: Transaction, source: Transaction, head: SignedHead) -> bool:
    """Return whether merging the *head* of the database *source* may lose sales that our stock reflects."""
    if not _has_stock(head):
        return False
    # The fork is a guess if that copy has restarted since. Unlike a peer's head, its database can refute the guess.
    fork_id = tx.own_heads.get_id_until(head.stream.number, catalog_history.find_fork(tx, head))
    return (fork_id is not None and not _includes(source, fork_id)) or _has_merged_third_copy(tx, source, head)


def _includes(tx: Transaction, head_id: bytes) -> bool:
    """Return whether a database has signed or merged this very head of the stock's stream."""
    return tx.own_heads.contains(head_id) or any(merged.head_id == head_id for merged in _load_merged_heads(tx))


def _has_merged_third_copy(tx: Transaction, source: Transaction, head: SignedHead) -> bool:
    """Return whether we have merged the stock of a copy that neither precedes nor continues *source* and its *head*.

    A merge has only two sides, so it keeps the sales of just one of the other copies.
    """
    position = source.own_heads.find_by_prefix(head.head_id)

    def is_related(merged: _MergedHead) -> bool:
        # An earlier instance of *source* proves nothing: another copy may have gone on with it after a backup.
        continues = 0 < position <= source.own_heads.find_by_prefix(merged.instance[-PARENT_BYTES:])
        return merged.instance == head.instance or continues or _includes(source, merged.head_id)

    return not all(map(is_related, _load_merged_heads(tx)))


def may_undo_earlier_merge(tx: Transaction, head: SignedHead) -> bool:
    """Return whether a peer's *head*, whose history is unknown, may lack the stock that was merged last."""
    heads = _load_merged_heads(tx)
    if not heads or not _has_stock(head):
        return False
    last = heads[-1]
    if not catalog_history.has_version(tx, head.stream.number, last.version):
        return False  # A repair has dropped the history, and fetches our own catalog again.
    continues = head.instance == last.instance or last.head_id.startswith(head.instance[-PARENT_BYTES:])
    return not continues and catalog_history.find_fork(tx, head) <= last.position


def may_lack_sales(tx: Transaction, source: Transaction, head: SignedHead, *, has_added_orders: bool) -> bool:
    """Return whether a known head's stock was neither signed nor merged here. Release 0.3 kept no record of either."""
    if not _has_stock(head) or _includes(tx, head.head_id):
        return False
    is_later = head.version.rev // 1_000 > get_stock_merged_until_ms(tx)
    return (has_added_orders and is_later) or _has_merged_third_copy(tx, source, head)


def report_stock(tx: Transaction, branch: BranchRecords) -> None:
    """Ask the operator to check the stock that differs in a branch which cannot be merged, or is unpublished here."""
    keys = {key for collection, key in branch if collection == STOCK}
    keys.update(catalog_history.load_derived_edits(tx).digests.get(STOCK, ()))
    report_names(tx, {records.split_stock_key(key)[0] for key in keys})


def _report_doubtful(tx: Transaction, merged: BranchRecords, doubtful: CatalogChanges) -> None:
    """Report the changes that the branch may have undone without knowing them. It deletes none of them."""
    changed = {(collection, key) for collection, keys in doubtful.edited.items() for key in keys}
    changed |= {(STOCK, movement.key) for movement in doubtful.movements}
    changed |= {(collection, key) for collection, key in merged if collection in doubtful.imported}
    names = set()
    for collection, key in changed & merged.keys():
        if collection == STOCK or collection in _OFFER_COLLECTIONS:
            names.add(records.split_stock_key(key)[0] if collection == STOCK else key.decode(errors="replace"))
        if collection != STOCK and merged[collection, key] is None:
            del merged[collection, key]
    report_names(tx, names)


def report_names(tx: Transaction, names: set[str]) -> None:
    """Ask the operator to check these SKUs or other catalog keys."""
    if names:
        with fork_report.edit_report(tx) as report:
            report.doubtful_records = sorted({*report.doubtful_records, *names})[:_MAX_REPORTED_RECORDS]


def _is_offer(collection: str, key: bytes) -> bool:
    return collection in _OFFER_COLLECTIONS and (collection, key) != (POLICY, records.CLOSINGS_KEY)


def _is_edited(tx: Transaction, stream: StreamId, local: CatalogChanges, collection: str, key: bytes) -> bool:
    if key in local.edited.get(collection, ()):
        return True
    return collection in local.imported and tx.catalogs.get(stream, collection, key) is not None


def _group_by_key(movements: Iterable[StockMovement]) -> dict[bytes, list[StockMovement]]:
    grouped = defaultdict(list)
    for movement in movements:
        grouped[movement.key].append(movement)
    return grouped


def _apply_movements(
    tx: Transaction, key: bytes, value: bytes, movements: Sequence[StockMovement], now_ms: int
) -> bytes:
    """Return a branch's stock record after our sales."""
    stock = records.decode_record(STOCK, key, value)
    if "quantity_milli" not in stock:
        return value
    quantity_milli = stock["quantity_milli"] + sum(movement.change_milli for movement in movements)
    if quantity_milli < 0:
        orders = [movement.order_id.hex() for movement in movements if movement.order_id]
        fork_report.record_oversold(tx, records.split_stock_key(key)[0], -quantity_milli, orders)
    return records.encode_record(
        STOCK, key, {**stock, "quantity_milli": max(0, quantity_milli), "updated_at_ms": now_ms}
    )


def _keep_stock_limits(tx: Transaction, stream: StreamId, merged: BranchRecords, now_ms: int) -> None:
    """Mark a product as sold out if the branch deleted it and we keep it. Without a stock record, it has no limit."""
    for (collection, key), value in list(merged.items()):
        if collection != STOCK or value is not None:
            continue
        listing_key = records.make_listing_key(records.split_stock_key(key)[0])
        is_pending, listing = tx.pending_edits.get(LISTING, listing_key)
        if not is_pending:
            listing = tx.catalogs.get(stream, LISTING, listing_key)
        if merged.get((LISTING, listing_key), listing) or tx.inventory.get_unpublished(listing_key):
            merged[STOCK, key] = records.encode_record(STOCK, key, {"quantity_milli": 0, "updated_at_ms": now_ms})
