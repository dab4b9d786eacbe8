"""Merkle proofs for catalog records, for clients that do not trust this node.

Reads from one database snapshot. The Merkle trie is stored in small subtrees (chunks), and most hashes of a proof are
computed from a single chunk.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial

from coopnode.node.catalog.visibility import CatalogVisibility
from coopnode.node.p2p import remote_catalogs
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.protocol.catalog import head, proof, records, trie
from coopnode.protocol.catalog.head import SignedHead, StreamId
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.catalog.trie import SubtreeSummary
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import CHUNK_ENTRIES, KIB, MAX_PROVED_BYTES, MAX_PROVED_ROWS, STREAM_PUBLIC

_HEADROOM_BYTES = 64 * KIB
"""Space reserved for the last listing of a response; enough for its listing and stock records with proofs."""


class RecordProver:
    """Builds records with proofs from one database snapshot, for what *visibility* shows.

    Listings that are not stored here are fetched from other nodes, unless *is_local_only* is set.
    """

    def __init__(self, tx: Transaction, visibility: CatalogVisibility, *, is_local_only: bool = False) -> None:
        self._is_local_only = is_local_only
        self._tx = tx
        self._visibility = visibility
        self._streams: dict[bytes, tuple[StreamState, SignedHead] | None] = {}
        self._entries: dict[tuple[int, str, str], bytes] = {}
        self._summaries: dict[tuple[int, str, str], SubtreeSummary] = {}

    def prove_listing(self, member_id: bytes, sku: str) -> list[ProvedRecord] | None:
        """Return inclusion or exclusion proofs for a listing and its stock at the default location.

        Returns None if the member's listings and stock are not available, or this node does not show the listing.
        """
        state = self._get_stream_state(member_id)
        if state is None:
            return None
        stream_state, head = state
        try:
            record_keys = ((LISTING, records.make_listing_key(sku)), (STOCK, records.make_stock_key(sku)))
        except ProtocolError:
            return None
        if not stream_state.remote_summaries.keys().isdisjoint((LISTING, STOCK)):
            if self._is_local_only or not self._visibility.shows_listing(member_id, sku, None):
                return None
            remote = remote_catalogs.read_listing(self._tx, member_id, sku)
            if remote is None or not self._visibility.shows_encoded(member_id, sku, remote.listing.value):
                return None
            return [remote.listing, remote.stock]
        if not self._visibility.shows_stored(self._tx, member_id, sku):
            return None
        return [self._prove_record(stream_state, head, collection, key) for collection, key in record_keys]

    def prove_profile(self, member_id: bytes) -> ProvedRecord | None:
        """Return a member's profile with its proof, or None if it is not replicated or not shown here."""
        state = self._get_stream_state(member_id)
        if state is None or PROFILE in state[0].remote_summaries or not self._visibility.shows_member(member_id):
            return None
        return self._prove_record(*state, PROFILE, PROFILE_KEY)

    def prove_listings(
        self, listing_keys: Iterable[tuple[bytes, str]], *, include_absent: bool = False
    ) -> list[ProvedRecord]:
        """Return the catalog records and Merkle proofs of as many listings as fit in one response.

        Listings that do not exist are skipped, unless *include_absent* is set.
        """
        rows: list[ProvedRecord] = []
        size = 0
        for member_id, sku in listing_keys:
            listing_rows = self.prove_listing(member_id, sku)
            if listing_rows is None or (listing_rows[0].value is None and not include_absent):
                continue
            if size > MAX_PROVED_BYTES - _HEADROOM_BYTES or len(rows) + len(listing_rows) > MAX_PROVED_ROWS:
                break
            rows.extend(listing_rows)
            size += sum(len(row.key) + len(row.value or b"") + len(row.proof) + 128 for row in listing_rows)
            size += len(listing_rows[0].head.signed.to_bytes())
        return rows

    def _prove_record(self, stream_state: StreamState, head: SignedHead, collection: str, key: bytes) -> ProvedRecord:
        value = self._tx.catalogs.get(stream_state.stream, collection, key)
        get_entries = partial(self._get_entries, stream_state, collection)
        get_summary = partial(self._get_summary, stream_state, collection)
        record_proof = proof.build_record_proof(stream_state.all_summaries, collection, key, get_entries, get_summary)
        return ProvedRecord(head, collection, key, value, record_proof)

    def _get_stream_state(self, member_id: bytes) -> tuple[StreamState, SignedHead] | None:
        if member_id not in self._streams:
            stream_state = self._tx.catalogs.get_stream(StreamId(member_id, STREAM_PUBLIC))
            self._streams[member_id] = None
            if stream_state is not None and stream_state.head is not None:
                self._streams[member_id] = stream_state, head.decode_head(stream_state.head)
        return self._streams[member_id]

    def _get_entries(self, stream_state: StreamState, collection: str, prefix: str) -> bytes:
        """Return a catalog's Merkle trie entries under the hash *prefix*, from a cached subtree if possible."""
        for length in range(len(prefix) + 1):
            ancestor_entries = self._entries.get((stream_state.stream_id, collection, prefix[:length]))
            if ancestor_entries is not None:
                return trie.filter_by_prefix(ancestor_entries, prefix)
        entries = self._tx.catalogs.get_entries(stream_state, collection, prefix)
        if trie.count_entries(entries) <= CHUNK_ENTRIES:
            self._entries[stream_state.stream_id, collection, prefix] = entries
        return entries

    def _get_summary(self, stream_state: StreamState, collection: str, prefix: str) -> SubtreeSummary:
        cache_key = (stream_state.stream_id, collection, prefix)
        summary = self._summaries.get(cache_key)
        if summary is None:
            parent = self._summaries.get((stream_state.stream_id, collection, prefix[:-1])) if prefix else None
            if parent is not None and parent.count <= CHUNK_ENTRIES:
                self._get_entries(stream_state, collection, prefix[:-1])
                summary = trie.summarize_entries(self._get_entries(stream_state, collection, prefix), len(prefix))
            else:
                summary = self._tx.catalogs.get_summary(stream_state, collection, prefix)
            self._summaries[cache_key] = summary
        return summary
