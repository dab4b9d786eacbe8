"""Spending limits, approval, and what the seller learns of a company's order."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message, use_locale
from coopnode.modules.companies import registration, removal, spend, transfer, users
from coopnode.modules.companies import service as purchases
from coopnode.modules.companies.rpc_schemas import CloseCompany, ListCompanies
from coopnode.modules.companies.service import PurchaseRequest
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, CompanyUserRow, PurchaseStatus
from coopnode.modules.rfqs import company_requests as rfqs
from coopnode.modules.rfqs.rpc_schemas import SendRfq
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.buyers.guests import retention
from coopnode.shop.buyers.guests.rpc_schemas import EraseGuestData
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.orders import loading
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderTable
from tests.modules.companies.company_environment import ABE, ADMIN, RITA, CompanyEnvironment, create_company_environment
from tests.support.companies import ADDRESS
from tests.support.module_hooks import list_obligations
from tests.support.notifications import list_queued_emails
from tests.support.order_environment import FLOUR
from tests.support.rpc import rpc


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    environment = create_company_environment(tmp_path)
    yield environment
    environment.shop.net.close()


def save_user(env: CompanyEnvironment, email: str, roles: CompanyRole, *limits: int | None) -> None:
    entered = CompanyUserRow(0, email, roles, *limits)  # type: ignore[arg-type]
    env.call(lambda tx, context: users.save_user(tx, context, users.require_access(tx, env.user_ids[ADMIN]), entered))


def accept_change(tx: Transaction, context: NodeContext, user_id: int, number: int, *event: Any) -> None:
    """Send an event for the purchase with this number, as its order page does."""
    purchase = tx.table(CompanyTable).find_purchase(users.require_access(tx, user_id).company.account_id, number)
    assert purchase is not None
    checkout.submit_buyer_event(tx, context, purchases.get_access_token(context, purchase), *event, user_id=user_id)


def test_seller_recognizes_the_company_and_sees_its_order_number(env: CompanyEnvironment) -> None:
    first = env.buy_flour(RITA, 4, "t" * 28, purchase_order_number="4500012")
    assert first.status is PurchaseStatus.ORDERED
    assert env.buy_flour(RITA, 4, "t" * 28) == first
    (sale,) = env.list_sales()
    assert (sale["status"], sale["purchase_order_number"], sale["total"]["minor"]) == ("accepted", "4500012", 1_000)
    assert sale["customer"]["billing_address"]["name"] == "Harbor Canteen GmbH"

    def identify(tx, context):  # type: ignore[no-untyped-def]
        customer_id = loading.get_customer_id(context, load_order(tx, bytes.fromhex(sale["id"])))
        return customer_id == env.company.customer_id

    assert env.shop.post.execute("anna", identify)


def test_order_over_the_limit_leaves_once_after_another_user_approves(env: CompanyEnvironment) -> None:
    save_user(env, RITA, CompanyRole.REQUESTER | CompanyRole.APPROVER, 1_000)
    request = env.buy_flour(RITA, 5)
    assert (request.status, request.purchase_order_number, env.list_sales()) == ("pending", "PO-00001", [])
    with pytest.raises(NodeError, match="your own request"):
        env.decide(RITA, request)
    with pytest.raises(NodeError, match="role 'Requester'") as raised:
        env.buy_flour(ABE, 1)
    with use_locale("de"):
        assert "„Besteller“" in translate_message(raised.value)
    assert env.decide(ABE, request).decided_by == ABE
    for status in (PurchaseStatus.ORDERED, PurchaseStatus.REJECTED):
        with pytest.raises(NodeError, match="already been decided"):
            env.decide(ADMIN, request, status)
    assert [sale["total"]["minor"] for sale in env.list_sales()] == [1_250]


def test_monthly_limit_and_budget_count_only_what_was_ordered(env: CompanyEnvironment) -> None:
    save_user(env, RITA, CompanyRole.REQUESTER, None, 1_000)
    env.call(lambda tx, _context: registration.save_cost_center(tx, env.company.account_id, "Kitchen", 1_500))
    with pytest.raises(NodeError, match="cost centers"):
        env.buy_flour(RITA, 1)
    steps = ((RITA, 3), (RITA, 2), (RITA, 1), (ADMIN, 3), (ADMIN, 2))  # EUR 7.50, 5, 2.50, 7.50, 5
    statuses = [env.buy_flour(email, quantity, cost_center="Kitchen").status for email, quantity in steps]
    assert statuses == ["ordered", "pending", "ordered", "pending", "ordered"]


def test_higher_price_after_approval_needs_another_approval(env: CompanyEnvironment) -> None:
    request = env.buy_flour(RITA, 5, "t" * 28)
    context = env.shop.net["bert"].context
    context.config = replace(context.config, smtp_server="127.0.0.1:1")
    env.shop.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 300})
    env.decide(ABE, request)
    (row,) = env.call(lambda tx, _context: tx.table(OrderTable).list_by_cart(request.cart_id))
    assert row.status == "quoted"
    emails = env.call(lambda tx, _context: list_queued_emails(tx))
    assert sorted(str(email.address) for email in emails if "other prices" in email.text) == [ABE, ADMIN]
    order = env.call(lambda tx, context: load_order(tx, row.thread_id))
    assert order.quote_id is not None
    fields = {"quote": order.quote_id.hex(), "shipping_method": 0, "total_minor": 1_500}
    event = (row.thread_id.hex(), OrderEventKind.PLACE_ORDER, fields)
    with pytest.raises(NodeError, match="company's order"):
        env.act(checkout.submit_buyer_event, "t" * 28, *event)
    with pytest.raises(NodeError, match="your own request"):
        env.act(accept_change, env.user_ids[RITA], request.number, *event)
    env.act(accept_change, env.user_ids[ABE], request.number, *event)
    (sale,) = env.list_sales()
    assert (sale["status"], sale["total"]["minor"], sale["purchase_order_number"]) == ("accepted", 1_500, "PO-00001")
    assert env.call(lambda tx, _context: list_queued_emails(tx)) == emails


def request_quote(env: CompanyEnvironment, email: str, token: str) -> tuple[Any, ...]:
    """Check out EUR 10 of flour without a price, and return the arguments of `accept_change` for the quote."""
    draft = SellerOrderDraft(env.shop.net["anna"].member_id, (("flour", 4),), None)
    purchase = env.act(purchases.submit_purchase, env.user_ids[email], token * 28, PurchaseRequest((draft,), ADDRESS))
    (row,) = env.call(lambda tx, _context: tx.table(OrderTable).list_by_cart(purchase.cart_id))
    quote_id = env.call(lambda tx, context: load_order(tx, row.thread_id)).quote_id
    assert quote_id is not None
    fields = {"quote": quote_id.hex(), "shipping_method": 0, "total_minor": 1_000}
    return env.user_ids[email], purchase.number, row.thread_id.hex(), OrderEventKind.PLACE_ORDER, fields


def test_quotes_kept_until_the_next_month_do_not_escape_the_monthly_limit(env: CompanyEnvironment) -> None:
    clock = env.shop.net.clock
    month = spend.get_month(clock.now_us // 1_000, UTC)
    while spend.get_month(clock.now_us // 1_000 + 600_000, UTC) == month:
        clock.tick(10)
    quotes = [request_quote(env, RITA, token) for token in "ab"]
    save_user(env, RITA, CompanyRole.REQUESTER, None, 1_500)
    env.act(accept_change, env.user_ids[ABE], *quotes[0][1:])
    clock.tick(10)
    with pytest.raises(NodeError, match="your own request"):
        env.act(accept_change, *quotes[1])
    assert env.buy_flour(RITA, 4).status == "ordered"


def test_limit_of_zero_covers_an_order_without_a_price(env: CompanyEnvironment) -> None:
    save_user(env, RITA, CompanyRole.REQUESTER, 0)
    request = PurchaseRequest((SellerOrderDraft(env.shop.net["anna"].member_id, (("flour", 4),), None),), ADDRESS)
    assert env.act(purchases.submit_purchase, env.user_ids[RITA], "t" * 28, request).status == "pending"


def test_closing_cancels_quotes_and_revives_no_former_users_link(env: CompanyEnvironment) -> None:
    env.buy_flour(RITA, 1, "r" * 28)
    env.buy_flour(ADMIN, 2, "a" * 28)
    request_quote(env, ADMIN, "q")
    anna = env.shop.net["anna"].member_id
    rfq_id = env.act(rfqs.send_rfq, env.user_ids[ADMIN], SendRfq((), "Spring", ["Flour"]), [anna], 0)
    (rfq,) = env.call(lambda tx, _context: tx.table(OrderTable).list_by_cart(rfq_id))
    env.call(removal.remove_user, env.company.account_id, RITA)
    env.act(transfer.close_company, env.user_ids[ADMIN])
    assert sorted(sale["status"] for sale in env.list_sales()) == ["accepted", "accepted", "canceled", "canceled"]
    assert (
        env.call(lambda tx, _context: tx.table(OrderTable).get_price_limit(rfq.thread_id)) is None
    )  # it held the address
    links = [checkout.hash_access_token(token * 28) for token in "raq"]
    assert env.call(lambda tx, _context: [len(tx.table(OrderTable).list_by_cart(link)) for link in links]) == [0, 1, 0]


def test_removed_user_cannot_order_and_the_last_administrator_stays(env: CompanyEnvironment) -> None:
    request = env.buy_flour(RITA, 5)
    account_id = env.company.account_id
    env.call(removal.remove_user, account_id, RITA)
    with pytest.raises(NodeError, match="Nothing was ordered"):
        env.buy_flour(RITA, 1)
    with pytest.raises(NodeError, match="already been decided"):
        env.decide(ABE, request)
    with pytest.raises(NodeError, match="needs an administrator"):
        env.call(removal.remove_user, account_id, ADMIN)
    with pytest.raises(NodeError, match="needs an administrator"):
        save_user(env, ADMIN, CompanyRole.REQUESTER)
    assert env.list_sales() == []


def test_operator_erases_a_user_without_the_company_and_can_close_it(env: CompanyEnvironment) -> None:
    purchase = env.buy_flour(RITA, 2)
    execute = env.shop.post.execute
    assert execute("bert", rpc(EraseGuestData), email=RITA)["checkouts"] == 0
    with pytest.raises(NodeError, match="needs an administrator"):
        execute("bert", rpc(EraseGuestData), email=ADMIN)
    assert env.call(lambda tx, _context: [bool(tx.table(BuyerUserTable).find(email)) for email in (RITA, ABE)]) == [
        False,
        True,
    ]
    assert env.call(lambda tx, _context: tx.table(BuyerAccountTable).has_checkout(purchase.cart_id))
    (hosted,) = execute("bert", rpc(ListCompanies))["companies"]
    assert (hosted["administrators"], hosted["purchase_count"]) == ([ADMIN], 1)
    assert execute("bert", rpc(CloseCompany), company=hosted["id"])["companies"] == []
    execute("bert", rpc(EraseGuestData), email=ADMIN)
    assert [sale["status"] for sale in env.list_sales()] == ["accepted"]


def test_company_keeps_the_module_enabled_and_its_users_from_expiring(
    env: CompanyEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    context = env.shop.net["bert"].context
    assert list_obligations(context, "companies") == ["Company accounts: 1"]
    env.call(removal.remove_user, env.company.account_id, RITA)
    monkeypatch.setattr(retention, "ACCOUNT_INACTIVE_DAYS", -1)
    env.act(lambda tx, _: retention.purge_expired_guests(MessageBox(tx, context)))
    assert env.call(lambda tx, _: [email for email in (ADMIN, ABE, RITA) if tx.table(BuyerUserTable).find(email)]) == [
        ADMIN,
        ABE,
    ]
    env.act(transfer.close_company, env.user_ids[ADMIN])
    assert list_obligations(context, "companies") == []
