"""Reports the records that indexing skips, and corrects their sellers' listing counts.

A catalog's signed count includes invalid listings, because the Merkle trie commits to raw bytes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import msgspec

from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.state.isolation import MAX_SET_ASIDE_PER_MEMBER, set_aside
from coopnode.node.state.jobs import JobKind
from coopnode.node.storage import Database, StorageUnavailableError, Transaction
from coopnode.node.storage.database import is_storage_failure
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC

RECORD_JOB = JobKind(
    "record",
    Message("Index a catalog record"),
    lambda node, job: node.indexer.retry_record(job.member_id, job.origin, job.payload),
)
"""The job's origin is the record's collection, and its payload is the record's key."""
JOB_KINDS = (RECORD_JOB,)
_COUNTS_KEY = "valid_listing_counts"


def load_valid_counts(tx: Transaction) -> dict[bytes, int]:
    """Return the number of valid listings by member ID, only for the members that also have invalid ones."""
    data = tx.meta.get(_COUNTS_KEY)
    return {} if data is None else msgspec.msgpack.decode(data, type=dict[bytes, int])


class SkippedRecords:
    """Collects a few failures per member and collection until they are saved. Not thread-safe."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._errors: defaultdict[tuple[bytes, str], dict[bytes, Exception]] = defaultdict(dict)

    def add(self, member_id: bytes, collection: str, key: bytes, error: Exception) -> None:
        """Note that a record is skipped. Raises *error* if the database is at fault."""
        if is_storage_failure(error):
            raise error
        if len(errors := self._errors[member_id, collection]) < MAX_SET_ASIDE_PER_MEMBER:
            # A traceback would keep the whole batch of records alive.
            errors[key] = ProtocolError(error.reason, error.detail) if isinstance(error, ProtocolError) else error

    @contextmanager
    def skip_on_error(self, member_id: bytes, collection: str, key: bytes) -> Iterator[None]:
        """Suppress an exception in the block, and note it as that of this record."""
        try:
            yield
        except Exception as error:
            self.add(member_id, collection, key, error)

    def save(self) -> None:
        """Set the noted records aside as failed jobs. While the disk is full, they stay noted."""
        if self._errors:
            with suppress(StorageUnavailableError):
                self._database.write(self._set_aside)
                self._errors.clear()

    def update_counts(self, count_indexed: Callable[[bytes], int], checkpoint: int) -> None:
        """Recount the sellers that have invalid listings, given an index that is complete up to change *checkpoint*."""

        def update(tx: Transaction) -> None:
            stored = load_valid_counts(tx)
            counts = {}
            for member_id in stored:
                state = tx.catalogs.get_stream(StreamId(member_id, STREAM_PUBLIC))
                summaries = {} if state is None else state.local_summaries
                counts[member_id] = count_indexed(member_id)
                is_repaired = counts[member_id] == summaries.get(LISTING, EMPTY_SUMMARY).count
                if is_repaired and checkpoint == tx.catalogs.get_last_change_seq():
                    del counts[member_id]
                    tx.jobs.delete(kind=RECORD_JOB.name, member_id=member_id, origin=LISTING)
            if counts != stored:
                tx.meta.set(_COUNTS_KEY, msgspec.msgpack.encode(counts))

        if self._database.read(load_valid_counts):
            with suppress(StorageUnavailableError):
                self._database.write_unsynced(update)

    def _set_aside(self, tx: Transaction) -> None:
        now_ms = Environment().now_ms()
        for (member_id, collection), errors in self._errors.items():
            if collection == LISTING:
                tx.meta.set(_COUNTS_KEY, msgspec.msgpack.encode({member_id: 0} | load_valid_counts(tx)))
            for key, error in errors.items():
                name = f"{member_id.hex()[:16]} {collection} {key.decode(errors='replace')!r}"
                set_aside(tx, RECORD_JOB.name, name, error, now_ms, member_id=member_id, origin=collection, payload=key)
