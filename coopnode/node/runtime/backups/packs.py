"""Stores each image and document once, in logs that outlive the generations which refer to them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection
from contextlib import AbstractContextManager, ExitStack

from coopnode.node.runtime.backups.records import FileRecord, LogWriter
from coopnode.node.storage.tables.backup_blobs import BackupBlobTable, PackedBlob
from coopnode.protocol.backups import LogPosition

PACK_BYTES = 16_000_000
"""A pack ends at this size, because erasing one document means writing the others again."""
MAX_PACKS = 1_000
"""Beyond this, the smallest are joined. A node that is switched off at night begins one a day."""


class PackWriter(ExitStack):
    """Adds blobs to the open pack, and begins others as needed. They are durable once the `with` block ends.

    Args:
        table: The blobs that are stored already.
        position: Where the open pack goes on, if there is one.
        open_pack: Opens a pack at a position or, given None, a new one.
        dropped: The packs whose blobs count as not stored.
    """

    def __init__(
        self,
        table: BackupBlobTable,
        position: LogPosition | None,
        open_pack: Callable[[LogPosition | None], AbstractContextManager[LogWriter]],
        dropped: Collection[str] = (),
    ) -> None:
        super().__init__()
        self.position = position
        self.added: dict[bytes, PackedBlob] = {}
        """What the caller must record in the table, by hash."""
        self._table = table
        self._open_pack = open_pack
        self._dropped = dropped
        self._log: LogWriter | None = None

    def store(self, blob_hash: bytes, load: Callable[[], bytes], *, is_document: bool) -> PackedBlob:
        """Return where a blob is, after writing it unless a pack has it. Raises OSError."""
        blob = self.added.get(blob_hash) or self._table.get(blob_hash)
        if blob is not None and blob.pack not in self._dropped:
            return blob
        record = FileRecord(blob_hash.hex(), load(), is_document)
        if self._log is None:
            self._log = self.enter_context(self._open_pack(self.position))
        self._log.write_commit([record])
        self.position = self._log.position
        blob = self.added[blob_hash] = PackedBlob(blob_hash, self.position.log, self.position.offset, is_document)
        if self.position.offset >= PACK_BYTES:
            self.close()
            self._log = None
            self.position = None
        return blob


def select_stale_packs(table: BackupBlobTable, live: Collection[bytes]) -> set[str]:
    """Return the packs to replace: those with an erased document or mostly unused images, and the smallest of too many.

    *live* has the hash of every image and document that the shop still has.
    """
    stale = set()
    balance = Counter[str]()
    for blob in table.iter_all():
        balance[blob.pack] += 1 if blob.hash in live else -1
        if blob.is_document and blob.hash not in live:
            stale.add(blob.pack)
    sizes = table.get_pack_sizes()
    smallest = sorted(sizes, key=sizes.__getitem__)[:-MAX_PACKS]
    stale.update(name for name in smallest if sizes[name] < PACK_BYTES)
    return stale | {name for name in balance if balance[name] < 0}
