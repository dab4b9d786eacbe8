"""Restores a shop into a data directory.

The shop is rebuilt in a separate directory, and moved into place only if that succeeds. An existing node is moved
aside and never deleted. The high-water mark is left out, so the node notices the restore and starts a new number series
(protocol/spec/catalog.md).
"""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, closing, contextmanager, suppress
from itertools import compress
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common import config
from coopnode.common.data_dir import PREVIOUS_PREFIX, DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.runtime.archives import archive
from coopnode.node.runtime.backups import files, old_files, own_stores, state, status
from coopnode.node.runtime.backups.download import LogDownloader
from coopnode.node.runtime.backups.models import BackupInfo
from coopnode.node.runtime.backups.reader import BackupBranch, BackupReader, MissingBlobs
from coopnode.node.runtime.backups.rendezvous import HolderRendezvous
from coopnode.node.runtime.backups.search import HolderSearch, SheetSearch
from coopnode.node.runtime.backups.stores import CHAIN_MS, StoreError
from coopnode.node.runtime.recovery.destinations import pause_restored_destinations
from coopnode.node.state import catalog_merge, fork_report, keystore, own_records, restore_detection, suspect_threads
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.change_log import ChangeLog
from coopnode.node.storage.image_store import ImageStore
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol import backups
from coopnode.protocol.crypto.encryption import derive_backup_secret, derive_encryption_public_key
from coopnode.protocol.crypto.identity import resolve_identity
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS

TOO_EARLY_MESSAGE = Message("The backup does not go back that far. Choose a later time. Nothing was changed.")
OWNER_PROOF_TIMEOUT_S = 40.0
"""Enough for an honest holder to answer after a lying one has used up their time."""
MAX_SKIPPED_ERAS = 100
"""Bounds what a forged name in the operator's own storage can do to the new keys."""


class RestoreOptions(Struct, frozen=True):
    """What the operator has entered for a restore with the recovery sheet."""

    recovery_key: str
    previous_key: str = ""
    """Opens the backups from before the recovery key was replaced."""
    before_ms: int | None = None
    """Later changes are left out."""
    branch: str = ""
    """The short name of the branch to take, if there are several."""
    key_passphrase: str | None = None
    """Encrypts the new keys."""
    is_patient: bool = False
    """Whether to read all that the members list, even if a thief has filled their stores with junk."""


class RestoreResult(Struct, frozen=True):
    """The result of a restore."""

    info: BackupInfo
    previous_path: Path | None
    """Where the previous node was moved, if there was one."""
    missing_period_ms: tuple[int, int]
    """From the last restored change until now."""
    problems: list[Message] = []
    """The stores that could not be used, and what is missing."""
    notes: list[Message] = []


class SeveralBranchesError(NodeError):
    """The backup has branches between which the operator must choose."""

    def __init__(self, branches: Sequence[BackupBranch]) -> None:
        self.branches = {branch.short_name: describe_branch(branch) for branch in branches}
        """Their descriptions by short name, newest first."""
        text = Message(
            "More than one copy of this shop has written to its backup, so choose a branch. Nothing was changed."
        )
        super().__init__(text, code="several_branches")
        self.for_field("branch")


def describe_branch(branch: BackupBranch) -> Message:
    """Say what tells a branch from the others."""
    return Message(
        "Branch {name}: last changed {time:datetime}; orders: {count}.",
        name=branch.short_name,
        time=branch.time_ms,
        count=branch.order_count,
    )


def choose_branch(branches: Sequence[BackupBranch], short_name: str) -> BackupBranch:
    """Return the branch with this name or, without a name, the only one. Raises SeveralBranchesError."""
    chosen = [branch for branch in branches if short_name.strip().lower() in ("", branch.short_name)]
    if len(chosen) != 1:
        raise SeveralBranchesError(branches)
    return chosen[0]


