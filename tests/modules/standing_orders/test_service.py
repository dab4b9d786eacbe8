"""Standing orders: notices, consent, and no order lost or doubled when nodes, clocks, backups or users change."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, cast
from unittest.mock import patch

import msgspec
import pytest
from click.testing import CliRunner

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.features import get_modules
from coopnode.common.i18n import Message
from coopnode.modules.companies import removal, transfer
from coopnode.modules.companies.tables import CompanyTable, PurchaseStatus
from coopnode.modules.standing_orders import operations, subscribers
from coopnode.modules.standing_orders import service as scheduler
from coopnode.modules.standing_orders.rpc_schemas import (
    ChangeStandingOrder,
    CreateStandingOrder,
    EditStandingOrder,
    ListStandingOrders,
    ListSubscribers,
)
from coopnode.modules.standing_orders.service import pause_standing_order
from coopnode.modules.standing_orders.tables import StandingOrderTable
from coopnode.node.cli import main
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import order_history, personal_data
from coopnode.shop.buyers.guests import retention
from coopnode.shop.cart import checkout
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.batches.rpc_schemas import UpdateOrders
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.shipping.rpc_schemas import SetHoliday
from tests.modules.companies.company_environment import ABE, ADMIN, RITA, CompanyEnvironment, create_company_environment
from tests.shop.shipping.schedules import set_days, set_time
from tests.support.companies import get_user
from tests.support.dashboard import get_tasks
from tests.support.members import built_once
from tests.support.module_hooks import list_obligations
from tests.support.notifications import take_due_emails
from tests.support.order_environment import CUSTOMER, FLOUR, OrderEnvironment
from tests.support.rpc import rpc

CLARA = "clara@example.org"


@dataclass
class Site:
    """The buyer's node, by default Bert's, as the periodic tasks see it. Anna is the seller."""

    company: CompanyEnvironment
    user_id: int = 0

    @property
    def shop(self) -> OrderEnvironment:
        return self.company.shop

    @property
    def context(self) -> NodeContext:
        context = self.shop.net[self.company.home].context
        context.config = replace(context.config, smtp_server="127.0.0.1", email="bert@example.org")
        return context

    async def read(self, function: Callable[..., Any]) -> Any:
        return self.context.database.read(function)

    async def write(self, function: Callable[..., Any], *args: Any) -> Any:
        return self.context.write(function, *args)

    async def run_action(self, action: Callable[..., Any]) -> Any:
        return self.company.act(lambda tx, _context: action(tx))

    def run_at(self, moment: str) -> list[tuple[str, str, str]]:
        """Run the scheduler, and return the notices that go out as (recipient, subject, text)."""
        set_time(self.shop, moment)
        asyncio.run(scheduler.run_standing_orders(cast("Any", self)))
        emails = self.company.call(take_due_emails, "https://bert.example", DeliveryChannel.EMAIL)
        return [
            (email.recipient.address if email.recipient else "", email.subject, email.body["text"])
            for email in emails
            if email.body.get("kind") == "standing_order"
        ]

    def repeat(self, order: str) -> None:
        self.company.act(operations.create_standing_order, CreateStandingOrder(order), self.user_id)

    def view(self) -> Any:
        return self.company.call(operations.list_standing_orders, ListStandingOrders(), self.user_id).standing_orders[0]

    def change(self, action: str, seen: str = "") -> None:
        self.company.act(
            operations.change_standing_order, ChangeStandingOrder(self.view().id, action, seen), self.user_id
        )

    def edit(self, **fields: Any) -> None:
        self.company.act(operations.edit_standing_order, EditStandingOrder(self.view().id, **fields), self.user_id)

    def list_sales(self) -> list[tuple[str, int, str]]:
        """Return anna's orders, oldest first, as (status, total, delivery day)."""
        rows = self.shop.list_orders("anna", sort="date")["orders"]
        views = (self.shop.view_order("anna", row["id"]) for row in rows)
        return [(view["status"], view["total"]["minor"], view["delivery_date"]) for view in views]

    def start_as_consumer(self, note: str = "") -> None:
        user = self.company.call(get_user, CLARA)
        draft = checkout.SellerOrderDraft(
            self.shop.net["anna"].member_id, (("flour", 2),), PriceLimit(500, "EUR", "parcel"), note=note
        )
        self.company.act(checkout.check_out, "x" * 28, [draft], CUSTOMER | {"email": CLARA}, {})
        self.company.call(order_history.add_checkouts, user, ["x" * 28])
        self.user_id = user.user_id
        self.repeat(self.shop.list_orders("anna")["orders"][0]["id"])

    def count_checkouts(self) -> int:
        return self.company.call(
            lambda tx, context: len(
                order_history.list_access_tokens(tx, context, get_user(tx, context, CLARA).account_id)
            )
        )


