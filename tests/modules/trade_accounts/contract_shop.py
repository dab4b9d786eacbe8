"""A running shop that has contract prices for a company."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.storage import Transaction
from coopnode.shop.cart import checkout_service
from tests.support.buyer_browser import BuyerBrowser, enable_email
from tests.support.companies import create_company
from tests.support.guest_browser import input_elements
from tests.support.html_pages import HtmlPage
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node

GTIN = "4006381333931"
EMAIL = "admin@canteen.example"
PRICE = {"price_minor": 1_234, "currency": "EUR"}


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("anna", "bert")
    anna.publish_records([listing_record("FL-25", "Flour", **PRICE), listing_record("pen", "Pen", gtin=GTIN, **PRICE)])
    bert.publish_records([listing_record("P1", "Pen", gtin=GTIN, price_minor=1_100, currency="EUR")])
    coop.sync()
    with patch.object(checkout_service, "SELLER_WAIT_MS", 0):
        async with running_node(anna) as node:
            enable_email(node)
            yield node
    coop.close()


async def sign_in_company(shop: RunningNode, email: str = EMAIL, price_list: str = "Canteens") -> BuyerBrowser:
    context = shop.node.context
    browser = BuyerBrowser(shop)

    def open_account(tx: Transaction) -> None:
        customer_id = create_company(tx, context, email)[0].customer_id
        own_id = context.member_id
        tx.table(TradeAccountTable).save(
            TradeAccountRow(own_id, customer_id, own_id, "Canteen", "approved", price_list, "EUR")
        )

    await shop.node.write(open_account)
    await browser.sign_in(email)
    return browser


def list_fields(page: HtmlPage, *names: str) -> list[tuple[Any, Any]]:
    return [(field["name"], field["value"]) for field in input_elements(page) if field.get("name") in names]
