"""Writes the fixtures of the current version: `python -m tests.compatibility.freeze`.

Run it on the release commit, and never for a version that has been published. The keys in them protect nothing.
"""

from __future__ import annotations

import io
import json
import lzma
import os
import shutil
import tarfile
import tempfile
import time
from pathlib import Path
from unittest.mock import patch

from coopnode import __version__
from coopnode.node.runtime.backups.old_files import INCLUDED_FILES
from coopnode.node.storage.migrations import MIGRATIONS
from tests.compatibility import clock
from tests.compatibility.contract import build_contracts
from tests.e2e.orders import add_stock, place_order, wait_for_order_sync, wait_for_relays
from tests.e2e.shop_process import ShopProcess, create_coop, get_proposal_state, wait_until
from tests.support.cli_runner import NodeCli

RELEASES = Path(__file__).with_name("releases")
PASSPHRASE = "fixture passphrase"


def freeze_release(scratch: Path) -> None:
    """Run a small co-op in *scratch*, and store what one of its members has afterwards."""
    cli = NodeCli(scratch)
    recovery_key = cli.run_json("init", "--name", "Mill", "--port", "0")["recovery_key"]
    mill = ShopProcess(cli.home)
    bakery = ShopProcess.create(scratch, "Bakery")
    mill.write_settings(discovery="false")
    mill.module = bakery.module = clock.__name__
    (scratch / "store").mkdir()
    try:
        with patch.dict(os.environ, COOPNODE_BACKUP_DIRECTORY=str(scratch / "store")):
            mill.start()
        commands = _trade_and_vote(cli, mill, bakery.start())
        now_ms = time.time_ns() // 1_000_000
        wait_until(
            lambda: any(
                not copy["member"] and copy["current_at_ms"] > now_ms for copy in mill.rpc("status")["backup"]["copies"]
            ),
            "the continuous backup",
        )
        mill.stop()
    finally:
        mill.kill()
        bakery.kill()
    cli.run_json("backup", str(scratch / "mill.backup"))
    later = NodeCli(scratch / "later")
    shutil.copytree(cli.home, later.home)
    with clock.fixture_clock(hours_later=1):
        outputs = {command: later.run_json(*command.split()) for command in commands}
    (scratch / "expected.json").write_text(json.dumps({"recovery_key": recovery_key, "outputs": outputs}))
    files = {f"{name}.json.xz": json.dumps(value, indent=1).encode() for name, value in build_contracts().items()}
    files["node.tar.xz"] = _pack_node(scratch)
    for name, data in files.items():
        assert not any(bytes(path) in data for path in (scratch, RELEASES.parents[2])), f"{name} has a local path"
    target = RELEASES / __version__
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    for name, data in files.items():
        (target / name).write_bytes(lzma.compress(data))
    (target / "migrations.txt").write_text("".join(f"{migration.__name__}\n" for migration in MIGRATIONS))


def _trade_and_vote(cli: NodeCli, mill: ShopProcess, bakery: ShopProcess) -> list[str]:
    """Make two sales, an invoice and a decision. Return the commands that show them."""
    create_coop([mill, bakery])
    add_stock(mill)
    wait_for_relays([mill, bakery], 1)
    order = place_order(bakery, mill.rpc("status")["member"])
    wait_for_order_sync(bakery, mill, order)
    address = ("--address", "Hauptstr. 1", "--postcode", "79098", "--city", "Freiburg", "--country", "DE")
    cli.run_json("invoice", "settings", "set", "--name", "Mill", *address, "--vat-id", "DE136695976", "--manual")
    customer = ("--name", "Cafe", "--email", "cafe@example.org", *address)
    sale = cli.run_json("order", "create", "flour=2", *customer, "--paid", "--handed-over")["id"]
    cli.run_json("order", "invoice", sale)
    poll = cli.run_json("vote", "propose", "Our fee", "--set", "fee=1%", "--closes", "20s")["id"]
    for shop in (mill, bakery):
        wait_until(lambda shop=shop: get_proposal_state(shop, poll) == "open", "the vote to open")  # type: ignore[misc]
        cli.run_json("--home", str(shop.home), "vote", "cast", poll, "yes")
    wait_until(lambda: get_proposal_state(mill, poll) == "enacted", "the result", 120)
    return [f"order show {order}", f"order show {sale}", "stock show flour", "invoice settings show", "vote list"]


def _pack_node(scratch: Path) -> bytes:
    patterns = ["mill.backup", "expected.json", "store/**/*", "home/node.db", "home/index/**/*"]
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for pattern in (*patterns, *(f"home/{name}" for name in INCLUDED_FILES)):
            for path in sorted(filter(Path.is_file, scratch.glob(pattern))):
                entry = tarfile.TarInfo(str(path.relative_to(scratch)))  # without owner and time
                entry.size = path.stat().st_size
                entry.mode = 0o600
                archive.addfile(entry, io.BytesIO(path.read_bytes()))
    return buffer.getvalue()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory, clock.fixture_clock():
        freeze_release(Path(directory))
