"""Tests for the invoice settings commands."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_invoice_settings_are_updated_incrementally(member: NodeCli) -> None:
    first = member.invoke("invoice", "settings", "set", "--address", "Mill 1", "--city", "Berlin", "--country", "de")
    assert "also set: name, postcode, tax number." in first.stderr
    member.invoke("invoice", "settings", "set", "--name", "Mill GmbH", "--postcode", "10115")
    second = member.invoke(
        "invoice", "settings", "set", "--vat-id", "DE136695976", "--payment-days", "0", "--automatic", "--prefix", "C-"
    )
    assert second.stderr == ""
    output = member.invoke("invoice", "settings", "show").stdout
    for expected in ("name", "Mill", "Berlin", "DE136695976", "due immediately", "automatically on shipment"):
        assert expected in output
    member.invoke("invoice", "settings", "set", "--prefix", "", "--manual")
    settings = member.run_json("invoice", "settings", "show")
    assert (settings["city"], settings["prefix"], settings["automatic"]) == ("Berlin", "", False)


def test_iban_with_wrong_check_digits_is_rejected(member: NodeCli) -> None:
    assert "the check digits do not match" in member.run_failing(
        "invoice", "settings", "set", "--iban", "DE89 3704 0044 0532 0130 01"
    )
