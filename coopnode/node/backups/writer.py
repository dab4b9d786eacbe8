"""Writes this node's backup to local files, from which it is sent to the stores.

The files are written first and the state after them. What lies beyond the recorded size was never sent, and is
overwritten after a crash.
"""

from __future__ import annotations

import asyncio
import errno
import hashlib
import os
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.data_dir import mkdir_durably, write_durably
from coopnode.core import backup_secret
from coopnode.core.host import NodeHost
from coopnode.core.keystore import MemberKeys
from coopnode.node.backups.holder import MIN_FREE_BYTES
from coopnode.node.backups.records import (
    SETTINGS_FILES,
    BackupRecord,
    CommitRecord,
    FileRecord,
    SnapshotRecord,
    pack_commit,
)
from coopnode.node.backups.stores import GENERATION_MS, MAX_GENERATIONS, GenerationDirectory
from coopnode.protocol.backups import NONCE_BYTES, LogPosition, encrypt_entry, format_name, parse_name, wrap_start
from coopnode.storage import Transaction
from coopnode.storage.change_log import LOCAL_META_KEY, ChangeLog
from coopnode.storage.image_store import OWN_DIRECTORY, ImageStore

UNLIMITED_SIZE = 2**62


class OpenGeneration(Struct, frozen=True):
    """A generation that is being extended."""

    position: LogPosition
    created_ms: int
    schema_version: int
    seq: int = 0
    """The last change of a row that it includes."""
    files_hash: bytes = b""
    """Changes with the settings and the set of images."""
    image_count: int = 0

    @property
    def name(self) -> str:
        """The generation's name."""
        return self.position.generation


class BackupState(Struct, frozen=True):
    """The progress of the backup, which is stored with the data that it describes."""

    generations: tuple[OpenGeneration, ...] = ()
    """The current one, after the previous one while a store still depends on that."""
    known_sizes: dict[str, int] = {}
    """The recent generations that this database accounts for. Anything newer comes from another copy."""

    def has_accepted(self, name: str, offset: int) -> bool:
        """Return whether the entry at *offset* lies in the accounted part of a generation that is no longer open."""
        is_open = any(generation.name == name for generation in self.generations)
        return not is_open and self.known_sizes.get(name, 0) > offset


def load_state(tx: Transaction) -> BackupState:
    """Return the stored progress."""
    data = tx.meta.get(LOCAL_META_KEY)
    return BackupState() if data is None else msgspec.msgpack.decode(data, type=BackupState)


def save_state(tx: Transaction, generations: Sequence[OpenGeneration], sizes: Mapping[str, int] | None = None) -> None:
    """Store the open *generations*, and account for them and for the further ones in *sizes*."""
    known = {
        **load_state(tx).known_sizes,
        **(sizes or {}),
        **{entry.name: entry.position.offset for entry in generations},
    }
    state = BackupState(tuple(generations), dict(sorted(known.items())[-MAX_GENERATIONS:]))
    tx.meta.set(LOCAL_META_KEY, msgspec.msgpack.encode(state))


def skip_past(tx: Transaction, name: str) -> None:
    """Make later generations follow the named one."""
    secret = backup_secret.load_secret(tx)
    assert secret is not None
    backup_secret.save_secret(tx, secret.advance_to(parse_name(name)[1] + 1))


def account_for_generations(tx: Transaction, sizes: Mapping[str, int]) -> None:
    """Accept what another copy has written, up to *sizes*. If any of it is new, our next generation follows it."""
    known_sizes = load_state(tx).known_sizes
    if newer := {name: size for name, size in sizes.items() if size > known_sizes.get(name, 0)}:
        save_state(tx, [], newer)
        skip_past(tx, max(newer))


def supersede_generations(tx: Transaction, names: Collection[str]) -> None:
    """Accept another copy's generations, whatever they hold."""
    account_for_generations(tx, dict.fromkeys(names, UNLIMITED_SIZE))


