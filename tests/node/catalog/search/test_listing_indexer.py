"""Sweeps and quick documents: what is searchable when, and that every path ends with the same index."""

from __future__ import annotations

import math
import random
from collections.abc import Iterator, Mapping
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec
import pytest

from coopnode.node.catalog.models import SearchQuery, SearchResults
from coopnode.node.catalog.search import documents, indexer, listing_indexer
from coopnode.node.catalog.search.analysis_process import AnalysisProcess
from coopnode.node.catalog.search.index import CorruptIndexError, SearchIndex
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.seller_context import NO_CONTEXT, SellerContext
from coopnode.node.catalog.search.stock_indexer import run_steps
from coopnode.node.storage import Transaction, open_database
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.moderation import ModerationTarget, compute_fingerprints
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError
from tests.node.catalog.builders import ANNA, BERT

WORDS = ("Hammer", "Chisel", "Müsli")
TITLES = {number: f"{WORDS[number % 3]}, {number} g" for number in range(1_200)}


def encode_listing(number: int, title: str) -> bytes:
    return encode({"title": title, "price_minor": number, "currency": "EUR"})


class SteppedIndexer:
    """A database with an indexer that the test advances by hand."""

    def __init__(self, path: Path) -> None:
        self.path = path / "index"
        self.database = open_database(path / "node.db")
        self.start()

    def start(self) -> None:
        self.indexer = SearchIndexer(self.path, self.database)
        run_steps(self.indexer._load_steps())

    def crash(self) -> None:
        self.indexer._listings.close()
        self.indexer.index.close()

    def publish(self, stream: StreamId, titles: Mapping[int, str | None]) -> int:
        def write(tx: Transaction) -> tuple[StreamId, Any, int]:
            rows = {
                b"S-%d" % key: None if title is None else encode_listing(key, title) for key, title in titles.items()
            }
            state, changed = tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(stream), {LISTING: rows})
            return stream, changed, tx.catalogs.set_head(state, b"head")

        change = self.database.write(write)
        self.indexer._apply_change(*change)
        return change[2]

    def run(self, until_seq: float = math.inf) -> None:
        while self.indexer.searchable_seq < until_seq and self.indexer._advance() < math.inf:
            pass

    def search(self, text: str, context: RankingContext | None = None, **options: Any) -> SearchResults:
        return self.indexer.index.search_products(SearchQuery(text, **options), context or RankingContext())


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SteppedIndexer]:
    monkeypatch.setattr(listing_indexer, "MIN_BULK_LISTINGS", 1_000)
    monkeypatch.setattr(listing_indexer, "STEP_LISTINGS", 200)
    node = SteppedIndexer(tmp_path)
    with closing(node.database):
        yield node
        node.crash()


def test_quick_documents_match_words_codes_and_prices(node: SteppedIndexer) -> None:
    node.run(node.publish(ANNA, TITLES | {9_999: "Hammer\0"}))
    assert node.indexer.index.unranked_count > 900
    assert node.search("").total == 1_200, "the invalid listing takes no place"
    totals = {"hammers": 400, "musli": 400, "chis": 400, "chisle": 400, "hammer 300 g": 1, "-hammer": 800}
    assert {text: node.search(text).total for text in totals} == totals
    assert node.search("S-1007").products[0].offer.sku == "S-1007"
    assert node.search("hammer", price_to=8).total == 3


def test_moderation_and_seller_share_hold_in_both_phases(node: SteppedIndexer) -> None:
    node.publish(BERT, {1: "Long handle that fits any hammer of ours"})
    target = ModerationTarget(ANNA.member_id, "gone", compute_fingerprints(TITLES[3]))
    for seq in (node.publish(ANNA, TITLES), math.inf):
        node.run(seq)
        assert bool(node.indexer.index.unranked_count) is (seq < math.inf)
        assert BERT.member_id in {product.offer.member_id for product in node.search("hammer").products}
        for hidden, total in ((frozenset[ModerationTarget](), 1), (frozenset([target]), 0)):
            assert (
                node.search("hammer", RankingContext(hidden_listings=hidden), price_from=3, price_to=3).total == total
            )