def restore_with_sheet(
    source: str,
    options: RestoreOptions,
    data_dir: DataDirectory,
    env: Environment,
    rendezvous: HolderRendezvous | None = None,
) -> RestoreResult:
    """Restore a shop with new keys that shut out the old machine. The recovery key stays valid.

    *source* is a member's address or invitation, a backup file, a directory or an S3 URL. If it is empty or our own
    address, the holders are awaited at *rendezvous*, which by default goes by the settings in *data_dir*.

    Raises:
        SeveralBranchesError: The operator must choose one.
        NodeError, StorageError: Nothing was changed.
    """
    rendezvous = rendezvous or HolderRendezvous(load_local_config(data_dir))
    with _replace_node(data_dir, env) as (staging, previous_path):
        with tempfile.TemporaryDirectory(dir=staging.path) as scratch:
            result = asyncio.run(_SheetRestore(options, Path(scratch), env, rendezvous).run(source, staging))
        return replace(result, previous_path=previous_path)


def restore_old_file(
    file: Path, passphrase: str | None, data_dir: DataDirectory, env: Environment, before_ms: int | None = None
) -> RestoreResult:
    """Restore a backup file of release 0.3 with its own keys. Raises NodeError or StorageError.

    The node then finds later changes at its holders, as an old disk image does, and asks for the recovery sheet.
    """
    with _replace_node(data_dir, env) as (staging, previous_path):
        info = old_files.extract(file, passphrase, staging)
        if before_ms is not None and before_ms < info.created_at_ms:
            raise NodeError(TOO_EARLY_MESSAGE)
        if b"postgres" in staging.config.read_bytes():
            # The restored database is SQLite; leave the PostgreSQL one untouched.
            config.update_setting(staging.config, "database_url", "")
        notes = []
        if keystore.is_newer_key_file(data_dir.keys, staging.keys):
            shutil.copy2(data_dir.keys, staging.keys)
            notes.append(Message("The existing keys are newer than those in the backup and were kept."))
        with closing(open_database(staging.database)) as database:
            period_ms = database.write(_record_restore, info.created_at_ms, before_ms, env.now_ms())
    return RestoreResult(info, previous_path, period_ms, notes=notes)


def has_backup(source: str, recovery_key: str, env: Environment) -> bool:
    """Return whether a member at *source*, or one whom they name, can show a backup. Raises NodeError."""

    async def search_holders(scratch: Path) -> bool:
        downloader = LogDownloader(scratch, env, lambda _: None)
        async with AsyncExitStack() as resources:
            sheet_search = SheetSearch(keystore.parse_recovery_key(recovery_key), 0, scratch, env, resources)
            for search in await sheet_search.find_owners(source, None):
                search.add_sources(downloader)
            for name in downloader.list_names():
                if await downloader.has_entry(name, 0):
                    return True
        return False

    with tempfile.TemporaryDirectory(prefix="coopnode-") as path:
        return asyncio.run(search_holders(Path(path)))


def load_local_config(data_dir: DataDirectory) -> config.NodeConfig:
    """Return the settings of a directory that is about to be restored, or the defaults if they are damaged."""
    try:
        return config.load_config(data_dir.config)
    except NodeError:
        return config.NodeConfig()


async def add_own_storage(reader: BackupReader, source: str, env: Environment) -> None:
    """Let *reader* use a backup file, or the stores in a directory or a bucket. Raises NodeError or OSError."""
    location = source
    if await asyncio.to_thread(os.path.isfile, source):
        location = tempfile.mkdtemp(dir=reader.downloader.directory.path)
        await asyncio.to_thread(files.extract_zip, Path(source), Path(location))
    try:
        stores = await own_stores.list_stores(location, env.now_ms)
    except StoreError as error:
        raise NodeError("Cannot read that storage: {reason}. Nothing was changed.", reason=error) from error
    for store in stores:
        store.label = store.label if location == source else Path(source).name
        await reader.downloader.add_own_store(store, reader.before_ms)


def account_for_branch(
    tx: Transaction, reader: BackupReader, branch: BackupBranch, missing: MissingBlobs | None
) -> None:
    """Record in a branch's database what it includes. An incomplete one stays reported, so that holders keep it."""
    sizes = reader.empty_sizes | branch.sizes
    if missing is not None:
        with fork_report.edit_report(tx) as report:
            report.newer_backups = report.newer_backups | {branch.name: sizes.pop(branch.name)}
            report.missing_documents = [*report.missing_documents, *(key.hex() for key in missing.message_ids)]
    state.account_for_generations(tx, sizes, branch.proofs)


