"""Make a running node's disk temporarily unwritable, and check its behavior and recovery.

Writes are blocked either by lowering RLIMIT_FSIZE to zero or, where mounting is permitted, by filling a small tmpfs.
"""

from __future__ import annotations

import os
import resource
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from coopnode.common.errors import NodeError
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until

TMPFS_SIZE = "24m"
MAX_WRITES = 200
EXTRA_LISTING = {"title": "More bread", "price_minor": 250, "currency": "EUR"}
DiskAction = Callable[[ShopProcess], None]


def block_writes(shop: ShopProcess) -> None:
    """Set the node's file size limit to zero."""
    assert shop.process is not None
    resource.prlimit(shop.process.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))


def unblock_writes(shop: ShopProcess) -> None:
    """Remove the node's file size limit."""
    assert shop.process is not None
    resource.prlimit(shop.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))


def fill_disk(shop: ShopProcess) -> None:
    """Fill the node's tmpfs completely."""
    with (shop.home / "ballast").open("ab", buffering=0) as file:
        try:
            while True:
                file.write(bytes(4096))
        except OSError:
            return


def free_disk(shop: ShopProcess) -> None:
    """Undo `fill_disk`."""
    (shop.home / "ballast").unlink()


@contextmanager
def mount_tmpfs(path: Path) -> Iterator[bool]:
    """Mount a small tmpfs at `path` and yield whether that succeeded."""
    path.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", f"size={TMPFS_SIZE}", "coopnode", str(path)]
    is_mounted = os.geteuid() == 0 and subprocess.run(command, capture_output=True, check=False).returncode == 0
    try:
        yield is_mounted
    finally:
        if is_mounted:
            subprocess.run(["umount", "--lazy", str(path)], check=True)


def run_full_disk_scenario(base: Path, fill: DiskAction, free: DiskAction, *, with_restart: bool = False) -> None:
    """Block writes on one node for a while. Raises AssertionError if the node misbehaves.

    With `with_restart`, the node is also killed and restarted, and any space that this frees is filled at once.
    """
    anna = ShopProcess.create(base, "anna")
    bert = ShopProcess.create(base, "bert")
    try:
        start_all([anna, bert])
        create_coop([anna, bert])
        anna.cli("stock", "add", "bread", "Rye bread", "--price", "2.50")
        wait_for_sync([anna, bert])
        wait_until(lambda: anna.get("/api/v1/listings?q=rye")["total"], "the bread to be searchable")
        fill(anna)
        acknowledged = ["bread"]
        for number in range(MAX_WRITES):  # Some writes still fit into space that the database has already allocated.
            try:
                anna.rpc("stock.add", sku=f"more-{number}", listing=EXTRA_LISTING)
            except NodeError as error:
                message = str(error)
                break
            acknowledged.append(f"more-{number}")
        else:
            raise AssertionError("all writes were acknowledged although the disk is full")
        assert "disk" in message.lower(), message
        bert.cli("stock", "add", "cheese", "Goat cheese", "--price", "4.00")  # Gossiped to anna, who cannot store it.
        assert any("nothing can be saved" in entry["text"] for entry in anna.rpc("status")["alerts"])
        for _ in range(2 * with_restart):
            anna.kill()
            fill(anna)
            anna.start()
            assert any("disk" in entry["text"] for entry in anna.rpc("status")["alerts"])
        assert anna.get("/api/v1/listings?q=rye")["total"] == 1, "existing listings must remain searchable"
        free(anna)
        wait_for_sync([anna, bert])
        wait_until(lambda: anna.get("/api/v1/listings?q=goat")["total"], "the missed listing to be searchable")
        wait_until(lambda: not anna.rpc("status")["alerts"], "the alarm to clear")
        stored = {entry["sku"] for entry in anna.cli_json("stock", "list")["listings"]}
        assert stored == set(acknowledged), f"acknowledged: {acknowledged}; stored: {sorted(stored)}"
    finally:
        for shop in (anna, bert):
            shop.kill()
