"""Tests for group buy failures: participants never owe more than their share of what was bought."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.common.i18n import use_locale
from coopnode.modules.group_buys import (
    CANCELLATION_MESSAGES,
    CLOSED_MESSAGE,
    DIVIDED_AGAIN_MESSAGE,
    FULL_MESSAGE,
    INVALID_SHARE_MESSAGE,
)
from coopnode.modules.group_buys import service as group_buy_service
from coopnode.modules.group_buys.rpc_schemas import CancelGroupBuy
from coopnode.modules.trade_accounts.rpc_schemas import SetCustomerTerms
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance.state import DORMANT, CoopState
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.orders import group_buys
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.treasury import sales
from coopnode.shop.buyers.guests.rpc_schemas import BlockBuyer, SetGuestLimits
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders, SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import GetTreasuryReport
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot
from tests.modules.group_buys import group_buy_environment
from tests.modules.group_buys.group_buy_environment import OIL, GroupBuyEnvironment
from tests.modules.group_buys.organizer_backup import back_up_organizer, restore_organizer
from tests.shop.treasury.treasury_coop import publish_all_accounts, set_policy
from tests.support.module_hooks import list_obligations, without_hooks
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, run_poll

pytestmark = pytest.mark.batch

DAY_MINUTES = 24 * 60


@pytest.fixture
def group_buy_env(tmp_path: Path) -> Iterator[GroupBuyEnvironment]:
    environment = group_buy_environment.create_environment(tmp_path)
    yield environment
    environment.net.close()


def get_share_outcome(environment: GroupBuyEnvironment, name: str, group_buy: str) -> tuple[str, str]:
    """Return the status of a member's share and the text of its last event."""
    order = environment.get_share_order(name, group_buy)
    return order["status"], order["history"][-1]["text"]


def get_supplier_statuses(environment: GroupBuyEnvironment) -> list[str]:
    """Return the statuses of anna's orders."""
    return [item["status"] for item in environment.net.run_operation("anna", rpc(ListOrders))["orders"]]


