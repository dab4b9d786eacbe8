"""A decision that a later one replaced, or that ran out, is never shown as in force."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.governance.rpc_schemas import GetProposal
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, get_coop_state, open_poll

pytestmark = pytest.mark.batch

LONG_MS = 10**9


def decide(net: InMemoryCoop, choice: Any = "yes", *, seats: int = 0, **effect: Any) -> str:
    poll = open_poll(net, effect=effect, seats=seats, window_ms=2_000)
    cast_ballots(net, poll, anna=choice)
    if get_coop_state(net).polls[bytes.fromhex(poll)].question.min_yes > 1:
        cast_ballots(net, poll, carl=choice)
    advance_time(net, 3)
    return poll


def get_standing(net: InMemoryCoop, poll: str) -> tuple[str, list[str]]:
    view = net.run_operation("anna", rpc(GetProposal), proposal=poll)
    return view["state"], [later["id"] for later in view["superseded_by"]]


def test_parameters_and_rules(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    fee = decide(net, kind="set_parameter", name="fee_bp", value=100)
    rule = decide(net, kind="set_rule", decision="recall", rule={"quorum": [1, 10]})
    other = decide(net, kind="set_parameter", name="attesters", value=2)
    decide(net, "no", kind="set_parameter", name="fee_bp", value=50)
    assert get_standing(net, fee) == ("enacted", [])
    median = decide(net, 20, kind="set_by_median", name="fee_bp")
    later_rule = decide(net, kind="set_rule", decision="recall", rule={"quorum": [1, 5]})
    assert get_standing(net, fee) == ("superseded", [median])
    assert get_standing(net, rule) == ("superseded", [later_rule])
    assert [get_standing(net, poll) for poll in (other, median, later_rule)] == [("enacted", [])] * 3


def test_of_two_decisions_in_one_block_the_one_that_set_the_value_stands(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    polls = {
        fee_bp: open_poll(net, effect={"kind": "set_parameter", "name": "fee_bp", "value": fee_bp}, window_ms=9_000)
        for fee_bp in (100, 20)
    }
    for poll in polls.values():
        cast_ballots(net, poll, anna="yes")
    net.clock.tick(1)
    advance_time(net, 2)
    state = get_coop_state(net)
    assert len({outcome.slot for outcome in state.outcomes.values()}) == 1
    standing = polls.pop(int(state.policy["fee_bp"]))
    (replaced,) = polls.values()
    assert (get_standing(net, standing), get_standing(net, replaced)) == (("enacted", []), ("superseded", [standing]))


def test_offices(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "carl")
    anna, bert = (net[name].member_id.hex() for name in ("anna", "bert"))

    def elect(office: str, *members: str, term_ms: int = LONG_MS) -> str:
        effect = {"kind": "elect", "office": office, "candidates": list(members), "term_ms": term_ms}
        return decide(net, list(range(len(members))), seats=len(members), **effect)

    short_term = elect("chair", anna, term_ms=5_000)
    board = elect("board", anna, bert)
    recall = decide(net, kind="recall", office="board", member=bert)
    assert get_standing(net, board) == ("enacted", [recall]), "anna still holds her seat"
    comeback = elect("board", bert)
    assert get_standing(net, recall) == ("superseded", [comeback])
    reelection = elect("board", anna)
    assert get_standing(net, board) == ("superseded", [recall, reelection])
    assert get_standing(net, comeback) == ("enacted", []), "the winners of an election join the other holders"
    tellers = elect("tellers", anna)
    later_tellers = elect("tellers", bert)
    assert get_standing(net, tellers) == ("superseded", [later_tellers])
    assert get_standing(net, short_term) == ("expired", [])
    expulsion = decide(net, kind="expel", member=bert)
    assert [get_standing(net, poll) for poll in (comeback, later_tellers)] == [("superseded", [expulsion])] * 2


def test_membership(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "carl")
    bert = net["bert"].member_id.hex()
    suspension = decide(net, kind="suspend", member=bert, for_ms=LONG_MS)
    shorter = decide(net, kind="suspend", member=bert, for_ms=60_000)
    assert get_standing(net, suspension) == ("enacted", [])
    lifted = decide(net, kind="reinstate", member=bert)
    assert [get_standing(net, poll) for poll in (suspension, shorter)] == [("superseded", [lifted])] * 2
    brief = decide(net, kind="suspend", member=bert, for_ms=1_000)
    advance_time(net, 3)
    assert (get_standing(net, lifted), get_standing(net, brief)) == (("superseded", [brief]), ("expired", []))
    expulsion = decide(net, kind="expel", member=bert)
    readmission = decide(net, kind="reinstate", member=bert)
    assert get_standing(net, expulsion) == ("superseded", [readmission])
    assert get_standing(net, readmission) == ("enacted", [])
