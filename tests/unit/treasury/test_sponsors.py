"""Tests for sponsor display, which requires a vote and follows an unbiased rotation."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.catalog.queries import CatalogReader
from coopnode.core import own_records
from coopnode.protocol.governance import blocks as governance_blocks
from coopnode.protocol.governance import parameters
from coopnode.protocol.treasury import journal
from coopnode.storage import Transaction
from coopnode.treasury import sponsors
from coopnode.treasury.reports import PostedEntry
from coopnode.treasury.rpc_schemas import RecordJournalEntry
from coopnode.treasury.sponsors import FeaturedSponsor
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.unit.treasury.test_reports import appoint_treasurer

MILL = {"kind": "contribution", "amount": "250", "name": "Mill Street", "url": "https://mill.example"}


@pytest.fixture
def net(tmp_path: Path) -> InMemoryCoop:
    network = InMemoryCoop(tmp_path)
    network.create_coop("anna", "bert")
    appoint_treasurer(network, "anna")
    return network


def get_todays_sponsor(net: InMemoryCoop) -> FeaturedSponsor | None:
    context = net["bert"].context
    return context.database.read(lambda tx: sponsors.get_current_sponsor(tx, context, CatalogReader(tx, context)))


def set_sponsor_policy(net: InMemoryCoop, value: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Set the sponsor policy without holding a vote."""
    monkeypatch.setattr(parameters, "get_choice_parameter", lambda *_: value)


def test_sponsor_is_shown_only_if_enabled_by_vote(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    net.run_operation("anna", rpc(RecordJournalEntry), **MILL, until="2999-12-31")
    assert get_todays_sponsor(net) is None
    set_sponsor_policy(net, "yes", monkeypatch)
    assert get_todays_sponsor(net) == FeaturedSponsor("Mill Street", "https://mill.example")


REBATE = {"kind": "rebate", "amount": "1", "name": "x", "until": "2999-12-31"}


@pytest.mark.parametrize("fields", [MILL, {**MILL, "until": "2001-01-01"}, REBATE])
def test_anonymous_expired_and_rebate_entries_are_not_shown(
    net: InMemoryCoop, fields: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    set_sponsor_policy(net, "yes", monkeypatch)
    net.run_operation("anna", rpc(RecordJournalEntry), **fields)
    assert get_todays_sponsor(net) is None


def test_non_http_link_is_dropped(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_sponsor_policy(net, "yes", monkeypatch)
    fields = {"kind": "contribution", "at_ms": 1, "amount_minor": 1, "currency": "EUR", "name": "x", "until_ms": 2**52}
    value = {**fields, "url": "javascript:alert(1)"}
    net.run_operation(
        "anna", lambda tx, context: (None, own_records.publish_records(tx, context, [("journal", b"raw", value)]))
    )
    assert get_todays_sponsor(net) == FeaturedSponsor("x", "")


def test_rotation_is_fair_and_independent_of_entry_order() -> None:
    entry = journal.parse_journal_entry({"kind": "contribution", "at_ms": 1, "amount_minor": 1, "currency": "EUR"})
    entries = [PostedEntry(entry, b"a" * 20, bytes([key])) for key in range(5)]
    picks = [sponsors.select_sponsor(entries, b"p" * 32, day) for day in range(60)]
    assert all(picks.count(candidate) == 12 for candidate in entries)
    assert picks == [sponsors.select_sponsor(entries[::-1], b"p" * 32, day) for day in range(60)]
    assert picks != [sponsors.select_sponsor(entries, b"q" * 32, day) for day in range(60)], (
        "the block ID seeds the rotation"
    )


def test_rotation_is_seeded_by_the_last_block_before_the_round(tmp_path: Path) -> None:
    net = InMemoryCoop(tmp_path)
    net.create_coop("anna")
    for number in range(4):
        net.clock.tick(8 * 60)
        net.create_member(f"new{number}")
        net.join(f"new{number}", net.create_invitation("anna"))
        net.sync_blocks()
    context = net["anna"].context
    membership = context.require_membership()

    def check_seeds(tx: Transaction) -> set[bytes]:
        blocks = [
            block for data in tx.blocks.list_after(0, 99) for block in governance_blocks.decode_certificate(data).blocks
        ]
        seeds = set()
        for at_ms in sorted({0, *(block.time_ms + offset for block in blocks for offset in (0, 1))}):
            before = [membership.genesis.coop_id, *(block.block_id for block in blocks if block.time_ms < at_ms)]
            assert sponsors.find_block_before(tx, membership, at_ms) == before[-1]
            seeds.add(before[-1])
        return seeds

    assert len(context.database.read(check_seeds)) > 3
