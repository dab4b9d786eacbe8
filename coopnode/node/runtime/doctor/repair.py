"""Repair a data directory by salvaging readable data into a new database.

The damaged database is kept in `quarantine` until the operator deletes it. The new one is marked as restored from
backup, so the node syncs with its peers before publishing and asks them to redeliver all its messages
(protocol/spec/messaging.md). No peer has the orders of the shop's own site, so the backup from before the damage is
kept until the operator has added its orders.
"""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from msgspec import Struct

from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.node.p2p.join import restore_chain
from coopnode.node.runtime.backups.state import forget_generations
from coopnode.node.runtime.doctor import integrity_checks
from coopnode.node.runtime.doctor.data_directory_checks import DoctorReport, get_peer_urls
from coopnode.node.state import catalog_history, catalog_merge, high_water_mark, own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.high_water_mark import HighWaterMark
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.state.publisher import RECOVER_SINCE_KEY, RESTORED_AT_KEY
from coopnode.node.storage import StorageError, Transaction, instance_ids, open_database, salvage
from coopnode.node.storage.integrity import iter_corrupt_streams, iter_intact_records, list_garbled_settings
from coopnode.protocol.catalog import head
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.governance import blocks
from coopnode.protocol.p2p.items import ItemKind

QUARANTINE_DIR = "quarantine"
DATABASE_SUFFIXES = ("", "-wal", "-shm")
"""The file name suffixes of a SQLite database."""
REDELIVER_ALL_SINCE_MS = 100_000
"""Requesting redelivery since this time covers all messages."""
_OWN_ORDERS_NOTE = (
    "Other members do not have your own site's orders. Once the node has reached your backup, it asks you to add "
    "any that are missing with `coopnode recover`."
)


class RepairResult(Struct, frozen=True):
    """The outcome of a repair."""

    messages: tuple[str, ...]
    """Descriptions of the steps taken."""
    set_aside_dir: Path | None = None
    """Where the damaged database was moved."""


def repair_data_directory(data_dir: DataDirectory, report: DoctorReport, env: Environment) -> RepairResult:
    """Repair the problems in `report`. The caller must have exclusive access to the directory.

    Raises NodeError or StorageError, leaving the directory unchanged.
    """
    damaged = {result.component for result in report.results if result.is_repairable}
    messages: list[str] = []
    if damaged - {"index"} and config.load_config(data_dir.config).database_url:
        raise NodeError("This node uses PostgreSQL, which the doctor cannot repair. Restore a backup.")
    if damaged - {"index"}:
        if report.keys is None:
            raise NodeError("The database cannot be repaired until the key file can be opened. Fix that first.")
        _check_free_space(data_dir)
        summary, set_aside_dir = _rebuild_database(data_dir, report.keys.identity.member_id, env)
        messages += (result.message for result in report.errors if result.is_repairable)
        messages += (summary, _OWN_ORDERS_NOTE)
        messages += _recover_chain(data_dir, report.keys, env)
        messages.append(
            f"The damaged database was moved to {set_aside_dir}. Delete it once you are sure that nothing is missing."
        )
    else:
        set_aside_dir = None
    if damaged:
        shutil.rmtree(data_dir.index, ignore_errors=True)  # derived entirely from the database
        messages.append("The search index will be rebuilt at the next start.")
    return RepairResult(tuple(messages), set_aside_dir)


def _check_free_space(data_dir: DataDirectory) -> None:
    size_bytes = sum(path.stat().st_size for path in _database_files(data_dir.database))
    if data_dir.get_free_bytes() < size_bytes * 5 // 4:
        raise NodeError(
            "Repairing the database requires {size_bytes:,} MB of free disk space. Free some space and try again.",
            size_bytes=size_bytes * 5 // 4000000 + 1,
        )


def _database_files(database: Path) -> Iterator[Path]:
    yield from (path for suffix in DATABASE_SUFFIXES if (path := database.with_name(database.name + suffix)).exists())


def _rebuild_database(data_dir: DataDirectory, own_id: bytes, env: Environment) -> tuple[str, Path]:
    """Replace the damaged database. Return a summary and the directory that holds the old one."""
    new_path = data_dir.database.with_name("node.db.repairing")
    for leftover in _database_files(new_path):
        leftover.unlink()
    salvage.pad_truncated_file(data_dir.database)
    try:
        salvaged = salvage.salvage_database(data_dir.database, new_path)
        summary = f"Salvaged {salvaged.total():,} database rows. The node will fetch what other members have."
    except StorageError:
        if new_path.exists() and data_dir.get_free_bytes() < 1_000_000:
            raise
        summary = "Nothing could be salvaged, so a new database was created."
    with closing(open_database(new_path)) as database:
        database.write(_clean_salvaged_data, own_id, env)
    # a mark from another database tells the node that it was restored
    if high_water_mark.load_mark(data_dir.high_water) is None:
        high_water_mark.save_mark(data_dir.high_water, HighWaterMark(bytes(8), bytes(8), StreamVersion(0, 0)))
    return summary, _swap_database(data_dir, new_path, env)


