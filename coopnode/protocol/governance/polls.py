"""Polls: their fixed parameters, ballot validation and the transitions after a count.

Later changes to the roster, charter or policy do not affect an open poll. The same counting code gives a provisional
tally of a node's ballots and the official tally of those named by a block. See protocol/spec/voting.md.
"""

from __future__ import annotations

import dataclasses
import hashlib
from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from functools import cached_property
from typing import Any, NamedTuple

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.charter import VotingRule
from coopnode.protocol.governance.effect_types import Effect
from coopnode.protocol.governance.revisions import ProposalRevisions
from coopnode.protocol.governance.secret_ballots.progress import SecretProgress, SecretStep
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.tally import ABSTAIN, BallotChoice, CountResult, PollQuestion
from coopnode.protocol.governance.tally.majority import NO
from coopnode.protocol.governance.tally.ties import CountTie, find_ties

_TWO_VOTE_EFFECTS = frozenset({"suspend", "hold", "expel", "recall", "spend"})
"""No member can remove another or spend money on a single vote. This does not depend on who is recused, because the
subject may be dormant and the proposer may conceal the payee. Version 2 extends it; see `PollState.min_supporters`."""
OBJECTION_WINDOWS = 3
"""For how many voting periods an undecided own key request is reopened. By default it then takes 31 days in all."""


def is_own_key_request(proposal: SignedStatement, rules_version: int) -> bool:
    """Return whether a member proposes to replace their own keys, under rules that let this pass unopposed.

    That is how a lost recovery sheet is replaced. See protocol/spec/voting.md, section 12.3.
    """
    effect = proposal.effect
    return rules_version >= 2 and effect["kind"] == "rekey" and effect["member"] == proposal.member_id


class PollResult(StrEnum):
    """How a poll ended."""

    PASSED = "passed"
    """Passed and took effect."""
    REJECTED = "rejected"
    NO_QUORUM = "no_quorum"
    VOID = "void"
    """Passed, but could no longer take effect or was overturned on appeal."""
    WITHDRAWN = "withdrawn"


class InterimResult(NamedTuple):
    """Summary of a poll's latest official count."""

    has_quorum: bool
    is_passed: bool
    chosen: tuple[int, ...]
    voters: int


