"""Restores a shop from its continuous backup, with the recovery key or onward from a backup file.

The shop is rebuilt in a separate directory, and moved into place only if that succeeds.
"""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import tempfile
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import aclosing, asynccontextmanager, closing
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common import config as config_module
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.core import backup_secret, catalog_merge, fork_report, keystore, own_records, suspect_threads
from coopnode.core.context import NodeContext
from coopnode.core.keystore import MemberKeys
from coopnode.node.backups import export, own_stores
from coopnode.node.backups.reader import BackupReader, FileBase, StoredCopy
from coopnode.node.backups.records import SETTINGS_FILES
from coopnode.node.backups.rendezvous import HolderRendezvous
from coopnode.node.backups.search import HolderSearch, SheetSearch
from coopnode.node.backups.stores import (
    MAX_GENERATIONS,
    MAX_SEARCHED_MEMBERS,
    BackupStore,
    StoreError,
    get_era,
    list_own_locations,
    rank_holders,
)
from coopnode.node.backups.writer import load_state, save_state, skip_past
from coopnode.p2p.peer_client import PeerClient
from coopnode.protocol.crypto.encryption import derive_backup_secret, derive_encryption_public_key
from coopnode.storage import Transaction, open_database
from coopnode.storage.change_log import ChangeLog
from coopnode.storage.image_store import ImageStore
from coopnode.storage.tables.peers import PeerAddressRow

TOO_EARLY_MESSAGE = Message("The backup does not go back that far. Choose a later time. Nothing was changed.")


class CatchUpResult(Struct, frozen=True):
    """How far a restore got."""

    time_ms: int | None
    """The time of the last change that was applied; None if the stores had none."""
    problems: list[Message]

    notes: list[Message] = []


async def restore_from_sheet(
    source: str,
    recovery_key: str,
    staging: DataDirectory,
    env: Environment,
    passphrase: str | None,
    before_ms: int | None,
    previous_key: str,
    rendezvous: HolderRendezvous,
) -> CatchUpResult:
    """Build the shop in the empty directory *staging*, with new keys that shut out the old machine.

    *source* is a member's address or invitation, a holder's export, a directory or an S3 URL. If it is empty or our own
    address, the holders are awaited at *rendezvous*. *passphrase* encrypts the new keys. With *before_ms*, later
    changes are left out. *previous_key* opens backups from before the recovery key was replaced. The recovery key stays
    valid. Raises NodeError or StorageError.
    """
    seed = keystore.parse_recovery_key(recovery_key)
    seeds = [seed, keystore.parse_recovery_key(previous_key)] if previous_key.strip() else [seed]
    rebuilt = DataDirectory(staging.path / "rebuilt")
    reader = BackupReader(seeds, None, before_ms)
    shop = None
    keys = None
    addresses = []
    if is_own_storage(source):
        async with _open_storage(source, staging, env) as stores:
            await _add_stores(reader, stores)
            shop = await reader.rebuild(rebuilt)
            if shop is not None and shop.keys is not None:  # The storage may have been disconnected long ago.
                keys = _recover_from_snapshot(shop.keys, reader, seed, env)
                count = len(reader.copies)
                rendezvous.report_progress(Message("Asking the members for newer changes."))
                async with _ask_known_members(reader, rebuilt, keys, env):
                    if len(reader.copies) > count:
                        shop = await reader.rebuild(rebuilt)
    else:
        sheet_search = SheetSearch(seeds, before_ms, staging.path, env, rendezvous)
        async with aclosing(sheet_search.iter_results(source)) as searches:
            async for search in searches:
                reader = search.reader
                if reader.copies:
                    rendezvous.report_progress(Message("Reading the backup."))
                if shop := await reader.rebuild(rebuilt):
                    keys = search.keys
                    break
        addresses = sheet_search.addresses
    if shop is None and before_ms and not reader.problems:
        raise NodeError(TOO_EARLY_MESSAGE)
    if shop is None or shop.keys is None or keys is None:
        raise NodeError(
            Message(
                "No backup for this recovery key was found, and nothing was changed. {problems} Try again when more "
                "members' nodes are running. To get back only your membership and products, run `coopnode recover` "
                "with --member.",
                problems=" ".join(problem.translate() for problem in reader.problems),
            ),
            code="no_backup",
        )
    keys = replace(
        keys, vault_seeds=shop.keys.vault_seeds, backup_key=derive_encryption_public_key(derive_backup_secret(seed))
    )
    _install(rebuilt, staging)
    with closing(open_database(staging.database)) as database:
        database.write(_finish, keys.identity.member_id, reader.get_accounted_sizes())
        if before_ms is not None:
            database.write(_distrust_later_changes, env.now_ms())
        database.write(backup_secret.renew_secret, env)
        database.write(_prepare_new_keys, addresses)
    keystore.save_keys(staging.keys, keys, passphrase, env.random_bytes)
    return CatchUpResult(shop.time_ms, reader.problems, reader.notes)


