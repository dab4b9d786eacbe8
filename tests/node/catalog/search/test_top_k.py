"""Fair tie-breaking: equal offers get equal exposure across sellers and days."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.catalog.models import ProductGrouping
from coopnode.node.catalog.search import ranking, top_k
from tests.node.catalog.builders import SearchHarness

DAYS = 120
SELLERS = 8
QUERIES = ("lamp", "lamps", "blue lamp", "a blue lamp", "lamp blue", "bleu lamp", "lamp reading", "reading")


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[SearchHarness]:
    harness = SearchHarness(tmp_path)
    yield harness
    harness.index.close()


def count_top_placements(shops: SearchHarness, query: str, days: int, places: int) -> Counter[bytes]:
    """Count how often each seller appears in the top results over many days."""
    counts: Counter[bytes] = Counter()
    for day in range(days):
        shops.update_context(seed=ranking.derive_daily_seed(b"page", day))
        result = shops.search(query, grouping=ProductGrouping.NONE, limit=places, facets=False)
        counts.update(product.offer.member_id for product in result.products)
    return counts


def test_equal_offers_get_equal_exposure(shops: SearchHarness) -> None:
    """Each of eight sellers should rank first about 120 times in 960 searches."""
    for number in range(SELLERS):
        shops.add_listings(f"seller {number}", {f"sku {number}": "Blue reading lamp"})
    firsts: Counter[bytes] = Counter()
    for query in QUERIES:
        firsts += count_top_placements(shops, query, DAYS, 1)
    expected = DAYS * len(QUERIES) / SELLERS
    assert len(firsts) == SELLERS
    # Three standard deviations are about 31.
    assert all(abs(count - expected) < 0.3 * expected for count in firsts.values()), firsts


def test_fixed_seed_always_ranks_same_seller_first(shops: SearchHarness) -> None:
    """Control for the previous test: without a daily seed, one seller always wins."""
    for number in range(SELLERS):
        shops.add_listings(f"seller {number}", {f"sku {number}": "Blue reading lamp"})
    firsts = Counter(
        shops.search("lamp", grouping=ProductGrouping.NONE, limit=1).products[0].offer.member_id for _ in range(20)
    )
    assert len(firsts) == 1


def test_duplicate_listings_gain_no_exposure(shops: SearchHarness) -> None:
    shops.add_listings("greedy", {f"{number}": "Blue reading lamp" for number in range(90)})
    for number in range(4):
        shops.add_listings(f"seller {number}", {"sku": "Blue reading lamp"})
    placements = count_top_placements(shops, "lamp", 60, 5)
    assert set(placements.values()) == {60}, "every seller's first offer precedes any second offer"


@pytest.mark.parametrize("crowded", [False, True], ids=["many", "bucket larger than a round"])
def test_large_tie_groups_are_sampled_fairly(
    shops: SearchHarness, monkeypatch: pytest.MonkeyPatch, crowded: bool
) -> None:
    """With more ties than one fetch returns, the seed picks among them and paging still shows each once."""
    per_seller = 1_536 // SELLERS
    if crowded:
        monkeypatch.setattr(top_k, "ROUND_SIZE", 5)
    for number in range(SELLERS):
        shops.add_listings(f"seller {number}", {f"{number}-{item}": "Blue reading lamp" for item in range(per_seller)})
    seen: Counter[str] = Counter()
    sellers: Counter[bytes] = Counter()
    for day in range(60):
        shops.update_context(seed=ranking.derive_daily_seed(b"page", day))
        for item in shops.search("lamp", grouping=ProductGrouping.NONE, limit=SELLERS, facets=False).products:
            seen[item.offer.sku] += 1
            sellers[item.offer.member_id] += 1
    assert crowded or set(sellers.values()) == {60}
    assert sum(sellers.values()) == 60 * SELLERS
    assert len(seen) > 300, "480 results are drawn from 1,536 listings"
    cursor = ""
    shown = Counter[str]()
    while True:
        result = shops.search("lamp", grouping=ProductGrouping.NONE, limit=100, facets=False, cursor=cursor)
        shown.update(item.offer.sku for item in result.products)
        cursor = result.cursor
        if not cursor:
            break
    assert (len(shown), max(shown.values())) == (per_seller * SELLERS, 1)


def test_small_sellers_are_not_drowned_out_in_a_large_tie(shops: SearchHarness) -> None:
    shops.add_listings("greedy", {f"{number}": "Blue reading lamp" for number in range(4_000)})
    for number in range(4):
        shops.add_listings(f"seller {number}", {"sku": "Blue reading lamp"})
    for query in ("lamp", ""):
        assert set(count_top_placements(shops, query, 5, 5).values()) == {5}


def test_tie_break_order_is_unbiased() -> None:
    seeds = (ranking.derive_query_seed(ranking.derive_daily_seed(b"x", day), "lamp") for day in range(2_000))
    hashes = [ranking.get_hash_parameters(seed) for seed in seeds]
    for first, second in ((1, 2), (0, 2**63), (7, 7 * 2**24)):
        assert 900 < sum((first * a + b) % p < (second * a + b) % p for a, b, p in hashes) < 1_100


def test_seed_depends_on_block_day_and_normalized_query() -> None:
    seeds = {
        ranking.derive_query_seed(ranking.derive_daily_seed(block_id, day), text)
        for block_id in (b"a", b"b")
        for day in (1, 2)
        for text in "xy"
    }
    assert len(seeds) == 8
    assert ranking.derive_query_seed(5, "Lamp ") == ranking.derive_query_seed(5, "lamp"), (
        "case and whitespace do not affect the seed"
    )
