"""Tests for applications, terms, credit limits and prepaid credit."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import date, timedelta
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.i18n import to_date
from coopnode.modules.books.rpc_schemas import GetBookReport
from coopnode.modules.trade_accounts import accounts, handlers
from coopnode.modules.trade_accounts.rpc_schemas import (
    AddPrepaidCredit,
    ApplyToSuppliers,
    GetCustomer,
    ListCustomers,
    ListSuppliers,
)
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.orders.bodies import RequestBody
from coopnode.shop.cart.estimate import estimate_cart
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.customer_accounts import CustomerTerms
from coopnode.shop.orders.rpc_schemas import BuyItems
from coopnode.shop.orders.tax_exemptions import get_exemption_reason
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.modules.trade_accounts.trade_environment import (
    create_credentials,
    export_accounting,
    get_balances,
    open_account,
    set_terms,
)
from tests.shop.payments.payment_steps import add_method
from tests.support.dashboard import get_tasks
from tests.support.module_hooks import list_obligations, without_hooks
from tests.support.notifications import get_due_notifications
from tests.support.order_environment import CUSTOMER, FLOUR, INVOICE_SETTINGS, OrderEnvironment, create_environment
from tests.support.rpc import rpc

DAY_MINUTES = 24 * 60


def list_statuses(env: OrderEnvironment, name: str, request: Any = ListSuppliers) -> list[str]:
    return [account["status"] for account in env.net.run_operation(name, rpc(request))["accounts"]]


def list_emails(env: OrderEnvironment, name: str) -> list[str]:
    context = env.net[name].context
    due = context.database.read(get_due_notifications, context, "", DeliveryChannel.EMAIL)
    return [email.subject for email in due]


def get_statuses(env: OrderEnvironment, *orders: str) -> list[str]:
    return [env.view_order("bert", order)["status"] for order in orders]


def run_on_bert(env: OrderEnvironment, send: Callable[[MessageBox], object]) -> None:
    def run(tx: Transaction, context: NodeContext) -> None:
        send(MessageBox(tx, context))

    env.post.execute("bert", run)


def test_one_application_reaches_several_sellers_who_decide_separately(tmp_path: Path) -> None:
    env = create_environment(tmp_path, others=("cora",))
    for member in env.net.members.values():
        member.context.config = replace(member.context.config, smtp_server="localhost:25", email="shop@example.org")
    env.net.run_operation("bert", rpc(SetInvoiceSettings), **INVOICE_SETTINGS | {"name": "Cedar Ltd"})
    for _ in range(2):
        env.post.execute("bert", rpc(ApplyToSuppliers), sellers=["anna", "cora"], text="Weekly flour")
    application = env.net.run_operation("cora", rpc(GetCustomer), customer="bert")
    assert (application["address"]["name"], application["application_text"]) == ("Cedar Ltd", "Weekly flour")
    set_terms(env, credit_limit="100", payment_days=14)
    assert list_statuses(env, "bert") == ["pending", "approved"]
    assert [get_tasks(env.net[name].context) for name in ("anna", "cora")] == [{}, {"Trade account applications": 1}]
    assert list_emails(env, "anna") == ["A business has applied for a trade account with you."]
    assert sorted(list_emails(env, "bert")) == [
        "Your application for a trade account has been sent to anna.",
        "Your application for a trade account has been sent to cora.",
        "anna has approved your trade account.",
    ]
    env.net.close()


def test_declined_application_can_be_repeated_and_is_erased_after_90_days(env: OrderEnvironment) -> None:
    for _ in range(2):
        env.post.execute("bert", rpc(ApplyToSuppliers), sellers=["anna"], text="Weekly flour")
        assert list_statuses(env, "anna", ListCustomers) == ["pending"]
        set_terms(env, status="declined", note="Not now")
    for days, statuses in ((89, ["declined"]), (2, [])):
        env.net.clock.tick(days * DAY_MINUTES)
        env.post.run_maintenance()
        assert list_statuses(env, "anna", ListCustomers) == list_statuses(env, "bert") == statuses
    for member in env.net.members.values():
        assert member.context.database.read(lambda tx: tx.messages.get_last_seq()) == 0


def test_closed_account_keeps_no_terms_for_the_next_application(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", exemption_reason="School", vat_id_verified=True)
    set_terms(env, status="declined")
    env.post.execute("bert", rpc(ApplyToSuppliers), sellers=["anna"])
    terms = set_terms(env)["terms"]
    assert (terms["credit_limit"]["minor"], terms["exemption_reason"], terms["vat_id_verified"]) == (0, "", False)


def test_company_that_takes_a_members_name_does_not_get_their_credit(env: OrderEnvironment) -> None:
    anna = env.net["anna"].member_id
    bert = env.net["bert"].member_id
    impostor = create_credentials(1)
    run_on_bert(env, lambda mailbox: accounts.send_application(mailbox, anna, {"name": "Bert"}, impostor))
    with pytest.raises(InvalidInputError, match=f"{bert.hex()[:16]}, {impostor.customer_id.hex()[:16]}"):
        set_terms(env, "bert", credit_limit="100")
    assert set_terms(env, bert.hex()[:16], credit_limit="100")["customer"] == bert.hex()
    assert env.net.run_operation("anna", rpc(GetCustomer), customer=impostor.customer_id.hex())["status"] == "pending"


def test_moves_of_unknown_companies_are_limited(env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(handlers, "MAX_PENDING_PER_NODE", 2)
    anna = env.net["anna"]
    for number in range(3):
        run_on_bert(env, partial(accounts.announce_move, seller=anna.member_id, company=create_credentials(number)))
    assert len(anna.context.database.read(lambda tx: tx.table(TradeAccountTable).list_by_seller(anna.member_id))) == 2


def test_unanswered_application_is_erased_after_90_days(env: OrderEnvironment) -> None:
    env.post.execute("bert", rpc(ApplyToSuppliers), sellers=["anna"])
    env.net.clock.tick(91 * DAY_MINUTES)
    env.post.run_maintenance()
    assert list_statuses(env, "anna", ListCustomers) == list_statuses(env, "bert") == []


def test_verified_vat_id_needs_no_manual_check(env: OrderEnvironment) -> None:
    env.net.run_operation("anna", rpc(SetInvoiceSettings), vat_id="DE136695976", tax_free_eu_sales="services")
    env.net.run_operation("anna", rpc(AddListing), sku="fit", listing=FLOUR | {"fulfillment": "service"})
    env.net.run_operation("bert", rpc(SetInvoiceSettings), vat_id="ATU13585627")
    env.post.execute("bert", rpc(ApplyToSuppliers), sellers=["anna"])
    set_terms(env, credit_limit="100")
    assert get_statuses(env, env.buy(("fit", 1))) == ["ordered"]
    set_terms(env, vat_id_verified=True)
    other_id = CUSTOMER | {"vat_id": "FR40303265045"}
    assert get_statuses(env, env.buy(("fit", 1)), env.buy(("fit", 1), customer=other_id)) == ["accepted", "ordered"]


def test_invoice_is_due_under_the_terms_and_becomes_overdue(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", payment_days=14)
    order = env.buy()
    env.send_event("anna", order, "invoice")
    payment = env.view_order("bert", order)["payment"]
    assert (payment["method"]["name"], payment["due_ms"]) == (
        "on_account",
        env.net.clock.now_us // 1_000 + 14 * 86_400_000,
    )
    assert get_balances(env) == {"balance": 950, "overdue": 0, "prepaid": 0, "available": 9_050}
    env.net.clock.tick(14 * DAY_MINUTES + 1)
    env.send_event("anna", order, "confirm_payment", amount_minor=200)
    assert get_balances(env) == {"balance": 750, "overdue": 750, "prepaid": 0, "available": 9_250}
    assert len(env.net.run_operation("anna", rpc(ListCustomers), status="overdue")["accounts"]) == 1
    with pytest.raises(InvalidInputError, match="unpaid orders"):
        set_terms(env, status="declined")


@pytest.mark.parametrize("auto_accept", [True, False])
def test_only_one_of_two_racing_orders_gets_the_last_credit(tmp_path: Path, auto_accept: bool) -> None:
    env = create_environment(tmp_path, auto_accept=auto_accept)
    set_terms(env, credit_limit="15")
    purchase = {"member": "anna", "items": [["flour", 4]], "customer": CUSTOMER}
    limit = {"max_total_minor": 1_000, "currency": "EUR"}
    orders = [env.net.run_operation("bert", rpc(BuyItems), **purchase, price_limit=limit)["id"] for _ in range(2)]
    env.post.deliver_all()  # both are quoted, then both are placed in one batch
    held, granted = sorted(orders, key=lambda order: "on hold" not in str(env.view_order("bert", order)))
    assert ["on hold" in str(env.view_order("bert", order)) for order in (held, granted)] == [True, False]
    assert get_statuses(env, held, granted) == ["ordered", "accepted" if auto_accept else "ordered"]
    assert get_balances(env)["balance"] == 1_000

    env.send_event("anna", granted, "confirm_payment", amount_minor=499)
    assert get_balances(env)["balance"] == 501
    env.send_event("anna", granted, "confirm_payment", amount_minor=1)
    assert get_statuses(env, held) == ["accepted" if auto_accept else "ordered"]
    assert get_balances(env) == {"balance": 1_500, "overdue": 0, "prepaid": 0, "available": 0}
    assert env.list_orders("anna")["total"] == 2
    env.net.close()


def test_hold_ends_with_a_higher_limit_a_manual_acceptance_or_a_cancellation(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="1")
    first, second, third = (env.buy() for _ in range(3))
    set_terms(env, credit_limit="10")
    assert get_statuses(env, first, second, third) == ["accepted", "ordered", "ordered"]
    env.send_event("anna", second, "accept")
    env.send_event("bert", third, "cancel")
    assert get_balances(env) == {"balance": 1_900, "overdue": 0, "prepaid": 0, "available": 0}


def test_suspended_customer_gets_no_credit(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100")
    set_terms(env, status="suspended")
    order = env.buy()
    assert get_statuses(env, order) == ["ordered"]
    add_method(env, "invoice")
    add_method(env, "transfer")
    assert env.view_order("bert", env.buy())["payment"]["method"]["kind"] == "transfer"
    set_terms(env)
    assert get_statuses(env, order) == ["accepted"]


def test_prepaid_credit_pays_orders_and_appears_in_the_accounting_export(env: OrderEnvironment) -> None:
    def add_credit(amount: str, **fields: Any) -> None:
        env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount=amount, **fields)

    set_terms(env)
    add_credit("15", reference="=transfer 1", expected_count=0)
    with pytest.raises(InvalidInputError, match="has changed"):
        add_credit("15", expected_count=0)
    first = env.buy()
    second = env.buy()
    assert env.view_order("bert", first)["payment"]["status"] == "paid"
    assert (get_statuses(env, second), get_balances(env)["prepaid"]) == (["ordered"], 550)
    add_credit("5")
    assert get_balances(env) == {"balance": 0, "overdue": 0, "prepaid": 100, "available": 100}
    env.send_event("bert", second, "cancel", lines=[[1, 2]])  # the salt
    with pytest.raises(InvalidInputError, match=r"up to .*3\.00"):
        add_credit("3.01", is_repayment=True)
    add_credit("2", is_repayment=True)
    assert get_balances(env)["prepaid"] == 100

    rows = export_accounting(env)
    credit_rows = [(row["type"], row["paid"]) for row in rows if row["type"].startswith("credit_")]
    assert sorted(credit_rows) == [
        ("credit_repayment", "-2.00"),
        ("credit_top_up", "15.00"),
        ("credit_top_up", "5.00"),
    ]
    assert sorted(row["paid"] for row in rows if row["payment_method"] == "prepaid_credit") == ["-2.00", "9.50", "9.50"]
    journal = export_accounting(env, file_format="journal")
    for account, amount in (("assets:money:transfer", 18), ("liabilities:prepaid", -1)):
        assert sum(Decimal(row["amount"]) for row in journal if row["account"] == account) == amount
    assert "'=transfer 1" in [row["payment_id"] for row in rows]


def test_exempt_customer_pays_net_prices_with_the_reason_on_the_invoice(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", exemption_reason="Diplomatic mission")
    order = env.buy(("flour", 10))
    assert env.view_order("bert", order)["total"]["minor"] == 2_336  # 25.00 / 1.07
    env.send_event("anna", order, "invoice")
    assert [(row["tax_category"], row["tax"]) for row in export_accounting(env)] == [("E", "0.00")]


@pytest.mark.parametrize(
    ("status", "total_minor"),
    [("approved", 2_336 + 458), ("suspended", 2_500 + 490)],  # 25.00 / 1.07 and 4.90 / 1.07
)
def test_cart_shows_what_an_exempt_customer_is_charged(env: OrderEnvironment, status: str, total_minor: int) -> None:
    env.net.run_operation("anna", rpc(SetShippingMethod), name="parcel", fee_minor=490, currency="EUR")
    env.net.connect("anna")
    set_terms(env, status=status, exemption_reason="Diplomatic mission")
    context = env.net["bert"].context
    cart = ShoppingCart((CartItem(env.net["anna"].member_id, "flour", 10),))
    (part,) = context.database.read(lambda tx: estimate_cart(tx, context, cart, {}, customer_id=context.member_id))
    order = env.view_order("bert", env.buy(("flour", 10)))
    assert part.total.total_minor == order["total"]["minor"] == total_minor
    assert order["lines"][0]["tax_included"], "the line must not be marked 'plus tax'"


def test_exemption_does_not_cover_the_order_for_a_group_buy() -> None:
    account = CustomerTerms(True, b"home", "EUR", False, 0, False, exemption_reason="School", verified_vat_id=None)
    assert [
        get_exemption_reason(account, request) for request in (RequestBody(), RequestBody(for_group_buy="oats"))
    ] == ["School", ""]


def test_month_end_reports_unspent_credit(env: OrderEnvironment) -> None:
    def list_credit() -> list[int]:
        year = to_date(env.net["anna"].context.env.now_ms(), env.net["anna"].context.config.zone).year
        tables = env.post.execute("anna", rpc(GetBookReport), period=str(year))["tables"]
        return [row["amounts"][0]["minor"] for row in tables["prepaid_credit"]["rows"]]

    set_terms(env)
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="15")
    assert list_credit() == [-1_500]
    env.buy()
    assert list_credit() == [-550]
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="5.50", is_repayment=True)
    assert list_credit() == []


def test_late_top_up_pays_orders_on_its_own_day_or_on_theirs(env: OrderEnvironment) -> None:
    def get_day(time_ms: int) -> date:
        return to_date(time_ms, env.net["anna"].context.config.zone)

    set_terms(env, credit_limit="50")
    first_day = get_day(env.net["anna"].context.env.now_ms())
    orders = []
    for _ in range(3):
        orders.append(env.buy())
        env.net.clock.tick(2 * 24 * 60)
    day = first_day + timedelta(days=1)
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="12", date=str(day))
    payments = [row for order in orders for row in env.view_order("anna", order)["payment"]["transactions"]]
    paid = [(row["amount"]["minor"], get_day(row["paid_ms"])) for row in payments]
    assert paid == [(950, day), (250, day + timedelta(days=1))]


def test_restored_seller_recovers_terms_credit_and_balance(env: OrderEnvironment) -> None:
    env.net.back_up("anna", "before")
    env.net.start("anna")
    env.net.connect("anna")
    env.net.clock.tick(1)
    env.post.execute("bert", rpc(ApplyToSuppliers), sellers=["anna"], text="Weekly flour")
    set_terms(env, credit_limit="50")
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="4")
    env.buy()
    env.net.publish_listings("anna", {"new": "Published after the backup"})
    env.net.connect("anna")
    env.net.stop("anna")
    env.net.restore("anna", "before")
    env.net.start("anna")
    env.net.connect("anna")
    for _ in range(3):
        env.post.publish_contacts()
        env.post.run_maintenance()
        env.post.deliver_all()
        env.net.clock.tick(1)
    assert get_balances(env) == {"balance": 550, "overdue": 0, "prepaid": 0, "available": 4_450}
    assert env.net.run_operation("anna", rpc(GetCustomer), customer="bert")["application_text"] == "Weekly flour"


@pytest.mark.parametrize(
    ("terms", "message"),
    [
        ({"credit_limit": "-5"}, "-5"),
        ({"payment_days": 366}, "0 to 365"),
        ({"currency": "EURO"}, "ISO 4217"),
        ({"price_list": "Restuarants"}, "no price list named"),
        ({"exemption_reason": "x" * 501}, "exemption_reason"),
        ({"status": None}, "Approve or decline"),
        ({"customer": "anna"}, "yourself"),
        ({"customer": "nobody"}, "no customer"),
    ],
)
def test_invalid_terms_change_nothing(env: OrderEnvironment, terms: dict[str, Any], message: str) -> None:
    with pytest.raises((InvalidInputError, NotFoundError), match=message):
        set_terms(env, **terms)
    assert list_statuses(env, "anna", ListCustomers) == []


def test_account_is_an_obligation_for_both_sides_until_it_is_closed(env: OrderEnvironment) -> None:
    contexts = [env.net[name].context for name in ("anna", "bert")]
    open_account(env, credit_limit_minor=10_000)
    assert [list_obligations(context, "trade_accounts") for context in contexts] == [["Open trade accounts: 1"]] * 2
    set_terms(env, status="declined")
    assert [list_obligations(context, "trade_accounts") for context in contexts] == [[], []]


def test_order_on_account_is_held_without_the_module(env: OrderEnvironment) -> None:
    open_account(env, credit_limit_minor=10_000)
    order = env.buy(price_limit=None)
    with without_hooks():
        env.send_event("bert", order, "place_order")
    assert get_statuses(env, order) == ["ordered"]


def test_order_on_account_counts_even_if_the_node_has_lost_the_module_state(env: OrderEnvironment) -> None:
    open_account(env, credit_limit_minor=10_000)
    order = env.buy(price_limit=None)
    env.net["anna"].context.write(lambda tx: tx.connection.execute("DELETE FROM module_states").rowcount)
    env.send_event("bert", order, "place_order")
    assert (get_statuses(env, order), get_balances(env)["balance"]) == (["accepted"], 950)


def test_site_on_release_0_3_is_sent_no_field_that_it_refuses(
    env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_terms(env, credit_limit="100")
    monkeypatch.setattr(CoopState, "get_supported_version", lambda *_: 1)
    with pytest.raises(InvalidInputError, match="must upgrade"):
        env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="5", method="cash")
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="5", method="transfer")
    assert get_balances(env)["prepaid"] == 500
