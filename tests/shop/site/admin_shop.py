"""A running shop whose owner is logged in to the admin pages."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.node.state import keystore
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.web_harness import LocalCoop, RunningNode, running_node


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna's Tools")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as server:
        yield server


@pytest.fixture
async def member(node: RunningNode) -> AdminSession:
    return await log_in_admin(node)


@pytest.fixture(autouse=True)
def cheap_key_derivation(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(keystore, "ARGON2_KIB", 64)
