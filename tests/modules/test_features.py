"""A shop sees the features that it uses, and switches them on and off without losing anything."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from coopnode.common.features import LAST_POSITION, Module, get_modules, list_shop_features
from coopnode.modules.feeds.rpc_schemas import AddFeed, RemoveFeed
from coopnode.modules.standing_orders.tables import StandingOrderRow, StandingOrderTable
from coopnode.node.p2p.messaging.delivery import run_message_maintenance
from coopnode.node.runtime.rpc_schemas import EnableFeature, ListFeatures
from coopnode.node.state.own_records import publish_records
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction, salvage
from coopnode.shop.site import panels
from coopnode.shop.site.panels import report_failure
from tests.shop.site.admin_shop import coop, member, node
from tests.support.admin_session import AdminSession
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.also_hosted

__all__ = ["coop", "member", "node"]


async def list_destinations(member: AdminSession) -> set[str]:
    return set(re.findall(r'href="(/(?:admin|votes|quick-order)[^"]*)', (await member.get("/admin/jobs")).text))


async def list_enabled(node: RunningNode) -> list[str]:
    return [view.name for view in (await node.node.execute(ListFeatures())).features if view.is_enabled]


async def test_menu_follows_the_features(node: RunningNode, member: AdminSession) -> None:
    base = await list_destinations(member)
    appended = {
        entry.path for feature in list_shop_features() for entry in feature.menu if entry.position == LAST_POSITION
    }
    assert 20 < len(base - appended) <= 25
    entry_points = {"/admin/rooms", "/admin/rfqs/quotes"}
    assert entry_points < base
    for path in base:
        await member.get(path)
    assert await list_enabled(node) == ["assistants"]
    for name, module in get_modules().items():
        assert ((await member.post_form("/admin/features/enable", name=name)).status == 303) is module.has_switch
        settings = (await member.get("/admin/settings")).text
        for entry in module.menu:
            assert f'href="{entry.path}"' in settings
            assert (await member.get(entry.path)).status == 200
        assert ((await member.post_form("/admin/features/disable", name=name)).status == 303) is module.has_switch
    assert await list_destinations(member) == base - entry_points


async def test_modules_without_a_switch_are_always_there(node: RunningNode, member: AdminSession) -> None:
    settings = (await member.get("/admin/settings")).text
    assert re.findall(r'href="/admin/(places|tokens|webhooks)"', settings) == ["places", "tokens", "webhooks"]
    assert not {"admin_api", "https"} & {view.name for view in (await node.node.execute(ListFeatures())).features}


@pytest.mark.self_hosted
async def test_obligations_are_named(node: RunningNode, member: AdminSession, tmp_path: Path) -> None:
    (tmp_path / "stock.csv").write_text("sku,title\nA,Axe\n")
    await node.node.transact(AddFeed("till", str(tmp_path / "stock.csv")))
    refused = await member.post_form("/admin/features/disable", name="feeds")
    assert (refused.status, await list_enabled(node)) == (400, ["assistants", "feeds"])
    assert "Feed: till" in refused.text
    await node.node.execute(RemoveFeed("till"))
    assert (await member.post_form("/admin/features/disable", name="feeds")).status == 303
    assert "no feature named" in (await member.post_form("/admin/features/enable", name="bnak")).text


async def test_first_row_enables_a_module_unless_it_is_rolled_back(node: RunningNode) -> None:
    def store(tx: Transaction, roll_back: bool) -> bool:
        tx.begin_savepoint()
        tx.table(StandingOrderTable).save(StandingOrderRow(b"a", 0, None, 0, 0, b"{}"))
        tx.end_savepoint(roll_back=roll_back)
        return tx.modules.is_active(get_modules()["standing_orders"])

    assert not await node.node.write(store, True)
    assert await node.node.write(store, False)
    assert await list_enabled(node) == ["assistants", "standing_orders"]

    await node.node.write(lambda tx: tx.connection.execute("DELETE FROM module_states"))
    await node.node.write(salvage.schedule_reprocessing, node.node.context.member_id, 0)
    assert await list_enabled(node) == ["assistants", "standing_orders"], "a repair finds the modules in use again"


@pytest.mark.parametrize(("module", "function"), [("feeds", "hooks.list_warnings"), ("goal_rooms", "panels.ListRooms")])
async def test_failing_panel_leaves_the_rest_of_the_page(
    module: str,
    function: str,
    node: RunningNode,
    member: AdminSession,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    monkeypatch.setattr(panels, "report_failure", report_failure)  # as outside tests
    monkeypatch.setattr(f"coopnode.modules.{module}.{function}", lambda *_: 1 / 0)
    await node.node.execute(EnableFeature(module))
    dashboard = (await member.get("/admin")).text
    assert "Part of this page could not be shown." in dashboard
    assert "Open orders" in dashboard
    assert f"panel of {module} failed" in caplog.text


async def test_recovered_records_enable_their_module(node: RunningNode) -> None:
    context = node.node.context
    await node.node.run_action(lambda tx: publish_records(tx, context, [("storefront", b"main", {"name": "Picks"})]))
    await node.node.run_action(lambda tx: run_message_maintenance(tx, context))
    assert await list_enabled(node) == ["assistants", "storefronts"]


@pytest.mark.parametrize(("kind", "module"), [("pickup-route", "pickup_routes"), ("license", "storefronts")])
async def test_recovered_policy_enables_its_module(node: RunningNode, kind: str, module: str) -> None:
    context = node.node.context
    row = ("policy", f"{kind}/all".encode(), {"kind": kind})
    await node.node.run_action(lambda tx: publish_records(tx, context, [row]))
    await node.node.write(lambda tx: tx.meta.set_int(RESTORED_AT_KEY, context.env.now_ms()))
    await node.node.run_action(lambda tx: run_message_maintenance(tx, context))
    assert await list_enabled(node) == ["assistants", module]


@pytest.mark.parametrize(
    ("page", "valid", "field", "value"),
    [
        *(("taxes", {"destination": "DE", "percent": "7"}, "postcode", text) for text in ("!!", "12...10", "*")),
        ("taxes", {"destination": "US", "percent": "7"}, "region", "ZZZZZ"),
        ("payments", {"kind": "transfer"}, "iban", "DE12"),
        ("payments", {"kind": "invoice"}, "due_days", "999"),
        ("payments", {"kind": "link"}, "url", ""),
        ("guests", {}, "stock_percent", "500"),
        ("reorder", {"reorder_point": "1"}, "sku", "nope"),
        ("reorder", {"sku": "nope"}, "reorder_point", "x"),
        ("price-lists", {"name": "Trade"}, "currency", "EUROX"),
    ],
)
async def test_error_marks_its_field(
    member: AdminSession, page: str, valid: dict[str, str], field: str, value: str
) -> None:
    response = await member.post_form(f"/admin/{page}", **valid, **{field: value})
    (control,) = re.findall(r"<[^>]*aria-invalid[^>]*>", response.text)
    assert response.status == 400
    assert f'name="{field}"' in control


async def test_state_of_a_former_module_is_ignored(node: RunningNode, member: AdminSession) -> None:
    await node.node.write(lambda tx: tx.modules.enable(Module("coopnode.modules.formats")))
    assert await list_enabled(node) == ["assistants"]
    assert (await member.get("/admin/features")).status == 200
    assert "There is no feature named" in (await member.post_form("/admin/features/enable", name="formats")).text