def test_ranking_resumes_after_a_crash_and_equals_direct_indexing(node: SteppedIndexer, tmp_path: Path) -> None:
    node.run(node.publish(ANNA, TITLES))
    quick = node.search("hammer").products[0]
    version = node.indexer.version
    node.indexer._advance()
    node.indexer._commit()
    assert 0 < node.indexer.index.unranked_count < 1_200
    assert (node.search("hammer").total, node.indexer.version != version) == (400, True)
    node.crash()
    node.start()
    node.run()
    with closing(SearchIndex(tmp_path / "direct")) as direct:
        direct.add_listings(
            ANNA.member_id, [(b"S-%d" % row[0], encode_listing(*row)) for row in TITLES.items()], is_new=True
        )
        direct.commit(1)
        for text in ("", "hammer", "chisel 1 kg", "musl"):
            assert node.search(text) == direct.search_products(SearchQuery(text), RankingContext())
    (offer,) = node.indexer.index.find_offers(quick.product_id, SearchQuery(), RankingContext())
    assert offer.sku == quick.offer.sku, "a link from before the ranking still works"


@pytest.mark.parametrize("is_damaged", [False, True])
def test_new_prices_need_no_analysis(node: SteppedIndexer, is_damaged: bool) -> None:
    def encode_dearer(number: int, title: str) -> bytes:
        return encode({"title": title, "price_minor": number + 5_000, "currency": "EUR"})

    node.publish(ANNA, TITLES)
    node.run()
    for path in node.path.glob("analysis/*/*") if is_damaged else ():
        path.write_bytes(path.read_bytes()[:-9])
    with (
        patch(f"{__name__}.encode_listing", encode_dearer),
        patch.object(indexer, "MAX_QUEUED_CHANGES", -1),
        patch.object(documents, "build_documents", wraps=documents.build_documents) as build,
    ):
        node.publish(ANNA, TITLES | {0: "Saw"})
        node.run()
    assert (sum(len(call.args[1]) for call in build.call_args_list) == 1) is not is_damaged
    assert [node.search(text, price_to=5_008).total for text in ("saw", "hammer")] == [1, 2]
    node.publish(ANNA, dict.fromkeys(TITLES))
    node.run()
    assert not list(node.path.glob("analysis/*"))


@pytest.mark.parametrize(
    "change", [{}, {"url": "https://a.example"}, {"currency": "CHF"}, {"pack_milli": 5}, {"tags": ["x"]}]
)
def test_repriced_document_equals_a_new_one(change: dict[str, Any]) -> None:
    listing = {"title": "Müsli", "language": "de-AT", "unit": "KGM", "price_minor": 250, "currency": "EUR"}
    (old,) = documents.build_documents(ANNA.member_id, [(b"a", encode(listing))])
    previous = [msgspec.json.decode(old, type=documents.IndexDocument)]
    rows = [(b"a", encode(listing | change | {"price_minor": 990}))]
    expected = documents.build_documents(ANNA.member_id, rows) if change.keys() <= {"url"} else [None]
    assert documents.reprice_documents(previous, rows, NO_CONTEXT) == expected
    assert documents.reprice_documents(previous, rows, SellerContext({("x",): ("tools",)})) == [None]


def test_stock_that_is_deleted_on_top_of_an_import_is_not_in_stock(node: SteppedIndexer) -> None:
    def write(tx: Transaction) -> tuple[StreamId, Any, int]:
        rows = {b"S-%d\0" % number: encode({"available": True, "updated_at_ms": 1}) for number in range(100)}
        state, changed = tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(ANNA), {STOCK: rows})
        state, later = tx.catalogs.apply_deltas(state, {STOCK: {b"S-7\0": None}})
        changed[STOCK].merge(later[STOCK])
        return ANNA, changed, tx.catalogs.set_head(state, b"head")

    node.indexer._apply_change(*node.database.write(write))
    assert len(node.indexer.stock) == 99


def test_single_change_is_searchable_during_a_sweep(node: SteppedIndexer) -> None:
    node.run(node.publish(BERT, {1: "Saw"}))
    seq = node.publish(ANNA, TITLES)
    node.indexer._advance()
    node.publish(BERT, {2: "File"})
    node.indexer._advance()
    assert (node.search("file").total, node.indexer.index.checkpoint) == (1, seq - 1)


