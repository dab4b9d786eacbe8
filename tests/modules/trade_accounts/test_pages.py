"""The pages of trade accounts, for a company that buys from the shop on whose site it lives."""

from __future__ import annotations

import re

from coopnode.common.i18n import to_date
from coopnode.modules.books.rpc_schemas import GetBookReport
from coopnode.modules.trade_accounts.rpc_schemas import GetCustomer, ListCustomers, SetCustomerTerms
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from tests.modules.companies.company_shop import ADA, PATH, coop, open_checkout, set_up_company, shop
from tests.support.admin_session import log_in_admin
from tests.support.buyer_browser import take_emails
from tests.support.guest_browser import hidden_fields
from tests.support.html_pages import parse_page
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.web_harness import LocalCoop, RunningNode

__all__ = ["coop", "shop"]

TERMS = {"credit_limit": "100", "currency": "EUR", "payment_days": "14", "monthly_invoice": "1"}


async def test_company_applies_gets_terms_and_buys_on_account(shop: RunningNode) -> None:
    (ada, rita) = await set_up_company(shop)
    admin = await log_in_admin(shop)
    assert "No business customers yet" in (await admin.get("/admin/customers")).text
    assert (await rita.get(f"{PATH}/suppliers")).status == 403
    assert "Select 1 to" in parse_page(await ada.submit(f"{PATH}/suppliers"), 400).text
    assert (await ada.submit(f"{PATH}/suppliers", sellers=shop.node.context.member_id.hex())).status == 303
    assert "Awaiting decision" in (await ada.page(f"{PATH}/suppliers")).text
    (application,) = (await shop.node.execute(ListCustomers())).accounts
    path = f"/admin/customers/{application.customer}"
    assert path in (await admin.get("/admin/customers?status=pending")).text
    assert "Trade account applications 1" in parse_page(await admin.get("/admin")).text
    assert "0 to 365 days" in parse_page(await admin.post_form(path, **TERMS | {"payment_days": "x"}), 400).text
    await take_emails(shop)
    assert (await admin.post_form(path, status="approved", **TERMS)).status == 303
    (email,) = await take_emails(shop)
    assert (email["To"], "has approved your trade account" in email["Subject"]) == (ADA, True)

    form = await open_checkout(ada)
    assert "On account, due in 14 days" in (await ada.page("/cart/checkout")).text
    assert (await ada.post("/cart/checkout", form)).status == 303
    (order,) = (await shop.node.execute(ListOrders())).orders
    await shop.node.execute(SubmitOrderAction(order.id, "shipment", {}, side="seller"))
    assert "Complete your invoice settings" in parse_page(await admin.post_form(f"{path}/invoice"), 400).text
    await shop.node.execute(SetInvoiceSettings(**INVOICE_SETTINGS, exemption_reason="Small business"))
    assert (await admin.post_form(f"{path}/invoice")).status == 303
    html = (await ada.get(f"{PATH}/suppliers")).text
    (invoice_path, order_path) = re.findall('href="(/order/[^"#]+)[#"]', html)
    assert "Payment due by" in (await ada.page(invoice_path)).text
    assert "Amount due" in (await ada.page(order_path)).text

    statuses = [(await admin.post_form(f"{path}/credit", amount="1", count="0")).status for _ in range(2)]
    terms = (await shop.node.execute(GetCustomer(application.customer))).terms
    assert terms is not None
    assert order.total is not None
    assert (statuses, terms.balance.minor) == ([303, 400], order.total.minor - 100)
    assert (await admin.post_form(path, status="suspended", note="Please pay.")).status == 303
    assert "Please pay." in (await ada.page(f"{PATH}/suppliers")).text
    assert "Lift suspension" in (await admin.get(path)).text


