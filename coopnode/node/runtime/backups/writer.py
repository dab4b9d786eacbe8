"""Writes this node's continuous backup to local logs, from which it is sent to the stores.

A log is only ever written by one run of the node. Two copies of a shop thus never write to the same log, and a store
that has more of a log than a database knows proves that there is another branch.

The logs are written first and the state after them, and nothing is sent before that.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.data_dir import fsync_path, mkdir_durably
from coopnode.node.runtime.backups import records, state
from coopnode.node.runtime.backups.commit_proofs import MAX_COMMITS, VALUE_BYTES, ProofChain
from coopnode.node.runtime.backups.packs import PackWriter, select_stale_packs
from coopnode.node.runtime.backups.records import BackupRecord, CommitRecord, GenerationRecord, LogWriter
from coopnode.node.runtime.backups.state import BackupChain, BackupState
from coopnode.node.runtime.backups.stores import CHAIN_MS, LogDirectory
from coopnode.node.state.host import NodeHost
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage import Transaction
from coopnode.node.storage.change_log import ChangeLog, RowChange
from coopnode.node.storage.image_store import OWN_DIRECTORY
from coopnode.node.storage.tables.backup_blobs import BackupBlobTable, PackedBlob
from coopnode.protocol import backups
from coopnode.protocol.backups import LogPosition

MAX_CHAIN_GENERATIONS = 30
_OLD_RATCHET_KEY = "backup_secret"
"""Key in `meta` under which release 0.3 kept a secret that opened its later backups."""


class OpenChain(Struct, frozen=True):
    """A chain that this run extends."""

    chain: BackupChain
    packs: dict[str, int]
    """The packs that it needs, with their sizes in bytes."""
    position: LogPosition | None = None
    """Where this run's generation goes on. None before its first commit."""
    files_hash: bytes = b""
    """Changes with the settings and the set of images."""
    continues: dict[str, int] = {}
    """What this run's commits have said so far."""
    proof_chain: ProofChain | None = None
    commit_count: int = 0
    """In this run's generation."""

    @property
    def proofs(self) -> dict[str, bytes]:
        """The proof of the latest commit in this run's generation, under its name."""
        if self.position is None or self.proof_chain is None:
            return {}
        return {self.position.log: self.proof_chain.get_proof(self.commit_count - 1)}

    @property
    def logs(self) -> dict[str, int]:
        """The sizes of all its logs. Sent in this order, no commit arrives before what it needs."""
        return self.packs | self.chain.generations


class BackupPlan(Struct, frozen=True):
    """What the stores should hold."""

    number: int = 0
    """Counts the updates of this run."""
    time_ms: int = 0
    """It includes all changes before this time."""
    chains: tuple[OpenChain, ...] = ()
    """The current chain, after the previous one while a store still depends on that."""


class _Update(Struct):
    """What has been written to the logs, and is not yet recorded in the database."""

    chains: list[OpenChain]
    pack_position: LogPosition | None
    blobs: list[PackedBlob] = []
    dropped_packs: set[str] = set()


