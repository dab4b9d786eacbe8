"""Monthly invoices and their credit notes pass the official EN 16931 rules."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit, IssueMonthlyInvoice
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.conformance.einvoices import schematron
from tests.modules.trade_accounts.trade_environment import load_invoice_file, set_terms, ship_orders
from tests.support.order_environment import create_environment
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch


def test_monthly_invoice_with_mixed_rates_shipping_and_prepaid_credit(tmp_path: Path) -> None:
    env = create_environment(tmp_path)
    env.net.run_operation("anna", rpc(SetShippingMethod), name="parcel", fee_minor=490, currency="EUR")
    set_terms(env, credit_limit="500", monthly_invoice=True)
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="20")
    orders = ship_orders(env, *([("flour", count), ("salt", 7 - count)] for count in range(1, 6)))
    set_terms(env, exemption_reason="Diplomatic mission")
    orders += ship_orders(env, [("salt", 3)])
    assert env.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")["numbers"] == ["INV-27-00001"]
    env.send_event("anna", orders[3], "receive_return", lines=[[0, 1]])
    env.send_event("anna", orders[3], "credit_note")
    for kind in ("invoice", "credit-note"):
        ubl, cii = (load_invoice_file(env, "bert", orders[3], kind, name) for name in ("ubl", "cii"))
        assert schematron.check_ubl(ubl) + schematron.check_cii(cii) == []
        assert all(b">PO-4<" in content for content in (ubl, cii))
    assert b">20.00</cbc:PrepaidAmount>" in load_invoice_file(env, "bert", orders[0])
    env.net.close()
