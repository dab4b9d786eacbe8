"""What a backup's entries hold once decrypted: a sequence of records, each commit ending with a `CommitRecord`."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator

import msgpack
import msgspec
from msgspec import Struct

from coopnode.core.keystore import MemberKeys
from coopnode.protocol.backups import MAX_PLAINTEXT_BYTES
from coopnode.storage.change_log import RowChange

SETTINGS_FILES = ("config.toml", "columns.json", "confirmed-layouts", "known-settings")


class SnapshotRecord(Struct, frozen=True, array_like=True, tag="snapshot"):
    """Begins a generation."""

    schema: list[str]
    keys: MemberKeys
    """Without the signing and rotation seeds."""


class FileRecord(Struct, frozen=True, array_like=True, tag="file"):
    """One of SETTINGS_FILES, or an image under its hash."""

    name: str
    content: bytes


class CommitRecord(Struct, frozen=True, array_like=True, tag="commit"):
    """Marks a consistent state."""

    time_ms: int
    seq: int
    """The last change that it includes."""
    counters: dict[str, int]


BackupRecord = SnapshotRecord | FileRecord | RowChange | CommitRecord


def pack_commit(records: Iterable[BackupRecord]) -> Iterator[bytes]:
    """Yield the plaintexts of the entries that hold one commit."""
    compressor, pending = zlib.compressobj(1), b""
    for record in records:
        pending += compressor.compress(msgspec.msgpack.encode(record))
        if isinstance(record, CommitRecord):
            pending += compressor.flush()
        while len(pending) > MAX_PLAINTEXT_BYTES:
            yield pending[:MAX_PLAINTEXT_BYTES]
            pending = pending[MAX_PLAINTEXT_BYTES:]
    yield pending


def unpack_records(plaintexts: Iterable[bytes]) -> Iterator[BackupRecord]:
    """Reverse `pack_commit` for any number of commits. Raises ValueError or zlib.error."""
    decompressor, unpacker = zlib.decompressobj(), msgpack.Unpacker(max_buffer_size=2**30)
    for plaintext in plaintexts:
        unpacker.feed(decompressor.decompress(plaintext))
        if decompressor.eof:
            decompressor = zlib.decompressobj()
        for value in unpacker:
            yield msgspec.convert(value, BackupRecord)
