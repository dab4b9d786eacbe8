"""Shared pytest configuration: common fixtures, the PostgreSQL option and the no-skip policy.

A test that needs more than Python is skipped, with a reason, if the tool is missing. `.ci/run` installs all tools and
sets REQUIRE_ALL=1, which turns skips into failures so that they cannot hide untested code.
"""

from __future__ import annotations

import gc
import os
import shutil
import signal
import sys
import tempfile
import threading
from collections.abc import Generator, Iterator
from contextlib import closing
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import settings

from coopnode.common.garbage_collector import reduce_collections

if TYPE_CHECKING:
    from tests.support.members import CoopTemplates, FakeClock, InMemoryCoop

TESTS_DIR = Path(__file__).resolve().parent
SHARED_DIR = Path(__file__).resolve().parents[2] / "shared"
"""Optional directory next to the repository with published vectors and real exports."""
REQUIRE_ALL = os.environ.get("REQUIRE_ALL") == "1"
TMPFS_DIR = Path("/dev/shm")
MIN_TMPFS_BYTES = 10 * 2**30
"""Free space for the temporary files of a full run."""

pytest.register_assert_rewrite("tests.support")

# Hypothesis fails an example that takes over 200 ms, which any example can on a busy machine.
settings.register_profile("no_deadline", settings.default, deadline=None)
settings.load_profile("no_deadline")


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
    parser.addoption("--hosted", action="store_true", help="run the tests of web pages as a hosted member")
    parser.addoption("--files-marked", metavar="MARK", help="import only the test files that use this mark")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Apply --files-marked. `-m` alone imports every file, which takes long and requires all their libraries."""
    mark = config.getoption("--files-marked")
    if mark is None:
        return None
    files = collection_path.rglob("test_*.py") if collection_path.is_dir() else [collection_path]
    if any(f"pytest.mark.{mark}".encode() in file.read_bytes() for file in files):
        return None  # False would override --ignore
    return True


@pytest.fixture(scope="session", autouse=True)
def hosted(request: pytest.FixtureRequest) -> Iterator[None]:
    """With --hosted, make the nodes of `tests.support.web_harness` hosted ones."""
    with pytest.MonkeyPatch.context() as patch:
        if request.config.getoption("--hosted"):
            from tests.support import hosted_mode

            hosted_mode.install(patch)
        yield


@pytest.fixture(scope="session", autouse=True)
def postgresql(request: pytest.FixtureRequest) -> Iterator[None]:
    """With --postgresql, redirect all databases to PostgreSQL. Remove the test server afterwards."""
    from tests.support import postgres

    with pytest.MonkeyPatch.context() as patch:
        if request.config.getoption("--postgresql"):
            from coopnode.node.storage import database
            from tests.e2e.shop_process import ShopProcess
            from tests.support.postgres_backend import RedirectedDatabase

            patch.setattr(database, "Database", RedirectedDatabase)
            patch.setattr(ShopProcess, "get_database_url", postgres.get_server().url)
        yield
    if postgres.get_server.cache_info().currsize:
        postgres.get_server().remove()


@pytest.fixture(scope="session", autouse=True)
def cache_signatures() -> Iterator[None]:
    """Spare the nodes in this process from repeating each other's signature verifications."""
    from tests.support.signature_cache import CachingPublicKey

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("coopnode.protocol.crypto.keys.Ed25519PublicKey", CachingPublicKey)
        yield


@pytest.fixture(scope="session", autouse=True)
def copy_schema() -> Iterator[None]:
    """Spare each new database in this process from running all migrations."""
    from tests.support.schema_template import SchemaTemplate

    with closing(SchemaTemplate()) as template, pytest.MonkeyPatch.context() as patch:
        patch.setattr("coopnode.node.storage.versions.upgrade_schema", template.upgrade_schema)
        yield


@pytest.fixture
def clock() -> FakeClock:
    from tests.support.members import FakeClock

    return FakeClock()