def test_group_buy_below_minimum_is_canceled_at_no_cost(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(days=1)
    group_buy_env.join(group_buy, cora=12, dora=11)
    assert group_buy_env.view_group_buy("cora", group_buy)["products"][0]["missing_pieces"] == 1
    group_buy_env.advance_time(DAY_MINUTES)
    group_buy_env.advance_time(group_buy_environment.GRACE_MINUTES)
    assert (
        group_buy_env.view_group_buy("cora", group_buy)["status"],
        group_buy_env.view_group_buy("cora", group_buy)["cancel_reason"],
    ) == ("canceled", "below_minimum")
    assert get_share_outcome(group_buy_env, "cora", group_buy) == (
        "rejected",
        CANCELLATION_MESSAGES["below_minimum"].id,
    )
    assert get_supplier_statuses(group_buy_env) == []


def test_member_who_left_before_closing_is_excluded(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=12, dora=24)
    group_buy_env.net.run_operation("cora", rpc(LeaveCoop), reason="I retire")
    advance_time(group_buy_env.net, 2)
    group_buy_env.close_group_buy(group_buy)
    assert [
        (item["member_name"], item["status"]) for item in group_buy_env.view_group_buy("bert", group_buy)["shares"]
    ] == [
        ("cora", "rejected"),
        ("dora", "accepted"),
    ]


@pytest.mark.parametrize(
    ("decision", "data", "status"), [("accept", {}, "accepted"), ("reject", {"reason": "Unpaid"}, "rejected")]
)
def test_organizer_decides_on_credit_to_a_suspended_member(
    group_buy_env: GroupBuyEnvironment, decision: str, data: dict[str, str], status: str
) -> None:
    env = group_buy_env
    set_policy(env.net, "central_billing", "yes")
    env.net.run_operation("bert", rpc(AddListing), sku="oil", listing=OIL, quantity_milli=0)  # another product
    group_buy = env.create_group_buy()
    env.join(group_buy, dora=12)
    env.net.clock.tick()
    env.join(group_buy, cora=24)
    with patch.object(CoopState, "can_sell", lambda _, member: member != env.net["cora"].member_id):
        env.close_group_buy(group_buy)
        assert [env.get_share_order(name, group_buy)["status"] for name in ("cora", "dora")] == ["ordered", "accepted"]
        share = env.get_share_order("cora", group_buy)["id"]
        assert "is suspended" in str(env.net.run_operation("bert", rpc(GetOrder), order=share)["warnings"])
        (purchase,) = env.net.run_operation("anna", rpc(ListOrders))["orders"]
        env.execute("anna", rpc(SubmitOrderAction), order=purchase["id"], action="cancel", data={"lines": [[0, 1]]})
        env.execute("bert", rpc(SubmitOrderAction), order=share, action=decision, data=data)
    assert env.get_share_order("cora", group_buy)["status"] == status
    if decision == "accept":  # The delivery shrank to 24 bottles while the share waited.
        shares = [env.get_share_order(name, group_buy) for name in ("cora", "dora")]
        assert sum(order["lines"][0]["quantity"] for order in shares) == 24


def test_organizer_absorbs_share_of_member_who_left_after_closing(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=10, dora=14)
    group_buy_env.net.offline.add("anna")
    group_buy_env.close_group_buy(group_buy)
    group_buy_env.net.offline.clear()
    group_buy_env.net.run_operation("cora", rpc(LeaveCoop), reason="I retire")
    advance_time(group_buy_env.net, 2)
    group_buy_env.post.retry_now("bert")
    group_buy_env.advance_time(1)
    assert [
        (item["pieces"]["oil"], item["status"]) for item in group_buy_env.view_group_buy("bert", group_buy)["shares"]
    ] == [
        (10, "rejected"),
        (14, "accepted"),
    ]
    assert group_buy_env.get_share_order("dora", group_buy)["total"]["minor"] == 12_700 * 14 // 24 + 1, (
        "dora pays only for her own share"
    )


def test_dormant_member_keeps_their_share(group_buy_env: GroupBuyEnvironment) -> None:
    votes = dict.fromkeys(("anna", "bert", "cora", "dora"), "yes")
    run_poll(group_buy_env.net, votes, effect={"kind": "set_parameter", "name": "dormant_ms", "value": DAY_MS})
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    del votes["cora"]
    run_poll(group_buy_env.net, votes)
    group_buy_env.net.clock.tick(DAY_MINUTES)
    run_poll(group_buy_env.net, votes)
    assert get_coop_state(group_buy_env.net).members[group_buy_env.net["cora"].member_id].status == DORMANT
    group_buy_env.close_group_buy(group_buy)
    assert group_buy_env.get_share_order("cora", group_buy)["status"] == "accepted"


