"""Check that incrementally stored totals equal a full recomputation for any sequence of updates."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from coopnode.node.storage import Database, Transaction, open_database
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury import sales_reports
from coopnode.protocol.treasury.sales_reports import (
    ACCOUNT_COLLECTION,
    AccountEntry,
    AccountKey,
    BilledAmounts,
    GroupBuyFees,
    SalesTotal,
)
from coopnode.shop.treasury import totals
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot
from tests.support.reconciliation import reconcile_accounts

pytestmark = pytest.mark.quick


MEMBERS = [name * 20 for name in (b"a", b"b", b"c", b"d")]
MONTHS = (202611, 202612, 202701)
YEAR = AccountingPeriod(202601, 202612)
ALL = AccountingPeriod(0, 999_912)
AccountsByMember = dict[bytes, dict[AccountKey, AccountEntry]]


def random_entry(rng: random.Random) -> AccountEntry:
    def random_total() -> SalesTotal:
        count = rng.randrange(3)
        return (
            SalesTotal(rng.randrange(-50, 500), rng.randrange(-1, 9), count, bytes([count]) * 32)
            if count
            else SalesTotal()
        )

    group_buy_fees = GroupBuyFees(*(rng.randrange(9) for _ in range(3))) if rng.random() < 0.3 else GroupBuyFees()
    return AccountEntry(
        random_total(), random_total(), BilledAmounts(rng.randrange(2)), BilledAmounts(), group_buy_fees
    )


def write_account(tx: Transaction, member_id: bytes, changes: dict[AccountKey, AccountEntry | None]) -> None:
    """Apply changes to a member's published account."""
    stream = tx.catalogs.get_or_create_stream(StreamId(member_id, STREAM_MEMBERS))
    rows = {
        account_key.to_key(): None
        if entry is None
        else records.encode_record(ACCOUNT_COLLECTION, account_key.to_key(), entry.to_value())
        for account_key, entry in changes.items()
    }
    tx.catalogs.apply_deltas(stream, {ACCOUNT_COLLECTION: rows})


def fake_membership(*former_members: bytes) -> Any:
    """Return a membership that includes everyone except the given members."""
    return SimpleNamespace(
        state=SimpleNamespace(members=MEMBERS, is_member=lambda member_id: member_id not in former_members)
    )


def assert_totals_match(tx: Transaction, coop: Any, expected_accounts: AccountsByMember) -> None:
    for period in (YEAR, ALL):
        in_period = {
            item: {p: e for p, e in entries.items() if period.contains(p.month)}
            for item, entries in expected_accounts.items()
        }
        actual = TradeSnapshot(tx, coop).reconcile(period)
        expected = reconcile_accounts(in_period)
        assert actual.totals == {
            key: item for key, item in sorted(expected.totals.items()) if item != sales_reports.MemberTotals()
        }
        assert actual.discrepancies == expected.discrepancies
        assert {key: item for key, item in actual.fees.items() if item} == {
            k: item for k, item in expected.fees.items() if item
        }
        assert {item: entries for item, entries in TradeSnapshot(tx, coop).get_accounts(period).items() if entries} == {
            item: entries for item, entries in in_period.items() if entries
        }


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Database]:
    with closing(open_database(tmp_path / "node.db")) as database:
        yield database


def test_stored_totals_match_full_recomputation(database: Database) -> None:
    rng = random.Random(8)
    coop = fake_membership()
    expected_accounts: AccountsByMember = {member_id: {} for member_id in MEMBERS}
    context: Any = SimpleNamespace(coop=coop)
    for _ in range(60):
        author = rng.choice(MEMBERS)
        account_key = AccountKey(rng.choice(MONTHS), rng.choice(("EUR", "CHF")), rng.choice(MEMBERS))
        entry = random_entry(rng) if rng.random() < 0.8 else None
        database.write(write_account, author, {account_key: entry})
        expected_accounts[author].pop(account_key, None)
        if entry is not None:
            expected_accounts[author][account_key] = entry
        if rng.random() < 0.4:
            database.write(totals.update_stored_totals, context, rng.randrange(1, 3))
        database.read(assert_totals_match, coop, expected_accounts)
    while database.write(totals.update_stored_totals, context, 1):
        pass
    database.read(assert_totals_match, coop, expected_accounts)


def test_former_members_account_outlasts_their_catalog(database: Database) -> None:
    anna, bert = MEMBERS[:2]
    sold = AccountEntry(SalesTotal(1_000, 20, 1, bytes(32)))
    bought = AccountEntry(SalesTotal(), SalesTotal(1_000, 20, 1, bytes(32)))
    database.write(write_account, anna, {AccountKey(202612, "EUR", bert): sold, AccountKey(202612, "EUR", anna): sold})
    database.write(write_account, bert, {AccountKey(202612, "EUR", anna): bought})
    database.write(totals.update_stored_totals, SimpleNamespace(coop=fake_membership()), 9)  # type: ignore[arg-type]
    database.write(write_account, anna, {AccountKey(202612, "EUR", other): None for other in (anna, bert)})
    actual = database.read(lambda tx: TradeSnapshot(tx, fake_membership(anna)).reconcile(YEAR))
    assert (actual.totals[anna, "EUR"].fee_minor, actual.discrepancies) == (40, ())


def test_overflowing_account_is_ignored(database: Database) -> None:
    anna, bert = MEMBERS[:2]
    oversized = AccountEntry(SalesTotal(2**53, 0, 1, bytes(32)))
    database.write(
        write_account, anna, {AccountKey(202612, "EUR", bytes([index]) * 20): oversized for index in range(200)}
    )
    database.write(
        write_account, bert, {AccountKey(202612, "EUR", anna): AccountEntry(SalesTotal(1_000, 20, 1, bytes(32)))}
    )
    assert database.write(totals.update_stored_totals, SimpleNamespace(coop=fake_membership()), 9) == 0  # type: ignore[arg-type]
    actual = database.read(lambda tx: TradeSnapshot(tx, fake_membership()).reconcile(YEAR)).totals
    assert (actual[anna, "EUR"].sold_minor, actual[bert, "EUR"].sold_minor) == (0, 1_000)


def test_node_without_coop_computes_no_totals(database: Database) -> None:
    assert database.write(totals.update_stored_totals, SimpleNamespace(coop=None), 9) == 0  # type: ignore[arg-type]
