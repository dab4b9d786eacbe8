"""Tests for the live status display."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.cli.commands import status_watch

METRICS = {
    "is_ready": True,
    "reasons": [],
    "requests": 100,
    "failures": 1,
    "longest_delay_s": 0.004,
    "members": 4,
    "links": 3,
    "received_bytes": 5_000,
    "sent_bytes": 0,
    "listings": 1_234,
    "missing_records": 0,
    "index_age_s": 0.0,
    "letters_waiting": 0,
    "oldest_letter_s": 0,
    "orders_waiting": 2,
    "votes_open": 1,
    "votes_waiting": 0,
    "page": 7,
    "free_bytes": 5_000_000_000,
    "database_bytes": 12_000_000,
    "memory_bytes": 80_000_000,
}
STATUS: dict[str, Any] = {"name": "Mill", "url": "http://127.0.0.1:8420", "alarms": [], "notes": [], "vitals": METRICS}


class FakeClient:
    """Returns the given responses, then simulates Ctrl-C."""

    is_running = True

    def __init__(self, *responses: dict[str, Any]) -> None:
        self._responses = list(responses)

    def call(self, name: str, /, **_: Any) -> dict[str, Any]:
        assert name == "status"
        if not self._responses:
            raise KeyboardInterrupt
        return self._responses.pop(0)

    def execute(self, request: object) -> Any:
        """Fail; the display uses no typed operations."""
        raise AssertionError(request)

    def close(self) -> None:
        """Do nothing; the client holds no resources."""


def test_healthy_node_shows_no_warnings() -> None:
    before = METRICS | {"requests": 80, "received_bytes": 1_000}
    rows = dict(status_watch.build_status_rows(STATUS, before, 2.0))
    assert rows["Status"] == "ready"
    assert "Warning" not in rows
    assert rows["Requests"] == "10.0 per second, 1 failed since startup"
    assert rows["Traffic"] == "2.0 kB/s in, 0 B/s out"
    assert rows["Peers"] == "3 of 3 other members"
    assert rows["Outbox"] == "all delivered"


def test_warnings_are_listed_first() -> None:
    problems = {"is_ready": False, "reasons": ["The disk is full."], "letters_waiting": 2, "oldest_letter_s": 7_200}
    metrics = METRICS | problems | {"index_age_s": 90.5, "missing_records": 5, "votes_waiting": 1}
    rows = status_watch.build_status_rows(STATUS | {"alarms": [{"text": "Beware."}], "vitals": metrics}, None, 0.0)
    assert rows[1:4] == [("Status", "NOT READY"), ("Warning", "The disk is full."), ("Warning", "Beware.")]
    assert dict(rows)["Outbox"] == "2 pending, the oldest for 2 h"
    assert dict(rows)["Listings"] == "1,234, 5 records syncing; search index 1 min behind"


@pytest.mark.parametrize("is_terminal", [False, True])
def test_display_refreshes_until_interrupted(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], *, is_terminal: bool
) -> None:
    monkeypatch.setattr(status_watch, "POLL_INTERVAL_S", 0)
    monkeypatch.setattr("sys.stdout.isatty", lambda: is_terminal)
    status_watch.watch_status(FakeClient(STATUS, STATUS | {"name": "Mill \x1b[2J"}), as_json=False)
    output = capsys.readouterr().out
    assert output.count("1,234") == 2
    assert "\x1b[2J" not in output.replace("\x1b[2J\x1b[H", "")
