"""Rebuilds each branch of a shop's history as a data directory. Nothing that a store says is trusted."""

from __future__ import annotations

import shutil
import tempfile
import zlib
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

import msgpack

from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.i18n import Message
from coopnode.node.runtime.backups import commit_proofs, records
from coopnode.node.runtime.backups.download import LogDownloader
from coopnode.node.runtime.backups.records import (
    BackupRecord,
    CommitRecord,
    FileRecord,
    GenerationRecord,
    SnapshotRecord,
)
from coopnode.node.runtime.backups.search import list_holder_addresses, name_holders
from coopnode.node.runtime.backups.state import get_included_size
from coopnode.node.runtime.backups.stores import get_signers
from coopnode.node.state.hooks import count_sales
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.state.local_coop_state import load_coop
from coopnode.node.storage import StorageUnavailableError, Transaction, open_database
from coopnode.node.storage.change_log import ChangeLog, RowChange
from coopnode.node.storage.database import IncompatibleSchemaError
from coopnode.node.storage.image_store import OWN_DIRECTORY, get_image_path
from coopnode.node.storage.snapshot import check_schema, open_for_replay
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol import backups
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.errors import ProtocolError

_NO_KEYS = MemberKeys(b"", b"", ())


@dataclass
class BackupBranch:
    """The state of the shop at the last commit of one generation."""

    name: str
    """That generation's name."""
    data_dir: DataDirectory
    """It lacks the images and documents until `BackupReader.complete`."""
    keys: MemberKeys = _NO_KEYS
    """Without their seeds."""
    is_single_copy: bool = False
    time_ms: int = 0
    """The time of that commit."""
    sizes: dict[str, int] = field(default_factory=dict)
    """The generations whose changes it includes, with its own, and up to which size."""
    proofs: dict[str, bytes] = field(default_factory=dict)
    """What it has to show for those claims; see `commit_proofs`."""
    packs: dict[str, int] = field(default_factory=dict)
    member_id: bytes = b""
    coop_id: bytes = b""
    holders: Mapping[bytes, str] = field(default_factory=dict)
    """The names of the members who may hold a copy, by ID."""
    holder_addresses: Sequence[PeerAddressRow] = ()
    order_count: int = 0
    generations: Sequence[str] = ()
    """Those from which it was built."""
    fingerprint: str = ""
    """The start of the ID of that commit's last entry, which tells versions of one generation apart."""
    short_name: str = ""
    """What the operator calls it: the end of `name` or, if a thief has made that ambiguous, more."""


class MissingBlobs(NamedTuple):
    """Says that some of a branch's images or documents could not be fetched."""

    message_ids: list[bytes]
    """The messages that lack their document."""


class _LastCommit(NamedTuple):
    """A generation's last readable commit."""

    end: int = 0
    proof: bytes = b""


