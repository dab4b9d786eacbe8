"""iCalendar (RFC 5545) feed of poll opening, closing and review dates.

UIDs are stable, so calendar clients update an event when its time changes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from datetime import UTC, datetime

from coopnode.common.ical import escape_text, render_calendar
from coopnode.common.schemas import Json

MEDIA_TYPE = "text/calendar; charset=utf-8"
REMINDER_TRIGGER = "-P1D"
"""Members who have not voted are reminded one day before closing."""
REVIEWABLE_STATES = frozenset({"carried", "enacted"})


def render_feed(coop_name: str, proposals: Iterable[Json], now_ms: int, awaiting_ballot: Collection[str] = ()) -> str:
    """Render a co-op's calendar from the result of `GovernanceView.list_polls`.

    Polls whose IDs are in `awaiting_ballot` get a reminder to vote.
    """
    return render_calendar(
        "votes",
        [f"X-WR-CALNAME:{escape_text(f'Votes: {coop_name}')}", *iter_event_lines(proposals, now_ms, awaiting_ballot)],
    )


def iter_event_lines(proposals: Iterable[Json], now_ms: int, awaiting_ballot: Collection[str] = ()) -> Iterator[str]:
    """Yield the event lines alone, for inclusion in another calendar."""
    for proposal in proposals:
        for name, time_ms, title in _iter_dates(proposal, awaiting_ballot):
            time = _format_time(time_ms)
            if time is not None:
                yield from _render_event(
                    proposal,
                    name,
                    time,
                    title,
                    _format_time(now_ms) or time,
                    with_reminder=name == "closes" and proposal["id"] in awaiting_ballot,
                )


def _iter_dates(proposal: Json, awaiting_ballot: Collection[str]) -> Iterator[tuple[str, int, str]]:
    """Yield (kind, time, title) for each upcoming date of a proposal."""
    if proposal["state"] == "notice":
        yield "opens", proposal["opens_ms"], f"Voting opens: {proposal['title']}"
    if proposal["state"] in ("notice", "open"):
        label = "Last chance to vote" if proposal["id"] in awaiting_ballot else "Voting closes"
        yield "closes", proposal["closes_ms"], f"{label}: {proposal['title']}"
    if proposal["state"] in REVIEWABLE_STATES and proposal["review_ms"]:
        yield "review", proposal["review_ms"], f"Review due: {proposal['title']}"


def _render_event(proposal: Json, name: str, time: str, title: str, now: str, *, with_reminder: bool) -> Iterator[str]:
    description = f"Proposed by {proposal['proposer_name']}. Details: coopnode vote show {proposal['id'][:12]}"
    yield "BEGIN:VEVENT"
    yield f"UID:{name}-{proposal['id']}"
    yield f"DTSTAMP:{now}"
    yield f"DTSTART:{time}"
    yield f"SUMMARY:{escape_text(title)}"
    yield f"DESCRIPTION:{escape_text(description)}"
    yield "TRANSP:TRANSPARENT"
    if with_reminder:
        yield from (
            "BEGIN:VALARM",
            "ACTION:DISPLAY",
            f"DESCRIPTION:{escape_text(title)}",
            f"TRIGGER:{REMINDER_TRIGGER}",
            "END:VALARM",
        )
    yield "END:VEVENT"


def _format_time(time_ms: int) -> str | None:
    """Format a UTC timestamp, or return None if it is out of range."""
    try:
        return datetime.fromtimestamp(time_ms // 1000, UTC).strftime("%Y%m%dT%H%M%SZ")
    except (OverflowError, ValueError, OSError):
        return None
