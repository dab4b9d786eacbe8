"""Setting up, offering and choosing payment methods."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.protocol.catalog.records import POLICY
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.payments import methods
from coopnode.shop.payments.rpc_schemas import ListPaymentMethods, PaymentMethodSettings, RemovePaymentMethod
from tests.shop.payments.payment_steps import IBAN, OTHER_IBAN, add_method
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

BY_PICKUP = {"max_total_minor": 10_000, "currency": "EUR", "shipping_method": "pick-up"}


def test_seller_without_methods_offers_pickup_and_invoice(shop: OrderEnvironment) -> None:
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), iban=IBAN, payment_days=21)
    shipped = shop.view_order("bert", shop.buy())["payment"]
    assert (shipped["method"]["kind"], shipped["method"]["due_days"], shipped["account"]) == ("invoice", 21, None)
    assert shop.view_order("bert", shop.buy(price_limit=BY_PICKUP))["payment"]["method"]["kind"] == "pickup"
    assert shop.net.run_operation("anna", rpc(ListPaymentMethods))["is_default"]


def test_transfer_details_are_shown_at_once_and_survive_a_change(shop: OrderEnvironment) -> None:
    add_method(shop, "invoice")
    add_method(shop, "transfer", iban="de89 3704 0044 0532 0130 00", account_holder="Anna Miller")
    order = shop.buy(payment_method="transfer")
    add_method(shop, "transfer", iban=OTHER_IBAN)
    payment = shop.view_order("bert", order)["payment"]
    assert payment["account"].items() >= {"name": "Anna Miller", "iban": IBAN, "bic": ""}.items()
    assert (payment["status"], payment["amount_due"]["minor"]) == ("unpaid", 950)


def test_transfer_without_an_iban_follows_the_invoice_settings(shop: OrderEnvironment) -> None:
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), iban=IBAN, account_holder="Anna Miller")
    add_method(shop, "transfer")
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), iban=OTHER_IBAN, account_holder="Mill Ltd")
    with pytest.raises(InvalidInputError, match="'transfer' uses this bank account"):
        shop.net.run_operation("anna", rpc(SetInvoiceSettings), iban="")
    payment = shop.view_order("bert", shop.buy(payment_method="transfer"))["payment"]
    assert payment["account"].items() >= {"name": "Mill Ltd", "iban": OTHER_IBAN, "bic": ""}.items()


def test_catalog_announces_methods_in_order_without_their_details(shop: OrderEnvironment) -> None:
    add_method(shop, "transfer", iban=IBAN)
    add_method(shop, "pickup")
    add_method(shop, "link", name="Pay", url="https://pay.example/anna")
    shop.net.run_operation("anna", rpc(RemovePaymentMethod), name="PICKUP")
    shop.net.clock.tick(1)
    shop.net.run_checks()
    shop.net.deliver_all()
    anna = shop.net["anna"]
    bert = shop.net["bert"].context
    announced = bert.database.read(lambda tx: methods.list_announced_methods(SellerTerms(tx, bert, anna.member_id)))
    assert [(method.name, method.kind) for method in announced] == [("transfer", "transfer"), ("Pay", "link")]
    published = b"".join(bert.database.read(lambda tx: dict(tx.catalogs.iter_records(anna.stream, POLICY))).values())
    assert IBAN.encode() not in published
    assert b"pay.example" not in published
    with pytest.raises(NotFoundError):
        shop.net.run_operation("anna", rpc(RemovePaymentMethod), name="pickup")


@pytest.mark.parametrize("choice", ["stripe", "pickup", "francs"])
def test_unavailable_method_is_never_replaced_without_the_buyer(shop: OrderEnvironment, choice: str) -> None:
    add_method(shop, "pickup")
    add_method(shop, "invoice")
    add_method(shop, "transfer", name="francs", iban=IBAN, currency="chf")
    with pytest.raises(InvalidInputError, match="Unknown payment method 'invocie'"):
        shop.buy(payment_method="invocie")
    order = shop.buy(payment_method=choice)
    assert "not available for this order" in str(shop.view_order("bert", order)["warnings"])
    assert shop.view_order("bert", order)["status"] == "quoted"
    with pytest.raises(InvalidInputError, match=r"not available for this order\. Choose one of: invoice"):
        shop.send_event("bert", order, "place_order", shipping_method=0)
    with pytest.raises(InvalidInputError, match="not available with this delivery method"):
        shop.send_event("bert", order, "place_order", shipping_method=0, payment_method=0)
    shop.send_event("bert", order, "place_order", shipping_method=0, payment_method=1)
    assert shop.view_order("anna", order)["status"] == "accepted"


def test_order_on_a_quote_with_an_old_account_is_quoted_again(shop: OrderEnvironment) -> None:
    add_method(shop, "transfer", iban=IBAN)
    order = shop.buy(price_limit=None)
    add_method(shop, "transfer", iban=OTHER_IBAN)
    for status in ("quoted", "accepted"):
        shop.send_event("bert", order, "place_order")
        assert shop.view_order("bert", order)["status"] == status
    assert shop.view_order("bert", order)["payment"]["account"]["iban"] == OTHER_IBAN


def test_members_only_method_is_hidden_from_guests() -> None:
    invoice = PaymentMethodSettings("invoice", members_only=True)
    assert methods.filter_methods([invoice], "EUR", is_guest=True, can_collect=True) == []
    assert methods.filter_methods([invoice], "EUR", is_guest=False, can_collect=True) == [invoice]


def test_invalid_methods_are_refused_with_a_reason(shop: OrderEnvironment) -> None:
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), iban="")
    cases: list[tuple[str, dict[str, Any], str]] = [
        ("cheque", {}, "Unknown payment method 'cheque'"),
        ("transfer", {}, "Enter the bank account"),
        ("transfer", {"iban": IBAN[:-1] + "1"}, "check digits"),
        ("pickup", {"iban": IBAN}, "applies only to"),
        ("invoice", {"due_days": 366}, "0 to 365 days"),
        ("invoice", {"currency": "euro"}, "currency"),
        ("link", {"url": "javascript:alert(1)"}, "https://"),
        ("link", {"url": "https://paypal.me@evil.example/"}, "https://"),
        ("stripe", {}, "starts with rk_ or sk_"),
    ]
    for kind, settings, message in cases:
        with pytest.raises(InvalidInputError, match=message):
            add_method(shop, kind, **settings)
    assert shop.net.run_operation("anna", rpc(ListPaymentMethods))["is_default"]
