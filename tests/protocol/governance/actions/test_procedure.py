"""Meeting procedure across several blocks. Single blocks are covered by protocol/vectors/procedure.json."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import polls, proxies, statements, visibility
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.revisions import WORDING_FIELDS
from coopnode.protocol.governance.secret_ballots.progress import SecretProgress
from coopnode.protocol.governance.state import ACTIVE, DORMANT
from coopnode.protocol.governance.tally import CountResult
from coopnode.protocol.limits import EPOCHS_PER_ERA
from tests.protocol.builders import CoopHarness, IdentityScenario, MemberSigner, make_coop, make_member
from tests.protocol.governance.member_statements import make_key_action

pytestmark = pytest.mark.quick


SPEND: dict[str, Any] = {"amount_minor": 9_000_000, "currency": "EUR", "to": "Van"}


@contextmanager
def rejects(reason: str, detail: str = "") -> Iterator[None]:
    with pytest.raises(ProtocolError) as caught:
        yield
    assert caught.value.reason.value == reason
    assert detail in caught.value.detail


def make_amendment(harness: CoopHarness, author: MemberSigner, poll: PollState, **changes: Any) -> Action:
    poll = harness.state.polls[poll.poll_id]
    wording = {name: poll.proposal.fields[name] for name in WORDING_FIELDS} | changes
    return harness.make_procedure_action(author, "amendment", proposal=poll.poll_id, base=poll.base_id, **wording)


def give_proxy(harness: CoopHarness, giver: MemberSigner, holder: MemberSigner) -> None:
    fields = {"holder": holder.member_id, "until_ms": harness.now_ms + 300 * DAY_MS}
    harness.commit_block(harness.make_procedure_action(giver, "proxy", **fields))


def get_members(harness: CoopHarness) -> list[MemberSigner]:
    """Return the members in the order in which the harness casts their ballots. The first one proposes."""
    return [harness.get_member(member_id) for member_id in harness.state.active]


def test_last_minute_amendment_restarts_notice_and_voids_ballots_for_old_wording() -> None:
    harness = make_coop(3)
    anna, bert, _ = get_members(harness)
    poll = harness.open_poll(proposer=anna)
    stale = harness.make_ballot(poll, bert)
    current = harness.make_ballot(poll, bert, version=1)
    with rejects("unknown_proposal"):
        polls.check_ballot(current, poll)
    harness.now_ms = poll.opens_at_ms - 10_000
    state = harness.commit_block(make_amendment(harness, anna, poll, text="Something else"))
    amended = state.polls[poll.poll_id]
    assert (amended.opens_at_ms, amended.closes_at_ms) == (state.time_ms + 3 * DAY_MS, state.time_ms + 10 * DAY_MS)
    polls.check_ballot(current, amended)
    with rejects("wrong_choice", "has changed"):
        polls.check_ballot(stale, amended)


def test_amended_value_takes_effect() -> None:
    harness = make_coop(3, poll_extension_ms=0)
    poll = harness.open_poll("set_parameter", name="fee_bp", value=200)
    proposer = harness.get_member(poll.proposal.member_id)
    state = harness.commit_block(make_amendment(harness, proposer, poll, effect={**poll.effect, "value": 150}))
    poll = state.polls[poll.poll_id]
    harness.now_ms = poll.closes_at_ms
    harness.commit_block(harness.make_count_action(poll, [harness.make_ballot(poll, proposer, version=1)]))
    harness.now_ms += 8 * DAY_MS
    assert harness.commit_block().policy["fee_bp"] == 150


def test_replaced_draft_cannot_be_adopted_after_its_correction() -> None:
    harness = make_coop(3)
    anna = get_members(harness)[0]
    poll = harness.open_poll(proposer=anna)
    draft, correction = (make_amendment(harness, anna, poll, text=text) for text in ("90,000", "9,000"))
    harness.commit_block(correction)
    with rejects("bad_action", "later amendment"):
        harness.commit_block(draft)


def test_amendments_and_endorsements_are_bounded() -> None:
    harness = make_coop(5)
    anna, bert, *_ = get_members(harness)
    poll = harness.open_poll(proposer=anna)
    amendments = [make_amendment(harness, anna, poll, text=str(number)) for number in range(17)]
    ids = {"proposal": poll.poll_id, "base": poll.poll_id}
    endorsements = [
        harness.make_procedure_action(bert, "endorsement", amendment=bytes([number]) * 32, **ids)
        for number in range(17)
    ]
    for actions in (amendments, endorsements):
        harness.commit_block(*actions[:16])
        with rejects("bad_action", "at most 16"):
            harness.commit_block(actions[16])


def test_poll_cannot_be_withdrawn_in_its_opening_block() -> None:
    harness = make_coop(3)
    proposal = harness.make_proposal()
    author = harness.get_member(proposal.member_id)
    withdrawal = harness.make_procedure_action(author, "withdrawal", proposal=proposal.statement_id)
    with rejects("bad_action", "opened in this block"):
        harness.commit_block(harness.make_open_action(proposal), withdrawal)


def test_appellant_cannot_postpone_their_expulsion() -> None:
    harness = make_coop(4)
    dora = get_members(harness)[3]
    expulsion = harness.decide_poll("expel", member=dora.member_id)
    fields = harness.make_proposal("appeal", poll=expulsion.poll_id).fields
    proposal = harness.sign_statement(dora, statements.PROPOSAL, **fields, opens_ms=harness.now_ms + 80 * DAY_MS)
    state = harness.commit_block(harness.make_open_action(proposal))
    appeal = state.polls[proposal.statement_id]
    assert appeal.opens_at_ms == state.time_ms + 3 * DAY_MS
    with rejects("bad_action", "cannot be amended"):
        harness.commit_block(make_amendment(harness, dora, appeal, text="Later"))


def test_count_cannot_elect_a_candidate_who_has_not_accepted() -> None:
    harness = make_coop(3)
    anna, bert, _ = get_members(harness)
    fields: dict[str, Any] = {"office": "board", "term_ms": DAY_MS, "method": "ranked", "options": ["Bert"]}
    proposal = harness.make_proposal("elect", proposer=anna, candidates=[bert.member_id], **fields)
    poll = harness.commit_block(harness.make_open_action(proposal)).polls[proposal.statement_id]
    assert poll.revisions.get_status(bert.member_id) == "nominated"
    with rejects("wrong_count", "not accepted"):
        polls.check_count_plausible(CountResult(3, 0, True, (0,), ()), poll)


@pytest.mark.parametrize(
    ("size", "votes", "is_passed"),
    [(2, "y-", False), (2, "yn", False), (2, "ya", False), (2, "yy", True), (3, "y-", False), (3, "yy", True)],
)
@pytest.mark.parametrize("kind", ["expel", "suspend", "spend"])
def test_no_member_decides_alone(kind: str, size: int, votes: str, is_passed: bool) -> None:
    harness = make_coop(size)
    first, *_, last = harness.state.active
    effects: dict[str, dict[str, Any]] = {
        "expel": {"member": last},
        "suspend": {"member": last, "for_ms": DAY_MS},
        "spend": {**SPEND, "payee": first},
    }
    poll = harness.decide_poll(kind, votes, **effects[kind])
    assert len(poll.voters) == 2
    outcome = harness.state.outcomes.get(poll.poll_id)
    assert (outcome is None or outcome.result is PollResult.PASSED) is is_passed


@pytest.mark.parametrize(("size", "votes", "is_passed"), [(3, "y-", False), (3, "yy", True), (2, "y", True)])
@pytest.mark.parametrize("kind", ["expel", "spend"])
def test_dormant_subject_or_unnamed_payee_also_needs_two_votes_if_there_are_two_voters(
    kind: str, size: int, votes: str, is_passed: bool
) -> None:
    harness = make_coop(size, dormant_ms=1)
    last = harness.state.active[-1]
    for _ in range(2):
        harness.decide_poll("resolve", "y" * (size - 1))
    assert harness.state.members[last].status == DORMANT
    effect = SPEND if kind == "spend" else {"member": last}
    poll = harness.decide_poll(kind, votes, **effect)
    outcome = harness.state.outcomes.get(poll.poll_id)
    assert (outcome is None or outcome.result is PollResult.PASSED) is is_passed


def test_outsiders_cannot_find_or_guess_who_gave_a_proxy() -> None:
    harness = make_coop(3)
    anna, bert, _ = get_members(harness)
    action = harness.make_procedure_action(bert, "proxy", holder=anna.member_id, until_ms=harness.now_ms + DAY_MS)
    state = harness.commit_block(action)
    keys = [key for key, _ in visibility.redact_state(state) if bert.member_id in key]
    assert keys == [b"member/" + bert.member_id]
    salt, ((giver_id, holder_id, *_),) = unpack(dict(state.rows())[b"proxies"])
    assert (salt, giver_id, holder_id) == (action["statement"][:16], bert.member_id, anna.member_id)


def test_proxy_does_not_let_one_of_two_members_expel_the_other() -> None:
    harness = make_coop(2)
    anna, bert = get_members(harness)
    give_proxy(harness, bert, anna)
    poll = harness.decide_poll("expel", "y-", member=bert.member_id)
    assert harness.get_poll_result(poll) is PollResult.REJECTED


def test_recused_member_is_not_absent() -> None:
    harness = make_coop(3)
    payee = harness.state.active[2]
    harness.decide_poll("spend", payee=payee, **SPEND)
    assert harness.state.members[payee].absent_since_ms == 0


def test_proxy_counts_toward_quorum_and_against_dormancy() -> None:
    harness = make_coop(5, dormant_ms=1)  # The quorum is 2.
    anna, bert, carl, *_ = get_members(harness)
    give_proxy(harness, bert, anna)
    for _ in range(2):
        poll = harness.decide_poll("resolve", "y")
        outcome = harness.state.outcomes[poll.poll_id]
        assert (outcome.result, outcome.voters, poll.is_reopened) == (PollResult.PASSED, 2, False)
    assert [harness.state.members[member.member_id].status for member in (bert, carl)] == [ACTIVE, DORMANT]


def test_dormancy_does_not_leave_the_seats_to_a_member_who_never_started() -> None:
    harness = make_coop(2, dormant_ms=1, wait_ms=0)
    founders = harness.state.active
    harness.decide_poll("resolve", "")
    poll = harness.open_poll()
    harness.admit(make_member(50))
    while poll.poll_id in harness.state.polls:
        harness.count_poll(poll, "")
    assert harness.get_poll_result(poll) is PollResult.NO_QUORUM
    assert (len(harness.state.active), harness.state.tellers) == (3, founders)


def test_lowered_limit_keeps_oldest_proxy_and_secret_polls_have_none() -> None:
    harness = make_coop(4)
    anna, bert, carl, _ = get_members(harness)
    give_proxy(harness, carl, anna)
    harness.now_ms += 1_000
    give_proxy(harness, bert, anna)
    harness.enact("set_parameter", name="max_proxies", value=1)
    poll = harness.open_poll()
    assert poll.proxies == ((carl.member_id, anna.member_id),)
    secret = replace(poll, secret=SecretProgress((), 0))
    assert proxies.update_poll_proxies(harness.state.with_poll(secret)).polls[poll.poll_id].proxies == ()


def test_proxy_does_not_revive_when_a_member_is_readmitted() -> None:
    harness = make_coop(4)
    anna, _, _, dora = get_members(harness)
    give_proxy(harness, dora, anna)
    harness.enact("expel", member=dora.member_id)
    assert harness.enact("reinstate", member=dora.member_id).is_member(dora.member_id)
    assert proxies.get_valid_proxies(harness.state) == {}


@pytest.mark.parametrize("is_closed", [False, True])
@pytest.mark.parametrize("is_only_proxy", [False, True])
def test_recovery_takes_a_thiefs_proxy_out_of_a_poll(is_closed: bool, is_only_proxy: bool) -> None:
    keys = IdentityScenario(f"A1 -> A2(paper e{EPOCHS_PER_ERA})")
    victim = keys.member_at()
    holder = make_member(2)
    other = make_member(3)
    harness = make_coop([victim, holder, other], rules_version=2)
    poll = harness.open_poll(proposer=holder)
    for giver in [victim] if is_only_proxy else [victim, other]:
        give_proxy(harness, giver, holder)
    if is_closed:
        harness.now_ms = poll.closes_at_ms
    harness.identities[victim.member_id] = keys.resolve()
    state = harness.commit_block(make_key_action(keys, victim.member_id, "A2"))
    assert victim.member_id not in state.proxies
    assert dict(state.polls[poll.poll_id].proxies) == ({} if is_only_proxy else {other.member_id: holder.member_id})