def format_problems(problems: Iterable[Message]) -> str:
    """Join sentences in the current language."""
    return " ".join(problem.translate() for problem in problems)


class _SheetRestore:
    """One restore with the recovery sheet. *scratch* is a directory for temporary data."""

    def __init__(self, options: RestoreOptions, scratch: Path, env: Environment, rendezvous: HolderRendezvous) -> None:
        self._options = options
        self._scratch = scratch
        self._env = env
        self._rendezvous = rendezvous
        self._seeds = [keystore.parse_recovery_key(options.recovery_key)]
        if options.previous_key.strip():
            self._seeds.append(keystore.parse_recovery_key(options.previous_key))
        self._reader = self._create_reader()

    async def run(self, source: str, staging: DataDirectory) -> RestoreResult:
        """Build the shop in *staging*."""
        async with AsyncExitStack() as resources:
            search = SheetSearch(
                self._seeds[0], self._reader.before_ms, self._scratch, self._env, resources, self._rendezvous.confirm
            )
            if source.startswith(("/", ".")) or re.match("https?://[^/]*@", source):
                branches = await self._read_own_storage(source, search)
            else:
                branches = await self._read_from_members(source, search)
            if self._reader.downloader.has_given_up:
                self._reader.note(
                    Message("If orders are missing, run `coopnode restore` with --patient, which can take long.")
                )
            branch = self._choose(branches)
            self._drop_invented_keys(branch)
            self._warn_of_replaced_key(branch)
            keys = self._recover_keys(branch)
            missing = await self._reader.complete(branch)
        now_ms = self._env.now_ms()
        for path in branch.data_dir.path.iterdir():
            path.replace(staging.path / path.name)
        staging.database.chmod(0o600)
        keystore.save_keys(staging.keys, keys, self._options.key_passphrase, self._env.random_bytes)
        with closing(open_database(staging.database)) as database:
            database.write(_prepare_new_keys, keys, search.addresses)
            database.write(account_for_branch, self._reader, branch, missing)
            database.write(status.record_sheet_test, now_ms)
            period_ms = database.write(_record_restore, branch.time_ms, self._options.before_ms, now_ms)
        pause_restored_destinations(staging, self._env)
        info = BackupInfo(config.load_config(staging.config).name, keys.identity.member_id.hex(), "", branch.time_ms)
        notes = [
            Message("Not restored, but kept until you run `coopnode recover`: {branch}", branch=describe_branch(other))
            for other in branches
            if other is not branch and not other.is_single_copy
        ]
        return RestoreResult(info, None, period_ms, self._reader.downloader.problems, notes)

    def _create_reader(self) -> BackupReader:
        path = Path(tempfile.mkdtemp(dir=self._scratch))
        downloader = LogDownloader(
            path, self._env, self._rendezvous.report_progress, is_patient=self._options.is_patient
        )
        return BackupReader(downloader, self._seeds, self._options.before_ms, self._options.branch)

    async def _read_own_storage(self, source: str, sheet_search: SheetSearch) -> list[BackupBranch]:
        """Read a file, directory or bucket. It may be old, so then ask the members whom it knows."""
        await add_own_storage(self._reader, source, self._env)
        branches = await self._reader.find_branches()
        newest = next((branch for branch in branches if branch.holder_addresses), None)
        if newest is None:
            return branches
        self._rendezvous.report_progress(Message("Asking the members for newer changes."))
        settings = load_local_config(newest.data_dir)
        own_url = settings.public_url or f"http://{settings.host}"
        search = await sheet_search.ask_known_members(
            newest.coop_id, newest.member_id, newest.holder_addresses, own_url
        )
        if search is None:
            self._reader.note(Message("No member's node answered and accepted this key, so none was asked for more."))
            return branches
        return await self._read_holders(search, self._reader)

    async def _read_from_members(self, source: str, sheet_search: SheetSearch) -> list[BackupBranch]:
        self._rendezvous.report_progress(Message("Asking the members for your backup."))
        found: list[BackupBranch] = []
        readers = {search: self._create_reader() for search in await sheet_search.find_owners(source, self._rendezvous)}
        if len(readers) > 1:
            readers = await _exclude_impostors(readers)
        for search, reader in readers.items():
            branches = await self._read_holders(search, reader)
            if len(readers) > 1:  # A holder can show the true backup under a co-op of their own making.
                branches = [branch for branch in branches if branch.coop_id == search.coop_id]
            if found and branches:
                raise NodeError(
                    "Several co-ops or members claim to be yours, so someone is lying, perhaps with your old disk. "
                    "Nothing was changed. Ask a member whom you know for their address, or to export your backup."
                )
            if not found:
                found = branches
                self._reader = reader
        return found

    async def _read_holders(self, search: HolderSearch, reader: BackupReader) -> list[BackupBranch]:
        reader.identity = search.identity
        search.add_sources(reader.downloader)
        if reader.downloader.list_names():
            self._rendezvous.report_progress(Message("Reading the backup."))
        branches = await reader.find_branches()
        source_count = len(reader.downloader.sources)
        # From all branches, because the newest may be a thief's.
        holders = {member_id: name for branch in branches for member_id, name in branch.holders.items()}
        addresses = [address for branch in branches for address in branch.holder_addresses]
        await search.ask_holders_in_backup(holders, addresses)
        reader.identity = search.identity
        search.add_sources(reader.downloader)
        if len(reader.downloader.sources) > source_count:
            branches = await reader.find_branches()
        search.report_silent(reader.downloader)
        if places := sorted(source.store.label for source in reader.downloader.sources if source.listing):
            # A member who is the only one asked can hide the others. Only the owner would know.
            text = Message(
                "Copies found at: {places}. If you expected more, try another member's address.",
                places=", ".join(places),
            )
            self._rendezvous.report_progress(text)
        return branches

    def _choose(self, branches: Sequence[BackupBranch]) -> BackupBranch:
        problems = self._reader.downloader.problems
        if not branches and self._options.before_ms and not problems:
            raise NodeError(TOO_EARLY_MESSAGE)
        if not branches:
            text = Message(
                "No backup for this recovery key was found, and nothing was changed. {problems} Try again when more "
                "members' nodes are running. To get back only your membership and products, run `coopnode recover` "
                "with --member.",
                problems=format_problems(problems),
            )
            raise NodeError(text, code="no_backup")
        if not self._options.branch and self._reader.identity is not None:
            # Only the sheet begins an era, so its owner has already decided against the earlier ones.
            authentic = filter(self._reader.is_authentic, branches)
            era = max((backups.get_era(branch.name) for branch in authentic), default=0)
            branches = [branch for branch in branches if backups.get_era(branch.name) >= era]
        return choose_branch(branches, self._options.branch)

    def _drop_invented_keys(self, branch: BackupBranch) -> None:
        """Build only on key changes that follow from the backup's own, since any past tellers can sign a roster.

        A key that the members have really voted in comes with another sheet.
        """
        claimed = self._reader.identity
        own = branch.keys.identity
        if claimed is None or own.current.next_hash != keystore.hash_recovery_key(self._seeds[0]):
            return
        signed = resolve_identity((*own.log, *claimed.branches), own.member_id, own.current.statement_id)
        if claimed.current not in signed.branches:
            self._reader.identity = signed
            self._reader.note(
                Message("The member who was asked first has shown a false key of yours. Tell the others.")
            )

    def _warn_of_replaced_key(self, branch: BackupBranch) -> None:
        identity = self._reader.identity
        if identity and backups.get_epoch(branch.name) < identity.current.epoch and not self._options.before_ms:
            text = Message(
                "This backup bears a key that you have since replaced. It lacks all later changes, and anyone with an "
                "old disk could have written and dated it. Check your prices and bank details."
            )
            self._reader.note(text)

    def _recover_keys(self, branch: BackupBranch) -> MemberKeys:
        """Return keys of a new era. Raises NodeError if the recovery key has been replaced."""
        last_era = backups.get_era(branch.name)
        known = self._reader.identity
        if known is None:  # No member has told us of earlier restores, but the names of the logs do.
            eras = map(backups.get_era, self._reader.downloader.list_names())
            last_era = min(max(eras), last_era + MAX_SKIPPED_ERAS)
        else:  # A holder with release 0.3 may have been shown a key of the next era, and could publish that.
            last_era = min(max(last_era, known.current.era + 1), known.current.era + MAX_SKIPPED_ERAS)
        seed = self._seeds[0]
        identity = known or branch.keys.identity
        if identity.current.next_hash != keystore.hash_recovery_key(seed):
            raise NodeError(
                "This key opens the backup, but no member's node has confirmed it as your current one. Try again when "
                "one is running or, if the sheet replaces a lost one, when their vote has ended. Nothing was changed."
            )
        no_keys = MemberKeys(b"", b"", ())
        keys = keystore.recover_keys(no_keys, identity, self._env.random_bytes, seed, None, last_era=last_era)
        backup_key = derive_encryption_public_key(derive_backup_secret(seed))
        return replace(keys, vault_seeds=branch.keys.vault_seeds, backup_key=backup_key)


