"""A guest who repeats valid actions changes nothing about who pays whom."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.joint_payments import collector
from coopnode.modules.joint_payments import rpc_schemas as schemas
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.cart import checkout
from coopnode.shop.orders import guest_quotas
from tests.modules.joint_payments.collecting_coop import PAN_MINOR, CollectingCoop, JointCart


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[CollectingCoop]:
    yield (members := CollectingCoop.create(tmp_path))
    members.env.net.close()


def submit(coop: CollectingCoop, cart: JointCart, seller: str, action: str, **fields: object) -> None:
    order = cart.orders[seller]
    kind = OrderEventKind(action)
    coop.env.post.execute(
        "bert", lambda tx, context: checkout.submit_buyer_event(tx, context, cart.token, order, kind, fields)
    )


def test_guest_leaves_room_for_the_receipt_of_a_refund(coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guest_quotas, "MAX_GUEST_EVENTS", 3)
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3 * PAN_MINOR)
    submit(coop, cart, "anna", "close_dispute")
    for action in ("close_dispute", "report_payment", "request_payment_link"):
        with pytest.raises(InvalidInputError, match="too often"):
            submit(coop, cart, "anna", action)
    for action in ("cancel", "withdraw", "receive", "request_return"):
        with pytest.raises(InvalidInputError, match="too often"):
            submit(coop, cart, "anna", action, lines=[[0, 1]])
    submit(coop, cart, "anna", "withdraw")
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    assert (coop.get_debt("anna"), coop.get_balance(cart)) == (0, 0)


def test_guest_cannot_keep_closing_a_dispute(coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checkout, "MAX_UNANSWERED_EVENTS", 1)
    cart = coop.check_out(anna=1, bert=1)
    submit(coop, cart, "anna", "close_dispute")
    with pytest.raises(NodeError, match="has answered"):
        submit(coop, cart, "anna", "close_dispute")


def test_collector_keeps_no_money_that_no_receipt_can_record(
    coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(collector, "MAX_MESSAGES_PER_SIDE", 3)
    cart = coop.check_out(anna=1, bert=1)
    submit(coop, cart, "anna", "comment", text="Hello")
    coop.import_transfer(cart, 2 * PAN_MINOR)
    assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["unpaid", "paid"], -PAN_MINOR)


@pytest.mark.parametrize("action", ["cancel", "withdraw"])
@pytest.mark.parametrize("paid_minor", [0, 6 * PAN_MINOR])
def test_guest_cannot_take_an_order_out_of_the_payment(
    coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch, action: str, paid_minor: int
) -> None:
    monkeypatch.setattr(guest_quotas, "MAX_PARTIAL_CANCELLATIONS", 3)
    cart = coop.check_out(anna=4, bert=2)
    if paid_minor:
        coop.import_transfer(cart, paid_minor)
    for _ in range(3):
        submit(coop, cart, "anna", action, lines=[[0, 1]])
    assert coop.get_balance(cart) == 3 * PAN_MINOR - paid_minor
    with pytest.raises(InvalidInputError, match="too often"):
        submit(coop, cart, "bert", action, lines=[[0, 1]])
    submit(coop, cart, "bert", action)
    assert coop.get_balance(cart) == PAN_MINOR - paid_minor
