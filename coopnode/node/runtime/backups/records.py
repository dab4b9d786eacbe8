"""What a backup's logs hold once decrypted, and how it is written and read.

A log is a sequence of commits, each of them one zlib stream of MessagePack records. In a generation, the last record
of a commit is a `CommitRecord`. In a pack, a commit is one `FileRecord`.
"""

from __future__ import annotations

import errno
import os
import re
import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Annotated

import msgpack
import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.runtime.backups import commit_proofs
from coopnode.node.runtime.backups.stores import LogName
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage.change_log import ChangeLog, RowChange
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol import backups
from coopnode.protocol.backups import BackupEntry, EntryKey, LogPosition
from coopnode.protocol.errors import ProtocolError

SETTINGS_FILES = ("config.toml", "columns.json", "confirmed-layouts", "known-settings")
PLAINTEXT_BYTES = 64 * 1_024
MIN_FREE_BYTES = 100_000_000
"""Backups must not take the room that the shop needs to trade."""
_LAST_TIME_MS = 250_000_000_000_000
"""In the year 9892, which every time zone can still display."""


class GenerationRecord(Struct, frozen=True, array_like=True, tag="generation"):
    """Begins a generation of the continuous backup. Release 0.3 stops here, and would otherwise miss the documents."""

    bases: dict[LogName, int]
    """The generations to apply first, in order, with their sizes in bytes. Empty if a snapshot follows."""
    member_id: bytes = b""
    """Whose it is. A signature does not show that, because a holder can sign the same ciphertext."""
    base_entry_id: bytes = b""
    """The ID of the last base's last entry, so that it builds on no other version of that log."""


class SnapshotRecord(Struct, frozen=True, array_like=True, tag="snapshot"):
    """Precedes all rows of the database."""

    schema: list[str]
    keys: MemberKeys
    """Without the signing and rotation seeds."""
    is_single_copy: bool = False
    """Whether this is a backup file or the like, which the continuous backup does not continue."""


class FileRecord(Struct, frozen=True, array_like=True, tag="file"):
    """One of SETTINGS_FILES, or an image or a document under its SHA-256 in hex."""

    name: str
    content: bytes
    is_document: bool = False


class CommitRecord(Struct, frozen=True, array_like=True, tag="commit"):
    """Marks a consistent state."""

    time_ms: Annotated[int, msgspec.Meta(ge=0, le=_LAST_TIME_MS)]
    seq: int
    """The last change that it includes."""
    counters: dict[str, int]
    continues: dict[LogName, int] = {}
    """The other generations whose changes it includes, and up to which size. Only what earlier commits do not say."""
    packs: dict[LogName, int] = {}
    """Likewise, the packs that hold its images and documents."""
    proof: bytes = b""
    """Its own proof; see `commit_proofs`."""
    continued_proofs: dict[LogName, bytes] = {}
    """For those in `continues`, the proof of the last commit that it includes. A dismissed branch has none."""
    previous_id: bytes = b""
    """The ID of the entry before its first, so that its ciphertext fits no other history. `LogWriter` sets it."""


BackupRecord = GenerationRecord | SnapshotRecord | FileRecord | RowChange | CommitRecord


def build_snapshot_record(changes: ChangeLog, keys: MemberKeys, *, is_single_copy: bool = False) -> SnapshotRecord:
    """Return the record that precedes a database's rows."""
    return SnapshotRecord(changes.list_schema(), replace(keys, signing_seed=b"", rotation_seed=b""), is_single_copy)


def list_settings(data_dir: DataDirectory) -> list[Path]:
    """Return the paths of SETTINGS_FILES, which need not exist."""
    return [data_dir.path / name for name in SETTINGS_FILES]


def list_images(data_dir: DataDirectory) -> list[Path]:
    """Return the member's own images, which no other node keeps permanently."""
    paths = (image.path for image in ImageStore(data_dir.images).iter_own_images())
    return [path for path in paths if is_hash(path.name)]


def is_hash(name: str) -> bool:
    """Return whether a file is named by its SHA-256."""
    return re.fullmatch("[0-9a-f]{64}", name) is not None


def iter_file_records(paths: Iterable[Path]) -> Iterator[FileRecord]:
    """Yield those of the files that exist."""
    for path in paths:
        with suppress(FileNotFoundError):
            yield FileRecord(path.name, path.read_bytes())


