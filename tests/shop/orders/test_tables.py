"""Order tables: stock reservations, price limits and deferred orders."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.storage import Transaction, open_database
from coopnode.shop.orders.tables.orders import DeferredOrder, OrderTable, PriceLimitRow, ReservationRow

pytestmark = pytest.mark.quick


FIRST = b"1" * 16
SECOND = b"2" * 16


@pytest.fixture
def tx(tmp_path: Path) -> Iterator[Transaction]:
    db = open_database(tmp_path / "node.db")
    yield db._writer
    db.close()


def test_reservations_expire_and_exclude_own_order(tx: Transaction) -> None:
    tx.table(OrderTable).set_reservations(
        FIRST, [ReservationRow("a", "", 2_000, 100), ReservationRow("b", "", 1_000, 0)]
    )
    tx.table(OrderTable).set_reservations(SECOND, [ReservationRow("a", "", 3_000, 200)])
    reserved = [
        tx.table(OrderTable).get_reserved_milli("a", "", now_ms, exclude_thread_id=b"") for now_ms in (99, 100, 200)
    ]
    assert reserved == [5_000, 3_000, 0]
    assert tx.table(OrderTable).get_reserved_milli("a", "", 0, exclude_thread_id=FIRST) == 3_000
    assert tx.table(OrderTable).get_reserved_milli("a", "", 0, exclude_thread_id=b"", before_ms=200) == 2_000
    assert tx.table(OrderTable).get_reserved_milli("b", "", 0, exclude_thread_id=SECOND) == 0, (
        "sold stock is no longer reserved"
    )
    tx.table(OrderTable).set_reservations(FIRST, [])
    assert tx.table(OrderTable).list_reservations(FIRST) == []


def test_quote_requester_is_kept_until_order_or_expiry(tx: Transaction) -> None:
    for requester, until_ms in ((FIRST, 100), (SECOND, 200)):
        tx.table(OrderTable).set_quote_reservation_expiry(requester, "a", until_ms)
    tx.table(OrderTable).prune_quote_reservations(200)
    assert [tx.table(OrderTable).get_quote_reservation_expiry_ms(member, "a") for member in (FIRST, SECOND)] == [
        None,
        200,
    ]
    tx.table(OrderTable).set_quote_reservation_expiry(SECOND, "a", None)
    assert tx.table(OrderTable).get_quote_reservation_expiry_ms(SECOND, "a") is None


def test_deferred_order_remains_until_resumed(tx: Transaction) -> None:
    tx.table(OrderTable).defer(FIRST, 10)
    tx.table(OrderTable).defer(FIRST, 20, recovered_seq=7)
    tx.table(OrderTable).defer(FIRST, 30, recovered_seq=9)
    tx.table(OrderTable).defer(SECOND, 5)
    assert tx.table(OrderTable).list_deferred() == [DeferredOrder(SECOND, 5, None), DeferredOrder(FIRST, 10, 7)]
    assert tx.table(OrderTable).pop_deferred(FIRST) == 7
    assert tx.table(OrderTable).pop_deferred(FIRST) is None
    assert tx.table(OrderTable).list_deferred() == [DeferredOrder(SECOND, 5, None)]


def test_price_limit_is_deleted_with_its_personal_data(tx: Transaction) -> None:
    price_limit = PriceLimitRow(FIRST, b"cart", 500, "EUR", "", '{"name": "B"}')
    tx.table(OrderTable).save_price_limit(price_limit)
    assert tx.table(OrderTable).get_price_limit(FIRST) == price_limit
    tx.table(OrderTable).delete_price_limit(FIRST)
    assert tx.table(OrderTable).get_price_limit(FIRST) is None
