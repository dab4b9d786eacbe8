"""After a fatal error a node exits, or restarts and recovers missing data from its peers."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.server.shutdown import ShutdownController
from coopnode.node.state import high_water_mark
from coopnode.node.storage import StaleDatabaseError, StorageError
from tests.support.members import InMemoryCoop

pytestmark = pytest.mark.all_parts


def failed_node(error: Exception) -> Any:
    failed: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    failed.set_exception(error)
    return SimpleNamespace(failed=failed)


async def test_restored_database_triggers_restart() -> None:
    shutdown = ShutdownController()
    await shutdown.wait(failed_node(StaleDatabaseError("put back")))
    assert shutdown.should_restart
    assert shutdown.is_stale


@pytest.mark.parametrize("error", [StorageError("damaged"), ValueError("a slip")])
async def test_other_failures_propagate_without_restart(error: Exception) -> None:
    shutdown = ShutdownController()
    with pytest.raises((StorageError, NodeError), match=str(error)):
        await shutdown.wait(failed_node(error))
    assert not shutdown.should_restart


def test_restart_after_rollback_recovers_from_peers(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    before = net["anna"].version
    net.publish_listings("anna", {"a": "flour"})
    high_water_mark.invalidate_mark(net["anna"].context.data_dir.high_water)
    net.stop("anna")
    net.start("anna")
    net.connect("anna", "bert")
    net.publish_listings("anna", {"a": "bread"})
    assert net["anna"].version.epoch > before.epoch
