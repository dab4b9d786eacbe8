"""Tests for the request-for-quotation commands."""

from __future__ import annotations

from pathlib import Path

from tests.support.cli_runner import NodeCli


def test_request_is_posted_updated_and_withdrawn(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert member.invoke("rfq", "add", "200 kg rye", "--description", "organic").stdout == "Posted request: rye\n"
    assert member.invoke("rfq", "add", "1 plough", "--days", "1").exit_code == 0
    assert member.invoke("rfq", "add", "300 kg Rye").exit_code == 0, (
        "a request for the same product replaces the earlier one"
    )
    requests = member.run_json("rfq", "list")["rfqs"]
    assert [(request["title"], request["amount"]) for request in requests] == [
        ("Rye", "300\u00a0kg"),
        ("plough", "1 piece"),
    ]
    assert "2 requests." in member.invoke("rfq", "list").stdout
    assert member.invoke("rfq", "remove", "rye").exit_code == 0
    assert "You have no request for 'rye'" in member.run_failing("rfq", "remove", "rye")
    assert member.invoke("rfq", "remove", requests[1]["key"]).exit_code == 0
    assert "0 requests." in member.invoke("rfq", "list").stdout
    assert "such as: 200 kg rye" in member.run_failing("rfq", "add", "...")


def test_requests_have_a_purpose_and_help_is_listed_separately(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    options = ("--purpose", "Halve the bill", "--budget", "12000 EUR", "--location", "Basel")
    assert member.invoke("rfq", "add", "less energy", *options).exit_code == 0
    assert member.invoke("rfq", "add", "connecting tills", "--kind", "offer").exit_code == 0
    (energy,) = [request for request in member.run_json("rfq", "list")["rfqs"] if not request["kind"]]
    assert (energy["purpose"], energy["budget"]["text"], energy["location"]) == (
        "Halve the bill",
        "12000.00 EUR",
        "Basel",
    )
    output = member.invoke("rfq", "list").stdout
    assert "Basel" in output.partition("Help offered:")[0]
    assert "connecting tills" in output.partition("Help offered:")[2]
    assert "is not a number" in member.run_failing("rfq", "add", "rye", "--budget", "much")
    assert "too many decimals: EUR allows 2" in member.run_failing("rfq", "add", "rye", "--budget", "1.234567 EUR")


def test_responses_are_listed_and_unknown_members_rejected(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert "0 responses to your requests." in member.invoke("rfq", "responses").stdout
    assert member.run_json("rfq", "responses") == {"received": [], "sent": []}
    assert "No member is named 'bakery'" in member.run_failing("rfq", "respond", "bakery", "rye", "--text", "Here")
    assert "No member is named 'solar'" in member.run_failing("rfq", "accept", "solar")
    assert "No member is named 'solar'" in member.run_failing("rfq", "send", "Energy", "solar", "--item", "1 roof")
    assert "0 requests received." in member.invoke("rfq", "quotes").stdout
    assert "does not exist" in member.run_failing("rfq", "quote", "7c1f9a02", "--line", "1", "19%", "1", "50")
    assert "does not exist" in member.run_failing("rfq", "close", "7c1f9a02")


def test_request_is_withdrawn_by_the_line_that_posted_it(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert member.invoke("rfq", "add", "200 kg rye").exit_code == 0
    assert member.invoke("rfq", "remove", "200 kg rye").exit_code == 0
    assert member.run_json("rfq", "list")["rfqs"] == []
