"""Stock a shop and amend its accepted orders."""

from __future__ import annotations

import hashlib
from typing import Any

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.discounts.rpc_schemas import SetDiscountCode
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.support.order_environment import ADDRESS, OrderEnvironment, run
from tests.support.rpc import rpc

LISTINGS: dict[str, dict[str, Any]] = {
    "PAN": {"title": "Baking pan", "price_minor": 1_190},
    "BIG": {"title": "Mixer", "price_minor": 59_500},
    "SCREW": {"title": "Screw", "price_minor": 3},
    "TILE": {"title": "Tile", "price_minor": 400, "price_tiers": [[10, 300]], "min_quantity": 5},
    "MILK": {"title": "Milk", "price_minor": 150, "deposit_minor": 25},
    "NET": {"title": "Trade item", "price_minor": 333, "tax_included": False},
    "CHEESE": {"title": "Cheese", "price_minor": 2_490, "unit": "KGM", "tax_bp": 700, "weight_tolerance_bp": 1_000},
}


def stock_shop(env: OrderEnvironment) -> None:
    for sku, fields in LISTINGS.items():
        listing = {"currency": "EUR", "tax_bp": 1_900} | fields
        env.net.run_operation("anna", rpc(AddListing), sku=sku, listing=listing, quantity_milli=100_000)
    terms = {"fee_minor": 595, "free_from_minor": 10_000, "minimum_minor": 1_000, "currency": "EUR"}
    env.net.run_operation("anna", rpc(SetShippingMethod), name="parcel", **terms)


def amend(shop: OrderEnvironment, order: str, *quantities: tuple[str, int | str], **changes: Any) -> Any:
    rows = [list(row) for row in quantities]
    return shop.post.execute("anna", rpc(AmendOrder), order=order, changes={"quantities": rows, **changes})


def pick_up(shop: OrderEnvironment, *items: tuple[str, int | str]) -> str:
    limit = {"max_total_minor": 10**6, "currency": "EUR", "shipping_method": "pick-up"}
    return shop.buy(*items, price_limit=limit, customer={"name": "Clara Muster", "billing_address": ADDRESS})


def add_code(env: OrderEnvironment, **terms: Any) -> bytes:
    """Create the code SPRING, and return its key as the specification derives it."""
    run(env, SetDiscountCode, code=" spring", **terms)
    salt = b"coopnode discount code" + env.net["anna"].member_id
    return hashlib.scrypt(b"SPRING", salt=salt, n=16_384, r=8, p=1, dklen=32)