class BackupReader:
    """Reads one member's backups.

    Args:
        downloader: Has the stores. More may be added between calls.
        seeds: The recovery keys to try.
        before_ms: Unless it is None, later commits are left out.
        short_name: If it names a generation, no other branch is read, so that none can get in its way.
    """

    def __init__(
        self, downloader: LogDownloader, seeds: Sequence[bytes], before_ms: int | None, short_name: str = ""
    ) -> None:
        self._suffix = f"-{short_name.strip().lower()}"
        self.downloader = downloader
        self.before_ms = before_ms or 0
        self.empty_sizes: dict[str, int] = {}
        """Up to where generations end in an unfinished commit, which is nothing that a restore could miss."""
        self.identity: MemberIdentity | None = None
        """The owner's keys as the other members know them, if one has answered."""
        self._seeds = seeds
        self._branches: dict[str, BackupBranch] = {}
        self._other_readers: list[BackupReader] = []
        """One for each store with another version of a generation."""
        self._last_commits: dict[tuple[str, int], _LastCommit] = {}
        """By the name of a generation and its downloaded size."""

    async def find_branches(self, known_sizes: Mapping[str, int] | None = None) -> list[BackupBranch]:
        """Rebuild the generations that no other continues, and return them newest first. Raises OSError.

        Those that go no further than *known_sizes* are left out.
        """
        names = self._list_generations()
        await self._rebuild_all(known_sizes or {})
        for downloader in await self.downloader.split_off_other_versions(names):
            reader = BackupReader(downloader, self._seeds, self.before_ms)
            reader.identity = self.identity
            await reader._rebuild_all(known_sizes or {})
            self._other_readers.append(reader)
        readers = (*self._other_readers, self)
        distinct = {branch.fingerprint: branch for reader in readers for branch in reader._branches.values()}
        branches = [branch for branch in distinct.values() if not self._is_outdated_copy(branch)]
        leaves = [branch for branch in branches if not any(self._is_continued(branch, other) for other in branches)]
        _assign_short_names(branches, names)
        return sorted(leaves or branches, key=lambda branch: branch.time_ms, reverse=True)

    async def has_backup_of(self, member_id: bytes) -> bool:
        """Return whether the recovery keys open the beginning of a generation that this member has written."""
        for name in self._list_generations():
            size = await self.downloader.download(name, 1)
            with suppress(ProtocolError, ValueError, RecursionError, zlib.error):
                first, _ = next(self._iter_records(name, size), (None, 0))
                if _get_author(first) == member_id:
                    return True
        return False

    def _list_generations(self) -> list[str]:
        return [name for name in sorted(self.downloader.list_names(), reverse=True) if not backups.is_pack(name)]

    async def _rebuild_all(self, known_sizes: Mapping[str, int]) -> None:
        names = self._list_generations()
        for name in [name for name in names if f"-{name}".endswith(self._suffix)] or names:
            covered = [get_included_size(known_sizes, name)]
            covered += [await self._check_claim(branch, name) for branch in self._branches.values()]
            if await self.downloader.has_entry(name, max(covered)) and (branch := await self._rebuild(name)):
                self._branches[name] = branch

    def _get_reader(self, branch: BackupBranch) -> BackupReader:
        """Return the reader that has built a branch."""
        return next((reader for reader in self._other_readers if reader._branches.get(branch.name) is branch), self)

    def is_authentic(self, branch: BackupBranch) -> bool:
        """Return whether a branch bears the keys that its names give. In a file, any key can sign under any name."""
        return all(map(self._get_reader(branch)._has_known_signers, branch.generations))

    def _has_known_signers(self, name: str) -> bool:
        return self.identity is None or self.downloader.signers[name] <= get_signers(self.identity, name)

    async def _check_claim(self, branch: BackupBranch, name: str) -> int:
        """Return how much of a generation a branch includes, or 0 if the stores have a commit that it cannot prove."""
        size = self._get_claimed_size(branch, name)
        if not size or name == branch.name or _is_believed(branch, name):
            return size
        if not (proof := branch.proofs.get(name)):
            return 0
        last = self._find_last_commit(name, await self.downloader.download(name))
        return size if commit_proofs.implies(proof, last.proof) else 0

    def _get_claimed_size(self, branch: BackupBranch, name: str) -> int:
        if not self.is_authentic(branch) and self.identity is not None and get_signers(self.identity, name):
            return 0
        return get_included_size(branch.sizes, name)

    def _find_last_commit(self, name: str, size: int) -> _LastCommit:
        if (name, size) not in self._last_commits:
            last = _LastCommit()
            with suppress(ProtocolError, ValueError, RecursionError, zlib.error, msgpack.UnpackException):
                for record, end in self._iter_records(name, size):
                    if isinstance(record, CommitRecord):
                        last = _LastCommit(end, record.proof)
            self._last_commits[name, size] = last
        return self._last_commits[name, size]

    def _is_continued(self, branch: BackupBranch, other: BackupBranch) -> bool:
        is_claimed = self._get_claimed_size(other, branch.name) >= branch.sizes[branch.name]
        return other is not branch and is_claimed and _has_proof(other, branch, branch.name)

    def _is_outdated_copy(self, branch: BackupBranch) -> bool:
        """Return whether a branch is a backup file, and the shop that made it has backed up more since."""
        latest = max(branch.proofs.keys() - {branch.name}, default=branch.name)

        def descends(other: BackupBranch) -> bool:
            names = (name for name in branch.sizes if name >= min(other.sizes) and name != branch.name)
            is_claimed = all(other.sizes.get(name, 0) >= branch.sizes[name] for name in names)
            return is_claimed and _has_proof(other, branch, latest)

        later = (other for other in self._branches.values() if other.time_ms > branch.time_ms)
        return branch.is_single_copy and any(map(descends, later))

    async def _rebuild(self, name: str) -> BackupBranch | None:
        branch = BackupBranch(name, DataDirectory(Path(tempfile.mkdtemp(dir=self.downloader.directory.path))))
        try:
            # The first record tells whether the rest is worth fetching.
            first, _ = next(self._iter_records(name, await self.downloader.download(name, 1)), (None, 0))
            bases = first.bases if isinstance(first, GenerationRecord) else {}
            size = await self.downloader.download(name)
            branch.generations = [*bases, name]
            if max(map(backups.get_era, branch.generations)) > backups.get_era(name):
                raise ValueError("a revoked key builds on a later backup")
            if all([await self.downloader.download(base, needed) >= needed for base, needed in bases.items()]):
                self._replay(branch, bases | {name: size})
            else:
                self.note(Message("A newer part of the backup was left out, because what precedes it is missing."))
        except ProtocolError:
            self.note(Message("A part of the backup needs your previous recovery sheet too."))
        except (OSError, StorageUnavailableError):
            raise
        except Exception:
            self.note(Message("The end of the backup is unreadable and was left out."))
        if name in branch.sizes and self._inspect(branch):
            return branch
        shutil.rmtree(branch.data_dir.path)
        return None

    def _replay(self, branch: BackupBranch, chain: Mapping[str, int]) -> None:
        """Apply the generations in *chain* up to their sizes. After an error, the last commit stays."""
        with open_for_replay(branch.data_dir.database) as changes:
            settings: dict[str, bytes] = {}
            committed_size = self._find_last_commit(branch.name, chain[branch.name]).end
            last_entry_id = b""
            for name, size in chain.items():
                for record, end in self._iter_records(name, size):
                    if name == branch.name and end > committed_size:
                        continue  # An old disk can append anything but a commit.
                    if isinstance(record, GenerationRecord) and record.base_entry_id not in (b"", last_entry_id):
                        raise ValueError("the generation builds on another version of its base")
                    if not isinstance(record, CommitRecord):
                        _apply_record(branch, record, changes, settings)
                        continue
                    if 0 < self.before_ms <= record.time_ms:
                        return
                    changes.commit(record.counters)
                    while settings:
                        file, content = settings.popitem()
                        write_durably(branch.data_dir.path / file, content)
                    branch.time_ms = record.time_ms
                    era = backups.get_era(name)  # A revoked key cannot speak for what came after it.
                    branch.sizes |= {old: at for old, at in record.continues.items() if backups.get_era(old) <= era}
                    branch.sizes[name] = end
                    last_entry_id = self.downloader.entry_ids[name][end]
                    branch.fingerprint = last_entry_id[:8].hex()
                    if name == branch.name:  # Anyone can name another generation as their base.
                        branch.proofs |= record.continued_proofs | {name: record.proof}
                    branch.packs |= record.packs
                if name != branch.name and branch.sizes.get(name) != size:
                    raise ValueError("a base does not end with a commit")
        if not self.before_ms and branch.name not in branch.sizes:
            self.empty_sizes[branch.name] = chain[branch.name]
        elif not self.before_ms:
            branch.sizes[branch.name] = chain[branch.name]

    def _inspect(self, branch: BackupBranch) -> bool:
        """Read what a branch's database says about it, and return whether it is the owner's and can be used."""
        try:
            branch.member_id = branch.keys.identity.member_id
            with closing(open_database(branch.data_dir.database)) as database:
                database.write(lambda tx: tx.catalogs.rebuild_entries())
                branch.order_count = sum(database.read(count_sales.run))
                database.read(_read_coop, branch)
            check_schema(branch.data_dir.database)
        except IncompatibleSchemaError as error:
            self.note(Message("{reason}", reason=error))
            return False
        except StorageUnavailableError:
            raise
        except Exception:  # A thief's database can hold anything, and must not stop the other branches.
            self.note(Message("The end of the backup is unreadable and was left out."))
            return False
        return self.identity is None or branch.member_id == self.identity.member_id

    async def complete(self, branch: BackupBranch) -> MissingBlobs | None:
        """Add a branch's images and documents, and return what is missing. Raises OSError or StorageError."""
        # What it only claims to include stays reported as another branch, so that the holders keep it.
        for name in (branch.sizes.keys() & self.downloader.list_names()) - {branch.name}:
            if not await self._get_reader(branch)._check_claim(branch, name):
                del branch.sizes[name]
                branch.proofs.pop(name, None)
        has_all_packs = True
        with open_for_replay(branch.data_dir.database) as changes:
            references = changes.list_references()

            def store_file(record: FileRecord) -> None:
                if record.is_document:
                    changes.insert_document(references.pop(bytes.fromhex(record.name), ()), record.content)
                else:
                    _store_image(branch.data_dir, record)

            for name, needed in branch.packs.items():
                await self.downloader.download(name, needed)
                # Files are checked against their hashes, so every version of a pack can contribute.
                versions = [self.downloader, *await self.downloader.split_off_other_versions([name])]
                has_all_packs &= any([await self._read_pack(version, name, needed, store_file) for version in versions])
            message_ids = changes.clear_references(references.values())
            changes.commit(changes.get_counters())
        if has_all_packs and not message_ids:
            return None
        text = Message(
            "Some images, or the files of {count} invoices, are missing. When more members' nodes are running, "
            "`coopnode recover` fetches them.",
            count=len(message_ids),
        )
        self.note(text)
        return MissingBlobs(message_ids)

    async def _read_pack(
        self, downloader: LogDownloader, name: str, needed_size: int, store_file: Callable[[FileRecord], None]
    ) -> bool:
        """Pass on the files in a pack and delete it. Return whether it was whole."""
        size = min(needed_size, await downloader.download(name, needed_size))
        entries = downloader.directory.iter_entries(name, size) if size else ()
        try:
            for record, _ in records.iter_records(entries, self._seeds):
                if isinstance(record, FileRecord) and sha256(record.content).hexdigest() == record.name:
                    store_file(record)
        except (ProtocolError, ValueError, zlib.error):
            return False
        finally:
            downloader.delete(name)
        return size == needed_size

    def _iter_records(self, name: str, size: int) -> Iterator[tuple[BackupRecord, int]]:
        return records.iter_records(self.downloader.directory.iter_entries(name, size) if size else (), self._seeds)

    def note(self, problem: Message) -> None:
        """Add to what the operator should know."""
        if problem not in self.downloader.problems:
            self.downloader.problems.append(problem)


