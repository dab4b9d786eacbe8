"""Tests for `coopnode coop`, `policy` and `minutes`."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing

import pytest

from coopnode.node.cli.commands.coop import CHARTERS
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.protocol.governance.parameters import get_criteria
from tests.support.cli_runner import NodeCli
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner, create_cli_runners, open_cli_runners
from tests.support.voting import advance_time, get_coop_state, open_poll, run_poll

NAMES = ("anna", "bert", "carl")
YES = dict.fromkeys(NAMES, "yes")


@pytest.fixture
def members(net: InMemoryCoop) -> Iterator[dict[str, NetworkCliRunner]]:
    with open_cli_runners(net, *NAMES) as runners:
        yield dict(zip(NAMES, runners, strict=True))


def test_charter_help_matches_templates() -> None:
    assert {name: template.description for name, template in CHARTER_PRESETS.items()} == CHARTERS


@pytest.mark.parametrize("charter", CHARTERS)
def test_create_coop_with_charter(tmp_path_factory: pytest.TempPathFactory, charter: str) -> None:
    member = NodeCli(tmp_path_factory.mktemp(charter)).init_node(coop=False)
    assert CHARTERS[charter] in member.invoke("coop", "create", "Valley", "--charter", charter).stdout
    seconders = next(parameter for parameter in member.run_json("policy")["policy"] if parameter["name"] == "seconders")
    assert seconders["value"] == CHARTER_PRESETS[charter].policy.get("seconders", 0)


@pytest.mark.parametrize("charter", ["worker", "retail", "food"])
def test_founder_alone_can_admit_the_second_member(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, charter: str
) -> None:
    preset = CHARTER_PRESETS[charter]
    monkeypatch.setitem(CHARTER_PRESETS, "fast", preset)
    [anna] = create_cli_runners(net, monkeypatch, "anna")
    net.create_member("bert")
    net.join("bert", net.create_invitation("anna"))
    for criterion in get_criteria(preset.policy):
        anna.run_ok("coop", "attest", net["bert"].member_id.hex(), criterion)
    advance_time(net, 5)
    assert "2 members" in anna.run_ok("coop", "roster")


def test_unknown_charter_is_rejected(tmp_path_factory: pytest.TempPathFactory) -> None:
    member = NodeCli(tmp_path_factory.mktemp("wrong")).init_node(coop=False)
    assert member.invoke("coop", "create", "Valley", "--charter", "pirates").exit_code == 2


def test_member_leaves_coop(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, bert, _ = members.values()
    assert bert.invoke("coop", "leave", stdin="n\n").exit_code == 1
    advance_time(net, 2)
    assert "3 members" in anna.run_ok("coop", "roster")
    assert "when the notice period ends" in bert.run_ok("coop", "leave", "--yes", "--reason", "We close")
    advance_time(net, 2)
    advance_time(net, 2)
    assert anna.run_ok("coop", "roster").endswith(
        "2 members, 2 eligible to vote.\n1 former member: `coopnode coop roster --all`.\n"
    )
    assert "left" in anna.run_ok("coop", "roster", "--all")
    assert "Readmission requires a vote" in bert.run_failing("vote", "propose", "Hello?")
    assert "Co-op: North, left" in bert.run_ok("status")


@pytest.mark.on_file
def test_rewind_asks_first_and_keeps_no_file_if_refused(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.node.runtime.recovery.diagnosis.get_chain_time_ms", lambda _: 2**45)
    assert "Nothing was changed" in members["anna"].invoke("recover").stdout
    assert "clock" in members["anna"].run_failing("recover", "--yes")
    assert list(net.get_data_dir("anna").backups.iterdir()) == []


def test_reactivate_and_continue(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna, *_ = members.values()
    assert "not dormant" in anna.run_failing("coop", "reactivate")
    assert anna.invoke("coop", "continue", stdin="\n").exit_code == 1
    assert "Either join" in anna.run_failing("coop", "continue", "coopnode:x", "--successor")
    assert "being recorded again" in anna.run_ok("coop", "continue", "--yes")
    net.offline = {"carl"}
    result = anna.run_json("coop", "continue", "--yes")
    assert (result["step"], [caller["member_name"] for caller in result["reconvene"]["callers"]]) == ("call", ["anna"])


def test_policy_shows_values_and_history(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna = members["anna"]
    run_poll(net, YES, effect={"kind": "set_parameter", "name": "fee_bp", "value": 80})
    run_poll(net, YES, effect={"kind": "set_parameter", "name": "fee_bp", "value": 150})
    output = anna.run_ok("policy")
    assert re.search(r"fee_bp +1.5 % +fee on members' sales\n", output)
    assert "quota_" not in output
    assert "12 quotas with default values are hidden" in output
    assert "quota_" in anna.run_ok("policy", "--all")
    history = anna.run_ok("policy", "fee", "--history")
    assert history.startswith("fee: 1.5 %\nMeaning: fee on members' sales.\n")
    assert "Voting rule for changing it: " in history
    assert "Allowed range: 0 % to 20 %. A single decision can set it from 0.5 % to 2.5 %." in history
    assert [line.split()[2:5] for line in history.splitlines()[-3:]] == [
        ["0", "0", "%"],
        ["6", "0.8", "%"],
        ["8", "1.5", "%"],
    ]
    assert "invitation, vote" in anna.run_ok("policy", "admission")
    assert "coopnode policy" in anna.run_failing("policy", "weather")
    assert anna.invoke("policy", "--history").exit_code == 2


def test_minutes_as_text_json_and_html(net: InMemoryCoop, members: dict[str, NetworkCliRunner]) -> None:
    anna = members["anna"]
    run_poll(net, {"anna": "yes", "bert": "yes"}, title="<b>Open</b> on Mondays?")
    output = anna.run_ok("minutes")
    assert output.startswith(
        "Minutes of North\nComplete up to entry 6, the latest that this node has.\n\n"
        "Charter, 15 Jan 2027, 08:00 UTC\n  The co-op is founded by anna.\n"
    )
    assert "  '<b>Open</b> on Mondays?': 2 yes, 0 no. 2 of 3 voted;" in output
    assert "    Voted: anna, bert.\n    Did not vote: carl.\n" in output
    assert anna.run_ok("minutes", "--block", "6").count("\nEntry ") == 1
    assert "teller" not in output
    assert "The tellers are now " in anna.run_ok("minutes", "--details")
    assert "The minutes have no entry 99" in anna.run_failing("minutes", "--block", "99")
    last = anna.invoke("minutes", "--limit", "1")
    assert last.stdout.count("UTC\n") == 1
    assert "Excerpt: 1 of 7 entries." in last.stdout
    assert [block["block"] for block in anna.run_json("minutes", "--since", "5")["blocks"]] == [5, 6]
    assert anna.run_json("minutes", "--since", "2027-01-16")["blocks"] == []
    assert len(anna.run_json("minutes", "--since", "2027-01-15")["blocks"]) == 7
    assert "is not a valid date" in anna.run_failing("minutes", "--since", "2027-02-30")
    assert "use 20s" in anna.run_failing("minutes", "--since", "yesterday")
    path = anna.work_dir / "minutes.html"
    assert "Wrote the minutes" in anna.invoke("minutes", "--html", str(path)).stderr
    text = path.read_text("utf-8")
    assert "&lt;b&gt;Open&lt;/b&gt;" in text
    assert "<b>" not in text


def test_exported_minutes_are_complete_or_say_that_they_are_not(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna = members["anna"]
    path = members["anna"].work_dir / "minutes.html"
    monkeypatch.setattr("coopnode.node.governance.minutes.MAX_LISTED_VOTERS", 2)
    run_poll(net, {"anna": [1]}, text="We <i>move</i>.\n\nBlock 99", options=["North", "South"])
    while get_coop_state(net).slot <= 20:
        open_poll(net, window_ms=1_000)
        advance_time(net, 3)
    last_block = get_coop_state(net).slot
    view = anna.run_json("minutes")
    assert (view["is_complete"], view["blocks"][0]["block"], view["blocks"][-1]["block"]) == (True, 0, last_block)
    assert view["total"] == len(view["blocks"]) > 20
    assert view["blocks"][6]["entries"][0]["wording"]["text"] == "We <i>move</i>.\n\nBlock 99"
    quoted = "    > We <i>move</i>.\n    >\n    > Block 99\n    > Options: North, South.\n    Voted: anna.\n"
    assert quoted in anna.run_ok("minutes")
    anna.run_ok("minutes", "--html", str(path))
    assert path.read_text("utf-8").count("<h2 ") == view["total"]
    assert "<blockquote>We &lt;i&gt;move&lt;/i&gt;.<br><br>Block 99<br>" in path.read_text("utf-8")
    for selection in (("--limit", "1"), ("--since", str(last_block)), ("--block", "4")):
        anna.run_ok("minutes", *selection, "--html", str(path))
        for text in (anna.run_ok("minutes", *selection), path.read_text("utf-8")):
            assert f"Excerpt: 1 of {view['total']} entries." in text
        assert anna.run_json("minutes", *selection)["is_complete"] is False


@pytest.mark.on_file
def test_minutes_verify_reports_checks_and_detects_corruption(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner]
) -> None:
    anna = members["anna"]
    run_poll(net, YES)
    expected = "6 entries verified, including signatures; 1 count recomputed; no faults found.\n"
    assert anna.run_ok("minutes", "verify") == expected
    assert anna.run_json("minutes", "verify")["is_valid"] is True
    with closing(sqlite3.connect(net["anna"].context.data_dir.database)) as db, db:
        (data,) = db.execute("SELECT data FROM blocks WHERE slot = 3").fetchone()
        middle = len(data) // 2
        corrupted = data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1 :]
        db.execute("UPDATE blocks SET data = ? WHERE slot = 3", (corrupted,))
    result = anna.invoke("minutes", "verify")
    assert result.exit_code == 1
    assert "Entry 3 is invalid: " in result.stdout
    assert anna.invoke("minutes", "verify", "--json").exit_code == 1
