"""A seller whose stock unpaid orders can tie up."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import reservations
from coopnode.shop.orders.rpc_schemas import GetOrder, SubmitOrderAction
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.rpc import rpc

LISTING = {"title": "Ten in stock", "price_minor": 500, "currency": "EUR", "tax_bp": 1_900}


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    env.net.run_operation("anna", rpc(AddListing), sku="ten", listing=LISTING, quantity_milli=10_000)
    yield env
    env.net.close()


def view(env: OrderEnvironment, order: str) -> Any:
    return env.net.run_operation("anna", rpc(GetOrder), order=order, side="seller")


def act(env: OrderEnvironment, order: str, action: str, **data: Any) -> None:
    env.post.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action=action, data=data)


def get_available(env: OrderEnvironment) -> Any:
    context = env.net["anna"].context
    return context.database.read(
        lambda tx: reservations.get_available_quantity(
            tx, context, SellerTerms(tx, context, context.member_id), "ten", b""
        )
    )
