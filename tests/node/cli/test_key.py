"""Tests for `coopnode key show` and key recovery."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_valid_key_needs_no_recovery(member: NodeCli) -> None:
    status = member.run_json("key", "show")
    assert (status["state"], status["claim"]) == ("valid", None)
    assert "The key is valid" in member.invoke("key", "show").stdout


def test_recovery_rejects_existing_member_and_bad_invitation(member: NodeCli, tmp_path: Path) -> None:
    invitation = member.run_json("coop", "invite", COOPNODE_PORT="9")["invitation"]  # Nothing listens on this port.
    recover = ("recover", "--member", "Mill", "--lost-sheet", "--from")
    assert "only its sheet is lost. Keep it running" in member.run_failing(*recover, invitation)
    with_sheet = ("recover", "--member", "Mill", "--from", invitation)
    assert "already belongs to the co-op 'Valley'" in member.run_failing(*with_sheet, stdin="AAAA\n")
    fresh = NodeCli(tmp_path / "fresh").init_node(coop=False)
    assert "invalid or incomplete" in fresh.run_failing(*recover, invitation[:-9])
    assert "Could not reach any member's node" in fresh.run_failing(*recover, invitation)
    assert fresh.run_json("key", "show")["state"] == "valid"


def test_member_asks_for_a_new_sheet_in_place(member: NodeCli, tmp_path: Path) -> None:
    before = member.run_json("key", "show")
    file = tmp_path / "new.html"
    sheet = member.run_json("recover", "--lost-sheet", "--sheet", str(file))
    assert sheet["recovery_key"] in file.read_text()
    assert (sheet["member"], member.run_json("key", "show")["key"]) == (before["member"], before["key"])
    assert "Your new recovery sheet" in sheet["notice"]
    assert "Your new recovery sheet" in member.invoke("status").stdout


def test_status_gives_deadlines_in_the_shops_time_zone(member: NodeCli) -> None:
    member.run_json("config", "set", "time_zone", "America/Phoenix")
    member.run_json("recover", "--lost-sheet")
    status = member.invoke("status").stdout
    assert " MST" in status
    assert " UTC" not in status


def test_shop_without_a_coop_gets_its_new_sheet_at_once(tmp_path: Path) -> None:
    shop = NodeCli(tmp_path).init_node(coop=False)
    shop.run_json("stock", "add", "1", "Rye bread", "--price", "3.50")
    lost, new = (shop.run_json("recover", "--lost-sheet") for _ in range(2))
    check = ("key", "recovery-sheet", str(tmp_path / "sheet.html"))
    assert "not the member's current recovery key" in shop.run_failing(*check, stdin=lost["recovery_key"])
    assert shop.run_json("coop", "create", "Valley")["member"] == new["member"]
    assert [listing["sku"] for listing in shop.run_json("stock", "list")["listings"]] == ["1"]
    assert shop.run_json("key", "show")["sheet_notice"] is None
    assert shop.invoke("key", "rotate", "--recovery", stdin=new["recovery_key"]).exit_code == 0


def test_invalid_key_claim_and_election_options_are_rejected(member: NodeCli) -> None:
    assert "Copy the whole line" in member.run_failing("vote", "propose", "New key", "--rekey", "coopnode-key:abc")
    assert "Options cannot be used in an election" in member.run_failing(
        "vote", "propose", "Board", "--elect", "board", "--candidate", "Mill", "--option", "Mill"
    )
