"""Stock is not given away on a buyer's word: the limit on unpaid orders, expiry and blocked buyers."""

from __future__ import annotations

from dataclasses import replace
from itertools import count
from unittest.mock import patch

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import fork_report
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.treasury.sales import derive_order_sales
from coopnode.shop.buyers.guests import email_consent
from coopnode.shop.buyers.guests.email_consent import EmailSubscription
from coopnode.shop.buyers.guests.emails import decode_email
from coopnode.shop.buyers.guests.rpc_schemas import BlockBuyer, SetGuestLimits
from coopnode.shop.cart import checkout
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders import notifications, seller_automation
from coopnode.shop.orders.batches.rpc_schemas import UpdateOrders
from coopnode.shop.orders.buyer_automation import PriceLimit, place_order
from coopnode.shop.orders.filters import explain_status, find_shortage
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from tests.shop.orders.limited_stock import LISTING, act, env, get_available, view
from tests.shop.treasury.treasury_coop import set_policy
from tests.support.notifications import get_due_notifications
from tests.support.order_environment import CUSTOMER, OrderEnvironment
from tests.support.rpc import rpc

__all__ = ["env"]


_TOKENS = map(str, count())


def order_as_guest(
    env: OrderEnvironment, quantity: int, *, host: str = "bert", sku: str = "ten", token: str = "", signed_in: str = ""
) -> str:
    """Order for pickup through the named member's site, and return the order's ID."""
    token = token or next(_TOKENS)
    context = env.net[host].context
    draft = checkout.SellerOrderDraft(
        env.net["anna"].member_id, ((sku, quantity),), PriceLimit(10**9, "EUR", "pick-up")
    )
    customer = {"name": "x", "email": "x@example.org"}
    env.post.execute(
        host,
        lambda tx, context: checkout.check_out(tx, context, token, [draft], customer, {}, verified_email=signed_in),
    )
    return context.database.read(checkout.list_checkout_orders, context, token)[0].thread_id.hex()


def pass_days(env: OrderEnvironment, days: float) -> None:
    env.net.clock.tick(days * 24 * 60)
    env.post.run_maintenance()
    env.post.deliver_all()


@pytest.mark.parametrize("auto_accept", [True, False])
def test_guests_cannot_drain_the_stock(env: OrderEnvironment, auto_accept: bool) -> None:
    context = env.net["anna"].context
    context.config = replace(context.config, auto_accept_orders=auto_accept)
    drain = order_as_guest(env, 10)
    assert (view(env, drain)["status"], get_available(env)) == ("ordered", 10)
    assert "not reserved" in view(env, drain)["history"][-1]["text"]
    small = [order_as_guest(env, quantity) for quantity in (2, 2, 1, 1, 1, 1)]
    pass_days(env, 1 / 24)
    assert get_available(env) == 5
    assert [view(env, order)["status"] for order in small].count("accepted") == (3 if auto_accept else 0)
    pass_days(env, 10)
    assert get_available(env) == 10
    assert all(view(env, order)["is_expired"] for order in (drain, *small))


def test_last_units_are_sold_only_for_a_few_products(env: OrderEnvironment) -> None:
    for sku in "abcdef":
        env.net.run_operation("anna", rpc(AddListing), sku=sku, listing=LISTING, quantity_milli=1_000)
    statuses = [view(env, order_as_guest(env, 1, sku=sku))["status"] for sku in "abcdef"]
    assert statuses == [*["accepted"] * 5, "ordered"]


def test_only_full_payment_lifts_the_limit(env: OrderEnvironment) -> None:
    order = order_as_guest(env, 10)
    act(env, order, "confirm_payment", amount_minor=1)
    assert view(env, order)["status"] == "ordered"
    act(env, order, "confirm_payment", amount_minor=4_999)
    pass_days(env, 30)
    assert (view(env, order)["status"], get_available(env)) == ("accepted", 0)


