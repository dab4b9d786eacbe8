"""A seller changes a guest's order, and the guest accepts. Screenshots go to build/pages."""

from __future__ import annotations

from decimal import Decimal
from pathlib import Path

from playwright.async_api import Page, expect

from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import CreateOrder, GetOrder
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from tests.browser.login import log_in
from tests.browser.page_checks import PHONE, check_page
from tests.shop.orders.amending import stock_shop
from tests.support.order_environment import ADDRESS, FLOUR, create_environment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

TOKEN = "t" * 28


async def test_seller_substitutes_and_guest_accepts(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    stock_shop(market)
    draft = SellerOrderDraft(
        market.net["anna"].member_id, (("PAN", 2), ("CHEESE", 1)), PriceLimit(10**5, "EUR", "parcel")
    )
    customer = {"name": "Clara Muster", "email": "clara@example.org", "shipping_address": ADDRESS}
    market.net.run_operation(
        "anna", checkout.check_out, access_token=TOKEN, drafts=[draft], customer=customer, destination={}
    )
    async with serve_member(market.net) as shop:
        await log_in(page, shop, "/admin/orders/2027-00001")
        await page.get_by_role("button", name="Create invoice").click()
        await page.get_by_role("link", name="Enter final weights").click()
        await page.get_by_label("Baking pan PAN").fill("0")
        await page.get_by_label("Enter the final weight").fill("1.04")
        await page.get_by_label("Product", exact=True).fill("MILK")
        await page.get_by_label("Quantity", exact=True).fill("6")
        await page.get_by_label("Discount", exact=True).fill("ten")
        await page.get_by_label("Reason").fill("The pans are sold out.")
        await page.get_by_role("button", name="Preview change").click()
        await expect(page.get_by_text("Enter the discount as an amount")).to_be_visible()
        await page.get_by_label("Discount", exact=True).fill("10%")
        await page.get_by_role("button", name="Preview change").click()
        await check_page(page, "amendment-preview")
        await page.get_by_role("button", name="Ask customer to accept").click()
        await expect(page.get_by_role("button", name="Withdraw change")).to_be_visible()
        await check_page(page, "amendment-pending")

        await page.goto(f"{shop.url}/order/{TOKEN}")
        await check_page(page, "amendment-guest")
        # 25.90 + 9.00, less 10 %, plus 1.50 deposit and 5.95 shipping
        await page.get_by_role("button", name="38.86").click()
        await expect(page.locator(".sum")).to_contain_text("38.86")

        await page.goto(f"{shop.url}/admin/orders/2027-00001")
        await page.get_by_role("button", name="Create credit note").click()
        await page.get_by_role("button", name="Create invoice").click()
        await page.get_by_role("button", name="Mark as shipped").click()
        await page.locator("summary", has_text="Receive return").click()
        await page.get_by_label("Milk MILK", exact=True).fill("1")
        await page.get_by_role("button", name="Receive without restocking").click()
        await expect(page.get_by_role("heading", name="Create credit note")).to_be_visible()
        await check_page(page, "amendment-accepted")
        await page.goto(f"{shop.url}/admin/orders/2027-00001/credit-note/INV-27-00002")
        await expect(page.get_by_text("Price reduction: Cheese")).to_be_visible()
        await check_page(page, "amendment-credit-note")

        await page.goto(f"{shop.url}/admin/books?first=2027-01-01&last=2027-12-31")
        await page.get_by_text("DATEV").click()
        await check_page(page, "month-end")
        await page.get_by_role("button", name="Issue missing documents").click()
        await page.locator("#documents summary").click()
        await expect(page.get_by_role("rowheader", name="INV-27-00004")).to_be_visible()
    market.net.close()


async def test_weighed_pickup_is_handed_over_and_paid(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    stock_shop(market)
    market.net.run_operation("anna", rpc(AddPaymentMethod), method={"kind": "pickup"})
    async with serve_member(market.net) as shop:
        await page.set_viewport_size(PHONE)
        await log_in(page, shop, "/admin/stock?q=cheese")
        await page.locator("input[type=checkbox][name=sku]").check()
        await page.get_by_role("button", name="Bill by final weight").click()
        await check_page(page, "bulk-final-weight")
        await page.get_by_role("button", name="Apply to 1 product").click()

        order = await shop.perform(rpc(CreateOrder), items=[{"sku": "CHEESE", "quantity": "0.5"}])
        await page.goto(f"{shop.url}/admin/orders/{order['id']}/edit")
        await page.get_by_role("button", name="Preview change").click()
        await expect(page.get_by_text("The final weight is as ordered.")).to_be_visible()
        await page.get_by_role("button", name="Apply change").click()
        await page.get_by_role("button", name="Ready for pickup").click()
        await check_page(page, "order-ready-unpaid")
        await page.get_by_role("button", name="Handed over and paid").click()
        await expect(page.get_by_role("button", name="Handed over and paid")).to_be_hidden()
        order = await shop.perform(rpc(GetOrder), order=order["id"])
        assert (order["paid"]["minor"], order["shipments"][0]["status"]) == (1_245, "delivered")

        order = await shop.perform(rpc(CreateOrder), items=[{"sku": "CHEESE", "quantity": "0.5"}])
        await shop.perform(rpc(SetStock), sku="CHEESE", quantity_milli=0)
        await page.goto(f"{shop.url}/admin/orders/{order['id']}")
        await page.get_by_role("button", name="Ready for pickup").click()
        await check_page(page, "order-ready-unweighed")
        await page.get_by_role("link", name="Enter final weights").click()
        await page.get_by_label("Enter the final weight").fill("0.48")
        await page.get_by_role("button", name="Preview change").click()
        await expect(page.get_by_label("although sold out: Cheese")).not_to_be_checked()
        await page.get_by_role("button", name="Apply change").click()
        await page.locator("#collected-amount").fill("20")
        await page.get_by_role("button", name="Handed over and paid").click()
        await expect(page.get_by_text("in change")).to_contain_text("8.05")
        order = await shop.perform(rpc(GetOrder), order=order["id"])
        assert (order["paid"]["minor"], order["display_status"]) == (1_195, "delivered")
    market.net.close()


async def test_guest_cancels_an_item_while_another_seller_is_offline(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    stock_shop(market)
    market.net.run_operation("bert", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=9_000)
    drafts = [
        SellerOrderDraft(market.net["bert"].member_id, (("flour", 3),), PriceLimit(750, "EUR", "pick-up")),
        SellerOrderDraft(
            market.net["anna"].member_id, (("CHEESE", Decimal("0.5")),), PriceLimit(1_245, "EUR", "pick-up")
        ),
    ]
    customer = {"name": "Clara Muster", "email": "clara@example.org"}
    market.net.run_operation(
        "bert", checkout.check_out, access_token=TOKEN, drafts=drafts, customer=customer, destination={}
    )
    async with serve_member(market.net, "bert") as shop:
        await page.set_viewport_size(PHONE)
        await page.goto(f"{shop.url}/order/{TOKEN}")
        waiting = page.locator("section.order", has_text="Cheese")
        await expect(waiting).to_contain_text("0.5 kg Cheese")
        await expect(waiting).to_contain_text("Ready for pickup")
        heading = await waiting.locator("h2").bounding_box()
        assert heading is not None
        assert heading["width"] > heading["height"], "the shop's name stays on one line"

        accepted = page.locator("section.order", has_not_text="Cheese")
        await accepted.locator("summary", has_text="Cancel order").click()
        await accepted.locator("[name=quantity0]").fill("1")
        await check_page(page, "order-partial-cancellation")
        await accepted.get_by_role("button", name="Cancel order").click()
        await expect(accepted.locator(".sum")).to_contain_text("€5.00")


async def test_addition_by_phone_for_another_sites_guest_becomes_its_own_order(page: Page, tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    stock_shop(market)
    draft = SellerOrderDraft(market.net["anna"].member_id, (("MILK", 8),), PriceLimit(10**5, "EUR", "parcel"))
    customer = {"name": "Clara Muster", "email": "clara@example.org", "shipping_address": ADDRESS}
    market.net.run_operation(
        "bert", checkout.check_out, access_token=TOKEN, drafts=[draft], customer=customer, destination={}
    )
    market.post.deliver_all()
    changes = {"quantities": [["MILK", 11], ["PAN", 1]]}
    market.net.run_operation("anna", rpc(AmendOrder), order="2027-00001", changes=changes)
    async with serve_member(market.net) as shop:
        await log_in(page, shop, "/admin/orders/2027-00001")
        await check_page(page, "amendment-other-site")
        await page.get_by_role("button", name="Withdraw and order separately").click()
        await page.get_by_role("button", name="Create order").click()
        await expect(page.get_by_text("Belongs with order 2027-00001.").first).to_be_visible()
        first, second = [await shop.perform(rpc(GetOrder), order=f"2027-0000{number}") for number in (1, 2)]
    assert (first["pending_amendment"], first["lines"][0]["quantity"]) == (None, 8)
    goods = [(line["sku"], line["quantity"]) for line in second["lines"] if not line["is_deposit"]]
    assert sorted(goods) == [("MILK", 3), ("PAN", 1)]
    assert second["customer"]["email"] == "clara@example.org"
