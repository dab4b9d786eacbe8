"""Moving tax between accounts."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.jurisdictions import BookedTax
from coopnode.shop.ledger.postings import post, sum_postings
from coopnode.shop.ledger.taxes import iter_tax_settlements, name_taxes, split_combined_tax
from coopnode.shop.taxes.models import DestinationRate, TaxOrigin
from coopnode.shop.taxes.table import TaxTable

DAY = date(2027, 1, 20)
BILL = LedgerEntry("a", "invoice", DAY, DAY, "CAD", country="CA", tax_percent="5", net_minor=1_000, tax_minor=50)


def test_bare_rate_shares_the_account_of_its_named_tax() -> None:
    sale = replace(BILL, named_taxes=(BookedTax("CA", "GST", "5", 50), BookedTax("CA-BC", "PST", "7", 70)))
    bills = name_taxes([BILL, replace(BILL, tax_percent="6")], TaxTable([]), [], [sale])
    assert [post(bill)[-1].code for bill in bills] == ["liabilities:tax:CA:GST", "liabilities:tax:CA:6"]


@pytest.mark.parametrize(("paid_minor", "balances"), [(40, [-50, 0, 0]), (90, [0, 0, 0]), (70, [0, 0, -20])])
def test_payment_clears_the_months_that_it_matches_or_else_all_past_ones(paid_minor: int, balances: list[int]) -> None:
    purchase = replace(BILL, is_purchase=True, deducts_tax=True, tax_minor=10)
    payment = replace(
        purchase - purchase, day=date(2027, 3, 9), paid_minor=paid_minor, party_account=Account.TAX_OFFICE
    )
    entries = [BILL, purchase, replace(BILL, day=date(2027, 2, 1)), payment]
    entries += list(iter_tax_settlements(entries))
    accounts = Account.OUTPUT_TAX, Account.INPUT_TAX, Account.TAX_OFFICE
    assert [sum_postings(entries, account) for account in accounts] == balances


def test_only_the_federal_part_of_a_combined_rate_is_deducted() -> None:
    fee = replace(BILL, tax_percent="12", tax_minor=120, is_purchase=True, deducts_tax=True)
    assert [sum_postings([split_combined_tax(bill, "BC")], Account.INPUT_TAX) for bill in (fee, -fee)] == [50, -50]
    assert post(split_combined_tax(BILL, "BC"))[-1].code == "liabilities:tax:CA:GST"


def test_bill_is_divided_by_the_shops_table_unless_it_is_closed() -> None:
    rates = DestinationRate("US", 625, "TX", name="State"), DestinationRate("US", 200, "TX", name="City", priority=2)
    table = TaxTable([rate.to_record() for rate in rates], TaxOrigin("US", "TX"))
    closed = replace(BILL, country="US", tax_percent="8.25", tax_minor=83)
    bills = [
        split_combined_tax(replace(closed, id=key), state) for key, state in (("a", "TX"), ("b", "TX"), ("c", "NY"))
    ]
    booked = [
        [(tax.place, tax.name, tax.tax_minor) for tax in bill.taxes] for bill in name_taxes(bills, table, [closed], [])
    ]
    assert booked == [[("US", "", 83)], [("US-TX", "State", 63), ("US-TX", "City", 20)], [("US-NY", "", 83)]]
