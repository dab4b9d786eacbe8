"""Meeting procedure from the command line, on five nodes with the charter `fast`."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta

import pytest

from tests.node.cli.meeting import NAMES, Members, members, propose, wait
from tests.support.members import InMemoryCoop
from tests.support.voting import assert_quiescent, get_coop_state

__all__ = ["members"]


pytestmark = pytest.mark.batch


def test_proposer_withdraws_until_voting_opens(net: InMemoryCoop, members: Members) -> None:
    anna, bert, *_ = members
    poll = propose(anna, "Van", "--opens", "1m")
    running = propose(anna, "Mondays")
    assert "Only the proposer" in bert.run_failing("vote", "withdraw", poll)
    assert "only possible until voting opened" in anna.run_failing("vote", "withdraw", running)
    anna.run_ok("vote", "withdraw", poll)
    assert "Withdrawn by its proposer" in bert.run_ok("vote", "show", poll)
    assert "has been withdrawn" in bert.run_failing("vote", "cast", poll, "yes")
    assert "'Van' is withdrawn by anna." in bert.run_ok("minutes")


def test_proposal_withdrawn_before_it_is_seconded_never_opens(net: InMemoryCoop, members: Members) -> None:
    anna, bert, *_ = members
    anna.run_ok("vote", "cast", propose(anna, "Seconders", "--set", "seconders=1"), "yes")
    wait(net, 7)
    poll = propose(anna, "Van")
    anna.run_ok("vote", "withdraw", poll)
    assert "has been withdrawn" in bert.run_failing("vote", "second", poll)
    anna.run_ok("key", "rotate")
    wait(net, 1)
    assert "0 proposals" in bert.run_ok("vote", "list")
    assert_quiescent(net)


def test_vote_runs_between_dates(net: InMemoryCoop, members: Members) -> None:
    anna, bert, *_ = members
    today = datetime.fromtimestamp(net["anna"].context.env.now_ms() / 1_000, UTC).date()
    opens, closes, past, distant = (f"{today + timedelta(days)} 18:00" for days in (2, 3, -1, 200))
    command = ("vote", "propose", "Mondays", "--zone", "Asia/Tokyo")
    assert "Voting cannot open on" in anna.run_failing(*command, "--opens", past)
    assert "Voting cannot open on" in anna.run_failing(*command, "--opens", distant)
    assert "requires at least 1 second to vote" in anna.run_failing(*command, "--opens", closes, "--closes", opens)
    poll = anna.run_json("vote", "propose", "Mondays", "--opens", opens, "--closes", f"{closes} Asia/Tokyo")
    assert "1 day to vote" in poll["rule"]["text"]
    assert (
        bert.run_json("vote", "show", poll["id"])["opens_ms"]
        == datetime.fromisoformat(f"{opens}+09:00").timestamp() * 1_000
    )
    details = bert.run_ok("vote", "show", poll["id"])
    assert details.count("18:00 JST (Asia/Tokyo)") == 2
    assert "1 day to vote" in details
    assert bert.run_json("vote", "cast", poll["id"], "yes")["state"] == "notice"


def test_requested_dates_are_shown_until_the_poll_is_scheduled(net: InMemoryCoop, members: Members) -> None:
    anna, *_ = members
    net.offline.update(NAMES[1:])
    today = datetime.fromtimestamp(net["anna"].context.env.now_ms() / 1_000, UTC).date()
    opens = f"{today + timedelta(2)} 18:00"
    closes = f"{today + timedelta(3)} 19:30"
    text = anna.run_ok("vote", "propose", "Mondays", "--opens", opens, "--closes", closes, "--zone", "Asia/Tokyo")
    assert re.search(r"Requested start of voting: .*18:00 JST .*\nRequested end of voting: .*19:30 JST", text)


def test_candidate_with_one_for_and_four_against_is_not_elected(net: InMemoryCoop, members: Members) -> None:
    anna, *others = members
    election = ("Treasurer", "--elect", "treasurer", "--candidate", "anna", "--method")
    ballots = {"ranked": "anna", "approval": "anna", "score": "anna=5", "star": "anna=5"}
    polls = {propose(anna, *election, method): ballot for method, ballot in ballots.items()}
    for poll, ballot in polls.items():
        anna.run_ok("vote", "cast", poll, ballot)
        for member in others:
            member.run_ok("vote", "cast", poll, "no")
    wait(net, 7)
    for poll in polls:
        result = anna.run_json("vote", "show", poll)
        assert result["state"] == "rejected"
        assert "anna lacks support: 1 for, 4 against" in result["tally"]["text"]
        assert "anna 0" not in result["tally"]["text"]
    assert get_coop_state(net).offices == {}


def test_elected_teller_resigns(net: InMemoryCoop, members: Members) -> None:
    anna = members[0]
    anna.run_ok("vote", "cast", propose(anna, "Tellers", "--elect", "tellers", "--candidate", "anna"), "anna")
    wait(net, 7)
    assert get_coop_state(net).elected == (net["anna"].member_id,)
    assert "still helps to record decisions" in anna.run_ok("coop", "resign", "tellers")
    assert get_coop_state(net, "bert").elected == ()


def test_tellers_are_elected_under_the_name_that_the_guide_uses(members: Members) -> None:
    candidates = [word for name in NAMES for word in ("--candidate", name)]
    proposal = members[0].run_json("vote", "propose", "Our tellers", "--elect", "teller", *candidates)
    assert "tellers" in proposal["effect"]["text"]
