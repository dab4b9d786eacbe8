"""Tests for migrating the database between SQLite and PostgreSQL."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import pytest

from coopnode.common import config
from tests.support import postgres
from tests.support.cli_runner import VALID_CSV, NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    member = NodeCli(tmp_path).init_node()
    member.invoke("stock", "import", member.write_file(VALID_CSV))
    return member


@pytest.fixture
def url(tmp_path: Path) -> str:
    return postgres.get_server().url(tmp_path)


def test_migrate_to_postgresql_and_back(member: NodeCli, url: str) -> None:
    result = member.invoke("db", "migrate", url)
    assert result.exit_code == 0, result.output
    assert "verified all catalogs" in result.stdout
    assert (member.home / "node.db.previous").exists()
    assert not (member.home / "node.db").exists()
    assert config.load_config(member.home / "config.toml").database_url == url
    assert member.list_skus() == ["A1", "B2"]
    member.invoke("stock", "remove", "A1")
    assert member.run_json("doctor")["is_healthy"] is True
    assert "already uses that database" in member.run_failing("db", "migrate", url)
    assert member.run_json("db", "migrate", "sqlite")["previous_path"] is None
    assert config.load_config(member.home / "config.toml").database_url == ""
    assert member.list_skus() == ["B2"]


def test_source_and_target_can_be_given_by_backend_name(
    member: NodeCli, url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    parsed = dict(parse_qsl(urlsplit(url).query))
    pg_env = {"HOST": parsed["host"], "USER": "coopnode", "DATABASE": "postgres", "OPTIONS": parsed["options"]}
    monkeypatch.delenv("PGDATABASE", raising=False)
    assert "if PGDATABASE is set" in member.run_failing("db", "migrate", "sqlite", "postgres")
    with monkeypatch.context() as shell:
        for name, value in (pg_env | {"PASSWORD": "secret"}).items():
            shell.setenv(f"PG{name}", value)
        assert member.invoke("db", "migrate", "sqlite", "postgres").exit_code == 0
        assert "is in postgres" in member.run_failing("db", "migrate", "sqlite", "postgres")
    assert "secret" not in config.load_config(member.home / "config.toml").database_url
    assert member.invoke("db", "migrate", "postgres", "sqlite").exit_code == 0
    assert member.list_skus() == ["A1", "B2"]


def test_existing_target_is_overwritten_only_with_replace(member: NodeCli, url: str) -> None:
    for target in (url, "sqlite"):
        assert member.invoke("db", "migrate", target).exit_code == 0
    assert "The target database already contains a node" in member.run_failing("db", "migrate", url)
    assert member.list_skus() == ["A1", "B2"]
    assert member.invoke("db", "migrate", url, "--replace").exit_code == 0
    assert member.list_skus() == ["A1", "B2"]


@pytest.mark.on_file
def test_postgresql_backup_restores_as_sqlite(member: NodeCli, url: str, tmp_path: Path) -> None:
    member.invoke("db", "migrate", url)
    assert member.invoke("backup", str(tmp_path / "hub.backup")).exit_code == 0
    member.invoke("stock", "remove", "A1")
    assert member.invoke("restore", str(tmp_path / "hub.backup"), stdin=member.recovery_key).exit_code == 0
    assert config.load_config(member.home / "config.toml").database_url == ""
    assert member.list_skus() == ["A1", "B2"]


def test_unsupported_database_url_is_rejected(member: NodeCli) -> None:
    assert "use a postgresql:// URL" in member.run_failing("db", "migrate", "mysql://hub")


def test_remote_worker_requires_a_reachable_database(tmp_path: Path) -> None:
    member = NodeCli(tmp_path)
    assert "as a postgresql:// URL" in member.run_failing("worker")
    assert "--node must start with http://" in member.run_failing(
        "worker", "postgresql://hub@db.example/hub", "--node", "db"
    )
    assert "is not responding" in member.run_failing("worker", "postgresql://hub@127.0.0.1:9/hub")


def test_migrate_between_postgresql_databases(member: NodeCli, url: str, tmp_path: Path) -> None:
    other_url = postgres.get_server().url(tmp_path / "other")
    assert member.invoke("db", "migrate", url).exit_code == 0
    assert member.run_json("db", "migrate", other_url)["previous_path"] is None
    assert config.load_config(member.home / "config.toml").database_url == other_url
    assert member.list_skus() == ["A1", "B2"]
