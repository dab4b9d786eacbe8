"""What a customer needs from an invoice on account: the agreed prices, and where to pay."""

from __future__ import annotations

import io

import pypdf
import pytest

from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList
from coopnode.modules.trade_accounts.rpc_schemas import IssueMonthlyInvoice
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from tests.modules.trade_accounts.trade_environment import load_invoice_file, set_terms, ship_orders
from tests.shop.invoices.documents import update_settings
from tests.support.order_environment import OrderEnvironment, run
from tests.support.rpc import rpc


def read_invoice(env: OrderEnvironment, quantity: int = 1, *, is_monthly: bool = True) -> str:
    set_terms(env, credit_limit="100", monthly_invoice=is_monthly)
    (order,) = ship_orders(env, [("flour", quantity)])
    if is_monthly:
        env.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    else:
        env.send_event("anna", order, "invoice")
    reader = pypdf.PdfReader(io.BytesIO(load_invoice_file(env, "bert", order, file_format="pdf")))
    return " ".join(reader.pages[0].extract_text().split())


@pytest.mark.parametrize("is_monthly", [True, False])
def test_invoice_falls_back_to_the_transfer_account_of_its_currency(env: OrderEnvironment, is_monthly: bool) -> None:
    update_settings(env, iban="")
    for currency, iban in (("GBP", "GB29NWBK60161331926819"), ("EUR", "DE02120300000000202051")):
        run(env, AddPaymentMethod, method={"kind": "transfer", "name": currency, "currency": currency, "iban": iban})
    text = read_invoice(env, is_monthly=is_monthly)
    assert "DE02 1203 0000 0000 2020 51" in text
    assert "Payment reference" in text


@pytest.mark.parametrize(
    ("tax_included", "price_minor", "row"),
    [(False, 208, "6 €2.08 7 % €12.48"), (True, 214, "6 €2.00 7 % €12.00"), (True, 190, "6 €1.775 7 % €10.65")],
)
def test_net_invoice_shows_the_contract_price(
    env: OrderEnvironment, tax_included: bool, price_minor: int, row: str
) -> None:
    env.net.run_operation("bert", rpc(SetInvoiceSettings), vat_id="DE811907980")
    line = PriceLine("flour", unit_price_minor=price_minor)
    run(
        env,
        ImportPriceList,
        name="Hotels",
        currency="EUR",
        customers=["bert"],
        lines=[list(line)],
        tax_included=tax_included,
    )
    text = read_invoice(env, 6)
    assert row in text
    assert "regular price" in text
