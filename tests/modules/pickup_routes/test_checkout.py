"""Consolidated delivery at the checkout."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from coopnode.modules.pickup_routes.rpc_schemas import SetPickupRoute
from coopnode.shop.cart import checkout_service
from coopnode.shop.orders import buyer_automation
from coopnode.shop.shipping.rpc_schemas import SetDeliveryDays, SetShippingMethod
from tests.shop.cart.guest_shop import MILL, shop
from tests.support.guest_browser import GuestBrowser, member_ids
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import running_node

__all__ = ["shop"]


CORNER = "Corner Shop"


async def test_consolidated_delivery_is_offered_when_cheaper(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
    coop = create_default_coop(tmp_path)
    mill, _, corner = coop.shops
    for seller in (mill, corner):
        seller.run_operation(rpc(SetShippingMethod), name="Parcel", fee_minor=690, currency="EUR")
    mill.run_operation(
        rpc(SetPickupRoute),
        name="bike",
        fee_minor=200,
        per_stop_minor=50,
        currency="EUR",
    )
    mill.run_operation(rpc(SetDeliveryDays), method="bike", weekdays=[2, 5])
    mill.run_operation(rpc(SetDeliveryDays), method="pick-up", weekdays=[4])
    coop.sync()
    async with running_node(mill) as shop:
        guest = GuestBrowser(shop)
        members = await member_ids(shop)
        await guest.add_to_cart((members[MILL], "w1", 1), (members[CORNER], "tin", 1))
        rows = [(f"{members[MILL]}:1:w1", "1"), (f"{members[CORNER]}:1:tin", "1")]
        fields = [
            ("near", "47.01, 8.3"),
            *(pair for row in rows for pair in zip(("item", "quantity"), row, strict=True)),
        ]
        assert "€16.39" in (await guest.page("/cart")).text
        await guest.post("/cart/update", fields)
        text = (await guest.page("/cart")).text
        assert "Get everything in one delivery from The Mill for €3.00" in text
        assert "Save €10.80" in text
        await guest.post("/cart/update", [*fields, ("consolidate", "1")])
        text = (await guest.page("/cart")).text
        assert "€5.59" in text
        assert re.search(r"Combined delivery\s*€3.00", text)
        assert "Delivered by The Mill." in text
        assert "Picked up and delivered by The Mill." in text
        assert "shipping_street" in [
            field.get("id") for tag, field in (await guest.page("/cart/checkout")).tags if tag == "textarea"
        ]
        response = await guest.check_out()
        assert "Choose a day" in response.text
        monkeypatch.setattr(buyer_automation, "advance_buyer_order", lambda *_: None)  # as if a price had risen
        response = await guest.check_out(
            delivery_date_route=re.findall(r'<option value="(20[0-9-]+)"', response.text)[1]
        )
        page = await guest.page(response.headers["Location"])
        text = page.text
        assert ["checked" in field for _, field in page.tags if field.get("name") == "shipping_method"] == [True]
        assert "Combined delivery: The Mill" in text
        assert "The goods stay ordered" in text
        assert "Your 3 orders" in text
        assert "once all other sellers have confirmed" in text, "the corner shop's node is offline"
    coop.close()