class PollState(Struct, frozen=True, dict=True):
    """A poll that is open, or has passed and is waiting to take effect."""

    proposal: SignedStatement
    """Its `fields` hold the current wording and candidates; see `revisions`."""
    decision: str
    """The class of decision, which selects the voting rule in the charter."""
    rule: VotingRule
    slot: int
    """Consensus round (slot) of the block that opened the poll."""
    opens_at_ms: int
    closes_at_ms: int
    extension_ms: int
    """If the result changes within this period before closing, the poll is extended by it. 0 disables this."""
    voters: tuple[bytes, ...]
    """Sorted IDs of the members eligible to vote on the record date."""
    tie_break_order: tuple[int, ...]
    """Option indexes in tie-break order, drawn when the poll opened."""
    low: int = 0
    high: int = 0
    count_index: int = 0
    """Number of official counts so far."""
    last_count: InterimResult | None = None
    is_extended: bool = False
    is_reopened: bool = False
    enact_at_ms: int | None = None
    """When the poll takes effect; None until it has passed."""
    chosen: tuple[int, ...] = ()
    revisions: ProposalRevisions = msgspec.field(default_factory=ProposalRevisions)
    interested_id: bytes | None = None
    """The active member who is the proposal's subject or payee. They are recused unless they are among `voters`."""
    proxies: tuple[tuple[bytes, bytes], ...] = ()
    """Sorted (giver ID, holder ID) pairs of the proxies that apply."""
    secret: SecretProgress | None = None
    """None if the ballots are open."""
    rules_version: int = 1
    """The rules version under which the poll opened. It applies to the poll's ballots and counts until the end."""
    baseline: int | None = None
    """For a version 2 `set_by_median`, the parameter's value when the poll opened."""

    @property
    def poll_id(self) -> bytes:
        """The 32-byte ID of the proposal."""
        return self.proposal.statement_id

    @property
    def effect(self) -> Effect:
        """What the proposal changes if it passes."""
        return self.proposal.effect

    @property
    def is_own_key_request(self) -> bool:
        """Whether the proposer asks to replace their own keys. They have no vote then, and silence is consent."""
        return is_own_key_request(self.proposal, self.rules_version)

    @property
    def unopposed_at_ms(self) -> int:
        """When an own key request passes if nobody votes on it, and its counts are not late."""
        has_longer_wait = bool(self.voters) and not self.is_reopened
        return self.closes_at_ms + has_longer_wait * OBJECTION_WINDOWS * self.rule.window_ms

    @property
    def base_id(self) -> bytes:
        """The ID that amendments must name as their base."""
        return self.revisions.base_id or self.poll_id

    @property
    def needs_personal_ballots(self) -> bool:
        """Whether ballots can be neither secret nor by proxy, because each voter vouches for a member's new key."""
        return self.rules_version >= 2 and self.effect["kind"] == "rekey"

    @property
    def allows_proxies(self) -> bool:
        """Whether proxies apply. They cannot in a secret poll, where nobody knows the holder's choice."""
        return self.secret is None and not self.needs_personal_ballots

    def is_controlled_by(self, member_id: bytes) -> bool:
        """Return whether the member can withdraw or amend alone: the proposer, until a majority amends the proposal."""
        return member_id == self.proposal.member_id and self.revisions.base_id is None

    def is_withdrawable(self, now_ms: int) -> bool:
        """Return whether a withdrawal is in time. An own key request concerns only its author, so it always is."""
        return now_ms < self.opens_at_ms or self.is_own_key_request

    def is_refusable_by(self, member_id: bytes, now_ms: int) -> bool:
        """Return whether a member can withdraw this poll as its payee. Naming them must not just remove their vote."""
        is_payee = self.effect["kind"] == "spend" and self.effect.get("payee") == member_id
        return self.rules_version >= 2 and is_payee and now_ms < self.closes_at_ms

    def get_represented(self, voted: Collection[bytes]) -> dict[bytes, bytes]:
        """Return giver ID -> holder ID for the members who vote by proxy if those in `voted` have a counted ballot."""
        voted = frozenset(voted)
        return {giver: holder for giver, holder in self.proxies if giver not in voted and holder in voted}

    def list_choices(self, ballots: Iterable[SignedStatement]) -> list[BallotChoice]:
        """Return the choices to count, given one ballot per voter. A holder's choice is repeated for each proxy."""
        choices = {ballot.member_id: ballot.fields["choice"] for ballot in ballots}
        return [*choices.values(), *(choices[holder] for holder in self.get_represented(choices).values())]

    def count_ballots(self, ballots: Sequence[SignedStatement]) -> CountResult:
        """Count the open ballots, of which there must be at most one per voter, and the proxies that they carry."""
        result = tally.count_choices(self.question, self.list_choices(ballots))
        supporters = {ballot.member_id for ballot in ballots if ballot.fields["choice"] not in (NO, ABSTAIN)}
        if self.effect["kind"] == "rekey":  # A key that is said to be lost is no witness.
            supporters.discard(self.effect["member"])
        if len(supporters) < self.min_own_yes:
            return dataclasses.replace(result, passed=False, chosen=())
        if self.min_own_yes < 2 or not result.chosen:
            return result
        choices = [ballot.fields["choice"] for ballot in ballots if ballot.member_id in supporters]
        chosen = self._select_supported(result.chosen, choices)
        return dataclasses.replace(result, passed=bool(chosen), chosen=chosen)

    def _select_supported(self, chosen: tuple[int, ...], choices: Sequence[Any]) -> tuple[int, ...]:
        """Return the winners, or the median, for which enough of the members' own *choices* vote.

        Otherwise a holder's only opponent would count as their second supporter.
        """
        if self.question.accepted is not None:
            votes_for = tally.count_choices(self.question, choices).rounds[-1].figures
            return tuple(option for option in chosen if votes_for[option] >= self.min_own_yes)
        if self.baseline is None or chosen[0] == self.baseline:
            return chosen
        same_direction = sum((number - self.baseline) * (chosen[0] - self.baseline) > 0 for number in choices)
        return chosen if same_direction >= self.min_own_yes else ()

    @property
    def min_own_yes(self) -> int:
        """How many members must support it themselves. A holder and their proxies are only one person."""
        return self.min_supporters if self.rules_version >= 2 else 0

    @property
    def min_supporters(self) -> int:
        """How many ballots other than no and abstain the poll needs besides its majority (section 1.5).

        A quarter of a small co-op is one member, who could otherwise decide whatever the others overlook.
        """
        effect = self.effect
        if self.rules_version >= 2 and effect["kind"] == "rekey":
            # A member without keys cannot help to pass it.
            return 0 if self.is_own_key_request else min(2, len(self.electorate - {effect["member"]}))
        # A resolution changes nothing by itself, and a rule without a quorum says that one ballot suffices.
        is_binding = self.rules_version >= 2 and effect["kind"] != "resolve" and self.rule.quorum > 0
        return min(2, len(self.voters)) if is_binding or effect["kind"] in _TWO_VOTE_EFFECTS else 0

    @cached_property
    def question(self) -> PollQuestion:
        """The settings needed to count the ballots, such as the voting method and the number of options and seats."""
        fields = self.proposal.fields
        responses = dict(self.revisions.responses)
        accepted = None
        if self.effect["kind"] == "elect":
            accepted = frozenset(
                index for index, member in enumerate(self.effect["candidates"]) if responses.get(member)
            )
        return PollQuestion(
            fields["method"],
            len(fields["options"]),
            fields["seats"],
            self.tie_break_order,
            self.rule.threshold,
            self.low,
            self.high,
            min_yes=max(1, self.min_supporters),
            baseline=self.baseline,
            accepted=accepted,
        )

    def require_secret(self) -> SecretProgress:
        """Return the progress of a poll that is known to be secret."""
        assert self.secret is not None, "the poll is secret"
        return self.secret

    @property
    def has_closed(self) -> bool:
        """Whether the last ballots have been counted: the poll has passed, or its totals are being decrypted."""
        return self.enact_at_ms is not None or (self.secret is not None and self.secret.step is SecretStep.DECRYPT)

    @cached_property
    def electorate(self) -> frozenset[bytes]:
        """The eligible voters as a set."""
        return frozenset(self.voters)

    @property
    def quorum(self) -> int:
        """Required number of voters including abstentions; at least one."""
        return self.rule.count_quorum(len(self.voters))

    def needs_witness(self, teller_count: int) -> bool:
        """Return whether a teller's own list may be too little evidence that they voted in time.

        More than three tellers need two lists for any ballot. Of two, each could strike the other's ballot. So could a
        thief strike the only objection to a request for keys.
        """
        return self.rules_version >= 2 and teller_count == 3 and not self.is_own_key_request

    @property
    def is_interim_count(self) -> bool:
        """Whether the next ballot count is held shortly before closing, to detect a late change of result."""
        is_allowed = self.count_index == 0 and self.extension_ms > 0 and not self.proposal.fields["hidden"]
        return is_allowed and self.closes_at_ms - self.extension_ms > self.opens_at_ms

    @property
    def due_ms(self) -> int | None:
        """When the poll's ballots must next be counted, or None if it has closed or still lacks its election key."""
        if self.has_closed or (self.secret is not None and self.secret.is_generating_key):
            return None
        return self.closes_at_ms - self.extension_ms if self.is_interim_count else self.closes_at_ms

    @property
    def row(self) -> tuple[bytes, bytes]:
        """The poll's key and encoded value in the Merkle trie of the co-op state."""
        return b"poll/" + self.poll_id, encode(self.to_row())

    def to_row(self) -> list[Any]:
        """Return the poll's fields as the list that is stored in the co-op state."""
        return [
            self.proposal.signed.to_bytes(),
            self.decision,
            self.rule.to_row(),
            self.slot,
            self.opens_at_ms,
            self.closes_at_ms,
            self.extension_ms,
            b"".join(self.voters),
            list(self.tie_break_order),
            [self.low, self.high],
            self.count_index,
            None if self.last_count is None else list(self.last_count),
            self.is_extended,
            self.is_reopened,
            self.enact_at_ms,
            list(self.chosen),
            self.revisions.to_row(),
            self.interested_id,
            [list(pair) for pair in self.proxies],
            msgspec.to_builtins(self.secret, builtin_types=(bytes,)),
            *([self.rules_version, self.baseline] if self.rules_version >= 2 else []),
        ]


