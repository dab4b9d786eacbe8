"""pain.001 files, validated against the official schema."""

from __future__ import annotations

from datetime import date
from decimal import Decimal
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.rpc_schemas import ExportTransfers
from coopnode.shop.invoices.rpc_schemas import IssueInvoice, SetInvoiceSettings
from coopnode.shop.payments import pain
from coopnode.shop.payments.pain import PaymentInstruction, PaymentParty
from tests.shop.payments.payment_steps import add_method
from tests.support.bank_files import ACCOUNT, parse_valid_pain
from tests.support.order_environment import INVOICE_SETTINGS, OrderEnvironment
from tests.support.rpc import rpc

BUYER_IBAN = "DE02120300000000202051"


def export(shop: OrderEnvironment, *orders: str, **fields: Any) -> Any:
    result = shop.net.run_operation("bert", rpc(ExportTransfers), orders=list(orders), **{"iban": BUYER_IBAN} | fields)
    return parse_valid_pain(result["xml"])


def test_file_pays_what_is_due_into_the_signed_account(shop: OrderEnvironment) -> None:
    unpaid, partly_paid, paid, reported, canceled = (shop.buy() for _ in range(5))
    shop.send_event("anna", partly_paid, "confirm_payment", amount_minor=400)
    shop.send_event("anna", paid, "confirm_payment")
    shop.send_event("bert", reported, "report_payment")
    shop.send_event("bert", canceled, "cancel")
    add_method(shop, "transfer", iban="NL91ABNA0417164300")  # not what the buyer agreed to
    root = export(shop)
    assert {
        item.findtext("RmtInf/Strd/CdtrRefInf/Ref"): (item.findtext("Amt/InstdAmt"), item.findtext("CdtrAcct/Id/IBAN"))
        for item in root.iter("CdtTrfTxInf")
    } == {
        shop.view_order("anna", order)["payment"]["reference"]: (amount, ACCOUNT)
        for order, amount in ((unpaid, "9.50"), (partly_paid, "5.50"))
    }
    assert (root.findtext(".//GrpHdr/CtrlSum"), root.findtext(".//DbtrAcct/Id/IBAN")) == ("15.00", BUYER_IBAN)
    shop.net.clock.tick(5)
    assert export(shop).findtext(".//MsgId") == root.findtext(".//MsgId") != export(shop, unpaid).findtext(".//MsgId")
    with pytest.raises(InvalidInputError, match="nothing to pay by bank transfer"):
        export(shop, paid)
    with pytest.raises(InvalidInputError, match="check digits"):
        export(shop, iban=BUYER_IBAN[:-1] + "2")
    with pytest.raises(InvalidInputError, match="in the past"):
        export(shop, execution_date="2020-01-01")


def test_other_currencies_get_their_own_batch_and_names_use_the_sepa_character_set() -> None:
    mill = PaymentParty("Müller & Søn <Café>", ACCOUNT, "COBADEFFXXX")
    transfers = [
        PaymentInstruction("a", mill, 950, "EUR", "RF18539007547034"),
        PaymentInstruction("b", PaymentParty("商店" * 50, "CH9300762011623852957"), 1_200, "JPY", "2027-00001"),
    ]
    root = parse_valid_pain(
        pain.write_credit_transfers("id", 0, PaymentParty("Bert", BUYER_IBAN), date(2027, 1, 15), transfers)
    )
    assert [
        tuple(batch.findtext(path) for path in ("PmtTpInf/SvcLvl/Cd", "ChrgBr", ".//InstdAmt", ".//Ustrd"))
        for batch in root.iter("PmtInf")
    ] == [("SEPA", "SLEV", "9.50", None), (None, "SHAR", "1200", "2027-00001")]
    assert root.findtext(".//Cdtr/Nm") == "Mueller + Son .Cafe."


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_file_pays_the_second_invoice_after_the_first_is_reported(shop: OrderEnvironment, is_confirmed: bool) -> None:
    add_method(shop, "invoice", iban=ACCOUNT)
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    order = shop.buy(payment_method="invoice")
    amounts = []
    for lines in ({"lines": [[0, 1]]}, {}):
        shop.post.execute("anna", rpc(IssueInvoice), order=order, data=lines)
        amounts.append(Decimal(export(shop, order).findtext(".//GrpHdr/CtrlSum")))
        shop.send_event("bert", order, "report_payment")
        if is_confirmed:
            shop.send_event("anna", order, "confirm_payment")
    assert sum(amounts) == Decimal("9.50")
