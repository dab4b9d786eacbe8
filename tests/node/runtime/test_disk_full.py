"""Tests for error reporting and automatic recovery when the disk is temporarily unwritable."""

from __future__ import annotations

import asyncio
import errno
import os
from pathlib import Path
from typing import Any, cast

import pytest

from coopnode.common.data_dir import write_durably
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.runtime import disk_full
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.wakeups import NodeChange, TaskWakeups
from coopnode.node.storage import Database, StorageUnavailableError, Transaction, open_database
from tests.support.members import InMemoryCoop


@pytest.fixture(autouse=True)
def retry_immediately(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(disk_full, "RETRY_INTERVAL_S", 0)


def simulate_full_disk(database: Database) -> None:
    """Stop the database from growing."""
    database.read(lambda tx: None)
    pages = database._writer.connection.execute("PRAGMA page_count").fetchone()[0]
    database._writer.connection.execute(f"PRAGMA max_page_count = {pages}")


def free_disk(database: Database) -> None:
    database._writer.connection.execute("PRAGMA max_page_count = 1000000")


def write_large_value(tx: Transaction) -> None:
    tx.meta.set("much", bytes(100_000))


@pytest.mark.on_file
def test_full_disk_raises_alert_and_reads_continue(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    context = net["anna"].context
    simulate_full_disk(context.database)
    with pytest.raises(StorageUnavailableError, match=r"^The disk is full\. Free up space in .* and try again"):
        context.database.write(write_large_value)
    (alert,) = context.database.read(get_alerts, context)
    assert "The disk is full or failing" in alert.text
    free_disk(context.database)
    context.database.write(write_large_value)
    assert context.database.read(get_alerts, context) == []


@pytest.mark.parametrize(
    ("code", "message"),
    [(errno.ENOSPC, "The disk is full"), (errno.EROFS, "Cannot write to"), (errno.EIO, "Disk I/O error")],
)
def test_os_errors_in_transaction_become_disk_errors(tmp_path: Path, code: int, message: str) -> None:
    database = open_database(tmp_path / "node.db")

    def raise_os_error(tx: Transaction) -> None:
        raise OSError(code, "no")

    with pytest.raises(StorageUnavailableError, match=message):
        database.write(raise_os_error)
    with pytest.raises(FileNotFoundError):
        database.write(lambda _: Path(tmp_path / "none").read_bytes())  # other OS errors pass through
    database.close()


@pytest.mark.on_file
async def test_node_catches_up_with_peers_after_disk_recovers(tmp_path: Path) -> None:
    database = open_database(tmp_path / "node.db")
    caught_up = asyncio.Event()

    class FakePeers:
        def get_connections(self) -> dict[bytes, str]:
            return {b"bert": "link"}

        def schedule_catch_up(self, connection: str) -> None:
            assert not database.write_error
            caught_up.set()

    tries = []

    async def try_write(function: object) -> None:
        tries.append(1)
        if len(tries) == 3:
            free_disk(database)
        database.write(write_large_value)

    wakeups = TaskWakeups()
    database.on_change = lambda: wakeups.notify(NodeChange.DATA)
    monitor = asyncio.create_task(disk_full.monitor_disk(database, try_write, cast("Any", FakePeers()), wakeups))
    await asyncio.sleep(0)
    assert not tries, "a healthy disk is not probed"
    simulate_full_disk(database)
    with pytest.raises(StorageUnavailableError):
        database.write(write_large_value)
    await caught_up.wait()
    monitor.cancel()
    assert len(tries) == 3
    database.close()


async def test_ingest_callers_get_results_if_post_commit_fails(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The batch is already committed. A connection left waiting for its result would never be read again."""
    net.create_coop("anna")
    node = NodeRuntime(net["anna"].context)
    calls = []

    async def follow(*_: object, **_how: object) -> None:
        calls.append(1)
        if len(calls) == 1:
            raise StorageUnavailableError("The disk is full.")

    monkeypatch.setattr(node, "run_post_commit", follow)
    submissions = [asyncio.create_task(node.ingest_items([], None)) for _ in range(2)]
    await asyncio.sleep(0)
    work = asyncio.create_task(node.ingest_queue.run())
    both = asyncio.gather(*submissions)
    futures: list[asyncio.Future[Any]] = [both, work]
    await asyncio.wait(futures, return_when=asyncio.FIRST_COMPLETED)
    assert [both.done(), work.done()] == [True, False]
    assert len(calls) == 2
    work.cancel()


def test_durable_write_completes_after_short_writes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A truncated key file would lock the member out permanently."""
    real_write = os.write
    monkeypatch.setattr(os, "write", lambda file, data: real_write(file, data[:7]))
    write_durably(tmp_path / "keys.json", b"all of this is needed")
    assert (tmp_path / "keys.json").read_bytes() == b"all of this is needed"
    with (tmp_path / "twin").open("wb") as file:  # a single os.write() call truncates
        os.write(file.fileno(), b"all of this is needed")
    assert (tmp_path / "twin").read_bytes() == b"all of "


def test_durable_write_keeps_old_file_when_disk_fills(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_durably(tmp_path / "keys.json", b"before")
    sizes = iter((7, 0))

    def write_until_full(file: int, data: bytes) -> int:
        if not next(sizes):
            raise OSError(errno.ENOSPC, "full")
        return 7

    monkeypatch.setattr(os, "write", write_until_full)
    with pytest.raises(OSError, match="full"):
        write_durably(tmp_path / "keys.json", b"all of this is needed")
    assert (tmp_path / "keys.json").read_bytes() == b"before"
