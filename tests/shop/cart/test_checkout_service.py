"""What sellers learn about a buyer before an order is placed."""

from __future__ import annotations

import pytest

from coopnode.node.catalog.models import SearchLocation
from coopnode.shop.cart import checkout_service

pytestmark = pytest.mark.quick


def test_buyer_location_is_rounded_for_sellers() -> None:
    location = checkout_service.build_destination("CH", SearchLocation(470_512_345, 83_059_876))
    assert location == {"country": "CH", "place": {"lat_e7": 470_500_000, "lon_e7": 83_100_000}}
    assert checkout_service.build_destination("", None) == {}
