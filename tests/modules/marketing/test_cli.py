"""The commands for campaigns and advertisements."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.node.governance import offices
from tests.support.cli_runner import NodeCli
from tests.support.photos import make_image


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


@pytest.fixture
def options(tmp_path: Path) -> tuple[str, ...]:
    (tmp_path / "image.png").write_bytes(make_image())
    return "--image", str(tmp_path / "image.png"), "--until", "2099-01-01"


def test_campaign_is_started_joined_and_proposed(member: NodeCli, options: tuple[str, ...]) -> None:
    member.run_json("stock", "add", "flour", "Flour", "--price", "2.50")
    code = member.run_json("discount", "campaign", "add", "Harvest week", *options)["code"]
    assert (
        code in member.invoke("discount", "campaign", "join", code.lower(), "--percent", "10", "--sku", "flour").stdout
    )
    assert "10 %" in member.invoke("discount", "campaign", "show", "harvest week").stdout
    assert "vote cast" in member.invoke("discount", "campaign", "propose", code).stdout
    member.run_json("discount", "campaign", "leave", code)
    assert "No campaigns yet" in member.invoke("discount", "campaign", "list").stdout


def test_advertisement_is_proposed(member: NodeCli, options: tuple[str, ...], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        offices, "get_terms", lambda _tx, coop, _office: {key: [(0, 2**50)] for key in coop.state.members}
    )
    member.run_json("treasury", "record", "contribution", "500", "--name", "Bank")
    (contribution,) = member.run_json("treasury", "advertisement", "list")["contributions"]
    arguments = contribution["id"], "Loans", "--url", "https://bank.example", *options
    assert "vote cast" in member.invoke("treasury", "advertisement", "add", *arguments).stdout
    assert "unapproved" in member.invoke("treasury", "advertisement", "list").stdout
