"""Shared pytest configuration: the split into fast and slow tests, the PostgreSQL option and the no-skip policy.

A test that needs more than Python is skipped, with a reason, if the tool is missing. `.ci/run` installs all tools and
sets REQUIRE_ALL=1, which turns skips into failures so that they cannot hide untested code.
"""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Generator, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest

TESTS_DIR = Path(__file__).resolve().parent
E2E_DIR = TESTS_DIR / "e2e"
SHARED_DIR = Path(__file__).resolve().parents[2] / "shared"
"""Optional directory next to the repository with published vectors and real exports."""
REQUIRE_ALL = os.environ.get("REQUIRE_ALL") == "1"

SLOW_PATHS = (
    "browser",
    "conformance/test_model_check.py",
    "conformance/verifier",
    "e2e",
    "faults",
    "fuzz",
    "mutation",
    "unit/catalog/search/test_index.py",
    "unit/cli",
    "unit/core/consensus",
    "unit/core/test_database_rollback_reports.py",
    "unit/core/test_publisher.py",
    "unit/core/test_publisher_stateful.py",
    "unit/core/test_restore_scenarios.py",
    "unit/goal_rooms/test_convergence.py",
    "unit/goal_rooms/test_handlers.py",
    "unit/goal_rooms/test_orders.py",
    "unit/goal_rooms/test_rfq_responses.py",
    "unit/goal_rooms/test_testimonials.py",
    "unit/governance",
    "unit/node",
    "unit/p2p",
    "unit/protocol",
    "unit/sales/group_buys/test_service.py",
    "unit/sales/storefronts",
    "unit/shopping/planner",
    "unit/simulator",
    "unit/storage/postgres",
    "unit/storage/tables/test_gossip_items.py",
    "unit/storage/trie",
    "unit/treasury/test_billing_statements.py",
    "unit/treasury/test_reports.py",
    "unit/web/admin",
    "unit/web/middleware",
    "unit/web/notifications",
    "unit/web/shop/test_cart.py",
    "unit/web/shop/test_governance.py",
    "unit/web/shop/test_orders.py",
    "unit/web/shop/test_shopping.py",
    "unit/web/workers",
)
"""Tests that `make test` leaves to `make test-all`. The protocol tests run there with coverage measurement."""
FAST_PATHS = (
    "e2e/test_checkout.py",
    "unit/cli/test_help.py",
    "unit/governance/test_parsing.py",
    "unit/governance/test_voting.py",
)
"""Exceptions to `SLOW_PATHS`."""


def get_skip_failure(report: pytest.TestReport | pytest.CollectReport) -> str | None:
    """Return a failure message if the report is a forbidden skip, otherwise None."""
    if not REQUIRE_ALL or not report.skipped or hasattr(report, "wasxfail"):
        return None
    reason = str(report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr)
    reason = reason.removeprefix("Skipped: ")
    if reason.startswith("shared:") and not SHARED_DIR.exists():
        return None
    if reason.startswith(("kernel:", "history:")):
        return None  # missing privileges or unfetched commits cannot be fixed by installing something
    return f"skipped, but REQUIRE_ALL=1 allows no skips: {reason}"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--postgresql", action="store_true", help="run all nodes on PostgreSQL")


@pytest.fixture(scope="session", autouse=True)
def postgresql(request: pytest.FixtureRequest) -> Iterator[None]:
    """With --postgresql, redirect all databases to PostgreSQL. Remove the test server afterwards."""
    from tests.support import postgres

    with pytest.MonkeyPatch.context() as patch:
        if request.config.getoption("--postgresql"):
            from coopnode.storage import database
            from tests.e2e.shop_process import ShopProcess
            from tests.support.postgres_backend import RedirectedDatabase

            patch.setattr(database, "Database", RedirectedDatabase)
            patch.setattr(ShopProcess, "get_database_url", postgres.get_server().url)
        yield
    if postgres.get_server.cache_info().currsize:
        postgres.get_server().remove()


@pytest.fixture(autouse=True)
def close_postgres_databases(postgresql: None) -> Iterator[None]:
    """Close the PostgreSQL databases that a test left open."""
    from tests.support import postgres

    yield
    if postgres.get_server.cache_info().currsize:
        postgres.get_server().close_databases()


@pytest.fixture(autouse=True)
def discard_redirected_databases(request: pytest.FixtureRequest) -> Iterator[None]:
    """With --postgresql, discard databases that a test left open, except those of wider fixtures."""
    if not request.config.getoption("--postgresql"):
        yield
        return
    from tests.support.postgres_backend import open_databases

    already_open = set(open_databases)
    yield
    for open_database in set(open_databases) - already_open:
        open_database.discard()


def pytest_configure() -> None:
    """Restore the SIGINT handler, which shells disable for background jobs and subprocesses inherit."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN and threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Add the e2e and slow markers by path, and deselect SQLite-only tests under --postgresql."""
    if config.getoption("--postgresql"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("on_file")])
        items[:] = [item for item in items if not item.get_closest_marker("on_file")]
    for item in items:
        if E2E_DIR in item.path.parents:
            item.add_marker(pytest.mark.e2e)
        if _is_slow(item.path):
            item.add_marker(pytest.mark.slow)


@cache
def _is_slow(path: Path) -> bool:
    def is_under(names: tuple[str, ...]) -> bool:
        return any(path.is_relative_to(TESTS_DIR / name) for name in names)

    return is_under(SLOW_PATHS) and not is_under(FAST_PATHS)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, Any, Any]:
    report = yield
    return _fail_forbidden_skip(report)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, Any, Any]:
    report = yield
    return _fail_forbidden_skip(report)


def _fail_forbidden_skip(report: Any) -> Any:
    message = get_skip_failure(report)
    if message is not None:
        report.outcome, report.longrepr = "failed", message
    return report
