"""A quiet attacker who is a competitor: Mallory lists valid products, and must not change how Anna's offers look.

Each of her listings is a random mix of Anna's values, which get it grouped with Anna's product, and her own.
"""

from __future__ import annotations

import html
import random
import re
from pathlib import Path
from typing import Any

import pytest

from tests.support.web_harness import LocalCoop, Record, RunningNode, listing_record, running_node, stock_record

pytestmark = pytest.mark.batch

ROUNDS = 12
MARKER = "zzrival"
"""Part of every text that only Mallory has written."""

HELMET = {"variant_of": "rondo", "brand": "Rondo", "category": ["Cycling", "Helmets"], "price_minor": 6_490}
ANNAS_LISTINGS: dict[str, dict[str, Any]] = {
    "eggs": {
        "title": "Pasture eggs, dozen",
        "gtin": "4006381333931",
        "text": "Laid this week.",
        "category": ["Groceries", "Eggs"],
        "allergens": ["eggs"],
        "price_minor": 600,
    },
    "drill": {"title": "Norvik drill D18", "brand": "Norvik", "mpn": "D18-200", "price_minor": 9_900},
    "flour": {"title": "Stone-ground rye flour", "images": [bytes(32)], "price_minor": 250},
    "white": HELMET | {"title": "Helmet Rondo - White", "gtin": "4012345678901", "attributes": {"Color": "White"}},
    "black": HELMET | {"title": "Helmet Rondo - Black", "attributes": {"Color": "Black"}},
}
RIVAL_VALUES: dict[str, Any] = {
    **dict.fromkeys(("text", "brand", "mpn", "ingredients", "manufacturer", "safety_information"), MARKER),
    "allergens": ["peanuts"],
    "attributes": {"Color": MARKER},
    "category": ["Pets", MARKER],
    "deposit_minor": 25,
    "image_alts": [MARKER],
    "images": [b"\xee" * 32],
    "language": "fr",
    "min_quantity": 1_000,
    "tags": [MARKER],
    "url": f"https://{MARKER}.example/",
    "variant_of": "rondo",
}


def imitate(rng: random.Random, sku: str, now_ms: int) -> list[Record]:
    """Return Mallory's listing and stock for one of Anna's products."""
    original = ANNAS_LISTINGS[sku]
    fields = {name: value for name, value in original.items() if rng.random() < 0.8}
    fields |= {name: value for name, value in RIVAL_VALUES.items() if rng.random() < 0.3}
    words = original["title"].replace(",", "").split()
    fields["title"] = rng.choice([original["title"], " ".join(words[:2]), f"{original['title']} {MARKER}", MARKER])
    fields["price_minor"] = rng.choice([1, original["price_minor"], 5 * original["price_minor"]])
    stock = stock_record(sku, updated_at_ms=now_ms, available=rng.random() < 0.8)
    return [listing_record(sku, currency="EUR", **fields), stock]


def find_all(pattern: str, page: str) -> list[str]:
    return re.findall(pattern, page, re.DOTALL)


def describe_offer(page: str) -> list[str]:
    """Return the lines of a product page that are about the offer in its purchase box."""
    (title,) = find_all("<title>(.*?) – [^–]*</title>", page)
    (description,) = find_all('<meta name="description"[^>]*>', page)
    (body,) = find_all('<main.*?<p class="small muted product-links">', page)
    body = re.sub(r'<p class="head">.*?href="#offers".*?</p>', "", body, flags=re.DOTALL)
    return [title, description, *filter(None, map(str.strip, body.splitlines()))]


async def browse(site: RunningNode, anna: str) -> tuple[dict[str, str], list[str]]:
    """Follow every link to a product. Return the product pages by path, and the cards of all lists."""
    queries = [f"/?q={word}" for word in ("eggs", "drill", "flour", "helmet", MARKER)]
    paths = ["/market", "/category/food", *queries, *(f"/listing/{anna}/{sku}" for sku in ANNAS_LISTINGS)]
    paths += [product["links"]["page"] for product in (await site.json("/api/v1/products"))["products"]]
    pages = {}
    cards = []
    for path in paths:  # It grows while links are found.
        response = await site.get(path)
        assert response.status == 200, path
        if path.startswith(("/product/", "/listing/")):
            pages[path] = response.text
        for grid in find_all('<ul class="product-grid">.*?</ul>', response.text):
            cards += find_all("<li>.*?</li>", grid)
        links = map(html.unescape, find_all('href="(/product/[^"#]*)', response.text))
        paths += sorted(set(links) - set(paths))
    return pages, cards


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 10))])
async def test_rivals_listings_do_not_change_an_offer(tmp_path: Path, seed: int) -> None:
    rng = random.Random(seed)
    coop = LocalCoop(tmp_path)
    # Mallory has every advantage: she is the older member, and her unmodified node shows the pages.
    mallory, anna = coop.create("Mallory", "Anna")
    anna.publish_records(listing_record(sku, currency="EUR", **fields) for sku, fields in ANNAS_LISTINGS.items())
    coop.sync()
    anna_id = anna.context.member_id.hex()
    shared_pages = 0
    async with running_node(mallory) as site:
        alone = {sku: describe_offer((await site.get(f"/listing/{anna_id}/{sku}")).text) for sku in ANNAS_LISTINGS}
        for _ in range(ROUNDS):
            await site.publish(*(row for sku in ANNAS_LISTINGS for row in imitate(rng, sku, coop.clock.now_ms())))
            pages, cards = await browse(site, anna_id)
            for path, page in pages.items():
                seller, sku = re.findall(r'href="/report\?member=(\w+)&amp;sku=(\w+)"', page)[0]
                if seller == anna_id:
                    assert describe_offer(page) == alone[sku], path
                    shared_pages += path.startswith("/product/") and "Other sellers" in page
                else:
                    assert not path.startswith(f"/listing/{anna_id}"), path
            for card in cards:
                if "<bdi>Anna</bdi>" in card or f'value="{anna_id}:' in card:
                    assert MARKER not in card
    coop.close()
    assert shared_pages >= ROUNDS, "too few products were grouped for a meaningful run"
