"""Rebuilds a data directory from the best copy that the stores have. Nothing that a store says is trusted."""

from __future__ import annotations

import re
import shutil
import tempfile
import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import aclosing, suppress
from typing import IO

import msgpack
from msgspec import Struct

from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.i18n import Message
from coopnode.core.keystore import MemberKeys
from coopnode.node.backups.records import (
    SETTINGS_FILES,
    BackupRecord,
    CommitRecord,
    FileRecord,
    SnapshotRecord,
    unpack_records,
)
from coopnode.node.backups.status import format_before_option
from coopnode.node.backups.stores import GENERATION_MS, BackupStore, StoredGeneration, StoreError, iter_entries
from coopnode.node.backups.writer import UNLIMITED_SIZE
from coopnode.protocol.backups import (
    BackupEntry,
    GenerationSecret,
    LogPosition,
    decrypt_entry,
    parse_name,
    unwrap_start,
)
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.storage import RejectedValueError, StorageError, StorageUnavailableError, open_database
from coopnode.storage.change_log import ChangeLog, RowChange
from coopnode.storage.database import IncompatibleSchemaError
from coopnode.storage.image_store import OWN_DIRECTORY, get_image_path
from coopnode.storage.snapshot import open_for_replay

MAX_SKIPPED_GENERATIONS = 100_000
"""Bounds the hashing that a forged name can cause."""


_MAX_TIME_MS = 2**47


class StoredCopy(Struct, frozen=True):
    """One store's copy of a generation."""

    store: BackupStore
    stored: StoredGeneration


class RebuiltShop(Struct, frozen=True):
    """The result of applying a generation."""

    time_ms: int
    """The time of the last commit."""
    keys: MemberKeys | None
    """Without their seeds. None if changes were applied to a backup file."""


class FileBase(Struct, frozen=True):
    """What a restored backup file contributes to reading the backups made after it."""

    data_dir: DataDirectory
    secret: GenerationSecret
    positions: dict[str, LogPosition]
    seq: int

    def can_open(self, name: str) -> bool:
        """Return whether a generation is not older than the file."""
        return name in self.positions or 0 <= parse_name(name)[1] - self.secret.number < MAX_SKIPPED_GENERATIONS


