"""Tests for sponsor display, which requires a vote."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state import own_records
from coopnode.protocol.governance import parameters
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry
from tests.shop.treasury.treasury_coop import appoint_treasurer
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


MILL = {"kind": "contribution", "amount": "250", "name": "Mill Street", "url": "https://mill.example"}


@pytest.fixture
def net(tmp_path: Path) -> Iterator[InMemoryCoop]:
    network = InMemoryCoop(tmp_path)
    network.create_coop("anna", "bert")
    appoint_treasurer(network, "anna")
    yield network
    network.close()


def list_sponsors(net: InMemoryCoop) -> list[tuple[str, str]]:
    context = net["bert"].context
    return context.database.read(lambda tx: reports.list_sponsors(tx, context, CatalogReader(tx, context)))


def set_sponsor_policy(net: InMemoryCoop, value: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Set the sponsor policy without holding a vote."""
    monkeypatch.setattr(parameters, "get_choice_parameter", lambda *_: value)


def test_sponsor_is_shown_only_if_enabled_by_vote(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    net.run_operation("anna", rpc(RecordJournalEntry), **MILL, until="2999-12-31")
    assert list_sponsors(net) == []
    set_sponsor_policy(net, "yes", monkeypatch)
    assert list_sponsors(net) == [("Mill Street", "https://mill.example")]


REBATE = {"kind": "rebate", "amount": "1", "name": "x", "until": "2999-12-31"}


@pytest.mark.parametrize("fields", [MILL, {**MILL, "until": "2001-01-01"}, REBATE])
def test_anonymous_expired_and_rebate_entries_are_not_shown(
    net: InMemoryCoop, fields: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    set_sponsor_policy(net, "yes", monkeypatch)
    net.run_operation("anna", rpc(RecordJournalEntry), **fields)
    assert list_sponsors(net) == []


def test_non_http_link_is_dropped(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_sponsor_policy(net, "yes", monkeypatch)
    fields = {"kind": "contribution", "at_ms": 1, "amount_minor": 1, "currency": "EUR", "name": "x", "until_ms": 2**52}
    value = {**fields, "url": "javascript:alert(1)"}
    net.run_operation(
        "anna", lambda tx, context: own_records.publish_records(tx, context, [("journal", b"raw", value)])
    )
    assert list_sponsors(net) == [("x", "")]


def test_splitting_a_gift_buys_no_extra_recognition(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_sponsor_policy(net, "yes", monkeypatch)
    for part, name in enumerate(("Mill Street", "MILL STREET", "Bank", "Mill-Street.", "Mill Street")):
        net.clock.tick(1)
        gift = MILL | {"name": name, "description": f"Part {part}"}
        net.run_operation("anna", rpc(RecordJournalEntry), **gift, until="2999-12-31")
    assert [name for name, _ in list_sponsors(net)] == ["Bank", "Mill Street"]