class PollTally(Struct, frozen=True):
    """A provisional or official count with its quorum."""

    count: CountResult
    eligible_count: int
    quorum: int
    equivocator_count: int = 0
    """Number of voters who signed two different ballots with the same version, neither of which counts."""
    ties: tuple[CountTie, ...] = ()
    """The ties that the count had to break. For display only."""

    @property
    def has_quorum(self) -> bool:
        """Whether the quorum is reached."""
        return self.count.voters >= self.quorum

    @property
    def is_passed(self) -> bool:
        """Whether the quorum is reached and the count has a winner."""
        return self.has_quorum and self.count.passed


def draw_tie_break_order(seed: bytes, option_count: int) -> tuple[int, ...]:
    """Return a poll's option indexes in a pseudorandom order, used to break ties.

    `seed` is the ID of the block before the one that opened the poll. It is public and not chosen by any candidate.
    """
    return tuple(
        sorted(range(option_count), key=lambda option: hashlib.sha256(seed + option.to_bytes(4, "big")).digest())
    )


def check_ballot(ballot: SignedStatement, poll: PollState) -> None:
    """Validate a ballot against its poll. Raises ProtocolError (not_entitled, unknown_proposal, wrong_choice)."""
    if ballot.member_id not in poll.electorate:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only members eligible on the record date may vote")
    version = ballot.fields.get("version", 0)
    if version > poll.revisions.version:
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "this version of the proposal is not known yet")
    if version < poll.revisions.version:
        raise ProtocolError(RejectionReason.WRONG_CHOICE, "the proposal has changed since this ballot was cast")
    if "final" in ballot.fields and poll.rules_version < 2:
        raise ProtocolError(RejectionReason.WRONG_CHOICE, "the ballots of this poll cannot be declared final")
    if poll.secret is None:
        if "election" in ballot.fields:
            raise ProtocolError(RejectionReason.WRONG_CHOICE, "the ballots of this poll are not encrypted")
        tally.check_choice(poll.question, ballot.fields["choice"])
    elif type(ballot.fields["choice"]) is not bytes or "reason" in ballot.fields:
        raise ProtocolError(RejectionReason.WRONG_CHOICE, "a secret ballot must be encrypted and give no reason")
    elif poll.secret.is_generating_key:
        raise ProtocolError(RejectionReason.UNKNOWN_PROPOSAL, "the poll's election key is not known yet")


