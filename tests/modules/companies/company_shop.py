"""A running shop where a company registers and checks out."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.shop.cart import checkout_service
from tests.support.buyer_browser import BuyerBrowser, enable_email, take_emails
from tests.support.guest_browser import hidden_fields
from tests.support.html_pages import parse_page
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import LocalCoop, RunningNode, running_node

ADA = "ada@canteen.example"
RITA = "rita@canteen.example"
PATH = "/account/company"
DETAILS = {
    "billing_name": "Harbor Canteen GmbH",
    "billing_street": "Quay 1",
    "billing_postcode": "10115",
    "billing_city": "Berlin",
    "billing_country": "DE",
    "currency": "EUR",
}


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = create_default_coop(tmp_path)
    yield local_coop
    local_coop.close()


@pytest.fixture
async def shop(coop: LocalCoop, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
    async with running_node(coop.shops[0]) as node:
        enable_email(node)
        yield node


async def set_up_company(shop: RunningNode) -> tuple[BuyerBrowser, BuyerBrowser]:
    """Ada registers the company and invites Rita, all of whose orders need approval."""
    ada = BuyerBrowser(shop)
    rita = BuyerBrowser(shop)
    await ada.sign_in(ADA)
    assert "Register a company" in (await ada.page(PATH)).text
    assert "DE1" in parse_page(await ada.submit(f"{PATH}/register", **DETAILS, vat_id="DE1"), 400).text
    assert (await ada.submit(f"{PATH}/register", **DETAILS)).status == 303
    assert (await ada.submit(f"{PATH}/cost-centers", name="Kitchen", budget="500")).status == 303
    assert (await ada.submit(f"{PATH}/users", email=RITA, roles="1", order_limit="0")).status == 303
    (invitation,) = await take_emails(shop)
    assert invitation["To"] == RITA
    await rita.sign_in(RITA)
    assert (await rita.post(f"{PATH}/register", hidden_fields(await rita.page(PATH)))).status == 303
    return ada, rita


async def open_checkout(browser: BuyerBrowser) -> dict[str, str]:
    await browser.add_to_cart((browser.shop.node.context.member_id.hex(), "w1", 2))
    return hidden_fields(await browser.page("/cart/checkout")) | {"cost_center": "Kitchen"}
