"""The tests of the store run on both engines: SQLite, and PostgreSQL where it is installed."""

from __future__ import annotations

import pytest

from coopnode.store import Store, database
from tests import postgres

SQLITE_ALONE = {"test_database.py", "test_lean.py", "test_versions.py", "test_what_is_due_is_found_by_an_index"}
"""Files and tests that look at what SQLite itself does."""
MANY_STORES = {"test_equal_sets_have_equal_frontiers_in_any_order", "test_small_collections_too"}
"""Make a hundred stores, which takes PostgreSQL a minute; the others say as much of it."""
BOTH_THEMSELVES = {
    *("test_hub.py", "test_hub_upgrades.py", "test_moving.py", "test_both.py", "test_address.py", "test_reaching.py"),
    "test_spread.py",
}


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if (SQLITE_ALONE | MANY_STORES | BOTH_THEMSELVES).isdisjoint(
        {metafunc.definition.path.name, metafunc.definition.name}
    ):
        metafunc.parametrize("engine", ["sqlite", "postgresql"], indirect=True)


@pytest.fixture(autouse=True)
def engine(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Let `open_store` open a store of this engine, whatever `--postgresql` says."""
    kind: str = getattr(request, "param", "sqlite")
    monkeypatch.setattr(database, "Store", postgres.server().store if kind == "postgresql" else Store)
    return kind
