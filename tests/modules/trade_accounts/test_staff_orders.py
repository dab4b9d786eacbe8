"""Phone and counter orders on a trade account."""

from __future__ import annotations

import re
from dataclasses import replace
from functools import partial

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.books.rpc_schemas import GetBookReport
from coopnode.modules.trade_accounts.accounts import send_application
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit, GetCustomer, IssueMonthlyInvoice, SaveCustomer
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.shop.cart.checkout import SellerOrderDraft, check_out
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import GetOrder, PreviewOrder, SubmitOrderAction
from tests.modules.trade_accounts.staff_orders import NAME, ORDER, add_customer, enter_order, get_amount
from tests.modules.trade_accounts.trade_environment import (
    DETAILS,
    create_credentials,
    load_account,
    load_invoice_file,
    open_account,
    set_terms,
)
from tests.support.notifications import take_due_emails
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


def test_orders_for_an_added_customer_share_a_monthly_invoice(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100", monthly_invoice=True)
    orders = [enter_order(env), enter_order(env, discount="10%")]
    assert get_amount(env, "balance") == 1_900
    env.post.execute("anna", rpc(IssueMonthlyInvoice), customer=NAME)
    (invoice,) = {load_invoice_file(env, "anna", order["id"]).decode() for order in orders}
    assert NAME in invoice
    assert ">19.00</cbc:PayableAmount>" in invoice


def test_emails_about_a_monthly_invoice_state_its_total(env: OrderEnvironment) -> None:
    context = env.net["anna"].context
    context.config = replace(context.config, smtp_server="mail.example.org", email="anna@example.org")
    add_customer(env, credit_limit="100", monthly_invoice=True)
    orders = [enter_order(env)["id"], enter_order(env, discount="10%")["id"]]
    context.write(take_due_emails, context, "https://shop.example")
    (number,) = env.post.execute("anna", rpc(IssueMonthlyInvoice), customer=NAME)["numbers"]
    env.post.execute("anna", rpc(SubmitOrderAction), order=orders[1], action="payment_reminder", side="seller")
    invoice, reminder = context.write(take_due_emails, context, "https://shop.example")
    assert (invoice.subject, reminder.subject) == (f"anna: Invoice {number}", f"anna reminds you of invoice {number}.")
    for email in (invoice, reminder):
        assert re.findall(r"€[\d.]+", email.body["text"]) == ["€19.00"]
        assert "Payment reference" in email.body["text"]
    payment = env.post.execute("anna", rpc(GetOrder), order=orders[1], side="seller")["payment"]
    assert (payment["amount_due"]["minor"], payment["shared_invoice"]) == (900, number)


@pytest.mark.parametrize("terms", [{}, {"credit_limit": "9.99"}, {"credit_limit": "100", "status": "suspended"}])
def test_customer_without_enough_credit_must_pay(env: OrderEnvironment, terms: dict[str, str]) -> None:
    add_customer(env, **terms)
    for method in ("", "pickup"):
        with pytest.raises(InvalidInputError, match="too little credit"):
            enter_order(env, payment_method=method)
    assert enter_order(env, is_paid=True)["number"] == "2027-00001"
    assert get_amount(env, "balance") == 0


def test_goods_taken_unpaid_count_under_any_payment_method(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="25")
    first = enter_order(env, payment_method="pickup")
    later = enter_order(env, payment_method="pickup", is_handed_over=False)
    assert get_amount(env, "balance") == 1_000
    env.send_event("anna", later["id"], "shipment", status="delivered")
    assert get_amount(env, "available") == 500
    env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="21")
    assert (get_amount(env, "balance"), get_amount(env, "prepaid")) == (0, 100)
    env.send_event("anna", first["id"], "receive_return", lines=[[0, 2]])
    assert (get_amount(env, "balance"), get_amount(env, "prepaid")) == (0, 600)


def test_corrected_billing_address_reaches_uninvoiced_orders(env: OrderEnvironment) -> None:
    env.post.execute("anna", rpc(SaveCustomer), details={"name": NAME, "phone": "0761 123"})
    set_terms(env, NAME, credit_limit="100", monthly_invoice=True)
    order = enter_order(env)
    address = {"name": NAME, "street": "Yard Road 9", "postcode": "79098", "city": "Freiburg", "country": "DE"}
    env.post.execute("anna", rpc(SaveCustomer), details=DETAILS | {"billing_address": address}, customer=NAME)
    env.post.execute("anna", rpc(IssueMonthlyInvoice), customer=NAME)
    assert b"Yard Road 9" in load_invoice_file(env, "anna", order["id"])


