"""A company sets up PunchOut and compares quotes, in Chromium."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from urllib.parse import parse_qs

from aiohttp import web
from playwright.async_api import Page, expect

from coopnode.common.features import get_modules
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.support import cxml
from tests.support.buyer_browser import BuyerBrowser, enable_email
from tests.support.companies import create_company
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node


async def sign_in_to_company(page: Page, shop: RunningNode) -> None:
    enable_email(shop)
    await shop.node.write(create_company, shop.node.context)
    buyer = BuyerBrowser(shop)
    await buyer.sign_in("admin@canteen.example")
    cookies: Any = [{"name": name, "value": value, "url": shop.url} for (name, _path), value in buyer.jar.items()]
    await page.context.add_cookies(cookies)


@cxml.needs_cxml_files
async def test_cart_goes_back_to_another_origin(page: Page, tmp_path: Path) -> None:
    coop = create_default_coop(tmp_path)
    posted = []

    async def receive(request: web.Request) -> web.Response:
        posted.append(parse_qs(await request.text())["cxml-urlencoded"][0])
        return web.Response(text="Requisition updated")

    app = web.Application()
    app.router.add_post("/punchout", receive)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    return_url = f"http://localhost:{runner.addresses[0][1]}/punchout"
    async with running_node(coop.shops[0]) as shop:
        await shop.node.execute(SetShippingMethod(name="Van", fee_minor=490, currency="EUR"))
        await sign_in_to_company(page, shop)
        await shop.node.write(lambda tx: tx.modules.enable(get_modules()["punchout"]))
        await page.goto(f"{shop.url}/account/company/punchout")
        await page.get_by_label("Your identity").fill(cxml.IDENTITY)
        secret = await page.get_by_label("Shared secret", exact=True).input_value()
        await page.get_by_label("Return URLs").fill(return_url)
        await check_page(page, "punchout-settings")
        await page.get_by_role("button", name="Save").click()
        await expect(page.get_by_text("Saved.")).to_be_visible()

        mill, hardware = (member.context.member_id.hex() for member in coop.shops[:2])
        items = cxml.write_item(1, mill, "w25", 2, "25") + cxml.write_item(2, hardware, "b40", 3, "5.49")
        setup = cxml.write_request(cxml.write_setup("edit", items, return_url), secret=secret)
        await page.goto(
            cxml.validate((await shop.request("POST", "/punchout/cxml", data=setup)).text).findtext(".//URL")
        )
        await check_page(page, "punchout-cart")
        await page.get_by_role("button", name="Transfer cart").click()
        await check_page(page, "punchout-transfer")
        await page.get_by_role("button", name="Send to procurement system").click()
        await expect(page.get_by_text("Requisition updated")).to_be_visible()
        cart = cxml.validate(posted[0])
        assert cart.findtext(".//Total/Money") == "71.37"
        order = cxml.write_request(cxml.write_order(cxml.copy_cart(cart)), secret=secret)
        assert "Sent to 2" in (await shop.request("POST", "/punchout/cxml", data=order)).text
    await runner.cleanup()
    coop.close()


async def test_company_orders_a_quote(page: Page, tmp_path: Path) -> None:
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as shop:
        await sign_in_to_company(page, shop)
        for method in ({"kind": "transfer", "iban": "DE89370400440532013000"}, {"kind": "invoice"}, {"kind": "pickup"}):
            await shop.perform(rpc(AddPaymentMethod), method=method)
        await page.goto(f"{shop.url}/account/company/rfqs")
        await page.get_by_label("Title").fill("Flour for the spring")
        await page.get_by_label("Items").fill("10 sacks of wheat flour, 25 kg\n1 silo cleaning\n50 kg spelt")
        await page.get_by_text("None selected").click()
        for name in ("The Mill", "Corner Shop"):
            await page.get_by_label(name).check()
        await check_page(page, "rfq-form")
        await page.get_by_role("button", name="Send request").click()
        await expect(page.get_by_text("Awaiting quote")).to_have_count(2)
        comparison = page.url

        (order,) = (await shop.node.execute(ListOrders(side="seller"))).orders
        await log_in(page, shop, f"/admin/orders/{order.id}?side=seller")
        await check_page(page, "rfq-order")
        await page.get_by_role("link", name="Send quote").click()
        for name, value in {"0.item": "w25", "0.price": "21.50", "1.price": "80", "1.tax": "19"}.items():
            await page.locator(f"[name='lines.{name}']").fill(value)
        await page.get_by_label("Shipping fee").fill("0")
        await check_page(page, "rfq-answer")
        await page.get_by_role("button", name="Send quote").click()
        await expect(page.get_by_role("link", name="Change quote")).to_be_visible()

        await shop.node.execute(SubmitOrderAction(order=order.id, action="comment", data={"text": "Which silo?"}))
        await page.goto(comparison)
        await page.get_by_label("Message to The Mill").fill("The north one")
        await page.get_by_role("button", name="Send", exact=True).click()
        await expect(page.locator(".conversation bdi")).to_have_text(["Which silo?", "The north one"])
        await page.get_by_label("Choose The Mill").check()
        await expect(page.get_by_label("Pay at pickup")).to_have_count(0)
        await page.get_by_role("radio", name="Invoice").check()
        await check_page(page, "rfq-comparison")
        await page.get_by_role("button", name="Order with obligation to pay").click()
        await expect(page.get_by_text("€310.20").first).to_be_visible()
        (sale,) = (row for row in (await shop.node.execute(ListOrders(side="seller"))).orders if row.number)
        assert sale.display_status == "accepted", "it does not await a transfer"
    coop.close()
