"""The full-text search index: matching, unusual input, paging, updates and recovery."""

from __future__ import annotations

import itertools
import random
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from coopnode.node.catalog.models import ListingHit
from coopnode.node.catalog.search.index import MAX_RESULT_WINDOW, CorruptIndexError, SearchIndex
from coopnode.node.catalog.search.query_parser import parse_query
from coopnode.node.catalog.search.seller_context import NO_CONTEXT
from coopnode.protocol.encoding import encode

ANNA = b"A" * 20
BERT = b"B" * 20
Records = list[tuple[bytes, bytes]]


@pytest.fixture
def index(tmp_path: Path) -> Iterator[SearchIndex]:
    search_index = SearchIndex(tmp_path / "search")
    yield search_index
    search_index.close()


def encode_listing(title: str, **fields: Any) -> bytes:
    return encode({"title": title, **fields})


def index_titles(index: SearchIndex, titles: dict[str, str], member: bytes = ANNA) -> None:
    index.add_listings(member, [(sku.encode(), encode_listing(title)) for sku, title in titles.items()], is_new=True)
    index.commit(index.checkpoint + 1)


def search_skus(index: SearchIndex, text: str, limit: int = 20, offset: int = 0) -> list[str]:
    return [hit.sku for hit in index.search(text, limit, offset).hits]


# Matching


def test_all_text_fields_are_searchable(index: SearchIndex) -> None:
    full_listing = encode_listing(
        "Hex bolt",
        brand="Wuerth",
        category=["Hardware", "Fasteners"],
        tags=["galvanised"],
        text="Sold by the hundred.",
        attributes={"thread": "metric"},
        url="https://example.org/unseen",
    )
    index.add_listings(ANNA, [(b"b-1", full_listing), (b"b-2", encode_listing("Nut"))], is_new=True)
    index.commit(1)
    for word in ("hex", "BOLT", "wuerth", "fasteners", "galvanised", "hundred", "thread", "metric"):
        result = index.search(word)
        assert (result.total, [(hit.member_id, hit.sku) for hit in result.hits]) == (1, [(ANNA, "b-1")]), word
        assert result.hits[0].score > 0
    assert search_skus(index, "unseen") == []


def test_title_outranks_description(index: SearchIndex) -> None:
    records = [(b"in-text", encode_listing("Thing", text="lamp")), (b"in-title", encode_listing("Lamp", text="thing"))]
    index.add_listings(ANNA, records, is_new=True)
    index.commit(1)
    assert search_skus(index, "lamp") == ["in-title", "in-text"]


def test_search_ignores_case_and_diacritics(index: SearchIndex) -> None:
    titles = {"1": "Müller Straße", "2": "MULLER strasse", "3": "Mu\u0308ller", "4": "Αθήνα", "5": "ёлка", "6": "Łódź"}
    titles |= {"7": "ıstanbul", "8": "SMØRGÅS"}
    index_titles(index, titles)
    for text in ("müller", "MULLER", "mu\u0308ller", "Ｍüller"):
        assert sorted(search_skus(index, text)) == ["1", "2", "3"], text
    assert sorted(search_skus(index, "STRASSE")) == sorted(search_skus(index, "straße")) == ["1", "2"]
    assert search_skus(index, "αθηνα") == ["4"]
    assert search_skus(index, "елка") == ["5"]
    assert search_skus(index, "lodz") == ["6"]
    assert search_skus(index, "ISTANBUL") == search_skus(index, "İstanbul") == ["7"]
    assert search_skus(index, "smorgas") == ["8"]


def test_cjk_text_is_matched_by_character(index: SearchIndex) -> None:
    index_titles(index, {"1": "高級腕時計", "2": "計算機"})
    assert search_skus(index, "時計") == ["1"]
    assert sorted(search_skus(index, "計")) == ["1", "2"]


def test_only_last_word_matches_as_prefix(index: SearchIndex) -> None:
    index_titles(index, {"1": "Cordless drill", "2": "Cord"})
    assert search_skus(index, "dri") == ["1"]
    assert search_skus(index, "cordless dr") == ["1"]
    assert index.search("dri cordless").total == 1  # No listing has both words, so either one matches.
    assert search_skus(index, "dri") == ["1"]
    assert search_skus(index, "cord") == ["2", "1"]  # An exact word outranks a prefix match.


