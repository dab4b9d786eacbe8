"""Products, variants and categories as buyers see them on pages and in the API."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal, SetPolicyEffect
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.web_harness import LocalCoop, Record, RunningNode, listing_record, running_node, stock_record

GTIN = "4006381333931"
HELMET_GTIN = "4012345678901"
HOUR_MS = 3_600_000
DIFFERENT_TITLES = (
    *("Norvik drill D18 with battery", "Battery for Norvik drill D18", "Norvik Pro tool bag", "Norvik Pro tool box"),
    *("Norvik Pro tool set", "Norvik phone S24 128 GB black", "Norvik phone S24+ 128 GB black"),
)


def priced(sku: str, title: str, price_minor: int, **fields: Any) -> Record:
    return listing_record(sku, title, price_minor=price_minor, currency="EUR", **fields)


def helmet(color: str, size: str, price_minor: int, **fields: Any) -> Record:
    fields |= {"variant_of": "rondo", "attributes": {"Color": color, "Size": size}, "category": ["Cycling", "Helmets"]}
    return priced(f"{color}-{size}", f"Helmet Rondo - {color}, {size}", price_minor, **fields)


@pytest.fixture
def coop(tmp_path: Path) -> LocalCoop:
    return LocalCoop(tmp_path)


@pytest.fixture
async def shop(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    """Anna's node. Bert joined later, and copies her codes."""
    anna, bert = coop.create("Anna", "Bert")
    anna.publish_records(
        [
            helmet("White", "M", 6_490, gtin=HELMET_GTIN),
            helmet("White", "L", 6_490),
            helmet("Black", "S", 5_990),
            stock_record("White-L", updated_at_ms=coop.clock.now_ms(), available=False),
            priced("hammer", "Claw hammer", 1_500, gtin=GTIN, text="Forged steel."),
            priced("player", "Altona DVP-FX820 portable DVD player", 9_900),
            priced("flour", "Type 405", 129, category=["Lebensmittel", "Mehl"]),
            priced("special", "No. 7", 500, category=["Hausmarke", "Klassiker"]),
            *(priced(f"n{index}", title, 1_000) for index, title in enumerate(DIFFERENT_TITLES)),
        ]
    )
    bert.publish_records(
        [
            priced("copy", "Do not buy this", 1, gtin=GTIN, text="Rubbish. " * 50),
            priced("intruder", "Stolen goods", 1, variant_of="rondo", attributes={"Color": "Pink"}),
            priced("player", "Altona DVD player DVPFX820", 8_900),
            priced("blue", "Altona DVP-FX820 portable DVD player, blue", 9_500),
            priced("flour", "Rye flour 1 kg", 199),
        ]
    )
    coop.sync()
    async with running_node(anna) as node:
        yield node
    coop.close()


async def search(shop: RunningNode, query: str) -> list[Any]:
    return list((await shop.json(f"/api/v1/products?{query}"))["products"])


async def test_only_the_same_product_is_merged(shop: RunningNode) -> None:
    assert sorted(product["listing"]["title"] for product in await search(shop, "q=norvik")) == sorted(DIFFERENT_TITLES)
    (player,) = [product for product in await search(shop, "q=altona") if product["offer_count"] == 2]
    details = await shop.json(f"/api/v1/products/{player['id']}")
    assert sorted(offer["listing"]["price"]["minor"] for offer in details["offers"]) == [8_900, 9_900]
    assert [product["listing"]["sku"] for product in details["similar"]] == ["blue"]
    assert "player, blue" in parse_page(await shop.get(f"/product/{player['id']}")).text
    own_page = parse_page(await shop.get(f"/listing/{shop.node.context.member_id.hex()}/player")).text
    assert ("Similar products" in own_page, "player, blue" in own_page) == (True, False)


async def test_copied_gtin_neither_describes_nor_sells_the_product(shop: RunningNode) -> None:
    (product,) = await search(shop, "q=hammer")
    assert (await shop.json(f"/api/v1/products/{product['id']}"))["title"] == "Claw hammer"
    links = parse_page(await shop.get("/?q=hammer")).attribute_values("a", "href")
    for path in (f"/product/{product['id']}", *(link for link in links if link.startswith("/product/"))):
        response = await shop.get(path)
        assert "<title>Claw hammer" in response.text
        assert "Rubbish" not in parse_page(response).text
        purchase_form = response.text.partition('name="add" value="')[2]
        assert purchase_form.startswith(f"{shop.node.context.member_id.hex()}:1:hammer")