def test_only_confirmation_on_the_sellers_own_site_raises_the_limit(env: OrderEnvironment) -> None:
    for host, status in (("bert", "ordered"), ("anna", "accepted")):
        context = env.net[host].context
        context.config = replace(context.config, smtp_server="mail.example.org")
        order = order_as_guest(env, 7, host=host, token="token")

        def confirm(tx: Transaction, context: NodeContext) -> None:
            checkout_id = checkout.hash_access_token("token")
            email_consent.confirm_subscription(tx, EmailSubscription(checkout_id, ""))
            notifications.review_confirmed_checkout(tx, checkout_id)

        env.post.execute(host, confirm)
        pass_days(env, 0)
        assert view(env, order)["status"] == status


def test_uncollected_order_expires_and_owes_no_fee(env: OrderEnvironment) -> None:
    order = order_as_guest(env, 2)
    pass_days(env, 9)
    act(env, order, "shipment", status="ready")
    pass_days(env, 9)
    assert get_available(env) == 8
    pass_days(env, 1)
    assert (get_available(env), view(env, order)["balance_due"]["minor"]) == (10, 0)
    assert "not picked up in time" in view(env, order)["history"][-1]["text"]
    assert "expiry" in env.list_orders("anna")["orders"][0]["unread_events"]
    assert (
        env.net["anna"].context.database.read(lambda tx: tx.table(TreasurySaleTable).list_unpublished_accounts()) == []
    )


@pytest.mark.parametrize("fields", [{"shipment": 1}, {"lines": [[0, 1]]}])
def test_guests_word_that_they_have_collected_stops_no_expiry(env: OrderEnvironment, fields: dict[str, object]) -> None:
    env.net.run_operation("anna", rpc(AddPaymentMethod), method={"kind": "pickup"})
    order = order_as_guest(env, 5, token="t")
    act(env, order, "shipment", status="ready")
    receipt = (order, OrderEventKind.RECEIVE, fields)
    env.post.execute("bert", lambda tx, context: checkout.submit_buyer_event(tx, context, "t", *receipt))
    assert env.list_orders("anna", needs_action=True)["orders"][0]["next_action"] == "confirm_payment"
    pass_days(env, 10)
    assert (view(env, order)["display_status"], get_available(env)) == ("expired", 10)
    sales = derive_order_sales(b"", load(env, order), lambda _: 100, 2**53)
    assert [sale.fee_minor for sale in sales] == [21, -21]


def test_former_members_orders_wait_for_a_person_and_expire(env: OrderEnvironment) -> None:
    limit = {"max_total_minor": 10**6, "currency": "EUR", "shipping_method": "pick-up"}
    accepted = env.buy(("ten", 2), price_limit=limit)
    quoted = env.buy(("ten", 1), price_limit=None)
    pass_days(env, 1 / 24)
    with patch.object(LocalCoopView, "is_former_member", lambda _, member: member == env.net["bert"].member_id):
        placement = (bytes.fromhex(quoted), load(env, quoted), 0)
        env.post.execute("bert", lambda tx, context: place_order(MessageBox(tx, context), *placement, {}))
        assert view(env, quoted)["status"] == "ordered"
        assert "no longer a member" in str(view(env, quoted)["warnings"])
        pass_days(env, 10)
    assert [view(env, order)["display_status"] for order in (accepted, quoted)] == ["expired", "expired"]


@pytest.mark.parametrize(("central_billing", "status"), [("yes", "ordered"), ("no", "accepted")])
def test_suspended_member_gets_credit_only_from_a_person(
    env: OrderEnvironment, central_billing: str, status: str
) -> None:
    set_policy(env.net, "central_billing", central_billing)
    method = {"kind": "transfer", "iban": "DE02120300000000202051", "account_holder": "Anna"}
    env.net.run_operation("anna", rpc(AddPaymentMethod), method=method)
    limit = {"max_total_minor": 10**6, "currency": "EUR", "shipping_method": "pick-up"}
    with patch.object(CoopState, "can_sell", lambda _, member: member != env.net["bert"].member_id):
        order = env.buy(("ten", 1), price_limit=limit)
        assert view(env, order)["status"] == status
        assert ("is suspended" in str(view(env, order)["warnings"])) == (status == "ordered")
        if status == "ordered":
            assert not env.net.run_operation("anna", rpc(UpdateOrders), action="accept", orders=[order])["updated"]
            act(env, order, "accept")
        assert view(env, order)["status"] == "accepted"