def test_all_words_are_required_unless_nothing_matches(index: SearchIndex) -> None:
    index_titles(index, {"1": "red bolt", "2": "red nut", "3": "blue bolt"})
    assert search_skus(index, "red bolt") == ["1"]
    assert sorted(search_skus(index, "red washer")) == ["1", "2"]
    assert search_skus(index, "washer") == []
    assert search_skus(index, "bolt -- red !") == ["1"]


def test_overlong_word_does_not_hide_other_words(index: SearchIndex) -> None:
    index_titles(index, {"1": "bolt " + "x" * 200})
    assert search_skus(index, "x" * 200 + " bolt") == search_skus(index, "bolt " + "x" * 200) == ["1"]


def test_words_can_match_in_different_fields(index: SearchIndex) -> None:
    index.add_listings(
        ANNA, [(b"1", encode_listing("Drill", brand="Bosch")), (b"2", encode_listing("Drill"))], is_new=True
    )
    index.commit(1)
    assert search_skus(index, "bosch drill") == ["1"]


def test_exact_code_matches_rank_first(index: SearchIndex) -> None:
    repeated_code = "A-100 " * 50
    records: Records = [
        (b"noise", encode_listing(repeated_code, text=repeated_code)),
        (b"A-100", encode_listing("Quiet thing", gtin="4006381333931", mpn="GSR 18V-60")),
        (b"A-1000", encode_listing("Another")),
    ]
    index.add_listings(ANNA, records, is_new=True)
    index.commit(1)
    for text in ("A-100", "a100", " a-100 ", "A 100"):
        assert search_skus(index, text)[0] == "A-100", text
    for text in ("4006381333931", "04006381333931", "400-6381-33393-1", "gsr18v60", "GSR 18V-60"):
        assert search_skus(index, text)[:1] == ["A-100"], text
    assert search_skus(index, "quiet 4006381333931") == ["A-100"]


# Unusual input


def test_operators_are_treated_as_text(index: SearchIndex) -> None:
    index_titles(index, {"1": "title bolt", "2": "nut"})
    assert search_skus(index, 'title:"bolt"') == ["1"]
    assert sorted(search_skus(index, "bolt OR nut")) == ["1", "2"]
    assert search_skus(index, "bolt AND NOT title") == ["1"]  # "and" and "not" are ordinary words with no matches.
    assert search_skus(index, "*") == []
    assert search_skus(index, "b*") == ["1"]


@pytest.mark.parametrize(
    "text",
    [
        "bolt " * 20_000,
        "x" * 100_000,
        " " * 100_000 + "bolt",
        "(" * 100_000,
        ("a" * 63 + " ") * 2_000,
        "\ufdfa" * 50_000,
        "\u0301" * 100_000,
        "a\u0301" * 100_000,
        "時" * 100_000,
        " ".join("".join(pair) for pair in itertools.product("abcdefgh", repeat=2)),
    ],
    ids=lambda text: ascii(text[:4]),
)
@pytest.mark.timeout(20)
def test_very_long_query_is_truncated(index: SearchIndex, text: str) -> None:
    index_titles(index, {"1": "bolt", "2": "時計"})
    assert index.search(text).total <= 2


def test_only_start_of_long_query_is_used(tmp_path: Path) -> None:
    index = SearchIndex(tmp_path / "index")
    index.add_listings(ANNA, [(b"1", encode({"title": "Saw"}))], is_new=True)
    index.commit(1)
    index.close()
    for padding, max_repeats in (("zz-", 15), ("?", 496)):
        assert index.search(padding * max_repeats + " saw").total == 1
        assert index.search(padding * (max_repeats + 4) + " saw").total == 0


def test_tantivy_query_syntax_is_not_interpreted(tmp_path: Path) -> None:
    index = SearchIndex(tmp_path / "index")
    index.add_listings(ANNA, [(b"1", encode({"title": "Hand saw"})), (b"2", encode({"title": "Saw"}))], is_new=True)
    index.commit(1)
    index.close()
    assert index.search("+hand saw").hits == index.search("hand saw").hits
    assert index.search("*").total == index.search("title:[a TO z]").total == 0


