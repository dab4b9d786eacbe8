"""The record of meeting procedure: a proposal's final wording, and the entries of the minutes that led to it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from coopnode.common.i18n import _
from coopnode.node.governance import labels
from coopnode.node.governance.labels import NameResolver, Phrase, make_phrase
from coopnode.node.governance.procedure import schedule
from coopnode.node.governance.schemas import WordingChangeSchema
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.effect_types import Effect
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.revisions import revise_proposal
from coopnode.protocol.governance.state import PollOutcome
from coopnode.protocol.governance.statements import SignedStatement


def load_final_proposals(tx: Transaction, outcome: PollOutcome) -> Iterator[SignedStatement]:
    """Yield the proposal of an ended poll with its final wording and candidates, or nothing if it is not archived."""

    def load(kind: str) -> Iterator[SignedStatement]:
        return map(statements.decode_statement, tx.poll_archive.list_statements(outcome.poll_id, kind))

    for proposal in load(statements.PROPOSAL):
        amendments = load(statements.AMENDMENT) if outcome.amendment_id else ()
        amendment = next((item for item in amendments if item.statement_id == outcome.amendment_id), None)
        nominations = load(statements.NOMINATION) if proposal.effect["kind"] == "elect" else ()
        nominees = [nomination.fields["candidate"] for nomination in nominations]
        yield revise_proposal(proposal, amendment, nominees) if amendment or nominees else proposal


def compare_wording(
    before: Mapping[str, Any], after: Mapping[str, Any], get_name: NameResolver
) -> tuple[WordingChangeSchema, ...]:
    """Return the parts in which two versions of a proposal's fields differ."""

    def describe(fields: Mapping[str, Any]) -> dict[str, str]:
        effect: Effect = fields["effect"]
        return {
            _("Title"): fields["title"],
            _("Text"): fields["text"],
            _("Options"): ", ".join(labels.with_candidate_names(fields, get_name)["options"]),
            _("Number of winners"): str(fields["seats"]),
            _("Effect"): labels.serialize_effect(effect, get_name).text,
            _("Term"): labels.format_duration(effect["term_ms"] if effect["kind"] == "elect" else 0),
        }

    old = describe(before)
    new = describe(after)
    return tuple(
        WordingChangeSchema(part=part, before=old[part], after=new[part]) for part in old if old[part] != new[part]
    )


def describe_statement(statement: SignedStatement, poll: PollState | None, current: PollState | None) -> Phrase:
    """Describe a procedural statement that a block records. The polls are the one it names before and after it."""
    fields = statement.fields
    member = statement.member_id
    if statement.kind == statements.RESIGNATION:
        return make_phrase("{member} resigns from office: {name}.", member=member, name=fields["office"])
    if statement.kind == statements.VERSION:
        version = fields["rules"]
        return make_phrase("The node of {member} supports rules version {version}.", member=member, version=version)
    if statement.kind == statements.SEAT:
        if fields["declined"]:
            return make_phrase("{member} declines to be a teller, and keeps their vote.", member=member)
        if fields["standby"]:
            return make_phrase("{member} is back, as a teller on standby.", member=member)
        return make_phrase("{member} is willing to be a teller.", member=member)
    if statement.kind == statements.SUPPORT:
        return make_phrase("{member} supports giving {other} a vote.", member=member, other=fields["newcomer"])
    if poll is None:
        if "holder" not in fields:
            return make_phrase("{member} revokes their proxy.", member=member)
        return make_phrase(
            "{member} gives {other} a proxy until {time:datetime}.",
            member=member,
            other=fields["holder"],
            time=fields["until_ms"],
        )
    title = labels.quote_text(poll.proposal.fields["title"])
    match statement.kind:
        case statements.WITHDRAWAL:
            return make_phrase("{title} is withdrawn by {member}.", title=title, member=member)
        case statements.NOMINATION if fields["candidate"] != member:
            other = fields["candidate"]
            return make_phrase("{title}: {member} nominates {other}.", title=title, member=member, other=other)
        case statements.NOMINATION | statements.CANDIDACY if fields.get("accept", True):
            return make_phrase("{title}: {member} stands as a candidate.", title=title, member=member)
        case statements.CANDIDACY:
            return make_phrase("{title}: {member} declines the nomination.", title=title, member=member)
    assert current is not None, "an amendment names a poll"
    zone = poll.proposal.fields.get("time_zone")
    return make_phrase(
        "{title} is amended as moved by {member} and adopted by {adopter}. Voting runs from {opens} to {closes}.",
        title=title,
        member=member,
        adopter=_("a majority of the voters") if current.base_id == statement.statement_id else _("the proposer"),
        opens=schedule.format_moment(current.opens_at_ms, zone),
        closes=schedule.format_moment(current.closes_at_ms, zone),
    )


def describe_interest(poll: PollState) -> Phrase | None:
    """Say who is recused from a poll and why, or why a member with a personal interest is not."""
    member = poll.interested_id
    if member is None:
        return None
    if poll.is_own_key_request:
        return make_phrase(
            "This passes unless members object, so ask {member} in person whether the request is theirs.", member=member
        )
    reason = _("the money would go to them") if poll.effect["kind"] == "spend" else _("the proposal is about them")
    if member not in poll.electorate:
        return make_phrase(
            "{member} is recused and cannot vote because {reason}. Passing needs at least two yes votes.",
            member=member,
            reason=reason,
        )
    if len(poll.voters) == 2:
        return make_phrase(
            "{member} votes although {reason}: recusal would leave the decision to one member. Both must vote yes.",
            member=member,
            reason=reason,
        )
    if len(poll.voters) == 1:
        return None
    return make_phrase(
        "{member} votes although {reason}: the charter requires no recusal. Passing needs at least two yes votes.",
        member=member,
        reason=reason,
    )
