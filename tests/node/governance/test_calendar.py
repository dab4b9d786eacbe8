"""Tests for the iCalendar feed: times, escaping and line folding."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.governance import calendar
from coopnode.node.governance.schemas import ProposalEffectSchema, ProposalSchema
from tests.support.calendars import parse_events

pytestmark = pytest.mark.batch

NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000


def make_proposal(state: str = "open", **overrides: Any) -> ProposalSchema:
    fields: dict[str, Any] = {
        "id": "ab" * 32,
        "title": "Open on Mondays?",
        "proposer_name": "Anna",
        "state": state,
        "opens_ms": NOW_MS + DAY_MS,
        "closes_ms": NOW_MS + 8 * DAY_MS,
        "review_ms": None,
        "proposer": "cd" * 20,
        "updated_at_ms": NOW_MS,
        "method": "yes_no",
        "effect": ProposalEffectSchema(kind="resolve", text=""),
        "decision": "ordinary",
        "hidden": False,
        "is_final": False,
        "superseded_by": (),
        **dict.fromkeys(("is_public", "is_secret", "is_awaiting_key"), False),
        **dict.fromkeys(("enact_ms", "enactment", "block", "tally", "time_zone")),
        **overrides,
    }
    return ProposalSchema(**fields)


def test_open_poll_has_closing_event() -> None:
    (event,) = parse_events(calendar.render_feed("Valley", [make_proposal()], NOW_MS))
    assert (event["DTSTART"], event["DTSTAMP"]) == ("20270123T080000Z", "20270115T080000Z")
    assert (event["UID"], event["SUMMARY"]) == (f"closes-{'ab' * 32}", "Voting closes: Open on Mondays?")
    assert "TRIGGER" not in event


def test_member_who_has_not_voted_gets_reminder() -> None:
    (event,) = parse_events(calendar.render_feed("Valley", [make_proposal()], NOW_MS, {"ab" * 32}))
    assert (event["SUMMARY"], event["TRIGGER"]) == ("Last chance to vote: Open on Mondays?", "-P1D")


def test_events_depend_on_proposal_state() -> None:
    def get_event_kinds(*proposals: ProposalSchema) -> list[str]:
        return [
            event["UID"].partition("-")[0] for event in parse_events(calendar.render_feed("Valley", proposals, NOW_MS))
        ]

    assert get_event_kinds(make_proposal("notice")) == ["opens", "closes"]
    assert (
        get_event_kinds(
            make_proposal("proposed", opens_ms=None, closes_ms=None), make_proposal("rejected", review_ms=NOW_MS)
        )
        == []
    )
    assert get_event_kinds(make_proposal("enacted"), make_proposal("enacted", review_ms=NOW_MS + DAY_MS)) == ["review"]
    assert get_event_kinds(make_proposal("enacted", review_ms=2**53)) == []  # beyond the range of iCalendar dates


def test_untrusted_text_is_escaped() -> None:
    title = "Bread, rolls; more\\ \r\nEND:VCALENDAR\u2028x"
    text = calendar.render_feed("Valley\nATTACH:x", [make_proposal(title=title)], NOW_MS)
    (event,) = parse_events(text)
    assert event["SUMMARY"] == r"Voting closes: Bread\, rolls\; more\\ \nEND:VCALENDAR\nx"
    assert "\r\nATTACH" not in text


def test_long_lines_are_folded_at_character_boundaries() -> None:
    title = "Brötchen 🥐 " * 30
    text = calendar.render_feed("Valley", [make_proposal(title=title)], NOW_MS)
    assert max(len(line.encode()) for line in text.split("\r\n")) <= 75
    assert parse_events(text)[0]["SUMMARY"] == f"Voting closes: {title}"
