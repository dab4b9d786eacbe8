"""Tests for the virtual-time event scheduler."""

from __future__ import annotations

import pytest

from benchmarks.simulator.scheduler import LIVELOCK_EVENTS, MS, SECOND, EventScheduler, LivelockError

pytestmark = pytest.mark.batch


def test_events_run_by_time_then_insertion_order() -> None:
    scheduler = EventScheduler()
    seen: list[tuple[str, int]] = []

    def record(name: str) -> None:
        seen.append((name, scheduler.now_us))

    scheduler.call_at(5, record, "late")
    scheduler.call_at(3, record, "first of three")
    scheduler.call_at(3, record, "second of three")
    scheduler.call_later(3, record, "third of three")
    scheduler.call_at(99, record, "not yet")
    scheduler.run_until(10)
    assert seen == [("first of three", 3), ("second of three", 3), ("third of three", 3), ("late", 5)]
    assert (scheduler.now_us, scheduler.event_count, scheduler.count_pending()) == (10, 4, 1)


def test_event_scheduled_in_the_past_runs_now() -> None:
    scheduler = EventScheduler()
    times: list[int] = []
    scheduler.call_at(50, lambda: scheduler.call_at(10, lambda: times.append(scheduler.now_us)))
    scheduler.run_until(100)
    assert times == [50]


def test_run_while_steps_until_condition_or_deadline() -> None:
    scheduler = EventScheduler()
    done: list[int] = []
    scheduler.call_at(3 * SECOND + 10 * MS, done.append, 1)
    scheduler.run_while(lambda: not done, 60 * SECOND, SECOND // 2)
    assert scheduler.now_us == 3_500_000
    assert scheduler.now_ms == 3_500
    scheduler.run_while(lambda: True, 5 * SECOND, SECOND // 2)
    assert scheduler.now_us == 5 * SECOND


def test_livelock_is_detected() -> None:
    scheduler = EventScheduler()

    def reschedule(delay_us: int) -> None:
        scheduler.call_later(delay_us, reschedule, delay_us)

    scheduler.call_at(5, reschedule, 1)
    scheduler.run_until(3 * LIVELOCK_EVENTS)
    scheduler.call_later(0, reschedule, 0)
    with pytest.raises(LivelockError, match="Livelock at"):
        scheduler.run_until(SECOND)
