"""The group buy admin page."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.modules.group_buys.rpc_schemas import CreateGroupBuy, ListGroupBuys
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.orders.rpc_schemas import ListOrders
from tests.modules.group_buys import group_buy_environment
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, MemberNode, RunningNode, running_node

PATH = "/admin/group-buys"
OIL = {"title": "Olive oil, case", "price_minor": 6_000, "currency": "EUR"}


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    """The mill sells oil and is offline; the corner shop organizes a group buy for it."""
    local_coop = LocalCoop(tmp_path)
    anna, mill, corner = local_coop.create("Anna's Tools", "The Mill", "Corner Shop")
    mill.run_operation(rpc(AddListing), sku="oil", listing=OIL, quantity_milli=9_000)
    for shop in (anna, corner):
        shop.run_operation(rpc(SetProfile), profile={"name": shop.context.config.name, "address": "Quay 1"})
    local_coop.sync()
    corner.run_operation(
        rpc(CreateGroupBuy),
        member="The Mill",
        products=[{"sku": "oil", "title": "Bottle", "pieces_per_unit": 12}],
        text="Cold pressed.",
    )
    local_coop.sync()
    yield local_coop
    local_coop.close()


@pytest.fixture
async def node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as server:
        yield server


@pytest.fixture
async def member(node: RunningNode) -> AdminSession:
    return await log_in_admin(node)


async def test_member_joins_a_group_buy(node: RunningNode, member: AdminSession) -> None:
    assert "Bottle" in parse_page(await member.get(PATH)).text
    text = parse_page(await member.get(f"{PATH}/view?group_buy=bottle")).text
    for expected in (
        "Bottle",
        "up to €5.00 each",
        "12 more units are needed",
        "by Corner Shop",
        "Cold pressed.",
    ):
        assert expected in text
    (group_buy,) = (await node.perform(rpc(ListGroupBuys)))["group_buys"]
    assert (
        "as a number"
        in parse_page(
            await member.post_form(f"{PATH}/join", group_buy=group_buy["key"], **{"pieces:oil": "six"}), 400
        ).text
    )
    assert (
        "at least one product"
        in parse_page(
            await member.post_form(f"{PATH}/join", group_buy=group_buy["key"], **{"pieces:oil": "0"}), 400
        ).text
    )
    assert (await member.post_form(f"{PATH}/join", group_buy=group_buy["key"], **{"pieces:oil": "6"})).status == 303
    assert "Your share: 6 units" in parse_page(await member.get(f"{PATH}?done=group_buy_joined")).text
    assert (
        "cannot leave this group buy"
        in parse_page(await member.post_form(f"{PATH}/leave", group_buy=group_buy["key"]), 400).text
    )
    assert (
        "Only the organizer"
        in parse_page(await member.post_form(f"{PATH}/close", group_buy=group_buy["key"]), 400).text
    )
    assert (await node.perform(rpc(ListOrders), side="buyer"))["total"] == 1


async def test_organizer_sees_participants(tmp_path: Path) -> None:
    environment = group_buy_environment.create_environment(tmp_path)
    group_buy = environment.create_group_buy()
    environment.join(group_buy, cora=6)
    bert = environment.net.members.pop("bert")
    async with running_node(MemberNode(bert.context, bert.lock)) as node:
        organizer = await log_in_admin(node)
        assert (
            "cora · joined 6 × Olive oil" in parse_page(await organizer.get(f"{PATH}/view?group_buy={group_buy}")).text
        )
    bert.lock.release()
    environment.net.close()


async def test_member_organizes_and_cancels_a_group_buy(
    coop: LocalCoop, node: RunningNode, member: AdminSession
) -> None:
    mill = coop.shops[1].context.member_id.hex()
    assert "/admin/group-buys/new?member=" in (await member.get(f"/listing/{mill}/oil")).text
    assert "checked" in (await member.get(f"{PATH}/new?member={mill}&sku=oil")).text
    fields = {"member": mill, "selected:oil": "1", "title:oil": "Small bottle", "pieces_per_unit:oil": "24"}
    fields |= {"allows_withdrawal": "1"}
    searched = parse_page(await member.post_form(PATH, **fields, search="1", q="water"))
    invalid = parse_page(await member.post_form(PATH, **fields | {"selected:water": "1"}), 400)
    assert "no product 'water'" in invalid.text
    assert all("Small bottle" in page.attribute_values("input", "value") for page in (searched, invalid))
    assert (await member.post_form(PATH, **fields)).status == 303
    (mine,) = [entry for entry in (await node.perform(rpc(ListGroupBuys)))["group_buys"] if entry["is_organizer"]]
    assert (mine["products"][0]["max_piece_price"]["minor"], mine["allows_withdrawal"]) == (250, True)
    assert (await member.post_form(f"{PATH}/cancel", group_buy=mine["key"])).status == 303
    assert "Canceled by the organizer." in parse_page(await member.get(PATH)).text
