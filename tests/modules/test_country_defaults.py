"""The shop's country sets prices, units, formats and legal texts."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.regions import suggest_time_zone
from coopnode.modules.shopping import pack_counts
from coopnode.modules.shopping.parser.parse import parse_list
from coopnode.node.inventory.rpc_schemas import GetInventoryItem
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.orders import addresses
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.products.admin.inventory import EDITOR_PATH
from tests.shop.invoices.invoiced_orders import apply_order_action, latest_document_number
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.cli_runner import NodeCli
from tests.support.guest_browser import GuestBrowser, member_ids
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, running_node

EU_WORDS = re.compile(r".{,30}\b(?:EU|VAT|OSS|Peppol|DATEV|GDPR|Imprint|[Ww]ithdraw(?:al| from))\b.{,30}")


def create_shop(path: Path, country: str) -> NodeCli:
    shop = NodeCli(path)
    shop.run_json("init", "--name", "Tools", "--country", country)
    shop.run_json("coop", "create", "Co-op")
    return shop


@pytest.mark.parametrize(("country", "language"), [("DE", "de"), ("FR", "fr"), ("CA", "en"), ("NL", "en")])
def test_init_takes_the_countrys_language(tmp_path: Path, country: str, language: str) -> None:
    shop = NodeCli(tmp_path)
    shop.run_json("init", "--country", country)
    assert shop.run_json("config", "get", "language")["language"] == language


@pytest.fixture
async def texan(tmp_path: Path) -> AsyncIterator[AdminSession]:
    coop = LocalCoop(tmp_path)
    coop.create("Tools")
    async with running_node(coop.shops[0]) as node:
        await node.perform(rpc(SetProfile), profile={"name": "Tools", "country": "US"})
        yield await log_in_admin(node)
    coop.close()


@pytest.mark.parametrize(
    ("country", "text", "lines"),
    [
        ("US", "12345 Main St, Suite 4, Austin, Texas 78701, USA", ["Austin, TX 78701"]),
        ("US", "1 Broadway, New York 10004", ["New York, NY 10004"]),
        ("US", "1 Main St Austin, TX 78701", []),
        ("CA", "1 Fort St\nVictoria BC v8w 1h6", ["Victoria BC V8W 1H6"]),
        ("GB", "Mill House, High St, Bath, BA1 1AA", ["Bath", "BA1 1AA"]),
        ("CH", "Weg 4, CH-6003 Luzern, Schweiz", ["6003 Luzern"]),
    ],
)
def test_addresses_follow_their_country(country: str, text: str, lines: list[str]) -> None:
    assert addresses.format_locality(addresses.parse_address_text(text, country)) == lines


@pytest.mark.parametrize(
    ("country", "currency", "gallon", "is_gross"),
    [("US", "USD", "GLL", False), ("CA", "CAD", "GLI", False), ("GB", "GBP", "GLI", True)],
)
def test_only_new_prices_take_the_default(
    tmp_path: Path, country: str, currency: str, gallon: str, is_gross: bool
) -> None:
    shop = create_shop(tmp_path, country)
    shop.run_json("stock", "add", "oil", "Oil", "--price", "30", "--unit", "gal")
    shop.run_json("stock", "add", "gum", "Gum", "--price", "1", "--gross")
    shop.run_json("stock", "add", "gum", "Gum", "--price", "2", "--replace")
    file = tmp_path / "stock.csv"
    file.write_text("sku,title,price\ngum,Gum,2.10\nsaw,Saw,20.00\n")
    shop.run_json("stock", "import", str(file), "--yes")
    oil, gum, saw = (shop.run_json("stock", "show", sku)["listing"] for sku in ("oil", "gum", "saw"))
    assert (oil["unit"], oil["currency"]) == (gallon, currency)
    assert [listing.get("tax_included", True) for listing in (oil, gum, saw)] == [is_gross, True, is_gross]
    for options, expected in (((), is_gross), (("--gross",), True), ((), True)):
        shop.run_json("shipping", "set", "parcel", "--fee", "10", *options)
        assert shop.run_json("shipping", "list")["shipping_methods"][0]["tax_included"] is expected


@pytest.mark.parametrize(
    ("country", "option", "number", "label", "heading"),
    [
        ("US", "--tax-number", "91-1144442", "EIN", "# Returns"),
        ("CA", "--tax-number", "12302 6635 RT 0001", "GST/HST number", "# Returns"),
        ("GB", "--vat-id", "980 7806 84", "VAT number", "# Right of withdrawal"),
    ],
)
def test_tax_id_and_legal_template(
    tmp_path: Path, country: str, option: str, number: str, label: str, heading: str
) -> None:
    shop = create_shop(tmp_path, country)
    assert label in shop.invoke("invoice", "settings", "set", option, number).stdout
    assert "not a valid" in shop.run_failing("invoice", "settings", "set", option, number[1:])
    text = shop.run_json("legal", "template", "withdrawal", "--language", "en")["text"]
    assert text.startswith(heading)
    assert ("/withdraw" in text) == (country == "GB")


@pytest.mark.parametrize(("unit", "pack_milli", "packs"), [("GLL", 1_000, 2), ("OZA", 64_000, 4), ("GLI", 1_000, 2)])
def test_a_shopping_list_means_the_sellers_gallon(unit: str, pack_milli: int, packs: int) -> None:
    required = pack_counts.get_required_amount(parse_list("2 gallons milk")[0])
    listing: Any = {"title": "Milk", "price": None, "unit": unit, "pack_milli": pack_milli}
    pack = pack_counts.build_pack_option(listing, required)
    assert pack is not None
    assert pack.get_quantity_needed(required) == packs


async def test_a_sale_in_texas(texan: AdminSession) -> None:
    node = texan.node
    details = {"name": "Tools LLC", "address": "1 Main St", "postcode": "78701", "city": "Austin"}
    details |= {"tax_number": "91-1144442", "default_tax_rate": "8.25"}
    assert "is not in Oregon" in (await texan.post_form("/admin/invoice-settings", **details, region="OR")).text
    assert (await texan.post_form("/admin/invoice-settings", **details)).status == 303
    product = {"title": "Oil", "sku0": "oil", "price0": "32", "quantity0": "9", "currency": "USD", "unit": "gal"}
    await texan.post_form(EDITOR_PATH, **product)
    assert (await node.perform(rpc(GetInventoryItem), sku="oil"))["listing"]["unit"] == "GLL"
    member = (await member_ids(node))["Tools"]
    for locale, price in {
        "en": ">$0.25 per fl oz",
        "en-CA": "US$32.00",
        "en-US": ">$32.00",
        "fr-CA": "32,00\u00a0$\u00a0US",
    }.items():
        assert price in (await node.get(f"/listing/{member}/oil", headers={"Accept-Language": locale})).text

    guest = GuestBrowser(node)
    await guest.add_to_cart((member, "oil", 1))
    assert not EU_WORDS.findall((await guest.page("/cart/checkout")).text)
    assert "Tax included." in (await guest.page("/cart/checkout")).text
    order_path = (await guest.check_out(name="Gil", email="gil@example.org")).headers["Location"]
    assert not EU_WORDS.findall((await guest.page(order_path)).text)
    order = (await node.perform(rpc(ListOrders)))["orders"][0]["id"]
    await apply_order_action(node, order, "invoice")
    path = f"/admin/orders/{order}/invoice/{await latest_document_number(node, order, 'invoice')}"
    text = parse_page(await texan.get(path)).text
    assert re.search(r"Austin, TX 78701.* [A-Z][a-z]{2} \d+, 20\d\d.* \$34.64.*EIN: 91", text)
    assert "0 0 612 792" in (await texan.get(f"{path}?format=pdf")).text
    pages = ["/", "/withdrawal", "/admin", "/admin/invoice-settings", "/admin/books", EDITOR_PATH, path]
    for page in (*pages, f"/admin/orders/{order}", "/admin/legal?kind=privacy&language=en&template=1"):
        assert not EU_WORDS.findall(parse_page(await texan.get(page)).text), page

    await texan.post_form("/admin/legal", kind="imprint", language="en", text="Tools LLC")
    assert "Imprint" in (await node.get("/")).text


async def test_five_packs_of_a_pound_are_not_over_five_pounds(texan: AdminSession) -> None:
    await texan.post_form("/admin/profile", country="US", place="30.27, -97.74")
    method = {"name": "Parcel", "currency": "USD", "fee": "7.77", "over0": "5", "rate0": "9.99", "unit_country": "US"}
    assert (await texan.post_form("/admin/shipping", **method)).status == 303
    assert (await texan.post_form("/admin/shipping", **method | {"name": "Bike", "within_km": "12"})).status == 303
    form = (await texan.get("/admin/shipping?name=Bike")).text
    assert all(text in form for text in ("Heavier than (lb)", 'value="5"', 'value="12"', "5\u00a0lb", "12\u00a0mi"))
    await texan.post_form(
        EDITOR_PATH, title="Nails", sku0="nails", price0="1", quantity0="9", currency="USD", weight_g="1 lb"
    )
    member = (await member_ids(texan.node))["Tools"]
    guest = GuestBrowser(texan.node)
    for added, fee in ((5, "$7.77"), (1, "$9.99")):
        await guest.add_to_cart((member, "nails", added))
        checkout = (await guest.page("/cart/checkout")).text
        assert fee in checkout
    assert "Place order" in checkout
    assert "Tax included" not in checkout


@pytest.mark.parametrize(("local", "expected"), [("America/Chicago", "America/Chicago"), ("Europe/Berlin", "")])
def test_computers_time_zone_counts_if_it_is_in_the_country(
    monkeypatch: pytest.MonkeyPatch, local: str, expected: str
) -> None:
    monkeypatch.setenv("TZ", local)
    assert suggest_time_zone("US") == expected
