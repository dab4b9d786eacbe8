"""A shop's own site: its look and pages, and the one home of its products."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from unittest.mock import Mock

import aiohttp
import pytest
from PIL import Image

from coopnode.common import i18n
from coopnode.common.features import get_modules
from coopnode.common.unit_names import find_unit_code, get_unit_name
from coopnode.common.units import UNITS_BY_CODE
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.fields import parse_unit_name
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import SECTION, STOREFRONT, encode_record
from coopnode.shop.products import placeholders
from coopnode.shop.products.home_sites import get_home_site
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.sample_coop import product_records
from tests.support.web_harness import LocalCoop, running_node

TEXT = 'Stone **ground** "><script>x</script>\n\n- 8*20*3 cm\n- https://mill.example\n- [a](javascript:x)'


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    with closing(LocalCoop(tmp_path)) as coop:
        mill, store = coop.create("Mill", "Store", coop="Valley")
        mill.publish_records(product_records("rye", "Rye flour", 300, text=TEXT, unit="C62"))
        store.publish_records(product_records("nut", "Hex nut", 10))
        coop.sync()
        yield coop


async def test_address_shows_the_shop_first(coop: LocalCoop) -> None:
    picture = BytesIO()
    Image.new("RGB", (600, 300)).save(picture, "PNG")
    async with running_node(coop.shops[0]) as node:
        admin = await log_in_admin(node)
        form = aiohttp.FormData({"form": admin.form, "color": "#FFFF00", "text": TEXT})
        form.add_field("cover", picture.getvalue(), filename="fields.png")
        headers = {"Cookie": admin.cookie, "Origin": node.url}
        assert (await node.request("POST", "/admin/profile", data=form, headers=headers)).status == 303
        assert (await admin.post_form("/admin/profile", color="red;}*{display:none")).status == 400
        home = parse_page(await node.get("/?fbclid=1"))
        assert "Rye flour" in home.text
        assert "Hex nut" not in home.text
        assert "/theme/ffff00.css" in home.attribute_values("link", "href")
        (cover,) = home.attribute_values("img", "src")
        assert node.url + cover in home.attribute_values("meta", "content")
        async with node.client.get(node.url + cover) as response:
            assert Image.open(BytesIO(await response.read())).width == 600
        market = await node.get("/market")
        assert "Hex nut" in market.text
        assert "ffff00.css" not in market.text


async def test_storefront_with_the_shops_name_lends_its_look(coop: LocalCoop) -> None:
    record = encode_record(STOREFRONT, b"mill", {"name": "Mill", "color": 0x8A5A10, "cover": 1})
    coop.shops[0].publish_records([(STOREFRONT, b"mill", record)])
    async with running_node(coop.shops[0]) as node:
        assert "/theme/8a5a10.css" in (await node.get("/")).text


async def test_address_shows_the_sections_of_the_own_storefront(coop: LocalCoop) -> None:
    mill = coop.shops[0]
    section = {"name": "Baking day", "items": [[mill.context.member_id, "rye", 2, "<Our best>"]]}
    mill.context.write(lambda tx: tx.modules.enable(get_modules()["storefronts"]))
    mill.publish_records([(STOREFRONT, b"mill", encode_record(STOREFRONT, b"mill", {"name": "Mill", "color": 1}))])
    mill.publish_records([(SECTION, b"mill/baking", encode_record(SECTION, b"mill/baking", section))])
    async with running_node(mill) as node:
        home = parse_page(await node.get("/"))
        assert "Baking day" in home.text
        assert "<Our best>" in home.text
        assert any("/rye?via=" in link for link in home.attribute_values("a", "href"))
        admin = await log_in_admin(node)
        assert 'name="color"' not in (await admin.get("/admin/storefronts/mill")).text
        await admin.post_form("/admin/profile", color="#112233")
        assert "/theme/112233.css" in (await node.get("/shop/mill")).text


async def test_pages_and_descriptions_share_one_safe_format(coop: LocalCoop) -> None:
    mill = coop.shops[0].context.member_id.hex()
    page_path = f"/members/{mill}/pages/our-mill"
    async with running_node(coop.shops[0]) as node:
        admin = await log_in_admin(node)
        assert "Kept" in parse_page(await admin.post_form("/admin/pages", name="?", text="Kept"), 400).text
        await admin.post_form("/admin/pages", name="Our mill", text=TEXT)
        for path in ("/cart", "/admin/pages", "/sitemap/pages.xml"):
            assert page_path in (await admin.get(path)).text
        for path in (page_path, f"/listing/{mill}/rye"):
            page = parse_page(await node.get(path))
            assert "8*20*3 cm" in page.text
            assert "https://mill.example" in page.attribute_values("a", "href")
            assert "javascript:x" not in page.attribute_values("a", "href")
            assert page.attribute_values("meta", "content").count('Stone ground "><script>x</script>') == 2
        assert "C62" not in (await admin.get("/admin/stock/product?sku=rye")).text
        for title in ("Our mill", "History"):  # the page keeps its address when it is renamed
            assert (await admin.post_form("/admin/pages", page="our-mill", name=title, text=TEXT)).status == 303
            refused = parse_page(await admin.post_form("/admin/pages", name="Our mill", text="Second"), 400)
            assert f"already used by '{title}'" in refused.text
        assert "8*20*3 cm" in parse_page(await node.get(page_path)).text
        await admin.post_form("/admin/pages/remove", page="our-mill")
        assert (await node.get(page_path)).status == 404


@pytest.mark.parametrize(
    ("address", "is_site"),
    [("https://store.example", True), ("http://8.8.8.8:8420", False), ("http://10.0.0.2", False)],
)
async def test_product_has_one_home(coop: LocalCoop, address: str, is_site: bool) -> None:
    mill, store = coop.shops
    store.context.write(store.context.publish_contact, [address])
    coop.sync()
    seller = store.context.member_id.hex()
    path = f"/listing/{seller}/nut"
    async with running_node(mill) as node:
        html = (await node.get(path)).text
        assert re.findall('rel="canonical" href="([^"]+)', html) == [(address if is_site else node.url) + path]
        assert (f'<a href="{address}{path}"' in html) == is_site
        for sitemap in ("/sitemap.xml", "/sitemap/pages.xml"):
            assert (seller in (await node.get(sitemap)).text) != is_site


@pytest.mark.parametrize(
    ("address", "home"),
    [
        ("https://store.mill.example", "https://store.mill.example"),
        ("https://mill.example/t/store", "https://mill.example"),
    ],
)
def test_hosted_shop_and_its_host_name_the_same_home(coop: LocalCoop, address: str, home: str) -> None:
    host, tenant = (shop.context for shop in coop.shops)
    host.config = replace(host.config, public_url="https://mill.example")
    tenant.config = replace(tenant.config, public_url=address, hosted_by=host.config.public_url)
    host.write(host.publish_contact, [host.config.public_url])
    tenant.write(tenant.publish_contact, [], {"relays": [host.member_id], "circuit_relays": [host.member_id]})
    coop.sync()

    def find_home(tx: Transaction, context: NodeContext) -> str:
        return get_home_site(tx, Mock(context=context), CatalogReader(tx, context), tenant.member_id).url

    assert [context.write(find_home, context) for context in (host, tenant)] == [home, home]


def test_placeholders_differ_by_kind_of_product() -> None:
    pictures = {placeholders.render_category_placeholder(category, "") for category in placeholders.CATEGORY_ICONS}
    assert len(pictures) == len(placeholders.CATEGORY_ICONS)
    for food in placeholders._FOOD_ICONS.groupindex:
        assert "<svg" in placeholders._render_icon(food)
    assert 'data-initial="X"' in placeholders.render_product_placeholder("<xyzzy>", (), "en")


@pytest.mark.parametrize("language", i18n.LANGUAGES)
def test_every_unit_has_a_name_that_is_read_back(language: str) -> None:
    for code, unit in UNITS_BY_CODE.items():
        with i18n.use_locale(language):
            name = get_unit_name(code)
        assert name != code
        parsed = UNITS_BY_CODE[find_unit_code(name) or parse_unit_name(name, is_us=True)]
        assert parsed == unit or (parsed.code, parsed.micro) == ("C62", unit.micro)
