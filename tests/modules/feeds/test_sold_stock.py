"""A file cannot be told of sales, so its feed must not offer sold goods again."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.feeds.run_log import FeedRunStatus
from coopnode.node.inventory.rpc_schemas import ChangeStock, SetStock, StockChange
from coopnode.shop.orders.rpc_schemas import CreateOrder
from tests.modules.feeds.harness import FeedHarness
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.rpc import rpc


@dataclass
class FileShop:
    """A seller whose file starts with 10 kg of plums."""

    env: OrderEnvironment
    feeds: FeedHarness

    async def sync(self, quantity: float, *, price: str = "3.00", pears: int = 5, **options: Any) -> str | None:
        """Export the file, run its feed and return the stock of plums. *options* change the feed's settings."""
        path = self.feeds.directory / "stock.csv"
        rows = f"plums,Plums,{price},{quantity},kg,7\npears,Pears,2.00,{pears},kg,7\n"
        path.write_text("sku,title,price,quantity,unit,tax\n" + rows)
        if options:
            self.feeds.add_feed(path, currency="EUR", **options)
        run = await self.feeds.run_feed()
        assert run.status in (FeedRunStatus.PUBLISHED, FeedRunStatus.UNCHANGED), run.error_message
        return self.feeds.stock()["plums"]

    async def publish(self, text: str) -> None:
        (self.feeds.directory / "stock.csv").write_text(text)
        if (await self.feeds.run_feed()).status is FeedRunStatus.NEEDS_CONFIRMATION:
            await self.feeds.run_feed(accept=True)

    async def omit_plums(self) -> None:
        await self.publish("sku,title,price,quantity,unit,tax\npears,Pears,2.00,5,kg,7\n")
        assert "plums" not in self.feeds.published_listings() or self.feeds.stock()["plums"] == "0"

    async def sell(self, quantity: int | str) -> str:
        order = self.env.buy(("plums", quantity))
        if self.env.view_order("anna", order)["status"] == "ordered":  # a large part of the stock
            self.env.send_event("anna", order, "accept")
        await self.feeds.tick()
        return order


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[FileShop]:
    env = create_environment(tmp_path)
    shop = FileShop(env, FeedHarness(env.net["anna"].context, env.net.clock, tmp_path))
    assert await shop.sync(10, replace=False) == "10"
    yield shop
    await shop.feeds.client.close()
    env.net.close()


@pytest.mark.parametrize(("sold", "left"), [(4, "6"), ("0.5", "9.5"), (10, "0")])
async def test_file_that_lacks_a_sale_does_not_undo_it(shop: FileShop, sold: int | str, left: str) -> None:
    shop.env.send_event("anna", await shop.sell(sold), "shipment", status="shipped")
    assert await shop.sync(10) == left
    assert await shop.sync(10, pears=4) == left
    assert await shop.sync(10, price="3.20") == left


async def test_delivery_adds_only_what_has_arrived(shop: FileShop) -> None:
    await shop.sell(4)
    assert [await shop.sync(quantity) for quantity in (30, 30)] == ["26", "26"]


async def test_sales_that_are_entered_in_the_source_count_once(shop: FileShop) -> None:
    await shop.sell(4)
    await shop.sell(2)
    assert [await shop.sync(quantity) for quantity in (6, 4, 3, 20)] == ["4", "4", "3", "20"]


async def test_canceled_goods_are_offered_again(shop: FileShop) -> None:
    order = await shop.sell(4)
    assert await shop.sync(10) == "6"
    shop.env.send_event("bert", order, "cancel", lines=[[0, 3]])
    assert await shop.sync(10) == "9"


async def test_stock_that_is_set_to_the_files_quantity_follows_the_file_again(shop: FileShop) -> None:
    await shop.sell(4)
    shop.feeds.execute(rpc(SetStock), sku="plums", quantity_milli=10_000)
    assert [await shop.sync(quantity) for quantity in (10, 12)] == ["10", "12"]


async def test_source_that_never_has_the_sales_can_sell_too(shop: FileShop) -> None:
    await shop.sync(10, replace=True, sales_policy="subtract")
    await shop.sell(4)
    assert [await shop.sync(quantity) for quantity in (9, 9, 4, 2, 12)] == ["5", "5", "0", "0", "10"]


async def test_daily_count_replaces_the_stock(shop: FileShop) -> None:
    await shop.sync(10, replace=True, sales_policy="included")
    await shop.sell(10)
    assert await shop.sync(10) == "10"
    await shop.sell(4)
    assert await shop.sync(6) == "6"
    assert await shop.sync(6, replace=True, sales_policy="subtract") == "6"


@pytest.mark.parametrize("first_step", range(0, 12, 2))
async def test_sales_between_the_steps_of_a_run_count_once(
    shop: FileShop, monkeypatch: pytest.MonkeyPatch, first_step: int
) -> None:
    await shop.sync(500)
    steps = count()
    orders = list[str]()

    def sell_first(name: str, *arguments: object) -> object:
        if next(steps) >= first_step:
            orders.append(shop.env.buy(("plums", 1)))
        return getattr(FeedHarness, name)(shop.feeds, *arguments)

    with monkeypatch.context() as patch:
        for name in ("read", "write", "run_action"):
            patch.setattr(shop.feeds, name, partial(sell_first, name))
        assert await shop.sync(600) == str(600 - len(orders))
    assert orders
    assert await shop.sync(600) == str(600 - len(orders))


