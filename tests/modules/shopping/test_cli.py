"""Tests for saving, matching and planning shopping lists with `coopnode shopping-list`."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.modules.shopping.planner.cp_sat import is_solver_available
from tests.support.cli_runner import NodeCli, wait_until
from tests.support.sample_coop import create_default_coop


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_lists_and_preferences_are_saved(member: NodeCli) -> None:
    file = member.write_file("2 kg flour\nsoap\n", "list.txt")
    assert "No saved lists" in member.invoke("shopping-list", "list").stdout
    assert member.invoke("shopping-list", "add", "Saturday", file).stdout == "'Saturday' has 2 items.\n"
    assert [saved_list["name"] for saved_list in member.run_json("shopping-list", "list")["lists"]] == ["Saturday"]
    assert member.run_json("shopping-list", "show", "Saturday")["lines"] == ["2 kg flour", "soap"]
    assert member.run_json("shopping-list", "set-preference", "2 kg Flour", "--only", "5")["key"] == "flour"
    for options in (["--only=abc"], ["--only=-1"], [f"--exclude={number}" for number in range(51)]):
        assert "Invalid request" in member.run_failing("shopping-list", "set-preference", "flour", *options)
    assert "Cleared the preference" in member.invoke("shopping-list", "set-preference", "flour").stdout
    assert member.invoke("shopping-list", "remove", "Saturday").exit_code == 0
    assert "List 'Saturday' does not exist" in member.run_failing("shopping-list", "remove", "Saturday")
    assert "list is empty" in member.run_failing("shopping-list", "add", "empty", member.write_file("\n", "empty.txt"))
    assert "No node is running" in member.run_failing("shopping-list", "match", file)


INVALID_PLAN_OPTIONS = (
    (("--from", "Atlantis"), "We could not find “Atlantis”"),
    (("--from", "91,8"), "We could not find “91,8”"),
    (("--departure", "tomorrow"), "Enter the date and time in this form: 2027-03-14T09:30."),
    (("--criterion", "kind"), "'kind' is not a criterion adopted by the members. Available: none"),
    (("--budget", "0"), "omit --budget"),
    (("--budget", "10 USD"), "not a price in EUR"),
)


@pytest.fixture
def miller(tmp_path: Path) -> NodeCli:
    """Return a member of a co-op with three shops."""
    create_default_coop(tmp_path).close()
    member = NodeCli(tmp_path)
    member.home = tmp_path / "shop0"
    return member


def test_matching_and_planning_exclude_own_products(miller: NodeCli) -> None:
    member = miller
    file = member.write_file("2 kg wheat flour\n6 cans peeled tomatoes\nprinter toner\n", "list.txt")
    with member.run_node(COOPNODE_PORT="0", COOPNODE_DISCOVERY="false"):
        wait_until(
            lambda: member.run_json("shopping-list", "match", file)["found"] == 2
        )  # Wait for indexing to finish.
        output = member.invoke("shopping-list", "match", file).stdout
        assert "2 of 3 items found." in output
        assert "3.40 EUR" in output, "expected the corner shop's price, not the mill's own 3.20"
        assert "Total: 8.74 EUR" in output
        assert "The Mill" not in output
        unclear = member.write_file("zorbled soap\n", "unclear.txt")
        for command in ("match", "plan"):
            assert "set-preference 'zorbled soap' --only" in member.invoke("shopping-list", command, unclear).stdout
        (missing,) = member.run_json("shopping-list", "plan", unclear)["plans"][0]["missing"]
        assert missing["reason"] == "needs_choice"
        member.run_json("shopping-list", "set-preference", "zorbled soap", "--only", missing["choices"][0]["number"])
        assert member.run_json("shopping-list", "match", unclear)["found"] == 1
        products = member.run_json("shopping-list", "match", file)["lines"][0]["products"]
        member.invoke("shopping-list", "set-preference", "wheat flour", "--only", products[0]["number"])
        member.invoke("shopping-list", "add", "saturday", file)
        trip = ("saturday", "--from", "47.06,8.30", "--departure", "2027-03-12T09:00")
        plan = member.invoke("shopping-list", "plan", *trip, "--solver-time", "20").stdout
        assert "4\u00a0× Flour, wheat, 500 g, 3.40 EUR" in plan
        assert "Missing: printer toner." in plan
        assert "fewest stops" in plan
        assert (
            "This is the best possible plan." if is_solver_available() else "cannot check whether one exists"
        ) in plan
        assert "best possible plan" not in member.invoke("shopping-list", "plan", *trip).stdout
        for args, message in INVALID_PLAN_OPTIONS:
            assert message in member.run_failing("shopping-list", "plan", file, *args)
        options = ("--from", "47.06, 8.30", "--departure", "2027-03-12 09:00")
        assert "09:14, 7.2 km" in member.invoke("shopping-list", "plan", file, *options).stdout
        assert "list is empty" in member.run_failing("shopping-list", "plan", member.write_file("Hello!\n", "talk.txt"))
        assert "is a directory" in member.run_failing("shopping-list", "plan", str(member.work_dir))
        assert "No file or saved list is named 'monday'" in member.run_failing("shopping-list", "match", "monday")
