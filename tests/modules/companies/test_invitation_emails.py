"""A company's invitations cannot crowd out other email."""

from __future__ import annotations

from coopnode.node.runtime.rpc_schemas import GetStatus
from tests.modules.companies.company_shop import ADA, DETAILS, PATH
from tests.shop.site.mailing_shop import check_out, list_recipients, queue, shop
from tests.support.buyer_browser import BuyerBrowser, find_path
from tests.support.jobs import run_due_jobs
from tests.support.smtp import FakeSmtpServer, smtp
from tests.support.web_harness import RunningNode

__all__ = ["shop", "smtp"]


async def test_invitations_are_limited_and_stop_no_order_confirmation(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    ada = BuyerBrowser(shop)
    await ada.post("/account/sign-in", {"email": ADA})
    await run_due_jobs(shop.node.jobs)
    await ada.post(find_path(smtp.received.pop(), "/account/sign-in/"), {})
    await ada.submit(f"{PATH}/register", **DETAILS)
    responses = [await ada.submit(f"{PATH}/users", email=f"{number}@example.org", roles="1") for number in range(21)]
    assert "Too many emails" in responses[-1].text
    assert len(await list_recipients(shop, smtp)) == 20
    for number in range(5):
        await queue(shop, f"G.il+{number}@example.org", f"sender {number}")
    assert len(await list_recipients(shop, smtp)) == 23
    for number in range(80):
        await queue(shop, f"{number}@example.com", f"sender {number}")
    assert len(await list_recipients(shop, smtp)) == 100
    assert [alert.code for alert in (await shop.node.execute(GetStatus())).alerts] == ["emails_held_back"]
    await check_out(shop, "gil@example.org")
    assert (await list_recipients(shop, smtp))[100:] == ["gil@example.org"]
