"""Delivery and pickup days: cut-offs in the seller's time zone, capacity, and what the buyer sees."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.shop.cart import checkout
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import automatic_texts, buyer_automation
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.automatic_texts import CHECKING_DAY
from coopnode.shop.orders.batches.rpc_schemas import GetPickList
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping import delivery_days
from coopnode.shop.shipping.rpc_schemas import (
    ListDeliveryDays,
    RemoveDeliveryDays,
    RemoveHoliday,
    SetHoliday,
    SetShippingMethod,
)
from coopnode.shop.shipping.schedules import DeliverySchedule
from tests.shop.shipping.schedules import set_days, set_time, to_ms
from tests.support.notifications import take_due_emails
from tests.support.order_environment import FLOUR, OrderEnvironment, create_environment, run
from tests.support.rpc import rpc

TUESDAY = "2027-03-02"
FRIDAY = "2027-03-05"
NEXT_TUESDAY = "2027-03-09"


def list_published_days(shop: OrderEnvironment) -> tuple[str, ...]:
    context = shop.net["bert"].context
    anna = shop.net["anna"].member_id
    offered = context.database.read(lambda tx: delivery_days.list_offered_days(SellerTerms(tx, context, anna)))
    return offered["parcel"].dates[:2]


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    set_time(environment, "2027-03-01 10:00Z")
    set_days(environment, capacity=1, hours="14:00-18:00")
    yield environment
    environment.net.close()


@pytest.mark.parametrize(
    ("zone", "day", "minute", "expected"),
    [
        ("Europe/Berlin", "2027-03-28", 18 * 60, "2027-03-27 17:00Z"),
        ("Europe/Berlin", "2027-03-29", 18 * 60, "2027-03-28 16:00Z"),
        ("Europe/Berlin", "2027-03-29", 150, "2027-03-28 01:30Z"),  # 02:30 is skipped
        ("Europe/Berlin", "2027-11-01", 150, "2027-10-31 00:30Z"),  # 02:30 occurs twice
        ("Pacific/Auckland", "2027-03-02", 9 * 60, "2027-02-28 20:00Z"),
    ],
)
def test_cutoff_follows_the_sellers_clock(zone: str, day: str, minute: int, expected: str) -> None:
    schedule = DeliverySchedule(zone, (1, 2, 7), 1, minute)
    cutoff_ms = to_ms(expected)
    assert str(schedule.list_open_days(cutoff_ms - 1)[0]) == day
    assert date.fromisoformat(day) not in schedule.list_open_days(cutoff_ms)


def test_second_order_for_the_last_place_waits_for_another_day(shop: OrderEnvironment) -> None:
    shop.net.offline.add("anna")
    orders = [shop.buy(("flour", 1), data={"delivery_date": TUESDAY}) for _ in range(2)]
    shop.net.offline.clear()
    shop.post.retry_now("bert")
    shop.post.deliver_all()
    winner, loser = sorted((shop.view_order("bert", order) for order in orders), key=lambda view: view["status"])
    assert (winner["status"], winner["delivery_date"], winner["delivery_hours"]) == ("accepted", TUESDAY, "14:00-18:00")
    assert [event["action"] for event in loser["history"]] == ["request_quote", "quote", "place_order", "quote"]
    assert loser["quote"]["unavailable_date"] == TUESDAY
    assert list_published_days(shop) == (FRIDAY, NEXT_TUESDAY)
    with pytest.raises(InvalidInputError, match="Tue, 2 Mar 2027 is not available"):
        shop.send_event("bert", loser["id"], "place_order")
    shop.send_event("bert", loser["id"], "place_order", delivery_date=FRIDAY)
    pick_list = shop.net.run_operation("anna", rpc(GetPickList), date=FRIDAY)
    assert (pick_list["order_count"], pick_list["dates"]) == (1, [TUESDAY, FRIDAY])
    assert [row["id"] for row in pick_list["items"][0]["orders"]] == [loser["id"]]

    shop.send_event("bert", winner["id"], "cancel")
    assert list_published_days(shop) == (TUESDAY, NEXT_TUESDAY)
    assert shop.view_order("bert", shop.buy(("flour", 1)))["delivery_date"] == TUESDAY, "the earliest by default"


def order_while_off(shop: OrderEnvironment, sent: str, arrived: str) -> Any:
    shop.net.offline.add("anna")
    set_time(shop, sent)
    order = shop.buy(data={"delivery_date": TUESDAY})
    set_time(shop, arrived)
    shop.net.offline.clear()
    shop.post.retry_now("bert")
    shop.post.deliver_all()
    return shop.view_order("bert", order)


@pytest.mark.parametrize("is_seller_off", [False, True])
def test_guest_is_warned_once_of_an_order_unconfirmed_the_day_before(
    shop: OrderEnvironment, is_seller_off: bool
) -> None:
    context = shop.net["bert"].context
    context.config = replace(context.config, smtp_server="127.0.0.1:1")
    if is_seller_off:
        shop.net.offline.add("anna")
    limit = buyer_automation.PriceLimit(10_000, "EUR", "pick-up")
    draft = checkout.SellerOrderDraft(shop.net["anna"].member_id, (("flour", 1),), limit, delivery_date=FRIDAY)
    set_days(shop, method="pick-up")
    customer = {"name": "Gil", "email": "gil@example.org"}
    shop.post.execute("bert", lambda tx, context: checkout.check_out(tx, context, "token", [draft], customer, {}))
    (row,) = context.database.read(checkout.list_checkout_orders, context, "token")

    def count_warnings(at: str) -> int:
        set_time(shop, at)
        shop.post.execute("bert", lambda tx, context: MessageBox(tx, context).run_timers())
        emails = context.database.write(take_due_emails, context, "")
        return sum("anna has not confirmed your order yet" in email.subject for email in emails)

    assert count_warnings("2027-03-04 11:59Z") == 0
    assert count_warnings("2027-03-04 12:01Z") == is_seller_off
    shop.post.execute("bert", lambda tx, context: MessageBox(tx, context).dispatch(ORDER_MESSAGE_KIND, row.thread_id))
    assert count_warnings("2027-03-04 15:00Z") == 0


@pytest.mark.parametrize(
    ("is_accepted", "cutoff_days", "due"),
    [(False, 1, "2027-03-03 12"), (True, 2, "2027-03-03 12"), (False, 2, "2027-03-02 17")],
)
def test_guest_is_reminded_once_of_an_answer_that_holds_up_their_order(
    shop: OrderEnvironment, is_accepted: bool, cutoff_days: int, due: str
) -> None:
    context = shop.net["bert"].context
    context.config = replace(context.config, smtp_server="127.0.0.1:1")
    limit = buyer_automation.PriceLimit(10_000 if is_accepted else 1, "EUR", "pick-up")
    draft = checkout.SellerOrderDraft(shop.net["anna"].member_id, (("flour", 1),), limit, delivery_date=FRIDAY)
    set_days(shop, method="pick-up", cutoff_days=cutoff_days)
    customer = {"name": "Gil", "email": "gil@example.org"}
    shop.post.execute("bert", lambda tx, context: checkout.check_out(tx, context, "token", [draft], customer, {}))
    (row,) = context.database.read(checkout.list_checkout_orders, context, "token")
    if is_accepted:
        shop.post.execute("anna", rpc(AmendOrder), order=row.thread_id.hex(), changes={"quantities": [["flour", 2]]})

    def count_reminders(at: str) -> int:
        set_time(shop, at)
        shop.post.execute("bert", lambda tx, context: MessageBox(tx, context).run_timers())
        emails = context.database.write(take_due_emails, context, "")
        return sum(email.subject.startswith("Reminder: anna needs your answer") for email in emails)

    hour_before = f"{due[:-2]}{int(due[-2:]) - 1}"
    assert [count_reminders(at) for at in (f"{hour_before}:59Z", f"{due}:01Z", f"{due}:50Z")] == [0, 1, 0]


def test_seller_who_was_off_at_the_cutoff_decides_about_the_day(shop: OrderEnvironment) -> None:
    view = order_while_off(shop, "2027-03-01 16:30Z", "2027-03-02 03:30Z")
    assert (view["status"], view["history"][-1]["text"]) == ("ordered", CHECKING_DAY)
    assert shop.view_order("anna", view["id"])["next_action"] == "accept"
    assert shop.send_event("anna", view["id"], "accept")["delivery_date"] == TUESDAY


@pytest.mark.parametrize(
    ("sent", "arrived"), [("2027-03-01 17:00Z", "2027-03-01 17:00Z"), ("2027-03-01 16:30Z", "2027-03-03 03:30Z")]
)
def test_order_that_is_too_late_is_not_moved_unasked(shop: OrderEnvironment, sent: str, arrived: str) -> None:
    view = order_while_off(shop, sent, arrived)
    assert (view["status"], view["quote"]["shipping_methods"][0]["delivery_days"]["dates"][0]) == ("quoted", FRIDAY)


def test_late_approval_is_offered_only_open_days_and_keeps_the_new_one(shop: OrderEnvironment) -> None:
    def raise_price(price_minor: int) -> None:
        shop.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": price_minor})

    raise_price(300)
    order = shop.buy(
        ("flour", 1), price_limit={"max_total_minor": 1, "currency": "EUR"}, data={"delivery_date": TUESDAY}
    )
    set_time(shop, "2027-03-01 17:00Z")
    quote = shop.view_order("bert", order)["quote"]
    assert (quote["unavailable_date"], quote["shipping_methods"][0]["delivery_days"]["dates"][0]) == (TUESDAY, FRIDAY)
    with pytest.raises(InvalidInputError, match="Tue, 2 Mar 2027 is not available"):
        shop.send_event("bert", order, "place_order")
    raise_price(310)
    set_time(shop, "2027-03-03 10:00Z")
    shop.send_event("bert", order, "place_order", delivery_date=NEXT_TUESDAY)
    quote = shop.view_order("bert", order)["quote"]
    assert (quote["requested_date"], quote["unavailable_date"]) == (NEXT_TUESDAY, "")
    assert shop.send_event("bert", order, "place_order")["delivery_date"] == NEXT_TUESDAY


def test_order_under_review_keeps_its_place_past_the_cutoff(tmp_path: Path) -> None:
    shop = create_environment(tmp_path, auto_accept=False)
    set_time(shop, "2027-03-01 10:00Z")
    set_days(shop, capacity=1)
    order = shop.buy()
    set_time(shop, "2027-03-01 20:00Z")
    shop.send_event("bert", order, "comment", text="Ring twice.")
    assert shop.send_event("anna", order, "accept")["delivery_date"] == TUESDAY
    shop.net.close()


def test_closing_a_day_keeps_its_orders_and_flags_them(shop: OrderEnvironment) -> None:
    shop.buy()
    set_days(shop, closed=["2027-03-01..2027-03-05"])
    days = shop.net.run_operation("anna", rpc(ListDeliveryDays))["schedules"][0]["days"]
    assert [tuple(day.values()) for day in days[:2]] == [(TUESDAY, 1, True), (NEXT_TUESDAY, 0, False)]
    shop.net.run_operation("anna", rpc(RemoveDeliveryDays), method="parcel")
    view = shop.view_order("bert", shop.buy(data={"delivery_date": FRIDAY}))
    assert (view["status"], view["delivery_date"]) == ("accepted", "")


def test_extra_date_can_be_booked_from_another_site_unless_it_is_closed(shop: OrderEnvironment) -> None:
    wednesday = "2027-03-03"
    set_days(shop, extra=[wednesday, "2027-03-04"], closed=["2027-03-04"], capacity=1)
    assert list_published_days(shop) == (TUESDAY, wednesday)
    view = shop.view_order("bert", shop.buy(data={"delivery_date": wednesday}))
    assert (view["status"], view["delivery_date"]) == ("accepted", wednesday)
    assert list_published_days(shop) == (TUESDAY, FRIDAY)


def test_invalid_schedules_are_explained(shop: OrderEnvironment) -> None:
    cases: list[tuple[dict[str, Any], str]] = [
        ({"method": "drone"}, "parcel, pick-up"),
        ({"weekdays": []}, "at least one weekday"),
        ({"cutoff_time": "24:00"}, "format 18:00"),
        ({"cutoff_days": 29}, "0 to 28"),
        ({"capacity": 0}, "at least 1 order"),
        ({"time_zone": "Berlin"}, "Unknown time zone"),
        ({"closed": ["2027-03-09..2027-03-01"]}, "not a valid date or period"),
        ({"extra": ["Christmas Eve"]}, "date"),
    ]
    for fields, message in cases:
        with pytest.raises(InvalidInputError, match=message):
            set_days(shop, **fields)


def test_unpaid_orders_take_only_a_share_of_a_day(shop: OrderEnvironment) -> None:
    set_days(shop, capacity=4)
    orders = [shop.buy(("flour", 1), data={"delivery_date": TUESDAY}) for _ in range(4)]
    assert [shop.view_order("bert", order)["status"] for order in orders] == 2 * ["accepted"] + 2 * ["ordered"]
    assert TUESDAY in list_published_days(shop)
    assert shop.send_event("anna", orders[3], "confirm_payment")["status"] == "accepted"


def test_unpaid_orders_cannot_take_the_only_place_of_every_day(shop: OrderEnvironment) -> None:
    days = shop.view_order("bert", shop.buy(price_limit=None))["quote"]["shipping_methods"][0]["delivery_days"]["dates"]
    statuses = [shop.view_order("bert", shop.buy(("flour", 1)))["status"] for _ in days]
    assert statuses.count("accepted") == (len(days) + 1) // 2


def test_holiday_of_one_day_names_it_once(shop: OrderEnvironment) -> None:
    run(shop, SetHoliday, first_day="2027-03-03", last_day="2027-03-03")
    set_time(shop, "2027-03-03 10:00Z")
    with pytest.raises(NodeError, match=r"closed on Wed, 3 Mar 2027\."):
        shop.buy()


def test_holiday_closes_its_days_and_then_the_shop_on_every_site(shop: OrderEnvironment) -> None:
    run(shop, AddPaymentMethod, method={"kind": "transfer", "iban": "DE89370400440532013000"})
    unpaid = shop.buy(data={"delivery_date": FRIDAY})
    assert run(shop, SetHoliday, first_day="2027-03-03", last_day="2027-03-11")["booked_days"] == [FRIDAY]
    assert list_published_days(shop) == (TUESDAY, "2027-03-12")
    set_time(shop, "2027-03-02 23:00Z")  # midnight in Berlin
    with pytest.raises(NodeError, match="closed from Wed, 3 Mar 2027 through Thu, 11 Mar 2027"):
        shop.buy()
    with patch.object(buyer_automation, "_require_open"):  # as on release 0.3
        assert shop.view_order("bert", shop.buy())["history"][-1]["text"] == automatic_texts.ON_HOLIDAY
    assert run(shop, CreateOrder, items=[{"sku": "salt", "quantity": 1}])["status"] == "accepted"
    set_time(shop, "2027-03-08 12:00Z")
    assert run(shop, RemoveHoliday)["holidays"] == []
    assert list_published_days(shop)[0] == NEXT_TUESDAY
    assert shop.view_order("anna", unpaid)["expires_at_ms"] >= to_ms("2027-03-15 12:00Z")


def test_several_holidays_are_kept_and_canceled_one_by_one(shop: OrderEnvironment) -> None:
    for day in (FRIDAY, TUESDAY, TUESDAY):
        run(shop, SetHoliday, first_day=day, last_day=day)
    assert list_published_days(shop)[0] == NEXT_TUESDAY
    with pytest.raises(NodeError, match=f": {TUESDAY}, {FRIDAY}"):
        run(shop, RemoveHoliday)
    run(shop, RemoveHoliday, first_day=FRIDAY)
    assert list_published_days(shop)[0] == FRIDAY


def test_order_for_a_day_after_the_holiday_may_arrive_during_it(shop: OrderEnvironment) -> None:
    run(shop, SetHoliday, first_day="2027-03-03", last_day="2027-03-04")
    shop.net.offline.add("anna")
    order = shop.buy(data={"delivery_date": NEXT_TUESDAY})
    set_time(shop, "2027-03-03 10:00Z")
    shop.net.offline.clear()
    shop.post.retry_now("bert")
    shop.post.deliver_all()
    assert shop.view_order("bert", order)["status"] == "accepted"


def test_listings_and_members_say_that_their_seller_is_on_holiday(shop: OrderEnvironment) -> None:
    def get_absence(at: str) -> str:
        set_time(shop, at)
        context = shop.net["bert"].context
        return context.database.read(load_visibility, context).absences.get(shop.net["anna"].member_id, "")

    assert get_absence("2027-03-01 10:00Z") == ""
    run(shop, SetHoliday, first_day="2027-03-02", last_day="2027-03-02")
    assert [get_absence(f"2027-03-0{day} 10:00Z") for day in (1, 2, 3)] == ["", "holiday", ""]
    run(shop, SetHoliday, first_day="2027-03-03", last_day="2027-03-03")
    assert get_absence("2027-03-03 10:00Z") == "holiday"
    run(shop, RemoveHoliday)
    assert get_absence("2027-03-03 10:01Z") == ""


def test_delivery_below_its_minimum_does_not_become_a_pickup(shop: OrderEnvironment) -> None:
    run(shop, SetShippingMethod, name="parcel", fee_minor=0, currency="EUR", minimum_minor=500)
    orders = [shop.buy(("flour", quantity), data={"delivery_date": FRIDAY}) for quantity in (1, 2)]
    assert [shop.view_order("bert", order)["status"] for order in orders] == ["quoted", "accepted"]


def test_method_is_found_in_any_case(shop: OrderEnvironment) -> None:
    set_days(shop, method="PARCEL", weekdays=[5])
    assert list_published_days(shop)[0] == FRIDAY


def test_advance_payment_is_due_before_the_delivery(shop: OrderEnvironment) -> None:
    run(
        shop,
        AddPaymentMethod,
        method={"kind": "transfer", "iban": "DE89370400440532013000", "account_holder": "Anna", "due_days": 7},
    )
    order = shop.buy(("flour", 1), data={"delivery_date": FRIDAY})
    assert shop.view_order("bert", order)["payment"]["due_ms"] == to_ms("2027-03-04 12:00Z")


def test_counter_sales_neither_take_nor_need_a_place(shop: OrderEnvironment) -> None:
    items = [{"sku": "salt", "quantity": 1}]
    set_days(shop, method="pick-up", capacity=1)
    cases: list[dict[str, Any]] = [{"is_paid": True}, {}, {"delivery_date": TUESDAY}]
    for fields in cases:
        assert run(shop, CreateOrder, items=items, is_handed_over=True, **fields)["delivery_date"] == ""
    assert [run(shop, CreateOrder, items=items)["delivery_date"] for _ in range(2)] == [TUESDAY, FRIDAY]
    run(shop, SetHoliday, first_day="2027-03-01", last_day="2027-04-30")
    assert run(shop, CreateOrder, items=items, is_paid=True, is_handed_over=True)["status"] == "completed"
    with pytest.raises(InvalidInputError, match="No day is available"):
        run(shop, CreateOrder, items=items)


def test_phone_order_can_take_a_free_place_after_the_cutoff(shop: OrderEnvironment) -> None:
    items = [{"sku": "salt", "quantity": 1}]
    set_days(shop, method="pick-up", capacity=1)
    set_time(shop, "2027-03-02 08:00Z")
    assert run(shop, CreateOrder, items=items)["delivery_date"] == FRIDAY
    assert run(shop, CreateOrder, items=items, delivery_date=TUESDAY)["delivery_date"] == TUESDAY
    with pytest.raises(InvalidInputError, match="not available"):
        run(shop, CreateOrder, items=items, delivery_date=TUESDAY)
