"""A disk that takes nothing for a while: what is said, what goes on, and that it goes on by itself."""

from __future__ import annotations

import asyncio
import errno
import os
from pathlib import Path
from typing import Any

import pytest

from coopnode import patience
from coopnode.assembly.alarms import alarms
from coopnode.folder import write_durably
from coopnode.node import Node
from coopnode.store import DiskError, Store, Tables, open_store
from tests.node.scenes import Net


@pytest.fixture(autouse=True)
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(patience, "AGAIN_SECONDS", 0)


def fill(store: Store) -> None:
    """Let the database grow no more, as on a full disk."""
    store.read(lambda tables: None)
    pages = store._writer.connection.execute("PRAGMA page_count").fetchone()[0]
    store._writer.connection.execute(f"PRAGMA max_page_count = {pages}")


def free(store: Store) -> None:
    store._writer.connection.execute("PRAGMA max_page_count = 1000000")


def write(tables: Tables) -> None:
    tables.meta.set("much", bytes(100_000))


@pytest.mark.on_file
def test_the_owner_is_told_and_reading_goes_on(net: Net) -> None:
    net.found("anna")
    core = net["anna"].core
    fill(core.store)
    with pytest.raises(DiskError, match=r"^The disk is full: free some space for .* and try again"):
        core.store.write(write)
    (alarm,) = core.store.read(alarms, core)
    assert "The disk of this node takes nothing" in alarm["text"]
    free(core.store)
    core.store.write(write)
    assert core.store.read(alarms, core) == []


@pytest.mark.parametrize(
    ("number", "said"),
    [(errno.ENOSPC, "The disk is full"), (errno.EROFS, "cannot be written"), (errno.EIO, "The disk fails")],
)
def test_small_files_beside_the_database_tell_the_same(tmp_path: Path, number: int, said: str) -> None:
    store = open_store(tmp_path / "node.db")

    def fails(tables: Tables) -> None:
        raise OSError(number, "no")

    with pytest.raises(DiskError, match=said):
        store.write(fails)
    with pytest.raises(FileNotFoundError):
        store.write(lambda _: Path(tmp_path / "none").read_bytes())  # the twin: what is no trouble of the disk
    store.close()


async def test_work_that_the_disk_has_stopped_begins_again() -> None:
    done = []

    async def work() -> None:
        done.append(1)
        if len(done) < 3:
            raise DiskError("The disk is full.")

    with pytest.raises(DiskError):  # the twin: alone it ends, and the node with it
        await work()
    await patience.keep_on(work)
    assert len(done) == 3


@pytest.mark.on_file
async def test_when_there_is_room_again_all_peers_are_heard_out(tmp_path: Path) -> None:
    store, heard = open_store(tmp_path / "node.db"), asyncio.Event()

    class Peers:
        def linked(self) -> dict[bytes, str]:
            return {b"bert": "link"}

        def catch_up_soon(self, link: str) -> None:
            assert not store.trouble
            heard.set()

    tries = []

    async def try_it(function: object) -> None:
        tries.append(1)
        if len(tries) == 3:
            free(store)
        store.write(write)

    minding = asyncio.create_task(patience.mind_the_disk(store, try_it, Peers()))
    await asyncio.sleep(0)
    assert not tries, "a disk that takes everything is left alone"
    fill(store)
    with pytest.raises(DiskError):
        store.write(write)
    await heard.wait()
    minding.cancel()
    assert len(tries) == 3
    store.close()


async def test_whoever_has_brought_something_hears_of_it_though_the_disk_fails_a_moment_later(
    net: Net, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What came with it is written as well; a link that waited for its verdict for ever would be read no more."""
    net.found("anna")
    node, followed = Node(net["anna"].core), []

    async def follow(*_: object, **_how: object) -> None:
        followed.append(1)
        if len(followed) == 1:
            raise DiskError("The disk is full.")

    monkeypatch.setattr(node, "follow", follow)
    brought = [asyncio.create_task(node.take([], None)) for _ in range(2)]
    await asyncio.sleep(0)
    work = asyncio.create_task(node._take_batches())
    both = asyncio.gather(*brought)
    ends: list[asyncio.Future[Any]] = [both, work]
    await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
    assert [both.done(), work.done()] == [True, False]
    assert len(followed) == 2
    work.cancel()


def test_a_small_file_is_whole_though_the_disk_takes_it_in_pieces(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A key file of which the first half replaced the whole one would end a member."""
    whole = os.write
    monkeypatch.setattr(os, "write", lambda file, data: whole(file, data[:7]))
    write_durably(tmp_path / "keys.json", b"all of this is needed")
    assert (tmp_path / "keys.json").read_bytes() == b"all of this is needed"
    with (tmp_path / "twin").open("wb") as file:  # what a single call would have left
        os.write(file.fileno(), b"all of this is needed")
    assert (tmp_path / "twin").read_bytes() == b"all of "


def test_a_small_file_that_does_not_fit_leaves_the_one_before(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_durably(tmp_path / "keys.json", b"before")
    sizes = iter((7, 0))

    def full(file: int, data: bytes) -> int:
        if not next(sizes):
            raise OSError(errno.ENOSPC, "full")
        return 7

    monkeypatch.setattr(os, "write", full)
    with pytest.raises(OSError, match="full"):
        write_durably(tmp_path / "keys.json", b"all of this is needed")
    assert (tmp_path / "keys.json").read_bytes() == b"before"
