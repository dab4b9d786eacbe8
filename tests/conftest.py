"""What holds for every test: no skips where everything is required.

A test that needs more than Python skips with its reason on a bare machine. `.ci/run` installs what they need
and sets REQUIRE_ALL=1; from then on a skip would hide that something was not tested, so it fails.
"""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest

E2E = Path(__file__).resolve().parent / "e2e"
SHARED = Path(__file__).resolve().parents[2] / "shared"
"""Published vectors and real exports, kept beside this repository where they are at hand. Not everybody has them."""
REQUIRED = os.environ.get("REQUIRE_ALL") == "1"


def why_not_allowed(report: pytest.TestReport | pytest.CollectReport) -> str | None:
    """Return the reason of a skip that counts as a failure here; None for everything else."""
    if not REQUIRED or not report.skipped or hasattr(report, "wasxfail"):
        return None
    reason = str(report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr)
    reason = reason.removeprefix("Skipped: ")
    if reason.startswith("shared:") and not SHARED.exists():
        return None
    if reason.startswith(("kernel:", "history:")):
        return None  # rights that this machine does not give, commits that were not fetched: nothing to be installed
    return f"skipped, but REQUIRE_ALL=1 allows no skips: {reason}"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--postgresql", action="store_true", help="let all nodes have their stores there")


@pytest.fixture(scope="session", autouse=True)
def postgresql(request: pytest.FixtureRequest) -> Iterator[None]:
    """End the server that tests may have started; with --postgresql, let every store that is opened lie in it."""
    from tests import postgres

    with pytest.MonkeyPatch.context() as patch:
        if request.config.getoption("--postgresql"):
            from coopnode.store import database
            from tests.e2e.shops import Shop
            from tests.lodging import Lodger

            patch.setattr(database, "Store", Lodger)
            patch.setattr(Shop, "store_of", postgres.server().url)
        yield
    if postgres.server.cache_info().currsize:
        postgres.server().remove()


@pytest.fixture(autouse=True)
def closed_stores(postgresql: None) -> Iterator[None]:
    """Close what a test has left open in PostgreSQL."""
    from tests import postgres

    yield
    if postgres.server.cache_info().currsize:
        postgres.server().close_stores()


@pytest.fixture(autouse=True)
def lodgers(request: pytest.FixtureRequest) -> Iterator[None]:
    """With --postgresql, close what a test has left open; what several tests share stays."""
    if not request.config.getoption("--postgresql"):
        yield
        return
    from tests.lodging import opened

    shared = set(opened)
    yield
    for one in set(opened) - shared:
        one.abandon()


def pytest_configure() -> None:
    """Listen to Ctrl-C even where a shell has started all this in the background: the processes of tests inherit it."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN and threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Whatever lies in tests/e2e starts real processes; what is about the file has no sense in PostgreSQL."""
    if config.getoption("--postgresql"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("on_file")])
        items[:] = [item for item in items if not item.get_closest_marker("on_file")]
    for item in items:
        if E2E in item.path.parents:
            item.add_marker(pytest.mark.e2e)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, Any, Any]:
    report = yield
    return _judged(report)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, Any, Any]:
    report = yield
    return _judged(report)


def _judged(report: Any) -> Any:
    why = why_not_allowed(report)
    if why is not None:
        report.outcome, report.longrepr = "failed", why
    return report