def _is_believed(branch: BackupBranch, name: str) -> bool:
    """Return whether a branch needs no proof for a generation. Only the sheet begins an era, and 0.3 had no proofs."""
    is_later_era = backups.get_era(name) < backups.get_era(branch.name)
    return is_later_era or backups.is_old_generation(name)


def _has_proof(branch: BackupBranch, earlier: BackupBranch, name: str) -> bool:
    """Return whether *branch* has had as much of a generation as *earlier*."""
    proof = branch.proofs.get(name, b"")
    return _is_believed(branch, name) or commit_proofs.implies(proof, earlier.proofs.get(name, b""))


def _read_coop(tx: Transaction, branch: BackupBranch) -> None:
    branch.coop_id = tx.meta.get("coop_id") or b""
    with suppress(Exception):  # Damaged minutes must not keep the owner from their orders.
        if coop := load_coop(tx):
            branch.holders = name_holders(coop, branch.member_id)
            branch.holder_addresses = list_holder_addresses(tx, branch.member_id)


def _get_author(first: BackupRecord | None) -> bytes | None:
    """Return whose generation begins with this record. Raises ProtocolError."""
    if isinstance(first, SnapshotRecord):
        return first.keys.identity.member_id
    return first.member_id if isinstance(first, GenerationRecord) else None


