"""The dashboard's warning about absent members, and the page that goes on without them."""

from __future__ import annotations

from pathlib import Path

import aiohttp
from playwright.async_api import Page, expect

from coopnode.node.governance.rpc_schemas import CreateProposal
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.support.liveness import create_settled_coop, wait_for_connections
from tests.support.network import run_cluster
from tests.support.web_harness import RunningNode


async def test_member_is_led_from_the_warning_to_the_way_on(page: Page, tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession() as client:
        anna = await create_settled_coop(cluster, "anna", "bert", "cora")
        await cluster.stop("cora")
        await wait_for_connections(anna, 1)
        await anna.node.execute(CreateProposal(title="Open on Mondays?"))
        await log_in(page, RunningNode(anna.node, anna.node.url, client))
        await check_page(page, "dashboard-waiting")

        await page.get_by_text("cora is offline, so decisions must wait").click()
        await page.locator("p", has_text="Decisions have been waiting for cora").get_by_role("link").click()
        await expect(page.get_by_role("button", name="Go on without them")).to_be_visible()
        await expect(page.get_by_text("Tellers are")).to_be_hidden()
        await check_page(page, "continue-call")

        await cluster.stop("bert")
        await wait_for_connections(anna, 0)
        await page.reload()
        await expect(page.get_by_role("button", name="Found the successor")).to_be_hidden()
        await page.get_by_text("Continue as a successor co-op").click()
        await expect(page.get_by_role("button", name="Found the successor")).to_be_visible()
        await check_page(page, "continue-successor")

        await page.goto(f"{anna.node.url}/minutes")
        await expect(page.get_by_text("The tellers are now").first).to_be_hidden()
        await check_page(page, "minutes-details")
