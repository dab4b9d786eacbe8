"""Requests for quotation to several sellers: answers, comparison, and the order, for companies and members."""

from __future__ import annotations

from dataclasses import replace

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.companies import users
from coopnode.modules.companies.tables import PurchaseStatus
from coopnode.modules.rfqs import company_requests as rfqs
from coopnode.modules.rfqs import service as requests
from coopnode.modules.rfqs.rpc_schemas import CloseRfq, ListRfqQuotes, SendRfq
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.shop.buyers.guests import retention
from tests.modules.companies.company_environment import ABE, ADMIN, RITA, CompanyEnvironment
from tests.modules.rfqs.quoting import FLOUR_LINE, ITEMS, get_quote_id, quote, send, view
from tests.support.module_hooks import list_obligations
from tests.support.notifications import take_due_emails
from tests.support.order_environment import ADDRESS
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


SETUP_LINE = {"item": 2, "sku": "", "unit_price": "50", "tax_rate": "19"}


def test_quotes_are_compared_and_one_is_ordered_after_approval(env: CompanyEnvironment) -> None:
    rfq = send(env)
    (request,) = env.shop.list_orders("anna", side="seller", needs_action=True)["orders"]
    assert (request["next_action"], request["title"]) == ("quote", "Spring")
    quote(env, "anna", FLOUR_LINE, SETUP_LINE, shipping_fee="0")
    other = {"item": 1, "sku": "", "unit_price": "2.10", "tax_rate": "7"}
    quote(env, "cleo", other, SETUP_LINE, shipping_fee="5", currency="EUR")
    answers = view(env, rfq).answers
    assert [(answer.quote and answer.quote.total.minor, answer.is_lowest) for answer in answers] == [
        (2_140 + 5_950, True),
        (2_247 + 5_950 + 500, False),
    ]
    assert [item and item.net_amount.minor for item in answers[0].quote.items] == [2_000, 5_000]  # type: ignore[union-attr]

    purchase, again = (
        env.act(rfqs.accept_quote, env.user_ids[name], rfq, get_quote_id(env, rfq)) for name in (RITA, ADMIN)
    )
    assert (purchase.status, again) == (PurchaseStatus.PENDING, purchase)
    env.act(rfqs.close_rfq, env.user_ids[RITA], rfq)
    env.decide(ABE, purchase)
    sales = {sale["status"]: sale for sale in env.list_sales()}
    assert sales.keys() == {"accepted", "canceled"}
    assert (sales["accepted"]["total"]["minor"], sales["accepted"]["purchase_order_number"]) == (8_090, "PO-00001")
    assert env.shop.net.run_operation("cleo", rpc(ListRfqQuotes))["received"] == []


def test_replaced_or_expired_quote_is_never_ordered(env: CompanyEnvironment) -> None:
    rfq = send(env)
    quote(env, "anna", FLOUR_LINE)
    first = get_quote_id(env, rfq)
    pending = env.act(rfqs.accept_quote, env.user_ids[RITA], rfq, first)
    quote(env, "anna", FLOUR_LINE | {"unit_price": "2.20"}, days=1)
    env.decide(ABE, pending)
    assert sorted(sale["status"] for sale in env.list_sales()) == ["quoted", "rejected"]
    with pytest.raises(NodeError, match="changed or expired"):
        env.act(rfqs.accept_quote, env.user_ids[ADMIN], rfq, first)
    env.shop.net.clock.tick(25 * 60)
    with pytest.raises(NodeError, match="changed or expired"):
        env.act(rfqs.accept_quote, env.user_ids[ADMIN], rfq, get_quote_id(env, rfq))
    with pytest.raises(NotFoundError):
        view(env, rfq, requests.MEMBER_ACCOUNT)


def test_company_hears_of_each_answer_and_writes_back(env: CompanyEnvironment) -> None:
    home = env.shop.net["bert"].context
    home.config = replace(home.config, smtp_server="127.0.0.1:1")

    def take_subjects() -> list[str]:
        return sorted(email.subject for email in env.call(take_due_emails, "") if email.recipient)

    rfq = send(env)
    order, other = (answer.order for answer in view(env, rfq).answers)
    quote(env, "anna", FLOUR_LINE, SETUP_LINE)
    quote(env, "anna", FLOUR_LINE | {"unit_price": "2"}, SETUP_LINE)
    env.shop.send_event("cleo", other, "reject", reason="No")
    assert take_subjects() == [
        "Changed quote from anna",
        "New quote from anna",
        "cleo has declined your request “Spring”.",
    ]
    assert env.shop.view_order("anna", order)["email_status"]["code"] == "sent"
    for number in range(rfqs.MAX_UNANSWERED_EMAILS):
        env.shop.send_event("anna", order, "comment", text=f"Type {number}?")
    assert len(take_subjects()) == rfqs.MAX_UNANSWERED_EMAILS - 2
    env.act(rfqs.send_message, env.user_ids[RITA], rfq, order, "Type 550")
    assert env.shop.view_order("anna", order)["history"][-1]["text"] == "Type 550"
    env.shop.send_event("anna", order, "comment", text="Fine")
    assert take_subjects() == ["New message from anna"]
    with pytest.raises(NotFoundError):
        env.act(rfqs.send_message, env.user_ids[RITA], send(env), order, "Another request's")


