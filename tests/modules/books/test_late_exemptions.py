"""An exemption certificate that arrives after the sale."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.books.rpc_schemas import CloseBooks
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.bodies import omit_fields
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.treasury.sales import derive_order_sales
from coopnode.shop.invoices.rpc_schemas import ExemptOrder, SetInvoiceSettings
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.modules.books.bookkeeping import report
from tests.shop.taxes import sample_shops
from tests.shop.taxes.sample_shops import buy, get_day
from tests.support.order_environment import OrderEnvironment, run

env = sample_shops.env
texas = sample_shops.texas
columbia = sample_shops.columbia


def load(env: OrderEnvironment, order: str, member: str = "anna") -> OrderState:
    return env.net[member].context.write(load_order, bytes.fromhex(order))


def list_documents(env: OrderEnvironment, order: str) -> tuple[list[int], list[int]]:
    """Return the totals of the invoices and of the credit notes."""
    state = load(env, order)
    return [row.total.total_minor for row in state.invoices], [row.total.total_minor for row in state.credit_notes]


def sell(env: OrderEnvironment, skus: str, where: str = "US 78701") -> str:
    order: str = buy(env, skus, where)["id"]
    env.send_event("anna", order, "shipment")
    env.send_event("anna", order, "invoice")
    return order


@pytest.mark.parametrize("is_closed", [False, True])
def test_tax_is_corrected_in_the_month_of_the_certificate(texas: OrderEnvironment, is_closed: bool) -> None:
    order = sell(texas, "drill")
    months = get_day(texas, 0)[:7], get_day(texas, 31)[:7]
    texas.net.clock.tick(31 * 24 * 60)
    if is_closed:
        run(texas, CloseBooks, period=months[0])
    texas.send_event("anna", order, "confirm_payment", amount_minor=11_000)
    run(texas, ExemptOrder, order=order, certificate="320")
    assert list_documents(texas, order) == ([11_908, 11_000], [11_908])
    sales = derive_order_sales(bytes.fromhex(order), load(texas, order), lambda _: 100, 0)
    assert [(sale.net_minor, sale.fee_minor) for sale in sales] == [(10_000, 100)]
    assert texas.view_order("bert", order)["total"]["minor"] == 11_000
    assert load(texas, order, "bert").balance_due_minor == 0
    assert [[row[-3:] for row in report(texas, "jurisdictions", month)] for month in months] == [
        [(11_000, 0, 220), (11_000, 0, 688)],
        [(-11_000, 11_000, -220), (-11_000, 11_000, -688)],
    ]


def test_paid_counter_sale_is_owed_the_tax_of_the_covered_items(texas: OrderEnvironment) -> None:
    run(
        texas,
        AddListing,
        sku="feed",
        listing={"title": "Feed", "price_minor": 2_000, "currency": "USD", "tax_included": False},
    )
    items = [{"sku": "drill", "quantity": 1}, {"sku": "feed", "quantity": 1}]
    order = run(texas, CreateOrder, items=items, is_paid=True, is_handed_over=True)["id"]
    run(texas, ExemptOrder, order=order, certificate="320", skus=["drill"])
    assert list_documents(texas, order) == ([12_990, 12_165], [12_990])
    assert load(texas, order).balance_due_minor == -825
    with pytest.raises(InvalidInputError, match="None of these items"):
        run(texas, ExemptOrder, order=order, certificate="320", skus=["drill"])


def test_gross_prices_and_discounts_keep_their_net_amounts(columbia: OrderEnvironment) -> None:
    run(columbia, SetShippingMethod, name="parcel", fee_minor=1_120, currency="USD", tax_included=True)
    run(
        columbia,
        AddListing,
        sku="keg",
        listing={"title": "Keg", "price_minor": 5_600, "currency": "USD", "tax_included": True},
    )
    order = sell(columbia, "keg drill", "CA V8W 1A1")
    for changes in ({"discount_bp": 1_000}, {"discount_minor": 1_120}):
        run(columbia, AmendOrder, order=order, changes=changes)
    with pytest.raises(InvalidInputError, match="Enter the tax that it covers"):
        run(columbia, ExemptOrder, order=order, certificate="R-1", exempt_tax="HST")
    run(columbia, ExemptOrder, order=order, certificate="R-1", exempt_tax="pst")
    state = load(columbia, order)
    assert (state.total.goods_net_minor, state.total.tax_minor, state.invoiced_minor) == (12_500, 675, 14_175)


def test_automatic_invoicing_goes_on_after_a_partial_shipment(texas: OrderEnvironment) -> None:
    run(texas, SetInvoiceSettings, automatic=True)
    order = buy(texas, "drill", "US 78701")["id"]
    run(texas, AmendOrder, order=order, changes={"quantities": [["drill", 2]]})
    pending = load(texas, order).pending_amendment
    assert pending is not None
    with pytest.raises(InvalidInputError, match="has not answered"):
        run(texas, ExemptOrder, order=order, certificate="320")
    texas.view_order("bert", order)
    texas.send_event("bert", order, "accept_amendment", amendment=pending.message_id.hex())
    texas.send_event("anna", order, "shipment", lines=[[0, 1]])
    run(texas, ExemptOrder, order=order, certificate="320")
    texas.send_event("anna", order, "shipment")
    assert list_documents(texas, order) == ([11_908, 11_000, 10_000], [11_908])


def test_order_from_release_0_3_is_left_alone(texas: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    send = MessageBox.send

    def send_as_before(mailbox: MessageBox, kind: str, body: Any, **options: Any) -> Any:
        return send(mailbox, kind, omit_fields(body, "named_taxes"), **options)

    monkeypatch.setattr(MessageBox, "send", send_as_before)
    order = sell(texas, "drill")
    with pytest.raises(InvalidInputError, match=r"version 0\.3"):
        run(texas, ExemptOrder, order=order, certificate="320")
    assert list_documents(texas, order) == ([11_908], [])


def test_deposit_and_returned_goods_are_exempt_too(texas: OrderEnvironment) -> None:
    run(texas, SetTaxRate, destination="US-TX", percent="8.25", tax_class="deposit")
    keg = {"title": "Keg", "price_minor": 4_000, "deposit_minor": 400, "currency": "USD", "tax_included": False}
    run(texas, AddListing, sku="keg", listing=keg)
    order = sell(texas, "drill keg")
    texas.send_event("anna", order, "receive_return", lines=[[0, 1]])
    assert load(texas, order).total.tax_minor == 446
    run(texas, ExemptOrder, order=order, certificate="320")
    state = load(texas, order)
    assert (state.total.tax_minor, state.invoiced_minor) == (0, 5_400)


def test_new_invoice_keeps_the_due_date(texas: OrderEnvironment) -> None:
    order = sell(texas, "drill")
    texas.net.clock.tick(40 * 24 * 60)
    run(texas, ExemptOrder, order=order, certificate="320")
    voided, replacement = load(texas, order).invoices
    assert replacement.body["due_ms"] == voided.body["due_ms"] < replacement.issued_ms
