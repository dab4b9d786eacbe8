"""Tests for confidential discounts, which only the seller and the named customers hold."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.sales.discounts.rpc_schemas import ListDiscounts, RemoveDiscount, SetDiscount
from tests.support.rpc import rpc
from tests.unit.sales.discounts.test_operations import get_member_price
from tests.unit.sales.order_environment import OrderEnvironment, create_environment

NAME = "Contract Cedar"


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path, others=("cora",))
    yield environment
    environment.net.close()


def set_contract(env: OrderEnvironment, *customers: str, **fields: Any) -> None:
    members = [env.net[name].member_id.hex() for name in customers]
    defaults = {"name": NAME, "price": "1.90", "skus": ["flour"], "audience": "named" if members else "members"}
    env.post.execute("anna", rpc(SetDiscount), members=members, **defaults | fields)


def list_offered(env: OrderEnvironment, name: str) -> list[tuple[str, list[str]]]:
    available = env.net.run_operation(name, rpc(ListDiscounts))["available"]
    return [(rule["unit_price"]["text"], [member["member_name"] for member in rule["members"]]) for rule in available]


def test_contract_price_reaches_only_the_customer(env: OrderEnvironment) -> None:
    set_contract(env, "bert")
    assert get_member_price(env)["price"]["text"] == "1.90 EUR"
    assert env.view_order("bert", env.buy(("flour", 2)))["total"]["text"] == "3.80 EUR"
    for name, is_stored in (("bert", True), ("cora", False)):
        files = [path for path in env.net.get_data_dir(name).path.rglob("*") if path.is_file()]
        assert any(NAME.encode() in path.read_bytes() for path in files) == is_stored


def test_customers_do_not_learn_of_each_other_and_lose_a_withdrawn_price(env: OrderEnvironment) -> None:
    set_contract(env, "bert", "cora")
    (own,) = env.net.run_operation("anna", rpc(ListDiscounts))["discounts"]
    assert {member["member_name"] for member in own["members"]} == {"bert", "cora"}
    assert list_offered(env, "bert") == [("1.90 EUR", ["bert"])]
    set_contract(env, "cora", price="1.80")
    assert (list_offered(env, "bert"), list_offered(env, "cora")) == ([], [("1.80 EUR", ["cora"])])
    set_contract(env)
    assert list_offered(env, "bert") == list_offered(env, "cora") == [("1.90 EUR", [])]
    set_contract(env, "bert")
    assert list_offered(env, "cora") == []
    env.post.execute("anna", rpc(RemoveDiscount), name=NAME)
    assert list_offered(env, "bert") == env.net.run_operation("anna", rpc(ListDiscounts))["discounts"] == []


def test_confidential_discount_counts_toward_a_reciprocal_one(env: OrderEnvironment) -> None:
    env.post.execute("anna", rpc(SetDiscount), name="mutual", audience="mutual", percent="10")
    anna = env.net["anna"].member_id.hex()
    env.post.execute("bert", rpc(SetDiscount), name="for anna", audience="named", members=[anna], percent="4")
    assert env.view_order("bert", env.buy(("flour", 1)))["total"]["text"] == "2.40 EUR"


def test_seller_cannot_name_themselves(env: OrderEnvironment) -> None:
    with pytest.raises(InvalidInputError, match="yourself"):
        set_contract(env, "anna")


def test_restored_seller_recovers_the_latest_price_list(env: OrderEnvironment) -> None:
    set_contract(env, "bert")
    env.net.back_up("anna", "old")
    env.net.start("anna")
    env.net.connect("anna")
    set_contract(env, "bert", price="1.70")
    env.net.publish_listings("anna", {"new": "Published after the backup"})
    env.net.connect("anna")
    env.net.stop("anna")
    env.net.restore("anna", "old")
    env.net.start("anna")
    env.net.connect("anna")
    for _ in range(3):
        env.post.publish_contacts()
        env.post.run_maintenance()
        env.post.deliver_all()
    (own,) = env.net.run_operation("anna", rpc(ListDiscounts))["discounts"]
    assert own["unit_price"]["text"] == "1.70 EUR"
