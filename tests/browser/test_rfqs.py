"""Posting and responding to requests (RFQs) without JavaScript."""

from __future__ import annotations

from pathlib import Path

from playwright.async_api import Browser, Page, expect

from coopnode.modules.rfqs.rpc_schemas import AddRfq, ListRfqs
from coopnode.modules.rfqs.tables import RfqResponseRow, RfqResponseTable
from coopnode.protocol.goal_rooms import rfq_response
from tests.browser.login import log_in
from tests.browser.page_checks import PHONE, check_layout, check_page, expand_details
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, running_node


async def test_member_posts_and_responds_to_requests_on_a_phone(browser: Browser, tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    _, mill, expert = coop.create("Bakery", "Mill", "Expert")
    mill.run_operation(
        rpc(AddRfq), item="200 kg rye", description="Organic, from this year.", location="Basel", budget="400 EUR"
    )
    expert.run_operation(rpc(AddRfq), item="connecting tills", kind="offer")
    coop.sync()
    context = await browser.new_context(java_script_enabled=False, viewport=PHONE)
    page = await context.new_page()
    async with running_node(coop.shops[0]) as shop:
        await log_in(page, shop, "/rfqs")
        await page.get_by_label("What are you looking for?").fill("less energy")
        await page.get_by_label("Purpose").fill("Halve the bill of our ovens")
        await page.get_by_role("button", name="Post request").click()
        await expect(page.get_by_text("Halve the bill of our ovens")).to_be_visible()

        await page.locator("summary", has_text="Respond rye").click()
        await page.get_by_label("Let's discuss your goal first").check()
        await page.get_by_label("Message").first.fill("What do you bake with it?")
        await check_layout(page, "rfqs-phone")
        await page.get_by_role("button", name="Send response").click()
        await expect(page.get_by_role("status")).to_have_text("Your response has been sent.")
        await store_response(shop, expert.context.member_id)
        await page.get_by_role("link", name="View responses").click()
        await expect(page.get_by_text("What do you bake with it?")).to_be_visible()
        await expect(page.get_by_role("button", name="Accept response Expert")).to_be_visible()
        await check_layout(page, "answers-phone")
    await context.close()
    coop.close()


async def test_request_pages_are_accessible(page: Page, tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    _, mill = coop.create("Bakery", "Mill")
    for kind in ("", "help", "offer"):
        mill.run_operation(rpc(AddRfq), item=f"something {kind}", kind=kind)
    coop.sync()
    async with running_node(coop.shops[0]) as shop:
        await log_in(page, shop, "/admin/rfqs")
        await check_page(page, "admin-rfqs")
        await page.goto(f"{shop.url}/rfqs")
        await expand_details(page)
        await check_page(page, "rfqs")
    coop.close()


async def store_response(shop: RunningNode, responder_id: bytes) -> None:
    """Store a response to the member's own request, as if its message had arrived."""
    context = shop.node.context
    requests = context.database.read(lambda tx: rpc(ListRfqs)(tx, context))["rfqs"]
    key = next(response["key"] for response in requests if response["member"] == context.member_id.hex())
    thread_id = rfq_response.derive_response_thread_id(context.member_id, responder_id, key)
    request = RfqResponseRow(
        thread_id, context.member_id, responder_id, key, "help", "I measure it first.", "", context.env.now_ms()
    )
    await shop.node.write(lambda tx: tx.table(RfqResponseTable).save(request))
