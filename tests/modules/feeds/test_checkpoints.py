"""Tests for incremental sync checkpoints, which use the source's own timestamps."""

from __future__ import annotations

import pytest

from coopnode.modules.feeds.checkpoints import (
    OVERLAP_S,
    SyncCursor,
    build_cursor,
    format_timestamp,
    parse_cursor,
    parse_timestamp_s,
)
from coopnode.modules.feeds.connector_protocol import FeedResponse

pytestmark = pytest.mark.quick


NOON_S = 1_767_268_800
NOON = {"date": "Thu, 01 Jan 2026 12:00:00 GMT"}


@pytest.mark.parametrize("text", ["2026-01-01T12:00:00", "2026-01-01 12:00:00", "2026-01-01T13:00:00+01:00"])
def test_timestamp_formats_are_parsed(text: str) -> None:
    assert parse_timestamp_s(text) == NOON_S
    assert format_timestamp(NOON_S) == "2026-01-01T12:00:00"


def test_invalid_timestamp_parses_as_zero() -> None:
    assert [parse_timestamp_s(text) for text in (None, "", "soon", "0000-00-00 00:00:00")] == [0, 0, 0, 0]


def test_checkpoint_round_trips() -> None:
    checkpoint = SyncCursor(NOON_S, 7, NOON_S + 1)
    assert parse_cursor(checkpoint.to_text()) == checkpoint
    assert parse_cursor("") is None


def test_future_timestamp_is_clamped_to_server_time() -> None:
    assert build_cursor(NOON_S + 86_400, 7, FeedResponse(200, NOON)).newest_s == NOON_S
    assert (
        build_cursor(NOON_S + 86_400, 7, FeedResponse(200)).newest_s == NOON_S + 86_400
    )  # No Date header to clamp to.


def test_source_is_unchanged_only_after_overlap_window() -> None:
    now = SyncCursor(NOON_S, 7, NOON_S + 9_999)
    assert SyncCursor(NOON_S, 7, NOON_S + OVERLAP_S + 1).is_unchanged(now)
    assert not SyncCursor(NOON_S, 7, NOON_S + OVERLAP_S).is_unchanged(now)
    assert not SyncCursor(NOON_S, 8, NOON_S + OVERLAP_S + 1).is_unchanged(now)


def test_deletion_is_detected_by_count() -> None:
    before = SyncCursor(NOON_S, 7)
    assert before.has_deletions(SyncCursor(NOON_S, 7), added=1)
    assert not before.has_deletions(SyncCursor(NOON_S, 8), added=1)
