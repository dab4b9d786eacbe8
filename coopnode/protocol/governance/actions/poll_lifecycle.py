"""Block actions that open polls and record their ballot counts.

A poll's voters and rules are fixed when it opens. A count includes a hash of its ballots and a bitmap of who voted.
Every node that has the ballots recounts them, so tellers can omit a ballot or be late but cannot miscount. See
protocol/spec/voting.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from fractions import Fraction
from typing import Any

from msgspec import structs

from coopnode.protocol import validation
from coopnode.protocol.crypto.belenios.ballots import CIPHERTEXT_BYTES
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import (
    ballot_timeliness,
    early_closing,
    effects,
    holds,
    parameters,
    polls,
    recusal,
    revisions,
    statements,
    tally,
)
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.member_effects import suspend_pending_expulsion
from coopnode.protocol.governance.polls import PollState, PollTally
from coopnode.protocol.governance.secret_ballots import elections, secrecy
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from coopnode.protocol.governance.state import DORMANT, CoopState
from coopnode.protocol.governance.statements import PROPOSAL, SECOND, SignedStatement
from coopnode.protocol.governance.tally import CountResult, CountRound
from coopnode.protocol.limits import (
    MAX_COUNT_INDEX,
    MAX_OPEN_POLLS,
    MAX_OPTIONS,
    MAX_POLLS_PER_MEMBER,
    MAX_PROPOSAL_BYTES,
    MAX_SIGNED_BYTES,
    MAX_TELLERS,
)

MIN_REMAINING_VOTERS = 3
"""With fewer, one yes could decide about a member, so missed polls must not lead there."""

_OPEN: dict[str, validation.FieldValidator] = {
    "kind": validation.one_of("open"),
    "proposal": validation.blob(65, MAX_SIGNED_BYTES),
    "seconds": validation.array(validation.blob(65, MAX_SIGNED_BYTES), 0, 20),
}
_NUMBER = validation.integer(0, 2**53)
_NUMBERS = validation.array(validation.integer(-(2**53), 2**53), 0, 4 * MAX_OPTIONS)
_COUNT: dict[str, validation.FieldValidator] = {
    "kind": validation.one_of("count"),
    "poll": validation.binary(32),
    "count_index": validation.integer(0, MAX_COUNT_INDEX),
    "ballots": validation.binary(32),
    "voted": validation.blob(0, MAX_SIGNED_BYTES),
}
_BALLOT_LIST = validation.tuple_of(("teller", validation.binary(MEMBER_ID_BYTES)), ("list_hash", validation.binary(32)))
_SECRET_RESULT: dict[str, validation.FieldValidator] = {"sum": validation.packed_array(64, MAX_OPTIONS + 1)}
_OPEN_RESULT: dict[str, validation.FieldValidator] = {
    "result": validation.tuple_of(
        ("voters", _NUMBER),
        ("abstain", _NUMBER),
        ("passed", validation.boolean),
        ("chosen", validation.array(validation.integer(-(2**53), 2**53), 0, MAX_OPTIONS)),
        (
            "rounds",
            validation.array(
                validation.tuple_of(
                    ("kind", validation.text(0, 32)), ("options", _NUMBERS), ("chosen", _NUMBERS), ("totals", _NUMBERS)
                ),
                0,
                4 * MAX_OPTIONS,
            ),
        ),
    ),
}


def apply_open_poll(action: dict[str, Any], state: CoopState, block_context: BlockContext) -> CoopState:
    """Open a poll. Raises ProtocolError as `create_poll` does, or (bad_action) if too few members seconded it."""
    validation.check_fields(action, _OPEN)
    proposal = statements.decode_statement_as(action["proposal"], PROPOSAL)
    state.verify_statement(proposal, block_context.get_identity)
    poll = create_poll(proposal, state)
    seconders = set()
    for second in (statements.decode_statement_as(data, SECOND) for data in action["seconds"]):
        if second.fields["proposal"] != proposal.statement_id:
            raise ProtocolError(RejectionReason.BAD_ACTION, "a second refers to a different proposal")
        if not state.is_active(second.member_id) or second.member_id == proposal.member_id:
            raise ProtocolError(RejectionReason.NOT_ENTITLED, "only another active member can second a proposal")
        state.verify_statement(second, block_context.get_identity)
        seconders.add(second.member_id)
    if len(seconders) < count_required_seconds(proposal, state):
        raise ProtocolError(RejectionReason.BAD_ACTION, "the proposal does not have enough seconds")
    return holds.place_interim_hold(poll, state.with_poll(poll))


def count_required_seconds(proposal: SignedStatement, state: CoopState) -> int:
    """Return how many members must second a proposal.

    Appeals, objections to a newcomer and own key requests need none. Nor do interim holds, unless they would let one
    member close another's whole shop, which version 1 allows.
    """
    if polls.is_own_key_request(proposal, state.rules_version):
        return 0
    if proposal.effect["kind"] in ("appeal", "grant_vote"):
        return 0
    if holds.is_interim(proposal.effect) and ("sku" in proposal.effect or state.rules_version < 2):
        return 0
    # With the proposer, half are a majority. Asking for more gives a veto to the subject, or to whoever is away.
    limit = len(state.active) // 2 if state.rules_version >= 2 else len(state.active) - 1
    return min(parameters.get_int_parameter(state.policy, "seconders"), limit)


def create_poll(proposal: SignedStatement, state: CoopState) -> PollState:
    """Return the poll that would be opened for a proposal at the time of `state`.

    An appeal against expulsion is exempt from the limits on open polls, and its author needs no voting right. Raises
    ProtocolError (too_large; not_entitled; bad_action if already opened or too many polls are open), or if the proposed
    change or voting method is invalid.
    """
    if len(proposal.signed.body) > MAX_PROPOSAL_BYTES:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"the proposal exceeds {MAX_PROPOSAL_BYTES} bytes")
    if proposal.statement_id in state.polls or proposal.statement_id in state.outcomes:
        raise ProtocolError(RejectionReason.BAD_ACTION, "a poll was already opened for this proposal")
    if proposal.effect["kind"] != "appeal":
        _check_can_propose(proposal, state)
    decision = effects.check_effect(proposal, state)
    if holds.is_interim(proposal.effect):
        holds.get_interim_end_ms(proposal, state)  # Only now: the vote stands even if the steward leaves office.
    rule = state.charter[decision]
    opens_ms, closes_ms = revisions.get_voting_period(proposal.fields, rule, state.time_ms + rule.notice_ms)
    voters, interested_id = recusal.select_voters(proposal, state)
    is_candidate = proposal.member_id in list_candidates(proposal.effect)
    low, high = effects.get_ballot_range(proposal, state)
    baseline = None
    if state.rules_version >= 2 and proposal.effect["kind"] == "set_by_median":
        if rule.threshold > Fraction(1, 2):  # Half of the ballots move a median.
            raise ProtocolError(
                RejectionReason.WRONG_METHOD, "this change needs more than a simple majority, so propose a fixed value"
            )
        baseline = parameters.get_int_parameter(state.policy, proposal.effect["name"])
    poll = PollState(
        proposal=proposal,
        decision=decision,
        rule=rule,
        slot=state.slot,
        opens_at_ms=opens_ms,
        closes_at_ms=closes_ms,
        extension_ms=parameters.get_int_parameter(state.policy, "poll_extension_ms"),
        voters=voters,
        tie_break_order=polls.draw_tie_break_order(state.block_id, len(proposal.fields["options"])),
        low=low,
        high=high,
        revisions=revisions.ProposalRevisions(responses=((proposal.member_id, True),) if is_candidate else ()),
        interested_id=interested_id,
        rules_version=state.rules_version,
        baseline=baseline,
    )
    tally.check_question(poll.question)
    return secrecy.apply_secrecy(poll, state)


def _check_can_propose(proposal: SignedStatement, state: CoopState) -> None:
    """Raise ProtocolError if the proposer lacks the right to propose, or they or the co-op have too many open polls."""
    proposer = proposal.member_id
    # Members without a vote lose sheets too, but must not be able to use up the room for polls.
    is_exempt = polls.is_own_key_request(proposal, state.rules_version) and len(state.polls) < MAX_OPEN_POLLS // 2
    if not state.is_active(proposer) and not is_exempt:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only an active member can propose")
    own_poll_count = sum(poll.proposal.member_id == proposer for poll in state.polls.values())
    if len(state.polls) >= MAX_OPEN_POLLS or own_poll_count >= MAX_POLLS_PER_MEMBER:
        raise ProtocolError(
            RejectionReason.BAD_ACTION,
            f"too many open polls: the limit is {MAX_OPEN_POLLS} in total and {MAX_POLLS_PER_MEMBER} per member",
        )


def apply_count(action: dict[str, Any], state: CoopState, block_context: BlockContext) -> CoopState:
    """Record the tellers' count of a poll's ballots, and extend, reopen or decide the poll accordingly.

    A count names the tellers' ballot lists, which each teller checks before accepting the block. One that names none
    closes the poll early.

    Raises ProtocolError if the count is not due (bad_action), does not match the ballots (wrong_count), or includes an
    invalid ballot.
    """
    lists = validation.array(_BALLOT_LIST, 0 if state.rules_version >= 2 else 1, MAX_TELLERS)
    validation.check_fields(action, _COUNT | {"lists": lists} | (_SECRET_RESULT if "sum" in action else _OPEN_RESULT))
    poll = state.polls.get(action["poll"])
    if poll is None or poll.due_ms is None or poll.count_index != action["count_index"]:
        raise ProtocolError(RejectionReason.BAD_ACTION, "no such count is due")
    if action["lists"] and state.time_ms < poll.due_ms:
        raise ProtocolError(RejectionReason.BAD_ACTION, "the poll is not due to be counted yet")
    voters = decode_voter_bitmap(action["voted"], poll)
    if ("sum" in action) != (poll.secret is not None):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "a secret poll's count has a sum, and any other a result")
    ballots = block_context.get_ballots(action)
    if not action["lists"]:
        poll = early_closing.close_early(poll, len(voters), ballots, state)
    if poll.secret is not None:
        return _apply_secret_count(action, ballots, voters, poll, state)
    result = decode_count_result(action["result"])
    participants = frozenset([*voters, *poll.get_represented(voters)])
    if result.voters != len(participants):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "the number of voters does not match the voter bitmap")
    if result.passed and len(voters) < poll.min_own_yes:
        raise ProtocolError(RejectionReason.WRONG_COUNT, "too few members have voted themselves")
    polls.check_count_plausible(result, poll)
    if ballots is not None:
        _recount(ballots, action, voters, poll, state)
    return conclude_count(poll, result, participants, state)


def _apply_secret_count(
    action: dict[str, Any],
    ballots: Sequence[SignedStatement] | None,
    voters: list[bytes],
    poll: PollState,
    state: CoopState,
) -> CoopState:
    """Ask the trustees to decrypt the sum of a secret poll's ballots, but only if these make a quorum."""
    has_quorum = len(voters) >= poll.quorum
    if len(action["sum"]) != has_quorum * CIPHERTEXT_BYTES * elections.build_question(poll).ciphertext_count:
        raise ProtocolError(RejectionReason.WRONG_COUNT, "the sum must fit the question, or be empty without a quorum")
    if ballots is not None:
        _recount(ballots, action, voters, poll, state)
    if not has_quorum:
        return conclude_count(poll, make_undecrypted_result(len(voters)), voters, state)
    secret = structs.replace(
        poll.require_secret(),
        step=SecretStep.DECRYPT,
        deadline_ms=state.time_ms + parameters.get_int_parameter(state.policy, "decryption_ms"),
        ballots_hash=action["ballots"],
        voted=action["voted"],
        encrypted_sum=action["sum"],
    )
    return state.with_poll(structs.replace(poll, secret=secret))