@built_once
def create_site(directory: Path) -> Site:
    """It is Monday, 22 March. Anna delivers on Tuesdays and Fridays, and the clocks go forward on Sunday."""
    site = Site(create_company_environment(directory))
    set_time(site.shop, "2027-03-22 10:00Z")
    set_days(site.shop)
    return site


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    site = create_site(tmp_path)
    yield site
    site.shop.net.close()


FIRST, SECOND = (("accepted", 500, day) for day in ("2027-03-23", "2027-03-30"))


def test_notice_and_then_one_order_across_clock_changes(site: Site) -> None:
    site.start_as_consumer()
    assert site.run_at("2027-03-27 03:59Z") == []
    ((recipient, subject, text),) = site.run_at("2027-03-27 04:00Z")
    assert (recipient, subject) == (CLARA, "Your next order is coming up")
    assert "29 Mar 2027, 06:00 CEST" in text
    assert "€5.00, Tue, 30 Mar 2027" in text
    assert (site.run_at("2027-03-29 03:59Z"), site.list_sales()) == ([], [FIRST])
    for moment in ("2027-03-29 04:00Z", "2027-03-28 04:00Z", "2027-03-29 04:00Z"):  # the clock is set back a day
        assert (site.run_at(moment), site.list_sales()) == ([], [FIRST, SECOND])
    assert (site.view().next_date, site.count_checkouts()) == ("2027-04-05", 2)


def test_order_without_fixed_days_follows_the_time_zone_of_the_site(tmp_path: Path) -> None:
    site = Site(create_company_environment(tmp_path))
    with closing(site.shop.net):
        site.context.config = replace(site.context.config, time_zone="America/Vancouver")
        site.start_as_consumer()
        assert site.view().time_zone == "America/Vancouver"


def test_notice_names_the_product_that_has_sold_out(site: Site) -> None:
    site.start_as_consumer()
    site.shop.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=0)
    ((_recipient, _subject, text),) = site.run_at("2027-03-27 04:00Z")
    assert ": not available as ordered" in text


def start_with_flour_and_salt(site: Site) -> None:
    """Agree to two bags of flour at 2.50 and three of salt at 1.00."""
    site.start_as_consumer()
    site.edit(quantities=[(site.shop.net["anna"].member_id.hex(), "salt", 3)])
    site.change("accept_prices", site.view().prices)


@pytest.mark.parametrize(("salt_milli", "total_minor"), [(0, 500), (1_000, 600)])
def test_shortage_does_not_hold_up_the_other_goods(site: Site, salt_milli: int, total_minor: int) -> None:
    start_with_flour_and_salt(site)
    site.shop.net.run_operation("anna", rpc(SetStock), sku="salt", quantity_milli=salt_milli)
    ((_, _, notice),) = site.run_at("2027-03-27 04:00Z")
    assert (
        "Salt: not available as ordered\n\nItems that are out of stock when it is ordered will be left out." in notice
    )
    ((_, subject, text),) = site.run_at("2027-03-29 04:00Z")
    assert (subject, "less or none of: Salt." in text) == ("Part of your standing order is out of stock", True)
    site.shop.net.run_operation("anna", rpc(SetStock), sku="salt", quantity_milli=9_000)
    site.run_at("2027-04-03 04:00Z")
    assert site.run_at("2027-04-05 04:00Z") == []
    assert site.list_sales() == [FIRST, ("accepted", total_minor, "2027-03-30"), ("accepted", 800, "2027-04-06")]