@settings(max_examples=400, deadline=None)
@given(
    text=st.text(alphabet=st.characters(codec=None), max_size=60)
    | st.text(alphabet="ab -'\"()[]{}*?:^~\\/+!&|\0\n\u200f\u202e\ud800😀", max_size=30),
    limit=st.integers(-5, 30),
    offset=st.integers(-5, 30),
)
@example(text="\ud800", limit=1, offset=0)
@example(text="\0", limit=1, offset=0)
@example(text="a", limit=0, offset=10**9)
@example(text="a", limit=10**30, offset=0)
def test_arbitrary_text_returns_valid_result(populated_index: SearchIndex, text: str, limit: int, offset: int) -> None:
    result = populated_index.search(text, limit, offset)
    assert 0 <= len(result.hits) <= max(limit, 0)
    assert len(result.hits) <= result.total <= 40
    assert all(type(hit) is ListingHit for hit in result.hits)


@pytest.fixture(scope="module")
def populated_index(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SearchIndex]:
    search_index = SearchIndex(tmp_path_factory.mktemp("odd"))
    index_titles(search_index, {f"ab-{n}": f"a ab b{n} 😀 שלום" for n in range(40)})
    yield search_index
    search_index.close()


@settings(max_examples=200, deadline=None)
@given(
    key=st.text(st.characters(codec="utf-8", exclude_categories=["Cc"]), min_size=1, max_size=16)
    .map(str.strip)
    .filter(bool),
    title=st.text(st.characters(codec="utf-8", exclude_categories=["Cc"]), min_size=1, max_size=40),
)
def test_arbitrary_listing_is_indexed_and_found_by_sku(reusable_index: SearchIndex, key: str, title: str) -> None:
    reusable_index.retain_listings(ANNA, "", None, {}, NO_CONTEXT)
    reusable_index.add_listings(ANNA, [(key.encode(), encode_listing(title))], is_new=True)
    reusable_index.commit(1)
    assert [hit.sku for hit in reusable_index.search("").hits] == [key]
    parsed = parse_query(key)
    is_exclusion = parsed.excluded and " " in parsed.text  # "a -b" asks for listings without "b".
    if any(char.isascii() and char.isalnum() for char in key) and not is_exclusion:
        assert [hit.sku for hit in reusable_index.search(key).hits] == [key]


@pytest.fixture(scope="module")
def reusable_index(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SearchIndex]:
    search_index = SearchIndex(tmp_path_factory.mktemp("odd-put"))
    yield search_index
    search_index.close()


@pytest.mark.parametrize(
    "broken",
    [
        b"",
        b"no map",
        encode([]),
        encode({"text": "no title"}),
        encode({"title": 5}),
        encode_listing("bolt", price_minor=-1),
        encode_listing("bolt", price_minor=2**64 - 1),
        encode_listing("bolt", pack_milli=0),
        encode_listing("bolt", gtin="-96385074"),
        encode_listing("bolt", gtin="9" * 20),
        encode_listing("bolt", category="Tools"),
        encode_listing("bolt", attributes={"size": 5}),
    ],
)
def test_invalid_listing_is_skipped(index: SearchIndex, broken: bytes) -> None:
    assert (
        index.add_listings(
            ANNA, [(b"1", broken), (b"2", encode_listing("bolt")), (b"\xff", encode_listing("bolt"))], is_new=True
        )
        == 2
    )
    index.commit(1)
    assert search_skus(index, "") == ["2"]


def test_unit_price_overflow_does_not_prevent_indexing(index: SearchIndex) -> None:
    expensive = encode_listing("saffron", price_minor=10**15, currency="EUR", unit="GRM", pack_milli=1)
    assert index.add_listings(ANNA, [(b"1", expensive)], is_new=True) == 0
    index.commit(1)
    assert search_skus(index, "saffron") == ["1"]


def test_engine_error_is_not_treated_as_invalid_listing(index: SearchIndex, monkeypatch: pytest.MonkeyPatch) -> None:
    class FullDiskWriter:
        def add_json(self, entry: str) -> int:
            raise ValueError("no space left on device")

    monkeypatch.setattr(index, "_writer", FullDiskWriter())
    with pytest.raises(ValueError, match="no space"):
        index.add_listings(ANNA, [(b"1", encode_listing("bolt"))], is_new=True)
    monkeypatch.undo()


# Ordering and pagination