async def test_exempt_company_sees_and_pays_the_net_total(shop: RunningNode) -> None:
    ada, _rita = await set_up_company(shop)
    own_id = shop.node.context.member_id.hex()
    await shop.node.execute(
        AddListing("oil", {"title": "Oil", "price_minor": 1_190, "currency": "EUR", "tax_bp": 1_900})
    )
    await ada.submit(f"{PATH}/suppliers", sellers=own_id)
    await shop.node.execute(
        SetCustomerTerms("Harbor Canteen GmbH", "approved", currency="EUR", exemption_reason="School")
    )
    await ada.add_to_cart((own_id, "oil", 2))
    for path in ("/cart", "/cart/checkout"):
        page = await ada.page(path)
        assert all(text in page.text for text in ("€20.00", "School"))
        assert not any(text in page.text for text in ("€23.80", "plus tax", "Tax included"))
    assert (await ada.post("/cart/checkout", hidden_fields(page) | {"cost_center": "Kitchen"})).status == 303
    (order,) = (await shop.node.execute(ListOrders())).orders
    assert (order.status, order.total and order.total.minor) == ("accepted", 2_000)


async def test_member_applies_to_another_member(shop: RunningNode, coop: LocalCoop) -> None:
    admin = await log_in_admin(shop)
    assert "Select 1 to" in parse_page(await admin.post_form("/admin/suppliers"), 400).text
    assert (await admin.post_form("/admin/suppliers", sellers=coop.shops[1].context.member_id.hex())).status == 303
    assert "Awaiting decision" in (await admin.get("/admin/suppliers")).text


async def test_seller_adds_a_customer_and_enters_an_order_on_their_account(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    await shop.node.execute(AddListing("oil", {"title": "Oil", "price_minor": 1_000, "currency": "EUR"}))
    assert "Enter a name" in parse_page(await admin.post_form("/admin/customers/new", name=" ", phone="1"), 400).text
    assert (await admin.post_form("/admin/customers/new", name="Corner Cafe", phone="0761 123")).status == 303
    (account,) = (await shop.node.execute(ListCustomers())).accounts
    path = f"/admin/customers/{account.customer}"
    assert f"{path}/details" in (await admin.get(path)).text
    assert 'value="0761 123"' in (await admin.get(f"{path}/details")).text
    assert (await admin.post_form(path, **TERMS)).status == 303

    assert account.customer in (await admin.get("/admin/orders/new")).text
    order = {"sku0": "oil", "quantity0": "3", "account": account.customer, "discount": "10%"}
    assert (await admin.post_form("/admin/orders/new", **order)).status == 303
    assert "€27.00" in parse_page(await admin.get(path)).text
    (placed,) = (await shop.node.execute(ListOrders())).orders
    copy = await admin.get(f"/admin/orders/new?copy={placed.id}")
    assert f'value="{account.customer}" selected' in copy.text

    sale = {"sku0": "oil", "quantity0": "1", "is_paid": "1", "is_handed_over": "1", "paid_by": "card"}
    assert (await admin.post_form("/admin/orders/new", **sale)).status == 303
    assert (await admin.post_form(f"{path}/credit", amount="5", method="check")).status == 303
    today = to_date(shop.node.context.env.now_ms(), shop.node.context.config.zone)
    books = await shop.node.execute(GetBookReport(str(today.year)))
    assert {"card", "check"} <= {label for row in books.tables["payments"].rows for label in row.labels}


async def test_overpayment_is_shown_as_a_refund(shop: RunningNode) -> None:
    (ada, _rita) = await set_up_company(shop)
    admin = await log_in_admin(shop)
    await ada.submit(f"{PATH}/suppliers", sellers=shop.node.context.member_id.hex())
    (application,) = (await shop.node.execute(ListCustomers())).accounts
    await admin.post_form(f"/admin/customers/{application.customer}", status="approved", **TERMS)
    await ada.post("/cart/checkout", await open_checkout(ada))
    (order,) = (await shop.node.execute(ListOrders())).orders
    await shop.node.execute(SubmitOrderAction(order.id, "confirm_payment", {"amount_minor": 90_000}, side="seller"))
    text = (await ada.page(f"{PATH}/suppliers")).text
    assert ("Refund due €8" in text, "Unpaid orders" in text) == (True, False)
