"""Stock movements: whatever changes a quantity, its history adds up to it."""

from __future__ import annotations

import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.authors import use_author
from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory import stock_locations
from coopnode.node.inventory.rpc_schemas import ChangeStock, GetStockHistory, SetStock, StockChange, UpdateProducts
from coopnode.node.state import own_records, stock_ledger
from coopnode.protocol.catalog.records import STOCK, make_stock_key
from coopnode.shop.imports import journal
from coopnode.shop.imports.rpc_schemas import UndoImport
from coopnode.shop.orders.reservations import sum_unpacked_milli
from coopnode.shop.products.admin.recounts import find_recounts
from tests.shop.imports.importing_shop import ImportingShop
from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna has 50 of flour."""
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


@pytest.fixture
def shop(market: OrderEnvironment) -> ImportingShop:
    return ImportingShop(market.net)


def list_movements(shop: ImportingShop) -> list[tuple[str, int, str]]:
    """Return flour's (reason, change, author), oldest first, after checking them against the published stock."""
    movements = shop.execute(GetStockHistory("flour", 5_000)).movements[::-1]
    assert sum(int(movement.change) for movement in movements) == shop.get_stock()["flour"]
    return [(movement.reason, int(movement.change), movement.author) for movement in movements]


def import_quantity(shop: ImportingShop, quantity: int) -> None:
    shop.net.clock.tick(minutes=1)
    shop.import_text(f"sku,quantity\nflour,{quantity}\n", confirm=True)


@pytest.mark.parametrize("seed", range(3))
def test_stock_is_the_sum_of_its_movements(market: OrderEnvironment, shop: ImportingShop, seed: int) -> None:
    """The expected history has no balance, so a change that bypassed the ledger would fail."""
    chance = random.Random(seed)
    expected = [("count", 50, "")]
    orders: list[tuple[str, int]] = []
    steps = 3 * ["sale", "return", "receipt", "waste", "count", "adjustment", "import"]
    for index, reason in enumerate(["sale", "sale", "sale", *chance.sample(steps, len(steps))]):
        stock = sum(change for _reason, change, _author in expected)
        change = chance.randint(1, 5) * (-1 if reason in ("sale", "waste") else 1)
        with use_author(f"user{index}"):
            if reason == "sale":
                orders.append((market.buy(("flour", -change)), -change))
            elif reason == "return":
                order, change = orders.pop()
                market.send_event("anna", order, "cancel")
            elif reason == "count":
                shop.execute(SetStock("flour", 1_000 * (stock + change)))
            elif reason == "adjustment":
                shop.execute(UpdateProducts(["flour"], "set_stock", f"+{change}"))
            elif reason == "import":
                import_quantity(shop, stock + change)
            else:
                shop.execute(SetStock("flour", delta_milli=1_000 * change, reason="waste" if change < 0 else "receipt"))
        expected.append((reason, change, f"user{index}"))
        assert list_movements(shop) == expected


def test_count_that_races_with_a_sale_loses_neither(market: OrderEnvironment, shop: ImportingShop) -> None:
    count = SetStock("flour", 48_000, counted_at_ms=shop.context.env.now_ms())
    market.net.clock.tick(minutes=1)
    order = market.buy(("flour", 3))
    for _counter in ("ann", "ben"):
        assert shop.execute(count).quantity_milli == 45_000
    assert list_movements(shop)[1:] == [("sale", -3, ""), ("count", -2, "")]
    market.send_event("anna", order, "shipment", status="shipped", lines=[[0, 1]])
    assert shop.context.database.read(sum_unpacked_milli, ["flour"]) == {"flour": 2_000}


