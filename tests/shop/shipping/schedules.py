"""Set a seller's delivery days and the time of an order."""

from __future__ import annotations

from datetime import datetime
from typing import Any

from coopnode.shop.shipping.rpc_schemas import SetDeliveryDays
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc


def to_ms(text: str) -> int:
    return int(datetime.fromisoformat(text).timestamp()) * 1_000


def set_time(shop: OrderEnvironment, text: str) -> None:
    clock = shop.net.clock
    clock.tick((to_ms(text) - shop.net["anna"].context.env.now_ms()) / 60_000)


def set_days(shop: OrderEnvironment, **fields: Any) -> None:
    terms = {"method": "parcel", "weekdays": [2, 5], "cutoff_time": "18:00", "time_zone": "Europe/Berlin"}
    shop.net.run_operation("anna", rpc(SetDeliveryDays), **terms | fields)
