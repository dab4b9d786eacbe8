"""Human-readable summary of what a block changed.

Many changes are not listed in the block: decisions take effect, and suspensions and terms of office expire, as time
passes. The summary therefore compares the co-op's state before and after the block.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.confusables import clean_name
from coopnode.common.i18n import _
from coopnode.node.governance import labels
from coopnode.node.governance.labels import NameResolver, Phrase, make_phrase
from coopnode.node.governance.procedure import history, schedule
from coopnode.node.state.trading_names import SHORT_ID_LENGTH
from coopnode.protocol.governance import ballot_timeliness, parameters, statements
from coopnode.protocol.governance.actions import Action, poll_lifecycle, procedure
from coopnode.protocol.governance.blocks import Block
from coopnode.protocol.governance.polls import PollResult, PollState, PollTally
from coopnode.protocol.governance.revisions import revise_proposal
from coopnode.protocol.governance.secret_ballots import elections
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from coopnode.protocol.governance.state import (
    ACTIVE,
    ASSOCIATE,
    DORMANT,
    EXPELLED,
    LEFT,
    NEWCOMER,
    CoopState,
    MemberEntry,
)
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.tally import BallotChoice, CountResult
from coopnode.protocol.governance.tally.ties import find_ties

BallotLoader = Callable[[bytes], list[bytes]]
"""Returns the archived ballots of a poll, encoded."""


class BlockChange(Struct, frozen=True):
    """One change that a block made to the co-op's state, as shown in the minutes."""

    kind: str
    """One of founded, succession, reconvened, opened, counted, enacted, ended, policy, rule, joined, member, fault,
    returned, office, tellers, attested, recusal, trustees, hold, notice, or the kind of a procedural statement such as
    amendment.
    """
    phrase: Phrase
    poll: PollState | None = None
    """The related poll as it was before the block, or as opened by it."""
    voted: tuple[bytes, ...] = ()
    """Members whose ballots are included in the tally."""
    tally: PollTally | None = None
    is_decisive: bool = False
    """Whether the tally ended the voting, unlike an interim count or one that extended or reopened the poll."""
    amended: SignedStatement | None = None
    """For an amendment: the proposal as amended. `poll` has the wording that it replaced."""

    member_change: int = 0
    """1 if someone became a member, and -1 if they ceased to be one."""


def summarize_block(
    block: Block, before: CoopState, after: CoopState, load_ballots: BallotLoader
) -> tuple[BlockChange, ...]:
    """Return all changes made by a block, decisions first."""
    return (
        *_iter_procedure(block, before, after),
        *_iter_tallies(block, before, after, load_ballots),
        *_iter_ended_polls(before, after),
        *_iter_policy_changes(before, after),
        *_iter_membership_changes(before, after),
        *_iter_renamings(before, after),
        *_iter_notices(before, after),
        *_iter_returned_tellers(block),
        *_iter_office_changes(before, after),
        *_iter_attestations(before, after),
        *_iter_opened_polls(before, after),
        *_iter_holds(before, after),
    )


# Decisions


