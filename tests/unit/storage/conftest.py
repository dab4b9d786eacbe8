"""Run storage tests on SQLite and, if it is installed, on PostgreSQL."""

from __future__ import annotations

import pytest

from coopnode.storage import Database, database
from tests.support import postgres

SQLITE_ONLY = {"test_database.py", "test_lean.py", "test_versions.py", "test_what_is_due_is_found_by_an_index"}
"""Files and tests that check SQLite-specific behavior."""
SLOW_ON_POSTGRES = {"test_equal_sets_have_equal_frontiers_in_any_order", "test_small_collections_too"}
"""Tests that create 100 databases, which takes a minute on PostgreSQL and adds no coverage there."""
SELF_MANAGED_ENGINES = {
    *("test_hub.py", "test_hub_upgrades.py", "test_moving.py", "test_both.py", "test_address.py", "test_reaching.py"),
    "test_spread.py",
}


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if (SQLITE_ONLY | SLOW_ON_POSTGRES | SELF_MANAGED_ENGINES).isdisjoint(
        {metafunc.definition.path.name, metafunc.definition.name}
    ):
        metafunc.parametrize("engine", ["sqlite", "postgresql"], indirect=True)


@pytest.fixture(autouse=True)
def engine(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Make the tests open databases on this engine, regardless of `--postgresql`."""
    kind: str = getattr(request, "param", "sqlite")
    monkeypatch.setattr(database, "Database", postgres.get_server().open_database if kind == "postgresql" else Database)
    return kind
