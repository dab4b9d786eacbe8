"""Tests for opening, joining, leaving and closing group buys."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.modules.group_buys.rpc_schemas import CloseGroupBuy, JoinGroupBuy, LeaveGroupBuy, ListGroupBuys
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from tests.modules.group_buys import group_buy_environment
from tests.modules.group_buys.group_buy_environment import GroupBuyEnvironment
from tests.support.rpc import rpc
from tests.support.voting import advance_time


@pytest.fixture
def group_buy_env(tmp_path: Path) -> Iterator[GroupBuyEnvironment]:
    environment = group_buy_environment.create_environment(tmp_path)
    yield environment
    environment.net.close()


def test_cost_of_two_cases_is_split_exactly(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(organizer_pieces=5)
    group_buy_env.join(group_buy, cora=10, dora=9)
    details = group_buy_env.view_group_buy("cora", group_buy)
    assert (
        details["status"],
        details["products"][0]["claimed_pieces"],
        details["products"][0]["missing_pieces"],
        details["participant_count"],
    ) == (
        "open",
        24,
        0,
        2,
    )
    assert (details["own_share"]["is_enrolled"], details["own_share"]["status"]) == (True, "requested"), (
        "shares are not quoted before closing"
    )
    assert group_buy_env.net.run_operation("anna", rpc(ListOrders))["total"] == 0, "nothing is ordered before closing"
    group_buy_env.close_group_buy(group_buy)

    assert group_buy_env.view_group_buy("dora", group_buy)["status"] == "bought"
    (bought,) = group_buy_env.net.run_operation("anna", rpc(ListOrders))["orders"]
    assert (bought["status"], bought["total"]["minor"]) == ("accepted", 2 * 6_100 + 500)
    shares = group_buy_env.view_group_buy("bert", group_buy)["shares"]
    assert [(item["member_name"], item["pieces"]["oil"], item["status"]) for item in shares] == [
        ("cora", 10, "accepted"),
        ("dora", 9, "accepted"),
    ]
    # 24 bottles for 122.00, plus 5.00 shipping.
    assert [item["total"]["minor"] for item in shares] == [5_083 + 208, 4_575 + 188]
    order = group_buy_env.get_share_order("cora", group_buy)
    assert [(item["title"], item["quantity"], item["amount"]["minor"]) for item in order["lines"]] == [
        ("Olive oil, bottle", 10, 5_083)
    ]
    assert order["shipping_method"]["location"] == "bert street 1"
    assert order["customer"] == {"name": "cora", "phone": "041"}, "pickup orders need no address"


def test_shares_are_reduced_to_full_cases(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=15, dora=15)
    assert group_buy_env.view_group_buy("cora", group_buy)["products"][0]["missing_pieces"] == 0
    group_buy_env.close_group_buy(group_buy)
    assert [
        sum(item["quantity"] for item in group_buy_env.get_share_order(name, group_buy)["lines"])
        for name in ("cora", "dora")
    ] == [12, 12]


def test_organizer_can_fill_the_last_case(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(max_extra_pieces=6)
    group_buy_env.join(group_buy, cora=15, dora=15)
    group_buy_env.close_group_buy(group_buy)
    assert [
        sum(item["quantity"] for item in group_buy_env.get_share_order(name, group_buy)["lines"])
        for name in ("cora", "dora")
    ] == [15, 15]
    assert group_buy_env.view_group_buy("cora", group_buy)["products"][0]["bought_pieces"] == 36


def test_group_buy_closes_at_deadline_or_when_full(group_buy_env: GroupBuyEnvironment) -> None:
    by_time = group_buy_env.create_group_buy(days=2)
    by_number = group_buy_env.create_group_buy(max_pieces=24, title="Oil")
    group_buy_env.join(by_time, cora=24)
    group_buy_env.join(by_number, bert=8, cora=12)
    with pytest.raises(InvalidInputError, match="Only 4 units of Oil are left"):
        group_buy_env.join(by_number, dora=5)
    group_buy_env.join(by_number, dora=4)
    assert group_buy_env.view_group_buy("dora", by_number)["status"] == "bought"
    group_buy_env.advance_time(2 * 24 * 60 - 5)
    assert group_buy_env.view_group_buy("cora", by_time)["status"] == "open"
    group_buy_env.advance_time(6)
    assert group_buy_env.view_group_buy("cora", by_time)["status"] == "open", (
        "requests sent before the deadline may still be in transit"
    )
    with pytest.raises(InvalidInputError, match="has closed"):
        group_buy_env.join(by_time, dora=1)
    group_buy_env.advance_time(group_buy_environment.GRACE_MINUTES)
    assert group_buy_env.view_group_buy("cora", by_time)["status"] == "bought"


def test_leaving_requires_permission_and_an_open_group_buy(group_buy_env: GroupBuyEnvironment) -> None:
    binding = group_buy_env.create_group_buy()
    non_binding = group_buy_env.create_group_buy(allows_withdrawal=True, title="Oil")
    group_buy_env.join(binding, cora=24)
    group_buy_env.join(non_binding, cora=20, dora=24)
    with pytest.raises(InvalidInputError, match="cannot leave this group buy"):
        group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=binding)
    share = group_buy_env.view_group_buy("cora", binding)["own_share"]["order"]
    with pytest.raises(InvalidInputError, match="cannot leave this group buy"):
        group_buy_env.execute("cora", rpc(SubmitOrderAction), order=share, side="buyer", action="cancel")
    group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=non_binding)
    details = group_buy_env.view_group_buy("cora", non_binding)
    assert (details["products"][0]["claimed_pieces"], details["participant_count"], details["own_share"]) == (
        24,
        1,
        None,
    )
    group_buy_env.join(non_binding, cora=2)
    group_buy_env.join(non_binding, cora=1)
    assert group_buy_env.view_group_buy("dora", non_binding)["products"][0]["claimed_pieces"] == 25
    group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=non_binding)
    group_buy_env.close_group_buy(non_binding)
    with pytest.raises(InvalidInputError, match="has already been bought"):
        group_buy_env.execute("dora", rpc(LeaveGroupBuy), group_buy=non_binding)
    with pytest.raises(NotFoundError, match="no share"):
        group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=non_binding)


def test_participant_can_leave_after_two_weeks_without_result(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(days=1)
    group_buy_env.join(group_buy, cora=24)
    group_buy_env.net.offline.add("bert")
    group_buy_env.net.clock.tick(15 * 24 * 60 - 60)
    with pytest.raises(InvalidInputError, match="are being ordered"):
        group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=group_buy)
    group_buy_env.net.clock.tick(120)
    group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=group_buy)
    assert group_buy_env.view_group_buy("cora", group_buy)["own_share"] is None


def test_participant_can_leave_if_organizer_left_the_coop(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    with pytest.raises(InvalidInputError, match="cannot leave this group buy"):
        group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=group_buy)
    group_buy_env.net.run_operation("bert", rpc(LeaveCoop), reason="I retire")
    advance_time(group_buy_env.net, 2)
    assert group_buy_env.net.run_operation("cora", rpc(ListGroupBuys))["group_buys"] == []
    group_buy_env.execute("cora", rpc(LeaveGroupBuy), group_buy=group_buy)
    assert group_buy_env.get_share_order("cora", group_buy)["status"] == "canceled"


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"member": "bert"}, "your own product"),
        ({"sku": "water"}, "no product 'water'"),
        ({"products": []}, "1 to 100 different products"),
        ({"text": "x" * 12_000}, "0 to 8000 bytes"),
        ({"days": 0}, "open for 1 to"),
        ({"min_quantity": 0}, "between 1 and 1000000"),
        ({"min_quantity": 10**6}, "between 1 and 1000000"),
        ({"max_extra_pieces": -1}, "between 1 and 1000000"),
        ({"max_pieces": 23}, "maximum quantity is below the minimum"),
        ({"max_piece_price": "cheap"}, "cheap"),
        ({"title": "x" * 600}, "Cannot publish"),
    ],
)
def test_invalid_group_buy_is_rejected(
    group_buy_env: GroupBuyEnvironment, fields: dict[str, Any], message: str
) -> None:
    with pytest.raises((InvalidInputError, NotFoundError), match=message):
        group_buy_env.create_group_buy(**fields)


def test_organizer_needs_a_delivery_address(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy_env.execute("bert", rpc(SetProfile), profile={"name": "bert"})
    with pytest.raises(InvalidInputError, match="Add a delivery address"):
        group_buy_env.create_group_buy()


def test_group_buy_is_found_by_name_prefix(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    assert group_buy.startswith("olive-oil-bottle-")
    assert group_buy_env.view_group_buy("cora", "olive")["key"] == group_buy
    group_buy_env.create_group_buy()
    with pytest.raises(InvalidInputError, match="Several group buys"):
        group_buy_env.view_group_buy("cora", "olive")
    with pytest.raises(NotFoundError, match="Group buy 'water' does not exist"):
        group_buy_env.view_group_buy("cora", "water")
    assert len(group_buy_env.net.run_operation("dora", rpc(ListGroupBuys))["group_buys"]) == 2
    with pytest.raises(InvalidInputError, match="still needed: 24"):
        group_buy_env.close_group_buy(group_buy)
    with pytest.raises(InvalidInputError, match="Only the organizer"):
        group_buy_env.execute("cora", rpc(CloseGroupBuy), group_buy=group_buy)


def test_shares_can_be_increased_until_closing(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=6, dora=6, bert=1)
    group_buy_env.join(group_buy, cora=16, bert=2)
    with pytest.raises(InvalidInputError, match="but not reduce it"):
        group_buy_env.join(group_buy, cora=15)
    view = group_buy_env.view_group_buy("dora", group_buy)
    assert (view["products"][0]["claimed_pieces"], view["participant_count"]) == (24, 2)
    group_buy_env.net.run_operation("dora", rpc(JoinGroupBuy), group_buy=group_buy, pieces={"oil": 18})  # too late
    group_buy_env.close_group_buy(group_buy)
    shares = group_buy_env.view_group_buy("bert", group_buy)["shares"]
    assert [(row["allotted"], row["status"]) for row in shares] == [({"oil": 16}, "accepted"), ({"oil": 6}, "accepted")]


def test_round_leaves_out_products_that_cannot_be_bought(group_buy_env: GroupBuyEnvironment) -> None:
    def stock(sku: str, price_minor: int, quantity: int = 9) -> None:
        listing = {"title": sku, "price_minor": price_minor, "currency": "EUR", "tax_bp": 1_900}
        group_buy_env.execute("anna", rpc(AddListing), sku=sku, listing=listing, quantity_milli=quantity * 1_000)

    skus = ("rice", "salt", "tea", "soap", "jam")
    for sku in skus:
        stock(sku, 1_000)
    group_buy = group_buy_env.create_group_buy(products=[{"sku": sku, "pieces_per_unit": 10} for sku in skus])
    for name, pieces in (("cora", {"rice": 4, "salt": 30, "tea": 9}), ("dora", {"rice": 6, "soap": 10, "jam": 10})):
        group_buy_env.execute(name, rpc(JoinGroupBuy), group_buy=group_buy, pieces=pieces)
    stock("soap", 2_000)
    stock("jam", 1_000, 0)
    group_buy_env.close_group_buy(group_buy)
    shares = group_buy_env.view_group_buy("bert", group_buy)["shares"]
    # 40.00 for the goods, so each piece bears an eighth of its price in shipping.
    assert [(row["allotted"], row["total"]["minor"], row["status"]) for row in shares] == [
        ({"rice": 4, "salt": 30}, 3_400 + 425, "accepted"),
        ({"rice": 6}, 600 + 75, "accepted"),
    ]
