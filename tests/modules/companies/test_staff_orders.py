"""Orders that a seller enters on a company's trade account appear among the company's own."""

from __future__ import annotations

import csv
import io
import re
from dataclasses import replace
from datetime import UTC
from pathlib import Path
from typing import Any

from coopnode.modules.companies import spend, suppliers, transfer
from coopnode.modules.trade_accounts.rpc_schemas import IssueMonthlyInvoice, SetCustomerTerms
from coopnode.node.catalog.queries import CatalogReader
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.rpc_schemas import CreateOrder, ListOrders, PreviewOrder, SubmitOrderAction
from tests.modules.companies.company_environment import ADMIN, create_company_environment
from tests.modules.companies.company_shop import ADA, DETAILS, PATH, RITA, coop, open_checkout, set_up_company, shop
from tests.modules.trade_accounts.trade_environment import set_terms
from tests.support.buyer_browser import BuyerBrowser, find_path, take_emails
from tests.support.companies import get_user
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]

NAME = DETAILS["billing_name"]
KEY = "a long passphrase for the export"
ORDER = {"items": [{"sku": "w1", "quantity": 4}], "account": NAME}


async def open_account(shop: RunningNode) -> tuple[BuyerBrowser, BuyerBrowser]:
    """Ada applies, so that the seller knows the company under her address."""
    ada, rita = await set_up_company(shop)
    assert (await ada.submit(f"{PATH}/suppliers", sellers=shop.node.context.member_id.hex())).status == 303
    await shop.perform(rpc(SetCustomerTerms), customer=NAME, status="approved", currency="EUR", credit_limit="100")
    await take_emails(shop)
    return ada, rita


async def enter_order(shop: RunningNode, **fields: Any) -> Any:
    return await shop.perform(rpc(CreateOrder), **ORDER | fields)


async def test_phone_order_is_in_the_pages_and_downloads(shop: RunningNode) -> None:
    ada, rita = await open_account(shop)
    await shop.perform(rpc(PreviewOrder), draft=ORDER)
    sale = await enter_order(shop)
    await shop.perform(rpc(AmendOrder), order=sale["id"], changes={"quantities": [["w1", 5]]})
    assert not any("Approval needed" in email["Subject"] for email in await take_emails(shop))
    await enter_order(shop, is_paid=True, is_handed_over=True)

    for page in ("", "/orders/1"):
        text = (await ada.page(PATH + page)).text
        assert all(part in text for part in (sale["number"], "Entered by the seller", "€8.00"))
    assert "€14.40" in (await ada.page(f"{PATH}/spend")).text
    rows = csv.DictReader(io.StringIO((await ada.get(f"{PATH}/spend.csv")).text.lstrip("\ufeff")))
    assert [(row["total"], row["requester"]) for row in rows] == [("8.00", ""), ("6.40", "")]
    assert (await rita.get(f"{PATH}/orders/1")).status == 404


async def test_spend_is_dated_in_the_sites_time_zone(shop: RunningNode) -> None:
    ada, _rita = await open_account(shop)
    await enter_order(shop)
    context = shop.node.context
    days = []
    for zone in ("Pacific/Pago_Pago", "Pacific/Kiritimati"):  # 25 hours apart
        context.config = replace(context.config, time_zone=zone)
        days.append((await ada.get(f"{PATH}/spend.csv")).text.splitlines()[1].partition(",")[0])
    assert days[0] < days[1]


async def test_former_user_gets_no_link_or_email(shop: RunningNode) -> None:
    ada, rita = await open_account(shop)
    sale = await enter_order(shop)
    (email,) = await take_emails(shop)
    path = find_path(email, "/order/")
    assert (await ada.get(path)).status == 200
    await ada.submit(f"{PATH}/users", email=RITA, roles="8")
    await rita.submit(f"{PATH}/users/remove", user=ADA)
    await take_emails(shop)
    assert (await ada.post(path, {"action": "cancel", "order": sale["id"]})).status == 404
    await shop.perform(rpc(AmendOrder), order=sale["id"], changes={"quantities": [["w1", 3]]})
    await enter_order(shop)
    assert await take_emails(shop) == []
    await rita.submit(f"{PATH}/settings/close")
    assert (await ada.get(path)).status == 404


def test_only_the_home_sites_phone_orders_are_known_and_they_move_along(tmp_path: Path) -> None:
    env = create_company_environment(tmp_path)
    admin_id = env.user_ids[ADMIN]
    env.act(suppliers.apply_to_sellers, admin_id, ["anna"])
    set_terms(env.shop, NAME, credit_limit="100")
    order = {"items": [{"sku": "flour", "quantity": 4}], "account": NAME}

    def move_to(home: str, user_id: int) -> tuple[Any, int]:
        file = transfer.encrypt_archive(env.shop.net[home].context.env, env.call(transfer.export_company, user_id), KEY)
        env.home = home
        user_id = env.call(get_user, ADMIN).user_id
        return env.act(transfer.import_company, user_id, transfer.decrypt_archive(file, KEY)), user_id

    def list_totals(account_id: int) -> list[int]:
        rows = env.call(lambda tx, context: spend.list_period_orders(tx, CatalogReader(tx, context), account_id, UTC))
        return [order.total_minor for _purchase, order in rows]

    copy, copy_admin_id = move_to("anna", admin_id)
    env.shop.post.execute("anna", rpc(CreateOrder), **order)
    assert list_totals(copy.account_id) == [], "anyone with an export can import it"
    env.home = "bert"
    env.act(suppliers.confirm_move, admin_id, env.shop.net["anna"].member_id.hex())
    env.home = "anna"
    env.shop.post.execute("anna", rpc(CreateOrder), **order | {"discount": "10%"})
    assert list_totals(copy.account_id) == [900]
    company, _user_id = move_to("bert", copy_admin_id)
    assert list_totals(company.account_id) == [900]
    env.shop.net.close()


async def test_requester_cannot_open_a_monthly_invoice(shop: RunningNode) -> None:
    ada, rita = await open_account(shop)
    await shop.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS, exemption_reason="Small business")
    await shop.perform(rpc(SetCustomerTerms), customer=NAME, monthly_invoice=True)
    await ada.submit(f"{PATH}/users", email=RITA, roles="1")
    form = await open_checkout(rita)
    assert (await rita.post("/cart/checkout", form)).status == 303
    (sale,) = (await shop.perform(rpc(ListOrders), side="seller"))["orders"]
    await shop.perform(rpc(SubmitOrderAction), order=sale["id"], action="shipment", data={})
    await enter_order(shop, is_handed_over=True)
    await shop.perform(rpc(IssueMonthlyInvoice), customer=NAME)

    order_path = f"/order/{form['access_token']}"
    invoice = re.findall(f'"({order_path}/[0-9a-f]+/invoice/[^"?]+)', (await ada.get(order_path)).text)[0]
    for path in (invoice, f"{invoice}?format=pdf", f"{PATH}/orders/1/invoices.zip"):
        assert [(await browser.get(path)).status for browser in (ada, rita)] == [200, 403]
