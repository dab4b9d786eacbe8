"""Tests for converting opening hours to time windows."""

from __future__ import annotations

from datetime import datetime, timedelta

import pytest

from coopnode.modules.shopping.planner.time_windows import compute_opening_windows

MONDAY = datetime(2026, 12, 21, 9, 0)  # noqa: DTZ001  - (local time)
DAY = timedelta(hours=12)
HOUR = 3600


@pytest.mark.parametrize(
    ("text", "open_s"),
    [
        ("24/7", ((0, 12 * HOUR),)),
        ("Mo-Fr 08:00-18:00", ((0, 9 * HOUR),)),
        ("Mo-Fr 08:00-12:30,14:00-18:00; Sa 08:00-12:00", ((0, 7 * HOUR // 2), (5 * HOUR, 9 * HOUR))),
        ("Tu-Su 10:00-18:00", ()),
        ("Mo-Su 10:00-18:00; Mo off", ()),
        ("Jan-Nov 08:00-20:00", ()),
        ('Mo 08:00-10:00 "bell"; Mo 10:00-11:00', ((HOUR, 2 * HOUR),)),
    ],
)
def test_hours_become_seconds_since_trip_start(text: str, open_s: tuple[tuple[int, int], ...]) -> None:
    assert compute_opening_windows(text, MONDAY, DAY) == open_s


def test_unparsable_hours_are_unknown() -> None:
    assert compute_opening_windows("whenever I like", MONDAY, DAY) is None
    assert compute_opening_windows("", MONDAY, DAY) is None


def test_hours_that_crash_the_library_are_unknown() -> None:
    assert compute_opening_windows("(sunset+23:59)-26:00", MONDAY, DAY) is None


def test_public_holidays_need_a_country() -> None:
    christmas = datetime(2026, 12, 25, 9, 0)  # noqa: DTZ001
    text = "Mo-Fr 08:00-18:00; PH off"
    assert compute_opening_windows(text, christmas, DAY, "DE") == ()
    assert compute_opening_windows(text, christmas, DAY) == ((0, 9 * HOUR),)
    assert compute_opening_windows(text, christmas, DAY, "Atlantis") == ((0, 9 * HOUR),)


def test_sun_times_and_comments_are_open_but_unknown_is_closed() -> None:
    assert compute_opening_windows("sunrise-sunset", MONDAY, DAY) == ((0, 10 * HOUR),)
    assert compute_opening_windows("Mo 09:00-12:00 unknown", MONDAY, DAY) == ()
    assert compute_opening_windows('Mo 09:00-12:00 "by appointment"', MONDAY, DAY) == ((0, 3 * HOUR),)


def test_window_is_rounded_inward() -> None:
    early = MONDAY.replace(hour=7, minute=30, microsecond=400_000)
    ((since, until),) = compute_opening_windows("Mo 08:00-09:00", early, DAY) or ()
    assert (early + timedelta(seconds=since)).strftime("%H:%M") == "08:00"
    assert (early + timedelta(seconds=until)).strftime("%H:%M") == "08:59"
