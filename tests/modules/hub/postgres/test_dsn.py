"""Parsing PostgreSQL connection URIs with libpq's conventions."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.modules.hub.postgres import dsn as postgres_dsn
from coopnode.modules.hub.postgres.dsn import InvalidDsnError, parse_dsn


def test_uri_provides_hosts_user_and_options() -> None:
    dsn = parse_dsn(
        "postgresql://hub:p%40ss@one,two:6000,[::1]/shop?target_session_attrs=read-write&sslmode=require", {}
    )
    assert dsn.hosts == (("one", 5432), ("two", 6000), ("::1", 5432))
    assert (dsn.user, dsn.database, dsn.get_password("one", 5432)) == ("hub", "shop", "p@ss")
    assert (dsn.target_session_attrs, dsn.ssl_mode) == ("read-write", "require")


def test_query_parameters_take_precedence() -> None:
    dsn = parse_dsn("postgres://hub@/shop?host=/run/pg&options=-csearch_path%3Dhub&connect_timeout=3", {})
    assert dsn.hosts == (("/run/pg", 5432),)
    assert (dsn.options, dsn.connect_timeout_s, dsn.ssl_mode) == ("-csearch_path=hub", 3, "prefer")


def test_environment_variables_supply_defaults(monkeypatch: pytest.MonkeyPatch) -> None:
    environ = {"PGHOST": "db.example", "PGUSER": "hub", "PGPASSWORD": "secret", "PGSSLMODE": "verify-full"}
    dsn = parse_dsn("postgresql://", environ)
    assert (dsn.hosts, dsn.user, dsn.database) == ((("db.example", 5432),), "hub", "hub")
    assert (dsn.get_password("db.example", 5432), dsn.ssl_mode) == ("secret", "verify-full")
    assert parse_dsn("postgresql://other@here/x?sslmode=disable", environ).ssl_mode == "disable"
    monkeypatch.setattr(postgres_dsn, "SOCKET_DIRECTORIES", ())
    assert parse_dsn("postgresql://hub@/x", {}).hosts == (("localhost", 5432),)


def test_pgpass_is_used_only_with_private_permissions(tmp_path: Path) -> None:
    passwords = tmp_path / ".pgpass"
    passwords.write_text("# ours\nother:5432:*:hub:wrong\none:*:shop:hub:a\\:b\\\\\n*:*:*:*:rest\n")
    passwords.chmod(0o600)
    dsn = parse_dsn("postgresql://hub@one,two/shop", {"HOME": str(tmp_path)})
    assert (dsn.get_password("one", 5432), dsn.get_password("two", 5432)) == ("a:b\\", "rest")
    passwords.chmod(0o644)
    assert dsn.get_password("one", 5432) == ""
    assert parse_dsn("postgresql://hub@one/shop", {"PGPASSFILE": "/nowhere"}).get_password("one", 5432) == ""


@pytest.mark.parametrize(
    "url",
    [
        "mysql://hub@one/shop",
        "postgresql://hub:sec%ret@one/shop",
        "postgresql://hub@one:a/shop",
        "postgresql://hub@one:99999/shop",
        "postgresql://hub@one/shop?color=red",
        "postgresql://hub@one/shop?sslmode=maybe",
        "postgresql://hub@one,two/shop?port=1,2,3",
    ],
)
def test_invalid_uri_is_rejected_without_leaking_password(url: str) -> None:
    with pytest.raises(InvalidDsnError) as caught:
        parse_dsn(url, {})
    assert "sec" not in str(caught.value)
