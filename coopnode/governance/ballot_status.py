"""Status of this member's ballot: received, counted or too late.

A ballot counts only once a finalized block includes it.
"""

from __future__ import annotations

from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.governance.rpc_schemas import BallotStatus
from coopnode.governance.views import GovernanceView
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.storage import Transaction


def get_ballot_status(tx: Transaction, context: NodeContext, poll_id: bytes) -> BallotStatus:
    """Return whether this member voted, the block that counted the ballot, and a description."""
    governance = GovernanceView(tx, context)
    state = governance.get_state(poll_id)
    latest = _get_latest_ballot(tx, context.member_id, poll_id)
    last_tally = governance.chain.last_tallies.get(poll_id)
    slot = None
    poll = context.require_membership().roster.polls.get(poll_id)
    if last_tally is not None:
        poll = poll or last_tally[1].poll
        slot = last_tally[0].slot if context.member_id in last_tally[1].voted else None
    is_excluded = poll is not None and context.member_id not in poll.voters
    return BallotStatus(
        can_vote=state == "open" and poll is not None and context.member_id in poll.electorate,
        has_voted=latest is not None or slot is not None,
        ballot=None if latest is None else latest.statement_id.hex(),
        choice=None if latest is None else latest.fields["choice"],
        block=slot,
        text=_("You are not eligible for this poll: the voters are fixed when a poll opens.")
        if is_excluded
        else _describe_status(state, slot, has_voted=latest is not None),
    )


def _describe_status(state: str, slot: int | None, *, has_voted: bool) -> str:
    if state in ("proposed", "notice"):
        return _("Voting has not started.")
    if state == "open":
        if not has_voted:
            return _("You have not voted yet.")
        interim_note = (
            ""
            if slot is None
            else _(" It is included in an interim count in entry {block} of the minutes.", block=slot)
        )
        return (
            _("Your ballot is recorded. You can change it until the poll closes; the final count follows.")
            + interim_note
        )
    if state == "counting":
        return _("Your ballot is recorded and is being counted.") if has_voted else _("You did not vote.")
    if slot is not None:
        return _("Your ballot is included in the final count in entry {block} of the minutes.", block=slot)
    return _("Your ballot arrived too late for the final count.") if has_voted else _("You did not vote.")


def _get_latest_ballot(tx: Transaction, member_id: bytes, poll_id: bytes) -> SignedStatement | None:
    """Return a member's latest locally stored ballot in a poll, or None."""
    stored = [
        *tx.poll_archive.list_statements(poll_id, statements.BALLOT),
        *(item.data for item in tx.gossip_items.list_by_topic(poll_id)),
    ]
    ballots = [
        ballot
        for ballot in map(statements.decode_statement, stored)
        if ballot.kind == statements.BALLOT and ballot.member_id == member_id
    ]
    return max(ballots, key=lambda ballot: ballot.order, default=None)
