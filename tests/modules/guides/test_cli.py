"""Tests for `coopnode guide` and `coopnode brand` without a running node."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.node.governance import offices
from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_only_editor_can_write_guides(member: NodeCli) -> None:
    assert "The co-op has no guides yet" in member.invoke("guide", "list").stdout
    assert "Only an editor" in member.run_failing("guide", "set", member.write_file("# Boxes\nTake two.", "boxes.md"))


@pytest.fixture
def all_offices(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give every member every office."""
    monkeypatch.setattr(
        offices,
        "get_terms",
        lambda _, coop, __: {member_id: [(0, 2**50)] for member_id in coop.state.members},
    )


def test_guide_is_written_from_a_file(member: NodeCli, all_offices: None) -> None:
    result = member.invoke("guide", "set", member.write_file("# Boxes\n\nTake two.", "our-boxes.md"), "--note", "first")
    assert "/guides/our-boxes" in result.stdout
    assert member.invoke("guide", "set", "-", "--title", "Our boxes", stdin="Take three.").exit_code == 0
    output = member.invoke("guide", "show", "our-boxes").stdout
    assert "# Our boxes\n\nTake three.\n" in output
    assert "first" in output
    assert "Take two." in member.invoke("guide", "show", "our-boxes", "--version", "1").stdout
    assert [guide["version"] for guide in member.run_json("guide", "list")["guides"]] == [2]
    assert "The guide needs a title" in member.run_failing("guide", "set", member.write_file("Take two."))
    (member.work_dir / "bad").write_bytes(b"\xff\xfe")
    assert "not valid UTF-8" in member.run_failing("guide", "set", str(member.work_dir / "bad"))
    assert member.invoke("guide", "remove", "our-boxes").exit_code == 0
    assert "This guide does not exist" in member.run_failing("guide", "show", "our-boxes")


def test_steward_grants_and_revokes_brand_license(member: NodeCli, all_offices: None) -> None:
    assert "The co-op has no brand" in member.invoke("brand", "list").stdout
    assert member.invoke("brand", "set", "Valley Bread", "--description", "Baked here").exit_code == 0
    terms = ("--category", "Food > Bread", "--until", "2999-12-31")
    assert member.invoke("brand", "grant", "Valley Bread", "Mill", *terms).exit_code == 0
    output = member.invoke("brand", "list").stdout
    assert "Mill" in output
    assert "Food > Bread, until 2999-12-31" in output
    assert member.invoke("brand", "revoke", "Valley Bread", "Mill").exit_code == 0
    assert member.run_json("brand", "list")["brands"][0]["licenses"] == []
    assert member.invoke("brand", "remove", "Valley Bread").exit_code == 0
    assert "This brand does not exist" in member.run_failing("brand", "grant", "Valley Bread", "Mill")


def test_only_steward_can_create_brand(member: NodeCli) -> None:
    assert "Only a steward" in member.run_failing("brand", "set", "Mine")