async def test_short_title_neither_hides_a_cheaper_offer_nor_speaks_for_it(coop: LocalCoop) -> None:
    anna, bert = coop.create("Anna", "Bert")
    anna.publish_records([priced("eggs", "Pasture eggs, dozen", 600, gtin=GTIN)])
    bert.publish_records([priced("copy", "Eggs", 3_000, gtin=GTIN, text="These are rotten.")])
    coop.sync()
    async with running_node(anna) as shop:
        results = parse_page(await shop.get("/?q=eggs"))
        (path,) = [link for link in results.attribute_values("a", "href") if link.startswith("/product/")]
        response = await shop.get(path)
    coop.close()

    assert "Eggs from €6.00" in results.text
    assert response.text.partition('name="add" value="')[2].startswith(f"{anna.context.member_id.hex()}:1:eggs")
    assert "<title>Pasture eggs, dozen" in response.text
    assert "These are rotten." not in parse_page(response).text


@pytest.mark.parametrize("field", ["min_quantity", "quantity_step"])
async def test_card_says_how_many_its_price_requires(coop: LocalCoop, field: str) -> None:
    (anna,) = coop.create("Anna")
    anna.publish_records([priced("bulk", "Eggs", 1, **{field: 1_000})])
    async with running_node(anna) as shop:
        assert "€0.01 Minimum order: 1,000" in parse_page(await shop.get("/?q=eggs")).text
    coop.close()


async def test_variants_are_one_product_with_a_picker(shop: RunningNode) -> None:
    (product,) = await search(shop, "q=helmet")
    assert (product["variant_count"], product["lowest_price"]["minor"]) == (3, 5_990)
    assert len(await search(shop, "q=helmet&grouping=none")) == 3
    details = await shop.json(f"/api/v1/products/{product['id']}")
    assert (details["title"], details["category"]) == ("Helmet Rondo", "sports/cycling/accessories")
    assert [variant["listing"]["sku"] for variant in details["variants"]] == ["Black-S", "White-L", "White-M"]
    assert [option["name"] for option in details["options"]] == ["Color", "Size"]

    results = parse_page(await shop.get("/?q=helmet")).text
    assert ("1 result for" in results, "3 variants" in results, "Rondo -" in results) == (True, True, False)
    base = f"/listing/{shop.node.context.member_id.hex()}"
    page = (await shop.get(f"{base}/White-M")).text
    assert f'class="sold_out" href="{base}/White-L"' in page
    assert f'class="missing" href="{base}/Black-S"' in page
    assert "Pink" not in page


async def test_categories_of_all_sellers_form_one_tree_in_the_buyers_language(shop: RunningNode) -> None:
    categories = {category["id"]: category for category in (await shop.json("/api/v1/categories"))["categories"]}
    assert (categories["food"]["count"], categories["food"]["labels"]["fr"]) == (2, "Alimentation")
    assert len(await search(shop, "category=food/baking")) == 2
    assert "Lebensmittel" not in parse_page(await shop.get("/")).text
    page = await shop.get("/category/food", headers={"Accept-Language": "de"})
    assert ("Mehl &amp; Backzutaten" in page.text, "Rye flour" in page.text) == (True, True)
    assert 'href="/category/food/baking"' in page.text
    assert [(await shop.get(f"/category/{name}")).status for name in ("pets", "food/x", "food/")] == [200, 404, 404]
    sitemap = (await shop.get("/sitemap/pages.xml")).text
    assert ("/category/food/baking<" in sitemap, "/category/pets" in sitemap) == (True, False)


async def test_seller_maps_a_category_onto_one_that_members_voted_for(shop: RunningNode, coop: LocalCoop) -> None:
    member = await log_in_admin(shop)
    assert "2 categories could not be mapped" in parse_page(await member.get("/admin/categories")).text
    choice = {"name0": "Hausmarke", "category0": "food/local"}
    assert "The co-op has no category" in (await member.post_form("/admin/categories", **choice)).text

    effect = SetPolicyEffect(name="category_food_local", value="Local specialties|Regionales")
    proposal = await shop.node.execute(CreateProposal(title="Local", effect=effect, window_ms=HOUR_MS))
    coop.advance_time(3)
    await shop.node.execute(CastBallot(proposal=proposal.id, choice="yes"))
    coop.advance_time(1)
    coop.clock.ahead_ms += HOUR_MS
    coop.advance_time(15)
    member = await log_in_admin(shop)
    assert (await member.post_form("/admin/categories", **choice)).status == 303
    await shop.wait_for_index()
    page = parse_page(await shop.get("/category/food/local")).text
    assert ("Local specialties" in page, "No. 7" in page) == (True, True)
