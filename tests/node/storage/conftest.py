"""Run storage tests on SQLite and, if it is installed, on PostgreSQL."""

from __future__ import annotations

import pytest

from coopnode.node.storage import Database, database
from tests.support import postgres

SQLITE_ONLY = {
    "test_database.py",
    "test_sqlite_utils.py",
    "test_versions.py",
    "test_due_notifications_query_uses_index",
    "test_query_cache.py",
}
"""Files and tests that check SQLite-specific behavior."""
SLOW_ON_POSTGRES = {"test_frontier_is_independent_of_arrival_order", "test_small_collections_match_dict_model"}
"""Tests that create 100 databases, which takes a minute on PostgreSQL and adds no coverage there."""


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if (SQLITE_ONLY | SLOW_ON_POSTGRES).isdisjoint({metafunc.definition.path.name, metafunc.definition.name}):
        engines = ["sqlite", pytest.param("postgresql", marks=pytest.mark.all_parts)]
        metafunc.parametrize("engine", engines, indirect=True)


@pytest.fixture(autouse=True)
def engine(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Make the tests open databases on this engine, regardless of `--postgresql`."""
    kind: str = getattr(request, "param", "sqlite")
    monkeypatch.setattr(database, "Database", postgres.get_server().open_database if kind == "postgresql" else Database)
    return kind