@pytest.mark.parametrize(("restocked", "status"), [("08:30", "accepted"), ("13:30", "rejected")])
def test_sold_out_order_waits_for_stock_until_the_cutoff_is_near(site: Site, restocked: str, status: str) -> None:
    site.start_as_consumer()
    site.shop.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=0)
    ((_, _, notice),) = site.run_at("2027-03-27 04:00Z")
    assert "Unless it is back in stock in time" in notice
    for moment in sorted(["04:00", "05:00", "12:59", "13:00", "14:00", restocked]):  # The cut-off is at 16:00 UTC.
        if moment == restocked:
            site.shop.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=9_000)
        site.run_at(f"2027-03-29 {moment}Z")
        assert site.view().parts[0].is_awaiting_stock == (moment < min(restocked, "13:00"))
    assert [row["status"] for row in site.shop.list_orders("anna", sort="date")["orders"]] == ["accepted", status]


def test_seller_sees_which_subscribers_are_held_up(tmp_path: Path) -> None:
    site = Site(replace(create_company_environment(tmp_path), home="anna"))
    with closing(site.shop.net):
        set_time(site.shop, "2027-03-22 10:00Z")
        set_days(site.shop)
        site.start_as_consumer()
        site.shop.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 300})
        (subscriber,) = site.shop.net.run_operation("anna", rpc(ListSubscribers))["subscribers"]
        assert (subscriber["name"], subscriber["email"]) == (CUSTOMER["name"], CLARA)
        assert (subscriber["part"]["needs_consent"], site.company.call(subscribers.count_held_up)) == (True, 0)
        site.run_at("2027-03-27 04:00Z")
        site.run_at("2027-03-29 04:00Z")
        assert site.company.call(subscribers.count_held_up) == 1
        site.change("pause")
        assert site.shop.net.run_operation("anna", rpc(ListSubscribers))["subscribers"] == []


def test_seller_does_not_see_the_subscribers_of_other_shops(site: Site) -> None:
    site.start_as_consumer()
    assert site.shop.net.run_operation("bert", rpc(ListSubscribers))["subscribers"] == []


def test_shortage_leaves_no_room_for_a_higher_price(site: Site) -> None:
    start_with_flour_and_salt(site)
    site.shop.net.run_operation("anna", rpc(SetStock), sku="salt", quantity_milli=0)
    site.shop.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 300})
    ((_, _, text),) = site.run_at("2027-03-27 04:00Z")
    assert "€9.00 instead of €8.00" in text
    assert (site.run_at("2027-03-29 04:00Z"), site.list_sales()) == ([], [FIRST, ("quoted", 600, "")])


def test_reduced_order_is_recognized_after_a_restore(site: Site) -> None:
    net = site.shop.net
    start_with_flour_and_salt(site)
    site.run_at("2027-03-27 04:00Z")
    net.back_up("bert", "backup")
    net.start("bert")
    net.connect("bert", "anna")
    net.run_operation("anna", rpc(SetStock), sku="salt", quantity_milli=0)
    site.run_at("2027-03-29 04:00Z")
    site.shop.post.run_maintenance("bert")
    net.run_operation("anna", rpc(SetStock), sku="salt", quantity_milli=9_000)
    net.publish_listings("bert", {"jam": "Jam"})
    net.deliver_all()
    net.stop("bert")
    net.restore("bert", "backup")
    net.start("bert")
    net.connect("bert", "anna")
    site.shop.post.publish_contacts("bert")
    site.shop.post.run_maintenance("anna")
    site.shop.post.deliver_all()
    site.run_at("2027-03-29 05:10Z")
    assert (site.list_sales(), site.view().history) == ([FIRST, SECOND], [("2027-03-29", "ordered")])


def test_clock_that_was_a_year_ahead_for_a_while_loses_no_date(site: Site) -> None:
    site.start_as_consumer()
    site.run_at("2028-03-22 10:00Z")
    site.run_at("2027-03-22 11:00Z")
    assert len(site.run_at("2027-03-27 04:00Z")) == 1
    site.run_at("2027-03-29 04:00Z")
    assert site.list_sales() == [FIRST, SECOND]


def test_node_that_was_off_gives_notice_and_orders_only_the_latest_date(site: Site) -> None:
    site.start_as_consumer()
    site.run_at("2027-03-27 04:00Z")
    ((_, _, text),) = site.run_at("2027-04-05 16:30Z")
    assert "missed earlier dates" in text
    site.run_at("2027-04-06 04:29Z")
    assert site.list_sales() == [FIRST]
    site.run_at("2027-04-06 04:30Z")
    assert site.list_sales() == [FIRST, ("quoted", 500, "")], "Tuesday's cut-off has passed, so the buyer is asked"
    assert site.view().history == [("2027-04-05", "ordered"), ("2027-03-29", "missed")]


