"""Fee and commission invoices and their credit notes pass the official rules.

Those of Peppol are checked too if PEPPOL_CHECKOUT names a clone of them; see `peppol`.
"""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tests.conformance.einvoices import schematron
from tests.modules.bills.billing_coop import PARTY, download, get_bill, issue, open_coop, pay, sell
from tests.shop.treasury.treasury_coop import publish_all_accounts, set_policy

pytestmark = pytest.mark.batch

FRENCH = PARTY | {"country": "FR", "vat_id": "FR40303265045"}
GERMAN = PARTY | {"vat_id": "DE811907980"}
CASES = [
    ("19", PARTY),
    ("21", GERMAN),
    ("5.5", FRENCH),
    ("reverse-charge", FRENCH),
    ("exempt", GERMAN),
    ("out-of-scope", FRENCH),
]


@pytest.mark.parametrize("issuer", ["bert", "cara"])
@pytest.mark.parametrize("central_billing", ["yes", "no"])
def test_every_tax_treatment(tmp_path: Path, issuer: str, central_billing: str) -> None:
    set_policy((env := open_coop(tmp_path)).net, "central_billing", central_billing)
    order = sell(env, is_direct=central_billing == "no")
    numbers = []
    for tax, buyer in CASES:
        numbers.append(issue(env, issuer, tax=tax, reason="Article 132(1)(f)", **buyer))
        env.send_event("anna", order, "receive_return", lines=[[0, 1]])
        publish_all_accounts(env.post)
        numbers += [issue(env, issuer), issue(env, issuer, void=True)]
    if outstanding := (bill := get_bill(env, issuer))["outstanding"]:
        pay(env, issuer, outstanding["minor"], bill["reference"])
        numbers.append(issue(env, issuer, tax="19", **GERMAN))
        assert b"PrepaidAmount" in download(env, "anna", numbers[-1])
    files = {number: [download(env, "anna", number, name) for name in ("ubl", "cii")] for number in numbers}
    env.net.close()
    for number, (ubl, cii) in files.items():
        assert schematron.check_ubl(ubl) + schematron.check_cii(cii) == [], number
    for_peppol = [ubl for ubl, _ in files.values() if b"poacc:billing:3.0" in ubl]
    assert len(for_peppol) >= 12
    if checkout := os.environ.get("PEPPOL_CHECKOUT"):
        for name in ("CEN", "PEPPOL"):
            validate = schematron.load_schematron(Path(checkout, "rules", "sch", f"{name}-EN16931-UBL.sch"))
            assert [finding for ubl in for_peppol for finding in validate(ubl)] == []
