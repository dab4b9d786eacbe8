"""A market with a product and a seller to moderate."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.state import own_records
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.moderation.rpc_schemas import ProposeHold
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import WINDOW_MS, advance_time

LISTING_MARKER = "qqbanned"
MEMBER_MARKER = "zzbarred"
GTIN = "4006381333931"
IMAGE_URL = "https://bert.example/knife.jpg"
PRICE = {"price_minor": 900, "currency": "EUR"}
KNIFE = PRICE | {
    "title": f"Knife {LISTING_MARKER}",
    "text": LISTING_MARKER,
    "brand": LISTING_MARKER,
    "category": [LISTING_MARKER],
    "attributes": {"edge": LISTING_MARKER},
    "gtin": GTIN,
    "image_urls": [IMAGE_URL],
}


def publish(net: InMemoryCoop, name: str, *rows: tuple[str, bytes, dict[str, Any] | None]) -> None:
    net.run_operation(name, lambda tx, context: own_records.publish_records(tx, context, rows))


@pytest.fixture
@set_up_once
def market(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop("anna", "bert", "carl")
    for name in net.members:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    publish(net, "bert", ("listing", b"K-1", KNIFE), ("listing", b"F-1", PRICE | {"title": f"Fork {MEMBER_MARKER}"}))
    return net


def place_hold(net: InMemoryCoop, sku: str, by: str = "carl") -> str:
    proposal = net.run_operation(
        by, rpc(ProposeHold), member="bert", sku=sku, reason="Recalled", for_ms=90 * DAY_MS, window_ms=WINDOW_MS
    )
    advance_time(net, 1)
    return str(proposal["id"])
