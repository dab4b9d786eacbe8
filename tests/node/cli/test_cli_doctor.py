"""`coopnode doctor` as a shopkeeper uses it."""

from __future__ import annotations

import sqlite3
from pathlib import Path

import pytest

from tests.node.cli.typed import GOOD, Member


@pytest.fixture
def member(tmp_path: Path) -> Member:
    made = Member(tmp_path).sets_up()
    made.types("stock", "import", made.file(GOOD))
    return made


def spoil(member: Member) -> None:
    with sqlite3.connect(member.home / "node.db") as database:
        database.execute("DELETE FROM chunk_entries")
    database.close()


def test_a_healthy_node(member: Member) -> None:
    done = member.types("doctor")
    assert done.exit_code == 0
    assert done.stdout.splitlines()[-1] == "Nothing is wrong."
    assert member.gets("doctor")["healthy"] is True


@pytest.mark.on_file
def test_a_damaged_node_is_mended(member: Member) -> None:
    spoil(member)
    done = member.types("doctor", "--long")
    assert done.exit_code == 1
    assert "WRONG  1 catalogue is not what its member has signed. Your own is among them." in done.stdout
    assert "coopnode doctor --repair" in done.stdout
    mended = member.types("doctor", "--repair")
    assert mended.exit_code == 0, mended.output
    assert "set-aside" in mended.stdout
    assert member.skus() == ["A1", "B2"]


def test_a_folder_without_a_node(tmp_path: Path) -> None:
    assert "There is no node in" in Member(tmp_path).fails("doctor")
