"""A buyer on another member's site gets the payment details from the seller's node."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.buyers.guests.emails import EMAIL_JOB
from coopnode.shop.cart import checkout
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.notifications.content import render_text
from coopnode.shop.notifications.order_emails import build_confirmation
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.support.notifications import take_due_emails
from tests.support.order_environment import CUSTOMER, OrderEnvironment, create_environment, run
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


IBAN = "DE89 3704 0044 0532 0130 00"
URL = "https://pay.example.org/anna"
ROUND_ROCK = {"street": "9 Elm St", "city": "Round Rock", "region": "TX", "postcode": "78664", "country": "US"}
GIL = "gil@example.org"


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    context = env.net["anna"].context
    context.config = replace(context.config, smtp_server="mail.example.org")
    for method in ({"kind": "transfer"}, {"kind": "link", "url": URL}, {"kind": "invoice"}):
        env.post.execute("anna", rpc(AddPaymentMethod), method=method)
    yield env
    env.net.close()


def buy(
    env: OrderEnvironment,
    method: str,
    *,
    site: str = "bert",
    email: str = GIL,
    quantity: int = 2,
    sku: str = "flour",
    address: dict[str, str] | None = None,
) -> tuple[str, str]:
    """Return a guest order's ID, and the text of the site's confirmation."""
    context = env.net[site].context
    limit = PriceLimit(1_000 * quantity, "EUR", "parcel")
    token = checkout.generate_access_token(context.env)
    draft = checkout.SellerOrderDraft(env.net["anna"].member_id, ((sku, quantity),), limit, payment_method=method)
    customer = CUSTOMER | ({"email": email} if email else {"phone": "041 123 45 67"})
    customer |= {"shipping_address": address} if address else {}
    env.post.execute(site, lambda tx, context: checkout.check_out(tx, context, token, [draft], customer, {}))
    rows = context.database.read(checkout.list_checkout_orders, context, token)
    return rows[0].thread_id.hex(), context.database.read(
        lambda tx: render_text(build_confirmation(tx, context, rows, "", is_verified=False).content)
    )


def take_texts(env: OrderEnvironment) -> list[str]:
    context = env.net["anna"].context
    emails = context.write(take_due_emails, context, "https://anna.example", EMAIL_JOB)
    assert all(email.recipient and email.recipient.address == GIL for email in emails)
    return [email.body["text"] for email in emails]


@pytest.mark.parametrize(
    ("method", "quantity", "detail"), [("transfer", 2, IBAN), ("transfer", 50, IBAN), ("link", 2, URL)]
)
def test_seller_emails_the_details_once(env: OrderEnvironment, method: str, quantity: int, detail: str) -> None:
    order, confirmation = buy(env, method, quantity=quantity)
    assert "The shop also emails you" in confirmation
    (text,) = take_texts(env)
    assert detail in text
    assert CUSTOMER["name"] not in text
    env.send_event("anna", order, "comment", text="Thank you.")
    assert take_texts(env) == []


def test_details_of_an_invoice_are_emailed_when_it_is_issued(env: OrderEnvironment) -> None:
    order, _confirmation = buy(env, "invoice")
    assert take_texts(env) == []
    env.send_event("anna", order, "invoice")
    (text,) = take_texts(env)
    assert IBAN in text


def test_site_promises_no_email_that_will_not_come(env: OrderEnvironment) -> None:
    assert "payment details" not in buy(env, "transfer", site="anna")[1]
    assert "You gave no email address" in buy(env, "transfer", email="")[1]
    context = env.net["anna"].context
    context.config = replace(context.config, smtp_server="")
    confirmation = buy(env, "transfer")[1]
    assert "This shop sends no email" in confirmation
    assert "payee name check" in confirmation
    assert take_texts(env) == []


def test_total_without_tax_is_not_requested_and_an_unanswered_change_expires(env: OrderEnvironment) -> None:
    run(env, SetInvoiceSettings, country="US", postcode="78701", tax_number="")
    run(env, SetTaxRate, destination="US-TX", percent="6.25", name="State")
    run(env, SetTaxRate, destination="US-TX", percent="2", name="Austin", postcode="78701...78759", priority=2)
    listing = {"title": "Soap", "price_minor": 1_000, "currency": "EUR", "tax_included": False}
    run(env, AddListing, sku="soap", listing=listing)
    order, confirmation = buy(env, "transfer", sku="soap", address=ROUND_ROCK)
    assert "Do not pay yet" in confirmation
    assert take_texts(env) == []
    env.send_event("anna", order, "confirm_payment", amount_minor=2_000)
    run(env, SetTaxRate, destination="US-TX", percent="2", name="Round Rock", postcode="78664", priority=2)
    view = env.view_order("anna", order)
    assert (view["status"], view["payment"]["status"], view["balance_due"]["minor"]) == ("quoted", "partly_paid", 0)
    env.net.clock.tick(8 * 24 * 60)
    env.post.run_maintenance()
    env.post.deliver_all()
    view = env.view_order("anna", order)
    assert (view["display_status"], view["next_action"], view["balance_due"]["minor"]) == ("expired", "refund", -2_000)


@pytest.mark.parametrize("by_hand", [False, True])
@pytest.mark.parametrize(("method", "status"), [("pickup", "ready"), ("door", "shipped")])
def test_no_transfer_is_requested_before_a_handover(
    env: OrderEnvironment, method: str, status: str, *, by_hand: bool
) -> None:
    run(env, SetInvoiceSettings, automatic=True)
    run(env, AddPaymentMethod, method={"kind": method})
    run(env, SetShippingMethod, name="van", fee_minor=0, currency="EUR")
    limit = {
        "max_total_minor": 1_000,
        "currency": "EUR",
        "shipping_method": "van" if method == "door" else PICKUP_METHOD_NAME,
    }
    order = env.buy(payment_method=method, price_limit=limit)
    assert env.send_event("anna", order, "shipment", status=status)["invoices"] == []
    if by_hand:
        env.send_event("anna", order, "invoice")
    payment = env.view_order("bert", order)["payment"]
    assert (payment["method"]["kind"], payment["account"], payment["due_ms"]) == (method, None, None)

    env.send_event("anna", order, "shipment", shipment=1, status="delivered")
    unpaid = env.view_order("bert", order)
    assert len(unpaid["invoices"]) == 1
    assert unpaid["payment"]["account"]["iban"] == IBAN.replace(" ", "")
