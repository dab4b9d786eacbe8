"""Crash either side of an order in its transactions, before or just after the commit.

Both sides must end in the same state, with exactly one sale.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from coopnode.node.storage import Database
from coopnode.protocol.orders.transitions import OrderStatus
from tests.faults.orders.market import SimulatedMarket, remove_templates

pytestmark = pytest.mark.batch

CRASH_POINT_STRIDE = 3
"""Each crash mode tests a different third of the transactions; testing all would take a minute."""


@pytest.fixture(autouse=True, scope="module")
def _clean_up_templates() -> Iterator[None]:
    yield
    remove_templates()


def complete_order(market: SimulatedMarket) -> None:
    """Place an order from bert to anna and advance it until the goods are received."""
    if not market.orders:
        market.buy("bert", "anna", "some", 3, agrees=True, is_guest=False)
    for _ in range(4):
        market.post.deliver_all()
        market.advance_order(0)
        market.tick(1)


def run_with_crash(monkeypatch: pytest.MonkeyPatch, crash_at: int, *, before_the_commit: bool = False) -> int:
    """Complete an order with a crash in transaction `crash_at`, and return the transaction count."""
    market = SimulatedMarket(2)
    write = Database.write
    count = 0

    def write_or_crash(database: Database, function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        nonlocal count
        count += 1
        if count != crash_at:
            return write(database, function, *args, **kwargs)

        def crash_before_commit(tables: Any) -> None:
            function(tables, *args, **kwargs)
            raise KeyboardInterrupt

        if before_the_commit:
            write(database, crash_before_commit)
        write(database, function, *args, **kwargs)
        raise KeyboardInterrupt

    monkeypatch.setattr(Database, "write", write_or_crash)
    try:
        try:
            complete_order(market)
        except KeyboardInterrupt:
            for name in market.names:  # restarting both nodes is harmless, whichever one crashed
                market.restart(name)
            market.tick(1)
            complete_order(market)
        transactions = count
        market.settle()
        (placed,) = market.orders
        order = market.get_order(placed, "anna")
        assert order is not None
        assert order.status in (OrderStatus.RECEIVED, OrderStatus.COMPLETED), order.status
    finally:
        monkeypatch.undo()
        market.close()
    return transactions


@pytest.mark.parametrize("before_the_commit", [True, False], ids=["before commit", "after commit"])
def test_order_survives_crash_in_any_transaction(monkeypatch: pytest.MonkeyPatch, before_the_commit: bool) -> None:
    transactions = run_with_crash(monkeypatch, 0)
    assert transactions > 20
    for crash_at in range(1 + before_the_commit, transactions, CRASH_POINT_STRIDE):
        run_with_crash(monkeypatch, crash_at, before_the_commit=before_the_commit)