async def _exclude_impostors(readers: Mapping[HolderSearch, BackupReader]) -> dict[HolderSearch, BackupReader]:
    """Of several members who announce one recovery key, keep those with a backup that it opens, and name the rest.

    Anyone can announce the key's hash, and then take any time to deliver logs of their own.
    """

    async def is_owner(search: HolderSearch) -> bool:
        search.add_sources(readers[search].downloader)
        with suppress(TimeoutError):
            async with asyncio.timeout(OWNER_PROOF_TIMEOUT_S):
                return await readers[search].has_backup_of(search.identity.member_id)
        return False

    results = await asyncio.gather(*map(is_owner, readers))
    owners = dict(compress(readers.items(), results))
    for reader in owners.values():
        for impostor in readers.keys() - owners.keys():
            reader.note(
                Message("{name} claims your recovery key as theirs. Tell the members.", name=impostor.owner_name)
            )
    return owners


@contextmanager
def _replace_node(data_dir: DataDirectory, env: Environment) -> Iterator[tuple[DataDirectory, Path | None]]:
    """Yield a directory to fill, and where an existing node will go. That is untouched unless the block succeeds."""
    data_dir.create()
    with data_dir.lock():
        data_dir.finish_restore()
        shutil.rmtree(data_dir.incoming, ignore_errors=True)
        previous_name = f"{PREVIOUS_PREFIX}{files.format_timestamp(env.now_ms())}"
        try:
            staging = DataDirectory(data_dir.incoming)
            staging.create()
            yield staging, data_dir.path / previous_name if data_dir.exists() or data_dir.database.exists() else None
            archive.end_sessions(staging)  # Do not revive sessions that ended after the backup.
            staging.high_water.unlink(missing_ok=True)
            # Listings published after the backup refer to these images.
            ImageStore(staging.images).import_own_images(ImageStore(data_dir.images))
            data_dir.commit_restore(previous_name)
        except BaseException:
            if not data_dir.is_restoring:
                shutil.rmtree(data_dir.incoming, ignore_errors=True)
            raise


def _prepare_new_keys(tx: Transaction, keys: MemberKeys, addresses: Iterable[PeerAddressRow]) -> None:
    ChangeLog(tx.connection).disable()
    own_records.rebuild_inventory_index(tx, keys.identity.member_id)
    for stored_key in tx.relay.list_keys():  # the old machine may be in a thief's hands
        tx.relay.delete_key(stored_key.key_id)
    for address in addresses:
        tx.peers.add_invitation_url(address.url)


def _record_restore(tx: Transaction, last_change_ms: int, before_ms: int | None, now_ms: int) -> tuple[int, int]:
    """Record and return the period whose changes may be missing."""
    if before_ms is not None:
        catalog_merge.distrust_offers(tx, now_ms)
        suspect_threads.start_watch(tx, now_ms)
    # A last change that is dated in the future was made by a wrong clock, and may be as old as its snapshot.
    since_ms = last_change_ms if last_change_ms <= now_ms + MAX_CLOCK_SKEW_MS else now_ms - CHAIN_MS
    restore_detection.record_missing_period(tx, since_ms, now_ms)
    return since_ms, now_ms