def check_count_plausible(count: CountResult, poll: PollState) -> None:
    """Raise ProtocolError (wrong_count) for a result that no set of ballots could produce.

    Nodes without the ballots trust a signed count, so it must at least be safe to process.
    """
    question = poll.question
    chosen = count.chosen
    possible = range(poll.low, poll.high + 1) if question.method == "number" else range(question.option_count)
    if question.accepted is not None and not question.accepted.issuperset(chosen):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "a winner has not accepted their nomination")
    if (
        len(chosen) > min(question.seats, len(set(chosen)))
        or any(value not in possible for value in chosen)
        or (question.method != "yes_no" and bool(chosen) != count.passed)
        or count.abstain + count.passed > count.voters  # Abstentions alone cannot pass a poll.
    ):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "no set of ballots could produce this result")


def tally_ballots(poll: PollState, ballots: Iterable[SignedStatement]) -> PollTally:
    """Count each voter's latest ballot, regardless of input order.

    The caller selects the timely ballots. Invalid ones are ignored.
    """
    latest: dict[bytes, list[SignedStatement]] = {}
    for ballot in ballots:
        if ballot.fields["proposal"] != poll.poll_id:
            continue
        try:
            check_ballot(ballot, poll)
        except ProtocolError:
            continue
        current = latest.get(ballot.member_id)
        if current is None or ballot.order > current[0].order:
            latest[ballot.member_id] = [ballot]
        elif ballot.order == current[0].order and all(ballot.statement_id != other.statement_id for other in current):
            current.append(ballot)
    counted = [current[0] for current in latest.values() if len(current) == 1]
    count = poll.count_ballots(counted)
    return PollTally(
        count,
        len(poll.voters),
        poll.quorum,
        equivocator_count=len(latest) - len(counted),
        ties=find_ties(poll.question, count, poll.list_choices(counted)),
    )