def test_node_that_returns_shortly_before_the_next_date_orders_only_once(site: Site) -> None:
    site.start_as_consumer()
    ((_, _, text),) = site.run_at("2027-04-03 10:00Z")
    assert "missed earlier dates" in text
    assert "5 Apr 2027, 06:00" in text
    assert site.run_at("2027-04-04 10:00Z") == []
    assert site.list_sales() == [FIRST]
    site.run_at("2027-04-05 04:00Z")
    assert site.view().history == [("2027-04-05", "ordered"), ("2027-03-29", "missed")]


def test_late_notice_does_not_make_an_order_miss_the_cutoff(site: Site) -> None:
    site.start_as_consumer()
    ((_, _, text),) = site.run_at("2027-03-29 08:00Z")
    assert "29 Mar 2027, 14:00 CEST" in text, "halfway to the cut-off at 18:00"
    site.run_at("2027-03-29 12:00Z")
    assert site.list_sales() == [FIRST, SECOND]


def test_order_waits_for_a_seller_who_is_off(site: Site) -> None:
    site.repeat(site.shop.buy(("flour", 2)))
    ((recipient, _, text),) = site.run_at("2027-03-27 04:00Z")
    assert (recipient, "/admin/standing-orders" in text) == ("", True)
    site.shop.net.offline.add("anna")
    site.run_at("2027-03-29 04:00Z")
    site.run_at("2027-03-29 15:00Z")
    site.shop.net.offline.clear()
    site.shop.post.retry_now("bert")
    site.shop.post.deliver_all()
    assert site.list_sales() == [FIRST, SECOND]


def test_higher_price_needs_consent(site: Site) -> None:
    site.start_as_consumer()
    seen = site.view().prices
    site.shop.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 300})
    ((_, subject, text),) = site.run_at("2027-03-27 04:00Z")
    assert (subject, "€6.00 instead of €5.00" in text) == ("Your standing order costs more", True)
    site.run_at("2027-03-29 04:00Z")
    with pytest.raises(InvalidInputError, match="changed again"):
        site.change("accept_prices", seen)
    site.change("accept_prices", site.view().prices)
    assert site.view().parts[0].is_awaiting_approval, "agreeing applies to later orders"
    site.run_at("2027-04-03 04:00Z")
    site.run_at("2027-04-05 04:00Z")
    assert not site.view().parts[0].is_awaiting_approval
    assert site.list_sales() == [FIRST, ("quoted", 600, ""), ("accepted", 600, "2027-04-06")]


def test_note_is_repeated_until_it_is_edited(site: Site) -> None:
    site.start_as_consumer("Gate code 4711")
    site.run_at("2027-03-27 04:00Z")
    site.run_at("2027-03-29 04:00Z")
    site.edit(notes={site.view().parts[0].member: ""})
    site.run_at("2027-04-03 04:00Z")
    site.run_at("2027-04-05 04:00Z")
    sales = site.shop.list_orders("anna", sort="date")["orders"]
    assert [site.shop.view_order("anna", sale["id"])["note"] for sale in sales] == [*["Gate code 4711"] * 2, ""]


def test_skip_pause_edit_and_end(site: Site) -> None:
    site.start_as_consumer()
    site.change("skip", "2027-03-29")
    with pytest.raises(InvalidInputError, match="already been ordered or skipped"):
        site.change("skip", "2027-03-29")
    site.change("pause")
    assert site.run_at("2027-04-06 10:00Z") == []
    site.change("resume")
    anna = site.shop.net["anna"].member_id.hex()
    site.edit(quantities=[(anna, "flour", 0), (anna, "salt", 3)], weekdays={anna: 5}, interval_weeks=2)
    assert site.view().parts[0].agreed_total.minor == 300, "the old total must not cover a later increase"
    with pytest.raises(InvalidInputError, match="at least one product"):
        site.edit(quantities=[(anna, "salt", 0)])
    site.run_at("2027-04-10 04:00Z")
    site.run_at("2027-04-12 04:00Z")
    assert (site.list_sales(), site.view().next_date) == ([FIRST, ("accepted", 300, "2027-04-16")], "2027-04-26")
    stranger = site.company.call(get_user, "eve@example.org").user_id
    with pytest.raises(NotFoundError):
        site.company.act(operations.change_standing_order, ChangeStandingOrder(site.view().id, "end"), stranger)
    site.change("end")
    assert site.run_at("2027-04-26 04:00Z") == []


