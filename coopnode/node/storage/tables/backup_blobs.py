"""Which pack of the continuous backup holds each image and document. See `node/runtime/backups/packs.py`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import starmap
from typing import NamedTuple

from coopnode.node.storage.rows import build_upsert
from coopnode.node.storage.table import Table

BACKUP_BLOBS_SCHEMA_SQL = """
CREATE TABLE backup_blobs (
    hash BLOB PRIMARY KEY,
    pack TEXT NOT NULL,
    pack_size INTEGER NOT NULL,
    is_document INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
"""
_COLUMNS = "hash, pack, pack_size, is_document"


class PackedBlob(NamedTuple):
    """An image or a document in a pack."""

    hash: bytes
    """Its SHA-256."""
    pack: str
    pack_size: int
    """Where it ends in the pack, in bytes."""
    is_document: bool


class BackupBlobTable(Table):
    """Access to the `backup_blobs` table."""

    def get(self, blob_hash: bytes) -> PackedBlob | None:
        """Return where a blob is, if a pack holds it."""
        return self._get(PackedBlob, f"SELECT {_COLUMNS} FROM backup_blobs WHERE hash = ?", (blob_hash,))

    def iter_all(self) -> Iterator[PackedBlob]:
        """Yield all blobs."""
        return starmap(PackedBlob, self._execute(f"SELECT {_COLUMNS} FROM backup_blobs"))

    def get_pack_sizes(self) -> dict[str, int]:
        """Return the size of each pack in bytes, by name."""
        return dict(self._execute("SELECT pack, max(pack_size) FROM backup_blobs GROUP BY pack").fetchall())

    def add(self, blobs: Iterable[PackedBlob]) -> None:
        """Record blobs, or their new places."""
        sql = build_upsert("backup_blobs", key=("hash",), columns=("pack", "pack_size", "is_document"))
        self._execute_many(sql, blobs)

    def delete_packs(self, names: Iterable[str]) -> None:
        """Forget the blobs in these packs."""
        if listed := " ".join(names):
            self._execute("DELETE FROM backup_blobs WHERE instr(?, pack)", (listed,))
