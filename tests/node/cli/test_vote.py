"""Tests for `coopnode vote`, from proposal to final count."""

from __future__ import annotations

import html
import json
import shlex

import pytest

from coopnode.node.cli.commands import vote
from tests.node.cli.voters import NAMES, members, open_poll
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner
from tests.support.voting import advance_time

__all__ = ["members"]


pytestmark = pytest.mark.batch


def test_full_voting_cycle(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, carl, dora = members.values()
    poll = open_poll(net, anna, "Open on Mondays?", "--text", "One\nTwo", closes="10s")
    assert anna.run_ok("vote", "list").splitlines()[1].split()[:2] == ["*", poll]
    assert f"coopnode vote cast {poll}" in bert.invoke("vote", "remind").stdout
    bert.run_ok("vote", "cast", poll, "no", "--reason", "Tired")
    output = bert.run_ok("vote", "cast", poll, "yes", "--reason", "Rested")
    assert output.startswith("Your ballot on 'Open on Mondays?': yes.\nAll members can see it, including non-voting")
    assert "\nYour ballot has not reached " in output
    carl.run_ok("vote", "cast", poll, "abstain")
    dora.run_ok("vote", "comment", poll, "Who has the key?")
    details = dora.run_ok("vote", "show", poll)
    assert "One\nTwo" in details
    assert "Provisional count by this node: 1 yes, 0 no, 1 abstained. 2 of 4 voted;" in details
    assert "Final count" not in details
    assert "You have not voted yet." in details
    assert "Rested" in details
    assert "Tired" not in details
    assert "dora, " in details
    assert "Who has the key?" in details
    advance_time(net, 15)
    details = bert.run_ok("vote", "show", poll)
    block = anna.run_json("vote", "show", poll)["block"]
    assert f"Passed; in effect since minutes entry {block}." in details
    assert f"Final count in minutes entry {block}: 1 yes, 0 no, 1 abstained." in details
    assert f"Your ballot is included in the final count in entry {block} of the minutes." in details
    assert "Provisional" not in details
    assert "The final count includes no ballot from you." in dora.run_ok("vote", "show", poll)
    anna.run_ok("vote", "conclude", poll, "From May on.")
    assert "From May on." in dora.run_ok("vote", "show", poll)
    assert "Only the proposer" in bert.run_failing("vote", "conclude", poll, "Never.")
    assert anna.run_ok("vote", "list") == "0 proposals. 1 more is finished: `coopnode vote list --all`.\n"
    assert "in effect" in anna.run_ok("vote", "list", "--all")


def test_proposal_waits_for_seconds(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    poll = open_poll(net, anna, "Second first", "--set", "seconders=1")
    for member in members.values():
        member.run_ok("vote", "cast", poll, "yes")
    advance_time(net)
    output = anna.run_ok("vote", "propose", "Open on Mondays?", "--closes", "5s")
    poll = output.splitlines()[-1][:8]
    assert f"when 1 more member seconds it: coopnode vote second {poll}" in output
    assert "Voting has not started yet" in anna.run_failing("vote", "cast", poll, "yes")
    assert "cannot second your own proposal" in anna.run_failing("vote", "second", poll)
    assert "You have seconded 'Open on Mondays?'." in bert.run_ok("vote", "second", poll)
    advance_time(net, 1)
    assert anna.run_json("vote", "show", poll)["state"] == "open"
    assert "needs no further second" in bert.run_failing("vote", "second", poll)


def test_fee_is_set_by_median(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, carl, _ = members.values()
    poll = open_poll(net, anna, "Our fee", "--median", "fee")
    assert "is ambiguous" in bert.run_failing("vote", "cast", poll, "1")
    assert "2 % is out of range: this poll allows 0 % to 1 %" in bert.run_failing("vote", "cast", poll, "2%")
    for member, fee in ((anna, "0.5%"), (bert, "0,8 %"), (carl, "100bp")):
        member.run_ok("vote", "cast", poll, fee)
    advance_time(net)
    assert "median 0.8 %: 1 ballot below, 1 equal, 1 above" in anna.run_ok("vote", "show", poll)
    assert "fee: 0.8 %" in carl.run_ok("policy", "fee")
    later = open_poll(net, anna, "Lower fee", "--set", "fee=0.2%")
    anna.run_ok("vote", "cast", later, "yes")
    advance_time(net)
    block = anna.run_json("vote", "show", later)["block"]
    details = bert.run_ok("vote", "show", poll)
    assert f"Superseded by:\n  'Lower fee' (minutes entry {block}): coopnode vote show {later}\n" in details
    assert "in effect" not in details
    assert f"superseded by {later}" in bert.run_ok("vote", "list", "--all")
    note = f"Superseded by 'Lower fee' in entry {block}."
    assert f"  Took effect: 'Our fee'.\n    {note}\n" in bert.run_ok("minutes")
    path = bert.work_dir / "minutes.html"
    bert.run_ok("minutes", "--html", str(path))
    assert f'<a href="#block-{block}">{html.escape(note)}</a>' in path.read_text("utf-8")


def test_election_and_recall(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    ids = [member.run_json("status")["member"] for member in members.values()]
    candidates = [word for entry in ids[:3] for word in ("--candidate", entry[:12])]
    poll = open_poll(net, anna, "Board", "--elect", "board", *candidates, "--seats", "2", "--term", "30s")
    options = anna.run_json("vote", "show", poll)["options"]
    assert "is not one of the options" in bert.run_failing("vote", "cast", poll, "Zorro")
    bert.run_ok("vote", "cast", poll, "2", ">", "1")
    anna.run_ok("vote", "cast", poll, f"{options[1]} > {options[2]}")
    advance_time(net)
    holders = anna.run_json("coop", "tellers")["offices"]["board"]
    assert {entry["member"] for entry in holders} == {ids[1], ids[0]} or {entry["member"] for entry in holders} == {
        ids[1],
        ids[2],
    }
    assert "board" in anna.run_ok("coop", "tellers")
    recall = open_poll(net, anna, "Enough", "--recall", ids[1])
    for member in (anna, members["carl"]):
        member.run_ok("vote", "cast", recall, "yes")
    advance_time(net)
    assert ids[1] not in {entry["member"] for entry in anna.run_json("coop", "tellers")["offices"]["board"]}
    assert "holds no office" in anna.run_failing("vote", "propose", "Again", "--recall", ids[1])


def test_recall_from_one_of_several_offices(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    bert_id = bert.run_json("status")["member"]

    def pass_proposal(choice: str, *args: str) -> None:
        poll = open_poll(net, anna, *args)
        for member in (anna, members["carl"]):
            member.run_ok("vote", "cast", poll, choice)
        advance_time(net)

    for office in ("board", "chair"):
        pass_proposal("1", "Election", "--elect", office, "--candidate", bert_id, "--term", "1d")
    assert "holds 2 offices" in anna.run_failing("vote", "propose", "Enough", "--recall", bert_id)
    pass_proposal("yes", "Enough", "--recall", bert_id, "--office", "chair")
    offices = anna.run_json("coop", "tellers")["offices"]
    assert [entry["member"] for entry in offices["board"]] == [bert_id]
    assert not offices.get("chair")

    # This election adds a holder, so voters are told who stays.
    carl_id = net["carl"].member_id.hex()
    for office, candidates, is_warned in (
        ("board", [carl_id], True),
        ("board", [bert_id, carl_id], True),
        ("board", [bert_id], False),
        ("chair", [carl_id], False),
    ):
        options = [word for candidate in candidates for word in ("--candidate", candidate)]
        output = anna.run_ok("vote", "propose", "Successor", "--elect", office, "--no-replace", *options)
        assert ("bert keeps this office until" in output) == is_warned


@pytest.mark.all_parts
def test_one_election_replaces_the_treasurer(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, carl, _dora = members.values()

    def elect(name: str, *options: str) -> str:
        poll = open_poll(
            net, anna, "Successor", "--elect", "treasurer", "--candidate", net[name].member_id.hex(), *options
        )
        text = anna.run_ok("vote", "show", poll)
        for member in (anna, carl):
            member.run_ok("vote", "cast", poll, "1")
        advance_time(net)
        return text

    def list_treasurers() -> set[str]:
        holders = {entry["member"] for entry in anna.run_json("coop", "tellers")["offices"]["treasurer"]}
        return {name for name in NAMES if net[name].member_id.hex() in holders}

    elect("bert")
    bert.run_ok("treasury", "record", "contribution", "5")
    assert "bert leaves this office" in elect("carl")
    assert list_treasurers() == {"carl"}
    assert "Only the treasurer" in bert.run_failing("treasury", "record", "contribution", "6")
    carl.run_ok("treasury", "record", "contribution", "7")
    assert anna.run_json("treasury", "show")["currencies"][0]["balance"]["minor"] == 1200
    assert "superseded" in str(anna.run_json("vote", "list", "--all"))

    elect("dora", "--no-replace")
    assert "carl keeps this office" in elect("anna"), "one seat for two holders is a by-election"
    assert list_treasurers() == {"anna", "carl", "dora"}
    elect("carl", "--replace")
    assert list_treasurers() == {"carl"}
    carl.run_ok("treasury", "record", "contribution", "8")


def test_two_of_three_votes_pass_a_suspension(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, carl, dora = members.values()
    poll = open_poll(net, anna, "Suspend", "--suspend", dora.run_json("status")["member"], "--for", "1d")
    assert "at least 2/3 of the yes and no votes" in bert.run_ok("vote", "show", poll)
    assert bert.run_json("vote", "show", poll)["rule"]["threshold"] == [2, 3]
    for member, choice in ((anna, "yes"), (bert, "yes"), (carl, "no")):
        member.run_ok("vote", "cast", poll, choice)
    advance_time(net)
    assert anna.run_json("vote", "show", poll)["state"] == "enacted"


def test_hidden_results_are_shown_after_closing(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    poll = open_poll(net, anna, "Logo", "--option", "Tree", "--option", "Bridge", "--hidden")
    bert.run_ok("vote", "cast", poll, "Tree")
    details = anna.run_ok("vote", "show", poll)
    assert "anyone can count them in their own database" in details
    assert "1 of 4 voted" in details
    assert "approvals" not in details
    advance_time(net)
    assert "approvals: Tree 1, Bridge 0; selected: Tree" in anna.run_ok("vote", "show", poll)


def test_ties_are_explained_in_every_output(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    options = ("--option", "Tree", "--option", "Bridge", "--method")
    cases = [
        ((), "yes", "no", "1 yes, 1 no; a tie, which is not a majority"),
        (("--median", "fee"), "0.2%", "0.4%", "a tie between the two middle values, decided for the lower one"),
        ((*options, "approval"), "Tree", "Bridge", "a tie (Tree, Bridge), decided by lot"),
        ((*options, "score"), "Tree=3 Bridge=5", "Tree=3 Bridge=1", "decided by the number of top scores"),
        ((*options, "star"), "Bridge=5", "Tree=1", "a tie in the runoff (Tree, Bridge), decided by total points"),
        ((*options, "ranked"), "Tree", "Bridge", "a tie for last place (Tree, Bridge), decided against "),
    ]
    polls = {}
    for index, (args, first, second, expected) in enumerate(cases):
        poll = open_poll(net, members[NAMES[index % 4]], "Logo", *args, closes="10s")
        anna.run_ok("vote", "cast", poll, first)
        bert.run_ok("vote", "cast", poll, second)
        assert expected in anna.run_ok("vote", "show", poll), "provisional"
        polls[poll] = expected
    advance_time(net, 12)
    tallies = {entry["id"][:8]: entry["tally"] for entry in bert.run_json("vote", "list")["proposals"]}
    minutes = bert.run_ok("minutes")
    for poll, expected in polls.items():
        assert expected in bert.run_ok("vote", "show", poll).partition("Final count")[2]
        assert expected in tallies[poll]["text"]
        assert expected in minutes
    rules = [tie["rule"] for poll in polls for tie in tallies[poll]["ties"]]
    assert rules == ["no_majority", "lower_value", "lot", "top_scores", "total_score", "lot"]


def test_expulsion_and_appeal(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, carl, dora = members.values()
    others = (anna, bert, carl)
    accused = dora.run_json("status")["member"]
    poll = open_poll(net, anna, "Time to appeal", "--rule", "expulsion", "--timelock", "1m")
    for member in others:
        member.run_ok("vote", "cast", poll, "yes")
    advance_time(net)
    assert "nothing to appeal" in dora.run_failing("vote", "propose", "Why?", "--appeal")
    expulsion = open_poll(net, anna, "Expel", "--expel", accused)
    for member in others:
        member.run_ok("vote", "cast", expulsion, "yes")
    advance_time(net)
    assert "--appeal" in dora.run_ok("vote", "show", expulsion)
    assert "--appeal" not in anna.run_ok("vote", "show", expulsion)
    assert "suspended until" in dora.run_failing("vote", "propose", "Open on Mondays?")
    appeal = open_poll(net, dora, "Let me stay", "--appeal")
    for member in others:
        member.run_ok("vote", "cast", appeal, "yes")
    advance_time(net)
    assert "did not take effect" in anna.run_ok("vote", "show", expulsion)
    assert "Overturned by:\n  'Let me stay'" in anna.run_ok("vote", "show", expulsion)
    assert "4 members, 4 eligible to vote." in anna.run_ok("coop", "roster")


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (("--expel", "bert", "--set", "fee=1%"), "only one effect"),
        (("--to", "Garage"), "--to requires --spend"),
        (("--candidate", "bert"), "--candidate requires --elect"),
        (("--elect", "board"), "add --candidate"),
        (("--suspend", "bert"), "such as --for"),
        (("--set", "fee"), "NAME=VALUE"),
        (
            ("--set", "fee=5%"),
            "5 % is out of range: one decision can set the fee on members' sales to between 0 % and 1 %",
        ),
        (("--set", "fee=much"), "is not a percentage"),
        (("--median", "admission"), "is not a numeric parameter"),
        (("--spend", "500", "EUR"), "such as --to"),
        (("--spend", "much", "EUR", "--to", "Garage"), "'much' is not a price"),
        (("--spend", "5", "Euros", "--to", "Garage"), "three-letter currency code"),
        (("--rule", "expulsion"), "--rule requires at least one of"),
        (("--admit", "Zorro"), "coop applications"),
        (("--closes", "soon"), "use 20s"),
        (("--seats", "2"), "without options or candidates"),
        (("--option", "Tree", "--method", "star", "--seats", "2"), "seats"),
    ],
)
def test_incomplete_proposal_is_rejected(
    members: dict[str, NetworkCliRunner], args: tuple[str, ...], message: str
) -> None:
    args = tuple(members["bert"].run_json("status")["member"] if word == "bert" else word for word in args)
    assert message in members["anna"].run_failing("vote", "propose", "Something", *args)
    assert members["anna"].run_json("vote", "list")["proposals"] == []


REJECTED_INPUT = {
    "--set secondrs=2": "did you mean seconders?",
    "--median fees": "did you mean fee?",
    "--set xyz=1": "start the name with custom_",
    "--set criterion_=Near?": "Unknown policy parameter",
    "--set criterion_locl=": "no criterion 'locl' to remove",
    "--set teller_seats=5": "one of: 4, 7, 10, 13",
    "--set fee=1% --set seconders=2": "--set can be given only once",
    "--option 'Old tree' --option ' old  TREE'": "is listed twice",
    "--option Café --option Cafe\u0301\u200b": "is listed twice",
    "--option Tree --option Abstain": "could not type the option 'Abstain'",
    "--option Tree --option \u200b": "could not type the option",
    "--option 'Yes, later' --option No": "could not type the option 'Yes, later'",
    "--option '9:30 am' --option Noon --method score": "could not type the option '9:30 am'",
    "--closes 0": "Voting period: 0 seconds is out of range. The minimum is 1 second and the maximum is 90 days.",
    "--closes 91d": "Voting period: 91 days is out of range",
    "--closes 7d --review 1d": "review would be due before voting closes",
    "--rule recall --notice 91d": "Discussion period: 91 days is out of range",
    "--rule recall --window 0": "Voting period: 0 seconds is out of range",
    "--rule recall --timelock 2y": "Delay before taking effect: 730 days is out of range",
    "--rule recall --threshold 1/3": "must be a fraction from 1/2 to 1",
    "--suspend {bert} --for 181d": "Duration: 181 days is out of range",
    "--elect board --candidate {bert} --term 0": "Term: 0 seconds is out of range",
    "--elect Tresurer --candidate {bert}": "did you mean treasurer?",
}


def test_input_that_would_be_changed_or_ignored_is_rejected(
    members: dict[str, NetworkCliRunner], net: InMemoryCoop
) -> None:
    anna = members["anna"]
    for line, message in REJECTED_INPUT.items():
        args = shlex.split(line.format(bert=net["bert"].member_id.hex()))
        assert message in anna.run_failing("vote", "propose", "Something", *args), line
    assert anna.run_json("vote", "list")["proposals"] == []


def test_conflicting_proposals_are_flagged_until_one_ends(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner]
) -> None:
    anna, bert, *_ = members.values()
    first = open_poll(net, anna, "High", "--set", "fee=1%")
    assert "Warning" not in bert.run_ok("vote", "propose", "Unrelated", "--set", "seconders=1", "--closes", "5m")
    output = bert.run_ok("vote", "propose", "Low", "--set", "fee=0.2%", "--closes", "5m")
    assert f"conflicts with the proposal 'High' ({first}), which sets the fee on members' sales to 1 %." in output
    assert "conflicts with the proposal 'Low'" in anna.run_ok("vote", "cast", first, "yes")
    advance_time(net)
    for poll in (first, output.splitlines()[-1]):
        assert anna.run_json("vote", "show", poll)["warnings"] == []
    assert "has no automatic effect" in anna.run_ok("vote", "propose", "Motto", "--set", "custom_motto=Buy local")
    anna.run_ok("vote", "propose", "Suspend", "--suspend", net["dora"].member_id.hex(), "--for", "1d", "--closes", "5m")
    assert "proposal 'Suspend'" in bert.run_ok("vote", "propose", "Expel", "--expel", net["dora"].member_id.hex())


def test_voting_period_is_honored_or_refused(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    output = anna.run_ok("vote", "propose", "Open on Mondays?", "--closes", "5m")
    assert "; 5 minutes to vote; quorum of 1 ballot;" in output
    advance_time(net, 1)
    poll = bert.run_json("vote", "show", output.splitlines()[-1])
    assert poll["closes_ms"] - poll["opens_ms"] == poll["rule"]["window_ms"] == 300_000
    assert "quorum of 1 reached" in bert.run_ok("vote", "cast", poll["id"], "yes")

    # The charter changes while a proposal waits for a seconder.
    rule = open_poll(net, anna, "Slower", "--rule", "ordinary", "--window", "1h", "--quorum", "2/3", closes="9s")
    seconders = open_poll(net, anna, "Second first", "--set", "seconders=1", closes="2s")
    for poll_id in (seconders, rule):
        anna.run_ok("vote", "cast", poll_id, "yes")
    advance_time(net, 5)
    waiting = open_poll(net, anna, "Open on Sundays?", closes="5m")
    advance_time(net)
    details = bert.run_ok("vote", "show", waiting)
    assert "does not allow the requested voting period (5 minutes). The voting period is 1 hour." in details
    assert "; 1 hour to vote; quorum of 3 ballots;" in details
    assert "The minimum is 1 hour" in anna.run_failing("vote", "propose", "Quick", "--closes", "5m")


def test_options_map_to_proposal_effects(members: dict[str, NetworkCliRunner]) -> None:
    anna = members["anna"]

    def describe_effect(*args: str) -> str:
        return str(anna.run_json("vote", "propose", "Something", *args)["effect"]["text"])

    assert describe_effect() == "adopts a resolution"
    assert describe_effect("--set", "custom_motto=Buy local") == "sets 'custom_motto' to Buy local"
    assert describe_effect("--set", "criterion_local=Is it near?") == "requires members to be 'local': Is it near?"
    assert describe_effect("--spend", "500,00", "eur", "--to", "Garage") == "spends 500.00 EUR on Garage"
    assert describe_effect("--rule", "recall", "--quorum", "1/3") == (
        "changes the rule for 'recall' decisions: no discussion period; at least 1 second to vote; 1/3 quorum; "
        "more than half of the yes and no votes; takes effect immediately"
    )


def test_reminder_is_silent_without_pending_polls(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    quiet = anna.invoke("vote", "remind")
    assert (quiet.exit_code, quiet.output) == (0, "")
    poll = open_poll(net, anna, "Open on Mondays?")
    waiting = anna.invoke("vote", "remind", "--json")
    assert waiting.exit_code == 1
    assert [entry["id"][:8] for entry in json.loads(waiting.stdout)["awaiting_ballot"]] == [poll]
    anna.run_ok("vote", "cast", poll, "yes")
    assert anna.invoke("vote", "remind").exit_code == 0
    assert "Awaiting your ballot: 1 vote" in bert.run_ok("status")
    assert "Last chance to vote" in bert.run_ok("vote", "remind", "--ics", "-")
    path = anna.work_dir / "votes.ics"
    assert "1 vote" in anna.invoke("vote", "remind", "--ics", str(path)).stderr
    assert b"SUMMARY:Voting closes: Open on Mondays?\r\n" in path.read_bytes()


def test_unknown_proposal_and_invalid_title_are_reported(members: dict[str, NetworkCliRunner]) -> None:
    anna = members["anna"]
    assert "vote list" in anna.run_failing("vote", "show", "ffff")
    assert "vote list" in anna.run_failing("vote", "cast", "", "yes")
    assert anna.run_ok("vote", "show") == "0 proposals.\n"
    assert "title" in anna.run_failing("vote", "propose", " ")
    assert "Invalid proposal" in anna.run_failing("vote", "propose", "x" * 501)


def test_cast_asks_first_if_a_vote_about_a_person_is_not_secret(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, *_ = members.values()
    expulsion = open_poll(net, anna, "Out", "--expel", net["dora"].member_id.hex(), closes="60s")
    ordinary = open_poll(net, anna, "Open on Mondays?", closes="60s")
    monkeypatch.setattr(vote, "is_interactive", lambda: True)
    assert "This vote is not secret" in bert.invoke("vote", "cast", expulsion, "yes", stdin="n\n").stderr
    assert bert.run_json("vote", "show", expulsion)["ballots"] == []
    assert bert.invoke("vote", "cast", expulsion, "yes", stdin="y\n").exit_code == 0
    bert.run_ok("vote", "cast", ordinary, "yes")