def test_only_an_unpaid_order_uses_prepaid_credit(env: OrderEnvironment) -> None:
    add_customer(env)
    env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="30")
    enter_order(env, is_paid=True)
    enter_order(env, is_paid=True, payment_method="on_account")
    assert get_amount(env, "prepaid") == 3_000
    enter_order(env, discount="1.50")
    assert get_amount(env, "prepaid") == 2_150


def test_preview_includes_the_discount_and_leaves_no_trace(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="10")
    assert env.post.execute("anna", rpc(PreviewOrder), draft={**ORDER, "discount": "25%"})["minor"] == 750
    assert enter_order(env)["number"] == "2027-00001"


def test_company_on_another_site_gets_its_terms_and_sees_the_debt(env: OrderEnvironment) -> None:
    account = open_account(env, company=create_credentials(1), credit_limit_minor=5_000, exemption_reason="School")
    assert enter_order(env)["total"]["minor"] == 935  # without 7 % tax
    assert '"balance_minor": 935' in load_account(env, "bert", account.seller, account.customer_id).statement


def test_seller_corrects_the_address_of_a_company_that_has_applied(env: OrderEnvironment) -> None:
    open_account(env, company=create_credentials(1), credit_limit_minor=5_000)
    order = enter_order(env)["id"]
    env.post.execute("anna", rpc(SaveCustomer), details=DETAILS | {"email": "payables@example.org"}, customer=NAME)
    set_terms(env, NAME, payment_days=10)
    for view in (env.view_order("anna", order), enter_order(env)):
        assert view["customer"]["email"] == "payables@example.org"