def test_deleting_the_account_ends_it(site: Site) -> None:
    site.start_as_consumer()
    export = site.company.call(personal_data.export_account, site.company.call(get_user, CLARA))
    assert cast("Any", export["standing_orders"])[0].shipping_address == site.view().shipping_address is not None
    site.company.act(personal_data.delete_account, site.user_id)
    assert site.company.call(lambda tx, _: tx.table(StandingOrderTable).list_due(2**60, 0, 10)) == []


@pytest.mark.parametrize("is_recovered", [True, False], ids=["seller returns the order", "seller is off until later"])
def test_restore_from_backup_does_not_order_twice(site: Site, is_recovered: bool) -> None:
    net = site.shop.net
    post = site.shop.post
    site.start_as_consumer()
    site.run_at("2027-03-27 04:00Z")
    net.back_up("bert", "backup")
    net.start("bert")
    net.connect("bert", "anna")
    site.run_at("2027-03-29 04:00Z")
    post.run_maintenance("bert")
    net.publish_listings("bert", {"jam": "Jam"})
    net.deliver_all()
    net.stop("bert")
    net.restore("bert", "backup")
    net.start("bert")
    assert site.run_at("2027-03-29 05:00Z") == [], "nothing is sent before the node has heard from a peer"
    net.connect("bert", "anna")
    if is_recovered:
        post.publish_contacts("bert")
        post.run_maintenance("anna")
        post.deliver_all()
    assert site.run_at("2027-03-29 05:10Z")[0][1] == "Please check your standing order"
    site.run_at("2027-03-29 17:10Z")
    post.run_maintenance("bert", "anna")
    assert site.list_sales() == [FIRST, SECOND]
    assert (site.view().history, site.count_checkouts()) == ([("2027-03-29", "ordered")], 2)
    assert site.company.call(lambda tx, _: len(tx.table(OrderTable).list_guest_checkout_ids())) == 2


def test_after_a_restore_an_order_from_the_operator_waits_for_the_buyer(site: Site) -> None:
    net = site.shop.net
    site.company.home = "anna"
    site.start_as_consumer()
    site.run_at("2027-03-27 04:00Z")
    net.back_up("anna", "backup")
    net.start("anna")
    net.connect("anna", "bert")
    site.run_at("2027-03-29 04:00Z")
    assert site.list_sales() == [FIRST, SECOND]
    net.publish_listings("anna", {"jam": "Jam"})
    net.deliver_all()
    net.stop("anna")
    net.restore("anna", "backup")
    net.start("anna")
    set_time(site.shop, "2027-03-29 04:10Z")
    net.connect("anna", "bert")
    set_days(site.shop, cutoff_time="23:00")
    site.run_at("2027-03-29 04:30Z")
    assert [subject for _, subject, _ in site.run_at("2027-03-29 16:30Z")] == ["Please check your last order"]
    assert site.list_sales() == [FIRST, ("quoted", 500, "")]
    site.run_at("2027-04-03 04:00Z")
    site.run_at("2027-04-05 04:00Z")
    assert site.list_sales()[-1] == ("accepted", 500, "2027-04-06")


def test_company_needs_approval_each_time_and_pauses_without_its_user(site: Site) -> None:
    company = site.company
    purchase = company.buy_flour(RITA, 5, purchase_order_number="BLANKET-7")
    site.user_id = company.user_ids[RITA]
    company.act(operations.repeat_checkout, purchase.cart_id, CreateStandingOrder(""), site.user_id)
    assert site.run_at("2027-03-27 10:00Z")[0][0] == RITA
    site.run_at("2027-03-29 06:00Z")
    pending = company.call(
        lambda tx, _: tx.table(CompanyTable).list_purchases(purchase.account_id, PurchaseStatus.PENDING)
    )
    assert (len(pending), site.list_sales()) == (2, [])
    company.decide(ABE, max(pending, key=lambda row: row.number))
    assert [order["purchase_order_number"] for order in company.list_sales()] == ["BLANKET-7"]

    company.call(removal.remove_user, purchase.account_id, RITA)
    ((recipient, subject, _),) = site.run_at("2027-04-03 10:00Z")
    assert (recipient, subject) == (ADMIN, "Your standing order was paused")
    site.user_id = company.user_ids[ADMIN]
    site.change("resume")
    site.run_at("2027-04-05 06:00Z")
    assert (site.view().user_email, site.list_sales()[1:]) == (ADMIN, [("accepted", 1_250, "2027-04-06")])