class LogWriter:
    """Appends commits to one log. It keeps no key, so it cannot read what it has written. See `open_log`."""

    def __init__(
        self, file: IO[bytes], position: LogPosition, keys: MemberKeys, data_dir: DataDirectory, env: Environment
    ) -> None:
        self.position = position
        self._file = file
        self._keys = keys
        self._data_dir = data_dir
        self._env = env
        self._first_number = position.number

    def write_commit(self, records: Iterable[BackupRecord]) -> None:
        """Append one commit. Raises OSError."""
        log = self.position.log
        key = backups.wrap_commit_key(log, self._env.random_bytes(32), *self._keys.backup_recipients)
        previous_id = self.position.previous_id
        bound = (
            replace(record, previous_id=previous_id) if isinstance(record, CommitRecord) else record
            for record in records
        )
        # Images and documents are compressed already.
        for plaintext in _compress(bound, level=0 if backups.is_pack(log) else 1):
            is_large = self.position.number > self._first_number
            if is_large and self._data_dir.get_free_bytes() < MIN_FREE_BYTES:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            nonce = self._env.random_bytes(backups.NONCE_BYTES)
            data, self.position = backups.encrypt_entry(self.position, plaintext, key, self._keys.signing_seed, nonce)
            self._file.write(data)
            key = key.derive_next()


@contextmanager
def open_log(
    directory: Path, position: LogPosition, keys: MemberKeys, data_dir: DataDirectory, env: Environment
) -> Iterator[LogWriter]:
    """Yield a writer that goes on at *position*. What it writes is durable afterward or, on an error, gone."""
    with (directory / f"{position.log}.log").open("ab", buffering=0) as raw:
        raw.truncate(position.offset)  # Anything beyond is from an attempt that failed, and was never sent.
        try:
            with open(raw.fileno(), "ab", closefd=False) as file:
                yield LogWriter(file, position, keys, data_dir, env)
            os.fsync(raw.fileno())
        except OSError:
            raw.truncate(position.offset)
            raise


def _compress(records: Iterable[BackupRecord], level: int) -> Iterator[bytes]:
    """Yield the plaintexts of the entries that hold one commit."""
    compressor = zlib.compressobj(level)
    pending = bytearray()
    for record in records:
        pending += compressor.compress(msgspec.msgpack.encode(record))
        while len(pending) > PLAINTEXT_BYTES:
            yield bytes(pending[:PLAINTEXT_BYTES])
            del pending[:PLAINTEXT_BYTES]
    yield bytes(pending + compressor.flush())


def iter_records(entries: Iterable[BackupEntry], seeds: Sequence[bytes]) -> Iterator[tuple[BackupRecord, int]]:
    """Yield the records of a log, each with the offset at which its entry ends. *seeds* are the recovery keys to try.

    Raises ProtocolError (decryption_failed), ValueError or zlib.error.
    """
    key: EntryKey | None = None
    decompressor = zlib.decompressobj()
    unpacker = msgpack.Unpacker(max_buffer_size=2**30)
    proof = b""
    previous_id = b""
    for entry in entries:
        if entry.wrapped_key:
            previous_id = entry.position.previous_id
            # Otherwise a thief's unfinished record could take in this commit's plaintext, such as its proof.
            decompressor = zlib.decompressobj()
            unpacker = msgpack.Unpacker(max_buffer_size=2**30)
        # A log must begin with a wrapped key. Only that shows that its author knew the unpublished backup key.
        key = _unwrap_with_any(entry, seeds) if entry.wrapped_key or key is None else key.derive_next()
        unpacker.feed(decompressor.decompress(backups.decrypt_entry(entry, key)))
        if decompressor.eof:
            decompressor = zlib.decompressobj()
        end = entry.next_position.offset
        for value in unpacker:
            record = msgspec.convert(value, BackupRecord)
            if isinstance(record, CommitRecord):
                if proof and not commit_proofs.is_next(record.proof, proof):
                    raise ValueError("another copy of the shop has appended this commit")
                if record.previous_id not in (b"", previous_id):
                    raise ValueError("this commit was written after other entries")
                proof = record.proof
            yield record, end


def _unwrap_with_any(entry: BackupEntry, seeds: Sequence[bytes]) -> EntryKey:
    for seed in seeds[:-1]:
        with suppress(ProtocolError):
            return backups.unwrap_commit_key(entry, seed)
    return backups.unwrap_commit_key(entry, seeds[-1])
