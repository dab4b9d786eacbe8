"""Wherever the quantity of a product is shown, it says what it counts."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import ExportOrders, ListOrders, SubmitOrderAction
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.order_environment import INVOICE_SETTINGS, create_environment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

GOODS: dict[str, tuple[str, int, int | str]] = {
    "plums": ("KGM", 1_000, "1.5"),
    "cheddar": ("GRM", 100_000, 2),
    "rolls": ("C62", 6_000, 3),
}
QUANTITIES = ["1.5 kg", "2 × 100 g", "3 × 6 pieces"]
ITEMS = [f"{quantity} {sku}" for quantity, sku in zip(QUANTITIES, GOODS, strict=True)]


@pytest.fixture
async def anna(tmp_path: Path) -> AsyncIterator[AdminSession]:
    market = create_environment(tmp_path)
    async with serve_member(market.net) as node:
        await node.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
        for sku, (unit, pack_milli, _) in GOODS.items():
            listing = {"title": sku, "price_minor": 500, "currency": "EUR", "tax_bp": 700, "unit": unit}
            listing |= {} if pack_milli == 1_000 else {"pack_milli": pack_milli}
            await node.perform(rpc(AddListing), sku=sku, listing=listing, quantity_milli=20_000)
        yield await log_in_admin(node)
    market.net.close()


async def find_missing(browser: AdminSession | GuestBrowser, expected: dict[str, list[str]]) -> list[tuple[str, str]]:
    """Return (path, phrase) for each phrase that its page lacks."""
    texts = {path: " ".join(parse_page(await browser.get(path)).text.split()) for path in expected}
    return [(path, phrase) for path, phrases in expected.items() for phrase in phrases if phrase not in texts[path]]


async def test_order_shows_its_units_from_the_cart_to_the_reports(anna: AdminSession) -> None:
    guest = GuestBrowser(anna.node)
    seller = anna.node.node.context.member_id.hex()
    await guest.add_to_cart(*((seller, sku, quantity) for sku, (*_, quantity) in GOODS.items()))
    missing = await find_missing(guest, {"/cart": ["× 100 g"], "/cart/checkout": ITEMS})
    order_path = (await guest.check_out()).headers["Location"].partition("?")[0]
    missing += await find_missing(guest, {order_path: ITEMS})
    order = (await anna.node.perform(rpc(ListOrders), side="seller"))["orders"][0]["id"]
    for action, data in (("cancel", {"lines": [[0, "0.25"]]}), ("shipment", {"status": "shipped"})):
        await anna.node.perform(rpc(SubmitOrderAction), order=order, side="seller", action=action, data=data)
    missing += await find_missing(guest, {order_path: ["instead of 1.5 kg", "0.25 kg plums", "plums (kg)"]})
    pages = {
        f"/admin/orders/{order}?side=seller": ["0.25 kg canceled", "0.25 kg plums", *ITEMS[1:]],
        "/admin/sales": ["1.25 kg", *QUANTITIES[1:]],
        "/admin/stock/history?sku=plums": ["Stock 18.75 kg", "−1.5 kg"],
    }
    missing += await find_missing(anna, pages)
    assert not missing

    document = re.search(r'href="([^"]*/confirmation[^"]*)"', (await guest.get(order_path)).text)
    assert document
    assert not await find_missing(guest, {document[1]: QUANTITIES[1:]})
    export = await anna.node.perform(rpc(ExportOrders), side="seller")
    rows = csv.DictReader(io.StringIO(export["csv"]))
    assert [row["unit"] for row in rows][:3] == ["kg", "100 g", "6 pieces"]


@pytest.mark.parametrize(
    ("title", "unit", "pack_milli", "label"),
    [
        ("Bolts, box of 50", "C62", 50_000, ""),
        ("Bolts M8x500", "C62", 50_000, "× 50 pieces"),
        ("Honey 12 oz", "ONZ", 12_000, ""),
        ("Flour 0.5 kg", "GRM", 500_000, ""),
        ("Broom", "C62", 1_000, ""),
    ],
)
def test_size_that_the_title_states_is_not_repeated(title: str, unit: str, pack_milli: int, label: str) -> None:
    assert describe_sale_unit({"title": title, "unit": unit, "pack_milli": pack_milli}) == label
