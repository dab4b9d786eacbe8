"""Tests for `coopnode vote`, from proposal to final count."""

from __future__ import annotations

import json

import pytest

from tests.support.members import InMemoryCoop
from tests.support.voting import advance_time
from tests.unit.cli.network_runner import NetworkCliRunner, create_cli_runners

NAMES = ("anna", "bert", "carl", "dora")


@pytest.fixture
def members(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> dict[str, NetworkCliRunner]:
    return dict(zip(NAMES, create_cli_runners(net, monkeypatch, *NAMES), strict=True))


def open_poll(net: InMemoryCoop, member: NetworkCliRunner, *args: str, closes: str = "5s") -> str:
    """Submit a proposal, wait for voting to open and return the poll ID prefix."""
    output = member.run_ok("vote", "propose", *args, "--closes", closes)
    advance_time(net, 1)
    return output.splitlines()[-1][:8]


def test_full_voting_cycle(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, carl, dora = members.values()
    poll = open_poll(net, anna, "Open on Mondays?", "--text", "One\nTwo", closes="10s")
    assert anna.run_ok("vote", "list").splitlines()[1].split()[:2] == ["*", poll]
    assert f"coopnode vote cast {poll}" in bert.invoke("vote", "remind").stdout
    bert.run_ok("vote", "cast", poll, "no", "--reason", "Tired")
    output = bert.run_ok("vote", "cast", poll, "yes", "--reason", "Rested")
    assert output.startswith("Your ballot on 'Open on Mondays?': yes.\nYour ballot is recorded. You can change it")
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
    assert f"Passed; in effect since block {block}." in details
    assert f"Final count in block {block}: 1 yes, 0 no, 1 abstained." in details
    assert f"Your ballot is included in the final count in entry {block} of the minutes." in details
    assert "Provisional" not in details
    assert "You did not vote." in dora.run_ok("vote", "show", poll)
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
    assert "has already started" in bert.run_failing("vote", "second", poll)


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
    for member in members.values():
        member.run_ok("vote", "cast", recall, "yes")
    advance_time(net)
    assert ids[1] not in {entry["member"] for entry in anna.run_json("coop", "tellers")["offices"]["board"]}
    assert "holds no office" in anna.run_failing("vote", "propose", "Again", "--recall", ids[1])


def test_recall_from_one_of_several_offices(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, *_ = members.values()
    bert_id = bert.run_json("status")["member"]

    def pass_proposal(choice: str, *args: str) -> None:
        poll = open_poll(net, anna, *args)
        for member in members.values():
            member.run_ok("vote", "cast", poll, choice)
        advance_time(net)

    for office in ("board", "chair"):
        pass_proposal("1", "Election", "--elect", office, "--candidate", bert_id, "--term", "1d")
    assert "holds 2 offices" in anna.run_failing("vote", "propose", "Enough", "--recall", bert_id)
    pass_proposal("yes", "Enough", "--recall", bert_id, "--office", "chair")
    offices = anna.run_json("coop", "tellers")["offices"]
    assert [entry["member"] for entry in offices["board"]] == [bert_id]
    assert not offices.get("chair")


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
        (("--spend", "much", "EUR", "--to", "Garage"), "Invalid amount"),
        (("--spend", "5", "Euros", "--to", "Garage"), "three-letter currency code"),
        (("--rule", "expulsion"), "--rule requires at least one of"),
        (("--admit", "Zorro"), "coop applications"),
        (("--closes", "soon"), "use 20s"),
        (("--option", "Tree", "--method", "star", "--seats", "2"), "seats"),
    ],
)
def test_incomplete_proposal_is_rejected(
    members: dict[str, NetworkCliRunner], args: tuple[str, ...], message: str
) -> None:
    args = tuple(members["bert"].run_json("status")["member"] if word == "bert" else word for word in args)
    assert message in members["anna"].run_failing("vote", "propose", "Something", *args)
    assert members["anna"].run_json("vote", "list")["proposals"] == []


def test_options_map_to_proposal_effects(members: dict[str, NetworkCliRunner]) -> None:
    anna = members["anna"]

    def describe_effect(*args: str) -> str:
        return str(anna.run_json("vote", "propose", "Something", *args)["effect"]["text"])

    assert describe_effect() == "adopts a resolution"
    assert describe_effect("--set", "motto=Buy local") == "sets 'motto' to Buy local"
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
