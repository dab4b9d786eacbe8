"""One payment for several sellers: its outcomes, its limit, and members who are away, restored or dishonest."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.books.rpc_schemas import GetBookReport
from coopnode.modules.joint_payments import collector, hooks, seller
from coopnode.modules.joint_payments import rpc_schemas as schemas
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageThread
from coopnode.node.runtime.backups import other_copy
from coopnode.node.runtime.rpc_schemas import MergeOtherCopy
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.treasury import sales_reports
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.shop.cart import checkout
from coopnode.shop.orders import handlers, loading
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.automatic_texts import RUN_SHORT
from coopnode.shop.orders.batches.rpc_schemas import GetDeliveryList
from coopnode.shop.orders.rpc_schemas import BuyItems, EraseCustomerData, SubmitOrderAction
from coopnode.shop.orders.tables.order_rows import move_checkout
from coopnode.shop.payments import recording
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.treasury.rpc_schemas import GetStatement, MarkStatementPaid, RecordJournalEntry
from tests.modules.bills.billing_coop import COOP_IBAN
from tests.modules.books.bookkeeping import set_time
from tests.modules.joint_payments.collecting_coop import CollectingCoop, JointCart, render_confirmation, send_as_buyer
from tests.modules.stripe.card_shop import CardShop
from tests.shop.orders.amending import amend
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts, set_policy
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.message_recovery import back_up, restore
from tests.support.notifications import take_due_emails
from tests.support.order_environment import CUSTOMER
from tests.support.served_members import serve_member
from tests.support.stripe_server import API_KEY, running_stripe


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[CollectingCoop]:
    yield (members := CollectingCoop.create(tmp_path))
    members.env.net.close()


def list_tasks(coop: CollectingCoop) -> list[str]:
    context = coop.env.net["bert"].context
    return context.database.read(lambda tx: [title for title, count, *_ in hooks.list_tasks(tx, context) if count])


def test_cart_covers_only_sellers_with_a_license_consent_and_room(coop: CollectingCoop) -> None:
    assert coop.get_offer(anna=1, bert=1, cara=1).total.minor == 3_570
    assert coop.get_offer(anna=9, bert=1, cara=1).total.minor == 2_380
    coop.run("bert", AddPaymentMethod, method={"kind": "pickup"})
    assert [method.kind for method in coop.get_offer(anna=1, bert=1).methods] == ["transfer", "pickup"]
    assert len(coop.get_offer(anna=1, cara=1).methods) == 1, "the buyer never meets bert"
    coop.run("anna", schemas.GrantCollectingLicense, member="bert", limit="100")
    assert len(coop.get_offer(anna=1, bert=1).methods) == 1
    coop.run("bert", schemas.StopCollecting, member="cara")
    coop.run("anna", schemas.RevokeCollectingLicense, member="bert")
    assert coop.get_offer(anna=1, bert=1, cara=1) is None
    with pytest.raises(InvalidInputError, match="cannot be paid together"):
        coop.check_out(anna=1, bert=1)


def test_short_payment_pays_others_first_and_a_second_one_is_due_back(coop: CollectingCoop) -> None:
    cart = coop.check_out(bert=1, anna=2)
    coop.import_transfer(cart, 3_000)
    assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["partly_paid", "paid"], 570)
    coop.import_transfer(cart, 3_570)
    assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["paid", "paid"], -3_000)
    coop.import_transfer(cart, -3_000)
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (0, 2_380)
    assert coop.env.list_orders("bert", status="all")["total"] == 1, "the joint payment is no sale"


def test_seller_lowers_the_price_and_the_collector_pays_back(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, cara=1)
    with pytest.raises(InvalidInputError, match="bert records this order's payments"):
        coop.env.send_event("anna", cart.orders["anna"], "confirm_payment")
    coop.import_transfer(cart, 3_570)
    coop.give_discount("anna", cart, 500)
    assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["paid", "paid"], -500)
    assert list_tasks(coop) == ["Joint payments to refund"]
    with pytest.raises(InvalidInputError, match="would be due back"):
        coop.env.post.execute("bert", lambda tx, context: checkout.erase_guest_data(tx, context, cart.token))
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    assert list_tasks(coop) == []
    assert (coop.list_statuses(cart), coop.get_debt("anna"), coop.get_debt("cara")) == (["paid"] * 2, 1_880, 1_190)


def erase(coop: CollectingCoop, cart: JointCart) -> None:
    coop.env.post.execute("bert", lambda tx, context: checkout.erase_guest_data(tx, context, cart.token))


@pytest.mark.parametrize("is_canceled", [False, True])
def test_erasure_waits_for_a_reported_transfer_that_would_be_due_back(coop: CollectingCoop, is_canceled: bool) -> None:
    coop.env.net.offline.add("anna")
    cart = coop.check_out(anna=1, cara=1)
    send_as_buyer(coop, cart, coop.view_as_buyer(cart.token)[1].joint_payment.id, OrderEventKind.REPORT_PAYMENT)
    with pytest.raises(InvalidInputError, match="would be due back"):
        erase(coop, cart)
    coop.switch_on("anna")
    if is_canceled:
        coop.env.send_event("anna", cart.orders["anna"], "cancel")
        with pytest.raises(InvalidInputError, match="would be due back"):
            erase(coop, cart)
        coop.import_transfer(cart, 2_380)
        coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    erase(coop, cart)


def test_erasure_becomes_each_sellers_task_once_goods_and_money_are_settled(coop: CollectingCoop) -> None:
    def list_asked() -> list[str]:
        sales = {name: coop.env.list_orders(name, status="all")["orders"][0] for name in cart.orders}
        return sorted(name for name, sale in sales.items() if sale["next_action"] == "correct_customer")

    cart = coop.check_out(anna=1, bert=1, cara=1)
    coop.env.send_event("anna", cart.orders["anna"], "cancel")
    coop.import_transfer(cart, 2_380)
    erase(coop, cart)
    assert list_asked() == ["anna"]
    coop.env.send_event("bert", cart.orders["bert"], "shipment", status="shipped")
    assert list_asked() == ["anna", "bert"]
    coop.env.send_event("cara", cart.orders["cara"], "cancel")
    assert list_asked() == ["anna", "bert", "cara"]
    for name, thread_id in cart.orders.items():
        coop.run(name, EraseCustomerData, order=thread_id)
    coop.env.send_event("bert", cart.orders["bert"], "complete")
    assert list_asked() == []


def test_receipt_after_a_partial_return_shows_as_received(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=3, cara=1)
    coop.import_transfer(cart, 4_760)
    coop.env.send_event("anna", cart.orders["anna"], "shipment", status="shipped")
    coop.env.send_event("anna", cart.orders["anna"], "receive_return", lines=[[0, 1]])
    send_as_buyer(coop, cart, cart.orders["anna"], OrderEventKind.RECEIVE)
    assert coop.view_as_buyer(cart.token)[0].display_status == "received"


def test_buyer_who_also_pays_the_seller_gets_it_back_from_the_collector(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, cara=1)
    coop.import_transfer(cart, 2_380)
    coop.env.send_event("anna", cart.orders["anna"], "confirm_payment", amount_minor=1_190, method="cash")
    coop.import_transfer(cart, -1_190)
    assert (coop.list_statuses(cart), coop.get_balance(cart), coop.get_debt("anna")) == (["paid"] * 2, 0, 0)


@pytest.mark.parametrize("is_revoked", [False, True])
def test_buyer_pays_while_a_seller_is_away(coop: CollectingCoop, is_revoked: bool) -> None:
    coop.env.net.offline.add("anna")
    cart = coop.check_out(anna=2, cara=1)
    assert "Amount due: €35.70" in render_confirmation(coop, cart.token)
    coop.import_transfer(cart, 3_570)
    assert coop.get_balance(cart) == 0
    if is_revoked:
        coop.run("anna", schemas.RevokeCollectingLicense, member="bert")
    coop.switch_on("anna")
    outcome = coop.view_as_buyer(cart.token)[0].status, coop.get_balance(cart), coop.get_debt("anna")
    assert outcome == (("quoted", -2_380, 0) if is_revoked else ("accepted", 0, 2_380))


@pytest.mark.parametrize(("comes_back", "last_day"), [(True, "2027-12-08"), (False, "2027-12-31")])
def test_money_for_an_order_that_is_never_placed_becomes_a_refund(
    coop: CollectingCoop, comes_back: bool, last_day: str
) -> None:
    coop.env.net.offline.add("anna")
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    if comes_back:
        coop.run("anna", SetStock, sku="PAN", quantity_milli=1_000)
        coop.switch_on("anna")
    for time, balance_minor in (("08:00", -1_190 if comes_back else 0), ("10:00", -2_380)):
        set_time(coop.env, f"{last_day}T{time}Z")
        coop.env.post.run_maintenance("bert")
        assert coop.get_balance(cart) == balance_minor
    coop.switch_on("anna")
    assert coop.env.view_order("anna", cart.orders["anna"])["status"] == "canceled"


def test_buyer_is_not_told_that_they_have_canceled_an_expired_order(coop: CollectingCoop) -> None:
    context = coop.env.net["bert"].context
    context.config = replace(context.config, smtp_server="127.0.0.1:1")
    coop.env.net.offline.add("anna")
    coop.import_transfer(coop.check_out(anna=2, bert=1), 3_570)
    set_time(coop.env, "2027-12-31T10:00Z")
    coop.env.post.run_maintenance("bert")
    emails = {email.subject: email.body["text"] for email in context.database.write(take_due_emails, context, "")}
    assert "not confirmed in time" in emails["Your order at anna was canceled."]


def test_email_about_a_changed_order_has_the_shortage_and_the_chosen_shipping(coop: CollectingCoop) -> None:
    coop.run("bert", SetShippingMethod, name="van", fee_minor=300, currency="EUR")
    coop.run("bert", SetStock, sku="PAN", quantity_milli=1_000)
    cart = coop.check_out("transfer", "van", anna=1, bert=2)
    text = render_confirmation(coop, cart.token)
    for expected in ("needs your approval", "1 × Pan (instead of 2)", "Total: €14.90", "within 7 days"):
        assert expected in text


def test_payment_during_one_sellers_shortage_serves_the_others_and_the_rest_is_due_back(coop: CollectingCoop) -> None:
    context = coop.env.net["anna"].context
    context.config = replace(context.config, auto_accept_orders=False)
    cart = coop.check_out(anna=3, cara=1)
    coop.env.send_event("anna", cart.orders["anna"], "comment", text=RUN_SHORT)
    assert coop.get_balance(cart) == 4_760
    coop.import_transfer(cart, 4_760)
    assert coop.env.view_order("cara", cart.orders["cara"])["payment"]["status"] == "paid"
    coop.env.send_event("anna", cart.orders["anna"], "accept", lines=[[0, 1]])
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (-2_380, 1_190)
    assert list_tasks(coop) == ["Joint payments to refund"]


@pytest.mark.parametrize("paid_on", ["2028-01-10", "2029-01-10"])
def test_payment_after_all_orders_have_expired_is_due_back(coop: CollectingCoop, paid_on: str) -> None:
    cart = coop.check_out(anna=1, cara=1)
    for day in ("2028-01-05", paid_on):
        set_time(coop.env, f"{day}T09:00Z")
        coop.env.post.run_maintenance()
        coop.env.post.deliver_all()
    assert coop.env.view_order("anna", cart.orders["anna"])["display_status"] == "expired"
    coop.import_transfer(cart, 2_380, paid_on)
    assert (coop.get_balance(cart), list_tasks(coop)) == (-2_380, ["Joint payments to refund"])


def test_buyer_gets_one_email_for_each_payment_and_refund(coop: CollectingCoop) -> None:
    context = coop.env.net["bert"].context
    context.config = replace(context.config, smtp_server="127.0.0.1:1")

    def take_subjects() -> list[str]:
        return [email.subject for email in context.database.write(take_due_emails, context, "") if email.recipient]

    cart = coop.check_out(anna=2, cara=1)
    take_subjects()
    for day in ("2027-11-30", "2027-12-01"):
        coop.import_transfer(cart, 3_570, day)
        assert take_subjects() == ["bert received your payment of €35.70."]
    coop.import_transfer(cart, -3_570)
    assert take_subjects() == ["bert sent you a refund of €35.70."]
    for name in cart.orders:
        coop.cancel_and_refund(name, cart, lines=[[0, 1]])
    take_subjects()
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    assert take_subjects() == ["bert sent you a refund of €23.80."]


def test_unpaid_orders_take_only_half_of_the_limit(coop: CollectingCoop) -> None:
    coop.check_out(anna=4, bert=1)
    paid, rejected = (coop.check_out(anna=2, bert=1) for _ in range(2))
    assert coop.view_as_buyer(paid.token)[0].status == "ordered"
    coop.import_transfer(paid, 3_570)
    assert coop.view_as_buyer(paid.token)[0].status == "accepted"
    coop.import_transfer(rejected, 1_500)
    coop.env.send_event("anna", rejected.orders["anna"], "reject", reason="No")
    assert (coop.get_balance(rejected), coop.get_debt("anna")) == (-310, 2_380)


def test_seller_enforces_the_limit_until_the_money_arrives(coop: CollectingCoop) -> None:
    coop.env.net.offline.add("anna")
    carts = [coop.check_out(anna=5, bert=1) for _ in range(3)]
    for cart in carts:
        coop.run("bert", schemas.RecordJointPayment, reference=cart.reference)
    coop.switch_on("anna")
    assert sorted(map(coop.get_balance, carts)) == [-5_950, -5_950, 0]
    assert (coop.get_debt("anna"), coop.get_offer(anna=5, bert=1)) == (5_950, None)
    with pytest.raises(InvalidInputError, match=r"up to €59\.50"):
        coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="60")
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="20")
    coop.run("bert", schemas.ConfirmRemittance, member="anna", amount="5", repayment=True)
    set_time(coop.env, "2028-01-05T09:00Z")
    publish_all_accounts(coop.env.post)
    (statement,) = coop.run("anna", GetStatement, period="2027-12")["statements"]
    assert {row["kind"]: row["total"]["minor"] for row in statement["sections"]} == {"collected": 4_450, "fees": -298}
    assert (statement["sold"]["minor"], statement["collected_by_others"]["minor"]) == (0, 4_450)
    (public,) = coop.run("cara", GetStatement, period="2027-12", member="anna")["statements"]
    assert [row["kind"] for row in public["sections"]] == ["collected", "fees"]
    assert coop.get_debt("anna") == 4_450
    coop.settle("2027-12")
    assert coop.get_debt("anna") == 0


def test_neither_side_can_deny_a_receipt(coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    cart = coop.check_out(anna=1, cara=1)
    coop.run("anna", schemas.RevokeCollectingLicense, member="bert")
    monkeypatch.setattr(seller, "iter_debt_changes", lambda _order: [])
    coop.import_transfer(cart, 2_380)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, amount="23.80")
    assert [view.payment.status for view in coop.view_as_buyer(cart.token)] == ["paid"] * 2
    assert coop.get_debt("anna") == 1_190


@pytest.mark.parametrize("has_checkout", [False, True])
def test_restored_collector_gets_the_payment_back_from_the_sellers(coop: CollectingCoop, has_checkout: bool) -> None:
    if not has_checkout:
        back_up(coop.env, "bert")
    cart = coop.check_out(anna=2, cara=1)
    if has_checkout:
        back_up(coop.env, "bert")
    coop.import_transfer(cart, 3_570)
    coop.cancel_and_refund("anna", cart, lines=[[0, 1]])
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    publish_all_accounts(coop.env.post)
    before = coop.get_tables("bert", "2027")["accounts"]
    restore(coop.env, "bert")
    assert (coop.get_balance(cart), coop.get_debt("anna"), coop.get_debt("cara")) == (0, 1_190, 1_190)
    coop.import_transfer(cart, 3_570)
    assert (coop.get_balance(cart), coop.get_tables("bert", "2027")["accounts"]) == (0, before)


def test_erasing_the_guest_keeps_the_debt_and_its_proof(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, cara=1)
    coop.import_transfer(cart, 2_380)
    assert "Gil" in coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["customer"]
    coop.env.post.execute("bert", lambda tx, context: checkout.erase_guest_data(tx, context, cart.token))
    coop.env.post.run_maintenance()
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="10")
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (0, 190)
    assert not coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["customer"]


def test_guest_is_kept_until_their_refund_is_paid(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, cara=1)
    coop.import_transfer(cart, 3_000)
    set_time(coop.env, "2029-01-05T09:00Z")
    coop.env.post.run_maintenance()
    assert "Gil" in coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["customer"]
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    set_time(coop.env, "2029-08-05T09:00Z")
    coop.env.post.run_maintenance()
    assert not coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["customer"]


def test_driver_collects_the_whole_cart_at_the_door(coop: CollectingCoop) -> None:
    coop.run("bert", SetShippingMethod, name="van", fee_minor=0, currency="EUR")
    coop.run("bert", AddPaymentMethod, method={"kind": "door"})
    cart = coop.check_out("door", "van", anna=2, bert=1)
    coop.env.send_event("anna", cart.orders["anna"], "shipment")
    assert coop.env.send_event("anna", cart.orders["anna"], "invoice")["payment"]["account"] is None
    assert [stop["to_collect"]["minor"] for stop in coop.run("bert", GetDeliveryList)["stops"]] == [3_570]
    assert not list_tasks(coop)
    coop.env.send_event("bert", cart.orders["bert"], "shipment", status="delivered")
    assert list_tasks(coop) == ["Joint payments to follow up"]
    coop.run("bert", schemas.RecordJointPayment, reference=cart.reference)
    assert coop.list_statuses(cart) == ["paid"] * 2
    assert ("Cash", 3_570) in coop.get_tables("bert", "2027")["payments"]


async def test_one_card_payment_and_its_refund(coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_stripe(monkeypatch, coop.env.net["bert"].context.env.now_ms) as stripe:
        coop.run("bert", AddPaymentMethod, method={"kind": "stripe"}, api_key=API_KEY)
        cart = coop.check_out("stripe", anna=2, bert=1)
        shop = CardShop(coop.env, stripe, member="bert")
        await shop.pay()
        assert (stripe.last_session["amount_total"], coop.list_statuses(cart)) == (3_570, ["paid"] * 2)
        coop.cancel_and_refund("anna", cart)
        coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
        assert coop.get_balance(cart) == -2_380, "until Stripe has confirmed it"
        await shop.poll()
        assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["refunded", "paid"], 0)


def test_treasury_pays_a_seller_only_after_the_collector_has_paid_in(coop: CollectingCoop) -> None:
    coop.import_transfer(coop.check_out(anna=2, bert=1), 3_570)
    publish_all_accounts(coop.env.post)
    tables = coop.run("cara", GetBookReport, period="2027-12", coop=True)["tables"]
    balances = {row["labels"][0]: row["amounts"][0]["minor"] for row in tables["member_balances"]["rows"]}
    assert balances == {"anna": -2_380, "bert": 2_380}
    assert coop.run("anna", GetStatement, period="2027-12")["statements"][0]["awaited_member_name"] == "bert"
    with pytest.raises(InvalidInputError, match="awaits this money from bert"):
        coop.run("cara", MarkStatementPaid, member="anna", period="2027-12")
    with pytest.raises(InvalidInputError, match="awaits this money from bert"):
        coop.run("cara", RecordJournalEntry, kind="payout", amount="1", member="anna", period="2027-12")
    coop.run("cara", RecordJournalEntry, kind="payment", amount="10", member="bert", period="2027-12")
    settled = coop.run("cara", MarkStatementPaid, member="anna", period="2027-12")
    assert (settled["amount"]["minor"], settled["withheld"]["minor"], coop.get_debt("anna")) == (881, 1_380, 1_380)
    coop.settle("2027-12")
    assert coop.get_debt("anna") == 0


def test_seller_who_keeps_changing_an_order_does_not_hide_anothers_refund(
    coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(handlers, "MAX_MESSAGES_PER_SIDE", 8)
    cart = coop.check_out(anna=2, cara=1)
    report_cash(coop, cart.orders["anna"], *[1] * 5)
    coop.import_transfer(cart, 3_565)
    coop.cancel_and_refund("cara", cart)
    assert coop.get_balance(cart) == -1_190
    assert coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["version"] > 2 * 8


def report_cash(coop: CollectingCoop, order: str, *amounts_minor: int) -> None:
    for amount_minor in amounts_minor:
        coop.env.send_event("anna", order, "confirm_payment", amount_minor=amount_minor, method="cash")


@pytest.mark.parametrize("is_sent", [False, True])
@pytest.mark.parametrize("cause", ["refund", "overpayment"])
def test_money_that_was_due_back_pays_an_order_only_with_consent(
    coop: CollectingCoop, cause: str, is_sent: bool
) -> None:
    cart = coop.check_out(cara=1, anna=1, bert=1)
    order = cart.orders["anna"]
    if cause == "refund":
        coop.import_transfer(cart, 3_570)
    report_cash(coop, order, 1_190)
    if cause == "overpayment":
        coop.import_transfer(cart, 3_570)
    assert coop.get_balance(cart) == -1_190
    report_cash(coop, order, -1_190)
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (0, 0)
    assert list_tasks(coop) == ["Joint payments to follow up"]
    if is_sent:
        coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, amount="11.90")
        with pytest.raises(InvalidInputError, match="no refund that its orders need"):
            coop.run("bert", schemas.ApplyJointRefund, reference=cart.reference)
        assert (coop.get_balance(cart), coop.get_debt("anna")) == (1_190, 0)
        coop.import_transfer(cart, 1_190)
    else:
        coop.run("bert", schemas.ApplyJointRefund, reference=cart.reference)
    assert (coop.list_statuses(cart), coop.get_debt("anna"), list_tasks(coop)) == (["paid"] * 3, 1_190, [])


@pytest.mark.parametrize(("price_minor", "status"), [(1_235, "paid"), (2_000, "partly_paid")])
def test_small_addition_is_paid_from_a_larger_refund(coop: CollectingCoop, price_minor: int, status: str) -> None:
    cart = coop.check_out(cara=1, anna=1)
    coop.import_transfer(cart, 2_380)
    coop.cancel_and_refund("cara", cart)
    order = cart.orders["anna"]
    sku = coop.env.view_order("anna", order)["lines"][0]["sku"]
    coop.run("anna", AmendOrder, order=order, changes={"prices": {sku: price_minor}})
    amendment = coop.env.view_order("anna", order)["pending_amendment"]["id"]
    send_as_buyer(coop, cart, order, OrderEventKind.ACCEPT_AMENDMENT, amendment=amendment)
    assert (coop.list_statuses(cart)[1], coop.get_balance(cart)) == (status, price_minor - 2_380)


@pytest.mark.parametrize(("first", "second"), [({}, {"method": "cash"}), ({"method": "cash"}, {}), ({}, {})])
def test_order_is_refunded_only_once(coop: CollectingCoop, first: dict[str, str], second: dict[str, str]) -> None:
    cart = coop.check_out(anna=1, bert=1)
    order = cart.orders["anna"]
    coop.import_transfer(cart, 2_380)
    set_time(coop.env, "2028-01-05T09:00Z")
    assert coop.env.send_event("anna", order, "cancel")["next_action"] == "refund"
    assert coop.get_balance(cart) == 0
    with pytest.raises(InvalidInputError, match="would be due back"):
        erase(coop, cart)
    coop.env.send_event("anna", order, "refund", **first)
    with pytest.raises(InvalidInputError):
        coop.env.send_event("anna", order, "refund", amount_minor=1_190, **second)
    debt_minor = 1_190 if first else 0
    assert (coop.get_debt("anna"), coop.get_balance(cart)) == (debt_minor, debt_minor - 1_190)
    publish_all_accounts(coop.env.post)
    books = coop.ask_hledger("anna", "2027-12-01..2028-01-31")
    assert (books["Assets:Co-op clearing account"], books["Assets:Accounts receivable"]) == (debt_minor, 0)


@pytest.mark.parametrize("passed_on", ["directly", "on a statement", "on a statement, with a backdated refund"])
def test_money_that_has_reached_one_seller_pays_another_only_with_consent(coop: CollectingCoop, passed_on: str) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 1_190)
    coop.import_transfer(cart, 1)  # so that bert's order does not expire
    if passed_on == "directly":
        coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="11.90")
    if "backdated" in passed_on:
        coop.env.net.offline.add("anna")
        coop.cancel_and_refund("anna", cart)
    if "statement" in passed_on:
        set_time(coop.env, "2028-01-05T09:00Z")
    if "backdated" in passed_on:
        coop.switch_on("anna")
    else:
        coop.cancel_and_refund("anna", cart)
    view = coop.run("bert", schemas.GetJointPayment, reference=cart.reference)
    assert (view["releasable"]["minor"], coop.list_statuses(cart)[1]) == (1_189, "partly_paid")
    assert "no longer hold €11.90" in view["advances"][0]
    coop.run("bert", schemas.ApplyJointRefund, reference=cart.reference)
    assert (coop.list_statuses(cart)[1], coop.get_balance(cart)) == ("paid", -1)


def test_refund_of_an_earlier_month_is_advanced_only_on_purpose_and_kept_from_the_next_payout(
    coop: CollectingCoop,
) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.settle("2027-12")
    report_cash(coop, cart.orders["anna"], 1_190)
    coop.env.send_event("anna", cart.orders["anna"], "refund")
    with pytest.raises(InvalidInputError, match=r"no longer hold €11\.90 of the refund from anna"):
        coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, amount="11.90")

    set_time(coop.env, "2028-02-05T09:00Z")
    coop.import_transfer(coop.check_out(anna=3, bert=1), 4_760, "2028-02-05")
    publish_all_accounts(coop.env.post)
    coop.run("cara", MarkStatementPaid, member="bert", period="2028-02")
    assert coop.run("cara", MarkStatementPaid, member="anna", period="2028-02")["withheld"]["minor"] == 1_190


def test_refund_approved_before_the_month_ends_is_no_advance(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    coop.cancel_and_refund("anna", cart)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.cancel_and_refund("bert", cart)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["refunded"] * 2, 0)


@pytest.mark.parametrize("kind", [OrderEventKind.CANCEL, OrderEventKind.WITHDRAW])
@pytest.mark.parametrize("has_shipped", [False, True])
def test_refund_waits_for_the_sellers_answer(coop: CollectingCoop, kind: OrderEventKind, has_shipped: bool) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    coop.env.net.offline.add("anna")
    send_as_buyer(coop, cart, cart.orders["anna"], kind)
    assert coop.get_balance(cart) == 0
    if has_shipped:
        coop.env.send_event("anna", cart.orders["anna"], "shipment")
    coop.switch_on("anna")
    if not has_shipped:
        coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (0, 1_190 if has_shipped else 0)


def test_acceptance_that_crosses_a_refunded_cancellation_is_unpaid(coop: CollectingCoop) -> None:
    anna = coop.env.net["anna"].context
    anna.config = replace(anna.config, auto_accept_orders=False)
    cart = coop.check_out(anna=1, bert=1)
    order = cart.orders["anna"]
    coop.import_transfer(cart, 2_380)
    assert coop.list_statuses(cart) == ["paid"] * 2
    coop.env.net.offline.add("anna")
    send_as_buyer(coop, cart, order, OrderEventKind.CANCEL)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    coop.env.send_event("anna", order, "accept")
    with pytest.raises(InvalidInputError, match="paid"):
        coop.env.send_event("anna", order, "shipment")
    coop.switch_on("anna")
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (0, 0)


def test_receipt_that_crosses_a_cancellation_comes_back_by_itself(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.env.net.offline.add("anna")
    coop.env.send_event("anna", cart.orders["anna"], "cancel", lines=[[0, 1]])
    coop.import_transfer(cart, 3_570)
    assert coop.get_balance(cart) == 0
    coop.switch_on("anna")
    assert (coop.list_statuses(cart), coop.get_balance(cart), coop.get_debt("anna")) == (["paid"] * 2, -1_190, 1_190)


def test_reversed_transfer_is_followed_up_until_its_orders_are_canceled(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    payment_id = bytes.fromhex(coop.view_as_buyer(cart.token)[0].joint_payment.id)
    reversal = recording.ReportedTransaction("1", -2_380, "EUR", "transfer")
    coop.env.post.execute(
        "bert", lambda tx, context: recording.record_payment(MessageBox(tx, context), payment_id, reversal)
    )
    assert list_tasks(coop) == ["Joint payments to follow up"]
    coop.cancel_and_refund("anna", cart)
    assert list_tasks(coop) == ["Joint payments to follow up"]
    coop.cancel_and_refund("bert", cart)
    assert (list_tasks(coop), coop.get_debt("anna")) == ([], 0)


def test_one_orders_money_does_not_secure_anothers_refund(coop: CollectingCoop) -> None:
    carts = []
    for day in ("2027-12-02", "2028-01-05"):
        set_time(coop.env, f"{day}T09:00Z")
        carts.append(coop.check_out(anna=1, bert=1))
        coop.import_transfer(carts[-1], 2_380, day)
    for cart in carts:
        coop.cancel_and_refund("anna", cart)
    views = [coop.run("bert", schemas.GetJointPayment, reference=cart.reference) for cart in carts]
    assert [len(view["advances"]) for view in views] == [1, 0]


def test_refund_of_takings_that_never_arrived_is_due_only_once_they_are_paid_in(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.cancel_and_refund("anna", cart)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, amount="23.80")
    publish_all_accounts(coop.env.post)
    assert coop.get_debt("anna") == 0
    with pytest.raises(InvalidInputError, match="awaits this money from bert"):
        coop.run("cara", MarkStatementPaid, member="anna", period="2028-01")
    coop.run("cara", MarkStatementPaid, member="bert", period="2027-12")
    paid = coop.run("cara", MarkStatementPaid, member="anna", period="2028-01")["amount"]["minor"]
    assert coop.get_debt("anna") == -paid > 2_000


def test_seller_who_refunds_without_reporting_it_is_not_paid(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    for _ in range(2):
        coop.run(
            "anna",
            SubmitOrderAction,
            order=cart.orders["anna"],
            action="refund",
            data={"amount_minor": 2_380},
            keep_price=True,
        )
    coop.cancel_and_refund("anna", cart, lines=[[0, 1]])
    build_entry = sales_reports.build_account_entry

    def omit_credits(sold: list[RecognizedSale], bought: list[RecognizedSale]) -> sales_reports.AccountEntry:
        return build_entry([sale for sale in sold if sale.statement_minor >= 0], bought)

    with patch.object(sales_reports, "build_account_entry", omit_credits):
        publish_all_accounts(coop.env.post)
        result = coop.run("bert", GetStatement, period="2027-12")
    (statement,) = result["statements"]
    assert result["discrepancies"]
    assert statement["collected_for_others"]["minor"] == 1_190


def test_set_off_does_not_free_the_limit_of_a_collector_who_has_paid_nothing(coop: CollectingCoop) -> None:
    set_policy(coop.env.net, "central_billing", "yes")
    coop.import_transfer(coop.check_out(cara=1, bert=1), 2_380)
    limit = {"max_total_minor": 2_380, "currency": "EUR", "shipping_method": "pick-up"}
    order = coop.run("cara", BuyItems, member="anna", items=[["PAN", 2]], customer=CUSTOMER, price_limit=limit)["id"]
    coop.env.send_event("anna", order, "shipment", status="ready")
    coop.env.send_event("cara", order, "receive")
    publish_all_accounts(coop.env.post)
    assert coop.run("cara", MarkStatementPaid, member="cara", period="2027-12")["amount"]["minor"] < 0
    assert coop.get_debt("cara") == 1_190


def test_neither_side_can_date_money_before_the_order(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, cara=1)
    coop.run("bert", schemas.RecordJointPayment, reference=cart.reference, date="2027-03-01")
    coop.run("cara", schemas.ConfirmRemittance, member="bert", amount="5", date="2027-06-01")
    for name, period in (("anna", "2027-03"), ("bert", "2027-06")):
        assert coop.run(name, GetBookReport, period=period)["tables"]["payments"]["rows"] == []


def test_receipts_for_a_returning_seller_have_the_dates_of_the_payments(coop: CollectingCoop) -> None:
    coop.env.net.offline.add("anna")
    cart = coop.check_out(anna=2, bert=1)
    set_time(coop.env, "2027-12-04T09:00Z")
    coop.import_transfer(cart, 2_000, "2027-12-02")
    coop.import_transfer(cart, 1_570, "2027-12-03")
    coop.switch_on("anna")
    (row,) = coop.run("anna", GetBookReport, period="2027-12-02..2027-12-02")["tables"]["payments"]["rows"]
    assert row["amounts"][0]["minor"] == 2_000 - 1_190


def test_payment_at_the_door_becomes_a_transfer_when_the_driver_no_longer_comes(coop: CollectingCoop) -> None:
    coop.run("bert", SetShippingMethod, name="van", fee_minor=0, currency="EUR")
    coop.run("bert", AddPaymentMethod, method={"kind": "door"})
    cart = coop.check_out("door", "van", anna=2, bert=1)
    assert "can no longer pay you" in str(coop.env.send_event("bert", cart.orders["bert"], "cancel")["warnings"])
    payment = coop.view_as_buyer(cart.token)[0].joint_payment.payment
    assert (payment.method.kind, payment.amount_due.minor, bool(payment.account)) == ("transfer", 2_380, True)
    assert list_tasks(coop) == ["Joint payments to follow up"]
    coop.import_transfer(cart, 2_380)
    assert not list_tasks(coop)
    assert coop.list_statuses(cart)[0] == "paid"


def test_canceling_an_invented_order_draws_no_fee_from_the_treasury(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.env.send_event("anna", cart.orders["anna"], "cancel")
    publish_all_accounts(coop.env.post)
    with pytest.raises(InvalidInputError, match="awaits this money from anna"):
        coop.run("cara", MarkStatementPaid, member="anna", period="2028-01")
    coop.settle("2027-12")
    assert coop.run("cara", MarkStatementPaid, member="anna", period="2028-01")["amount"]["minor"] == 119


def test_refund_pays_the_other_orders_first_and_leaves_a_late_entry_its_date(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=2)
    coop.import_transfer(cart, 1_190)
    set_time(coop.env, "2027-12-04T09:00Z")
    coop.cancel_and_refund("anna", cart)
    assert coop.list_statuses(cart) == ["refunded", "partly_paid"]
    coop.import_transfer(cart, 1_190, "2027-12-02")
    view = coop.view_as_buyer(cart.token)[1]
    assert view.payment.transactions[-1].paid_ms == view.joint_payment.payment.transactions[-1].paid_ms


def test_refund_is_the_collectors_also_while_money_waits_for_another_seller(coop: CollectingCoop) -> None:
    coop.env.net.offline.add("anna")
    cart = coop.check_out(anna=2, cara=1)
    coop.import_transfer(cart, 3_570)
    coop.cancel_and_refund("cara", cart)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    history = [event.description for event in coop.view_as_buyer(cart.token)[1].history]
    assert history[-2:] == [
        "Refund of €11.90 approved, to be paid by the collecting shop",
        "The collecting shop has paid a refund for this cart",
    ]


def test_foreign_currency_is_refunded_by_hand(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    payment_id = bytes.fromhex(coop.view_as_buyer(cart.token)[0].joint_payment.id)
    yen = recording.ReportedTransaction("1", 4_000, "JPY", "transfer")
    coop.env.post.execute(
        "bert", lambda tx, context: recording.record_payment(MessageBox(tx, context), payment_id, yen)
    )
    for currency, message in (("JPY", "up to"), ("CHF", "No refund is due")):
        with pytest.raises(InvalidInputError, match=message):
            coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, currency=currency, amount="4001")
    for amount in ("1000", ""):
        assert list_tasks(coop)
        coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, currency="jpy", amount=amount)
    assert (list_tasks(coop), coop.get_balance(cart)) == ([], 2_380)


def test_reported_transfer_keeps_the_orders_longer_but_pays_nothing(coop: CollectingCoop) -> None:
    coop.run("bert", AddPaymentMethod, method={"kind": "transfer", "name": "Bank", "iban": COOP_IBAN, "due_days": 7})
    cart = coop.check_out("Bank", anna=1, bert=1)
    views = coop.view_as_buyer(cart.token)
    joint = views[0].joint_payment
    assert joint.payment.due_ms == min(view.payment.due_ms for view in views)
    before = coop.env.view_order("anna", cart.orders["anna"])
    report = {"access_token": cart.token, "thread_id": joint.id, "kind": OrderEventKind.REPORT_PAYMENT, "fields": {}}
    coop.env.post.execute("bert", checkout.submit_buyer_event, **report)
    after = coop.env.view_order("anna", cart.orders["anna"])
    assert after["expires_at_ms"] > before["expires_at_ms"]
    assert (after["next_action"], coop.get_debt("anna"), list_tasks(coop)) == ("", 0, ["Joint payments to follow up"])
    coop.env.send_event("bert", cart.orders["bert"], "cancel")
    coop.run("bert", schemas.RecordJointPayment, reference=cart.reference)
    assert (coop.get_balance(cart), list_tasks(coop)) == (0, [])


async def test_pages_explain_a_refund_that_is_due_and_a_debt_that_waits(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.env.send_event("anna", cart.orders["anna"], "cancel")
    coop.env.send_event("anna", cart.orders["anna"], "refund", amount_minor=2_000)
    publish_all_accounts(coop.env.post)
    async with serve_member(coop.env.net, "anna") as node:
        admin = await log_in_admin(node)
        assert "Through the collecting shop" in parse_page(await admin.get(f"/admin/orders/{cart.orders['anna']}")).text
        text = parse_page(await admin.get("/admin/treasury/statement?period=2028-01")).text
        assert "Nothing is due now." in text
        assert "only after payment from bert" in text


def test_coop_without_a_treasurer_settles_earlier_months_directly(coop: CollectingCoop) -> None:
    appoint_treasurer(coop.env.net, "cara", until_ms=1)
    assert list_tasks(coop) == []
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    assert list_tasks(coop) == ["Collected money to settle without a treasurer"]
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.import_transfer(coop.check_out(anna=1, bert=1), 2_380, "2028-01-05")
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="30")
    with pytest.raises(InvalidInputError, match=r"up to €5\.70"):
        coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="5.71")
    set_time(coop.env, "2028-02-05T09:00Z")
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="5.70")
    assert coop.get_debt("anna") == 0
    assert list_tasks(coop) == []
    with pytest.raises(InvalidInputError, match="owes you nothing"):
        coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="1")

    coop.cancel_and_refund("anna", cart)
    set_time(coop.env, "2028-03-05T09:00Z")
    coop.run("bert", schemas.ConfirmRemittance, member="anna", amount="23.80", repayment=True)
    assert coop.get_debt("anna") == 0

    appoint_treasurer(coop.env.net, "cara")
    set_time(coop.env, "2028-04-05T09:00Z")
    for month in ("2027-12", "2028-01", "2028-02", "2028-03"):
        coop.settle(month)
    assert coop.get_debt("anna") == 0


async def test_statements_do_not_demand_money_that_is_paid_directly(coop: CollectingCoop) -> None:
    appoint_treasurer(coop.env.net, "cara", until_ms=1)
    coop.import_transfer(coop.check_out(anna=2, bert=1), 3_570)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="23.80")
    set_time(coop.env, "2028-02-05T09:00Z")
    publish_all_accounts(coop.env.post)
    for period, collected_minor in (("2027-12", 2_380), ("2028-01", -2_380), ("2027", 2_380)):
        (row,) = coop.run("anna", GetStatement, period=period)["statements"]
        assert row["balance"]["minor"] == collected_minor - row["fee"]["minor"]
        assert row["outstanding"]["minor"] == row["payable"]["minor"] == -row["fee"]["minor"]
    async with serve_member(coop.env.net, "anna") as node:
        admin = await log_in_admin(node)
        assert "unpaid statement for 2028-01" not in parse_page(await admin.get("/admin")).text
        text = parse_page(await admin.get("/admin/treasury/statement?period=2028-01")).text
        assert "collected money is paid directly" in text
        assert "Ask the treasurer" not in text


def test_statement_that_a_former_treasurer_has_settled_stays_settled(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.settle("2027-12")
    set_time(coop.env, "2028-02-05T09:00Z")
    with patch("coopnode.shop.treasury.reports.has_treasurer", return_value=False):
        (row,) = coop.run("anna", GetStatement, period="2027-12")["statements"]
        assert row["outstanding"]["minor"] == 0
        coop.cancel_and_refund("anna", cart)
        assert coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["advances"]


@pytest.mark.parametrize("is_approved_first", [False, True])
@pytest.mark.parametrize("canceled_index", [0, 1])
def test_collector_who_keeps_a_refund_back_can_pay_it(
    coop: CollectingCoop, canceled_index: int, is_approved_first: bool
) -> None:
    appoint_treasurer(coop.env.net, "cara", until_ms=1)
    carts = [coop.check_out(anna=1, bert=1) for _ in range(2)]
    for cart in carts:
        coop.import_transfer(cart, 2_380)
    canceled = carts[canceled_index]
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.env.send_event("anna", canceled.orders["anna"], "cancel")
    if is_approved_first:
        coop.env.send_event("anna", canceled.orders["anna"], "refund")
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="11.90")
    if not is_approved_first:
        coop.env.send_event("anna", canceled.orders["anna"], "refund")
    coop.run("bert", schemas.RefundJointPayment, reference=canceled.reference)
    assert (coop.get_balance(canceled), coop.get_debt("anna")) == (0, 0)


def test_earlier_statement_cannot_be_paid_directly(coop: CollectingCoop) -> None:
    coop.import_transfer(coop.check_out(anna=2, bert=1), 3_570)
    set_time(coop.env, "2028-01-05T09:00Z")
    with pytest.raises(InvalidInputError, match=r"€23\.80 is on an earlier statement"):
        coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="23.80", date="2027-12-31")
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380, "2028-01-05")
    publish_all_accounts(coop.env.post)
    coop.run("cara", MarkStatementPaid, member="bert", period="2027-12")
    with pytest.raises(InvalidInputError, match=r"€23\.80 is on an earlier statement"):
        coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="11.91")
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="11.90")

    coop.settle("2027-12")
    coop.cancel_and_refund("anna", cart)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, amount="11.90")
    coop.run("bert", schemas.ConfirmRemittance, member="anna", amount="1.90", repayment=True)
    set_time(coop.env, "2028-02-05T09:00Z")
    with pytest.raises(InvalidInputError, match=r"€10\.00 is on an earlier statement"):
        coop.run("bert", schemas.ConfirmRemittance, member="anna", amount="10", repayment=True)


def test_seller_cannot_hide_a_receipt_behind_a_withheld_message(
    coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.env.net.offline.add("anna")
    report_cash(coop, cart.orders["anna"], 1_190)
    coop.import_transfer(cart, 2_380)
    monkeypatch.setattr(seller, "iter_debt_changes", lambda _order: [])
    coop.switch_on("anna")

    def reduce_before_receipt(thread: MessageThread) -> OrderState:
        order = loading.reduce_thread(thread)
        assert order is not None
        messages = [event.message for event in order.history]
        return reduce_order([message for message in messages if message.body["event"] != "payment_receipt"])

    monkeypatch.setattr(collector, "reduce_thread", reduce_before_receipt)
    view = coop.run("bert", schemas.GetJointPayment, reference=cart.reference)
    assert view["orders"][0]["amount"]["minor"] == 1_190


@pytest.mark.parametrize("name", ["anna", "bert"])
@pytest.mark.parametrize("fields", [{}, {"method": "cash"}])
def test_recording_the_refund_of_a_return_again_is_refused(
    coop: CollectingCoop, name: str, fields: dict[str, str]
) -> None:
    cart = coop.check_out(**{name: 3}, cara=1)
    coop.import_transfer(cart, 4_760)
    coop.env.send_event(name, cart.orders[name], "shipment", status="ready")
    coop.env.send_event(name, cart.orders[name], "receive_return", lines=[[0, 1]])
    with pytest.raises(InvalidInputError, match="more than you have to refund"):
        coop.env.send_event(name, cart.orders[name], "refund", amount_minor=1_190, **fields)
    assert (coop.list_statuses(cart), coop.get_balance(cart)) == (["paid"] * 2, -1_190)


async def test_seller_sees_who_pays_the_refund(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    coop.cancel_and_refund("anna", cart, lines=[[0, 1]])
    async with serve_member(coop.env.net, "anna") as node:
        admin = await log_in_admin(node)
        text = parse_page(await admin.get(f"/admin/orders/{cart.orders['anna']}")).text
    assert "bert refunds €11.90" in text


@pytest.mark.parametrize("is_seller_away", [False, True])
def test_buyer_cannot_keep_a_quantity_price_by_declining(coop: CollectingCoop, is_seller_away: bool) -> None:
    pan = {"title": "Pan", "price_minor": 1_500, "price_tiers": [[3, 1_190]], "currency": "EUR", "tax_bp": 1_900}
    coop.run("anna", AddListing, sku="PAN", listing=pan, quantity_milli=10**8)
    cart = coop.check_out(anna=3, bert=1)
    if is_seller_away:  # She then finds the receipt and the cancellation together.
        coop.env.net.offline.add("anna")
    coop.import_transfer(cart, 4_760)
    send_as_buyer(coop, cart, cart.orders["anna"], OrderEventKind.CANCEL, lines=[[0, 2]])
    coop.switch_on("anna")
    assert coop.get_balance(cart) == 1_500 - 3_570
    view = coop.env.view_order("anna", cart.orders["anna"])
    assert view["next_action"] == "reject_amendment", "no refund: the new price needs what is left"
    amendment = view["pending_amendment"]["id"]
    send_as_buyer(coop, cart, cart.orders["anna"], OrderEventKind.REJECT_AMENDMENT, amendment=amendment)
    assert coop.env.view_order("anna", cart.orders["anna"])["status"] == "canceled"
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (-3_570, 0)


def test_proposed_price_holds_back_only_the_difference(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=3, bert=1)
    coop.import_transfer(cart, 4_760)
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="35.70")
    coop.env.send_event("anna", cart.orders["anna"], "cancel", lines=[[0, 2]])
    amend(coop.env, cart.orders["anna"], ("PAN", "2"))
    coop.run("bert", schemas.ConfirmRemittance, member="anna", amount="35.70", repayment=True)
    assert coop.get_balance(cart) == -1_190


async def test_refund_that_is_due_does_not_hold_up_the_rest_of_the_order(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_570)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.env.send_event("anna", cart.orders["anna"], "cancel", lines=[[0, 1]])
    async with serve_member(coop.env.net, "anna") as node:
        admin = await log_in_admin(node)
        text = parse_page(await admin.get(f"/admin/orders/{cart.orders['anna']}")).text
    assert text.index("Refund due") < text.index("Fulfill items") < text.index("More actions")


def test_paid_order_that_is_never_accepted_becomes_a_refund(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=6, bert=1)
    coop.env.net.offline.add("anna")
    coop.import_transfer(cart, 8_330)
    for time, balance_minor in (("08:00", 0), ("10:00", -7_140)):
        set_time(coop.env, f"2027-12-31T{time}Z")
        coop.env.post.run_maintenance("bert")
        assert coop.get_balance(cart) == balance_minor
    set_time(coop.env, "2028-12-31T09:00Z")
    coop.env.post.run_maintenance("bert")
    assert [view.status for view in coop.view_as_buyer(cart.token)] == ["canceled", "accepted"]


def test_accepting_by_hand_keeps_the_limit(coop: CollectingCoop) -> None:
    anna = coop.env.net["anna"].context
    anna.config = replace(anna.config, auto_accept_orders=False)
    carts = [coop.check_out(anna=5, bert=1) for _ in range(2)]
    for cart in carts:
        coop.run("bert", schemas.RecordJointPayment, reference=cart.reference)
    coop.env.send_event("anna", carts[0].orders["anna"], "accept")
    with pytest.raises(InvalidInputError, match="Raise its limit"):
        coop.env.send_event("anna", carts[1].orders["anna"], "accept")
    coop.run("anna", schemas.GrantCollectingLicense, member="bert", limit="119")
    coop.env.send_event("anna", carts[1].orders["anna"], "accept")
    assert coop.get_debt("anna") == 11_900


def test_refund_after_an_early_settlement_is_an_advance(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    coop.settle("2027-12")
    coop.cancel_and_refund("anna", cart)
    with pytest.raises(InvalidInputError, match=r"no longer hold €11\.90"):
        coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)


def test_remittance_goes_on_the_order_that_was_paid_this_month(coop: CollectingCoop) -> None:
    late, prompt = (coop.check_out(anna=1, bert=1) for _ in range(2))
    report_cash(coop, late.orders["anna"], 1)  # so that it does not expire
    coop.import_transfer(prompt, 2_380)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.run("bert", schemas.RecordJointPayment, reference=late.reference, amount="11.89")
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="11.89")
    coop.give_discount("anna", late, 1_189)
    coop.env.send_event("anna", late.orders["anna"], "refund")
    (warning,) = coop.run("bert", schemas.GetJointPayment, reference=late.reference)["advances"]
    assert "no longer hold €11.89" in warning


def test_restored_collector_knows_that_an_overpayment_was_refunded(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, cara=1)
    back_up(coop.env, "bert")
    coop.run("bert", schemas.RecordJointPayment, reference=cart.reference, amount="30")
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    restore(coop.env, "bert")
    assert coop.get_balance(cart) == 0


def test_collectors_own_order_takes_no_payment_of_its_own(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    with pytest.raises(InvalidInputError, match="Record the money there"):
        coop.env.send_event("bert", cart.orders["bert"], "confirm_payment", amount_minor=2_380, method="cash")


def test_refund_goes_the_way_of_a_direct_payment_and_is_final_through_the_collector(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, cara=1)
    report_cash(coop, cart.orders["anna"], 1_190)
    coop.import_transfer(cart, 1_190)
    view = coop.env.send_event("anna", cart.orders["anna"], "refund", amount_minor=100)
    assert view["payment"]["transactions"][-1]["method"] == "cash"
    coop.give_discount("cara", cart, 100)
    with pytest.raises(InvalidInputError, match="cannot be taken back"):
        coop.env.send_event("cara", cart.orders["cara"], "refund", amount_minor=-100)


def test_buyer_sees_a_refund_that_awaits_its_sellers_approval(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=2, bert=1)
    coop.import_transfer(cart, 3_000)
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="23.80")
    coop.env.send_event("anna", cart.orders["anna"], "cancel", lines=[[0, 1]])
    joint = coop.view_as_buyer(cart.token)[0].joint_payment
    assert (joint.balance_due.minor, joint.pending_refund.minor) == (570, 1_190)
    coop.env.send_event("anna", cart.orders["anna"], "refund")
    joint = coop.view_as_buyer(cart.token)[0].joint_payment
    assert (joint.balance_due.minor, joint.pending_refund.minor) == (-620, 0)


@pytest.mark.on_file
def test_merging_the_lost_copy_counts_no_rebuilt_payment_twice(coop: CollectingCoop) -> None:
    refunded, short = (coop.check_out(anna=1, cara=1) for _ in range(2))
    back_up(coop.env, "bert")
    coop.run("bert", schemas.RecordJointPayment, reference=refunded.reference)
    coop.cancel_and_refund("anna", refunded)
    coop.run("bert", schemas.RefundJointPayment, reference=refunded.reference)
    coop.run("bert", schemas.RecordJointPayment, reference=short.reference, amount="11.90")
    coop.env.net.back_up("bert", "lost")
    coop.env.net.start("bert")
    restore(coop.env, "bert")
    assert list(map(coop.get_balance, (refunded, short))) == [0, 1_190]
    merged = other_copy.merge_offline(coop.env.net["bert"].context, MergeOtherCopy(str(coop.env.net.path / "lost")))
    assert merged.orders
    assert list(map(coop.get_balance, (refunded, short))) == [0, 1_190]


@pytest.mark.parametrize(
    ("sellers", "message"), [(("bert", "cara"), "cannot be paid together"), (("anna", "bert"), "no longer valid")]
)
def test_erased_link_cannot_reopen_its_payment(coop: CollectingCoop, sellers: tuple[str, ...], message: str) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    erase(coop, cart)
    with pytest.raises(NodeError, match=message):
        coop.check_out_with(cart.token, "transfer", "pick-up", dict.fromkeys(sellers, 1))
    assert coop.get_balance(cart) == 0


def test_replaced_link_cannot_get_its_orders_back(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    old_id, new_id = map(checkout.hash_access_token, (cart.token, "new token"))
    coop.env.post.execute("bert", lambda tx, _context: move_checkout(tx, old_id, new_id))
    with pytest.raises(NodeError, match="no longer valid"):
        coop.check_out_with(cart.token, "transfer", "pick-up", {"anna": 1, "bert": 1})
    assert len(coop.view_as_buyer("new token")) == 2


def test_remittance_that_crosses_a_refund_is_owed_back(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    coop.cancel_and_refund("anna", cart)
    coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="11.90")
    assert coop.get_debt("anna") == -1_190
    assert coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["advances"]
    with pytest.raises(InvalidInputError, match="owes you nothing"):
        coop.run("anna", schemas.ConfirmRemittance, member="bert", amount="0.01")


def test_seller_cannot_reverse_what_the_collector_has_received(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    with pytest.raises(InvalidInputError, match="cannot be taken back"):
        report_cash(coop, cart.orders["anna"], -1_190)


def test_another_debtors_default_is_not_the_collectors_debt(coop: CollectingCoop) -> None:
    set_policy(coop.env.net, "central_billing", "yes")
    coop.import_transfer(coop.check_out(anna=2, bert=1), 3_570)
    limit = {"max_total_minor": 1_190, "currency": "EUR", "shipping_method": "pick-up"}
    order = coop.run("cara", BuyItems, member="anna", items=[["PAN", 1]], customer=CUSTOMER, price_limit=limit)["id"]
    coop.env.send_event("anna", order, "shipment", status="ready")
    coop.env.send_event("cara", order, "receive")
    publish_all_accounts(coop.env.post)
    coop.run("cara", MarkStatementPaid, member="bert", period="2027-12")
    assert coop.run("cara", MarkStatementPaid, member="anna", period="2027-12")["withheld"]["minor"] == 1_190
    assert coop.get_debt("anna") == 0


@pytest.mark.parametrize("name", ["anna", "bert"])
def test_buyers_cancellation_is_refunded_in_one_step(coop: CollectingCoop, name: str) -> None:
    cart = coop.check_out(**{name: 1}, cara=1)
    coop.import_transfer(cart, 2_380)
    send_as_buyer(coop, cart, cart.orders[name], OrderEventKind.CANCEL)
    assert coop.env.view_order(name, cart.orders[name])["next_action"] == ""
    assert (coop.view_as_buyer(cart.token)[0].payment.status, coop.get_balance(cart)) == ("refund_due", -1_190)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference)
    assert (coop.view_as_buyer(cart.token)[0].payment.status, coop.get_balance(cart)) == ("refunded", 0)
    with pytest.raises(InvalidInputError):
        coop.env.send_event(name, cart.orders[name], "refund", amount_minor=1_190, method="transfer")


def test_no_refund_is_left_to_a_collector_who_is_away(coop: CollectingCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    monkeypatch.setattr(seller, "load_absences", lambda *_: {coop.env.net["bert"].member_id})
    assert coop.env.send_event("anna", cart.orders["anna"], "cancel")["next_action"] == "refund"


def test_buyer_is_not_asked_for_a_refund_that_was_paid_early(coop: CollectingCoop) -> None:
    cart = coop.check_out(anna=1, bert=1)
    coop.import_transfer(cart, 2_380)
    coop.env.net.offline.add("anna")
    send_as_buyer(coop, cart, cart.orders["anna"], OrderEventKind.CANCEL)
    coop.run("bert", schemas.RefundJointPayment, reference=cart.reference, amount="11.90")
    assert coop.view_as_buyer(cart.token)[0].joint_payment.payment.amount_due is None
    coop.switch_on("anna")
    assert (coop.get_balance(cart), coop.get_debt("anna")) == (0, 0)


@pytest.mark.parametrize("name", ["anna", "cara"])
def test_canceling_an_unanswered_order_loses_no_email_about_the_cart(coop: CollectingCoop, name: str) -> None:
    context = coop.env.net["bert"].context
    context.config = replace(context.config, smtp_server="127.0.0.1:1")
    coop.env.net.offline.add(name)
    cart = coop.check_out(anna=1, cara=1, bert=1)
    send_as_buyer(coop, cart, cart.orders[name], OrderEventKind.CANCEL)
    coop.import_transfer(cart, 2_380)
    coop.env.net.clock.tick(60)
    emails = [email for email in context.database.write(take_due_emails, context, "") if email.recipient]
    assert "checkout" in [email.body["event"] for email in emails]
    assert "bert received your payment of €23.80." in [email.subject for email in emails]


def test_buyer_is_not_asked_to_pay_for_goods_that_have_sold_out(coop: CollectingCoop) -> None:
    coop.run("anna", SetStock, sku="PAN", quantity_milli=2_000)
    cart = coop.check_out(anna=3, cara=1)
    assert coop.env.view_order("anna", cart.orders["anna"])["status"] == "quoted"
    assert coop.get_balance(cart) == 3_570
    coop.import_transfer(cart, 3_570)
    quote_id = coop.env.view_order("anna", cart.orders["anna"])["quote"]["id"]
    send_as_buyer(coop, cart, cart.orders["anna"], OrderEventKind.PLACE_ORDER, quote=quote_id)
    assert (coop.get_balance(cart), coop.list_statuses(cart)) == (0, ["paid", "paid"])
