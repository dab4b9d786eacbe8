"""What members are told of: proposals, results, admissions, departures, meeting procedure and calls to reconvene."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message, _, format_datetime
from coopnode.node.governance.ballot_status import get_ballot_status
from coopnode.node.governance.procedure.schedule import format_moment
from coopnode.node.governance.views import GovernanceView
from coopnode.node.runtime.liveness import findings, report
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.statement_rules import ValidationContext, list_withdrawals
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.revisions import NOMINATED
from coopnode.protocol.governance.state import CoopState
from coopnode.shop.notifications.builders import describe_sender
from coopnode.shop.notifications.channels import OutgoingNotification

PROPOSED = "proposal_made"
DECIDED = "poll_decided"
ADMITTED = "member_admitted"
SUPPORTED = "member_supported"
LEAVING = "member_leaving"
EVENT_KINDS = (PROPOSED, DECIDED, ADMITTED, SUPPORTED, LEAVING)
MAX_AGE_MS = 30 * DAY_MS
"""How long, in block time, a result or admission is still announced by a node that was away."""
PROXY_VOTE = "proxy_vote"
PROXY_NOTICE_MS = 30 * DAY_MS
"""How long after a poll has ended the giver of a proxy is still notified."""
CALLED = "reconvene_called"
SCHEDULED = "reconvene_scheduled"
RECONVENE_KINDS = (CALLED, SCHEDULED)


def list_events(tx: Transaction, context: NodeContext) -> dict[str, tuple[bytes, str]]:
    """Return the ID of the proposal or member and the kind of each recent event, by notification ID."""
    state = context.require_state()
    own_id = context.member_id
    if own_id not in state.members:
        return {}
    since_ms = max(state.members[own_id].since_ms, state.time_ms - MAX_AGE_MS)
    withdrawn = list_withdrawals(tx)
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
    return {f"{subject.hex()}.{kind}": (subject, kind) for kind in EVENT_KINDS for subject in subjects[kind]}


def describe_event(tx: Transaction, context: NodeContext, subject: bytes, kind: str) -> str | Message:
    """Return the text for a result of `list_events`, in the current locale."""
    state = context.require_state()
    get_name = context.get_trading_names(tx).get_name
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
        advice = _("They get a vote only with two members' support. Support or object under Membership.")
    else:
        advice = _(
            "They can vote from {time}, unless a member objects under Membership.", time=format_datetime(start_ms)
        )
    return f"{text} {advice}"


def iter_poll_notices(context: NodeContext, poll_id: bytes) -> Iterator[tuple[bytes, str, str, str]]:
    """Yield (poll ID, kind, a key that is unique within the poll, text) for each notice that applies now."""
    poll = context.require_state().polls.get(poll_id)
    member_id = context.member_id
    if poll is None or context.env.now_ms() >= poll.closes_at_ms:
        return
    title = poll.proposal.fields["title"]
    amendment = poll.revisions.amendment
    if amendment is not None and amendment.member_id != member_id:
        opens = format_moment(poll.opens_at_ms, poll.proposal.fields.get("time_zone"))
        text = _("“{title}” has been amended. Voting on the new wording opens on {time}.", title=title, time=opens)
        yield poll.poll_id, "proposal_amended", amendment.statement_id.hex(), text
    if member_id in poll.electorate and any(member_id not in pair for pair in poll.revisions.nominations):
        text = _("“{title}” has a new candidate. If you have already voted, check your ballot.", title=title)
        yield poll.poll_id, "proposal_amended", f"nominations{len(poll.revisions.nominations)}", text
    if poll.is_own_key_request and member_id != poll.proposal.member_id:
        # The proposer chooses the title, and may be a thief.
        text = _(
            "“{title}” replaces its proposer's recovery sheet or keys unless members object. Ask them in person "
            "whether the request is theirs.",
            title=title,
        )
        yield poll.poll_id, "alert", "key_request", text
    if member_id in list_candidates(poll.effect) and poll.revisions.get_status(member_id) == NOMINATED:
        text = _("You are nominated in “{title}”. Accept or decline before voting closes.", title=title)
        yield poll.poll_id, "nominated", "nominated", text


def iter_proxy_notices(tx: Transaction, context: NodeContext) -> Iterator[tuple[bytes, str, str, str]]:
    """Yield the same for each recent vote that this member's proxy cast."""
    state = context.require_state()
    member_id = context.member_id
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


def iter_reconvene_notices(tx: Transaction, context: NodeContext, url: str) -> Iterator[OutgoingNotification]:
    """Yield a notice about the current calls to reconvene, if there are any."""
    coop = context.require_coop()
    calls = report.find_reconvene_calls(ValidationContext(tx, coop, context.env.now_ms()))
    if calls is None:
        return
    kind = CALLED if calls.start_ms is None else SCHEDULED
    # Named after the finalized block, so that a member who calls again and again causes only one notice.
    notification_id = f"{coop.state.block_id.hex()}.{kind}"
    finding = findings.describe_calls(report.describe_calls(tx, context, calls))
    subject = _("{coop}: members want to go on without those who are offline.", coop=coop.state.name)
    body = {
        "id": notification_id,
        "kind": kind,
        "text": f"{coop.state.name}: {finding.text.translate()} {url}/admin/continue",
        **describe_sender(context),
    }
    yield OutgoingNotification(notification_id, body, subject)
