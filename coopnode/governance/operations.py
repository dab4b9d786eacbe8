"""Operations to propose, second, vote on, comment on and list decisions."""

from __future__ import annotations

from typing import Any

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.governance import ballot_status, calendar, labels, minutes, parsing, proposal_builder, service
from coopnode.governance.service import ProposalDraft
from coopnode.governance.views import GovernanceView
from coopnode.protocol.governance.polls import PollTally
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.storage import Transaction


def create_proposal(
    tx: Transaction,
    context: NodeContext,
    *,
    title: str,
    text: str = "",
    effect: Json | None = None,
    method: str = "",
    options: list[str] | None = None,
    seats: int = 0,
    window_ms: int = 0,
    hidden: bool = False,
    review_ms: int = 0,
) -> tuple[Json, PostCommit]:
    """Create a proposal. `effect` may refer to members by name or ID; omitted fields are derived from it."""
    requested = {
        "effect": proposal_builder.build_effect(tx, context, effect or {"kind": "resolve"}),
        "options": options or [],
        "method": method,
        "seats": seats,
    }
    fields = proposal_builder.apply_proposal_defaults(tx, context, requested)
    draft = ProposalDraft(
        title=title,
        text=text,
        effect=fields["effect"],
        method=fields["method"],
        options=tuple(fields["options"]),
        seats=fields["seats"],
        window_ms=window_ms,
        is_hidden=hidden,
        review_ms=review_ms,
    )
    proposal, post_commit = service.submit_proposal(tx, context, draft)
    post_commit.merge(context.process_pending(tx))
    return serialize_proposal(tx, context, proposal), post_commit


def second_proposal(tx: Transaction, context: NodeContext, *, proposal: str) -> tuple[Json, PostCommit]:
    """Second a proposal so that it goes to a vote."""
    statement = find_proposal(tx, context, proposal)
    if statement.member_id == context.member_id:
        raise NodeError("You cannot second your own proposal.")
    if GovernanceView(tx, context).get_state(statement.statement_id) != "proposed":
        raise NodeError("Voting on this proposal has already started. Use `coopnode vote cast`.")
    post_commit = service.second_proposal(tx, context, statement.statement_id)
    post_commit.merge(context.process_pending(tx))
    return serialize_proposal(tx, context, statement), post_commit


def cast_ballot(
    tx: Transaction, context: NodeContext, *, proposal: str, choice: Any, why: str = ""
) -> tuple[Json, PostCommit]:
    """Cast or change this member's ballot. A string choice is parsed as user input."""
    statement = find_proposal(tx, context, proposal)
    poll = context.require_membership().roster.polls.get(statement.statement_id)
    if poll is None:
        state = GovernanceView(tx, context).get_state(statement.statement_id)
        raise NodeError(
            "Voting has not started yet. Run `coopnode vote show` to see why."
            if state == "proposed"
            else "Voting has ended. Run `coopnode vote show` to see the result."
        )
    fields = GovernanceView(tx, context).get_fields(poll.proposal)
    if isinstance(choice, str):
        choice = parsing.parse_choice(choice, fields["method"], fields["options"], fields["effect"].get("name", ""))
    ballot, post_commit = service.cast_ballot(tx, context, poll, choice, why)
    ballot_info = {"ballot": ballot.statement_id.hex(), "choice": choice, "said": labels.format_choice(choice, fields)}
    return serialize_proposal(tx, context, statement) | ballot_info, post_commit


def comment_on_proposal(tx: Transaction, context: NodeContext, *, proposal: str, text: str) -> tuple[Json, PostCommit]:
    """Comment on a proposal."""
    statement = find_proposal(tx, context, proposal)
    post_commit = service.add_comment(tx, context, statement.statement_id, text)
    return serialize_proposal(tx, context, statement), post_commit


def conclude_proposal(tx: Transaction, context: NodeContext, *, proposal: str, text: str) -> tuple[Json, PostCommit]:
    """Publish the proposer's statement on the outcome of a vote."""
    statement = find_proposal(tx, context, proposal)
    post_commit = service.publish_outcome(tx, context, statement, text)
    return serialize_proposal(tx, context, statement), post_commit


def show_proposal(tx: Transaction, context: NodeContext, *, proposal: str) -> tuple[Json, PostCommit]:
    """Return a proposal with its ballots, comments, finalized tally and this member's ballot receipt."""
    return serialize_proposal(tx, context, find_proposal(tx, context, proposal)), PostCommit()


def list_proposals(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """List all proposals and those awaiting this member's ballot."""
    governance = GovernanceView(tx, context)
    return {"proposals": governance.list_polls(), "waiting_for_you": governance.list_awaiting_ballot()}, PostCommit()


def export_vote_calendar(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return all voting dates as iCalendar, with reminders for polls in which this member has not voted."""
    governance = GovernanceView(tx, context)
    missing = {poll["id"] for poll in governance.list_awaiting_ballot()}
    name = context.require_membership().roster.name
    return {
        "calendar": calendar.render_feed(name, governance.list_polls(), context.env.now_ms(), missing)
    }, PostCommit()


def serialize_proposal(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> Json:
    """Return a proposal as this node's operator sees it.

    Adds `receipt`, `counted` (the latest finalized tally) and `may_appeal` (a pending expulsion of this member).
    """
    governance = GovernanceView(tx, context)
    details = governance.serialize_detail(proposal)
    details["receipt"] = ballot_status.get_ballot_status(tx, context, proposal.statement_id)
    poll = context.require_membership().roster.polls.get(proposal.statement_id)
    details["may_appeal"] = (
        poll is not None and poll.enact_at_ms is not None and _is_expulsion_of(poll.effect, context.member_id)
    )
    details["counted"] = None
    last_count = minutes.find_last_tally(
        minutes.get_minutes_cache(context).get_blocks(tx, context), proposal.statement_id
    )
    if last_count is not None:
        block, change = last_count
        assert change.poll is not None, "a tally always belongs to a poll"
        assert change.count is not None, "this change is a tally"
        tally = PollTally(change.count, len(change.poll.voters), change.poll.quorum)
        details["counted"] = {"page": block.slot, "time_ms": block.time_ms} | labels.serialize_tally(
            tally, governance.get_fields(proposal)
        )
    return details


def _is_expulsion_of(effect: Json, member_id: bytes) -> bool:
    return bool(effect["kind"] == "expel" and effect["member"] == member_id)


def find_proposal(tx: Transaction, context: NodeContext, text: str) -> SignedStatement:
    """Return the proposal whose ID starts with `text`."""
    prefix = text.strip().lower()
    matches = [
        proposal
        for proposal in GovernanceView(tx, context).list_proposals()
        if prefix and proposal.statement_id.hex().startswith(prefix)
    ]
    if not matches:
        raise NotFoundError(
            "No proposal ID starts with '{text}'. Run `coopnode vote list` to see all proposals.", text=text
        )
    if len(matches) > 1:
        raise InvalidInputError(
            "'{text}' matches {count} proposals. Enter more of the ID.", text=text, count=len(matches)
        )
    return matches[0]


OPERATIONS = (
    LegacyOperation("vote.propose", create_proposal),
    LegacyOperation("vote.second", second_proposal),
    LegacyOperation("vote.cast", cast_ballot),
    LegacyOperation("vote.comment", comment_on_proposal),
    LegacyOperation("vote.conclude", conclude_proposal),
    LegacyOperation("vote.show", show_proposal, is_read_only=True),
    LegacyOperation("vote.list", list_proposals, is_read_only=True),
    LegacyOperation("vote.calendar", export_vote_calendar, is_read_only=True),
)
