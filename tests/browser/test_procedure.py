"""Meeting procedure in the browser, in a co-op of two running nodes."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from playwright.async_api import Page, expect

from coopnode.node.governance.procedure.rpc_schemas import AmendProposal
from coopnode.node.governance.rpc_schemas import CreateProposal, GetProposal
from coopnode.node.governance.views import GovernanceView
from coopnode.protocol.governance.state import CoopState
from tests.browser.login import log_in
from tests.browser.page_checks import check_layout, check_page
from tests.browser.sample_shop import coop, peer_node, shop
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode, wait_until

__all__ = ["coop", "peer_node", "shop"]


def get_state(node: RunningNode) -> CoopState:
    """Return the state that pages show. The one in memory is ahead of it until a block is committed."""
    context = node.node.context
    return context.database.read(lambda tx: GovernanceView(tx, context).chain.state)


def list_movers(node: RunningNode) -> list[bytes]:
    """Return the authors of the amendments that a node has received."""
    amendments = node.node.context.database.read(lambda tx: tx.gossip_items.list_statements(b"amendment"))
    return [amendment.member_id for amendment in amendments]


async def submit(page: Page, button: str) -> None:
    """Click a button and wait for the next page, which a reload would otherwise interrupt."""
    async with page.expect_navigation():
        await page.get_by_role("button", name=button, exact=True).click()


async def reload_and_check(page: Page, name: str) -> None:
    await page.reload()
    await check_page(page, f"procedure-{name}")


async def test_member_schedules_amends_and_withdraws(page: Page, shop: RunningNode, peer_node: RunningNode) -> None:
    await log_in(page, shop, "/admin/propose?kind=spend")
    await page.get_by_label("Currency").select_option("EUR")
    for label, text in (("Title", "A van"), ("Amount", "900"), ("Recipient or purpose", "Van")):
        await page.get_by_label(label).fill(text)
    await page.get_by_label("Member who receives").select_option(label="Bert's Household")
    await page.get_by_text("Voting settings").click()
    await page.get_by_label("Voting opens").fill(f"{datetime.now(UTC).date() + timedelta(3)}T18:00")
    await submit(page, "Submit proposal")
    await expect(page.get_by_role("alert")).to_contain_text("has no time zone")
    await check_layout(page, "procedure-dates")
    await page.get_by_label("Time zone").fill("Asia/Tokyo")
    await submit(page, "Submit proposal")
    await wait_until(lambda: bool(get_state(shop).polls and get_state(peer_node).polls))
    (poll_id,) = get_state(shop).polls
    await page.goto(f"{shop.url}/votes/{poll_id.hex()}")
    await expect(page.get_by_text("18:00 JST (Asia/Tokyo)").first).to_be_visible()
    await expect(page.get_by_text("Both must vote yes").first).to_be_visible()

    await page.get_by_role("link", name="Move an amendment").click()
    await page.wait_for_url("**/amend")
    await check_page(page, "procedure-amendment-form")
    await page.get_by_label("Amount").fill("700")
    await submit(page, "Submit amendment")
    await wait_until(lambda: get_state(peer_node).polls[poll_id].revisions.version == 1)
    await wait_until(lambda: get_state(shop).polls[poll_id].revisions.version == 1)
    await peer_node.perform(rpc(AmendProposal), proposal=poll_id.hex(), text="A used one.")
    await wait_until(lambda: peer_node.node.context.member_id in list_movers(shop))
    await reload_and_check(page, "amendments")
    await expect(page.locator("ins").first).to_contain_text("700")
    await submit(page, "Support this amendment")
    await wait_until(lambda: bool(get_state(shop).polls[poll_id].revisions.base_id))
    await page.reload()
    await expect(page.get_by_text("Withdraw your proposal")).to_have_count(0)
    await page.goto(f"{shop.url}/minutes")
    await expect(page.locator("ins").first).to_have_text("A used one.")

    other = await shop.perform(rpc(CreateProposal), title="Mondays", opens="1d")
    await wait_until(lambda: len(get_state(shop).polls) == 2)
    await page.goto(f"{shop.url}/votes/{other['id']}")
    await page.get_by_text("Withdraw your proposal").click()
    await submit(page, "Withdraw proposal")
    await wait_until(lambda: bool(get_state(shop).outcomes))
    await page.reload()
    await expect(page.get_by_text("Withdrawn", exact=True)).to_be_visible()


async def test_member_nominates_votes_against_and_gives_proxy(
    page: Page, shop: RunningNode, peer_node: RunningNode
) -> None:
    effect = {"kind": "elect", "office": "board", "candidates": [shop.node.context.member_id.hex()], "term_ms": 10**9}
    later = await peer_node.perform(rpc(CreateProposal), title="Next board", effect=effect, opens="1d")
    now = await peer_node.perform(rpc(CreateProposal), title="Board", effect=effect, closes="1h")
    await wait_until(lambda: len(get_state(shop).polls) == 2)
    await log_in(page, shop, f"/votes/{later['id']}")
    await check_page(page, "procedure-candidates")
    await page.get_by_label("Another candidate").select_option(label="Bert's Household")
    await submit(page, "Nominate")
    await submit(page, "Accept nomination")
    later_id = bytes.fromhex(later["id"])
    await wait_until(lambda: get_state(shop).polls[later_id].question.accepted == frozenset({0}))
    await wait_until(lambda: get_state(shop).polls[later_id].question.option_count == 2)

    await page.goto(f"{shop.url}/votes/{now['id']}")
    await page.get_by_label("Vote against every candidate").check()
    await submit(page, "Submit vote")
    await expect(page.get_by_role("button", name="Change vote")).to_be_visible()
    await expect(page.get_by_label("Vote against every candidate")).to_be_checked()
    assert (await shop.perform(rpc(GetProposal), proposal=now["id"]))["own_ballot"]["choice"] == [1]
    await reload_and_check(page, "ballot")

    await page.goto(f"{shop.url}/votes")
    await page.locator("main").get_by_role("link", name="Your proxy and offices").click()
    await page.wait_for_url("**/admin/proxy")
    await check_page(page, "procedure-proxy")
    await page.get_by_label("Member", exact=True).select_option(label="Bert's Household")
    await submit(page, "Give proxy")
    await wait_until(lambda: bool(get_state(shop).proxies))
    await page.reload()
    await submit(page, "Revoke proxy")
    await wait_until(lambda: get_state(shop).proxies[shop.node.context.member_id].holder_id is None)