def test_invalid_answers_send_nothing(env: CompanyEnvironment) -> None:
    rfq = send(env)
    for lines, message in [
        ([FLOUR_LINE | {"quantity": "51"}], "only 50 of flour"),
        ([FLOUR_LINE | {"sku": "nope"}], "no product"),
        ([FLOUR_LINE | {"item": 3}], "no item 3"),
        ([FLOUR_LINE, SETUP_LINE | {"tax_rate": ""}], "tax rate"),
        ([], "at least one"),
    ]:
        with pytest.raises(InvalidInputError, match=message):
            quote(env, "anna", *lines)
    assert [answer.status for answer in view(env, rfq).answers] == ["requested", "requested"]
    env.shop.send_event("anna", view(env, rfq).answers[0].order, "reject", reason="Not this spring")
    assert [answer.messages for answer in view(env, rfq).answers] == [["Not this spring"], []]


def test_member_orders_a_quote_and_closes_the_others(env: CompanyEnvironment) -> None:
    shop = env.shop
    rfq = shop.post.execute(
        "bert", rpc(SendRfq), members=["anna", "cleo"], title="Spring", items=ITEMS, shipping_address=ADDRESS
    )
    quote(env, "anna", FLOUR_LINE, shipping_fee="3")
    assert shop.send_event("bert", rfq["answers"][0]["order"], "place_order")["total"]["minor"] == 2_440
    closed = shop.post.execute("bert", rpc(CloseRfq), rfq=rfq["id"])
    assert [answer["status"] for answer in closed["answers"]] == ["accepted", "canceled"]


def test_open_request_is_an_obligation_and_its_quote_is_retained(
    env: CompanyEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    rfq = send(env)
    seller = env.shop.net["anna"].context
    home = env.shop.net["bert"].context
    assert list_obligations(seller, "rfqs") == ["Open requests: 1"]
    assert list_obligations(home, "rfqs") == ["Open requests: 2"]
    quote(env, "anna", FLOUR_LINE)
    monkeypatch.setattr(retention, "get_cutoffs_ms", lambda _: (2**60, 2**60))
    env.act(lambda tx, _: retention.purge_expired_guests(MessageBox(tx, home)))
    assert [answer.status for answer in view(env, rfq).answers] == ["quoted"]
    env.act(rfqs.close_rfq, env.user_ids[RITA], rfq)
    assert list_obligations(seller, "rfqs") == list_obligations(home, "rfqs") == []
    env.act(lambda tx, _: retention.purge_expired_guests(MessageBox(tx, home)))
    assert env.call(lambda tx, _: requests.list_rfqs(tx, home, env.company.account_id)) == []


def test_requester_cannot_see_or_act_on_a_colleagues_request(env: CompanyEnvironment) -> None:
    sellers = [env.shop.net["anna"].member_id]
    rfq = env.act(rfqs.send_rfq, env.user_ids[ADMIN], SendRfq((), "Gifts", ITEMS), sellers, 0).hex()
    quote(env, "anna", FLOUR_LINE)
    send(env)

    def count_visible(email: str) -> int:
        access = env.call(lambda tx, _: users.require_access(tx, env.user_ids[email]))
        return len(env.call(rfqs.list_rfqs, access))

    assert [count_visible(email) for email in (RITA, ABE, ADMIN)] == [1, 2, 2]
    with pytest.raises(NotFoundError):
        env.act(rfqs.accept_quote, env.user_ids[RITA], rfq, get_quote_id(env, rfq))
    with pytest.raises(NotFoundError):
        env.act(rfqs.send_message, env.user_ids[RITA], rfq, view(env, rfq).answers[0].order, "Hello")
    with pytest.raises(NotFoundError):
        env.act(rfqs.close_rfq, env.user_ids[RITA], rfq)
