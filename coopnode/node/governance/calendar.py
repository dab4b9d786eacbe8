"""iCalendar (RFC 5545) feed of poll opening, closing and review dates.

UIDs are stable, so calendar clients update an event when its time changes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from datetime import timedelta
from typing import TYPE_CHECKING

from coopnode.common.i18n import to_datetime
from coopnode.common.ical import build_event, render_calendar
from coopnode.node.governance.schemas import ProposalSchema

if TYPE_CHECKING:
    from icalendar import Event

MEDIA_TYPE = "text/calendar; charset=utf-8"
REMINDER = timedelta(days=1)
"""Members who have not voted are reminded one day before closing."""
REVIEWABLE_STATES = frozenset({"passed", "enacted"})


def render_feed(
    coop_name: str, proposals: Iterable[ProposalSchema], now_ms: int, awaiting_ballot: Collection[str] = ()
) -> str:
    """Render a co-op's calendar from the result of `GovernanceView.list_polls`.

    Polls whose IDs are in `awaiting_ballot` get a reminder to vote.
    """
    return render_calendar("votes", iter_events(proposals, now_ms, awaiting_ballot), f"Votes: {coop_name}")


def iter_events(
    proposals: Iterable[ProposalSchema], now_ms: int, awaiting_ballot: Collection[str] = ()
) -> Iterator[Event]:
    """Yield the polls' iCalendar events without a calendar wrapper, for inclusion in another feed."""
    for proposal in proposals:
        for name, time_ms, title in _iter_dates(proposal, awaiting_ballot):
            start = to_datetime(time_ms)
            if start is None:
                continue
            proposer = f"Proposed by {proposal.proposer_name}. " if proposal.proposer else ""
            description = f"{proposer}Details: coopnode vote show {proposal.id[:12]}"
            reminder = REMINDER if name == "closes" and proposal.id in awaiting_ballot else None
            event = build_event(f"{name}-{proposal.id}", start, title, description, now_ms, reminder=reminder)
            event.add("transp", "TRANSPARENT")
            yield event


def _iter_dates(proposal: ProposalSchema, awaiting_ballot: Collection[str]) -> Iterator[tuple[str, int, str]]:
    """Yield (kind, time, title) for each upcoming date of a proposal."""
    if proposal.state == "notice" and proposal.opens_ms is not None:
        yield "opens", proposal.opens_ms, f"Voting opens: {proposal.title}"
    if proposal.state in ("notice", "open") and proposal.closes_ms is not None:
        label = "Last chance to vote" if proposal.id in awaiting_ballot else "Voting closes"
        yield "closes", proposal.closes_ms, f"{label}: {proposal.title}"
    if proposal.state in REVIEWABLE_STATES and proposal.review_ms:
        yield "review", proposal.review_ms, f"Review due: {proposal.title}"