def test_standing_order_moves_with_its_company_and_waits_there(site: Site) -> None:
    company = site.company
    admin_id = site.company.user_ids[ADMIN]
    company.act(operations.repeat_checkout, company.buy_flour(ADMIN, 2).cart_id, CreateStandingOrder(""), admin_id)
    archive = msgspec.msgpack.decode(company.call(transfer.export_company, admin_id), type=transfer.CompanyArchive)
    company.home = "anna"
    site.user_id = company.call(get_user, ADMIN).user_id
    company.act(transfer.import_company, site.user_id, archive)
    assert (site.view().is_paused, site.view().parts[0].agreed_total.minor) == (True, 500)


def test_member_creates_and_changes_one_through_operations(site: Site) -> None:
    run = site.shop.net.run_operation
    order = site.shop.buy(("flour", 2))
    for fields in (
        {"interval_weeks": 0},
        {"next_date": "2027-03-22"},
        {"next_date": "9999-12-31"},
        {"next_date": "soon"},
    ):
        with pytest.raises(InvalidInputError):
            run("bert", rpc(CreateStandingOrder), order=order, **fields)
    first, again = (run("bert", rpc(CreateStandingOrder), order=order, next_date="2027-03-23") for _ in range(2))
    assert first == again
    site.run_at("2027-03-23 05:00Z")
    assert site.list_sales() == [FIRST, SECOND], "a date chosen at short notice is kept"
    assert "Interrupted standing orders" not in get_tasks(site.context)
    site.context.write(pause_standing_order, site.context, bytes.fromhex(first["id"]), Message("Sold out"))
    assert get_tasks(site.context)["Interrupted standing orders"] == 1


def test_member_manages_one_on_the_command_line(site: Site) -> None:
    order = site.shop.buy(("flour", 2))
    directory = str(site.context.data_dir.path)
    site.shop.net.stop("bert")

    def run(*arguments: str) -> str:
        result = CliRunner().invoke(main, ["--home", directory, "standing-order", *arguments])
        assert result.exit_code == 0, result.output
        return result.stdout

    prefix = run("create", order[:8], "--weeks", "2").split()[0]
    assert "3 x Flour 1 kg; 7.50 EUR (higher than agreed" in run("edit", prefix, "flour=3")
    assert "higher than agreed" not in run("accept-prices", prefix)
    assert "not available as ordered" in run("edit", prefix, "flour=900")
    assert "paused" in run("pause", prefix)
    assert "No standing orders" in run("end", prefix)


@pytest.mark.parametrize("is_retried", [True, False])
def test_unexpected_error_sets_the_order_aside_for_the_operator(site: Site, is_retried: bool) -> None:
    site.start_as_consumer()
    site.run_at("2027-03-27 04:00Z")
    with patch.object(checkout, "check_out", side_effect=IndexError):
        site.run_at("2027-03-29 04:00Z")
    site.run_at("2027-03-29 04:01Z")
    assert site.list_sales() == [FIRST]
    kind: Any = get_job_kind("standing_order")
    key = site.view().id
    job = site.context.database.read(lambda tx: tx.jobs.get(kind.name, key))
    if is_retried:
        asyncio.run(kind.run(site, job))
    else:
        site.context.write(kind.discard, site.context, job)
    notices = site.run_at("2027-03-29 04:02Z")
    assert site.list_sales() == ([FIRST, SECOND] if is_retried else [FIRST])
    assert ["technical problem" in text for _, _, text in notices] == ([] if is_retried else [True])


