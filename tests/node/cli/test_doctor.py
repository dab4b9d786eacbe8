"""Tests for `coopnode doctor`."""

from __future__ import annotations

import sqlite3
from pathlib import Path

import pytest

from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    member = NodeCli(tmp_path).init_node()
    member.add_products()
    return member


def corrupt_database(member: NodeCli) -> None:
    with sqlite3.connect(member.home / "node.db") as database:
        database.execute("DELETE FROM chunk_entries")
    database.close()


def test_healthy_node_reports_no_problems(member: NodeCli) -> None:
    result = member.invoke("doctor")
    assert result.exit_code == 0
    assert result.stdout.splitlines()[-1] == "The node works, but see the notes on its backup above."
    assert member.run_json("doctor")["is_healthy"] is True


@pytest.mark.on_file
def test_damaged_node_is_repaired(member: NodeCli) -> None:
    corrupt_database(member)
    result = member.invoke("doctor", "--full")
    assert result.exit_code == 1
    assert "ERROR  1 catalog does not match its signature. Your own catalog is affected." in result.stdout
    assert "coopnode recover" in result.stdout
    repair = member.invoke("recover", "--yes")
    assert repair.exit_code == 0, repair.output
    assert "quarantine" in repair.stdout
    assert member.list_skus() == ["A1", "B2"]


def test_directory_without_a_node_is_reported(tmp_path: Path) -> None:
    assert "There is no node in" in NodeCli(tmp_path).run_failing("doctor")
