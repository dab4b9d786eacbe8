"""Shipping methods, pickup places and pickup routes in the review after a recovery. They stay in use meanwhile."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.i18n import Message
from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.node.catalog.shipping_terms import PICKUP_ROUTE_KIND, SHIPPING_KIND
from coopnode.node.state import destinations, own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY, try_decode_record
from coopnode.shop.shipping import operations
from coopnode.shop.shipping.pickup_places import PICKUP_PLACE_KIND


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the ways in which this member's goods reach buyers, with their prices or addresses."""
    if shop.keys is None:
        return
    for key, value in own_records.load_own_collection(tx, shop.keys.identity.member_id, POLICY).items():
        record = try_decode_record(POLICY, key, value)
        if record is not None and record["kind"] in (SHIPPING_KIND, PICKUP_PLACE_KIND, PICKUP_ROUTE_KIND):
            yield Destination(
                DestinationKey("delivery method", f"{key.hex()} {value.hex()}"),
                Message("Delivery method {name}", name=record.get("name", "")),
                " ".join(str(record.get("address", "")).split()) or _format_amounts(record),
                partial(_remove, key),
            )


def _format_amounts(record: Json) -> str:
    """Return all that decides a method's price, such as "4.90 EUR; > 5 kg: 7.90 EUR; ≥ 60.00 EUR: 0.00 EUR"."""
    if "currency" not in record:
        return ""
    money = partial(format_minor, currency=record["currency"])
    parts = [money(record.get("fee_minor", 0))]
    parts += [f"> {over_g / 1_000:g} kg: {money(fee_minor)}" for over_g, fee_minor in record.get("weight_rates", ())]
    if "free_from_minor" in record:
        parts.append(f"≥ {money(record['free_from_minor'])}: {money(0)}")
    if "per_stop_minor" in record:
        parts.append(f"+ {money(record['per_stop_minor'])}")
    if "per_km_minor" in record:
        parts.append(f"+ {money(record['per_km_minor'])}/km")
    return "; ".join(parts)


def _remove(key: bytes, tx: Transaction, context: NodeContext) -> None:
    own_records.publish_records(tx, context, [(POLICY, key, None)])
    operations.check_can_deliver(tx, context)