async def catch_up(staging: DataDirectory, keys: MemberKeys, env: Environment, before_ms: int | None) -> CatchUpResult:
    """Apply the changes made since the backup file that is extracted in *staging*. Raises StorageError."""
    rebuilt = DataDirectory(staging.path / "rebuilt")
    result, sizes = await _fetch_newer(staging, rebuilt, keys, env, before_ms)
    if result.time_ms is not None:
        _install(rebuilt, staging)
    shutil.rmtree(rebuilt.path, ignore_errors=True)
    _finish_catching_up(staging, keys, sizes)
    if before_ms is not None:
        with closing(open_database(staging.database)) as database:
            database.write(_distrust_later_changes, env.now_ms())
    return result


async def rebuild_if_outdated(
    copy: DataDirectory, rebuilt: DataDirectory, keys: MemberKeys, env: Environment
) -> int | None:
    """If the backup is ahead of a copied data directory, fill *rebuilt* and return the time of the last change."""
    result, sizes = await _fetch_newer(copy, rebuilt, keys, env, None)
    # What was written with keys that we have since revoked may be a thief's.
    if result.time_ms is None or get_era(max(sizes)) < keys.identity.current.era:
        return None
    _finish_catching_up(rebuilt, keys, sizes)
    return result.time_ms


async def rebuild_other_branches(context: NodeContext, seed: bytes, directory: Path) -> None:
    """Rebuild each store's newest generation that this shop's database lacks, in a subdirectory of *directory*.

    *seed* is the recovery key. Raises NodeError if there is no such generation that can be read.
    """
    env = context.env
    search = BackupReader([seed], context.keys.identity, None)
    locations = list_own_locations(context.config)
    await _add_stores(search, [own_stores.open_store(place, context.member_id, env.now_ms) for place in locations])
    has_rebuilt = False
    async with _ask_known_members(search, context.data_dir, context.keys, env):
        for number, copy in enumerate(context.database.read(_select_other_branches, search.copies)):
            target = DataDirectory(directory / str(number))
            reader = BackupReader([seed], context.keys.identity, None)
            reader.copies.append(copy)
            if await reader.rebuild(target) is None:
                shutil.rmtree(target.path)
            else:
                with closing(open_database(target.database)) as database:
                    database.write(save_state, [], reader.get_accounted_sizes())
                has_rebuilt = True
            search.problems += reader.problems
    if not has_rebuilt:
        raise NodeError(
            Message(
                "No backup of another copy was found, and nothing was changed. {problems} Check the recovery key, or "
                "try again when more members' nodes are running.",
                problems=" ".join(problem.translate() for problem in search.problems),
            )
        )


def _select_other_branches(tx: Transaction, copies: Iterable[StoredCopy]) -> list[StoredCopy]:
    known_sizes = load_state(tx).known_sizes
    reported = fork_report.load_report(tx).newer_backups
    newest = {
        copy.store: copy
        for copy in sorted(copies, key=lambda copy: (copy.stored.is_complete, copy.stored.name))
        if copy.stored.name in reported or copy.stored.size > known_sizes.get(copy.stored.name, 0)
    }
    return list({(copy.stored.name, copy.stored.size): copy for copy in newest.values()}.values())


async def _fetch_newer(
    old: DataDirectory, rebuilt: DataDirectory, keys: MemberKeys, env: Environment, before_ms: int | None
) -> tuple[CatchUpResult, dict[str, int]]:
    with closing(open_database(old.database)) as database:
        base = database.read(_load_base, old)
    if base is None:
        return CatchUpResult(None, []), {}
    reader, config = BackupReader(base, None, before_ms), config_module.load_config(old.config)
    member_id = keys.identity.member_id
    await _add_stores(
        reader, [own_stores.open_store(location, member_id, env.now_ms) for location in list_own_locations(config)]
    )
    async with _ask_known_members(reader, old, keys, env):
        shop = await reader.rebuild(rebuilt)
    sizes = {name: size for name, size in reader.get_accounted_sizes().items() if base.can_open(name)}
    return CatchUpResult(None if shop is None else shop.time_ms, reader.problems, reader.notes), sizes


