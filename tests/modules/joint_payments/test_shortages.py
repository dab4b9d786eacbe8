"""A joint payment asks for no money for an order whose goods have run short, and keeps no other seller waiting."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.joint_payments.rpc_schemas import RecordJointPayment
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.cart.checkout import SellerOrderDraft, check_out, load_payables
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.filters import find_shortage
from coopnode.shop.payments import transfers
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.payments.schemas import JointPaymentSchema
from tests.modules.joint_payments.collecting_coop import (
    CUSTOMER,
    CollectingCoop,
    JointCart,
    render_confirmation,
    send_as_buyer,
)
from tests.modules.stripe.card_shop import CardShop
from tests.support.stripe_server import API_KEY, running_stripe


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[CollectingCoop]:
    yield (members := CollectingCoop.create(tmp_path))
    members.env.net.close()


def check_out_while_anna_is_away(coop: CollectingCoop, method: str = "transfer", cara: int = 1) -> JointCart:
    coop.run("anna", SetStock, sku="PAN", quantity_milli=1_000)
    coop.env.net.offline.add("anna")
    cart = coop.check_out(method, anna=3, cara=cara)
    coop.env.net.clock.tick(60)
    return cart


def get_joint(coop: CollectingCoop, cart: JointCart) -> JointPaymentSchema:
    joint: JointPaymentSchema = coop.view_as_buyer(cart.token)[0].joint_payment
    return joint


def get_asked_minor(coop: CollectingCoop, cart: JointCart) -> int:
    amount = get_joint(coop, cart).payment.amount_due
    return amount.minor if amount else 0


@pytest.mark.parametrize(("supplied", "rest_minor"), [(0, 0), (1, 1_190), (3, 3_570)])
def test_short_order_is_paid_once_its_total_is_known(coop: CollectingCoop, supplied: int, rest_minor: int) -> None:
    cart = check_out_while_anna_is_away(coop)
    coop.switch_on("anna")
    assert get_asked_minor(coop, cart) == 1_190
    email = render_confirmation(coop, cart.token)
    assert "Amount due: €11.90" in email
    assert "not included yet" in email
    send_as_buyer(coop, cart, get_joint(coop, cart).id, OrderEventKind.REPORT_PAYMENT)
    assert get_joint(coop, cart).reported_paid.minor == 1_190

    coop.import_transfer(cart, 1_190)
    assert coop.list_statuses(cart) == ["unpaid", "paid"]
    payment = get_joint(coop, cart).payment
    assert (payment.amount_due, payment.account, payment.awaits_stock) == (None, None, True)

    coop.run("anna", SetStock, sku="PAN", quantity_milli=supplied * 1_000)
    if supplied:
        coop.env.send_event("anna", cart.orders["anna"], "accept", lines=[[0, supplied]])
    else:
        coop.env.send_event("anna", cart.orders["anna"], "reject", reason="Sold out")
    assert get_asked_minor(coop, cart) == coop.get_balance(cart) == rest_minor
    assert "not included yet" not in render_confirmation(coop, cart.token)


def test_order_that_waits_for_its_money_does_not_wait_for_the_short_one(coop: CollectingCoop) -> None:
    cart = check_out_while_anna_is_away(coop, cara=5)
    coop.switch_on("anna")
    assert coop.env.view_order("cara", cart.orders["cara"])["status"] == "ordered"
    coop.import_transfer(cart, 5_950)
    assert coop.list_statuses(cart) == ["unpaid", "paid"]
    assert get_asked_minor(coop, cart) == 0
    coop.env.send_event("anna", cart.orders["anna"], "accept", lines=[[0, 1]])
    assert get_asked_minor(coop, cart) == 1_190


def test_buyer_who_has_paid_everything_is_not_told_to_wait(coop: CollectingCoop) -> None:
    cart = check_out_while_anna_is_away(coop)
    coop.switch_on("anna")
    coop.import_transfer(cart, 4_760)
    assert "Do not pay yet" not in render_confirmation(coop, cart.token)
    coop.env.send_event("anna", cart.orders["anna"], "accept", lines=[[0, 1]])
    assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["paid", "paid"], -2_380)


def test_transfer_file_leaves_out_the_short_order(coop: CollectingCoop) -> None:
    cart = check_out_while_anna_is_away(coop)
    coop.switch_on("anna")
    context = coop.env.net["bert"].context
    payable_ids = context.database.read(load_payables, context, cart.token)
    debtor = transfers.parse_party("Gil Guest", "DE89370400440532013000", "")
    file = context.database.read(transfers.build_transfer_file, context, payable_ids, debtor)
    assert [transfer.amount.minor for transfer in file.transfers] == [1_190]


def test_collector_has_to_say_which_amount_has_arrived(coop: CollectingCoop) -> None:
    cart = check_out_while_anna_is_away(coop)
    coop.switch_on("anna")
    with pytest.raises(InvalidInputError, match="Enter the amount"):
        coop.run("bert", RecordJointPayment, reference=cart.reference)
    coop.run("bert", RecordJointPayment, reference=cart.reference, amount="11.90")
    assert coop.list_statuses(cart) == ["unpaid", "paid"]


async def test_card_is_not_charged_for_the_short_order(coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_stripe(monkeypatch, coop.env.net["bert"].context.env.now_ms) as stripe:
        coop.run("bert", AddPaymentMethod, method={"kind": "stripe"}, api_key=API_KEY)
        cart = check_out_while_anna_is_away(coop, "stripe")
        shop = CardShop(coop.env, stripe, member="bert")
        await shop.poll(0)
        first_page = stripe.last_session
        coop.switch_on("anna")
        await shop.poll(1)
        assert first_page["status"] == "expired"

        send_as_buyer(coop, cart, get_joint(coop, cart).id, OrderEventKind.REQUEST_PAYMENT_LINK)
        await shop.poll(1)
        assert get_joint(coop, cart).payment.url == stripe.last_session["url"]
        await shop.pay()
        assert (stripe.last_session["amount_total"], coop.list_statuses(cart)) == (1_190, ["unpaid", "paid"])

        send_as_buyer(coop, cart, get_joint(coop, cart).id, OrderEventKind.REQUEST_PAYMENT_LINK)
        await shop.poll(1)
        assert stripe.last_session["status"] == "complete", "nothing is payable, so there is no new page"
        coop.env.send_event("anna", cart.orders["anna"], "accept", lines=[[0, 1]])
        await shop.pay()
        assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["paid", "paid"], 0)


@pytest.mark.parametrize("days", [0, 2])
@pytest.mark.parametrize("left", [0, 1])
def test_paid_order_that_has_run_short_needs_no_answer_from_the_guest(
    coop: CollectingCoop, left: int, days: int
) -> None:
    whisk = {"title": "Whisk", "price_minor": 500, "currency": "EUR", "tax_bp": 1_900}
    coop.run("anna", AddListing, sku="WHISK", listing=whisk, quantity_milli=20_000)
    coop.run("anna", SetStock, sku="PAN", quantity_milli=2_000)
    drafts = [
        SellerOrderDraft(
            coop.env.net[name].member_id, items, PriceLimit(3_380, "EUR", "pick-up"), payment_method="joint:transfer"
        )
        for name, items in (("anna", (("PAN", 2), ("WHISK", 2))), ("cara", (("PAN", 1),)))
    ]
    coop.env.post.execute("bert", lambda tx, context: check_out(tx, context, "token", drafts, CUSTOMER, {}))
    views = coop.view_as_buyer("token")
    cart = JointCart("token", views[0].joint_payment.payment.reference, {view.member_name: view.id for view in views})
    assert "not reserved" in views[0].history[-1].text
    coop.run("anna", SetStock, sku="PAN", quantity_milli=left * 1_000)
    coop.env.net.clock.tick(days * 24 * 60)

    coop.import_transfer(cart, 4_570)

    guest_view = coop.view_as_buyer(cart.token)[0]
    assert (guest_view.status, coop.get_balance(cart)) == ("ordered", 0)
    assert find_shortage(guest_view) is not None
    coop.env.net.clock.tick(10 * 24 * 60)
    coop.env.post.run_maintenance()
    coop.env.post.deliver_all()
    (waiting,) = coop.env.list_orders("anna", needs_action=True)["orders"]
    assert "left in stock" in str(coop.env.view_order("anna", waiting["id"])["warnings"])
    coop.env.send_event("anna", waiting["id"], "accept", lines=[[0, left], [1, 2]] if left else [[1, 2]])
    assert coop.list_statuses(cart) == ["paid", "paid"]
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (-1_190 * (2 - left), 1_000 + 1_190 * left)


def test_paid_order_that_the_seller_never_answers_becomes_a_refund(coop: CollectingCoop) -> None:
    coop.run("anna", SetStock, sku="PAN", quantity_milli=2_000)
    cart = coop.check_out(anna=2, cara=1)
    coop.run("anna", SetStock, sku="PAN", quantity_milli=1_000)
    coop.import_transfer(cart, 3_570)
    for days, balance_minor in ((29, 0), (2, -2_380)):
        coop.env.net.clock.tick(days * 24 * 60)
        coop.env.post.run_maintenance()
        coop.env.post.deliver_all()
        assert coop.get_balance(cart) == balance_minor
