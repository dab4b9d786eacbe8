"""Legal texts and withdrawals between two nodes: bert's site takes guests' orders for anna's shop."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import LANGUAGES
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.legal_texts import LegalTextKind
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.legal import texts, withdrawals
from coopnode.shop.legal.rpc_schemas import GetLegalTemplate, SetLegalText
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.buyer_automation import PriceLimit
from tests.support.notifications import get_due_notifications
from tests.support.order_environment import CUSTOMER, OrderEnvironment, create_environment
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


TOKEN = "t" * 28
EMAIL = "clara@example.org"


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    site = environment.net["bert"].context
    site.config = replace(site.config, smtp_server="mail.example", email="bert@example.org")
    yield environment
    environment.net.close()


def publish(market: OrderEnvironment, text: str, kind: str = "terms", language: str = "en") -> None:
    market.net.run_operation("anna", rpc(SetLegalText), kind=kind, language=language, text=text)


def read_order_texts(market: OrderEnvironment, name: str, order: str) -> list[str]:
    seller_id = market.net["anna"].member_id
    database = market.net[name].context.database
    return [
        database.read(texts.load_version, seller_id, version["kind"], version["digest"]).text
        for version in market.view_order(name, order)["legal_texts"]
    ]


def order_as_guest(market: OrderEnvironment) -> str:
    """Order 10 packs of flour at 2.50 EUR."""
    draft = SellerOrderDraft(market.net["anna"].member_id, (("flour", 10),), PriceLimit(2_500, "EUR"))
    market.net.run_operation("bert", checkout.check_out, TOKEN, [draft], CUSTOMER | {"email": EMAIL}, {})
    market.post.deliver_all()
    context = market.net["bert"].context
    return context.database.read(checkout.list_checkout_orders, context, TOKEN)[0].thread_id.hex()


def withdraw(market: OrderEnvironment, name: str = "Clara Muster", lines: Any = None) -> None:
    def submit(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        withdrawals.submit_withdrawal(
            mailbox, checkout.list_checkout_orders(tx, mailbox.context, TOKEN)[0], name, EMAIL, lines
        )

    market.post.execute("bert", submit)


def list_acknowledgments(market: OrderEnvironment) -> list[str]:
    context = market.net["bert"].context
    due = context.database.read(get_due_notifications, context, "http://bert.test", DeliveryChannel.EMAIL)
    emails = [email for email in due if email.subject.startswith("Acknowledgment")]
    assert all(email.recipient and email.recipient.address == EMAIL for email in emails)
    return [email.body["text"] for email in emails]


def test_order_keeps_its_version_on_both_nodes(market: OrderEnvironment) -> None:
    long_terms = "Zahlbar in 14 Tagen. " * 2_000 + "Ende."
    publish(market, "Pay in 14 days.")
    publish(market, long_terms, language="de")
    publish(market, "Anna Ltd", kind="imprint")
    order = market.buy(data={"language": "de-CH"})
    publish(market, "Vorkasse.", language="de")
    publish(market, "", kind="imprint")
    assert market.view_order("anna", order)["status"] == "accepted"
    for name in ("anna", "bert"):
        assert read_order_texts(market, name, order) == ["Anna Ltd", long_terms]
    assert read_order_texts(market, "bert", market.buy(data={"language": "de"})) == ["Vorkasse."]


def test_unseen_terms_come_with_the_quote_and_need_consent(market: OrderEnvironment) -> None:
    publish(market, "Pay in 14 days.")
    market.net.is_lost = lambda *_: True
    publish(market, "Pay in advance.")
    order = market.buy()
    assert market.view_order("bert", order)["status"] == "quoted"
    assert read_order_texts(market, "bert", order) == ["Pay in advance."]


def test_templates_are_filled_in_and_placeholders_block_publishing(market: OrderEnvironment) -> None:
    draft = market.net.run_operation("anna", rpc(GetLegalTemplate), kind="imprint", language="en")["text"]
    assert draft.startswith("Anna's Mill\nMill Street 1, 10115 Berlin, Germany\n")
    assert "VAT ID" not in draft
    with pytest.raises(InvalidInputError, match=r"placeholder \[\[Email\]\]"):
        publish(market, draft)
    market.net.run_operation("anna", rpc(SetInvoiceSettings), email="anna@mill.example")
    for kind in LegalTextKind:
        for language in LANGUAGES:
            text = market.net.run_operation("anna", rpc(GetLegalTemplate), kind=kind, language=language)["text"]
            assert "anna@mill.example" in text
            publish(market, text, kind, language)


def test_withdrawal_survives_a_seller_who_ships_while_offline(market: OrderEnvironment) -> None:
    order = order_as_guest(market)
    market.post.is_lost = lambda *_: True
    market.send_event("anna", order, "shipment", lines=[[0, 4]])
    withdraw(market)
    submitted_at_ms = market.net.clock.now_us // 1_000
    (email,) = list_acknowledgments(market)
    for expected in ("I hereby withdraw", "Order 2027-00001", "Clara Muster", "the whole order", " 2027, ", " UTC"):
        assert expected in email
    assert market.view_order("anna", order)["withdrawals"] == []

    market.net.clock.tick(600)
    market.post.is_lost = lambda *_: False
    market.post.deliver_all()
    sale = market.view_order("anna", order)
    assert (sale["lines"][0]["canceled"], sale["lines"][0]["returning"], sale["next_action"]) == (
        6,
        4,
        "receive_return",
    )
    (statement,) = sale["withdrawals"]
    assert (statement["submitted_at_ms"], statement["email"], statement["is_acknowledged"]) == (
        submitted_at_ms,
        EMAIL,
        True,
    )
    assert "withdraw" in market.list_orders("anna")["orders"][0]["unread_events"]
    market.send_event("anna", order, "receive_return")
    assert market.view_order("anna", order)["total"]["minor"] == 0


def test_withdrawal_that_crosses_the_same_reduction_counts_once(market: OrderEnvironment) -> None:
    order = order_as_guest(market)
    market.post.is_lost = lambda *_: True
    market.send_event("anna", order, "cancel", lines=[[0, 5]])
    withdraw(market, lines=[[0, 5]])
    market.net.clock.tick(600)
    market.post.is_lost = lambda *_: False
    market.post.deliver_all()
    sale = market.view_order("anna", order)
    assert (sale["lines"][0]["canceled"], len(sale["withdrawals"])) == (5, 1)


def test_withdrawal_reaches_a_seller_who_has_not_seen_the_order(market: OrderEnvironment) -> None:
    market.post.is_lost = lambda *_: True
    order = order_as_guest(market)
    with pytest.raises(InvalidInputError, match="only withdraw from all"):
        withdraw(market, lines=[[0, 1]])
    withdraw(market)
    market.net.clock.tick(600)
    market.post.is_lost = lambda *_: False
    market.post.deliver_all()
    sale = market.view_order("anna", order)
    assert (sale["status"], sale["withdrawals"][0]["name"]) == ("canceled", "Clara Muster")


def test_acknowledgments_cannot_be_used_for_spam(market: OrderEnvironment) -> None:
    order = order_as_guest(market)
    for _ in range(10):
        withdraw(market, "Visit spam.example", [[0, 1]])
    emails = list_acknowledgments(market)
    assert len(emails) == 7, "the request for consent is the eighth"
    assert not [email for email in emails if "spam" in email]
    assert not market.view_order("anna", order)["withdrawals"][-1]["is_acknowledged"]
    with pytest.raises(InvalidInputError, match="Nothing is left"):
        withdraw(market)
