"""A customer whom staff have added, and the orders that they enter for it."""

from __future__ import annotations

from typing import Any

from coopnode.modules.trade_accounts.rpc_schemas import GetCustomer, SaveCustomer
from coopnode.shop.orders.rpc_schemas import CreateOrder
from tests.modules.trade_accounts.trade_environment import DETAILS, set_terms
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

NAME = "Cedar Catering"
ORDER = {"items": [{"sku": "flour", "quantity": 4}], "account": NAME, "is_handed_over": True}
"""For 10.00 EUR."""


def add_customer(env: OrderEnvironment, **terms: Any) -> None:
    env.post.execute("anna", rpc(SaveCustomer), details=DETAILS)
    set_terms(env, NAME, **terms)


def enter_order(env: OrderEnvironment, **fields: Any) -> Any:
    return env.post.execute("anna", rpc(CreateOrder), **ORDER | fields)


def get_amount(env: OrderEnvironment, name: str) -> int:
    return int(env.net.run_operation("anna", rpc(GetCustomer), customer=NAME)["terms"][name]["minor"])