class BackupWriter:
    """Extends the open generations, and starts a new one when it is due."""

    def __init__(self, host: NodeHost) -> None:
        self._host, self._context = host, host.context
        self.directory = GenerationDirectory(host.context.data_dir.backup_log)

    async def update(self, *, keeps_previous: bool) -> list[OpenGeneration]:
        """Write what has changed, and return the open generations. Raises OSError or StorageError."""
        previous, generations = await self._host.read(self._extend, keeps_previous=keeps_previous)
        now_ms = self._context.get_confirmed_time_ms()
        if not generations or abs(now_ms - generations[-1].created_ms) >= GENERATION_MS:
            keys, start = await self._host.write(self._begin)
            generations = [*generations[-1:], await self._host.read(self._write_snapshot, keys, start)]
        if generations != previous:
            await self._host.write(self._save, generations)
            if (names := {entry.name for entry in generations}) != {entry.name for entry in previous}:
                await asyncio.to_thread(self._delete_files, names)
        return generations

    async def stop(self) -> None:
        """Close the open generations and stop recording changes, unless that is done."""
        if await self._host.read(lambda tx: ChangeLog(tx.connection).is_enabled()):
            await self._host.write(self._save, [])
            await asyncio.to_thread(self._delete_files, ())

    def _save(self, tx: Transaction, generations: Sequence[OpenGeneration]) -> None:
        save_state(tx, generations)
        if generations:
            ChangeLog(tx.connection).trim(min(entry.seq for entry in generations))
        else:
            ChangeLog(tx.connection).disable()

    def _delete_files(self, kept: Collection[str]) -> None:
        for path in self.directory.path.glob("*-*.*"):
            if path.stem not in kept:
                path.unlink()

    def _begin(self, tx: Transaction) -> tuple[MemberKeys, LogPosition]:
        keys, secret = self._context.keys, backup_secret.load_secret(tx)
        assert secret is not None
        ChangeLog(tx.connection).enable(self._context.member_id)
        name = format_name(keys.identity.current.epoch, secret.number, self._context.env.random_bytes(4))
        skip_past(tx, name)
        return keys, secret.get_start(name)

    def _write_snapshot(self, tx: Transaction, keys: MemberKeys, start: LogPosition) -> OpenGeneration:
        changes = ChangeLog(tx.connection)
        self._delete_files([entry.name for entry in load_state(tx).generations])  # from attempts that failed
        mkdir_durably(self.directory.path, mode=0o700)
        generation = OpenGeneration(start, self._context.get_confirmed_time_ms(), changes.get_schema_version())
        header = SnapshotRecord(changes.list_schema(), replace(keys, signing_seed=b"", rotation_seed=b""))
        return self._write_commit(changes, keys, generation, chain([header], changes.iter_rows()))

    def _extend(self, tx: Transaction, *, keeps_previous: bool) -> tuple[list[OpenGeneration], list[OpenGeneration]]:
        """Return the open generations as they were, and those that can go on with the changes appended."""
        previous, changes, keys = list(load_state(tx).generations), ChangeLog(tx.connection), self._context.keys
        extended = []
        for generation in previous[0 if keeps_previous else -1 :] if changes.is_enabled() else ():
            file = self.directory.path / f"{generation.name}.log"
            if (
                (generation.schema_version, parse_name(generation.name)[0])
                == (changes.get_schema_version(), keys.identity.current.epoch)
                and file.exists()
                and file.stat().st_size >= generation.position.offset
            ):
                extended.append(self._write_commit(changes, keys, generation, changes.iter_changes(generation.seq)))
        return previous, extended

    def _write_commit(
        self, changes: ChangeLog, keys: MemberKeys, generation: OpenGeneration, records: Iterable[BackupRecord]
    ) -> OpenGeneration:
        seq, files_hash, position = changes.get_last_seq(), self._hash_files(), generation.position
        if (seq, files_hash) == (generation.seq, generation.files_hash):
            return generation
        if files_hash != generation.files_hash:
            images = self._list_new_images(generation)
            records = chain(records, self._iter_files(images))
            generation = replace(generation, image_count=generation.image_count + len(images))
        commit = CommitRecord(self._context.get_confirmed_time_ms(), seq, changes.get_counters())
        with (self.directory.path / f"{generation.name}.log").open("ab") as file:
            file.truncate(position.offset)
            for plaintext in pack_commit(chain(records, [commit])):
                if (
                    self._context.data_dir.get_free_bytes() < MIN_FREE_BYTES
                    and position.number > generation.position.number
                ):
                    file.truncate(generation.position.offset)  # the shop needs the room more
                    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
                wrapped_key = b"" if position.number else wrap_start(position, keys.backup_key)
                nonce = self._context.env.random_bytes(NONCE_BYTES)
                data, position = encrypt_entry(position, plaintext, keys.signing_seed, nonce, wrapped_key)
                file.write(data)
                self._context.database.pause_for_other_threads()
            file.flush()
            os.fsync(file.fileno())
        return replace(generation, position=position, seq=seq, files_hash=files_hash)

    def _hash_files(self) -> bytes:
        data_dir = self._context.data_dir
        paths = [
            *(data_dir.path / name for name in SETTINGS_FILES),
            *sorted(data_dir.images.glob(f"{OWN_DIRECTORY}/*")),
        ]
        return hashlib.sha256(b"".join(b"%d " % path.stat().st_mtime_ns for path in paths if path.exists())).digest()

    def _list_new_images(self, generation: OpenGeneration) -> list[Path]:
        """Return the images that a generation lacks, and add them to the list beside it."""
        index = self.directory.path / f"{generation.name}.images"
        names = dict.fromkeys(index.read_text().split()[: generation.image_count] if index.exists() else ())
        paths = (image.path for image in ImageStore(self._context.data_dir.images).iter_own_images())
        if new := [path for path in paths if path.name not in names]:
            write_durably(index, " ".join([*names, *(path.name for path in new)]).encode())
        return new

    def _iter_files(self, images: Iterable[Path]) -> Iterator[FileRecord]:
        for path in (*(self._context.data_dir.path / name for name in SETTINGS_FILES), *images):
            with suppress(FileNotFoundError):
                yield FileRecord(path.name, path.read_bytes())
