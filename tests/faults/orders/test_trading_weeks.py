"""Random trading weeks, and tests that they detect stalled orders and wrong statements."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator

import pytest

from coopnode.protocol.orders.models import OrderState
from coopnode.shop.orders import reservations
from tests.faults.orders.market import MarketInvariantError, remove_templates
from tests.faults.orders.trading_week import TradingWeek

pytestmark = pytest.mark.batch

SEEDS = range(8)


@pytest.fixture(autouse=True, scope="module")
def _clean_up_templates() -> Iterator[None]:
    yield
    remove_templates()


def run_weeks(seeds: Iterable[int]) -> Counter[str]:
    """Run a week for each seed, and return how often each event occurred."""
    event_counts = Counter[str]()
    for seed in seeds:
        week = TradingWeek(seed)
        try:
            week.run()
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
        finally:
            week.market.close()
        event_counts += week.market.event_counts
    return event_counts


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seeds", [SEEDS, pytest.param(range(8, 50), marks=pytest.mark.long)], ids=["few", "many"])
def test_idle_guests_are_served_and_confirmed_goods_are_billed(seeds: range) -> None:
    event_counts = run_weeks(seeds)
    assert event_counts["guest answered late"] > 5, "too few for a meaningful run"
    assert event_counts["order partly disputed"] > 1, "too few for a meaningful run"


def test_order_that_waits_for_an_absent_guest_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reservations, "is_guest_gone", lambda *_: False)
    with pytest.raises(MarketInvariantError, match="no price has risen"):
        run_weeks(SEEDS)


def test_confirmed_goods_missing_from_a_statement_are_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(OrderState, "withheld_minor", property(lambda order: order.total.total_minor))
    with pytest.raises(MarketInvariantError, match=r"statements .* lack"):
        run_weeks(SEEDS)
