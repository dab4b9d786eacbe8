"""Scans a node's files and logs for what a guest typed, after erasing their checkout, report and room."""

from __future__ import annotations

import logging
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.modules.admin_api.rpc_schemas import AddApiToken
from coopnode.node.runtime import node_runtime
from coopnode.node.storage import Transaction
from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders
from coopnode.shop.webhooks.rpc_schemas import AddWebhook
from tests.modules.admin_api.api_shop import ApiShop
from tests.shop.moderation.reports import REPORT
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser, member_ids
from tests.support.jobs import run_due_jobs
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node, wait_until
from tests.support.webhooks import WebhookInbox, inbox

__all__ = ["inbox"]
MARK = "zqxj"
"""Part of everything that the guest types."""
EMAIL = f"{MARK}@example.org"
CUSTOMER = {name: f"{name} {MARK}" for name in ("name", "phone", "shipping_street", "shipping_city")}
USED_TABLES = ("jobs", "idempotency_keys", "audit_log", "listing_reports", "notifications")


async def act_as_guest(node: RunningNode) -> None:
    guest = GuestBrowser(node)
    members = await member_ids(node)
    await guest.get(f"/search?q={MARK}&near={MARK}")
    await guest.add_to_cart((members["The Mill"], "w1", 2))
    order_path = (await guest.check_out(email=EMAIL, **CUSTOMER)).headers["Location"].partition("?")[0]
    (order,) = (await node.node.execute(ListOrders())).orders
    for action in ("comment", "dispute"):
        fields = {"order": order.id, "action": action, "text": f"A {action} {MARK}"}
        assert (await guest.post(order_path, fields)).status == 303
    seen = await node.node.execute(GetOrder(order.id, "seller"))
    assert (seen.history[-2].text, seen.dispute) == (f"A comment {MARK}", f"A dispute {MARK}")
    typed = {"name": f"Gil {MARK}", "email": EMAIL}
    report = REPORT | typed | {"member": members["Corner Shop"], "sku": "tin", "explanation": f"Dented {MARK}"}
    assert (await guest.post("/report", report)).status == 303
    room = typed | {"goal": f"Warm {MARK}", "invite": members["The Mill"]}
    assert (await guest.post("/goal", room)).status == 303


def list_empty_tables(tx: Transaction) -> list[str]:
    return [table for table in USED_TABLES if not tx.connection.execute(f"SELECT 1 FROM {table}").fetchall()]


def list_files_with_traces(directory: Path) -> list[str]:
    return [path.name for path in directory.rglob("*") if path.is_file() and MARK.encode() in path.read_bytes()]


@pytest.mark.on_file
async def test_erasure_leaves_nothing_in_the_database_index_or_logs(
    tmp_path: Path, inbox: WebhookInbox, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(node_runtime, "TICK_INTERVAL_S", 0.1)
    monkeypatch.setattr(node_runtime, "LOG_TRUNCATION_INTERVAL_MS", 200)
    caplog.set_level(logging.DEBUG, "coopnode")
    coop = create_default_coop(tmp_path)
    context = coop.shops[0].context
    async with running_node(coop.shops[0]) as node:
        context.config = replace(context.config, smtp_server="127.0.0.1:1", email="mill@example.org")
        await node.node.execute(AddWebhook("erp", inbox.url, ["*"]))
        api = ApiShop(node, (await node.node.execute(AddApiToken("erp", role="owner"))).secret)
        await act_as_guest(node)
        (order,) = (await node.node.execute(ListOrders())).orders
        await api.json(f"POST /orders/{order.id}/shipments", {}, Idempotency_Key="1")
        await run_due_jobs(node.node.jobs)
        await wait_until(lambda: any(MARK.encode() in delivery.body for delivery in inbox.received))
        assert await node.node.read(list_empty_tables) == []
        assert list_files_with_traces(context.data_dir.path)

        admin = await log_in_admin(node)
        assert (await admin.get(f"/admin/orders?q={MARK}")).status == 200
        assert (await admin.post_form("/admin/guests/erase", email=EMAIL)).status == 303
        assert (await admin.post_form(f"/admin/orders/{order.id}/erase")).status == 303
        await wait_until(lambda: not list_files_with_traces(context.data_dir.path))
    coop.close()
    assert list_files_with_traces(context.data_dir.path) == []
    assert MARK not in caplog.text