def advance_poll(poll: PollState, tally: PollTally, now_ms: int) -> tuple[PollState, PollResult | None]:
    """Return the poll updated with the tellers' official count, and its result or None if it has not ended.

    A poll that passes does not end here. It ends later, when it takes effect at `enact_at_ms`.
    """
    last_count = InterimResult(tally.has_quorum, tally.is_passed, tally.count.chosen, tally.count.voters)
    counted = replace(poll, count_index=poll.count_index + 1, last_count=last_count)
    if poll.is_interim_count:  # Even if the block is dated after closing, because the ballot lists are from before.
        return counted, None
    has_changed = poll.last_count is not None and tally.has_quorum and last_count[:3] != poll.last_count[:3]
    if has_changed and not poll.is_extended and not poll.is_reopened:
        return replace(counted, closes_at_ms=now_ms + poll.extension_ms, is_extended=True), None
    if poll.is_own_key_request:
        return _advance_own_key_request(counted, tally, now_ms)
    if not tally.has_quorum:
        if poll.is_reopened:
            return counted, PollResult.NO_QUORUM
        return replace(counted, closes_at_ms=now_ms + poll.closes_at_ms - poll.opens_at_ms, is_reopened=True), None
    if not tally.is_passed:
        return counted, PollResult.REJECTED
    return replace(counted, enact_at_ms=now_ms + poll.rule.timelock_ms, chosen=tally.count.chosen), None


def _advance_own_key_request(poll: PollState, tally: PollTally, now_ms: int) -> tuple[PollState, PollResult | None]:
    """Let a quorum decide as usual. Without one, wait longer, and then go by the ballots that there are, if any."""
    has_yes_or_no = tally.count.voters > tally.count.abstain
    # One member with another's old disk must not be able to cut the wait short.
    is_lone_yes = tally.count.passed and tally.count.voters - tally.count.abstain < min(2, len(poll.voters))
    is_decided = tally.has_quorum and has_yes_or_no and not is_lone_yes
    if not is_decided and poll.voters and not poll.is_reopened:
        closes_ms = now_ms + OBJECTION_WINDOWS * poll.rule.window_ms
        return replace(poll, closes_at_ms=closes_ms, is_reopened=True), None
    if has_yes_or_no and not tally.count.passed:
        return poll, PollResult.REJECTED
    return replace(poll, enact_at_ms=now_ms + poll.rule.timelock_ms), None
