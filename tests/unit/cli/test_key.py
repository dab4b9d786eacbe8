"""Tests for `coopnode key show` and key recovery."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.cli.runner import NodeCli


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


def test_invalid_key_claim_and_election_options_are_rejected(member: NodeCli) -> None:
    assert "Copy the whole line" in member.run_failing("vote", "propose", "New key", "--rekey", "coopnode-key:abc")
    assert "Options cannot be used in an election" in member.run_failing(
        "vote", "propose", "Board", "--elect", "board", "--candidate", "Mill", "--option", "Mill"
    )