def test_application_points_to_the_account_that_staff_have_opened(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100")
    existing = env.net.run_operation("anna", rpc(GetCustomer), customer=NAME)
    company = create_credentials(1)
    seller = env.net["anna"].member_id
    env.post.execute("bert", lambda tx, context: send_application(MessageBox(tx, context), seller, DETAILS, company))
    application = env.net.run_operation("anna", rpc(GetCustomer), customer=company.customer_id.hex())
    assert (application["similar_customer"], existing["similar_customer"]) == (existing["customer"], "")


def test_details_can_be_replaced_but_not_added_twice(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100")
    with pytest.raises(InvalidInputError, match="no other customer"):
        add_customer(env)
    env.post.execute("anna", rpc(SaveCustomer), details=DETAILS | {"phone": "0761 123"}, customer=NAME)
    assert enter_order(env)["customer"]["phone"] == "0761 123"
    assert get_amount(env, "available") == 9_000


def test_staff_cannot_order_for_a_member(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100")
    with pytest.raises(InvalidInputError, match="their own site"):
        enter_order(env, account="bert")


def test_another_site_cannot_name_an_account(env: OrderEnvironment) -> None:
    account = open_account(env, company=create_credentials(1), credit_limit_minor=5_000, exemption_reason="School")
    draft = SellerOrderDraft(account.seller, (("flour", 4),), PriceLimit(1_000, "EUR"))
    claims = {"entered_by_seller": True, "trade_account": account.customer_id}
    context = env.net["bert"].context
    context.write(check_out, context, "token", [draft], DETAILS, claims)
    env.post.deliver_all()
    assert [order["total"]["minor"] for order in env.list_orders("anna")["orders"]] == [1_000]
    assert get_amount(env, "balance") == 0


@pytest.mark.parametrize(
    ("amount", "due"), [("17.50", [0, 0, 0]), ("7.50", [0, 0, 1_000]), ("19", [-150, 0, 0]), ("20", [-250, 0, 0])]
)
def test_top_up_offsets_a_refund_as_far_as_needed(env: OrderEnvironment, amount: str, due: list[int]) -> None:
    add_customer(env, credit_limit="100")
    orders = [enter_order(env)["id"] for _ in range(3)]
    env.send_event("anna", orders[0], "confirm_payment")
    env.send_event("anna", orders[0], "receive_return", lines=[[0, 1]])
    env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount=amount)
    assert [env.view_order("anna", order)["balance_due"]["minor"] for order in orders] == due
    assert (get_amount(env, "balance"), get_amount(env, "prepaid")) == (sum(due), 0)


def test_monthly_invoice_names_each_job(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100", monthly_invoice=True)
    enter_order(env, purchase_order_number=" Job  17 ")
    order = enter_order(env, purchase_order_number="PO-9")
    env.post.execute("anna", rpc(IssueMonthlyInvoice), customer=NAME)
    invoice = load_invoice_file(env, "anna", order["id"])
    assert b">Job 17<" in invoice
    assert b">PO-9<" in invoice


def test_exempt_account_can_be_charged_tax_on_one_order(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100", exemption_reason="Farm use")
    assert [enter_order(env, is_taxable=value)["total"]["minor"] for value in (True, False)] == [1_000, 935]
    with pytest.raises(InvalidInputError, match="certificate or charge tax"):
        enter_order(env, is_taxable=True, certificate="320")


@pytest.mark.parametrize(("amount", "due"), [("5", [0, 0]), ("15", [0, 250]), ("30", [750, 1_000])])
def test_undone_top_up_reopens_the_newest_orders(env: OrderEnvironment, amount: str, due: list[int]) -> None:
    add_customer(env, credit_limit="100")
    orders = [enter_order(env)["id"] for _ in range(2)]
    env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="30")
    env.send_event("anna", orders[0], "receive_return", lines=[[0, 1]])
    with pytest.raises(InvalidInputError, match="more than"):
        env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="30.01", is_reversal=True)
    env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount=amount, is_reversal=True)
    assert [env.view_order("anna", order)["balance_due"]["minor"] for order in orders] == due
    assert get_amount(env, "balance") == sum(due)
    assert get_amount(env, "prepaid") == max(0, 1_250 - 100 * int(amount))


def test_monthly_invoice_states_each_exemption_once(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100", monthly_invoice=True, exemption_reason="Farm use; No. 320")
    enter_order(env)
    set_terms(env, NAME, exemption_reason="Farm use; No. 321")
    order = enter_order(env)
    env.post.execute("anna", rpc(IssueMonthlyInvoice), customer=NAME)
    assert b">Farm use; No. 320; No. 321<" in load_invoice_file(env, "anna", order["id"])


@pytest.mark.parametrize(("paid_back_minor", "refunded_minor"), [(500, 0), (0, 150), (2_000, 1_000)])
def test_top_up_that_bounces_after_a_payout_leaves_a_debt(
    env: OrderEnvironment, paid_back_minor: int, refunded_minor: int
) -> None:
    add_customer(env, credit_limit="100")
    change_credit = partial(env.post.execute, "anna", rpc(AddPrepaidCredit), customer=NAME)
    change_credit(amount="30", method="check")
    order = enter_order(env)["id"]
    if paid_back_minor:
        change_credit(amount=str(paid_back_minor // 100), is_repayment=True)
    if refunded_minor:
        env.send_event("anna", order, "refund", amount_minor=refunded_minor, method="cash")
    change_credit(amount="30", is_reversal=True)
    # They have had goods and a refund that are worth 10.00 together, and have paid nothing.
    debt_minor = 1_000 + paid_back_minor
    assert [get_amount(env, name) for name in ("balance", "prepaid", "available")] == [
        debt_minor,
        0,
        10_000 - debt_minor,
    ]
    with pytest.raises(InvalidInputError, match="more than"):
        change_credit(amount="30", is_reversal=True)
    payments = env.post.execute("anna", rpc(GetBookReport), period="2027")["tables"]["payments"]["rows"]
    assert [row["amounts"][0]["minor"] for row in payments if row["labels"] == ["check"]] == [0]
    change_credit(amount="31")
    assert (get_amount(env, "balance"), get_amount(env, "prepaid")) == (0, 3_100 - debt_minor)


def test_top_up_that_was_paid_back_in_full_can_bounce(env: OrderEnvironment) -> None:
    account = open_account(env, company=create_credentials(1), credit_limit_minor=5_000)
    for flags in ({}, {"is_repayment": True}, {"is_reversal": True}):
        env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="30", **flags)
    env.post.deliver_all()
    assert '"balance_minor": 3000' in load_account(env, "bert", account.seller, account.customer_id).statement


@pytest.mark.parametrize("amount_minor", [150, 600])
def test_cash_refund_of_a_prepaid_order_does_not_touch_the_credit(env: OrderEnvironment, amount_minor: int) -> None:
    add_customer(env)
    env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="30")
    order = enter_order(env)["id"]
    env.send_event("anna", order, "refund", amount_minor=amount_minor, method="cash")
    view = env.view_order("anna", order)
    assert [view[name]["minor"] for name in ("paid", "refunded", "balance_due")] == [1_000, amount_minor, 0]
    assert get_amount(env, "prepaid") == 2_000