def _finish_catching_up(data_dir: DataDirectory, keys: MemberKeys, sizes: Mapping[str, int]) -> None:
    with closing(open_database(data_dir.database)) as database:
        database.write(_finish, keys.identity.member_id, sizes)
        for name in sizes:
            database.write(skip_past, name)


@asynccontextmanager
async def _ask_known_members(
    reader: BackupReader, data_dir: DataDirectory, keys: MemberKeys, env: Environment
) -> AsyncIterator[None]:
    """Add the copies of the members whom a database knows. They can be read until the block ends."""
    config, member_id = config_module.load_config(data_dir.config), keys.identity.member_id
    with closing(open_database(data_dir.database)) as database:
        context = NodeContext(data_dir, replace(keys, signing_seed=b""), config, env, database)  # writes nothing
        context.keys, membership = keys, context.membership
        members = (
            {}
            if membership is None
            else database.read(rank_holders, membership.roster, member_id, MAX_SEARCHED_MEMBERS)
        )
    async with PeerClient(context, config.public_url or f"http://{config.host}") as client:
        if membership is not None:
            search = HolderSearch(reader)
            await search.ask(client, membership, members)
            search.report_failures()
        yield


def _recover_from_snapshot(keys: MemberKeys, reader: BackupReader, seed: bytes, env: Environment) -> MemberKeys:
    """Return new keys. No member has told us of earlier restores, but the names of the generations do."""
    last_era = min(
        max(get_era(copy.stored.name) for copy in reader.copies), keys.identity.current.era + MAX_GENERATIONS
    )
    return keystore.recover_keys(keys, keys.identity, env.random_bytes, seed, None, last_era=last_era)


def is_own_storage(source: str) -> bool:
    """Return whether a source is a path or an S3 URL rather than a member's address."""
    return source.startswith(("/", ".")) or bool(re.match("https?://[^/]*@", source))


@asynccontextmanager
async def _open_storage(source: str, staging: DataDirectory, env: Environment) -> AsyncIterator[list[BackupStore]]:
    """Yield the stores in a holder's export, a directory or a bucket. Raises NodeError."""
    with tempfile.TemporaryDirectory(dir=staging.path) as scratch:
        location = source
        if await asyncio.to_thread(os.path.isfile, source):
            await asyncio.to_thread(export.extract_export, Path(source), Path(scratch))
            location = scratch
        try:
            stores = await own_stores.list_stores(location, env.now_ms)
        except StoreError as error:
            raise NodeError(
                Message("Cannot read that storage: {reason}. Nothing was changed.", reason=error)
            ) from error
        if location != source:
            for store in stores:
                store.label = Path(source).name
        yield stores


async def _add_stores(reader: BackupReader, stores: Iterable[BackupStore]) -> None:
    for store in stores:
        try:
            reader.copies += (StoredCopy(store, stored) for stored in await store.list_generations(reader.before_ms))
        except StoreError as error:
            reader.report(store.label, error)


def _load_base(tx: Transaction, data_dir: DataDirectory) -> FileBase | None:
    secret, changes = backup_secret.load_secret(tx), ChangeLog(tx.connection)
    generations = load_state(tx).generations if changes.is_enabled() else ()
    positions = {generation.name: generation.position for generation in generations}
    return None if secret is None else FileBase(data_dir, secret, positions, changes.get_last_seq() if positions else 0)


def _install(rebuilt: DataDirectory, staging: DataDirectory) -> None:
    ImageStore(staging.images).import_own_images(ImageStore(rebuilt.images))
    for name in (rebuilt.database.name, *SETTINGS_FILES):
        if (rebuilt.path / name).exists():
            (rebuilt.path / name).replace(staging.path / name)
    shutil.rmtree(rebuilt.path)
    staging.database.chmod(0o600)


def _finish(tx: Transaction, member_id: bytes, sizes: Mapping[str, int]) -> None:
    ChangeLog(tx.connection).disable()
    save_state(tx, [], sizes)
    own_records.rebuild_inventory_index(tx, member_id)


def _distrust_later_changes(tx: Transaction, now_ms: int) -> None:
    catalog_merge.distrust_offers(tx, now_ms)
    suspect_threads.start_watch(tx, now_ms)


def _prepare_new_keys(tx: Transaction, addresses: Iterable[PeerAddressRow]) -> None:
    for stored_key in tx.relay.list_keys():  # the old machine may be in a thief's hands
        tx.relay.delete_key(stored_key.key_id)
    for address in addresses:
        tx.peers.add_invitation_url(address.url)