def test_huge_price_does_not_crash_the_node(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(
        max_piece_price="9999999999999.99", min_quantity=1, organizer_pieces=10, max_pieces=1_000_000
    )
    group_buy_env.execute("anna", rpc(SetGuestLimits), stock_percent=100)
    group_buy_env.net.run_operation("anna", rpc(SetStock), sku="oil", quantity_milli=50_000_000)
    group_buy_env.join(group_buy, cora=500_000)
    group_buy_env.net.run_operation("anna", rpc(SetStock), sku="oil", quantity_milli=9_000)
    assert group_buy_env.view_group_buy("cora", group_buy)["own_share"]["is_enrolled"]
    group_buy_env.close_group_buy(group_buy)
    assert group_buy_env.view_group_buy("cora", group_buy)["products"][0]["bought_pieces"] == 9 * 12, "all in stock"


@pytest.mark.parametrize(("pieces", "claimed"), [(1_200, 1_200), (1_201, 0)])
def test_one_member_cannot_commit_the_organizer_to_a_huge_order(
    group_buy_env: GroupBuyEnvironment, pieces: int, claimed: int
) -> None:
    group_buy_env.net.run_operation("anna", rpc(SetStock), sku="oil", quantity_milli=50_000_000)
    group_buy = group_buy_env.create_group_buy(organizer_pieces=0)
    group_buy_env.join(group_buy, cora=pieces)
    assert group_buy_env.view_group_buy("cora", group_buy)["products"][0]["claimed_pieces"] == claimed


def test_offline_supplier_cancels_the_group_buy_after_a_week(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    group_buy_env.net.offline.add("anna")
    group_buy_env.close_group_buy(group_buy)
    group_buy_env.advance_time(6 * DAY_MINUTES)
    assert (
        group_buy_env.view_group_buy("cora", group_buy)["status"],
        group_buy_env.get_share_order("cora", group_buy)["status"],
    ) == ("buying", "requested")
    group_buy_env.advance_time(2 * DAY_MINUTES)
    assert get_share_outcome(group_buy_env, "cora", group_buy) == (
        "rejected",
        CANCELLATION_MESSAGES["timed_out"].id,
    )
    group_buy_env.net.offline.clear()
    group_buy_env.post.retry_now("bert")
    group_buy_env.advance_time(1)
    assert get_supplier_statuses(group_buy_env) == ["canceled"]


def test_supplier_returning_in_time_accepts_the_order(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    group_buy_env.net.offline.add("anna")
    group_buy_env.close_group_buy(group_buy)
    group_buy_env.advance_time(2 * DAY_MINUTES)
    group_buy_env.net.offline.clear()
    group_buy_env.post.retry_now("bert")
    group_buy_env.advance_time(1)
    assert (get_supplier_statuses(group_buy_env), group_buy_env.get_share_order("cora", group_buy)["status"]) == (
        ["accepted"],
        "accepted",
    )


@pytest.mark.parametrize(("price_minor", "status"), [(6_111, "rejected"), (6_000, "accepted")])
def test_price_drop_is_passed_on_and_price_rise_cancels(
    group_buy_env: GroupBuyEnvironment, price_minor: int, status: str
) -> None:
    group_buy = group_buy_env.create_group_buy(max_piece_price="5.30")  # 24 bottles for 127.20.
    group_buy_env.join(group_buy, cora=24)
    listing = OIL | {"price_minor": price_minor + 100, "price_tiers": [[2, price_minor]]}
    group_buy_env.net.run_operation("anna", rpc(AddListing), sku="oil", listing=listing, quantity_milli=9_000)
    group_buy_env.close_group_buy(group_buy)
    order = group_buy_env.get_share_order("cora", group_buy)
    assert order["status"] == status
    if status == "accepted":
        assert order["total"]["minor"] == 2 * price_minor + 500
    else:
        assert order["history"][-1]["text"] == CANCELLATION_MESSAGES["terms_changed"].id
        assert get_supplier_statuses(group_buy_env) == ["canceled"]


def test_sold_out_product_cancels_the_group_buy(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    group_buy_env.net.run_operation("anna", rpc(SetStock), sku="oil", quantity_milli=1_000)
    group_buy_env.close_group_buy(group_buy)
    assert get_share_outcome(group_buy_env, "cora", group_buy) == (
        "rejected",
        CANCELLATION_MESSAGES["terms_changed"].id,
    )


def test_shares_are_canceled_when_the_supplier_cancels(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    group_buy_env.close_group_buy(group_buy)
    (order,) = group_buy_env.net.run_operation("anna", rpc(ListOrders))["orders"]
    group_buy_env.execute("anna", rpc(SubmitOrderAction), order=order["id"], side="seller", action="cancel")
    assert get_share_outcome(group_buy_env, "cora", group_buy) == (
        "canceled",
        CANCELLATION_MESSAGES["rejected"].id,
    )


@pytest.mark.parametrize("is_offline", [False, True])
def test_short_delivery_is_divided_again(group_buy_env: GroupBuyEnvironment, is_offline: bool) -> None:
    group_buy = group_buy_env.create_group_buy(organizer_pieces=6)
    group_buy_env.join(group_buy, cora=18)
    if is_offline:  # she orders her quoted share only after the shortage
        group_buy_env.net.offline.add("cora")
    group_buy_env.close_group_buy(group_buy)
    (order,) = group_buy_env.net.run_operation("anna", rpc(ListOrders))["orders"]
    group_buy_env.execute("anna", rpc(SubmitOrderAction), order=order["id"], action="cancel", data={"lines": [[0, 1]]})
    group_buy_env.net.offline.clear()
    group_buy_env.post.retry_now("bert")
    group_buy_env.advance_time(1)
    view = group_buy_env.view_group_buy("bert", group_buy)
    assert (view["products"][0]["bought_pieces"], view["products"][0]["own_allotted"]) == (12, 3)
    share = group_buy_env.view_group_buy("cora", group_buy)["own_share"]
    assert (share["allotted"], share["status"]) == ({"oil": 9}, "accepted")
    assert share["total"]["minor"] == 9 * 530 + 1, "her part of the shipping is cut to keep the agreed price"
    assert DIVIDED_AGAIN_MESSAGE.id in get_share_outcome(group_buy_env, "cora", group_buy)[1]


def test_shortage_falls_on_shares_that_are_not_handed_out(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=12, dora=12)
    group_buy_env.close_group_buy(group_buy)
    share = group_buy_env.get_share_order("cora", group_buy)["id"]
    group_buy_env.execute("bert", rpc(SubmitOrderAction), order=share, action="shipment", data={"status": "ready"})
    (order,) = group_buy_env.net.run_operation("anna", rpc(ListOrders))["orders"]
    for action, data in (("shipment", {}), ("receive_return", {"lines": [[0, 1]]})):
        group_buy_env.execute("anna", rpc(SubmitOrderAction), order=order["id"], action=action, data=data)
    shares = group_buy_env.view_group_buy("bert", group_buy)["shares"]
    assert [(row["status"], row["total"]["minor"]) for row in shares] == [("ready", 6_350), ("canceled", 0)]


def test_refund_by_the_supplier_reaches_a_completed_share(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(organizer_pieces=12)
    group_buy_env.join(group_buy, cora=12)
    group_buy_env.close_group_buy(group_buy)
    share = group_buy_env.get_share_order("cora", group_buy)["id"]
    for action in ("shipment", "complete"):
        group_buy_env.execute("bert", rpc(SubmitOrderAction), order=share, action=action)
    (order,) = group_buy_env.net.run_operation("anna", rpc(ListOrders))["orders"]
    for action, data in (("shipment", {}), ("confirm_payment", {}), ("refund", {"amount_minor": 2_400})):
        group_buy_env.execute("anna", rpc(SubmitOrderAction), order=order["id"], action=action, data=data)
    assert group_buy_env.get_share_order("cora", group_buy)["total"]["minor"] == (12_700 - 2_400) // 2


def test_pieces_that_a_participant_gave_up_cover_a_shortage(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(organizer_pieces=5)
    group_buy_env.join(group_buy, cora=18, dora=13)
    group_buy_env.close_group_buy(group_buy)
    share = group_buy_env.get_share_order("cora", group_buy)["id"]
    group_buy_env.execute("bert", rpc(SubmitOrderAction), order=share, action="cancel", data={"lines": [[0, 12]]})
    (order,) = group_buy_env.net.run_operation("anna", rpc(ListOrders))["orders"]
    group_buy_env.execute("anna", rpc(SubmitOrderAction), order=order["id"], action="cancel", data={"lines": [[0, 1]]})
    view = group_buy_env.view_group_buy("bert", group_buy)
    assert [view["products"][0]["own_allotted"], *(row["allotted"]["oil"] for row in view["shares"])] == [5, 6, 13]

    for action, data in (("shipment", {}), ("receive_return", {"lines": [[0, 2]]})):
        group_buy_env.execute("anna", rpc(SubmitOrderAction), order=order["id"], action=action, data=data)
    assert group_buy_env.view_group_buy("dora", group_buy)["status"] == "canceled", "nothing is left"


def test_organizer_can_cancel(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    group_buy_env.execute("bert", rpc(CancelGroupBuy), group_buy=group_buy)
    assert get_share_outcome(group_buy_env, "cora", group_buy) == (
        "rejected",
        CANCELLATION_MESSAGES["by_organizer"].id,
    )


def test_automatic_rejection_is_translated(group_buy_env: GroupBuyEnvironment) -> None:
    with use_locale("de"):
        rejected = request_raw_share(group_buy_env, "cora", "other", ("other", 1))
        assert rejected["history"][-1]["text"] == CLOSED_MESSAGE.translate() != CLOSED_MESSAGE.id


# Recovery from backups


def test_restored_organizer_does_not_order_twice(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(organizer_pieces=4)
    group_buy_env.join(group_buy, cora=10)
    back_up_organizer(group_buy_env)
    group_buy_env.join(group_buy, dora=10)
    group_buy_env.close_group_buy(group_buy)
    before = [group_buy_env.get_share_order(name, group_buy)["total"] for name in ("cora", "dora")]
    restore_organizer(group_buy_env)
    group_buy_env.advance_time(20 * DAY_MINUTES)
    assert get_supplier_statuses(group_buy_env) == ["accepted"]
    assert group_buy_env.view_group_buy("bert", group_buy)["status"] == "bought"
    assert [
        (item["pieces"]["oil"], item["status"]) for item in group_buy_env.view_group_buy("bert", group_buy)["shares"]
    ] == [
        (10, "accepted"),
        (10, "accepted"),
    ]
    assert [group_buy_env.get_share_order(name, group_buy)["total"] for name in ("cora", "dora")] == before


def test_restore_while_supplier_is_offline_sends_no_second_request(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    back_up_organizer(group_buy_env)
    group_buy_env.net.offline.add("anna")
    group_buy_env.close_group_buy(group_buy)
    restore_organizer(group_buy_env)
    assert group_buy_env.view_group_buy("cora", group_buy)["status"] == "buying"
    group_buy_env.net.offline.clear()
    group_buy_env.net.connect("bert")
    group_buy_env.advance_time(8 * DAY_MINUTES)
    assert (get_supplier_statuses(group_buy_env), get_share_outcome(group_buy_env, "cora", group_buy)) == (
        [],
        ("rejected", CANCELLATION_MESSAGES["timed_out"].id),
    )


# Misbehaving nodes


def request_raw_share(
    environment: GroupBuyEnvironment, name: str, group_buy: str, *items: tuple[str, int], seat: int = 0
) -> Any:
    """Request a share without the joining node's validation."""
    bert = environment.net["bert"].member_id

    def write(tx: Transaction, context: NodeContext) -> bytes:
        mailbox = MessageBox(tx, context)
        agreed = PriceLimit(10_000, "EUR")
        fields = {"group_buy": group_buy, "max_prices": [530] * len(items)}
        fields["tolerances_bp"] = [0] * len(items)
        return buyer_automation.request_quote(
            mailbox, bert, items, fields, {}, bytes(16), seat=seat, price_limit=agreed
        )

    thread_id = environment.execute(name, write)
    return environment.net.run_operation("bert", rpc(GetOrder), order=thread_id.hex())


def test_one_member_cannot_fill_a_group_buy_and_can_be_blocked(group_buy_env: GroupBuyEnvironment) -> None:
    def count_claimed() -> Any:
        return group_buy_env.view_group_buy("bert", group_buy)["products"][0]["claimed_pieces"]

    group_buy = group_buy_env.create_group_buy(max_pieces=30)
    for pieces in (30, 10, 10, 5):
        request_raw_share(group_buy_env, "cora", group_buy, ("oil", pieces))
    assert count_claimed() == 15
    group_buy_env.execute("bert", rpc(BlockBuyer), buyer="cora")
    assert count_claimed() == 0


def test_invalid_share_request_is_rejected(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy(max_pieces=30)
    for details, reason in (
        (
            request_raw_share(group_buy_env, "cora", group_buy, ("oil", 1), seat=1),
            INVALID_SHARE_MESSAGE.id,
        ),
        (
            request_raw_share(group_buy_env, "cora", group_buy, ("oil", 1), ("oil", 1)),
            INVALID_SHARE_MESSAGE.id,
        ),
        (request_raw_share(group_buy_env, "cora", group_buy, ("water", 1)), INVALID_SHARE_MESSAGE.id),
        (request_raw_share(group_buy_env, "cora", "other", ("other", 1)), CLOSED_MESSAGE.id),
        (request_raw_share(group_buy_env, "cora", group_buy, ("oil", 31)), FULL_MESSAGE.id),
    ):
        assert (details["status"], details["history"][-1]["text"]) == ("rejected", reason)
    group_buy_env.execute("bert", rpc(SetCustomerTerms), customer="dora", status="approved", currency="EUR")
    group_buy_env.join(group_buy, dora=24)
    group_buy_env.close_group_buy(group_buy)
    late = request_raw_share(group_buy_env, "cora", group_buy, ("oil", 1))
    assert (late["status"], late["history"][-1]["text"]) == ("rejected", CLOSED_MESSAGE.id)
    assert group_buy_env.view_group_buy("cora", group_buy)["products"][0]["claimed_pieces"] == 24


@pytest.mark.parametrize("is_checked", [True, False])
def test_organizer_cannot_charge_more_than_agreed(
    group_buy_env: GroupBuyEnvironment, monkeypatch: pytest.MonkeyPatch, is_checked: bool
) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    monkeypatch.setattr(group_buy_service, "compute_piece_price", lambda _: 600)
    if not is_checked:
        monkeypatch.setattr(group_buys, "is_quote_within_limit", lambda *_: True)
    group_buy_env.close_group_buy(group_buy)
    assert group_buy_env.get_share_order("cora", group_buy)["status"] == ("quoted" if is_checked else "accepted")


def test_coop_fee_is_paid_once_by_the_supplier(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=24)
    group_buy_env.close_group_buy(group_buy)
    supplier_order, shares = (
        group_buy_env.net.run_operation(name, rpc(ListOrders))["orders"][0]["id"] for name in ("anna", "bert")
    )
    group_buy_env.execute("anna", rpc(SubmitOrderAction), order=supplier_order, side="seller", action="shipment")
    group_buy_env.execute("bert", rpc(SubmitOrderAction), order=supplier_order, side="buyer", action="receive")
    group_buy_env.execute(
        "bert",
        rpc(SubmitOrderAction),
        order=shares,
        side="seller",
        action="shipment",
        data={"status": "ready"},
    )
    group_buy_env.execute("cora", rpc(SubmitOrderAction), order=shares, side="buyer", action="receive")

    def get_fees(thread_id: str) -> list[int]:
        context = group_buy_env.net["bert"].context
        thread = context.database.read(lambda tx: load_thread(tx, bytes.fromhex(thread_id)))
        assert thread.first_message is not None
        messages = messages_module.merge_messages(
            thread.by_author[thread.first_message.recipients[0]], thread.by_author[thread.first_message.author]
        )
        order_sales = sales.derive_order_sales(bytes.fromhex(thread_id), reduce_order(messages), lambda _: 100, 0)
        return [sale.fee_minor for sale in order_sales]

    assert get_fees(supplier_order) == [114]
    assert get_fees(shares) == [0]


def test_accounts_separate_group_purchase_from_shares(group_buy_env: GroupBuyEnvironment) -> None:
    set_policy(group_buy_env.net, "fee_bp", 100)
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=14, dora=10)
    group_buy_env.close_group_buy(group_buy)
    supplier_order = group_buy_env.net.run_operation("anna", rpc(ListOrders))["orders"][0]["id"]
    shares = [item["id"] for item in group_buy_env.net.run_operation("bert", rpc(ListOrders))["orders"]]
    group_buy_env.execute("anna", rpc(SubmitOrderAction), order=supplier_order, side="seller", action="shipment")
    group_buy_env.execute("bert", rpc(SubmitOrderAction), order=supplier_order, side="buyer", action="receive")
    for thread_id in shares:
        group_buy_env.execute(
            "bert",
            rpc(SubmitOrderAction),
            order=thread_id,
            side="seller",
            action="shipment",
            data={"status": "ready"},
        )
        group_buy_env.execute("bert", rpc(SubmitOrderAction), order=thread_id, side="seller", action="complete")
    publish_all_accounts(group_buy_env.post)
    (euros,) = group_buy_env.net.run_operation("dora", rpc(GetTreasuryReport))["currencies"]
    assert {item["member_name"]: item["fee"]["minor"] for item in euros["members"]} == {
        "anna": 114,
        "bert": 0,
        "cora": 0,
        "dora": 0,
    }
    context = group_buy_env.net["bert"].context
    settled = context.database.read(
        lambda tx: TradeSnapshot(tx, context.require_coop()).reconcile(AccountingPeriod(0, 999_912))
    )
    organizer = settled.totals[context.member_id, "EUR"]
    assert (organizer.shares_fee_minor, organizer.group_buy_fee_minor) == (113, 114)


def test_group_buy_is_an_obligation_for_those_who_take_part(group_buy_env: GroupBuyEnvironment) -> None:
    contexts = [group_buy_env.net[name].context for name in ("bert", "cora", "dora")]
    group_buy = group_buy_env.create_group_buy()
    is_open = ["Open group buys: 1"]
    group_buy_env.join(group_buy, cora=12)
    assert [list_obligations(context, "group_buys") for context in contexts] == [is_open, is_open, []]
    group_buy_env.execute("bert", rpc(CancelGroupBuy), group_buy=group_buy)
    assert [list_obligations(context, "group_buys") for context in contexts] == [[], [], []]


def test_share_is_not_priced_as_a_listing_without_the_module(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.net.run_operation("bert", rpc(AddListing), sku="oil", listing=group_buy_environment.OIL)
    with without_hooks():
        group_buy_env.join(group_buy, cora=12)
    assert group_buy_env.get_share_order("cora", group_buy)["status"] == "rejected"


def test_one_member_cannot_claim_more_than_the_supplier_has(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.execute("anna", rpc(SetStock), sku="oil", quantity_milli=10_000)
    group_buy_env.advance_time(1)
    for pieces, claimed in ((12_000, 0), (121, 0), (120, 120)):
        request_raw_share(group_buy_env, "cora", group_buy, ("oil", pieces))
        assert group_buy_env.view_group_buy("bert", group_buy)["products"][0]["claimed_pieces"] == claimed


def test_blocking_a_member_leaves_their_share_of_ordered_goods(group_buy_env: GroupBuyEnvironment) -> None:
    group_buy = group_buy_env.create_group_buy()
    group_buy_env.join(group_buy, cora=12, dora=12)
    group_buy_env.net.offline.add("anna")
    group_buy_env.close_group_buy(group_buy)
    group_buy_env.execute("bert", rpc(BlockBuyer), buyer="cora")
    assert group_buy_env.get_share_order("cora", group_buy)["status"] == "requested"
    group_buy_env.net.offline.remove("anna")
    group_buy_env.advance_time(30)
    assert group_buy_env.get_share_order("cora", group_buy)["status"] == "accepted"