@pytest.mark.parametrize(
    ("header", "plums", "pears"),
    [
        ("sku,title,price,quantity", "plums,Plums,3.00,8", "pears,Pears,2.00,5"),
        ("sku,title,quantity", "plums,Plums,8", "pears,Pears,5"),
        ("sku,quantity", "plums,8", "pears,5"),
    ],
)
async def test_product_that_an_export_omits_returns_intact(shop: FileShop, header: str, plums: str, pears: str) -> None:
    before = shop.feeds.published_listings()["plums"]
    assert before["tax_bp"] == 700
    for rows in ([pears], [pears], [plums, pears]):
        (shop.feeds.directory / "stock.csv").write_text("\n".join([header, *rows, ""]))
        if (await shop.feeds.run_feed()).status is FeedRunStatus.NEEDS_CONFIRMATION:
            await shop.feeds.run_feed(accept=True)
        is_offered = "plums" in shop.feeds.published_listings() and shop.feeds.stock()["plums"] != "0"
        assert is_offered == (plums in rows)
        assert shop.feeds.stock()["pears"] == "5"
    assert shop.feeds.published_listings()["plums"] == before
    assert shop.feeds.stock()["plums"] == "8"


@pytest.mark.parametrize("missing", ["remove", "sold-out"])
@pytest.mark.parametrize(
    ("policy", "sold", "stated", "left"),
    [
        ("auto", 0, 10, "10"),
        ("auto", 4, 10, "6"),
        ("auto", 4, 6, "6"),
        ("auto", 10, 10, "0"),
        ("auto", 10, 15, "5"),
        ("subtract", 4, 6, "2"),
        ("subtract", 10, 10, "0"),
        ("included", 10, 10, "10"),
    ],
)
async def test_omitted_product_returns_as_if_it_had_never_left(
    shop: FileShop, missing: str, policy: str, sold: int, stated: int, left: str
) -> None:
    await shop.sync(10, replace=True, sales_policy=policy, missing_policy=missing)
    if sold:
        await shop.sell(sold)
    for pears in (5, 4):
        await shop.omit_plums()
        assert await shop.sync(stated, pears=pears) == left


@pytest.mark.parametrize("missing", ["remove", "sold-out"])
@pytest.mark.parametrize(("change", "left"), [("cancel", "9"), ("count", "5")])
async def test_changes_to_an_omitted_product_count(shop: FileShop, missing: str, change: str, left: str) -> None:
    await shop.sync(10, replace=True, missing_policy=missing)
    order = await shop.sell(4)
    await shop.omit_plums()
    if change == "cancel":
        shop.env.send_event("bert", order, "cancel", lines=[[0, 3]])
    else:
        shop.feeds.execute(rpc(SetStock), sku="plums", quantity_milli=5_000)
    assert await shop.sync(10) == left


async def test_order_that_is_accepted_while_its_product_is_omitted_counts(shop: FileShop) -> None:
    order = shop.env.buy(("plums", 9))
    await shop.omit_plums()
    shop.env.send_event("anna", order, "accept")
    assert await shop.sync(10) == "1"


async def test_product_whose_stock_alone_is_fed_is_sold_out_while_omitted(shop: FileShop) -> None:
    for rows, left in (("flour,8\n", "8"), ("", "0"), ("flour,8\n", "8")):
        await shop.publish(f"sku,quantity\nplums,10\npears,5\n{rows}")
        assert shop.feeds.stock()["flour"] == left


async def test_delivery_in_a_file_covers_back_orders_first(shop: FileShop) -> None:
    shop.env.post.execute("anna", rpc(CreateOrder), items=[{"sku": "plums", "quantity": 13}], is_backorder=True)
    assert [await shop.sync(quantity) for quantity in (10, 20, 20)] == ["0", "7", "7"]


async def test_unknown_policy_is_refused(shop: FileShop) -> None:
    with pytest.raises(InvalidInputError, match="auto, subtract, included"):
        await shop.sync(10, replace=True, sales_policy="often")


@pytest.mark.parametrize(
    ("change", "stock"),
    [
        (StockChange("plums", delta_milli=30_000, reason="receipt"), "39"),
        (StockChange("plums", delta_milli=-2_000, reason="waste"), "7"),
        (StockChange("plums", quantity_milli=12_000), "12"),
    ],
)
@pytest.mark.parametrize("is_sold_first", [False, True])
async def test_unchanged_row_keeps_what_staff_entered(
    shop: FileShop, change: StockChange, stock: str, is_sold_first: bool
) -> None:
    if is_sold_first:
        await shop.sell(1)
    shop.env.post.execute("anna", rpc(ChangeStock), changes=[msgspec.to_builtins(change)])
    await shop.feeds.tick()
    expected = stock if is_sold_first or change.delta_milli is None else str(int(stock) + 1)
    assert await shop.sync(10, pears=4) == expected
    assert await shop.sync(10, price="3.10") == expected
    assert await shop.sync(3) == "3"
