"""Reads a working shop's own backup with its recovery sheet: to add another branch, or to test the sheet."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.p2p import join
from coopnode.node.runtime.backups import files, own_stores, restore, status
from coopnode.node.runtime.backups.download import LogDownloader
from coopnode.node.runtime.backups.reader import BackupReader
from coopnode.node.runtime.backups.search import HolderSearch, list_holder_addresses
from coopnode.node.runtime.backups.stores import list_own_locations
from coopnode.node.runtime.rpc_schemas import SheetTestResult, VerifyRecoverySheet
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import node_operation
from coopnode.node.storage import snapshot

if TYPE_CHECKING:
    from coopnode.node.runtime.node_runtime import NodeRuntime


@contextmanager
def use_scratch(context: NodeContext) -> Iterator[None]:
    """Provide the empty directory `DataDirectory.other_copies`. Raises NodeError if it is in use."""
    scratch = context.data_dir.other_copies
    with files.backup_lock(context.data_dir):
        shutil.rmtree(scratch, ignore_errors=True)
        scratch.mkdir(mode=0o700)
        try:
            yield
        finally:
            shutil.rmtree(scratch, ignore_errors=True)


def create_reader(context: NodeContext, recovery_key: str, short_name: str = "") -> BackupReader:
    """Return a reader without stores. Call it inside `use_scratch`. Raises NodeError for a mistyped key."""
    downloader = LogDownloader(context.data_dir.other_copies / "logs", context.env, lambda _: None)
    return BackupReader(downloader, [keystore.parse_recovery_key(recovery_key)], None, short_name)


@asynccontextmanager
async def connect_stores(reader: BackupReader, context: NodeContext) -> AsyncIterator[None]:
    """Let *reader* use the shop's own stores and its holders until the block ends."""
    for location in list_own_locations(context.config):
        store = own_stores.open_store(location, context.member_id, context.env.now_ms)
        await reader.downloader.add_own_store(store, 0)
    async with join.create_client(context) as client:
        if context.coop is not None:
            search = HolderSearch(context.keys.identity, 0)
            addresses = context.database.read(list_holder_addresses, context.member_id)
            await search.ask(client, context.coop, addresses)
            search.add_sources(reader.downloader)
            search.report_silent(reader.downloader)
        yield


def rehearse_restore(context: NodeContext, request: VerifyRecoverySheet) -> SheetTestResult:
    """Restore the shop into a scratch directory. Blocks, and raises NodeError or StorageError if that fails."""

    async def read_backup(reader: BackupReader) -> SheetTestResult:
        async with connect_stores(reader, context):
            places = sorted(source.store.label for source in reader.downloader.sources if source.logs)
            if not places:  # The sheet is still what opens the backup files.
                context.database.read(files.copy_shop, context)
                await restore.add_own_storage(reader, str(context.data_dir.single_copy), context.env)
            branches = await reader.find_branches()
            if not branches or await reader.complete(branches[0]) is not None:
                raise NodeError(
                    "The sheet is right, but the backup could not be restored in full. {problems}",
                    problems=restore.format_problems(reader.downloader.problems),
                )
        snapshot.verify_snapshot(branches[0].data_dir.database)
        return SheetTestResult(branches[0].time_ms, branches[0].order_count, places, reader.downloader.problems)

    seed = keystore.parse_recovery_key(request.recovery_key)
    if keystore.is_pending_recovery_key(context.keys, seed):
        raise InvalidInputError(
            "Your new sheet restores the shop only once it has taken effect. Until then, regularly copy your stopped "
            "node's data directory."
        ).for_field("recovery_key")
    if not keystore.is_current_recovery_key(context.keys, seed):
        raise InvalidInputError(
            "This is not your current recovery key. If you cannot find the latest sheet, run `coopnode recover "
            "--lost-sheet`."
        ).for_field("recovery_key")
    with use_scratch(context):
        return asyncio.run(read_backup(create_reader(context, request.recovery_key)))


def verify_sheet_offline(context: NodeContext, request: VerifyRecoverySheet) -> SheetTestResult:
    """Run the operation while no node is running."""
    result = rehearse_restore(context, request)
    context.write_offline(status.record_sheet_test, context.get_confirmed_time_ms())
    return result


async def _verify_sheet_on_node(node: NodeRuntime, request: VerifyRecoverySheet) -> SheetTestResult:
    result = await asyncio.to_thread(rehearse_restore, node.context, request)
    await node.write(status.record_sheet_test, node.context.get_confirmed_time_ms())
    return result


OPERATIONS = (node_operation(VerifyRecoverySheet, _verify_sheet_on_node),)
