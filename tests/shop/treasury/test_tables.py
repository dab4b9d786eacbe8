"""Treasury tables: this member's sales and the totals of all members."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from coopnode.node.storage import Database, open_database
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.protocol.treasury.sales_reports import MemberTotals
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from coopnode.shop.treasury.tables.treasury_totals import TreasuryTotalsTable

pytestmark = pytest.mark.quick


ANNA = b"a" * 20
THREAD = b"t" * 16
OWN = b"o" * 20
SALE = RecognizedSale(b"s" * 32, ANNA, OWN, False, 1_797_000_000_000, "EUR", 1_000, 20)


@pytest.fixture
def db(tmp_path: Path) -> Iterator[Database]:
    db = open_database(tmp_path / "node.db")
    yield db
    db.close()


def test_late_group_buy_fee_marks_report_as_unpublished(db: Database) -> None:
    db.write(lambda tx: tx.table(TreasurySaleTable).set_order_sales(THREAD, [SALE], OWN))
    db.write(lambda tx: tx.table(TreasurySaleTable).mark_published(202612, "EUR", ANNA))
    db.write(lambda tx: tx.table(TreasurySaleTable).set_order_sales(THREAD, [SALE], OWN))
    assert db.read(lambda tx: tx.table(TreasurySaleTable).list_unpublished_accounts()) == []
    updated = replace(SALE, group_buy_fee_minor=20)
    db.write(lambda tx: tx.table(TreasurySaleTable).set_order_sales(THREAD, [updated], OWN))
    assert db.read(lambda tx: tx.table(TreasurySaleTable).list_unpublished_accounts()) == [(202612, "EUR", ANNA)]
    assert db.read(lambda tx: tx.table(TreasurySaleTable).list_by_account(202612, "EUR", ANNA)) == [(THREAD, updated)]


def test_group_buy_totals_cover_all_months(db: Database) -> None:
    bert = b"b" * 20
    cara = b"c" * 20
    group_buy = MemberTotals(shares_fee_minor=20)
    plain = MemberTotals(supplier_fee_minor=5)
    db.write(
        lambda tx: tx.table(TreasuryTotalsTable).add_totals(
            202611, {(member, "EUR"): plain for member in (ANNA, bert, cara)}
        )
    )
    db.write(lambda tx: tx.table(TreasuryTotalsTable).add_totals(202612, {(ANNA, "EUR"): group_buy}))
    totals = db.read(
        lambda tx: [
            tx.table(TreasuryTotalsTable).list_carried_totals(202612, extra_members) for extra_members in ((), [bert])
        ]
    )
    assert totals[0] == [(202611, ANNA, "EUR", plain), (202612, ANNA, "EUR", group_buy)]
    assert totals[1] == [(202611, ANNA, "EUR", plain), (202611, bert, "EUR", plain), (202612, ANNA, "EUR", group_buy)]


def test_account_is_reported_again_when_its_last_sale_is_removed(db: Database) -> None:
    db.write(lambda tx: tx.table(TreasurySaleTable).set_order_sales(THREAD, [SALE], OWN))
    db.write(lambda tx: tx.table(TreasurySaleTable).mark_published(202612, "EUR", ANNA))
    db.write(lambda tx: tx.table(TreasurySaleTable).set_order_sales(THREAD, [], OWN))
    assert db.read(lambda tx: tx.table(TreasurySaleTable).list_unpublished_accounts()) == [(202612, "EUR", ANNA)]
    assert db.read(lambda tx: tx.table(TreasurySaleTable).list_by_account(202612, "EUR", ANNA)) == []