def test_it_keeps_the_module_and_the_account_until_it_is_paused(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    def purge(tx: Transaction, context: NodeContext) -> int:
        retention.purge_expired_guests(MessageBox(tx, context))
        return len(tx.table(StandingOrderTable).list_by_account(account_id))

    site.start_as_consumer()
    home = site.company.shop.net["bert"].context
    account_id = site.company.call(get_user, CLARA).account_id
    monkeypatch.setattr(retention, "ACCOUNT_INACTIVE_DAYS", -1)
    assert site.company.act(purge) == 1
    assert list_obligations(home, "standing_orders") == ["Active standing orders: 1"]
    site.company.act(operations.change_standing_order, ChangeStandingOrder(site.view().id, "pause"), site.user_id)
    assert list_obligations(home, "standing_orders") == []
    site.company.call(lambda tx, _: tx.modules.disable(get_modules()["standing_orders"]))
    assert site.company.act(purge) == 0


def test_sellers_holiday_skips_a_date_without_pausing(site: Site) -> None:
    site.start_as_consumer()
    site.shop.net.run_operation("anna", rpc(SetHoliday), first_day="2027-03-27", last_day="2027-03-31")
    ((_recipient, _subject, text),) = site.run_at("2027-03-28 12:00Z")
    assert "is closed from Sat, 27 Mar 2027" in text
    assert "Nothing will be ordered from" in text
    for moment in ("2027-03-29 14:00Z", "2027-04-04 12:00Z", "2027-04-05 14:00Z"):
        site.run_at(moment)
    assert [day for _status, _total, day in site.list_sales()] == ["2027-03-23", "2027-04-06"]


def test_holiday_on_the_delivery_day_skips_an_order_that_leaves_before_it(site: Site) -> None:
    site.start_as_consumer()
    site.shop.net.run_operation("anna", rpc(SetHoliday), first_day="2027-03-30", last_day="2027-03-31")
    ((_recipient, subject, text),) = site.run_at("2027-03-27 04:00Z")
    assert (subject, "will be placed" in text) == ("Your next order is skipped", False)
    assert "is closed from Tue, 30 Mar 2027" in text
    site.run_at("2027-03-29 04:00Z")
    assert (site.list_sales(), site.view().history) == ([FIRST], [("2027-03-29", "skipped")])


@pytest.mark.parametrize("case", ["open", "closed on the order date", "moved during the holiday"])
def test_day_to_which_an_earlier_order_was_moved_gets_no_second_one(site: Site, case: str) -> None:
    def move() -> None:
        site.shop.net.run_operation("anna", rpc(UpdateOrders), orders=["2027-00002"], action="move", new_date=day)
        site.shop.post.deliver_all()

    day = "2027-04-09"
    site.start_as_consumer()
    site.edit(weekdays={site.view().parts[0].member: 5})
    site.run_at("2027-03-27 04:00Z")
    site.run_at("2027-03-29 04:00Z")
    if case != "open":
        site.shop.net.run_operation("anna", rpc(SetHoliday), first_day="2027-04-02", last_day="2027-04-05")
    if case != "moved during the holiday":
        move()
    ((_recipient, _subject, text),) = site.run_at("2027-04-03 04:00Z")
    site.run_at("2027-04-05 04:00Z")
    if case == "moved during the holiday":
        move()
    else:
        assert "You already have an order from anna for Fri, 9 Apr 2027" in text
    for moment in ("2027-04-06 06:00Z", "2027-04-10 04:00Z", "2027-04-12 04:00Z"):
        site.run_at(moment)
    assert [sale[2] for sale in site.list_sales()] == ["2027-03-23", day, "2027-04-16"]
    assert site.view().history[1] == ("2027-04-05", "skipped")


def test_notice_of_a_postponed_order_names_a_higher_price(site: Site) -> None:
    site.start_as_consumer()
    site.edit(weekdays={site.view().parts[0].member: 5})
    site.shop.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 300})
    site.shop.net.run_operation("anna", rpc(SetHoliday), first_day="2027-03-27", last_day="2027-03-30")
    ((_recipient, _subject, text),) = site.run_at("2027-03-28 12:00Z")
    assert "€6.00 instead of €5.00" in text


def close_on_the_order_date(site: Site) -> str:
    """Close from Saturday through Tuesday, with an order on Monday for Friday. Return the notice."""
    site.start_as_consumer()
    site.edit(weekdays={site.view().parts[0].member: 5})
    site.shop.net.run_operation("anna", rpc(SetHoliday), first_day="2027-03-27", last_day="2027-03-30")
    ((_recipient, _subject, text),) = site.run_at("2027-03-28 12:00Z")
    site.run_at("2027-03-29 14:00Z")
    assert site.view().history == [("2027-03-29", "postponed")]
    return text