def load(env: OrderEnvironment, order: str) -> OrderState:
    return env.net["anna"].context.database.read(load_order, bytes.fromhex(order))


def test_new_price_that_a_guest_leaves_unanswered_is_a_task_and_expires(env: OrderEnvironment) -> None:
    listing = LISTING | {"price_tiers": [[4, 300]]}
    env.net.run_operation("anna", rpc(AddListing), sku="ten", listing=listing, quantity_milli=10_000)
    draft = checkout.SellerOrderDraft(env.net["anna"].member_id, (("ten", 4),), PriceLimit(10**9, "EUR", "parcel"))
    customer = CUSTOMER | {"email": "x@example.org"}
    env.post.execute(
        "bert", lambda tx, context: checkout.check_out(tx, context, "t", [draft], customer, {"country": "DE"})
    )
    order = env.list_orders("anna")["orders"][0]["id"]
    cancellation = (order, OrderEventKind.CANCEL, {"lines": [[0, 1]]})
    env.post.execute("bert", lambda tx, context: checkout.submit_buyer_event(tx, context, "t", *cancellation))
    pass_days(env, 6)
    assert (view(env, order)["next_action"], get_available(env)) == ("reject_amendment", 7)
    pass_days(env, 1)
    assert (view(env, order)["display_status"], get_available(env)) == ("expired", 10)


@pytest.mark.on_file
def test_seller_whose_node_was_off_has_three_days_to_catch_up(env: OrderEnvironment) -> None:
    order = order_as_guest(env, 2)
    env.net.stop("anna")
    env.net.clock.tick(30 * 24 * 60)
    env.net.start("anna")
    env.net.connect("anna")
    pass_days(env, 2)
    assert view(env, order)["status"] == "accepted"
    pass_days(env, 1)
    assert view(env, order)["status"] == "canceled"


@pytest.mark.on_file
def test_nothing_expires_until_a_rollback_is_ruled_out_or_repaired(env: OrderEnvironment) -> None:
    """An old disk image does not know that an order was paid and collected."""
    order = order_as_guest(env, 2)
    env.net.stop("anna")
    context = env.net.start("anna").context
    pass_days(env, 12)  # two days after it is due
    env.net.connect("anna")
    env.net.clock.tick(9)
    env.post.run_maintenance()
    context.write(fork_report.record_other_copy)
    pass_days(env, 12)
    assert view(env, order)["status"] == "accepted"
    context.write(fork_report.clear_report)
    pass_days(env, 1)
    assert view(env, order)["status"] == "canceled"


def run_on_days(env: OrderEnvironment, order: str, pauses_h: list[int], *, is_alone: bool) -> list[str]:
    """Run the seller's node for ten hours after each pause. Return the order's status at the end of each day."""
    statuses = []
    for pause_h in pauses_h:
        env.net.stop("anna")
        env.net.clock.tick(pause_h * 60)
        env.net.start("anna")
        if not is_alone:
            env.net.connect("anna")
        publish_heartbeat(env)
        pass_days(env, 10 / 24)
        statuses.append(view(env, order)["status"])
    return statuses


def publish_heartbeat(env: OrderEnvironment) -> None:
    context = env.net["anna"].context

    def publish(tx: Transaction) -> None:
        validation = ValidationContext(tx, context.require_coop(), context.env.now_ms())
        context.consensus.heartbeats.load_heartbeats(tx)
        context.consensus.heartbeats.publish_heartbeat(validation, b"")

    context.write(publish)


def order_by_transfer(env: OrderEnvironment) -> str:
    """Place a guest's order that is due to expire in 7 days."""
    env.post.execute("anna", rpc(AddPaymentMethod), method={"kind": "transfer", "iban": "DE89370400440532013000"})
    order = order_as_guest(env, 2, host="anna")
    assert (view(env, order)["display_status"], get_available(env)) == ("awaiting_payment", 8)
    return order


@pytest.mark.on_file
@pytest.mark.parametrize(("is_alone", "day"), [(False, 7), (True, 10)])
def test_order_expires_on_a_node_that_is_off_every_night(env: OrderEnvironment, is_alone: bool, day: int) -> None:
    order = order_by_transfer(env)
    assert run_on_days(env, order, [14] * day, is_alone=is_alone)[-2:] == ["accepted", "canceled"]
    assert get_available(env) == 10