@pytest.fixture
def net(tmp_path: Path) -> Iterator[InMemoryCoop]:
    """Yield an in-memory co-op with no members yet."""
    from tests.support.members import InMemoryCoop

    with closing(InMemoryCoop(tmp_path)) as network:
        yield network


@pytest.fixture(scope="session")
def coop_templates(tmp_path_factory: pytest.TempPathFactory) -> CoopTemplates:
    from tests.support.members import CoopTemplates

    return CoopTemplates(tmp_path_factory.mktemp("coops"))


@pytest.fixture(autouse=True)
def copy_coops(request: pytest.FixtureRequest, coop_templates: CoopTemplates) -> Iterator[None]:
    """Let a test copy its in-memory co-op, unless a patch or another storage engine could change the founding."""
    from tests.support.members import InMemoryCoop

    if "monkeypatch" not in request.fixturenames and not request.config.getoption("--postgresql"):
        InMemoryCoop.templates = coop_templates
    yield
    InMemoryCoop.templates = None


@pytest.fixture(scope="session", autouse=True)
def raise_panel_errors() -> Iterator[None]:
    """Fail the whole page if a panel fails, so that no test overlooks it."""

    def raise_again(*_: object) -> None:
        raise

    with pytest.MonkeyPatch.context() as patch:
        if find_spec("coopnode.shop"):
            patch.setattr("coopnode.shop.site.panels.report_failure", raise_again)
        yield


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


def pytest_configure(config: pytest.Config) -> None:
    from tests.support.compiled_templates import DIRECTORY_VARIABLE

    reduce_collections()
    _use_tmpfs(config)
    if config.option.basetemp:  # Workers inherit the directory.
        os.environ.setdefault(DIRECTORY_VARIABLE, str(Path(config.option.basetemp, "templates")))
    # Shells disable SIGINT for background jobs, and subprocesses would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN and threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGINT, signal.default_int_handler)


def _use_tmpfs(config: pytest.Config) -> None:
    """Keep `tmp_path` in memory unless --basetemp is given. On a disk, fsync doubles the time of database tests.

    No test relies on a real disk: those for power loss replay recorded writes.
    """
    if config.option.basetemp or not os.access(TMPFS_DIR, os.W_OK):
        return
    if shutil.disk_usage(TMPFS_DIR).free < MIN_TMPFS_BYTES or os.statvfs(TMPFS_DIR).f_flag & os.ST_NOEXEC:
        return
    directory = config.option.basetemp = tempfile.mkdtemp(prefix="pytest-", dir=TMPFS_DIR)
    config.add_cleanup(lambda: shutil.rmtree(directory, ignore_errors=True))


def pytest_collection_finish() -> None:
    """Spare the garbage collector from scanning the test modules and items again and again."""
    gc.collect()
    gc.freeze()


def pytest_itemcollected(item: pytest.Item) -> None:
    if item.nodeid.startswith("tests/node/") and not item.get_closest_marker("all_parts"):
        item.add_marker("standalone")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect what does not apply to the chosen mode."""
    for option, marker in (("--postgresql", "on_file"), ("--hosted", "self_hosted")):
        if config.getoption(option):
            config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker(marker)])
            items[:] = [item for item in items if not item.get_closest_marker(marker)]
    for item in items:
        is_realistic = item.get_closest_marker("e2e") or item.path.parent.name == "browser"
        if is_realistic and item.get_closest_marker("long"):
            raise pytest.UsageError(f"{item.nodeid} is marked `long`, but CI must run all end-to-end and browser tests")


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """In CI, show a failure at once, because a run that is cut off never reaches its summary."""
    if report.failed and os.environ.get("CI"):
        sys.stdout.write(f"\n{report.nodeid} failed in {report.when}:\n{report.longreprtext}\n")
        sys.stdout.flush()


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
        report.outcome = "failed"
        report.longrepr = message
    return report