@pytest.mark.parametrize(("minutes_ago", "quantity_milli"), [(3, 47_000), (1, 44_000)])
def test_waste_with_a_stated_time_is_subtracted_only_if_it_followed_the_count(
    market: OrderEnvironment, shop: ImportingShop, minutes_ago: int, quantity_milli: int
) -> None:
    with use_author("ann"):
        market.net.clock.tick(minutes=2)
        shop.execute(SetStock("flour", 47_000))
        market.net.clock.tick(minutes=2)
        occurred_at_ms = shop.context.env.now_ms() - minutes_ago * 60_000
        waste = ChangeStock([StockChange("flour", delta_milli=-3_000, reason="waste")], occurred_at_ms=occurred_at_ms)
        assert shop.execute(waste).levels[0].quantity_milli == quantity_milli


def test_receipt_that_is_sent_twice_counts_once(shop: ImportingShop) -> None:
    receipt = ChangeStock([StockChange("flour", delta_milli=5_000, reason="receipt")], idempotency_key="a")
    assert shop.execute(receipt).levels == shop.execute(receipt).levels
    assert list_movements(shop)[1:] == [("receipt", 5, "")]
    with pytest.raises(InvalidInputError, match="does not fit"):
        shop.execute(SetStock("flour", 2_000, reason="waste"))


def test_history_stays_short_and_still_adds_up(shop: ImportingShop, monkeypatch: pytest.MonkeyPatch) -> None:
    for quantity in range(51, 59):
        import_quantity(shop, quantity)
    shop.execute(UndoImport())
    assert [change for _reason, change, _author in list_movements(shop)] == [50, 1, 1, 1, 4]

    monkeypatch.setattr(journal, "MAX_ITEMIZED_CHANGES", 0)
    with use_author("ann"):
        import_quantity(shop, 60)
    assert list_movements(shop)[-1] == ("import", 3, "ann")

    monkeypatch.setattr(stock_ledger, "MAX_MOVEMENTS", 2)
    shop.execute(ChangeStock(95 * [StockChange("flour", delta_milli=1_000)]))
    assert list_movements(shop) == [("balance", 153, ""), ("adjustment", 1, ""), ("adjustment", 1, "")]


def test_deficit_is_covered_before_anything_goes_on_sale(market: OrderEnvironment, shop: ImportingShop) -> None:
    order = market.buy(("flour", 10))
    shop.execute(ChangeStock([StockChange("flour", 4_000, sold_milli=10_000)]))
    shop.execute(SetStock("flour", 0))
    assert shop.execute(SetStock("flour", delta_milli=2_000, reason="receipt")).quantity_milli == 0
    market.send_event("anna", order, "cancel", lines=[[0, 1]], restock=False)
    market.send_event("anna", order, "cancel", lines=[[0, 1]])
    market.send_event("bert", order, "cancel")
    assert list_movements(shop)[-1] == ("return", 6, "")


def test_named_locations_of_an_earlier_release_limit_sales(shop: ImportingShop) -> None:
    shop.import_text("sku,title,price\nhoney,Honey,6.00\n")
    level = {"quantity_milli": 2_000, "updated_at_ms": 1}
    keys = ("honey", "Barn"), ("honey", "Yard"), ("flour", "Barn")
    shop.net.run_operation("anna", own_records.publish_records, [(STOCK, make_stock_key(*key), level) for key in keys])
    products = shop.context.database.read(stock_locations.find_named_locations, shop.context)
    for _again in range(2):
        shop.net.run_operation("anna", stock_locations.merge_locations, list(products.items()))
        assert shop.get_stock() == {"flour": 50, "salt": 50, "honey": 4}
    assert shop.execute(GetStockHistory("flour")).movements[0].note == "Barn: 2"


def test_count_is_in_doubt_once_goods_leave_the_shelf(market: OrderEnvironment, shop: ImportingShop) -> None:
    earlier = market.buy(("flour", 2))
    count = shop.context, ["flour"], shop.context.env.now_ms(), {"flour": 2_000}
    market.net.clock.tick(minutes=1)
    market.buy(("flour", 3))
    assert not shop.context.database.read(find_recounts, *count)
    market.send_event("anna", earlier, "shipment", status="shipped")
    assert shop.context.database.read(find_recounts, *count)
