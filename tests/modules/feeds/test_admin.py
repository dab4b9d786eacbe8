"""Feed management in the admin pages."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.modules.feeds.rpc_schemas import AddFeed
from coopnode.modules.feeds.run_log import FeedTrigger
from coopnode.modules.feeds.service import get_scheduler
from coopnode.node.inventory.rpc_schemas import ListInventory
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, running_node


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna's Tools")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def member(coop: LocalCoop) -> AsyncIterator[AdminSession]:
    async with running_node(coop.shops[0]) as node:
        yield await log_in_admin(node)


def write_csv(path: Path, count: int) -> None:
    path.write_text("sku,title,price\n" + "".join(f"a{index},Nail {index},0.10\n" for index in range(count)), "utf-8")


async def count_listings(node: RunningNode) -> int:
    return sum(item["is_published"] for item in (await node.perform(rpc(ListInventory)))["listings"])


async def reload_until_shown(member: AdminSession, path: str, text: str) -> str:
    """Reload a page until it contains *text*, and return its full text."""
    async with asyncio.timeout(20):
        while text not in (page_text := parse_page(await member.get(path)).text):  # noqa: ASYNC110 - (there is no event to wait for)
            await asyncio.sleep(0.02)
    return page_text


async def test_feed_is_added_run_reviewed_and_removed(member: AdminSession, tmp_path: Path) -> None:
    node = member.node
    file = tmp_path / "stock.csv"
    assert (await node.get("/admin/feeds")).status == 303
    invalid = parse_page(await member.post_form("/admin/feeds", name="My till", source="https://shop.example"), 400)
    assert "is not a valid feed name" in invalid.text
    assert "https://shop.example" in invalid.attribute_values("input", "value")  # the input is preserved
    assert (
        "File feeds must be added on your node's machine"
        in parse_page(await member.post_form("/admin/feeds", name="till", source=str(file)), 400).text
    )
    response = await member.post_form(
        "/admin/feeds", name="near", source="http://127.0.0.1:9", missing_policy="keep", secret="a:b c"
    )
    assert response.headers["Location"] == "/admin/feeds/near?done=feed_started"
    assert "a:b c" not in await reload_until_shown(member, "/admin/feeds/near", "private network")

    write_csv(file, 10)
    await node.perform(rpc(AddFeed), name="till", source=str(file))
    await member.post_form("/admin/feeds/till", action="run")
    page_text = await reload_until_shown(member, "/admin/feeds/till", "Up to date")
    assert "10 new, 0 changed, 0 missing" in page_text
    assert await count_listings(node) == 10

    write_csv(file, 2)
    preview = parse_page(await member.post_form("/admin/feeds/till", action="preview")).text
    assert "8 of 10 products have disappeared at once." in preview
    assert await count_listings(node) == 10
    await member.post_form("/admin/feeds/till", action="run")
    await reload_until_shown(member, "/admin/feeds", "Needs review")
    assert "8 of 10 products have disappeared at once." in parse_page(await member.get("/admin/health")).text
    await member.post_form("/admin/feeds/till", action="accept")
    await reload_until_shown(member, "/admin/feeds/till", "0 new, 0 changed, 8 missing")
    assert await count_listings(node) == 2

    assert (await member.post_form("/admin/feeds/till", action="pause")).status == 303
    assert "Paused" in parse_page(await member.get("/admin/feeds")).text
    assert (await member.post_form("/admin/feeds/till", action="resume")).status == 303
    assert (await member.post_form("/admin/feeds/till", action="burn")).status == 400
    assert (await member.post_form("/admin/feeds/till", action="remove")).headers[
        "Location"
    ] == "/admin/feeds?done=feed_removed"
    assert (await member.get("/admin/feeds/till")).status == 404
    assert await count_listings(node) == 2


async def test_feed_page_shows_bad_rows_price_changes_and_sales(member: AdminSession, tmp_path: Path) -> None:
    node = member.node
    file = tmp_path / "stock.csv"
    write_csv(file, 3)
    await node.perform(rpc(AddFeed), name="till", source=str(file))
    await get_scheduler(node.node).run("till", FeedTrigger.MANUAL)
    file.write_text("sku,title,price\na0,Nail 0,0.15\na1,Nail 1,0.10\na2,Nail 2,cheap\n", "utf-8")
    await get_scheduler(node.node).run("till", FeedTrigger.MANUAL)
    await get_scheduler(node.node).queue_sale("a0", "", -2, reference="receipt 1")
    text = await reload_until_shown(member, "/admin/feeds/till", "could not be deducted")
    assert "row 4: price: 'cheap' is not a price" in text
    assert "€0.10 €0.15" in text
    assert "Sales cannot be written back to a file" in text