@pytest.mark.on_file
@pytest.mark.parametrize("is_alone", [False, True])
def test_order_expires_on_a_node_that_runs_only_on_market_days(env: OrderEnvironment, is_alone: bool) -> None:
    """The order is due before the second day, which leaves the seller two days to record a payment."""
    order = order_by_transfer(env)
    assert run_on_days(env, order, [90] * 4, is_alone=is_alone)[-2:] == ["accepted", "canceled"]


@pytest.mark.on_file
def test_guest_data_is_deleted_on_a_node_that_runs_only_on_market_days(env: OrderEnvironment) -> None:
    order = order_as_guest(env, 2, host="anna")
    act(env, order, "cancel")
    for days, order_count in ((7, 1), (4, 0)):
        run_on_days(env, order, [90] * days, is_alone=False)
        context = env.net["anna"].context
        assert len(context.database.read(lambda tx: tx.table(OrderTable).list_guest_checkout_ids())) == order_count


@pytest.mark.on_file
def test_repeated_starts_in_one_outage_use_up_no_grace_period(env: OrderEnvironment) -> None:
    """A command opens a stopped node's database, but signs no heartbeat."""
    order = order_by_transfer(env)
    for _ in range(4):
        env.net.stop("anna")
        env.net.clock.tick(5 * 24 * 60)
        env.net.start("anna")
    assert run_on_days(env, order, [24], is_alone=False) == ["accepted"]


@pytest.mark.on_file
def test_restored_node_waits_a_month_for_a_neighbor(env: OrderEnvironment) -> None:
    order = order_by_transfer(env)
    context = env.net["anna"].context
    context.write(lambda tx: tx.meta.set_int(RESTORED_AT_KEY, context.env.now_ms()))
    assert run_on_days(env, order, [14] * 30, is_alone=True)[-2:] == ["accepted", "canceled"]


def test_late_payment_for_an_expired_order_is_due_as_a_refund(env: OrderEnvironment) -> None:
    method = {"kind": "link", "url": "https://pay.example.org", "due_days": 3}
    env.post.execute("anna", rpc(AddPaymentMethod), method=method)
    order = env.buy(("ten", 2))
    pass_days(env, 9)
    assert view(env, order)["status"] == "accepted"
    pass_days(env, 1)
    assert "not paid in time" in env.view_order("bert", order)["history"][-1]["text"]
    act(env, order, "confirm_payment", amount_minor=1_000)
    seller_view = view(env, order)
    assert (seller_view["status"], seller_view["next_action"], get_available(env)) == ("canceled", "refund", 10)


def test_seller_refuses_the_guests_of_one_node(env: OrderEnvironment) -> None:
    waiting = order_as_guest(env, 10)
    env.post.execute("anna", rpc(BlockBuyer), buyer="bert", site_only=True)
    orders = waiting, order_as_guest(env, 1), order_as_guest(env, 1, host="anna"), env.buy(("ten", 1))
    assert [view(env, order)["status"] for order in orders] == ["rejected", "rejected", "accepted", "accepted"]
    env.post.execute("anna", rpc(BlockBuyer), buyer="bert", is_blocked=False)
    assert view(env, order_as_guest(env, 1))["status"] == "accepted"


def test_seller_sets_the_limit(env: OrderEnvironment) -> None:
    for fields in ({"stock_percent": 101}, {"pickup_days": 0}):
        with pytest.raises(InvalidInputError, match="must be from"):
            env.post.execute("anna", rpc(SetGuestLimits), **fields)
    env.post.execute("anna", rpc(SetGuestLimits), stock_percent=0)
    order = order_as_guest(env, 1)
    assert view(env, order)["status"] == "ordered"
    env.post.execute("anna", rpc(SetGuestLimits), stock_percent=10)
    assert view(env, order)["status"] == "accepted"