def make_undecrypted_result(voter_count: int) -> CountResult:
    """Return the result of a secret count that is not decrypted, of which only the turnout is known."""
    return CountResult(voter_count, 0, False, (), ())


def conclude_count(poll: PollState, result: CountResult, voters: Iterable[bytes], state: CoopState) -> CoopState:
    """Extend, reopen or decide a poll according to the official `result`, in which `voters` took part."""
    counted, status = polls.advance_poll(poll, PollTally(result, len(poll.voters), poll.quorum), state.time_ms)
    if status is None and counted.enact_at_ms is None:
        return state.with_poll(counted)
    if not poll.is_own_key_request:  # Nobody is expected to vote on one.
        state = _record_participation(state, poll, frozenset(voters))
    if status is not None:
        return state.with_outcome(counted, status)
    return suspend_pending_expulsion(counted, state.with_poll(counted))


def build_count_action(
    poll: PollState, lists: list[tuple[bytes, bytes]], ballots: list[SignedStatement]
) -> dict[str, Any]:
    """Return the block action that records the count of `ballots`, which must be one per voter, ordered by voter."""
    voters = {ballot.member_id for ballot in ballots}
    bits = bytearray(-(-len(poll.voters) // 8))
    for index, voter in enumerate(poll.voters):
        if voter in voters:
            bits[index // 8] |= 0x80 >> index % 8
    return {
        "kind": "count",
        "poll": poll.poll_id,
        "count_index": poll.count_index,
        "lists": [list(entry) for entry in sorted(lists)],
        "ballots": ballot_timeliness.hash_ballots(map(ballot_timeliness.make_ballot_ref, ballots)),
        "voted": bytes(bits),
        **_count_ballots(poll, ballots),
    }


def _count_ballots(poll: PollState, ballots: Sequence[SignedStatement]) -> dict[str, Any]:
    """Return the field of a count action that holds the result or, for a secret poll, the encrypted sum."""
    if poll.secret is not None:
        return {"sum": elections.sum_ballots(poll, ballots)}
    return {"result": encode_count_result(poll.count_ballots(ballots))}


def encode_count_result(result: CountResult) -> list[Any]:
    """Encode the result of a ballot count for inclusion in a block."""
    rounds = [[kind, *map(list, lists)] for kind, *lists in result.rounds]
    return [result.voters, result.abstain, result.passed, list(result.chosen), rounds]


def decode_count_result(row: list[Any]) -> CountResult:
    """Decode the result of a ballot count from a block. Its shape must be validated first."""
    voters, abstain, passed, chosen, rounds = row
    return CountResult(
        voters, abstain, passed, tuple(chosen), tuple(CountRound(kind, *map(tuple, lists)) for kind, *lists in rounds)
    )


def decode_voter_bitmap(bits: bytes, poll: PollState) -> list[bytes]:
    """Return the voters whose bit is set. Raises ProtocolError (wrong_shape) for a wrong length or padding."""
    if len(bits) != -(-len(poll.voters) // 8) or int.from_bytes(bits, "big") & ((1 << (-len(poll.voters) % 8)) - 1):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "'voted' must have exactly one bit per eligible voter")
    return [voter for index, voter in enumerate(poll.voters) if bits[index // 8] & 0x80 >> index % 8]


def _recount(
    ballots: Sequence[SignedStatement], action: dict[str, Any], voters: list[bytes], poll: PollState, state: CoopState
) -> None:
    if (
        ballot_timeliness.hash_ballots(map(ballot_timeliness.make_ballot_ref, ballots)) != action["ballots"]
        or [ballot.member_id for ballot in ballots] != voters
    ):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "the ballots do not match the count's hash or voter bitmap")
    for ballot in ballots:
        check_countable(ballot, poll, state)
    if len(elections.drop_shared_credentials(ballots)) < len(ballots):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "two of the counted ballots share a credential")
    if action | _count_ballots(poll, ballots) != action:
        raise ProtocolError(RejectionReason.WRONG_COUNT, "the ballots produce a different result")


def check_countable(ballot: SignedStatement, poll: PollState, state: CoopState) -> None:
    """Raise ProtocolError (not_entitled, wrong_choice, superseded, epoch_not_fenced) if the ballot cannot count.

    Ballots signed with a key that was since replaced do not count, because the key may have been stolen.
    """
    polls.check_ballot(ballot, poll)
    if poll.secret is not None:
        elections.check_election(ballot, poll, state.coop_id)
    if ballot.epoch < state.members[ballot.member_id].epoch:
        raise ProtocolError(RejectionReason.EPOCH_NOT_FENCED, "the voter's key has changed; cast the ballot again")


def tally_provisional(poll: PollState, ballots: Iterable[SignedStatement], state: CoopState) -> PollTally:
    """Return a provisional tally of the ballots held by this node."""
    return polls.tally_ballots(poll, [ballot for ballot in ballots if is_countable(ballot, poll, state)])


def is_countable(ballot: SignedStatement, poll: PollState, state: CoopState) -> bool:
    """Return whether a ballot is valid for the poll and signed with a key that has not been replaced."""
    try:
        check_countable(ballot, poll, state)
    except ProtocolError:
        return False
    return True


def _record_participation(state: CoopState, poll: PollState, voters: frozenset[bytes]) -> CoopState:
    """Record who did not vote in a poll, and make members who have not voted for too long dormant (non-voting).

    Absence is measured in time, not in polls, so flooding the co-op with polls cannot make others dormant. At least one
    teller candidate always remains, because the other active members' nodes may never run.
    """
    now_ms = state.time_ms
    limit_ms = parameters.get_int_parameter(state.policy, "dormant_ms")
    changed = []
    dormant = []
    for entry in map(state.members.__getitem__, poll.voters):
        since_ms = 0 if entry.member_id in voters else entry.absent_since_ms or now_ms
        if since_ms != entry.absent_since_ms:
            entry = replace(entry, absent_since_ms=since_ms)
            changed.append(entry)
        if since_ms and entry.is_active and 0 < limit_ms <= now_ms - since_ms:
            dormant.append(entry.without_readiness(state.slot, DORMANT))
    leaves_enough = poll.rules_version < 2 or len(state.active) - len(dormant) >= MIN_REMAINING_VOTERS
    if leaves_enough and state.members.teller_candidates.difference(entry.member_id for entry in dormant):
        changed += dormant
    # Only members know the proposal's signature, and every node derives the same salt from it.
    return replace(state.with_members(changed), absence_salt=poll.proposal.signed.signature[:16])