def _assign_short_names(branches: Sequence[BackupBranch], generations: Sequence[str]) -> None:
    suffix_counts = Counter(map(_get_suffix, generations))
    version_counts = Counter(branch.name for branch in branches)
    for branch in branches:
        if version_counts[branch.name] > 1:
            branch.short_name = branch.fingerprint
        elif suffix_counts[_get_suffix(branch.name)] > 1:
            branch.short_name = branch.name
        else:
            branch.short_name = _get_suffix(branch.name)


def _get_suffix(name: str) -> str:
    return name.rpartition("-")[2]


def _apply_record(branch: BackupBranch, record: BackupRecord, changes: ChangeLog, settings: dict[str, bytes]) -> None:
    """Apply anything but a commit. Settings wait for theirs in *settings*."""
    if isinstance(record, RowChange):
        changes.apply(record)
    elif isinstance(record, SnapshotRecord):
        branch.keys = record.keys
        branch.is_single_copy = record.is_single_copy
        changes.create_schema(record.schema)
    elif isinstance(record, FileRecord) and record.name in records.SETTINGS_FILES:
        settings[record.name] = record.content
    elif isinstance(record, FileRecord):
        _store_image(branch.data_dir, record)


def _store_image(data_dir: DataDirectory, record: FileRecord) -> None:
    if records.is_hash(record.name):
        path = get_image_path(data_dir.images / OWN_DIRECTORY, record.name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(record.content)
