"""Commands reject a data directory of coopnode 0.1. The files in `data_dir_0_1` come from a real one."""

from __future__ import annotations

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.storage.versions import LEGACY_SCHEMA_MESSAGE
from tests.support.cli_runner import NodeCli

RECORDED_FILES = Path(__file__).with_name("data_dir_0_1")
COMMANDS = ["status", "run", "stock list", "backup old.backup", "doctor", "recover --yes", "key show", "profile set"]


def create_legacy_node(work_dir: Path, *, is_encrypted: bool = False) -> NodeCli:
    node = NodeCli(work_dir)
    node.home.mkdir()
    shutil.copy(RECORDED_FILES / "config.toml", node.home)
    (node.home / "keys.json").write_text(f'{{"version": 1, "sealed": {str(is_encrypted).lower()}, "keys": ""}}')
    with closing(sqlite3.connect(node.home / "node.db")) as connection:
        connection.execute("PRAGMA journal_mode = WAL")
        connection.executescript((RECORDED_FILES / "migrations.sql").read_text())
    return node


def read_files(directory: Path) -> dict[Path, bytes | None]:
    return {path: path.read_bytes() if path.is_file() else None for path in directory.rglob("*")}


@pytest.mark.parametrize("is_encrypted", [False, True])
@pytest.mark.parametrize("command", COMMANDS)
def test_command_prints_one_message_and_changes_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, is_encrypted: bool
) -> None:
    monkeypatch.chdir(tmp_path)
    node = create_legacy_node(tmp_path, is_encrypted=is_encrypted)
    before = read_files(tmp_path)
    result = node.invoke(*command.split())
    assert (result.exit_code, result.output) == (1, f"Error: {LEGACY_SCHEMA_MESSAGE}\n")
    assert read_files(tmp_path) == before


def test_node_on_postgres_is_recognized_by_its_settings(tmp_path: Path) -> None:
    node = create_legacy_node(tmp_path)
    (node.home / "node.db").unlink()
    config = node.home / "config.toml"
    config.write_text(config.read_text().replace('store = ""', 'store = "postgresql://db.example/shop"'))
    assert LEGACY_SCHEMA_MESSAGE in node.run_failing("status")


def test_help_still_works(tmp_path: Path) -> None:
    assert create_legacy_node(tmp_path).invoke("stock", "list", "--help").exit_code == 0


def test_old_setting_in_a_current_directory_is_reported_as_unknown(tmp_path: Path) -> None:
    node = NodeCli(tmp_path).init_node(coop=False)
    (node.home / "config.toml").write_text('route_server = ""\n')
    assert "is not a setting" in node.run_failing("status")