@pytest.mark.parametrize(
    ("profile", "total"),
    [
        ({"country": "DE"}, 1),
        ({"country": "CH"}, 1),
        ({"country": "US", "languages": ["de-DE"]}, 1),
        ({"country": "CH", "languages": ["fr"]}, 0),
        ({"country": "US"}, 0),
    ],
)
def test_compounds_follow_the_profile_if_a_listing_names_no_language(
    node: SteppedIndexer, profile: dict[str, Any], total: int
) -> None:
    def write(tx: Transaction) -> tuple[StreamId, Any, int]:
        deltas = {PROFILE: {PROFILE_KEY: encode({"name": "Hof", **profile})}}
        state, changed = tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(ANNA), deltas)
        return ANNA, changed, tx.catalogs.set_head(state, b"head")

    node.publish(ANNA, {1: "Naturjoghurt 500 g"})
    node.run()
    node.indexer._apply_change(*node.database.write(write))
    node.run()
    assert node.search("Joghurt").total == total
    node.publish(ANNA, {2: "Süßrahmbutter"})
    node.run()
    assert node.search("Butter").total == total


def test_catching_up_analyzes_only_what_has_changed(node: SteppedIndexer) -> None:
    node.publish(ANNA, TITLES)
    node.run()
    node.publish(ANNA, {0: "Saw", 3: None})
    node.crash()
    node.start()
    with patch.object(documents, "build_documents", wraps=documents.build_documents) as build:
        node.run()
    assert [len(call.args[1]) for call in build.call_args_list] == [1]
    assert (node.search("saw").total, node.search("hammer").total) == (1, 398)


@pytest.mark.parametrize("seed", range(6))
def test_index_converges_after_random_changes_and_crashes(node: SteppedIndexer, seed: int) -> None:
    rng = random.Random(seed)
    titles = dict[int, str | None]()
    with patch.object(AnalysisProcess, "build_documents", staticmethod(documents.build_documents)):
        for _ in range(3):
            for _ in range(5):
                numbers = rng.sample(range(2_500), rng.choice((1, 30, 950, 1_500, 2_490)))
                titles |= (changes := dict.fromkeys(numbers, rng.choice((*WORDS, None))))
                with patch.object(indexer, "MAX_QUEUED_CHANGES", rng.choice((-1, 4))):
                    node.publish(ANNA, changes)
                for _ in range(rng.randrange(14)):
                    node.indexer._advance()
                if rng.random() < 0.25:
                    node.crash()
                    node.start()
            node.run()
            assert [node.search(word).total for word in WORDS] == [list(titles.values()).count(word) for word in WORDS]
            assert not node.indexer.index.unranked_count


def test_flooding_seller_does_not_hold_up_anothers_ranking(node: SteppedIndexer) -> None:
    node.run(node.publish(ANNA, TITLES))
    for word in WORDS * 3:
        node.publish(BERT, dict.fromkeys(TITLES, word))
        for _ in range(3):
            node.indexer._advance()
    node.indexer._commit()
    assert ANNA.member_id not in node.indexer.index.count_unranked()


def test_damage_that_a_sweep_finds_leads_to_a_rebuild(node: SteppedIndexer) -> None:
    node.publish(ANNA, TITLES)
    node.run()
    with max(node.path.glob("tantivy/*.store"), key=lambda path: path.stat().st_size).open("r+b") as file:
        file.write(b"\xff" * 1_000)
    node.publish(ANNA, dict.fromkeys(TITLES, "Saw"))
    with pytest.raises(CorruptIndexError):
        node.run()
    node.crash()
    node.start()
    node.run()
    assert node.search("saw").total == 1_200


def test_child_process_is_replaced_by_the_node_if_it_dies() -> None:
    rows = [(b"a", encode({"title": "Müsli", "text": "a\tb\n", "category": ["x"]}))] * 2
    analysis = AnalysisProcess()
    seller = SellerContext({("x",): ("tools",)}, writes_compounds=True)
    expected = documents.build_documents(ANNA.member_id, rows, seller)
    with pytest.raises(ProtocolError):
        analysis.build_documents(ANNA.member_id, [(b"b", b"\xc1")], NO_CONTEXT)
    with patch.object(documents, "build_documents", side_effect=AssertionError):
        assert analysis.build_documents(ANNA.member_id, rows, seller) == expected
    assert analysis._child is not None
    analysis._child.kill()
    analysis._child.wait()
    assert analysis.build_documents(ANNA.member_id, rows, seller) == expected
    analysis.stop()
