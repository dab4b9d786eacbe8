"""Fixtures that spare the tests of the shop and the modules from repeating their setup."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.compiled_templates import share_compiled_templates
from tests.support.members import InMemoryCoop
from tests.support.snapshots import CoopTemplates
from tests.support.web_harness import LocalCoop


@pytest.fixture(scope="session", autouse=True)
def reuse_compiled_templates() -> None:
    """Spare this process from compiling the pages that another one has shown."""
    share_compiled_templates()


@pytest.fixture(autouse=True)
def copy_coops(request: pytest.FixtureRequest, coop_templates: CoopTemplates) -> Iterator[None]:
    """Let a test copy its co-ops, unless the run uses another kind of node. Overrides the one in tests/conftest.py."""
    if not request.config.getoption("--postgresql"):
        InMemoryCoop.templates = coop_templates
        if not request.config.getoption("--hosted"):
            LocalCoop.templates = coop_templates
    yield
    _stop_copying()


@pytest.fixture
def monkeypatch(monkeypatch: pytest.MonkeyPatch) -> pytest.MonkeyPatch:
    """A patch could change how a co-op is set up, so only the fixtures that come before this one get copies."""
    _stop_copying()
    return monkeypatch


def _stop_copying() -> None:
    InMemoryCoop.templates = None
    LocalCoop.templates = None
