"""`coopnode coop`, `policy` and `minutes`: who belongs to the co-op, what holds, and what was decided."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import pytest

from coopnode.charters import TEMPLATES
from coopnode.cli.coop import CHARTERS
from tests.node.cli.keyboards import Keyboard, seat
from tests.node.cli.typed import Member
from tests.node.deciding import decide, wait
from tests.node.scenes import Net

NAMES = ("anna", "bert", "carl")
YES = dict.fromkeys(NAMES, "yes")


@pytest.fixture
def members(net: Net, monkeypatch: pytest.MonkeyPatch) -> dict[str, Keyboard]:
    return dict(zip(NAMES, seat(net, monkeypatch, *NAMES), strict=True))


def applies(net: Net, name: str) -> None:
    """Let somebody apply who is not admitted at once."""
    net.set_up(name)
    net.join(name, net.invite("anna"))
    wait(net, 2)


def test_the_charters_are_described_as_they_are() -> None:
    assert {name: template.about for name, template in TEMPLATES.items()} == CHARTERS


@pytest.mark.parametrize("charter", CHARTERS)
def test_found_with_a_charter(tmp_path_factory: pytest.TempPathFactory, charter: str) -> None:
    member = Member(tmp_path_factory.mktemp(charter)).sets_up(coop=False)
    assert CHARTERS[charter] in member.types("coop", "found", "Valley", "--charter", charter).stdout
    seconders = next(one for one in member.gets("policy")["policy"] if one["name"] == "seconders")
    assert seconders["value"] == TEMPLATES[charter].policy.get("seconders", 0)


def test_an_unknown_charter(tmp_path_factory: pytest.TempPathFactory) -> None:
    member = Member(tmp_path_factory.mktemp("wrong")).sets_up(coop=False)
    assert member.types("coop", "found", "Valley", "--charter", "pirates").exit_code == 2


def test_admission_by_vote_with_vouching(net: Net, members: dict[str, Keyboard]) -> None:
    anna, bert, _ = members.values()
    assert anna.says("coop", "applications") == "0 applications.\n"
    assert "no criterion" in anna.fails("coop", "vouch", "bert", "local")
    for name, value in (("criterion_local", "Is it near?"), ("attesters", 1), ("admission", "vote")):
        decide(net, YES, effect={"what": "set", "name": name, "value": value})
    applies(net, "dora")
    shown = anna.says("coop", "applications")
    assert "dora" in shown
    assert "local" in shown
    assert "--admit" in shown
    assert "Nobody can vouch for itself" in anna.fails("coop", "vouch", anna.gets("status")["member"], "local")
    assert "there is local" in anna.fails("coop", "vouch", "dora", "fresh")
    said = bert.says("coop", "vouch", "dora", "local", "--why", "I know the place")
    assert said.startswith("You vouch for dora until ")
    assert said.endswith(": Is it near?\n")
    wait(net, 2)
    assert anna.gets("coop", "applications")["applications"][0]["unmet"] == []
    poll = anna.says("vote", "propose", "Admit Dora", "--admit", "dora", "--closes", "3s").splitlines()[-1]
    wait(net, 1)
    for member in members.values():
        member.says("vote", "cast", poll, "yes")
    wait(net)
    assert anna.says("coop", "applications") == "0 applications.\n"
    assert [one["criteria"] for one in anna.gets("coop", "roster")["members"]][-1] == ["local"]
    assert "do not vouch for" in bert.says("coop", "vouch", net["dora"].member_id.hex(), "local", "--until", "0")


def test_leaving(net: Net, members: dict[str, Keyboard]) -> None:
    anna, bert, _ = members.values()
    assert bert.types("coop", "leave", stdin="n\n").exit_code == 1
    wait(net, 2)
    assert "3 members" in anna.says("coop", "roster")
    assert "with the next page" in bert.says("coop", "leave", "--yes", "--why", "We close")
    wait(net, 2)
    assert anna.says("coop", "roster").endswith(
        "2 members, 2 with a vote.\n1 former member: `coopnode coop roster --all`.\n"
    )
    assert "left" in anna.says("coop", "roster", "--all")
    assert "Only a vote can take it in again" in bert.fails("vote", "propose", "Hello?")
    assert "Co-op: North, left" in bert.says("status")


def test_waking_and_reconvening(net: Net, members: dict[str, Keyboard]) -> None:
    anna, *_ = members.values()
    assert "not dormant" in anna.fails("coop", "wake")
    assert anna.types("coop", "reconvene", stdin="\n").exit_code == 1
    said = anna.says("coop", "reconvene", "--yes")
    assert said == (
        "1 member of 2 needed calls for it.\n"
        "When there are enough, the tellers have 5 seconds to come back; then the others go on.\n"
    )


def test_policy_with_its_history(net: Net, members: dict[str, Keyboard]) -> None:
    anna = members["anna"]
    decide(net, YES, effect={"what": "set", "name": "fee_bp", "value": 80})
    decide(net, YES, effect={"what": "set", "name": "fee_bp", "value": 150})
    shown = anna.says("policy")
    assert "fee_bp" in shown
    assert "quota_" not in shown
    assert "12 quotas stand as they come" in shown
    assert "quota_" in anna.says("policy", "--all")
    one = anna.says("policy", "fee", "--history")
    assert "It can be from 0 % to 20 %; one decision may set it from 0.5 % to 2.5 %." in one
    assert [line.split()[2:5] for line in one.splitlines()[-3:]] == [
        ["0", "0", "%"],
        ["4", "0.8", "%"],
        ["6", "1.5", "%"],
    ]
    assert "invitation, vote" in anna.says("policy", "admission")
    assert "coopnode policy" in anna.fails("policy", "weather")
    assert anna.types("policy", "--history").exit_code == 2


def test_minutes_to_read_and_to_print(net: Net, members: dict[str, Keyboard]) -> None:
    anna = members["anna"]
    decide(net, {"anna": "yes", "bert": "yes"}, title="<b>Open</b> on Mondays?")
    shown = anna.says("minutes")
    assert shown.startswith("Minutes of North\n\nCharter, 15 Jan 2027, 08:00 UTC\n  The co-op is founded by anna.\n")
    assert "  '<b>Open</b> on Mondays?': 2 yes, 0 no. 2 of 3 voted;" in shown
    assert "    Voted: anna, bert.\n    Did not vote: carl.\n" in shown
    assert anna.says("minutes", "--page", "4").count("\nPage ") == 1
    assert "There is no page 99" in anna.fails("minutes", "--page", "99")
    last = anna.types("minutes", "--limit", "1")
    assert last.stdout.count("UTC\n") == 1
    assert "4 earlier pages not shown" in last.stderr
    assert [page["page"] for page in anna.gets("minutes", "--since", "3")["pages"]] == [3, 4]
    assert anna.gets("minutes", "--since", "2027-01-16")["pages"] == []
    assert len(anna.gets("minutes", "--since", "2027-01-15")["pages"]) == 5
    assert "is not a day" in anna.fails("minutes", "--since", "2027-02-30")
    assert "write 20s" in anna.fails("minutes", "--since", "yesterday")
    path = anna.folder / "minutes.html"
    assert "5 pages" in anna.types("minutes", "--html", str(path)).stderr
    text = path.read_text("utf-8")
    assert "&lt;b&gt;Open&lt;/b&gt;" in text
    assert "<b>" not in text


@pytest.mark.on_file
def test_verify_says_what_it_checked_and_fails_for_a_fault(net: Net, members: dict[str, Keyboard]) -> None:
    anna = members["anna"]
    decide(net, YES)
    said = "4 pages and the signatures on them checked; 1 count made again; everything is right.\n"
    assert anna.says("minutes", "verify") == said
    assert anna.gets("minutes", "verify")["sound"] is True
    with closing(sqlite3.connect(net["anna"].core.folder.database)) as db, db:
        (data,) = db.execute("SELECT data FROM page WHERE slot = 3").fetchone()
        middle = len(data) // 2
        spoilt = data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1 :]
        db.execute("UPDATE page SET data = ? WHERE slot = 3", (spoilt,))
    wrong = anna.types("minutes", "verify")
    assert wrong.exit_code == 1
    assert "Page 3 is wrong: " in wrong.stdout
    assert anna.types("minutes", "verify", "--json").exit_code == 1
