"""Recording payments, right or wrong, and the payment status that both sides see."""

from __future__ import annotations

import pytest
from stdnum import iso11649

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import references
from coopnode.shop.payments.recording import PaymentOutcome
from tests.shop.payments.payment_steps import DAY_MINUTES, IBAN, OTHER_IBAN, add_method, get_state, record
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc


@pytest.fixture
def order(shop: OrderEnvironment) -> str:
    add_method(shop, "transfer", iban=IBAN, due_days=7)
    return shop.buy()


def list_matching_filters(shop: OrderEnvironment) -> list[str]:
    filters = ("unpaid", "partly_paid", "overdue", "paid", "refund_due")
    return [name for name in filters if shop.list_orders("anna", status=name)["total"]]


def test_partial_payments_add_up_and_a_repeated_report_is_ignored(shop: OrderEnvironment, order: str) -> None:
    assert record(shop, order, "tx1", 400) is PaymentOutcome.PARTIAL
    assert record(shop, order, "tx1", 400) is PaymentOutcome.DUPLICATE
    assert (get_state(shop, order), list_matching_filters(shop)) == (("partly_paid", 550), ["unpaid", "partly_paid"])
    assert record(shop, order, "tx2", 550) is PaymentOutcome.PAID
    assert (get_state(shop, order), list_matching_filters(shop)) == (("paid", 0), ["paid"])


@pytest.mark.parametrize(("amounts", "excess"), [((950, 950), 950), ((1_000,), 50)], ids=["doubled", "too large"])
def test_excess_is_due_as_a_refund(shop: OrderEnvironment, order: str, amounts: tuple[int, ...], excess: int) -> None:
    outcomes = [record(shop, order, f"tx{number}", amount) for number, amount in enumerate(amounts)]
    assert outcomes[-1] is PaymentOutcome.OVERPAID
    assert (get_state(shop, order), list_matching_filters(shop)) == (("refund_due", -excess), ["refund_due"])
    assert shop.view_order("anna", order)["next_action"] == "refund"
    shop.send_event("anna", order, "refund")
    assert get_state(shop, order) == ("paid", 0)


def test_payment_for_a_canceled_order_is_due_as_a_refund(shop: OrderEnvironment, order: str) -> None:
    shop.send_event("bert", order, "cancel")
    assert record(shop, order, "tx1", 950) is PaymentOutcome.ORDER_CLOSED
    assert get_state(shop, order) == ("refund_due", -950)
    shop.send_event("anna", order, "refund")
    assert get_state(shop, order) == ("refunded", 0)


def test_payment_in_another_currency_is_held_apart(shop: OrderEnvironment, order: str) -> None:
    assert record(shop, order, "tx1", 950, "CHF") is PaymentOutcome.OTHER_CURRENCY
    assert get_state(shop, order) == ("unpaid", 950)
    view = shop.view_order("anna", order)
    assert ([held["text"] for held in view["payment"]["other_currencies"]], view["next_action"]) == (
        ["9.50 CHF"],
        "refund",
    )
    with pytest.raises(InvalidInputError, match="Enter the amount in CHF"):
        shop.send_event("anna", order, "refund", currency="CHF")
    view = shop.send_event("anna", order, "refund", currency="CHF", amount_minor=950)
    assert (view["payment"]["other_currencies"], view["next_action"]) == ([], "confirm_payment")


def test_late_order_is_overdue_until_paid_and_can_be_reminded(shop: OrderEnvironment, order: str) -> None:
    shop.net.clock.tick(7 * DAY_MINUTES - 1)
    assert list_matching_filters(shop) == ["unpaid"]
    shop.net.clock.tick(2)
    assert (get_state(shop, order), list_matching_filters(shop)) == (("overdue", 950), ["unpaid", "overdue"])
    shop.send_event("anna", order, "payment_reminder", text="Please pay.")
    (purchase,) = shop.list_orders("bert", side="buyer")["orders"]
    assert (purchase["payment_status"], "payment_reminder" in purchase["unread_events"]) == ("overdue", True)
    assert record(shop, order, "tx1", 950) is PaymentOutcome.PAID
    assert list_matching_filters(shop) == ["paid"]
    with pytest.raises(InvalidInputError, match="owes nothing"):
        shop.send_event("anna", order, "payment_reminder")


def test_invoice_follows_the_agreed_terms_and_only_it_falls_due(shop: OrderEnvironment) -> None:
    seller = {"address": "Mill Lane 1", "postcode": "10115", "city": "Berlin", "country": "DE", "vat_id": "DE136695976"}
    contact = {"name": "Anna Mill", "email": "anna@example.org", "phone": "030 000000"}
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), **seller, **contact, iban=OTHER_IBAN, payment_days=5)
    add_method(shop, "invoice", iban=IBAN, due_days=30)
    order = shop.buy()
    reference = shop.view_order("bert", order)["payment"]["reference"]
    shop.send_event("anna", order, "invoice", lines=[[0, 3]])
    payment = shop.view_order("bert", order)["payment"]
    assert (payment["amount_due"]["minor"], payment["account"]["iban"], payment["reference"]) == (750, IBAN, reference)
    shop.net.clock.tick(29 * DAY_MINUTES)
    assert get_state(shop, order) == ("unpaid", 950)
    shop.net.clock.tick(2 * DAY_MINUTES)
    assert get_state(shop, order) == ("overdue", 950)
    record(shop, order, "tx1", 750)
    assert get_state(shop, order) == ("partly_paid", 200)


def test_only_the_seller_records_and_only_with_an_id(shop: OrderEnvironment, order: str) -> None:
    with pytest.raises(NotFoundError):
        record(shop, order, "tx1", 950, by="bert")
    with pytest.raises(InvalidInputError, match="payment_id"):
        record(shop, order, "", 950)


def test_reference_is_valid_and_leads_back_to_the_order(shop: OrderEnvironment, order: str) -> None:
    reference = shop.view_order("bert", order)["payment"]["reference"]
    text = f"EREF+1 SVWZ+Flour {iso11649.format(reference).lower()}thanks RF00{reference[4:]}"
    assert references.find_payment_references(text) == [reference]
    (row,) = shop.net["anna"].context.database.read(
        lambda tx: tx.table(OrderTable).list_by_payment_reference(reference)
    )
    assert row.thread_id.hex() == order
    assert all(iso11649.is_valid(references.derive_payment_reference(bytes([number]) * 16)) for number in range(256))
