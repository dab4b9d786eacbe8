"""`coopnode recover` names each accident, changes nothing without consent, and repairs it with consent."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.p2p.cut_off import CUT_OFF_SINCE_KEY
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.publisher import HaltReason
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from tests.support.cli_runner import NodeCli

pytestmark = pytest.mark.on_file


@pytest.fixture
def mill(tmp_path: Path) -> NodeCli:
    node = NodeCli(tmp_path).init_node()
    node.run_json("stock", "add", "flour", "Rye flour", "--price", "1.90", "--quantity", "5")
    return node


def edit_node(node: NodeCli, edit: Callable[[Transaction, NodeContext], None], env: Environment | None = None) -> None:
    context, lock = open_context(DataDirectory(node.home), env or Environment(), None)
    with lock:
        context.write_offline(edit, context)
        context.database.close()


def diagnose(node: NodeCli) -> list[str]:
    result = node.invoke("recover", "--json")
    codes = [accident["code"] for accident in json.loads(result.stdout)["accidents"]]
    assert result.exit_code == bool(codes)
    return codes


def test_intact_node_is_left_alone(mill: NodeCli) -> None:
    assert "no sign of an accident" in mill.invoke("recover", "--yes").stdout
    assert mill.list_skus() == ["flour"]


def test_options_for_a_restored_shop_do_not_suggest_a_new_one(tmp_path: Path) -> None:
    result = NodeCli(tmp_path).invoke("recover", "--yes", "--keep", "all", "--from", "https://mill.example")
    assert result.exit_code
    assert "Restore the shop first" in result.stderr


def test_full_disk_is_named(mill: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(DataDirectory, "get_free_bytes", lambda _: 0)
    assert diagnose(mill) == ["full_disk"]


@pytest.mark.parametrize(
    ("lost", "code"), [("", "no_shop"), ("keys.json", "no_shop"), ("node.db", "no_shop"), (None, "unreadable_keys")]
)
def test_lost_data_is_restored_from_a_file(mill: NodeCli, tmp_path: Path, lost: str | None, code: str) -> None:
    file = mill.run_json("backup", str(tmp_path / "mill.backup"))["file"]
    if lost is None:
        (mill.home / "keys.json").write_text("garbage")
    elif lost:
        (mill.home / lost).unlink()
    else:
        shutil.rmtree(mill.home)
    assert "Nothing was changed" in mill.invoke("recover", "--from", file).stdout
    assert diagnose(mill) == [code]
    assert "Restored 'Mill'" in mill.invoke("recover", "--from", file, "--yes", stdin=mill.recovery_key).stdout
    assert diagnose(mill) == []
    assert mill.list_skus() == ["flour"]


def test_terminal_asks_for_what_it_needs(mill: NodeCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.node.cli.commands.recover.is_interactive", lambda: True)
    file = mill.run_json("backup", str(tmp_path / "mill.backup"))["file"]
    shutil.rmtree(mill.home)
    assert mill.invoke("recover", stdin="n\n").exit_code == 1
    assert not mill.home.exists()
    assert mill.invoke("recover", stdin=f"y\ny\n{file}\n{mill.recovery_key}\n").exit_code == 0
    assert mill.list_skus() == ["flour"]


def test_second_copy_is_dealt_with_before_the_connection(mill: NodeCli) -> None:
    def meet_duplicate(tx: Transaction, context: NodeContext) -> None:
        context.publisher.halt(tx, HaltReason.DUPLICATE_NODE)
        tx.meta.set_int(CUT_OFF_SINCE_KEY, context.env.now_ms())

    edit_node(mill, meet_duplicate)
    assert diagnose(mill) == ["duplicate_node", "cut_off"]
    assert "Run `coopnode recover` again" in mill.invoke("recover", "--yes").stdout
    assert mill.run_json("status")["publication"]["state"] == "ready"
    assert "give it with --from" in mill.invoke("recover", "--yes").stderr


def test_minutes_from_a_clock_that_was_ahead_are_discarded(mill: NodeCli) -> None:
    now_ms = Environment().now_ms() + 400 * DAY_MS
    ahead = Environment(now_ms=lambda: now_ms, now_us=lambda: now_ms * 1_000)

    def make_minutes(tx: Transaction, context: NodeContext) -> None:
        context.sign_statement(tx, "rename", {"slot": context.require_state().slot, "name": "Old Mill"})
        context.process_pending(tx)

    edit_node(mill, make_minutes, ahead)
    assert diagnose(mill) == ["future_minutes"]
    assert "now goes by its clock" in mill.invoke("recover", "--yes").stdout
    assert diagnose(mill) == []
    assert [file.name.startswith("before-rewind") for file in (mill.home / "backups").iterdir()] == [True]
