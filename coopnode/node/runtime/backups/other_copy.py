"""Merge another copy of this shop into this one: its orders, invoices, order links and catalog changes.

The copy is a data directory, a backup file, or a branch of the continuous backup that this database does not account
for. It is first unpacked into a scratch directory, so the source is only ever read.
"""

from __future__ import annotations

import asyncio
import shutil
from contextlib import AsyncExitStack, closing
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.p2p.request_handlers import handle_request
from coopnode.node.runtime.backups import hooks, old_files, own_backup, restore, state, status
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import DismissOtherCopy, MergeOtherCopy, MergeResult
from coopnode.node.state import catalog_history, catalog_merge, destinations, fork_report
from coopnode.node.state.catalog_merge import BranchDownload
from coopnode.node.state.context import NodeContext
from coopnode.node.state.local_coop_state import load_all_keys
from coopnode.node.state.publisher import OWN_STREAMS
from coopnode.node.state.rpc import mutation
from coopnode.node.storage import Transaction, instance_ids, open_database
from coopnode.node.storage.engines import open_read_only
from coopnode.node.storage.image_store import ImageStore
from coopnode.node.storage.row_copies import copy_private_part
from coopnode.protocol.catalog.head import SignedHead, check_not_future, decode_head, verify_head
from coopnode.protocol.durations import MINUTE_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.messages import TrieResponse

if TYPE_CHECKING:
    from coopnode.node.runtime.node_runtime import NodeRuntime


def merge_offline(context: NodeContext, request: MergeOtherCopy) -> MergeResult:
    """Run the operation while no node is running. Raises NodeError or StorageError."""
    with own_backup.use_scratch(context):
        problems = _unpack(context, request)
        return replace(context.write_offline(merge_unpacked, context, request), problems=problems)


async def merge_on_node(node: NodeRuntime, request: MergeOtherCopy) -> MergeResult:
    """Run the operation on a running node, which goes on selling. Raises NodeError or StorageError."""
    with own_backup.use_scratch(node.context):
        problems = await asyncio.to_thread(_unpack, node.context, request)
        return replace(await node.transact(request), problems=problems)


def _unpack(context: NodeContext, request: MergeOtherCopy) -> list[Message]:
    """Put the copy as a data directory into the scratch directory, and return what could not be read."""
    context.require_member()
    source = DataDirectory(Path(request.path))
    target = _get_copy(context)
    problems = []
    if request.path and context.is_tenant:
        raise InvalidInputError("A hosted shop cannot read its host's files. Use your recovery sheet instead.")
    if not request.path and context.config.database_url:
        raise InvalidInputError("This shop's data is in PostgreSQL, which other members do not back up.")
    if not request.path or (source.path.is_file() and not old_files.is_old_file(source.path)):
        problems = asyncio.run(_rebuild_branch(context, request))
    elif source.path.is_file():
        target.create()
        old_files.extract(source.path, request.secret, target)
    else:
        _copy_data_directory(source, target)
    with closing(open_database(target.database)) as database:  # migrates a copy from an earlier release
        for number in OWN_STREAMS:
            database.write(catalog_history.reinstate_rejected_head, context.publisher.stream._replace(number=number))
        if request.path and not database.read(_is_same_shop, context):
            raise InvalidInputError("{path} is not a copy of this shop. Nothing was changed.", path=request.path)
    return problems


def _get_copy(context: NodeContext) -> DataDirectory:
    return DataDirectory(context.data_dir.other_copies / "copy")


def _copy_data_directory(source: DataDirectory, target: DataDirectory) -> None:
    if not source.database.is_file():
        raise InvalidInputError(
            "{path} is neither a data directory nor a backup file. If it keeps its data in PostgreSQL, first run "
            "`coopnode --home {path} db migrate sqlite`.",
            path=source.path,
        )
    if SocketRpcClient.find(source) is not None:
        raise NodeError("The node in {path} is running. Stop it first: `coopnode stop`.", path=source.path)
    target.create()
    for suffix in ("", "-wal"):
        if (file := source.path / f"{source.database.name}{suffix}").exists():
            shutil.copyfile(file, target.path / file.name)
    ImageStore(target.images).import_own_images(ImageStore(source.images))


async def _rebuild_branch(context: NodeContext, request: MergeOtherCopy) -> list[Message]:
    """Rebuild a backup file, or else a branch of the continuous backup that this shop's database lacks."""
    reader = own_backup.create_reader(context, request.secret or "", request.branch)
    async with AsyncExitStack() as resources:
        if request.path:
            await restore.add_own_storage(reader, request.path, context.env)
            branches = await reader.find_branches()
        else:
            await resources.enter_async_context(own_backup.connect_stores(reader, context))
            # A branch that was dismissed can still be asked for by name.
            known_sizes = {} if request.branch else context.database.read(state.load_state).known_sizes
            branches = await reader.find_branches(known_sizes)
        if not branches:
            raise NodeError(
                "No backup of another copy was found, and nothing was changed. {problems} Check the recovery key, or "
                "try again when more members' nodes are running.",
                problems=restore.format_problems(reader.downloader.problems),
            )
        try:  # One at a time, because another may be a thief's.
            branch = restore.choose_branch(branches, request.branch)
        except restore.SeveralBranchesError as error:
            text = Message(
                "{error} {branches}", error=error.message, branches=restore.format_problems(error.branches.values())
            )
            raise InvalidInputError(text, code=error.code).for_field("branch") from error
        missing = await reader.complete(branch)
    with closing(open_database(branch.data_dir.database)) as database:
        database.write(restore.account_for_branch, reader, branch, missing)
    branch.data_dir.path.rename(_get_copy(context).path)
    return reader.downloader.problems


