"""Tests for `coopnode backup`, `coopnode restore` and key encryption at rest."""

from __future__ import annotations

from pathlib import Path

import pytest
import segno

from coopnode.node.state.keystore import format_recovery_key
from tests.support.cli_runner import NodeCli

PASSPHRASE_ENV = {"COOPNODE_PASSPHRASE": "mill stone"}


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    member = NodeCli(tmp_path).init_node()
    member.invoke("stock", "add", "1", "Bread", "--price", "3")
    return member


@pytest.mark.on_file
def test_backup_is_created_verified_and_restored(member: NodeCli) -> None:
    file = str(member.work_dir / "mill.backup")
    assert "Only your recovery sheet opens it" in member.invoke("backup", file).stdout
    assert "Backup is valid: 'Mill'" in member.invoke("backup", file, "--check").stdout
    assert "already exists" in member.run_failing("backup", file)
    member.invoke("stock", "add", "2", "Rolls", "--price", "1")
    output = member.invoke("restore", file, stdin=member.recovery_key).stdout
    assert "Restored 'Mill'" in output
    assert "Next: `coopnode run`" in output
    assert member.list_skus() == ["1"]
    (before,) = member.home.glob("before-*")
    member.home = before
    assert member.list_skus() == ["1", "2"], "the replaced data directory is still usable"


@pytest.mark.on_file
def test_restore_to_an_earlier_time_says_that_stock_stays(member: NodeCli) -> None:
    file = member.run_json("backup", str(member.work_dir))["file"]
    assert (
        "Stock does not" in member.invoke("restore", file, "--before", "2099-01-01", stdin=member.recovery_key).stdout
    )


@pytest.mark.on_file
def test_backup_restores_into_another_directory_only_with_the_sheet(member: NodeCli, tmp_path: Path) -> None:
    assert "has no effect" in member.invoke("backup", str(tmp_path), "--passphrase").stderr
    result = member.run_json("backup", str(tmp_path), "--keep", "1")
    assert len(result["removed"]) == 1
    arguments = "restore", result["file"], str(tmp_path / "new")
    assert "No backup for this" in member.run_failing(*arguments, stdin=format_recovery_key(bytes(32)))
    assert member.invoke(*arguments, stdin=member.recovery_key).exit_code == 0
    member.home = tmp_path / "new"
    assert member.list_skus() == ["1"]


@pytest.mark.on_file
def test_sheet_is_tested_on_a_new_file_if_nobody_keeps_a_backup(member: NodeCli) -> None:
    assert "--lost-sheet" in member.run_failing("backup", "--test", stdin=format_recovery_key(bytes(32)))
    assert "from a new backup file" in member.invoke("backup", "--test", stdin=member.recovery_key).stdout


def test_invalid_backup_arguments_are_reported(member: NodeCli) -> None:
    file = member.write_file("sku\n")
    assert "was not created by `coopnode backup`" in member.run_failing("backup", file, "--check")
    assert "was not created by `coopnode backup`" in member.run_failing("restore", file)
    assert "Give only one of" in member.run_failing("backup", file, "--check", "--keep", "3")
    assert "--keep requires PATH to be a directory" in member.run_failing("backup", file, "--keep", "3")
    assert "No such file" in member.run_failing("restore", str(member.work_dir / "missing"))
    assert "Cannot read the file" in member.run_failing("key", "protect", COOPNODE_PASSPHRASE_FILE="/missing")


def test_keys_are_encrypted_and_decrypted(member: NodeCli) -> None:
    assert member.run_json("key", "protect", **PASSPHRASE_ENV) == {"is_encrypted": True}
    assert "are encrypted" in member.run_failing("stock", "list")
    assert member.run_json("stock", "list", **PASSPHRASE_ENV)["listings"]
    changed = member.invoke("key", "protect", stdin="flour\nflour\n", **PASSPHRASE_ENV)
    assert "Existing backups are not affected" in changed.stdout
    assert "Wrong passphrase" in member.run_failing("key", "unprotect", **PASSPHRASE_ENV)
    assert "now unencrypted" in member.invoke("key", "unprotect", COOPNODE_PASSPHRASE="flour").stdout
    assert member.list_skus() == ["1"]


def test_recovery_sheet_requires_the_current_recovery_key(tmp_path: Path) -> None:
    member = NodeCli(tmp_path)
    first = str(tmp_path / "first.html")
    second = str(tmp_path / "second.html")
    key = member.run_json("init", "--name", "Mill & Son", "--sheet", first)["recovery_key"]
    page = Path(first).read_text("utf-8")
    assert key in page
    assert "Mill &amp; Son" in page
    assert segno.make_qr(key, error="q").svg_inline(scale=4, border=4, omitsize=True, light="#fff") in page
    assert Path(first).stat().st_mode & 0o077 == 0
    member.invoke("coop", "create", "Valley")
    assert "already exists" in member.run_failing("key", "recovery-sheet", first)
    assert "The recovery key is correct" in member.invoke("key", "recovery-sheet", second, stdin=key + "\n").stdout
    assert "Valley" in Path(second).read_text("utf-8")
    assert "does not change" in member.run_failing("key", "rotate", "--sheet", first)
    third = str(tmp_path / "third.html")
    assert "shown only once" in member.invoke("key", "rotate", "--recovery", "--sheet", third, stdin=key + "\n").stdout
    assert key not in Path(third).read_text("utf-8")
    assert "or has been replaced" in member.run_failing(
        "key", "recovery-sheet", str(tmp_path / "fourth.html"), stdin=key + "\n"
    )