class BackupReader:
    """Reads one member's backups, with recovery seeds or onward from a backup file."""

    def __init__(
        self, access: Sequence[bytes] | FileBase, identity: MemberIdentity | None, before_ms: int | None
    ) -> None:
        """Without *identity*, any signer counts; only this member knows the key to encrypt to."""
        self._access, self.identity, self.before_ms = access, identity, before_ms or 0
        self.copies: list[StoredCopy] = []
        self._verified_sizes: dict[str, int] = {}
        """How much of each generation has been read."""
        self.problems: list[Message] = []
        """What the operator should know about the stores."""

        self.notes: list[Message] = []

    def get_accounted_sizes(self) -> dict[str, int]:
        """Return how much of each generation was read, or was left out on purpose."""
        return {copy.stored.name: UNLIMITED_SIZE for copy in self.copies} if self.before_ms else self._verified_sizes

    def report(self, place: str, reason: object) -> None:
        """Note that a store could not be used."""
        self.problems.append(Message("Could not use the backup at {place}: {reason}.", place=place, reason=reason))

    async def rebuild(self, target: DataDirectory) -> RebuiltShop | None:
        """Fill the new directory *target*, or return None if no generation can be read. Raises OSError."""
        copies = [copy for copy in self.copies if copy.stored.size]
        copies.sort(key=lambda copy: (copy.stored.is_complete, copy.stored.name, copy.stored.size), reverse=True)
        for name in dict.fromkeys(copy.stored.name for copy in copies):
            shutil.rmtree(target.path, ignore_errors=True)
            target.create()
            with tempfile.TemporaryFile(dir=target.path) as file:
                await self._download(name, [copy for copy in copies if copy.stored.name == name], file)
                if file.tell() and (shop := self._apply(name, file, target)):
                    self._note_early_restart(name, copies)
                    return shop
        return None

    def _note_early_restart(self, name: str, copies: Sequence[StoredCopy]) -> None:
        """Point out a generation that was not due, since it may have superseded orders that it lacks."""
        started_ms = min(copy.stored.created_ms for copy in copies if copy.stored.name == name)
        previous = max(
            (copy.stored for copy in copies if copy.stored.name < name), key=lambda stored: stored.name, default=None
        )
        if previous is not None and 0 < started_ms < min(previous.created_ms + GENERATION_MS - DAY_MS, _MAX_TIME_MS):
            self.notes = [
                Message(
                    "The backup began again at {time} UTC, as it does after an upgrade, a restore or a key change. If "
                    "that was not you, restore again with `--before {time}`.",
                    time=format_before_option(started_ms),
                )
            ]

    async def _download(self, name: str, copies: Iterable[StoredCopy], file: IO[bytes]) -> None:
        """Write the plaintexts to *file*. Where one copy ends or is damaged, go on with the next."""
        access, position = self._access, None
        if isinstance(access, FileBase):
            if not access.can_open(name):
                return
            position = access.positions.get(name)
        for copy in copies:
            entries = iter_entries(copy.store, copy.stored, position.offset if position else 0, self.identity)
            try:
                async with aclosing(entries):
                    async for entry in entries:
                        if position is None:
                            position = (
                                access.secret.get_start(name)
                                if isinstance(access, FileBase)
                                else _unwrap_with_any(entry, access)
                            )
                        plaintext, position = decrypt_entry(position, entry)
                        file.write(msgpack.packb(plaintext))
                        self._verified_sizes[name] = position.offset
                if not self.before_ms and copy.stored.size > (position.offset if position else 0):
                    self.report(copy.store.label, Message("its end is cut off"))
            except StoreError as error:
                self.report(copy.store.label, error)
            except ProtocolError as error:
                is_other_key = error.reason is RejectionReason.DECRYPTION_FAILED
                self.report(
                    copy.store.label,
                    Message("it needs your previous recovery sheet too")
                    if is_other_key
                    else Message("it is damaged or forged"),
                )

    def _apply(self, name: str, file: IO[bytes], target: DataDirectory) -> RebuiltShop | None:
        file.seek(0)
        base = self._access if isinstance(self._access, FileBase) and name in self._access.positions else None
        shop = None
        try:
            if base is not None:
                shutil.copy(base.data_dir.database, target.database)
            with open_for_replay(target.database) as changes:
                if base is not None:
                    changes.delete_skipped()
                for commit, keys in self._replay(unpack_records(msgpack.Unpacker(file)), changes, target):
                    if base is None or commit.seq >= base.seq:  # The file may be ahead of the first commits.
                        shop = RebuiltShop(commit.time_ms, keys)
        except StorageUnavailableError:
            raise
        except (ValueError, KeyError, zlib.error, StorageError, RejectedValueError):
            self.problems.append(Message("The end of the backup is unreadable and was left out."))
        try:
            if shop is not None:
                open_database(target.database).close()
        except IncompatibleSchemaError as error:
            self.problems.append(Message("{reason}", reason=error))
            return None
        return shop

    def _replay(
        self, records: Iterable[BackupRecord], changes: ChangeLog, target: DataDirectory
    ) -> Iterator[tuple[CommitRecord, MemberKeys | None]]:
        keys, settings = None, dict[str, bytes]()
        for record in records:
            if isinstance(record, RowChange):
                changes.apply(record)
            elif isinstance(record, FileRecord):
                _store_file(target, record, settings)
            elif isinstance(record, SnapshotRecord):
                keys = record.keys
                changes.create_schema(record.schema)
            elif not 0 < self.before_ms <= record.time_ms:
                changes.commit(record.counters)
                for name, content in settings.items():
                    write_durably(target.path / name, content)
                settings.clear()
                yield record, keys
            else:
                return


def _unwrap_with_any(entry: BackupEntry, seeds: Sequence[bytes]) -> LogPosition:
    for seed in seeds[:-1]:
        with suppress(ProtocolError):
            return unwrap_start(entry, seed)
    return unwrap_start(entry, seeds[-1])


def _store_file(target: DataDirectory, record: FileRecord, settings: dict[str, bytes]) -> None:
    """Write an image at once. Settings wait for their commit."""
    if record.name in SETTINGS_FILES:
        settings[record.name] = record.content
    elif re.fullmatch("[0-9a-f]{64}", record.name):
        path = get_image_path(target.images / OWN_DIRECTORY, record.name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(record.content)