def test_order_that_expired_on_the_pickup_shelf_is_listed_as_canceled(env: OrderEnvironment) -> None:
    order = order_as_guest(env, 2)
    act(env, order, "shipment", status="ready")
    pass_days(env, 30)
    assert (view(env, order)["status"], get_available(env)) == ("canceled", 10)
    assert [row["status"] for row in env.list_orders("anna")["orders"]] == ["canceled"]


def test_buyer_cannot_use_up_the_sellers_messages(env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(seller_automation, "MAX_QUOTES_PER_ORDER", 3)
    order = env.buy(("ten", 1), price_limit=None)

    def request_again(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        body = {"event": "request_quote", "items": [["ten", 1]]}
        mailbox.send("order", body, thread_id=bytes.fromhex(order), to=[make_party_id(env.net["anna"].member_id)])

    for status in ("quoted", "quoted", "rejected"):
        env.post.execute("bert", request_again)
        assert view(env, order)["status"] == status


def test_quotes_and_orders_of_all_buyers_share_one_limit(env: OrderEnvironment) -> None:
    env.buy(("ten", 3), price_limit=None)
    env.buy(("ten", 2))
    waiting = order_as_guest(env, 2)
    assert (view(env, waiting)["status"], get_available(env)) == ("ordered", 5)
    pass_days(env, 1 / 24)
    assert (view(env, waiting)["status"], get_available(env)) == ("accepted", 6)


def test_guests_claim_to_have_collected_frees_no_share(env: OrderEnvironment) -> None:
    order = order_as_guest(env, 5, token="token")
    act(env, order, "shipment", status="ready")
    env.post.execute(
        "bert", lambda tx, context: checkout.submit_buyer_event(tx, context, "token", order, OrderEventKind.RECEIVE, {})
    )
    assert view(env, order_as_guest(env, 2))["status"] == "ordered"


def test_signing_in_confirms_the_address_but_cannot_drain_the_stock(env: OrderEnvironment) -> None:
    context = env.net["anna"].context
    context.config = replace(context.config, smtp_server="mail.example.org")
    orders = [order_as_guest(env, quantity, host="anna", signed_in="x@example.org") for quantity in (7, 3)]
    assert [view(env, order)["status"] for order in orders] == ["accepted", "ordered"]
    assert "not reserved" not in str(view(env, orders[0])["history"])
    env.post.execute("anna", rpc(SetGuestLimits), confirmed_percent=100)
    assert get_available(env) == 0


def test_blocked_member_can_neither_order_nor_keep_a_quote(env: OrderEnvironment) -> None:
    quote = env.buy(("ten", 5), price_limit=None)
    env.post.execute("anna", rpc(BlockBuyer), buyer="bert")
    orders = quote, env.buy(("ten", 1)), order_as_guest(env, 1)
    assert ({view(env, order)["status"] for order in orders}, get_available(env)) == ({"rejected"}, 10)


def test_blocked_address_is_refused_on_every_site_and_not_stored(env: OrderEnvironment) -> None:
    settings = env.post.execute("anna", rpc(BlockBuyer), order=order_as_guest(env, 1))
    assert "x@example.org" not in str(settings)
    assert {view(env, order_as_guest(env, 1, host=host))["status"] for host in ("anna", "bert")} == {"rejected"}
    env.post.execute("anna", rpc(BlockBuyer), buyer="X+shop@example.org", is_blocked=False)
    env.post.execute("anna", rpc(BlockBuyer), buyer="y@example.org")
    assert view(env, order_as_guest(env, 1))["status"] == "accepted"
    with pytest.raises(InvalidInputError, match="does not take orders from you"):
        order_as_guest(env, 1, host="anna", signed_in="y@example.org")


def test_blocked_buyers_order_sends_the_seller_no_email(env: OrderEnvironment) -> None:
    context = env.net["anna"].context
    env.post.execute("anna", rpc(BlockBuyer), buyer="x@example.org")
    context.config = replace(context.config, smtp_server="mail.example.org", email="anna@example.org")
    assert view(env, order_as_guest(env, 1))["status"] == "rejected"
    emails = context.database.read(get_due_notifications, context, "", DeliveryChannel.EMAIL)
    assert [email.subject for email in emails if "new order" in email.subject] == []


def test_member_cannot_flood_the_sellers_inbox(env: OrderEnvironment) -> None:
    context = env.net["anna"].context
    order = env.buy(("ten", 1))
    context.config = replace(context.config, smtp_server="mail.example.org", email="anna@example.org")
    for _ in range(15):
        env.send_event("bert", order, "comment", text="Hello")
    env.buy(("ten", 1))
    emails = context.database.read(get_due_notifications, context, "", DeliveryChannel.EMAIL)
    assert [email.subject for email in emails[10:]] == [
        "One member has sent many messages and requests.",
        "You have a new order: 2027-00002.",
    ]


@pytest.mark.parametrize(("days", "retention_days", "status"), [(18, 7, "accepted"), (31, 60, "quoted")])
def test_order_waits_for_an_absent_seller(env: OrderEnvironment, days: int, retention_days: int, status: str) -> None:
    site = env.net["bert"].context
    site.config = replace(site.config, guest_retention_days=retention_days)
    env.net.offline.add("anna")
    token = next(_TOKENS)
    order_as_guest(env, 1, token=token)
    pass_days(env, days)
    env.net.offline.clear()
    env.post.retry_now("bert")
    env.post.deliver_all()
    (order,) = site.database.read(lambda tx: checkout.build_checkout_views(tx, site, CatalogReader(tx, site), token))
    assert order.status == status
    assert ("answered too late" in explain_status(order)) == (status == "quoted")


def test_cancellation_is_not_called_final_while_the_seller_is_off(env: OrderEnvironment) -> None:
    site = env.net["bert"].context
    token = next(_TOKENS)

    def explain() -> str:
        (order,) = site.database.read(
            lambda tx: checkout.build_checkout_views(tx, site, CatalogReader(tx, site), token)
        )
        return explain_status(order)

    cancellation = (order_as_guest(env, 1, token=token), OrderEventKind.CANCEL)
    env.net.offline.add("anna")
    env.post.execute("bert", lambda tx, context: checkout.submit_buyer_event(tx, context, token, *cancellation, {}))
    assert "has not received this cancellation" in explain()
    env.net.offline.clear()
    env.post.retry_now("bert")
    env.post.deliver_all()
    assert "nothing to pay" in explain()


@pytest.mark.parametrize("left", [0, 1])
def test_shortage_at_an_absent_seller_needs_no_answer_from_the_guest(env: OrderEnvironment, left: int) -> None:
    site = env.net["bert"].context
    token = next(_TOKENS)
    seller = env.net["anna"].context
    seller.config = replace(seller.config, smtp_server="localhost")
    env.net.run_operation("anna", rpc(AddPaymentMethod), method={"kind": "transfer", "iban": "DE89370400440532013000"})
    env.net.offline.add("anna")
    items = (("flour", 3), ("ten", 2))
    draft = checkout.SellerOrderDraft(env.net["anna"].member_id, items, PriceLimit(10**9, "EUR", "pick-up"))
    customer = {"name": "x", "email": "x@example.org"}
    env.post.execute("bert", lambda tx, context: checkout.check_out(tx, context, token, [draft], customer, {}))
    env.net.run_operation("anna", rpc(SetStock), sku="ten", quantity_milli=left * 1_000)
    pass_days(env, 0.5)
    env.net.offline.clear()
    env.post.retry_now("bert")
    env.post.deliver_all()

    def load_view() -> checkout.CheckoutOrderView:
        return site.database.read(lambda tx: checkout.build_checkout_views(tx, site, CatalogReader(tx, site), token))[0]

    def list_payment_emails() -> list[str]:
        jobs = seller.database.read(lambda tx: tx.jobs.list_latest(9, kind="email"))
        return [text for text in map(str, map(decode_email, jobs)) if "Payment details" in text]

    assert (load_view().status, load_view().payment.awaits_stock) == ("ordered", True)
    assert list_payment_emails() == [], "they would ask for the old total"
    (waiting,) = env.list_orders("anna", needs_action=True)["orders"]
    assert "left in stock" in str(view(env, waiting["id"])["warnings"])
    act(env, waiting["id"], "accept", lines=[[0, 3], [1, left]] if left else [[0, 3]])
    assert [(line.sku, line.accepted) for line in load_view().lines] == [("flour", 3), ("ten", left)]
    assert find_shortage(load_view()) is not None
    (email,) = list_payment_emails()
    total = load_view().total
    assert total is not None
    assert f"Amount due: €{total.minor / 100:.2f}" in email
    assert get_available(env) == 0


@pytest.mark.parametrize(("stock_percent", "quantity"), [(50, 1), (100, 1), (100, 3)])
def test_short_order_holds_no_goods_of_an_earlier_one(env: OrderEnvironment, stock_percent: int, quantity: int) -> None:
    seller = env.net["anna"].context
    seller.config = replace(seller.config, auto_accept_orders=False)
    env.net.run_operation("anna", rpc(SetGuestLimits), stock_percent=stock_percent)
    env.net.run_operation("anna", rpc(SetStock), sku="ten", quantity_milli=1_000)
    earlier = env.buy(("ten", 1))
    env.send_event("anna", earlier, "confirm_payment")
    env.net.offline.add("anna")
    items = (("flour", 1), ("ten", quantity))
    draft = checkout.SellerOrderDraft(seller.member_id, items, PriceLimit(10**9, "EUR", "pick-up"))
    customer = {"name": "x", "email": "x@example.org"}
    env.post.execute("bert", lambda tx, context: checkout.check_out(tx, context, next(_TOKENS), [draft], customer, {}))
    pass_days(env, 0.5)
    env.net.offline.clear()
    env.post.retry_now("bert")
    env.post.deliver_all()

    act(env, earlier, "accept")

    assert (view(env, earlier)["status"], get_available(env)) == ("accepted", 0)


@pytest.mark.parametrize(("left", "status"), [(0, "rejected"), (7, "ordered")])
def test_waiting_order_that_is_paid_stands_if_any_goods_are_left(env: OrderEnvironment, left: int, status: str) -> None:
    order = order_as_guest(env, 8)
    env.net.run_operation("anna", rpc(SetStock), sku="ten", quantity_milli=left * 1_000)
    act(env, order, "confirm_payment")
    assert (view(env, order)["status"], get_available(env)) == (status, 0)
    if left:
        act(env, order, "accept", lines=[[0, left]])
    assert view(env, order)["balance_due"]["minor"] == -500 * (8 - left)


def test_waiting_order_that_is_paid_holds_no_goods_of_another(env: OrderEnvironment) -> None:
    seller = env.net["anna"].context
    seller.config = replace(seller.config, auto_accept_orders=False)
    waiting = order_as_guest(env, 8)
    holding = order_as_guest(env, 4)
    act(env, waiting, "confirm_payment")
    act(env, holding, "accept")
    act(env, waiting, "accept", lines=[[0, 6]])
    assert [view(env, order)["status"] for order in (waiting, holding)] == ["accepted", "accepted"]


def test_order_that_reaches_the_seller_late_stands_in_a_shortage(env: OrderEnvironment) -> None:
    draft = checkout.SellerOrderDraft(env.net["anna"].member_id, (("ten", 4),), None)
    customer = {"name": "x", "email": "x@example.org"}
    env.post.execute("bert", lambda tx, context: checkout.check_out(tx, context, "t", [draft], customer, {}))
    site = env.net["bert"].context
    (quoted,) = site.database.read(lambda tx: checkout.build_checkout_views(tx, site, CatalogReader(tx, site), "t"))
    assert quoted.quote is not None
    env.net.offline.add("anna")
    pickup = [method.kind for method in quoted.quote.shipping_methods].index("pickup")
    placement = (quoted.id, OrderEventKind.PLACE_ORDER, {"quote": quoted.quote.id, "shipping_method": pickup})
    env.post.execute("bert", lambda tx, context: checkout.submit_buyer_event(tx, context, "t", *placement))
    env.net.run_operation("anna", rpc(SetStock), sku="ten", quantity_milli=3_000)
    pass_days(env, 0.5)
    env.net.offline.clear()
    env.post.retry_now("bert")
    env.post.deliver_all()
    assert view(env, quoted.id)["status"] == "ordered"
    assert "left in stock" in str(view(env, quoted.id)["warnings"])