def _iter_opened_polls(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for poll_id, poll in after.polls.items():
        if poll_id not in before.polls:
            effect = poll.effect
            opened = make_phrase(
                "Poll scheduled: {title}, proposed by {member}{effect}. {number:,} eligible to vote, from "
                "{opens} to {closes}.",
                title=_quote_title(poll),
                member=poll.proposal.member_id,
                effect=""
                if effect["kind"] == "resolve"
                else make_phrase("; if passed, it {effect}", effect=labels.describe_effect(effect)),
                number=len(poll.voters),
                opens=schedule.format_moment(poll.opens_at_ms, poll.proposal.fields.get("time_zone")),
                closes=schedule.format_moment(poll.closes_at_ms, poll.proposal.fields.get("time_zone")),
            )
            yield BlockChange("opened", opened, poll)
            if interest := history.describe_interest(poll):
                yield BlockChange("recusal", interest, poll)


def _iter_holds(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for poll_id, hold in after.holds.items():
        if poll_id not in before.holds and (poll := after.polls.get(poll_id)) is not None:
            text = make_phrase(
                "{title} applies at once. It lapses on {time:datetime} unless the vote confirms it.",
                title=_quote_title(poll),
                time=hold.until_ms,
            )
            yield BlockChange("hold", text, poll)


def _iter_procedure(block: Block, before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    """Yield withdrawals, adopted amendments, nominations with their answers, resignations and proxies."""
    amended_polls: dict[bytes, PollState] = {}
    for action in block.actions:
        if action["kind"] not in procedure.STATEMENT_HANDLERS or action["kind"] == statements.ENDORSEMENT:
            continue
        statement = statements.decode_statement(action["statement"])
        poll_id = statement.fields.get("proposal", b"")
        amended = None
        poll = amended_polls.get(poll_id) or before.polls.get(poll_id)
        if poll is not None and statement.kind == statements.AMENDMENT:
            amended = revise_proposal(poll.proposal, statement, dict(poll.revisions.nominations))
            amended_polls[poll_id] = replace(poll, proposal=amended)
        phrase = history.describe_statement(statement, poll, after.polls.get(poll_id, poll))
        yield BlockChange(statement.kind, phrase, poll, amended=amended)


def _iter_tallies(
    block: Block, before: CoopState, after: CoopState, load_ballots: BallotLoader
) -> Iterator[BlockChange]:
    for action in block.actions:
        if action["kind"] not in ("count", "trustees"):
            continue
        poll = before.polls[action["poll"]]
        if "result" in action:
            count = poll_lifecycle.decode_count_result(action["result"])
            yield _summarize_count(action, poll, count, after, load_ballots)
        elif "totals" in action:
            secret = poll.require_secret()
            message_ids = tuple(message_id for _, message_id in action["messages"])
            poll = replace(poll, secret=replace(secret, message_ids=(*secret.message_ids, message_ids)))  # for export
            count = elections.count_totals(poll, action["totals"])
            yield _summarize_count({"voted": secret.voted}, poll, count, after, load_ballots)
        elif action.get("sum") == b"":
            voters = poll_lifecycle.decode_voter_bitmap(action["voted"], poll)
            count = poll_lifecycle.make_undecrypted_result(len(voters))
            yield _summarize_count(action, poll, count, after, load_ballots)
        elif "sum" in action:
            text = make_phrase(
                "{title}: voting has closed, and the totals are being decrypted.", title=_quote_title(poll)
            )
            yield BlockChange("trustees", text, poll)
        elif phrase := describe_trustee_action(action, poll, after.polls.get(poll.poll_id)):
            yield BlockChange("trustees", phrase, poll)


def _summarize_count(
    action: Action, poll: PollState, count: CountResult, after: CoopState, load_ballots: BallotLoader
) -> BlockChange:
    current = after.polls.get(poll.poll_id)
    ties = find_ties(poll.question, count, None)
    if any(tie.rule == "unknown" for tie in ties):
        ties = find_ties(poll.question, count, _load_counted_choices(poll, action, load_ballots))
    tally = PollTally(count, len(poll.voters), poll.quorum, ties=ties)
    text = make_phrase(
        "{title}: {result}. {turnout}. {consequence}",
        title=_quote_title(poll),
        result=partial(_describe_result, poll, tally),
        turnout=labels.format_turnout(
            count.voters, len(poll.voters), poll.quorum, needs_quorum=not poll.is_own_key_request
        ),
        consequence=_describe_consequence(poll, after),
    )
    if action.get("lists") == []:
        text = make_phrase("{result} Every voter agreed, so voting ended early.", result=text)
    voted = tuple(poll_lifecycle.decode_voter_bitmap(action["voted"], poll))
    return BlockChange("counted", text, poll, voted, tally, is_decisive=current is None or current.due_ms is None)


def _load_counted_choices(poll: PollState, action: Action, load_ballots: BallotLoader) -> list[BallotChoice] | None:
    """Return the choices behind a count, or None if the archive does not hold exactly its ballots."""
    ballots = [statements.decode_statement(data) for data in load_ballots(action["poll"])]
    if ballot_timeliness.hash_ballots(map(ballot_timeliness.make_ballot_ref, ballots)) != action["ballots"]:
        return None
    return poll.list_choices(ballots)


def _describe_result(poll: PollState, tally: PollTally, get_name: NameResolver) -> str:
    return labels.format_result(tally, labels.with_candidate_names(poll.proposal.fields, get_name))


def _describe_consequence(poll: PollState, after: CoopState) -> Phrase:
    """Describe the outcome of counting a poll, for example that it passed, was extended or stays open."""
    outcome = after.outcomes.get(poll.poll_id)
    current = after.polls.get(poll.poll_id)
    if outcome is not None and outcome.result is PollResult.PASSED and poll.is_own_key_request:
        return make_phrase("Passed: a member's request about their own keys needs no quorum.")
    if outcome is not None:
        return _describe_poll_result(outcome.result)
    assert current is not None, "a counted poll is either open or has an outcome"
    if current.enact_at_ms is not None:
        return make_phrase("Passed; takes effect on {time:datetime}.", time=current.enact_at_ms)
    if current.is_reopened and not poll.is_reopened:
        return make_phrase("Quorum not reached: the poll is reopened until {time:datetime}.", time=current.closes_at_ms)
    if current.is_extended and not poll.is_extended:
        return make_phrase(
            "The result changed at the last minute: the poll is extended until {time:datetime}.",
            time=current.closes_at_ms,
        )
    return make_phrase("Interim count; the deadline for ballots is {time:datetime}.", time=current.closes_at_ms)


def _describe_poll_result(result: PollResult) -> Phrase:
    return {
        PollResult.PASSED: make_phrase("Passed."),
        PollResult.REJECTED: make_phrase("Not passed."),
        PollResult.NO_QUORUM: make_phrase("Not passed: the quorum was missed twice."),
        PollResult.VOID: make_phrase("Passed, but it can no longer take effect."),
    }[result]


def _iter_ended_polls(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    """Yield the polls that took effect, became void or lapsed in a block."""
    for poll_id, outcome in after.outcomes.items():
        poll = before.polls.get(poll_id)
        if poll and outcome.result is PollResult.NO_QUORUM and poll.secret and poll.secret.is_generating_key:
            text = make_phrase(
                "{title} lapsed: too few members remain to make the key for a secret ballot.", title=_quote_title(poll)
            )
            yield BlockChange("ended", text, poll)
        if poll_id in before.outcomes or outcome.result not in (PollResult.PASSED, PollResult.VOID):
            continue
        poll = before.polls[poll_id]
        if outcome.result is PollResult.PASSED:
            yield BlockChange("enacted", make_phrase("Took effect: {title}.", title=_quote_title(poll)), poll)
        elif poll.enact_at_ms is not None:
            text = make_phrase(
                "{title} passed but does not take effect: it was overturned or is no longer possible.",
                title=_quote_title(poll),
            )
            yield BlockChange("ended", text, poll)
        elif poll.min_supporters == 1 and _has_returning_member(before, after):
            text = make_phrase("{title} is void: another member can vote again.", title=_quote_title(poll))
            yield BlockChange("ended", text, poll)


def _has_returning_member(before: CoopState, after: CoopState) -> bool:
    return any(entry.status == DORMANT != after.members[key].status for key, entry in before.members.items())


def _iter_policy_changes(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for name, current in after.policy_entries.items():
        previous = before.policy_entries.get(name)
        if previous is not None and previous.value == current.value:
            continue
        parameter = parameters.PARAMETERS.get(name)
        default = None if parameter is None else parameter.default
        old = default if previous is None else previous.value
        suffix = "" if old is None else _(", previously {value}", value=labels.format_policy_value(name, old))
        label = labels.get_parameter_label(name)
        text = f"{label[:1].upper()}{label[1:]}: {labels.format_policy_value(name, current.value)}{suffix}"
        yield BlockChange("policy", make_phrase("{text}", text=labels.ensure_period(text)))
    for decision, rule in after.charter.items():
        if rule != before.charter[decision]:
            text = labels.serialize_rule(rule).text
            yield BlockChange(
                "rule", make_phrase("Rule for '{decision}' decisions: {rule}.", decision=decision, rule=text)
            )


# Members


def _iter_membership_changes(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for member_id, entry in after.members.items():
        previous = before.members.get(member_id)
        if previous is entry:
            continue
        if previous is None:
            inviter = "" if entry.sponsor is None else make_phrase(", invited by {member}", member=entry.sponsor)
            ending = make_phrase(" as a non-voting associate.") if entry.status == ASSOCIATE else "."
            text = make_phrase("{member} joins{inviter}{ending}", member=member_id, inviter=inviter, ending=ending)
            yield BlockChange("joined", text, member_change=int(entry.is_current))
        else:
            for index, phrase in enumerate(_describe_member_change(previous, entry)):
                yield BlockChange(
                    "member", phrase, member_change=0 if index else entry.is_current - previous.is_current
                )
            if entry.status == previous.status and (entry.ready_ms is None) != (previous.ready_ms is None):
                yield BlockChange("tellers", _describe_readiness(entry))
            if entry.fault_slot != previous.fault_slot:
                text = make_phrase(
                    "{member} certified two conflicting versions of the minutes.",
                    member=member_id,
                )
                yield BlockChange("fault", text)


def _iter_notices(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for member_id, time_ms in sorted(after.departures.items() - before.departures.items()):
        text = make_phrase("{member} gives notice to leave on {time:datetime}.", member=member_id, time=time_ms)
        yield BlockChange("notice", text)
    for member_id in filter(after.is_member, sorted(before.departures.keys() - after.departures.keys())):
        yield BlockChange("notice", make_phrase("{member} stays in the co-op.", member=member_id))


def _iter_renamings(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for member_id, names in after.names.items() if after.names is not before.names else ():
        if member_id in before.members and names != before.names.get(member_id):
            old_name = clean_name(names[-2].name) if len(names) > 1 else member_id.hex()[:SHORT_ID_LENGTH]
            text = make_phrase("“{old}” changes its name to “{new}”.", old=old_name, new=clean_name(names[-1].name))
            yield BlockChange("member", text)


def _describe_readiness(entry: MemberEntry) -> Phrase:
    if entry.ready_ms is None:
        return make_phrase("{member} cannot be a teller until their node runs again.", member=entry.member_id)
    return make_phrase("{member} runs a node and can be a teller.", member=entry.member_id)


def _describe_member_change(previous: MemberEntry, entry: MemberEntry) -> Iterator[Phrase]:
    member_id = entry.member_id
    if entry.status != previous.status:
        was_gone = previous.status in (LEFT, EXPELLED)
        yield {
            ACTIVE: make_phrase("{member} is reactivated and can vote again.", member=member_id)
            if previous.status == DORMANT
            else make_phrase("{member} can now vote.", member=member_id),
            NEWCOMER: make_phrase("{member} is readmitted.", member=member_id)
            if was_gone
            else make_phrase("{member} will become eligible to vote.", member=member_id),
            ASSOCIATE: make_phrase("{member} becomes a non-voting associate.", member=member_id),
            DORMANT: make_phrase("{member} is now dormant and no longer counts toward quorums.", member=member_id),
            LEFT: make_phrase("{member} leaves the co-op.", member=member_id),
            EXPELLED: make_phrase("{member} is expelled.", member=member_id),
        }[entry.status]
    if entry.suspended_until_ms > previous.suspended_until_ms:
        yield make_phrase(
            "{member} is suspended until {time:datetime}.", member=member_id, time=entry.suspended_until_ms
        )
    elif previous.suspended_until_ms and not entry.suspended_until_ms and entry.is_current:
        yield make_phrase("{member} is no longer suspended.", member=member_id)
    if entry.key != previous.key:
        yield make_phrase("{member} has a new key.", member=member_id)


def _iter_returned_tellers(block: Block) -> Iterator[BlockChange]:
    for action in block.actions:
        if action["kind"] == statements.RETURN:
            statement = statements.decode_statement(action["statement"])
            text = make_phrase(
                "{member} has restored their node from a backup and can certify the minutes again.",
                member=statement.member_id,
            )
            yield BlockChange("returned", text)


def _iter_attestations(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for (subject_id, criterion), attestations in after.attested.items():
        for attestation in attestations:
            if attestation not in before.attested.get((subject_id, criterion), ()):
                text = make_phrase(
                    "{member} attests that {other} meets '{criterion}', valid until {time:datetime}.",
                    member=attestation.attester_id,
                    other=subject_id,
                    criterion=criterion,
                    time=attestation.until_ms,
                )
                yield BlockChange("attested", text)


# Offices


def _iter_office_changes(before: CoopState, after: CoopState) -> Iterator[BlockChange]:
    for name in sorted({*before.offices, *after.offices}):
        previous = dict(before.offices.get(name, ()))
        current = dict(after.offices.get(name, ()))
        for member_id in sorted(current.keys() - previous.keys()):
            until_ms = current[member_id]
            text = make_phrase(
                "{member} takes office: {name}, until {time:datetime}.", member=member_id, name=name, time=until_ms
            )
            yield BlockChange("office", text)
        for member_id in sorted(previous.keys() - current.keys()):
            yield BlockChange("office", make_phrase("{member} leaves office: {name}.", member=member_id, name=name))
    if before.elected and not after.elected:
        yield BlockChange("tellers", make_phrase("No elected tellers remain: the longest-standing members take over."))
    if before.teller_epoch != after.teller_epoch:
        yield BlockChange(
            "tellers", make_phrase("The tellers are now {members}.", members=labels.join_members(after.tellers))
        )


def _quote_title(poll: PollState) -> str:
    return labels.quote_text(poll.proposal.fields["title"])


# The entries of the minutes about a secret poll's trustees.


def describe_trustee_action(action: Action, before: PollState, after: PollState | None) -> Phrase | None:
    """Describe a `trustees` action other than the decryption, or return None if it is routine."""
    if after is None:
        return None
    title = labels.quote_text(before.proposal.fields["title"])
    secret = before.require_secret()
    if "keys" in action:
        return make_phrase(
            "{title}: the key for the secret ballots is ready. It takes {threshold} of these members to decrypt: "
            "{members}. Voting is from {opens:datetime} to {closes:datetime}.",
            title=title,
            threshold=secret.threshold,
            members=labels.join_members(secret.trustees),
            opens=after.opens_at_ms,
            closes=after.closes_at_ms,
        )
    if "faulty" in action:
        return make_phrase(
            "{title}: {member} sent a false message and is excluded. A new key is made.",
            title=title,
            member=action["faulty"],
        )
    if after.require_secret().attempt == secret.attempt:
        return None
    answered = {author for author, _ in action["messages"]}
    silent = labels.join_members([member for member in secret.trustees if member not in answered])
    if secret.step is SecretStep.DECRYPT:
        return make_phrase(
            "{title}: too few members decrypted the totals in time (missing: {members}). The ballots are void, and "
            "the vote is held again with a new key.",
            title=title,
            members=silent,
        )
    return make_phrase(
        "{title}: a new key is made without the members who missed the deadline: {members}.",
        title=title,
        members=silent,
    )
