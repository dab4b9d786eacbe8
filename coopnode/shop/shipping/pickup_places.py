"""Pickup places besides the shop, such as a market stall. See protocol/spec/catalog.md.

Each is a free shipping method of kind `pickup` under its own name, so it has its own days, capacity and order lists.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from msgspec.structs import replace

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError
from coopnode.shop.shipping.rpc_schemas import MAX_ADDRESS_BYTES, PickupPlace
from coopnode.shop.taxes.models import DestinationRate, TaxOrigin
from coopnode.shop.taxes.places import find_origin
from coopnode.shop.taxes.table import TaxTable

PICKUP_PLACE_KIND = "pickup_place"
MAX_PICKUP_PLACES = 8
RESERVED_NAMES = ("pick-up", "pickup", "no-shipping")
"""They stand for pickup at the shop, and for an order without physical goods."""
_validate_address = validation.text(1, MAX_ADDRESS_BYTES, multiline=True)


def parse_pickup_places(records: Iterable[Mapping[str, Any]], table: TaxTable) -> Iterator[PickupPlace]:
    """Yield the valid places among a seller's policies of this kind."""
    for record in records:
        try:
            _validate_address(record.get("address"), "address")
        except ProtocolError:
            continue
        if "name" in record and record["name"].casefold() not in RESERVED_NAMES:
            yield PickupPlace(record["name"], record["address"], is_taxed_like_shop(table, record["address"]))


def is_taxed_like_shop(table: TaxTable, address: str) -> bool:
    """Return whether an address in the seller's country has the rates of their shop, at which every pickup is taxed."""
    shop = table.origin
    place = find_origin({"country": shop.country, "address": address})
    if place == shop:
        return True
    if shop.region and place.region != shop.region:
        return False
    is_known = not table.places or table.is_complete(place.to_destination())
    return is_known and _list_rates(table, place) == _list_rates(table, shop)


def _list_rates(table: TaxTable, place: TaxOrigin) -> set[DestinationRate]:
    return {replace(rate, postcode="", last_postcode="") for rate in table.list_matching(place.to_destination())}
