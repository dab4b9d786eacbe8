"""Meeting procedure from the command line, on five nodes with the charter `fast`."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta

import pytest

from coopnode.node.governance import offices
from coopnode.shop.notifications.scheduler import get_due_reminders
from tests.support.dashboard import get_tasks
from tests.support.html_pages import parse_page
from tests.support.member_names import publish_names
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner, create_cli_runners
from tests.support.served_members import serve_member
from tests.support.voting import advance_time, assert_quiescent, get_coop_state

pytestmark = [pytest.mark.slow, pytest.mark.batch]

NAMES = ("anna", "bert", "carl", "dora", "emil")
Members = list[NetworkCliRunner]


@pytest.fixture
def members(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> Members:
    runners = list(create_cli_runners(net, monkeypatch, *NAMES))
    publish_names(net)
    return runners


def propose(member: NetworkCliRunner, *args: str) -> str:
    return str(member.run_json("vote", "propose", *args, "--closes", "5s")["id"][:8])


def wait(net: InMemoryCoop, seconds: int) -> None:
    net.clock.tick(seconds / 60)
    advance_time(net, 1)


def list_ballots(member: NetworkCliRunner, poll: str) -> list[tuple[str, str, str | None]]:
    ballots = member.run_json("vote", "show", poll)["ballots"]
    return [(ballot["name"], ballot["choice"], ballot["proxy_holder"]) for ballot in ballots]


def list_notices(net: InMemoryCoop, name: str) -> str:
    context = net[name].context
    return "\n".join(notice.subject for notice in context.database.read(lambda tx: get_due_reminders(tx, context, "")))


def test_proposer_withdraws_until_voting_opens(net: InMemoryCoop, members: Members) -> None:
    anna, bert, *_ = members
    poll = propose(anna, "Van", "--opens", "1m")
    running = propose(anna, "Mondays")
    assert "Only the proposer" in bert.run_failing("vote", "withdraw", poll)
    assert "only possible until voting opened" in anna.run_failing("vote", "withdraw", running)
    anna.run_ok("vote", "withdraw", poll)
    assert "Withdrawn by the proposer" in bert.run_ok("vote", "show", poll)
    assert "has been withdrawn" in bert.run_failing("vote", "cast", poll, "yes")
    assert "'Van' is withdrawn by anna." in bert.run_ok("minutes")


async def test_list_of_votes_shows_withdrawn_proposal(net: InMemoryCoop, members: Members) -> None:
    anna, *_ = members
    anna.run_ok("vote", "withdraw", propose(anna, "Van", "--opens", "1m"))
    async with serve_member(net) as node:
        assert "Withdrawn" in parse_page(await node.get("/votes")).text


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


def test_majority_amends_against_the_proposer(net: InMemoryCoop, members: Members) -> None:
    anna, bert, carl, dora, emil = members
    poll = propose(anna, "Fee", "--text", "We need money.", "--set", "fee=1%", "--opens", "1m")
    assert "changes nothing" in bert.run_failing("vote", "amend", poll, "--value", "1%")
    assert "out of range" in bert.run_failing("vote", "amend", poll, "--value", "9%")
    assert "no 'amount' to amend" in bert.run_failing("vote", "amend", poll, "--amount", "5")
    (pending,) = bert.run_json("vote", "amend", poll, "--value", "0.5%")["procedure"]["pending"]
    assert "proposer or 3 voters" in carl.run_ok("vote", "endorse", pending["id"])
    awaited = ["Amendments to “Fee”" in get_tasks(net[name].context) for name in ("anna", "bert", "carl", "dora")]
    assert awaited == [True, False, False, True]
    anna.run_ok("vote", "amend", poll, "--text", "We need a van.")
    assert "“Fee” has been amended" in list_notices(net, "emil")
    dora.run_ok("vote", "endorse", pending["id"])
    assert "can no longer be withdrawn" in anna.run_failing("vote", "withdraw", poll)
    anna.run_ok("vote", "amend", poll, "--value", "1%")
    assert "once 3 voters support it" in emil.run_ok("vote", "show", poll)
    wait(net, 60)
    assert "only possible until voting opened" in bert.run_failing("vote", "amend", poll, "--title", "Late")
    emil.run_ok("vote", "cast", poll, "yes")
    wait(net, 7)
    assert [entry["value"] for entry in emil.run_json("policy", "fee", "--history")["history"]] == [0, 50]
    assert emil.run_json("vote", "show", poll)["effect"]["text"].endswith("0.5 %")
    minutes = emil.run_ok("minutes")
    assert "moved by anna and adopted by the proposer" in minutes
    assert "> - We need money.\n    > + We need a van." in minutes
    assert "moved by bert and adopted by a majority of the voters" in minutes
    assert "> If passed, it sets the fee on members' sales to 0.5 %." in minutes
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


def test_nomination_acceptance_and_resignation(net: InMemoryCoop, members: Members) -> None:
    anna, bert, carl, dora, emil = members
    options = ("--seats", "2", "--opens", "1m", "--no-secret")
    poll = propose(anna, "Board", "--elect", "board", "--candidate", "bert", *options)
    for nominee in ("carl", "dora"):
        emil.run_ok("vote", "nominate", poll, nominee)
    assert "You are nominated in “Board”" in list_notices(net, "carl")
    assert "not a candidate" in emil.run_failing("vote", "accept", poll)
    dora.run_ok("vote", "decline", poll)
    assert "which is final" in dora.run_failing("vote", "accept", poll)
    wait(net, 60)
    assert "bert > dora > carl" in anna.run_ok("vote", "cast", poll, "bert > dora > carl")
    assert "carl, and against the others" in emil.run_ok("vote", "cast", poll, "bert > carl > no")
    assert "has not accepted" not in carl.run_ok("vote", "accept", poll)
    wait(net, 7)
    tally = bert.run_json("vote", "show", poll)["tally"]
    assert tally["chosen"] == ["carl"]
    assert "bert has not accepted the nomination" in tally["text"]
    assert "no elected office" in bert.run_failing("coop", "resign")
    carl.run_ok("coop", "resign")
    context = net["anna"].context
    terms = context.database.read(lambda tx: offices.get_terms(tx, context.require_coop(), "board"))
    assert [end_ms for _, end_ms in terms[net["carl"].member_id]] == [get_coop_state(net).time_ms]
    assert "carl resigns from office: board." in anna.run_ok("minutes")
    assert_quiescent(net)


def test_elected_teller_resigns(net: InMemoryCoop, members: Members) -> None:
    anna = members[0]
    anna.run_ok("vote", "cast", propose(anna, "Tellers", "--elect", "tellers", "--candidate", "anna"), "anna")
    wait(net, 7)
    assert get_coop_state(net).elected == (net["anna"].member_id,)
    assert "still helps to record decisions" in anna.run_ok("coop", "resign", "tellers")
    assert get_coop_state(net, "bert").elected == ()


def test_payee_and_subject_are_recused(net: InMemoryCoop, members: Members) -> None:
    anna, bert, carl, *_ = members
    payment = propose(anna, "Bonus", "--spend", "90000", "EUR", "--to", "Carl")
    assert "You are recused" in carl.run_failing("vote", "cast", payment, "yes")
    details = bert.run_ok("vote", "show", payment)
    assert "carl is recused and cannot vote because the money would go to them" in details
    assert "0 of 4 voted" in details
    assert "Treasury balance: 0.00 EUR" in details
    expulsion = propose(anna, "Out", "--expel", "carl")
    assert "because the proposal is about them" in carl.run_ok("vote", "show", expulsion)
    indirect = propose(anna, "Van", "--spend", "5", "EUR", "--to", "Carl's garage")
    assert "mentions carl, who is not named as the payee" in bert.run_ok("vote", "show", indirect)
    anna.run_ok("vote", "cast", payment, "yes")
    wait(net, 7)
    assert "1 yes, 0 no; two yes votes are needed" in bert.run_ok("vote", "show", payment)


def test_proxy_counts_unless_overridden_or_revoked(net: InMemoryCoop, members: Members) -> None:
    anna, bert, carl, dora, emil = members
    for giver in (bert, carl):
        assert "Your proxy for anna takes effect" in giver.run_ok("vote", "proxy", "give", "anna")
    assert "anna holds your proxy until" in bert.run_ok("vote", "proxy", "show")
    assert "as many proxies as the charter allows (2)" in dora.run_failing("vote", "proxy", "give", "anna")
    assert "has given a proxy" in dora.run_failing("vote", "proxy", "give", "bert")
    assert "cannot be passed on" in anna.run_failing("vote", "proxy", "give", "dora")
    assert "You hold the proxy of bert" in anna.run_ok("vote", "proxy", "show")
    dora.run_ok("vote", "proxy", "give", "emil")
    poll = propose(anna, "Mondays")
    carl.run_ok("vote", "cast", poll, "abstain")
    anna.run_ok("vote", "cast", poll, "yes")
    emil.run_ok("vote", "cast", poll, "no")
    assert "Your ballot also counts for dora" in emil.run_ok("vote", "show", poll)
    assert list_ballots(bert, poll) == [
        ("anna", "yes", None),
        ("bert", "yes", "anna"),
        ("carl", "abstain", None),
        ("dora", "no", "emil"),
        ("emil", "no", None),
    ]
    dora.run_ok("vote", "proxy", "revoke")
    wait(net, 7)
    details = bert.run_ok("vote", "show", poll)
    assert "2 yes, 1 no, 1 abstained. 4 of 5 voted" in details
    assert "anna voted for you by proxy: yes." in details
    assert re.search(r"bert +yes +\(by proxy, cast by anna\)", details)
    assert [choice for _, choice, _ in list_ballots(dora, poll)] == ["yes", "yes", "abstain", "no"]
    assert "Mondays: anna voted for you by proxy: yes." in list_notices(net, "bert")
    assert "Voted by proxy: bert (anna).\n    Did not vote: dora." in dora.run_ok("minutes")
    assert "1 count recomputed; no faults found" in dora.run_ok("minutes", "verify")
    bert.run_ok("key", "rotate")
    wait(net, 1)
    assert "has lapsed" in bert.run_ok("vote", "proxy", "show")
    assert_quiescent(net)


def test_tellers_are_elected_under_the_name_that_the_guide_uses(members: Members) -> None:
    candidates = [word for name in NAMES for word in ("--candidate", name)]
    proposal = members[0].run_json("vote", "propose", "Our tellers", "--elect", "teller", *candidates)
    assert "tellers" in proposal["effect"]["text"]