def _is_same_shop(source: Transaction, context: NodeContext) -> bool:
    """Every member's database holds our catalog, but only a copy of ours has had a run in common or signed it."""
    runs = instance_ids.get_recorded_ids(source.meta, instance_ids.RUN_IDS_KEY)
    own_runs = context.database.read(lambda tx: instance_ids.get_recorded_ids(tx.meta, instance_ids.RUN_IDS_KEY))
    is_related = bool(runs & own_runs) or any(head.instance in runs for head in _list_heads(source, context))
    return is_related and source.meta.get("coop_id") == context.require_coop().coop_id


def merge_unpacked(tx: Transaction, context: NodeContext, request: MergeOtherCopy) -> MergeResult:
    """Merge the copy in the scratch directory, all or nothing."""
    copy = _get_copy(context)
    ImageStore(context.data_dir.images).import_own_images(ImageStore(copy.images))
    with open_read_only(copy.database) as source:
        try:
            for head in _list_heads(source, context):
                _merge_catalog(tx, context, source, head)
            orders = list(chain.from_iterable(hooks.merge_orders.run(tx, context, source)))
            for head in _list_heads(source, context):
                if catalog_merge.may_lack_sales(tx, source, head, has_added_orders=bool(orders)):
                    catalog_merge.report_stock(tx, _compare_catalog(tx, source, head))
        except ProtocolError as error:
            raise NodeError("That copy is damaged: {detail}. Nothing was changed.", detail=error.detail) from error
        _add_missing_documents(tx, source)
        with destinations.review_additions(tx, context, context.env):
            # The operator vouches for a file or a directory. A branch of the continuous backup may be a thief's.
            hooks.adopt_private_state.run(tx, context, source, is_trusted=bool(request.path))
        _update_report(tx, context, source)
    context.process_pending(tx)
    return MergeResult(sorted(order_id.hex() for order_id in orders), list(status.describe_conflicts(tx)))


def _add_missing_documents(tx: Transaction, source: Transaction) -> None:
    """Take the documents that an earlier restore did not get, and remember those that *source* lacks as well."""
    with fork_report.edit_report(tx) as report:
        wanted = dict.fromkeys([*report.missing_documents, *fork_report.load_report(source).missing_documents])
        report.missing_documents = [key for key in wanted if not copy_private_part(tx, source, bytes.fromhex(key))]


def _list_heads(source: Transaction, context: NodeContext) -> list[SignedHead]:
    """Return the heads of our catalog whose records a database holds."""
    states = (source.catalogs.get_stream(context.publisher.stream._replace(number=number)) for number in OWN_STREAMS)
    return [decode_head(state.head) for state in states if state is not None and state.head is not None]


def _merge_catalog(tx: Transaction, context: NodeContext, source: Transaction, head: SignedHead) -> None:
    """Merge a copy's catalog as if a peer had it. The operator vouches for the copy, so any key of ours counts."""
    if catalog_history.is_known(tx, head):
        return
    coop = context.require_coop()
    verify_head(head, coop.coop_id, load_all_keys(tx, source, coop, context.member_id))
    check_not_future(head, context.env.now_ms())
    differences = _compare_catalog(tx, source, head)
    if catalog_merge.may_undo_sales(tx, source, head):
        catalog_merge.report_stock(tx, differences)
    context.publisher.notice_other_copy(tx, head.version.rev // 1_000)
    context.publisher.merge_branch(tx, head, differences)


def _compare_catalog(tx: Transaction, source: Transaction, head: SignedHead) -> catalog_merge.BranchRecords:
    download = BranchDownload(tx, head)
    while not download.walk.is_done:
        for request in download.walk.next_requests():
            response = handle_request(source, request)
            assert isinstance(response, TrieResponse)
            download.receive(tx, request, response)
    return download.records


def _update_report(tx: Transaction, context: NodeContext, source: Transaction) -> None:
    """Stop reporting another copy if *source* is that copy, rather than an old backup."""
    saved = state.load_state(source)
    sizes = saved.known_sizes
    state.account_for_generations(tx, sizes, saved.proofs)  # a holder may not have shown them yet
    # The continuous backup is some seconds behind the catalog.
    covered_ms = max((head.version.rev // 1_000 + MINUTE_MS for head in _list_heads(source, context)), default=0)
    with fork_report.edit_report(tx) as report:
        report.newer_backups = {
            name: size for name, size in report.newer_backups.items() if size > state.get_included_size(sizes, name)
        }
        if covered_ms >= report.other_copy_ms:
            report.forget_other_copy()


def dismiss_other_copy(tx: Transaction, context: NodeContext, request: DismissOtherCopy) -> None:
    """Stop reporting another copy and its conflicts, and let the holders delete its branch of the backup."""
    state.account_for_generations(tx, fork_report.load_report(tx).newer_backups, {})
    fork_report.clear_report(tx)


async def dismiss_on_node(node: NodeRuntime, request: DismissOtherCopy) -> None:
    """Run the operation on a running node. A thief who was just shut out may have a branch that is not reported yet."""
    if (await node.read(fork_report.load_report)).is_shut_out:
        await node.continuous_backup.compare_now()
    await node.transact(request)


OPERATIONS = (
    mutation(MergeOtherCopy, merge_unpacked, on_node=merge_on_node),
    mutation(DismissOtherCopy, dismiss_other_copy, on_node=dismiss_on_node),
)
