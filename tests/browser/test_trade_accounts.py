"""A company applies for a trade account and the seller manages it, in Chromium."""

from __future__ import annotations

from playwright.async_api import Page, expect

from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.modules.companies.company_shop import ADA, PATH, coop, open_checkout, set_up_company, shop
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]


async def test_application_terms_and_monthly_invoice(page: Page, shop: RunningNode) -> None:
    ada, _rita = await set_up_company(shop)
    await shop.node.execute(SetInvoiceSettings(**INVOICE_SETTINGS, exemption_reason="Small business"))
    await page.goto(shop.url + await ada.request_link(ADA, f"{PATH}/suppliers"))
    await page.get_by_role("button", name="Sign in").click()
    await page.goto(f"{shop.url}{PATH}/suppliers")
    await page.locator(f"#seller-{shop.node.context.member_id.hex()}").check()
    await page.get_by_label("Message (optional)").fill("Tools for our kitchen, about 200 EUR a month.")
    await page.get_by_role("button", name="Send application").click()
    await expect(page.get_by_text("Awaiting decision")).to_be_visible()

    await log_in(page, shop, "/admin/customers")
    await page.get_by_role("link", name="Harbor Canteen GmbH").click()
    await check_page(page, "customer-application")
    await page.get_by_label("Credit limit").fill("500")
    await page.get_by_label("Currency").select_option("EUR")
    await page.get_by_label("One invoice a month").check()
    await page.get_by_role("button", name="Approve").click()
    await expect(page.get_by_role("button", name="Suspend account")).to_be_visible()
    for reference in ("K-17", "K-18"):
        await ada.post("/cart/checkout", await open_checkout(ada) | {"purchase_order_number": reference})
    for order in (await shop.node.execute(ListOrders())).orders:
        await shop.node.execute(SubmitOrderAction(order.id, "shipment", {}, side="seller"))
    await page.reload()
    await page.get_by_role("button", name="Issue monthly invoice now").click()
    await page.get_by_label("Amount").fill("5")
    await page.get_by_role("button", name="Top up").click()
    await expect(page.get_by_text("Prepaid credit updated")).to_be_visible()
    await check_page(page, "customer")
    number = await page.get_by_role("rowheader").first.inner_text()
    for path, name in (
        ("/admin/customers", "customers"),
        ("/admin/suppliers", "suppliers"),
        (f"/admin/orders/{order.id}/invoice/{number}", "monthly-invoice"),
        (f"{PATH}/suppliers", "company-suppliers"),
    ):
        response = await page.goto(shop.url + path)
        assert response is not None
        assert response.ok, path
        await check_page(page, name)
    await expect(page.get_by_role("rowheader", name="-00001")).to_be_visible()