def _recover_chain(data_dir: DataDirectory, keys: MemberKeys, env: Environment) -> Iterator[str]:
    """Fetch the governance blocks from peers if the salvaged ones no longer show that this node is a member."""
    context = NodeContext(data_dir, keys, config.load_config(data_dir.config), env, open_database(data_dir.database))
    with closing(context.database):
        if not context.is_member and not asyncio.run(
            restore_chain(context, context.database.read(get_peer_urls, context.member_id))
        ):
            yield (
                "Too little is left to run the shop. Restore it with your recovery sheet: run `coopnode recover` "
                "again. Only if you have no backup, run `coopnode coop join INVITATION` with another member's "
                "invitation, which brings back your products and your orders with members."
            )


def _swap_database(data_dir: DataDirectory, new_path: Path, env: Environment) -> Path:
    """Move the old database to a new timestamped directory and install the new one."""
    set_aside_dir = data_dir.path / QUARANTINE_DIR / str(env.now_ms())
    set_aside_dir.mkdir(parents=True, mode=0o700)
    files = list(_database_files(data_dir.database))
    for path in files:  # link first, so that a database exists at every moment
        try:
            os.link(path, set_aside_dir / path.name)
        except OSError:  # the file system has no hard links
            shutil.copy2(path, set_aside_dir / path.name)
    for path in files:
        if path != data_dir.database:
            path.unlink()  # SQLite would apply the old WAL to the new database
    new_path.replace(data_dir.database)
    return set_aside_dir


def _clean_salvaged_data(tx: Transaction, own_id: bytes, env: Environment) -> None:
    """Remove invalid data from the new database and mark it as restored."""
    for name in list_garbled_settings(tx):
        tx.meta.set(name, None)
    forget_generations(tx)
    salvage.delete_orphans(tx)
    bundle = tx.blocks.get_genesis()
    if bundle is None:
        tx.blocks.truncate_after(-1)  # Later blocks would be in the way when the chain is fetched again.
    elif tx.meta.get("coop_id") is None:
        tx.meta.set("coop_id", blocks.compute_coop_id(bundle))
    coop, last_valid_slot = integrity_checks.verify_chain(tx)
    if last_valid_slot is not None:
        tx.blocks.truncate_after(last_valid_slot)
    corrupt_rowids: dict[str, list[int]] = {}
    for table, row in integrity_checks.iter_corrupt_rows(tx, coop, _never_timed_out):
        corrupt_rowids.setdefault(table, []).append(row.rowid)
    for table, rowids in corrupt_rowids.items():
        salvage.delete_signed_rows(tx, table, rowids)
    _reset_corrupt_catalogs(tx, own_id)
    # The stock includes the sales whose messages are lost, so these must not be deducted when they come back.
    catalog_merge.record_stock_merged(tx, env.now_ms())
    salvage.schedule_reprocessing(tx, own_id, env.now_ms())
    nonce = tx.meta.get("store_nonce") or b""
    instance_ids.record_id(tx.meta, instance_ids.STORE_NONCES_KEY, nonce)
    tx.meta.set("store_nonce", None)
    tx.meta.set_int(RECOVER_SINCE_KEY, REDELIVER_ALL_SINCE_MS + int.from_bytes(env.random_bytes(2), "big"))
    tx.meta.set_int(RESTORED_AT_KEY, env.now_ms())


def _reset_corrupt_catalogs(tx: Transaction, own_id: bytes) -> None:
    """Drop catalogs that fail verification so they are fetched again. Queue our own valid records for publishing."""
    own_heads = [head.decode_head(item.data) for item in tx.gossip_items.list_by_kind(ItemKind.HEAD, own_id)]
    epochs = [head.version.epoch for head in own_heads]
    tx.meta.set_int("own_epoch", max([tx.meta.get_int("own_epoch"), *epochs]))
    for own_head in own_heads:
        if tx.catalogs.get_stream(own_head.stream) is None:
            salvage.delete_stream(tx, own_head.stream)
            catalog_history.forget_stream(tx, own_head.stream.number)
    for stream_state in list(iter_corrupt_streams(tx, _never_timed_out, own_id)):
        if stream_state.stream.member_id != own_id:
            tx.catalogs.delete_stream_data(stream_state)
            continue
        valid_rows = [
            row for row in iter_intact_records(tx, stream_state) if not tx.pending_edits.get(row[0], row[1])[0]
        ]
        if damaged_head := next((own for own in own_heads if own.stream == stream_state.stream), None):
            catalog_history.queue_salvaged_records(tx, damaged_head, valid_rows)
        else:
            tx.pending_edits.add(valid_rows)
        salvage.delete_stream(tx, stream_state.stream)
        catalog_history.forget_stream(tx, stream_state.stream.number)
    own_records.rebuild_inventory_index(tx, own_id)


def _never_timed_out() -> bool:
    return False
