"""A running shop with a sample catalog and a second member."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until


def profile_record(name: str, text: str, latitude: int) -> tuple[str, bytes, bytes]:
    fields = {"name": name, "text": text, "phone": "+41 41 000 00 00", "address": "Mill Lane 1"}
    place = {"lat_e7": latitude, "lon_e7": 83_000_000}
    return PROFILE, PROFILE_KEY, records.encode_record(PROFILE, PROFILE_KEY, {**fields, "place": place})


@pytest.fixture
def coop(tmp_path: Path) -> Any:
    """Two shops that sell the same lamp; one also sells other products."""
    local_coop = LocalCoop(tmp_path)
    anna, bert = local_coop.create("Anna's Lamps", "Bert's Household", coop="Northside")
    now = time.time_ns() // 1_000_000
    lamp = {"gtin": "4006381333931", "currency": "EUR", "category": ["Electrical", "Lamps"], "brand": "Lumora"}
    anna.publish_records(
        [
            listing_record("lamp", "LED lamp E27, 4 W", price_minor=578, text="Warm light.", **lamp),
            stock_record("lamp", updated_at_ms=now, quantity_milli=57_000),
            listing_record(
                "rye", "Rye flour", price_minor=310, currency="EUR", unit="KGM", pack_milli=2_500, tax_bp=700
            ),
            *(
                listing_record(f"cable{length_m}", f"Cable, {length_m} m", price_minor=length_m * 90, currency="EUR")
                for length_m in range(1, 25)
            ),
            profile_record("Anna's Lamps", "Light for every room.", 470_000_000),
        ]
    )
    bert.publish_records(
        [
            listing_record("4711", "Lumora LED lamp E27 4W", price_minor=499, **lamp),
            stock_record("4711", updated_at_ms=now, quantity_milli=0),
            profile_record("Bert's Household", "Everything for the house.", 470_300_000),
        ]
    )
    local_coop.sync()
    yield local_coop
    local_coop.close()


@pytest.fixture
async def shop(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as node:
        yield node


@pytest.fixture
async def peer_node(coop: LocalCoop, shop: RunningNode) -> AsyncIterator[RunningNode]:
    """The other shop's node, connected to the first. Consensus needs both."""
    async with running_node(coop.shops[1]) as other:
        await other.node.write(lambda tx: tx.peers.add_address(shop.url, shop.node.context.member_id, "invitation"))
        assert other.node._dialer is not None
        other.node._dialer.wake()
        await wait_until(lambda: shop.node.context.member_id in other.node.get_connections())
        yield other