def test_seller_who_is_back_before_the_cutoff_gets_the_order_then(site: Site) -> None:
    assert "from anna will be placed on 31 Mar 2027" in close_on_the_order_date(site)
    for moment in ("2027-03-31 06:00Z", "2027-03-31 07:00Z"):
        site.run_at(moment)
        assert site.list_sales() == [FIRST, ("accepted", 500, "2027-04-02")]
    assert (site.view().history, site.view().next_date) == ([("2027-03-29", "ordered")], "2027-04-05")
    assert site.count_checkouts() == 2


def test_open_seller_does_not_wait_for_a_closed_one(site: Site) -> None:
    net = site.shop.net
    net.run_operation("bert", rpc(AddListing), sku="flour", listing=FLOUR)
    user = site.company.call(get_user, CLARA)
    limit = PriceLimit(500, "EUR", "pick-up")
    drafts = [checkout.SellerOrderDraft(net[name].member_id, (("flour", 2),), limit) for name in ("anna", "bert")]
    site.company.act(checkout.check_out, "x" * 28, drafts, CUSTOMER | {"email": CLARA}, {})
    site.company.call(order_history.add_checkouts, user, ["x" * 28])
    site.user_id = user.user_id
    site.repeat(site.shop.list_orders("anna")["orders"][0]["id"])
    net.run_operation("anna", rpc(SetHoliday), first_day="2027-03-29", last_day="2027-03-29")
    counts = []
    for moment in ("2027-03-28 12:00Z", "2027-03-29 14:00Z", "2027-03-30 06:00Z"):
        site.run_at(moment)
        counts.append([len(site.shop.list_orders(name)["orders"]) for name in ("anna", "bert")])
    assert counts == [[1, 1], [1, 2], [2, 2]]


@pytest.mark.parametrize("event", ["pause", "longer holiday", "site offline"])
def test_postponed_order_is_given_up(site: Site, event: str) -> None:
    close_on_the_order_date(site)
    if event == "pause":
        site.change("pause")
        site.change("resume")
    elif event == "longer holiday":
        site.shop.net.run_operation("anna", rpc(SetHoliday), first_day="2027-03-31", last_day="2027-04-01")
    site.run_at("2027-04-05 12:00Z" if event == "site offline" else "2027-03-31 06:00Z")
    assert (site.list_sales(), site.view().history) == ([FIRST], [("2027-03-29", "skipped")])


def test_late_notice_names_a_holiday_that_the_postponed_order_runs_into(site: Site) -> None:
    site.start_as_consumer()
    site.shop.net.run_operation("anna", rpc(SetHoliday), first_day="2027-03-30", last_day="2027-03-30")
    ((_recipient, _subject, text),) = site.run_at("2027-03-29 20:00Z")
    assert "Nothing will be ordered from" in text


@pytest.mark.parametrize(("email", "status"), [(ABE, PurchaseStatus.REJECTED), (RITA, PurchaseStatus.WITHDRAWN)])
def test_only_declining_the_first_request_pauses(site: Site, email: str, status: PurchaseStatus) -> None:
    company = site.company
    first = company.buy_flour(RITA, 5)
    site.user_id = company.user_ids[RITA]
    company.act(operations.repeat_checkout, first.cart_id, CreateStandingOrder(""), site.user_id)
    assert site.run_at("2027-03-27 09:00Z"), "the next order has been announced"
    company.decide(email, first, status)
    assert [notice[:2] for notice in site.run_at("2027-03-27 10:00Z")] == [(RITA, "Your standing order was paused")]
    assert site.view().is_paused
    site.change("resume")
    site.run_at("2027-03-27 11:00Z")
    site.run_at("2027-03-29 06:00Z")
    company.decide(email, replace(first, number=2), status)
    assert (site.view().is_paused, site.list_sales()) == (False, [])


def test_repeating_an_order_of_a_standing_order_does_not_double_it(site: Site) -> None:
    site.start_as_consumer()
    site.run_at("2027-03-27 04:00Z")
    site.run_at("2027-03-29 04:00Z")
    _first, placed = site.shop.list_orders("anna", sort="date")["orders"]
    site.repeat(placed["id"])
    listed = site.company.call(operations.list_standing_orders, ListStandingOrders(), site.user_id)
    assert len(listed.standing_orders) == 1
