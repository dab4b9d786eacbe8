"""Meeting procedure from the command line, with the notices and pages that follow it."""

from __future__ import annotations

import re

import pytest

from coopnode.node.governance import offices
from coopnode.shop.notifications.scheduler import get_due_reminders
from tests.node.cli.meeting import Members, members, propose, wait
from tests.support.dashboard import get_tasks
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner
from tests.support.served_members import serve_member
from tests.support.voting import assert_quiescent, get_coop_state

__all__ = ["members"]


pytestmark = pytest.mark.batch


def list_ballots(member: NetworkCliRunner, poll: str) -> list[tuple[str, str, str | None]]:
    ballots = member.run_json("vote", "show", poll)["ballots"]
    return [(ballot["name"], ballot["choice"], ballot["proxy_holder"]) for ballot in ballots]


def list_notices(net: InMemoryCoop, name: str) -> str:
    context = net[name].context
    return "\n".join(notice.subject for notice in context.database.read(lambda tx: get_due_reminders(tx, context, "")))


async def test_list_of_votes_shows_withdrawn_proposal(net: InMemoryCoop, members: Members) -> None:
    anna, *_ = members
    anna.run_ok("vote", "withdraw", propose(anna, "Van", "--opens", "1m"))
    async with serve_member(net) as node:
        assert "Withdrawn" in parse_page(await node.get("/votes")).text


def test_majority_amends_against_the_proposer(net: InMemoryCoop, members: Members) -> None:
    anna, bert, carl, dora, emil = members
    poll = propose(anna, "Fee", "--text", "We need money.", "--set", "fee=1%", "--opens", "1m")
    assert "changes nothing" in bert.run_failing("vote", "amend", poll, "--value", "1%")
    assert "needs a title" in bert.run_failing("vote", "amend", poll, "--title", " ")
    assert "needs a title" in bert.run_failing("vote", "propose", " ")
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


def test_nomination_acceptance_and_resignation(net: InMemoryCoop, members: Members) -> None:
    anna, bert, carl, dora, emil = members
    options = ("--seats", "2", "--opens", "1m", "--no-secret")
    poll = propose(anna, "Board", "--elect", "board", "--candidate", "bert", *options)
    for nominee in ("carl", "dora"):
        emil.run_ok("vote", "nominate", poll, nominee)
    assert "You are nominated in “Board”" in list_notices(net, "carl")
    assert "“Board” has a new candidate" in list_notices(net, "anna")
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


def test_opponent_who_is_named_as_the_payee_can_end_the_vote(net: InMemoryCoop, members: Members) -> None:
    anna, bert, carl, *_ = members
    payment = propose(anna, "Van", "--spend", "5000", "EUR", "--to", "Anna", "--payee", "carl")
    wait(net, 1)
    anna.run_ok("vote", "cast", payment, "yes")
    assert "withdraw the proposal" in carl.run_failing("vote", "cast", payment, "no")
    assert "Only the proposer" in bert.run_failing("vote", "withdraw", payment)
    carl.run_ok("vote", "withdraw", payment)
    wait(net, 7)
    assert "Withdrawn by its proposer or payee" in bert.run_ok("vote", "show", payment)
    assert_quiescent(net)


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