def test_tie_order_is_independent_of_insertion_order(tmp_path: Path) -> None:
    records: Records = [(f"sku-{n}".encode(), encode_listing("equal words")) for n in range(700)]
    orders = []
    for number in range(3):
        shuffled = records[:]
        random.Random(number).shuffle(shuffled)
        index = SearchIndex(tmp_path / str(number))
        for start in range(0, 700, 250):
            index.add_listings(ANNA, shuffled[start : start + 250], is_new=True)
            index.commit(start)
        pages = [search_skus(index, "equal", 50, offset) for offset in range(0, 700, 50)]
        unfiltered = [search_skus(index, "", 50, offset) for offset in range(0, 700, 50)]
        orders.append((pages, unfiltered))
        assert sorted(itertools.chain(*pages)) == sorted(key.decode() for key, _ in records)
        assert sorted(itertools.chain(*unfiltered)) == sorted(key.decode() for key, _ in records)
        index.close()
    assert orders[0] == orders[1] == orders[2]


def test_limit_and_offset_are_bounded(index: SearchIndex) -> None:
    index_titles(index, {f"{n}": "bolt" for n in range(5)})
    assert len(search_skus(index, "bolt", 2)) == 2
    assert search_skus(index, "bolt", 2, 4) == search_skus(index, "bolt", 5)[4:]
    assert index.search("bolt", 0).total == 5
    assert index.search("bolt", 5, MAX_RESULT_WINDOW) == index.search("bolt", 5, 10**12)
    assert index.search("bolt", 5, MAX_RESULT_WINDOW).total == 5


def test_empty_query_matches_all_listings(index: SearchIndex) -> None:
    index.commit(3)
    assert index.search("") == index.search("bolt")
    assert index.search("").total == 0  # The checkpoint document is not a listing.
    index_titles(index, {"1": "bolt", "2": "nut"})
    assert index.search(" \n").total == 2


# Updates


def test_put_replaces_and_remove_deletes(index: SearchIndex) -> None:
    index_titles(index, {"1": "old bolt", "2": "old nut"})
    index_titles(index, {"1": "old bolt"}, BERT)
    index.add_listings(ANNA, [(b"1", encode_listing("new bolt")), (b"1", encode_listing("newer bolt"))], is_new=False)
    index.commit(5)
    assert [(hit.member_id, hit.sku) for hit in index.search("old bolt").hits] == [(BERT, "1")]
    assert (search_skus(index, "newer"), index.search("").total) == (["1"], 3)
    index.remove_listings(ANNA, [b"1", b"never there"])
    index.commit(6)
    assert (search_skus(index, "newer"), index.search("").total) == ([], 2)
    index.retain_listings(BERT, "", None, {}, NO_CONTEXT)
    index.commit(7)
    assert [(hit.member_id, hit.sku) for hit in index.search("").hits] == [(ANNA, "2")]


def test_uncommitted_changes_are_not_searchable(index: SearchIndex) -> None:
    index.add_listings(ANNA, [(b"1", encode_listing("bolt"))], is_new=True)
    assert index.search("bolt").total == 0
    index.commit(1)
    assert index.search("bolt").total == 1


def test_concurrent_searches_see_whole_commits(index: SearchIndex) -> None:
    index_titles(index, {"0": "bolt"})
    done = threading.Event()

    def search() -> set[int]:
        totals = set()
        while not done.is_set():
            totals.add(index.search("bolt").total)
        return totals

    with ThreadPoolExecutor(3) as pool:
        searches = [pool.submit(search) for _ in range(3)]
        for number in range(1, 11):
            index_titles(index, {f"{number}-{n}": "bolt" for n in range(10)})
        done.set()
        seen = set().union(*(future.result() for future in searches))
    assert seen <= set(range(1, 102, 10))  # No partial commit is visible.
    assert index.search("bolt").total == 101


def test_member_id_must_be_twenty_bytes(index: SearchIndex) -> None:
    with pytest.raises(ValueError, match="20 bytes"):
        index.add_listings(b"short", [], is_new=True)


# Checkpoints, crashes and corruption


def test_checkpoint_and_listings_survive_reopening(tmp_path: Path) -> None:
    index = SearchIndex(tmp_path)
    assert index.checkpoint == 0
    index_titles(index, {"1": "bolt"})
    index.commit(2**40)
    assert index.checkpoint == 2**40
    index.close()
    reopened = SearchIndex(tmp_path)
    assert (reopened.checkpoint, search_skus(reopened, "bolt")) == (2**40, ["1"])
    reopened.commit(2**40 - 1)  # The checkpoint may decrease; its meaning is up to the caller.
    reopened.close()
    assert SearchIndex(tmp_path).checkpoint == 2**40 - 1


