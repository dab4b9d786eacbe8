"""Notifications about meeting procedure: a changed wording, a nomination, and a vote cast by proxy."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.governance.ballot_status import get_ballot_status
from coopnode.governance.procedure.schedule import format_moment
from coopnode.governance.views import GovernanceView
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.revisions import NOMINATED
from coopnode.protocol.governance.state import CoopState
from coopnode.storage import Transaction

PROXY_VOTE = "proxy_vote"
PROXY_NOTICE_MS = 30 * DAY_MS
"""How long after a poll has ended the giver of a proxy is still notified."""


def iter_poll_notices(context: NodeContext, poll_id: bytes) -> Iterator[tuple[bytes, str, str, str]]:
    """Yield (poll ID, kind, a key that is unique within the poll, text) for each notice that applies now."""
    poll, member_id, now_ms = (
        context.require_membership().roster.polls.get(poll_id),
        context.member_id,
        context.env.now_ms(),
    )
    if poll is None or now_ms >= poll.closes_at_ms:
        return
    title, amendment = poll.proposal.fields["title"], poll.revisions.amendment
    if amendment is not None and amendment.member_id != member_id:
        opens = format_moment(poll.opens_at_ms, poll.proposal.fields.get("time_zone"))
        text = _("“{title}” has been amended. Voting on the new wording opens on {time}.", title=title, time=opens)
        yield poll.poll_id, "proposal_amended", amendment.statement_id.hex(), text
    if member_id in list_candidates(poll.effect) and poll.revisions.get_status(member_id) == NOMINATED:
        text = _("You are nominated in “{title}”. Accept or decline before voting closes.", title=title)
        yield poll.poll_id, "nominated", "nominated", text


def iter_proxy_notices(tx: Transaction, context: NodeContext) -> Iterator[tuple[bytes, str, str, str]]:
    """Yield the same for each recent vote that this member's proxy cast."""
    state, member_id = context.require_membership().roster, context.member_id
    if member_id not in state.proxies:
        return
    for poll_id, (_block, count) in GovernanceView(tx, context).chain.last_tallies.items():
        if count.poll is None or not count.is_decisive or not is_recent(state, poll_id):
            continue
        if member_id in count.poll.get_represented(count.voted):
            text = f"{count.poll.proposal.fields['title']}: {get_ballot_status(tx, context, poll_id).text}"
            yield poll_id, PROXY_VOTE, PROXY_VOTE, text


def is_recent(state: CoopState, poll_id: bytes) -> bool:
    """Return whether a poll has not ended, or ended less than PROXY_NOTICE_MS before the latest block."""
    outcome = state.outcomes.get(poll_id)
    return outcome is None or state.time_ms < outcome.time_ms + PROXY_NOTICE_MS
