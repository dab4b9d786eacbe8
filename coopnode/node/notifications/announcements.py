"""Tells every member of proposals, results, admissions and notices to leave, when they happen."""

from __future__ import annotations

from coopnode.common.i18n import Message, _, format_datetime
from coopnode.core.context import NodeContext
from coopnode.core.ingest.statement_rules import list_withdrawals
from coopnode.governance.views import GovernanceView
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import statements
from coopnode.storage import Transaction

PROPOSED, DECIDED, ADMITTED, SUPPORTED, LEAVING = KINDS = (
    "proposal_made",
    "poll_decided",
    "member_admitted",
    "member_supported",
    "member_leaving",
)
MAX_AGE_MS = 30 * DAY_MS
"""How long, in block time, a result or admission is still announced by a node that was away."""


def list_events(tx: Transaction, context: NodeContext) -> dict[str, tuple[bytes, str]]:
    """Return the ID of the proposal or member and the kind of each recent event, by notification ID."""
    state, own_id = context.require_membership().roster, context.member_id
    if own_id not in state.members:
        return {}
    since_ms, withdrawn = max(state.members[own_id].since_ms, state.time_ms - MAX_AGE_MS), list_withdrawals(tx)
    proposals = (
        *tx.gossip_items.list_statements(statements.PROPOSAL.encode()),
        *(poll.proposal for poll in state.polls.values() if not poll.has_closed),
    )
    subjects = {
        PROPOSED: [
            proposal.statement_id
            for proposal in proposals
            if proposal.member_id != own_id and (proposal.statement_id, proposal.member_id) not in withdrawn
        ],
        DECIDED: [
            *(poll.poll_id for poll in state.polls.values() if poll.enact_at_ms is not None),
            *(outcome.poll_id for outcome in state.outcomes.values() if outcome.time_ms > since_ms),
        ],
        ADMITTED: [member_id for member_id in state.current if state.members[member_id].since_ms > since_ms],
        SUPPORTED: [member_id for member_id, entry in state.probations.items() if entry.supported_ms],
        LEAVING: [member_id for member_id in state.departures if member_id != own_id],
    }
    return {f"{subject.hex()}.{kind}": (subject, kind) for kind in KINDS for subject in subjects[kind]}


def describe_event(tx: Transaction, context: NodeContext, subject: bytes, kind: str) -> str | Message:
    """Return the text for a result of `list_events`, in the current locale."""
    state, get_name = context.require_membership().roster, context.get_trading_names(tx).get_name
    if kind == DECIDED:
        blocks = reversed(GovernanceView(tx, context).chain.blocks)
        changes = (
            change for block in blocks for change in block.changes if change.poll and change.poll.poll_id == subject
        )
        return next(change for change in changes if change.kind in ("counted", "ended", statements.WITHDRAWAL)).phrase(
            get_name
        )
    if kind == PROPOSED:
        item = tx.gossip_items.get_by_id(subject)
        proposal = state.polls[subject].proposal if item is None else statements.decode_statement(item.data)
        return _("{name} proposes “{title}”.", name=get_name(proposal.member_id), title=proposal.fields["title"])
    if kind == LEAVING:
        return Message(
            "{member} gives notice to leave on {time:datetime}.",
            member=get_name(subject),
            time=state.departures[subject],
        )
    entry = state.members[subject]
    text = _(
        "{name} has joined, invited by {sponsor}.", name=get_name(subject), sponsor=get_name(entry.sponsor or subject)
    )
    if subject not in state.probations:
        return text
    if (start_ms := state.get_voting_start_ms(entry)) is None:
        return text + " " + _("They get a vote only with two members' support. Support or object under Membership.")
    return (
        text
        + " "
        + _("They can vote from {time}, unless a member objects under Membership.", time=format_datetime(start_ms))
    )
