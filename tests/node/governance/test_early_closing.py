"""A poll closes as soon as its voters agree. The periods here are those of the default charter."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.governance.procedure.rpc_schemas import AmendProposal, GiveProxy, NominateCandidate
from coopnode.node.governance.rpc_schemas import CastBallot, GetMinutes, GetProposal, VerifyMinutes
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.node.state.consensus import tally
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance.charter import DEFAULT_RULES
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import (
    accept_nominations,
    advance_time,
    cast_ballots,
    get_coop_state,
    get_poll,
    get_vote_counts,
    open_poll,
)

pytestmark = pytest.mark.batch

NAMES = ("anna", "bert", "cora")
SPENDING = {"kind": "spend", "amount_minor": 5_000, "currency": "EUR", "to": "Printer"}


@pytest.fixture(autouse=True)
def default_periods(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(CHARTER_PRESETS, "fast", replace(CHARTER_PRESETS["fast"], rules=DEFAULT_RULES))


@pytest.fixture
def coop(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*NAMES)
    return net


def propose(net: InMemoryCoop, **fields: Any) -> str:
    poll = open_poll(net, window_ms=None, **fields)
    advance_time(net, 2)
    return poll


def cast_final_ballots(net: InMemoryCoop, poll: str, **choices: str) -> None:
    for name, choice in choices.items():
        net.run_operation(name, rpc(CastBallot), proposal=poll, choice=choice, is_final=True)


def get_state(net: InMemoryCoop, poll: str) -> str:
    advance_time(net, 3)
    return str(get_poll(net, poll)["state"])


@pytest.mark.parametrize(("choice", "state"), [("yes", "enacted"), ("no", "rejected"), ("abstain", "notice")])
def test_same_choice_decides_during_the_discussion_period(coop: InMemoryCoop, choice: str, state: str) -> None:
    poll = propose(coop)
    cast_ballots(coop, poll, anna=choice, bert=choice)
    assert get_state(coop, poll) == "notice"
    cast_ballots(coop, poll, cora=choice)
    assert get_state(coop, poll) == state


def test_early_count_is_in_the_minutes_with_its_ballots(coop: InMemoryCoop) -> None:
    poll = propose(coop)
    cast_ballots(coop, poll, **dict.fromkeys(NAMES, "yes"))
    assert get_state(coop, poll) == "enacted"
    for name in NAMES:
        view = coop.run_operation(name, rpc(GetProposal), proposal=poll)
        assert len(view["ballots"]) == 3
        assert view["own_ballot"]["stage"] == "counted"
        assert "voting ended early" in str(coop.run_operation(name, rpc(GetMinutes)))
        assert coop.run_operation(name, rpc(VerifyMinutes))["recounted"] == 1


@pytest.mark.parametrize("is_secret", [False, True])
def test_different_choices_decide_once_all_are_final(net: InMemoryCoop, *, is_secret: bool) -> None:
    net.create_coop(*NAMES, "dora", "emil")
    poll = propose(net, secret=is_secret)
    cast_final_ballots(net, poll, anna="yes", bert="yes", dora="yes", emil="abstain")
    cast_ballots(net, poll, cora="no")
    assert get_state(net, poll) == "notice"
    cast_final_ballots(net, poll, cora="no")
    assert get_state(net, poll) == "enacted"
    assert get_vote_counts(net, poll) == (3, 1, 1)


def test_replaced_ballot_shows_no_agreement(coop: InMemoryCoop) -> None:
    poll = propose(coop)
    cast_ballots(coop, poll, anna="yes", bert="yes")
    cast_ballots(coop, poll, bert="no", cora="yes")
    assert get_state(coop, poll) == "notice"


def test_tellers_reject_an_early_count_of_a_replaced_ballot(
    coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    def count_first_ballots(counter: tally.BallotCounter, validation: Any, poll: Any) -> Any:
        ballots = sorted(
            counter._load_ballot_box(validation, poll).ballots.values(), key=lambda ballot: ballot.member_id
        )
        in_favor = [ballot for ballot in ballots if ballot.fields["choice"] == "yes"]
        if len(in_favor) == len(NAMES):
            forged_counts.append(tally.build_count_action(poll, [], in_favor))  # type: ignore[attr-defined]
            yield forged_counts[-1]

    forged_counts: list[Any] = []
    monkeypatch.setattr(tally.BallotCounter, "_count_early", count_first_ballots)
    poll = propose(coop)
    cast_ballots(coop, poll, anna="yes", bert="yes")
    cast_ballots(coop, poll, bert="no", cora="yes")
    assert get_state(coop, poll) == "notice"
    assert forged_counts


def test_voter_who_keeps_changing_their_ballot_gets_the_full_period(coop: InMemoryCoop) -> None:
    poll = propose(coop)
    for choice in ("no", "yes") * 3:
        cast_ballots(coop, poll, cora=choice)
        coop.run_checks("cora")  # Her own node, which may be the leader, counts a ballot at its next check.
    cast_ballots(coop, poll, anna="yes", bert="yes")
    assert get_state(coop, poll) == "notice"
    coop.clock.tick(minutes=10 * 24 * 60)
    advance_time(coop, 10)
    assert get_state(coop, poll) == "enacted"


def test_timelock_stays(coop: InMemoryCoop) -> None:
    poll = propose(coop, effect=SPENDING)
    cast_ballots(coop, poll, **dict.fromkeys(NAMES, "yes"))
    assert get_state(coop, poll) == "passed"
    assert get_poll(coop, poll)["enact_ms"] == get_coop_state(coop).time_ms + 3 * DAY_MS


def test_hearing_before_an_expulsion_stays(coop: InMemoryCoop) -> None:
    poll = propose(coop, effect={"kind": "expel", "member": coop["cora"].member_id.hex()}, secret=False)
    with pytest.raises(NodeError, match="Voting has not started"):
        cast_ballots(coop, poll, anna="yes")


@pytest.mark.parametrize(("voters", "state"), [(["anna"], "rejected"), (["anna", "cora"], "passed")])
def test_holder_of_a_proxy_is_one_person(coop: InMemoryCoop, voters: list[str], state: str) -> None:
    coop.run_operation("bert", rpc(GiveProxy), holder="anna", duration_ms=30 * DAY_MS)
    poll = propose(coop, effect=SPENDING)
    cast_final_ballots(coop, poll, **dict.fromkeys(voters, "yes"))
    assert get_state(coop, poll) == "notice"
    coop.clock.tick(minutes=10 * 24 * 60)
    advance_time(coop, 10)
    assert get_state(coop, poll) == state
    assert get_vote_counts(coop, poll) == (len(voters) + 1, 0, 0)


def test_coop_on_version_1_waits(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"rules_version": 1})
    net.create_coop(*NAMES)
    poll = propose(net)
    net.clock.tick(minutes=4 * 24 * 60)
    with pytest.raises(InvalidInputError, match="rules version 1"):
        cast_final_ballots(net, poll, anna="yes")
    cast_ballots(net, poll, **dict.fromkeys(NAMES, "yes"))
    assert get_state(net, poll) == "open"


def test_ballot_that_an_amendment_voids_is_awaited_again(coop: InMemoryCoop) -> None:
    def count_awaited() -> list[int]:
        return [coop.run_operation(name, rpc(GetStatus))["polls_awaiting_ballot"] for name in ("bert", "cora")]

    poll = propose(coop, effect=SPENDING)
    cast_ballots(coop, poll, cora="yes")
    assert count_awaited() == [0, 0]
    assert "would void it" in coop.run_operation("cora", rpc(GetProposal), proposal=poll)["own_ballot"]["text"]
    coop.run_operation("anna", rpc(AmendProposal), proposal=poll, values={"amount": "5000"})
    advance_time(coop, 3)
    assert count_awaited() == [0, 1]
    cast_ballots(coop, poll, cora="no")
    assert count_awaited() == [0, 0]


def test_early_ballot_is_refused_with_the_candidate_who_has_not_answered(coop: InMemoryCoop) -> None:
    election = {"kind": "elect", "office": "board", "candidates": [coop["cora"].member_id.hex()], "term_ms": DAY_MS}
    poll = propose(coop, effect=election, is_accepted=False, secret=False)
    cause = "the nomination of cora is unanswered"
    assert cause in coop.run_operation("bert", rpc(GetProposal), proposal=poll)["own_ballot"]["text"]
    with pytest.raises(NodeError, match=cause):
        cast_ballots(coop, poll, bert="cora")
    accept_nominations(coop, poll)
    advance_time(coop, 3)
    cast_ballots(coop, poll, bert="cora")
    assert coop.run_operation("bert", rpc(GetProposal), proposal=poll)["own_ballot"]["ballot"]


def open_election(coop: InMemoryCoop, **fields: Any) -> str:
    election = {"kind": "elect", "office": "board", "candidates": [coop["anna"].member_id.hex()], "term_ms": DAY_MS}
    return propose(coop, effect=election, **fields)


def get_own_ballot(coop: InMemoryCoop, name: str, poll: str) -> Any:
    return coop.run_operation(name, rpc(GetProposal), proposal=poll)["own_ballot"]


@pytest.mark.parametrize(("method", "choice"), [("approval", "{}"), ("ranked", "{} > anna"), ("score", "{}=5, anna=2")])
def test_early_ballot_outlasts_a_nomination(coop: InMemoryCoop, method: str, choice: str) -> None:
    # Nominees are listed in order of their IDs, so the second one takes the number of the first.
    second, first = sorted(("bert", "cora"), key=lambda name: coop[name].member_id)
    poll = open_election(coop, secret=False, method=method)
    coop.run_operation(first, rpc(NominateCandidate), proposal=poll, candidate=first)
    advance_time(coop, 3)
    cast_final_ballots(coop, poll, anna=choice.format(first))
    coop.run_operation(first, rpc(NominateCandidate), proposal=poll, candidate=second)
    advance_time(coop, 3)

    ballot = get_own_ballot(coop, "anna", poll)
    assert not ballot["is_final"]
    assert coop["bert"].context.database.read(lambda tx: tx.gossip_items.get_by_id(bytes.fromhex(ballot["ballot"])))
    assert ballot["choice"] == {"approval": [2], "ranked": [2, 0], "score": [2, 0, 5]}[method]


def test_voter_who_goes_away_is_warned_of_nominations_and_keeps_a_vote_by_proxy(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES, "dora")
    poll = open_election(net, secret=False, method="approval")
    cast_ballots(net, poll, bert="anna")
    assert "nomination if your node stays off: check back or give a proxy" in get_own_ballot(net, "bert", poll)["text"]
    net.run_operation("bert", rpc(GiveProxy), holder="anna", duration_ms=30 * DAY_MS)
    advance_time(net, 3)
    net.stop("bert")
    net.run_operation("cora", rpc(NominateCandidate), proposal=poll, candidate="cora")
    advance_time(net, 10)
    cast_ballots(net, poll, anna="anna", cora="cora", dora="anna")
    net.clock.tick(minutes=22 * 24 * 60)
    advance_time(net, 30)
    assert get_state(net, poll) == "enacted"
    assert get_poll(net, poll)["tally"]["voters"] == 4


def test_secret_ballot_that_a_nomination_voids_is_shown_as_void(net: InMemoryCoop) -> None:
    coop = net
    coop.create_coop(*NAMES, "dora", "emil")
    poll = open_election(coop, secret=True, method="approval")
    advance_time(coop, 5)
    cast_ballots(coop, poll, bert="anna")
    coop.run_operation("cora", rpc(NominateCandidate), proposal=poll, candidate="bert")
    advance_time(coop, 3)
    assert "ballot is void" in get_own_ballot(coop, "bert", poll)["text"]
