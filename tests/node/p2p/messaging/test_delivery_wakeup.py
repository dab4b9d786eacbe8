"""The delivery loop misses no message that is queued while it reads the outbox."""

from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from coopnode.node.p2p.messaging import delivery
from coopnode.node.p2p.messaging.delivery import MessageDeliveryService
from tests.support.members import InMemoryCoop

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("woken_after_read", "passes"), [(None, 1), (1, 2)])
async def test_wakeup_during_a_read_is_not_lost(net: InMemoryCoop, woken_after_read: int | None, passes: int) -> None:
    net.create_coop("anna")
    context = net["anna"].context
    reads = list[object]()

    async def read(function: Callable[..., object], *args: object) -> object:
        result = context.database.read(function, *args)
        reads.append(function)
        if len(reads) == woken_after_read:
            service.wake()
        return result

    host: Any = SimpleNamespace(context=context, read=read, get_connections=dict)
    service = MessageDeliveryService(host, host)
    for _ in range(3):
        await service._start_due_deliveries()
    assert reads.count(delivery._read_outbox) == passes