class BackupWriter:
    """Extends the open chains, and begins a new one when it is due. Only one call may run at a time."""

    def __init__(self, host: NodeHost) -> None:
        self._host = host
        self._context = host.context
        self.directory = LogDirectory(host.context.data_dir.backup_log)
        self.plan = BackupPlan()
        self.update_count = 0
        """How many updates have begun. A plan with a greater number includes everything committed by now."""
        self._pack_position: LogPosition | None = None
        self._discarded: set[str] = set()
        self._needs_snapshot = False

    def discard(self, name: str, *, is_urgent: bool) -> None:
        """Replace a log that a store does not keep intact: with the next chain, or with one that begins now."""
        if any(name in entry.logs for entry in self.plan.chains):  # or it has been replaced meanwhile
            self._discarded.add(name)
            self._needs_snapshot |= is_urgent

    def is_open(self, name: str) -> bool:
        """Return whether this run is still going to append to a log."""
        positions = (self._pack_position, *(chain.position for chain in self.plan.chains))
        return any(position is not None and position.log == name for position in positions)

    async def update(self, *, keeps_previous: bool, may_begin_chain: bool, is_routine: bool = False) -> None:
        """Write what has changed, and replace `plan`. Raises OSError or StorageError.

        With *is_routine*, a plan to which nothing is added keeps its time.
        """
        self.update_count += 1
        time_ms = self._context.get_confirmed_time_ms()
        previous = self.plan
        await self._apply(self._extend, self.plan.chains[0 if keeps_previous else -1 :], time_ms)
        chains = self.plan.chains
        if is_routine and chains == previous.chains:
            self.plan = replace(self.plan, time_ms=previous.time_ms)
        is_due = not chains or self._needs_snapshot or abs(time_ms - chains[-1].chain.created_ms) >= CHAIN_MS
        if is_due and (may_begin_chain or not chains):
            await self._host.write(self._enable)
            await self._apply(self._begin_chain, () if self._needs_snapshot else chains[-1:], time_ms)
            self._discarded.clear()
            self._needs_snapshot = False

    def pause(self) -> None:
        """Close the logs. The next update goes on as after a restart."""
        self.plan = BackupPlan()
        self._pack_position = None

    async def stop(self) -> None:
        """Close the logs, delete them and stop recording changes, unless that is done."""
        self.pause()
        if await self._host.read(lambda tx: ChangeLog(tx.connection).is_enabled()):
            await self._host.write(self._disable)
            await asyncio.to_thread(self._delete_files, ())

    async def _apply(
        self,
        write: Callable[[Transaction, Sequence[OpenChain]], _Update],
        chains: Sequence[OpenChain],
        time_ms: int,
    ) -> None:
        update = await self._host.read(write, chains)
        if tuple(update.chains) != self.plan.chains and update.chains:
            await self._host.write(self._save, update)
        had_others = [entry.chain.name for entry in update.chains] != [entry.chain.name for entry in self.plan.chains]
        self.plan = BackupPlan(self.update_count, time_ms, tuple(update.chains))
        self._pack_position = update.pack_position
        if had_others and update.chains:
            await asyncio.to_thread(self._delete_files, {name for entry in update.chains for name in entry.logs})

    # On the writer thread

    def _enable(self, tx: Transaction) -> None:
        ChangeLog(tx.connection).enable(self._context.member_id)
        tx.meta.set(_OLD_RATCHET_KEY, None)

    def _disable(self, tx: Transaction) -> None:
        ChangeLog(tx.connection).disable()
        state.save_chain(tx, None, {}, {})

    def _save(self, tx: Transaction, update: _Update) -> None:
        tx.is_quiet = True
        sizes = {name: size for entry in update.chains for name, size in entry.chain.generations.items()}
        proofs = {name: proof for entry in update.chains for name, proof in entry.proofs.items()}
        state.save_chain(tx, update.chains[-1].chain, sizes, proofs)
        blobs = BackupBlobTable(tx.connection)
        blobs.delete_packs(update.dropped_packs)
        blobs.add(update.blobs)
        ChangeLog(tx.connection).trim(min(entry.chain.seq for entry in update.chains))

    # On a reader thread

    def _extend(self, tx: Transaction, chains: Sequence[OpenChain]) -> _Update:
        """Append the changes to those chains that can go on."""
        changes = ChangeLog(tx.connection)
        keys = self._context.keys
        saved = state.load_state(tx)
        extended = []
        with PackWriter(BackupBlobTable(tx.connection), self._pack_position, partial(self._open_pack, keys)) as packs:
            for entry in chains or self._resume(tx, saved.chain):
                if self._can_extend(entry.chain, changes, keys):
                    rows = changes.iter_changes(self._context.member_id, entry.chain.seq)
                    extended.append(self._write_commit(changes, keys, entry, rows, packs, saved))
                    known_sizes = saved.known_sizes | extended[-1].chain.generations
                    saved = replace(saved, known_sizes=known_sizes, proofs=saved.proofs | extended[-1].proofs)
        return _Update(extended, packs.position if extended else None, list(packs.added.values()))

    def _resume(self, tx: Transaction, chain: BackupChain | None) -> list[OpenChain]:
        """Return the chain of an earlier run, if its logs are intact and it is not too long."""
        if chain is None or len(chain.generations) >= MAX_CHAIN_GENERATIONS:
            return []
        entry = OpenChain(chain, BackupBlobTable(tx.connection).get_pack_sizes())
        return [entry] if all(self.directory.get_size(name) >= size for name, size in entry.logs.items()) else []

    def _can_extend(self, chain: BackupChain, changes: ChangeLog, keys: MemberKeys) -> bool:
        latest = next(reversed(chain.generations))
        return (
            changes.is_enabled()
            and chain.schema_version == changes.get_schema_version()
            and chain.backup_key == keys.backup_key
            and backups.get_epoch(latest) == keys.identity.current.epoch
            and self.directory.get_size(latest) >= chain.generations[latest]
        )

    def _begin_chain(self, tx: Transaction, previous: Sequence[OpenChain]) -> _Update:
        """Write a snapshot, which leaves out what has been erased since the last one."""
        changes = ChangeLog(tx.connection)
        table = BackupBlobTable(tx.connection)
        keys = self._context.keys
        saved = state.load_state(tx)
        pack_sizes = table.get_pack_sizes()
        mkdir_durably(self.directory.path, mode=0o700)
        self._delete_files({*pack_sizes, *(name for entry in previous for name in entry.logs)})
        live = changes.hash_documents() | {
            bytes.fromhex(path.name) for path in records.list_images(self._context.data_dir)
        }
        dropped = select_stale_packs(table, live) | self._discarded
        has_same_sheet = saved.chain is not None and saved.chain.backup_key == keys.backup_key
        for name, size in pack_sizes.items():
            is_own_era = backups.get_era(name) == keys.identity.current.era
            if not (has_same_sheet and is_own_era and self.directory.get_size(name) >= size):
                dropped.add(name)
        chain = BackupChain({}, self._context.get_confirmed_time_ms(), changes.get_schema_version(), keys.backup_key)
        entry = OpenChain(chain, {name: size for name, size in pack_sizes.items() if name not in dropped})
        with PackWriter(table, None, partial(self._open_pack, keys), dropped) as packs:
            rows = changes.iter_rows(self._context.member_id)
            entry = self._write_commit(changes, keys, entry, rows, packs, saved)
        # New documents go into another pack, so that erasing one does not move the old ones yet again.
        return _Update([*previous, entry], None, list(packs.added.values()), dropped)

    def _write_commit(
        self,
        changes: ChangeLog,
        keys: MemberKeys,
        entry: OpenChain,
        rows: Iterable[RowChange],
        packs: PackWriter,
        saved: BackupState,
    ) -> OpenChain:
        """Append *rows* and the changed files to a chain, unless there is nothing to say."""
        if entry.commit_count == MAX_COMMITS:
            entry = OpenChain(entry.chain, entry.packs)  # It goes on in a new generation, as after a restart.
        position = entry.position or LogPosition(self._name_generation(keys, saved.chain))
        seq = changes.get_last_seq()
        files_hash = self._hash_files()
        continues = {name: size for name, size in saved.known_sizes.items() if name != position.log}
        if (seq, files_hash, continues) == (entry.chain.seq, entry.files_hash, entry.continues):
            return entry
        pack_sizes = dict(entry.packs)
        proof_chain = entry.proof_chain or ProofChain(self._context.env.random_bytes(VALUE_BYTES))

        def store(blob_hash: bytes, load: Callable[[], bytes], *, is_document: bool) -> None:
            blob = packs.store(blob_hash, load, is_document=is_document)
            pack_sizes[blob.pack] = max(blob.pack_size, pack_sizes.get(blob.pack, 0))

        def store_document(blob_hash: bytes, content: bytes) -> None:
            store(blob_hash, lambda: content, is_document=True)

        def iter_records() -> Iterator[BackupRecord]:
            if entry.position is None:
                yield GenerationRecord(entry.chain.generations, self._context.member_id, entry.chain.last_entry_id)
            if not entry.chain.generations:
                yield records.build_snapshot_record(changes, keys)
            for number, row in enumerate(rows, 1):
                yield changes.extract_document(row, store_document)
                if number % 1_000 == 0:
                    self._context.database.pause_for_other_threads()
            if files_hash != entry.files_hash:
                yield from records.iter_file_records(records.list_settings(self._context.data_dir))
                for path in records.list_images(self._context.data_dir):
                    with suppress(FileNotFoundError):  # unused, and deleted meanwhile
                        store(bytes.fromhex(path.name), path.read_bytes, is_document=False)
            grown = dict(continues.items() - entry.continues.items())
            yield CommitRecord(
                self._context.get_confirmed_time_ms(),
                seq,
                changes.get_counters(),
                grown,
                dict(pack_sizes.items() - entry.packs.items()) if entry.position else pack_sizes,
                proof_chain.get_proof(entry.commit_count),
                {name: saved.proofs[name] for name in grown.keys() & saved.proofs.keys()},
            )

        with self._open(keys, position) as log:
            log.write_commit(iter_records())
        generations = entry.chain.generations | {position.log: log.position.offset}
        chain = replace(entry.chain, generations=generations, seq=seq, last_entry_id=log.position.previous_id)
        return OpenChain(chain, pack_sizes, log.position, files_hash, continues, proof_chain, entry.commit_count + 1)

    def _name_generation(self, keys: MemberKeys, latest: BackupChain | None) -> str:
        number = backups.PACK_NUMBER if latest is None else max(map(backups.get_number, latest.generations))
        return self._name_log(keys, number + 1)

    def _name_log(self, keys: MemberKeys, number: int) -> str:
        return backups.format_name(keys.identity.current.epoch, number, self._context.env.random_bytes(4))

    def _open_pack(self, keys: MemberKeys, position: LogPosition | None) -> AbstractContextManager[LogWriter]:
        return self._open(keys, position or LogPosition(self._name_log(keys, backups.PACK_NUMBER)))

    def _open(self, keys: MemberKeys, position: LogPosition) -> AbstractContextManager[LogWriter]:
        if not position.offset:  # A power cut must not take a log that the state names.
            self.directory.get_path(position.log).touch()
            fsync_path(self.directory.path)
        return records.open_log(self.directory.path, position, keys, self._context.data_dir, self._context.env)

    def _delete_files(self, kept: Collection[str]) -> None:
        for path in self.directory.path.glob("*-*.*"):
            if path.stem not in kept:
                path.unlink()

    def _hash_files(self) -> bytes:
        image_directories = sorted(self._context.data_dir.images.glob(f"{OWN_DIRECTORY}/*"))
        digest = hashlib.sha256()
        for path in (*records.list_settings(self._context.data_dir), *image_directories):
            with suppress(FileNotFoundError):
                digest.update(b"%d " % path.stat().st_mtime_ns)
        return digest.digest()