CRASH_SCRIPT = """
import os, sys
from pathlib import Path
from coopnode.node.catalog.search.index import SearchIndex
from coopnode.protocol.encoding import encode
bolt = encode({"title": "bolt"})
index = SearchIndex(Path(sys.argv[1]))
index.add_listings(b"A" * 20, [(b"1", bolt)], is_new=True)
index.commit(1)
index.add_listings(b"A" * 20, [(b"2", bolt)], is_new=True)
index.remove_listings(b"A" * 20, [b"1"])
STEP
os._exit(9)
"""


@pytest.mark.parametrize(
    ("step", "mark", "expected"),
    [
        ("", 1, ["1"]),
        # Crash just before the commit: the checkpoint document is lost with the other changes.
        ("index._writer = Dying(index._writer); index.commit(2)", 1, ["1"]),
        # Crash after the commit but before commit() returns.
        ("index._index = Dying(index._index); index.commit(2)", 2, ["2"]),
        ("index.commit(2)", 2, ["2"]),
    ],
    ids=["before", "at commit", "after commit", "later"],
)
def test_crash_keeps_checkpoint_consistent_with_listings(
    tmp_path: Path, step: str, mark: int, expected: list[str]
) -> None:
    crash_helper = """
class Dying:
    def __init__(self, inner): self.inner = inner
    def __getattr__(self, name): return getattr(self.inner, name)
    def commit(self): os._exit(9)
    def reload(self): os._exit(9)
"""
    script = CRASH_SCRIPT.replace("STEP", crash_helper + step)
    process = subprocess.run([sys.executable, "-c", script, str(tmp_path)], check=False)
    assert process.returncode == 9
    index = SearchIndex(tmp_path)
    assert (index.checkpoint, search_skus(index, "bolt"), index.search("").total) == (mark, expected, 1)
    index.close()


def create_closed_index(path: Path) -> list[Path]:
    index = SearchIndex(path)
    index_titles(index, {f"{n}": f"bolt number{n}" for n in range(50)})
    index.close()
    return sorted(file for file in (path / "tantivy").iterdir() if not file.name.startswith("."))


@pytest.mark.parametrize("damage", ["empty", "half", "noise", "gone"])
def test_corrupt_index_is_reset(tmp_path: Path, damage: str) -> None:
    for number, name in enumerate(file.suffix for file in create_closed_index(tmp_path / "model")):
        file = next(file for file in create_closed_index(tmp_path / str(number)) if file.suffix == name)
        original = file.read_bytes()
        if damage == "gone":
            file.unlink()
        else:
            corrupted = {
                "empty": b"",
                "half": original[: len(original) // 2],
                "noise": random.Random(1).randbytes(len(original)),
            }
            file.write_bytes(corrupted[damage])
        index = SearchIndex(tmp_path / str(number))
        assert (index.checkpoint, index.search("").total) == (0, 0), name
        index_titles(index, {"1": "bolt"})
        assert search_skus(index, "bolt") == ["1"]
        index.close()


@pytest.mark.parametrize("version", ["0", "", "\xff"])
def test_index_with_other_format_version_is_reset(tmp_path: Path, version: str) -> None:
    create_closed_index(tmp_path)
    (tmp_path / "format").write_bytes(version.encode("latin-1"))
    index = SearchIndex(tmp_path)
    assert (index.checkpoint, index.search("").total) == (0, 0)
    index.close()


def test_locked_index_is_not_reset(tmp_path: Path) -> None:
    index = SearchIndex(tmp_path)
    index_titles(index, {"1": "bolt"})
    with pytest.raises(ValueError, match="LockBusy"):
        SearchIndex(tmp_path)
    index_titles(index, {"2": "bolt"})
    assert index.search("bolt").total == 2
    index.close()


def test_corruption_found_by_search_resets_index_on_reopen(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    index = SearchIndex(tmp_path)
    index_titles(index, {"1": "bolt"})

    def fail(*_: object) -> None:
        raise ValueError("Data corrupted")

    with monkeypatch.context() as patch:
        patch.setattr("coopnode.node.catalog.search.index.SearchExecutor", fail)
        with pytest.raises(CorruptIndexError, match="being rebuilt"):
            index.search("bolt")
    index.close()
    reopened = SearchIndex(tmp_path)
    assert reopened.checkpoint == 0
    reopened.close()
