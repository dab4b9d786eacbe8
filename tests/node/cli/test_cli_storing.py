"""`coopnode store migrate` as the owner of a large hub uses it."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode import config as configs
from coopnode.store import address
from tests import postgres
from tests.node.cli.typed import GOOD, Member


@pytest.fixture
def member(tmp_path: Path) -> Member:
    made = Member(tmp_path).sets_up()
    made.types("stock", "import", made.file(GOOD))
    return made


@pytest.fixture
def url(tmp_path: Path) -> str:
    return postgres.server().url(tmp_path)


def test_a_node_moves_to_postgresql_and_back(member: Member, url: str) -> None:
    done = member.types("store", "migrate", url)
    assert done.exit_code == 0, done.output
    assert "every catalogue is as it was signed" in done.stdout
    assert (member.home / "node.db.before").exists()
    assert not (member.home / "node.db").exists()
    assert configs.load(member.home / "config.toml").store == url
    assert member.skus() == ["A1", "B2"]
    member.types("stock", "remove", "A1")
    assert member.gets("doctor")["healthy"] is True
    assert "is there already" in member.fails("store", "migrate", url)
    assert member.gets("store", "migrate", "sqlite")["before"] is None
    assert configs.load(member.home / "config.toml").store == ""
    assert member.skus() == ["B2"]


def test_both_places_can_be_named_by_their_kind(member: Member, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    found = address.read(url)
    said = {"HOST": found.hosts[0][0], "USER": found.user, "DATABASE": found.database, "OPTIONS": found.options}
    monkeypatch.delenv("PGDATABASE", raising=False)
    assert "where PGDATABASE is set" in member.fails("store", "migrate", "sqlite", "postgres")
    with monkeypatch.context() as shell:
        for name, value in (said | {"PASSWORD": "secret"}).items():
            shell.setenv(f"PG{name}", value)
        assert member.types("store", "migrate", "sqlite", "postgres").exit_code == 0
        assert "is in postgres" in member.fails("store", "migrate", "sqlite", "postgres")
    assert address.read(configs.load(member.home / "config.toml").store) == found
    assert member.types("store", "migrate", "postgres", "sqlite").exit_code == 0
    assert member.skus() == ["A1", "B2"]


def test_what_is_left_there_is_thrown_away_only_when_told_so(member: Member, url: str) -> None:
    for place in (url, "sqlite"):
        assert member.types("store", "migrate", place).exit_code == 0
    assert "There is a node in that store already" in member.fails("store", "migrate", url)
    assert member.skus() == ["A1", "B2"]
    assert member.types("store", "migrate", url, "--replace").exit_code == 0
    assert member.skus() == ["A1", "B2"]


def test_a_backup_of_a_hub_comes_back_as_a_file(member: Member, url: str, tmp_path: Path) -> None:
    member.types("store", "migrate", url)
    assert member.types("backup", str(tmp_path / "hub.backup")).exit_code == 0
    member.types("stock", "remove", "A1")
    assert member.types("restore", str(tmp_path / "hub.backup")).exit_code == 0
    assert configs.load(member.home / "config.toml").store == ""
    assert member.skus() == ["A1", "B2"]


def test_an_address_of_another_kind_is_refused(member: Member) -> None:
    assert "begins with postgresql://" in member.fails("store", "migrate", "mysql://hub")


def test_a_worker_elsewhere_wants_to_know_where_the_database_is(tmp_path: Path) -> None:
    member = Member(tmp_path)
    assert "an address that begins with postgresql://" in member.fails("worker")
    assert "--node must begin with http://" in member.fails("worker", "postgresql://hub@db.example/hub", "--node", "db")
    assert "does not answer" in member.fails("worker", "postgresql://hub@127.0.0.1:9/hub")
