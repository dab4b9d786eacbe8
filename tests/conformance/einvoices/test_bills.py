"""Fee and commission invoices and their credit notes pass the official EN 16931 rules."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.conformance.einvoices import schematron
from tests.unit.modules.bills.test_operations import PARTY, download, issue, open_coop, sell
from tests.unit.treasury.test_reports import set_policy


@pytest.mark.parametrize(("issuer", "central_billing"), [("bert", "yes"), ("cara", "no")])
def test_every_tax_treatment(tmp_path: Path, issuer: str, central_billing: str) -> None:
    set_policy((env := open_coop(tmp_path)).net, "central_billing", central_billing)
    sell(env, is_direct=central_billing == "no")
    for tax in ("21", "reverse-charge", "exempt", "out-of-scope"):
        invoice = issue(env, issuer, tax=tax, reason="Article 132(1)(f)", vat_id="FR40303265045", **PARTY)
        for number in (invoice, issue(env, issuer, void=True)):
            ubl, cii = (download(env, "anna", number, name) for name in ("ubl", "cii"))
            assert schematron.check_ubl(ubl) + schematron.check_cii(cii) == []
    env.net.close()
