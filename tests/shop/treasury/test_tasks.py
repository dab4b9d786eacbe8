"""Tests for the periodic update of the treasury totals."""

from __future__ import annotations

from typing import Any, cast

import pytest

from coopnode.node.runtime import periodic_tasks
from coopnode.node.state.context import NodeContext
from coopnode.shop.treasury.tables.treasury_totals import TreasuryTotalsTable
from coopnode.shop.treasury.tasks import BUSY_INTERVAL_S, update_treasury_totals
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.treasury_coop import buy_flour, publish_all_accounts
from tests.shop.treasury.treasury_coop import transport as transport


class StopLoopError(Exception):
    """Breaks out of an infinite loop."""


class FakeTaskHost:
    """The part of a node that the periodic tasks use."""

    def __init__(self, context: NodeContext) -> None:
        self.context = context

    async def write_without_sync(self, function: Any) -> int:
        return int(self.context.database.write(function))


async def test_totals_are_stored_in_background(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    buy_flour(transport, "cara", 3)
    publish_all_accounts(transport)
    monkeypatch.setattr("coopnode.shop.treasury.tasks.MAX_MEMBERS_PER_BATCH", 1)
    host = FakeTaskHost(transport.net["bert"].context)
    waits = list[float]()

    async def sleep(seconds: float) -> None:
        waits.append(seconds)
        if len(waits) == 4:
            raise StopLoopError

    with pytest.raises(StopLoopError):
        await update_treasury_totals(cast("Any", host), sleep)
    assert waits == [BUSY_INTERVAL_S] * 2 + [periodic_tasks.IDLE_INTERVAL_S] * 2, (
        "one member per step, then the idle interval"
    )
    coop = host.context.require_coop()

    def count_stored(tx: Any) -> tuple[int, int]:
        return len(tx.table(TreasuryTotalsTable).get_roots()), len(
            TradeSnapshot(tx, coop).reconcile(AccountingPeriod(0, 999_912)).totals
        )

    assert host.context.database.read(count_stored) == (3, 3)
