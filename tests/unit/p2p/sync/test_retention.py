"""Tests for deciding whether a catalog is in sync."""

from __future__ import annotations

from coopnode.p2p.sync.retention import is_in_sync
from tests.support.members import InMemoryCoop


def test_republished_own_catalog_counts_as_in_sync(net: InMemoryCoop) -> None:
    """Otherwise the sync that recovered it after a restore would start again and end at the older head."""
    net.create_coop("anna", "bert")
    net.publish_listings("anna", {"bread": "Rye bread"})
    before = net["anna"].own_head
    assert before is not None
    net.clock.tick()
    net.publish_listings("anna", {"bread": "Better bread"})
    anna, bert = net["anna"].context, net["bert"].context
    assert anna.database.read(is_in_sync, anna.scope, before)
    assert not bert.database.read(is_in_sync, bert.scope, before), (
        "another member's catalog must match the requested head"
    )
