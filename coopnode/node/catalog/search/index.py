"""Tantivy full-text index over all listings.

The index can always be rebuilt from the database, and its query language is never exposed. It records how far it has
followed the database in a checkpoint document that is replaced in the same commit as the listings, so the two stay
consistent after a crash.

One thread writes and any number search. A search sees the last complete commit.
"""

from __future__ import annotations

import shutil
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import NamedTuple, TypeVar

import tantivy
from tantivy import Document, Query

from coopnode.common.errors import NodeError
from coopnode.node.catalog.models import (
    ListingHit,
    ListingHits,
    OfferHit,
    ProductCode,
    ProductHit,
    SearchQuery,
    SearchResults,
)
from coopnode.node.catalog.search import documents as search_documents
from coopnode.node.catalog.search import engine, facets, filters, suggestions
from coopnode.node.catalog.search.documents import (
    CHECKPOINT,
    CHECKPOINT_KEY,
    DIGEST,
    KEY,
    POSITION,
    QUICK_TERM,
    SELLER,
    TERMS,
)
from coopnode.node.catalog.search.executor import SearchExecutor
from coopnode.node.catalog.search.ranking import SCORE_SCALE
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.seller_context import NO_CONTEXT, SellerContext
from coopnode.node.catalog.search.tokenizer import normalize_code
from coopnode.node.catalog.search.vocabulary import Vocabulary
from coopnode.node.catalog.seller_share import get_seller_share, share_first_page
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES

INDEX_FORMAT = "16"
"""Increment whenever an older index would give wrong results, such as after a schema or normalization change."""

WRITER_HEAP_BYTES = 30_000_000
WRITER_THREADS = 1
_BATCH_SIZE = 250
MAX_RESULT_WINDOW = 10_000
"""Maximum offset plus limit. Larger result sets need a narrower query or an export."""

ResultT = TypeVar("ResultT")
DocumentBuilder = Callable[[Sequence[tuple[bytes, bytes]]], list[str]]
"""Turns one seller's listings, given as (key, encoded value), into documents. Raises if any of them is invalid."""


class RangeDifference(NamedTuple):
    """The listings, as (key, encoded value), that a part of the index lacks."""

    new: list[tuple[bytes, bytes]]
    """Those that had no document, or a quick one."""
    changed: list[tuple[bytes, bytes]]


class CorruptIndexError(Exception):
    """The index files are unreadable. The next open creates an empty index, which is refilled from the database."""


class IndexFormatError(CorruptIndexError):
    """The index was written by another version, and must be rebuilt."""


class SearchIndex:
    """A search index in one directory. Changes become durable and visible on `commit`."""

    def __init__(self, path: Path, *, writable: bool = True) -> None:
        """Open or create the index at *path*, discarding one that is corrupt or has another format.

        If not *writable*, open the index of a running writer process; only searches and `refresh` are then allowed, and
        CorruptIndexError is raised if it cannot be read.
        """
        self._directory = path / "tantivy"
        self._format_file = path / "format"
        self._writable = writable
        self.analysis_directory = path / "analysis"
        """For `analysis_cache`. It is discarded together with the index."""
        self.snapshot_id = b""
        """Changes after searches have begun to see another commit or merge."""
        self.is_dirty = False
        """Whether listings have been added or removed since the last commit."""
        self.is_corrupt = False
        """Whether a search has detected corruption, which requires a rebuild."""
        if writable:
            self._index, self._checkpoint = self._open_or_create()
            self._writer = self._index.writer(WRITER_HEAP_BYTES, WRITER_THREADS)
        else:
            self._index = self._open_read_only()
            self._checkpoint = 0
        self._vocabulary = Vocabulary(self._index.searcher())

    @property
    def checkpoint(self) -> int:
        """The sequence number of the last database change committed to the index, or 0 for a new index."""
        return self._checkpoint

    @property
    def listing_count(self) -> int:
        """The number of listings at the last commit."""
        return max(self._vocabulary.searcher.num_docs - 1, 0)

    @property
    def unranked_count(self) -> int:
        """The number of listings that had only a quick document at the last commit."""
        return self._vocabulary.unranked_count

    def count_unranked(self) -> dict[bytes, int]:
        """Return `unranked_count` by member ID, without zeros."""
        if not self.unranked_count:
            return {}
        query = engine.match_term(TERMS, QUICK_TERM)
        counts = self._run_guarded(lambda words: facets.count_values(words.searcher, query, [SELLER]))
        return {bytes.fromhex(seller): count for seller, count in counts[SELLER].items()}

    def add_listings(
        self,
        member_id: bytes,
        records: Iterable[tuple[bytes, bytes]],
        *,
        is_new: bool,
        seller: SellerContext = NO_CONTEXT,
        on_error: Callable[[bytes, Exception], None] = lambda *_: None,
        build: DocumentBuilder | None = None,
    ) -> int:
        """Index a member's listings, given as (key, encoded value), and return the number of skipped ones.

        *on_error* gets the key of each listing that is invalid or raises. Set *is_new* only if none of them is in the
        index yet; it saves time by not deleting their old versions. *build* is tried first.
        """
        if len(member_id) != MEMBER_ID_BYTES:
            raise ValueError(f"a member ID must be {MEMBER_ID_BYTES} bytes long")
        remaining = iter(dict(records).items())
        skipped_count = 0
        for rows in iter(lambda: list(islice(remaining, _BATCH_SIZE)), []):
            try:
                documents = build(rows) if build else search_documents.build_documents(member_id, rows, seller)
            except Exception:
                documents = []
                for row in rows:
                    try:
                        documents += search_documents.build_documents(member_id, [row], seller)
                    except Exception as error:
                        on_error(row[0], error)
            if not is_new:
                self.remove_listings(member_id, (key for key, _ in rows))
            self.is_dirty = True
            for document in documents:
                self._writer.add_json(document)
            skipped_count += len(rows) - len(documents)
        return skipped_count

    def count_listings(self, member_id: bytes) -> int:
        """Return the number of a member's listings at the last commit."""
        query = engine.match_term(SELLER, member_id.hex())
        return self._run_guarded(lambda words: engine.count_matches(words.searcher, query))

    def remove_listings(self, member_id: bytes, keys: Iterable[bytes]) -> None:
        """Remove listings of a member. Unknown keys are ignored."""
        if terms := [member_id + key for key in keys]:
            self._delete(engine.match_terms(KEY, terms))

    def retain_listings(
        self, member_id: bytes, start: str, end: str | None, rows: Mapping[bytes, bytes], seller: SellerContext
    ) -> RangeDifference:
        """Keep only the full documents of *rows* in a part of a member's catalog, and return what is then missing.

        The part has the keys whose hex SHA-256 is at least *start* and below *end*. Its changes must be committed.
        Raises CorruptIndexError.
        """
        positions = engine.match_range(POSITION, _to_position(start), None if end is None else _to_position(end) - 1)
        part = engine.combine([engine.match_term(SELLER, member_id.hex()), positions])
        return self._run_guarded(lambda _: self._retain(member_id, part, rows, seller))

    def _retain(
        self, member_id: bytes, part: Query, rows: Mapping[bytes, bytes], seller: SellerContext
    ) -> RangeDifference:
        searcher = self._vocabulary.searcher
        limit = 2 * len(rows) + 1
        addresses = [address for _, address in searcher.search(part, limit, count=False).hits]
        if len(addresses) == limit:  # Most are gone, perhaps millions.
            self._delete(part)
            return RangeDifference([], list(rows.items()))
        indexed = dict(zip(searcher.fast_field_values(DIGEST, addresses), addresses, strict=True)) if addresses else {}
        if indexed.pop(None, None) is not None:
            self._delete(engine.combine([part, engine.match_term(TERMS, QUICK_TERM)]))
        if not indexed:
            return RangeDifference(list(rows.items()), [])
        digests = search_documents.compute_digests(rows.items(), seller)
        missing = [row for row, digest in zip(rows.items(), digests, strict=True) if indexed.pop(digest, None) is None]
        outdated = {bytes(searcher.doc(address)[KEY][0])[MEMBER_ID_BYTES:] for address in indexed.values()}
        self.remove_listings(member_id, outdated)
        return RangeDifference(
            [row for row in missing if row[0] not in outdated], [row for row in missing if row[0] in outdated]
        )

    def commit(self, checkpoint: int) -> None:
        """Atomically make all pending changes durable and visible.

        *checkpoint* is stored with them: the sequence number of the last database change that is indexed.
        """
        self._delete(engine.match_term(KEY, CHECKPOINT_KEY))
        document = Document()
        document.add_bytes(KEY, CHECKPOINT_KEY)
        document.add_unsigned(CHECKPOINT, checkpoint)
        self._writer.add_document(document)
        self._writer.commit()
        self.refresh()
        self._checkpoint = checkpoint
        self.is_dirty = False

    def refresh(self) -> None:
        """Reload the searcher to pick up merged segments and release the old files."""
        meta = (self._directory / "meta.json").read_bytes()
        if meta != self.snapshot_id:  # A new vocabulary has to expand every word again.
            self._index.reload()
            self._vocabulary = self._run_guarded(lambda _: Vocabulary(self._index.searcher()))
            self.snapshot_id = meta

    def close(self) -> None:
        """Release the directory, discarding uncommitted changes."""
        if self._writable:
            self._writer.wait_merging_threads()

    def search(
        self, search: SearchQuery | str, limit: int = 20, offset: int = 0, exclusions: RankingContext | None = None
    ) -> ListingHits:
        """Return the listings that match a query or text, not grouped by product. An empty text matches everything.

        Any string is valid. *exclusions* names what is hidden. Raises CorruptIndexError.
        """
        first = max(offset, 0)
        last = min(max(offset, 0) + max(limit, 0), MAX_RESULT_WINDOW)
        query = SearchQuery(search) if isinstance(search, str) else search
        context = exclusions or RankingContext()
        total, offers = self._run_guarded(lambda words: SearchExecutor(words, query, context).list_offers(first, last))
        return ListingHits(total, tuple(ListingHit(hit.member_id, hit.sku, hit.score / SCORE_SCALE) for hit in offers))

    def search_products(self, search: SearchQuery, ranking_context: RankingContext) -> SearchResults:
        """Return one page of products. Raises InvalidInputError for a malformed cursor, or CorruptIndexError."""
        return self._run_guarded(lambda words: SearchExecutor(words, search, ranking_context).execute())

    def find_offers(
        self, product_id: int, search: SearchQuery, ranking_context: RankingContext
    ) -> tuple[OfferHit, ...]:
        """Return all offers of the product with this ID."""
        return self._run_guarded(lambda words: SearchExecutor(words, search, ranking_context).find_offers(product_id))

    def find_namesakes(self, listing: ListingRecord, limit: int, ranking_context: RankingContext) -> list[ProductHit]:
        """Return products that may equal a listing under another ID, without searching for its words."""
        search = SearchQuery(limit=limit, is_lookup=True)
        return self._run_guarded(lambda words: SearchExecutor(words, search, ranking_context).find_namesakes(listing))

    def list_family(self, family_id: int, limit: int) -> list[str]:
        """Return the SKUs of up to *limit* variants of one product. Raises CorruptIndexError."""
        return [
            sku for _, sku in self._list_keys(engine.match_term(TERMS, search_documents.family_term(family_id)), limit)
        ]

    def sample_category(self, path: tuple[str, ...], limit: int, exclusions: RankingContext) -> list[tuple[bytes, str]]:
        """Return (seller, SKU) for any *limit* listings in a category, unranked. Raises CorruptIndexError."""
        category = engine.match_term(TERMS, search_documents.category_term(path))
        hidden = filters.build_exclusions(exclusions.hidden, exclusions.hidden_listings)
        return self._list_keys(engine.combine([category], (), hidden), limit)

    def _list_keys(self, query: Query, limit: int) -> list[tuple[bytes, str]]:
        def run_search(vocabulary: Vocabulary) -> list[tuple[bytes, str]]:
            hits = vocabulary.searcher.search(query, limit, count=False).hits
            keys = (bytes(vocabulary.searcher.doc(address)[KEY][0]) for _, address in hits)
            return [(key[:MEMBER_ID_BYTES], key[MEMBER_ID_BYTES:].decode()) for key in keys]

        return self._run_guarded(run_search)

    def find_by_code(self, wanted: ProductCode, limit: int) -> list[tuple[bytes, str]]:
        """Return (seller, SKU) for up to *limit* listings with a code, even hidden ones. Raises CorruptIndexError."""
        code = normalize_code(wanted.code)
        term = search_documents.gtin_term(code) if wanted.is_gtin else search_documents.code_term(code)
        sellers = [] if wanted.seller is None else [engine.match_term(SELLER, wanted.seller.hex())]
        query = engine.combine([engine.match_term(TERMS, term), *sellers])

        def run_search(vocabulary: Vocabulary) -> list[tuple[bytes, str]]:
            keys: list[tuple[bytes, str]] = []
            remaining = query
            for _ in range(limit // get_seller_share(limit)):
                hits = vocabulary.searcher.search(remaining, limit, count=False).hits
                stored = (bytes(vocabulary.searcher.doc(address)[KEY][0]) for _, address in hits)
                batch = [(key[:MEMBER_ID_BYTES], key[MEMBER_ID_BYTES:].decode()) for key in stored]
                keys += batch
                counts = Counter(member_id.hex() for member_id, _ in batch)
                crowding = [seller for seller, count in counts.items() if count > get_seller_share(limit)]
                if len(batch) < limit or not crowding:
                    break
                remaining = engine.exclude_sellers(remaining, crowding)
            return share_first_page(list(dict.fromkeys(keys)), limit, lambda key: key[0])[:limit]

        return self._run_guarded(run_search)

    def suggest(self, text: str, limit: int, ranking_context: RankingContext) -> list[str]:
        """Return up to *limit* completions of a search text, each of which has results. Raises CorruptIndexError."""
        return self._run_guarded(lambda words: suggestions.complete_text(words, text, limit, ranking_context))

    def _run_guarded(self, run_search: Callable[[Vocabulary], ResultT]) -> ResultT:
        try:
            return run_search(self._vocabulary)
        except BaseException as error:
            if isinstance(error, NodeError) or not _is_corruption_error(error):
                raise
            self.is_corrupt = True
            if self._writable:
                self._format_file.unlink(missing_ok=True)
            raise CorruptIndexError("The search index is being rebuilt. Please try again in a minute.") from error

    def _delete(self, query: Query) -> None:
        self.is_dirty = True
        self._writer.delete_documents_by_query(query)

    def _open_or_create(self) -> tuple[tantivy.Index, int]:
        try:
            if self._format_file.read_text() == INDEX_FORMAT:
                index = self._open()
                return index, _read_checkpoint(index.searcher())
        except BaseException as error:
            if not _is_corruption_error(error):
                raise
        # Remove the format file first and write it last, so that a crash in between leaves an index marked invalid.
        self._format_file.unlink(missing_ok=True)
        for directory in (self._directory, self.analysis_directory):
            shutil.rmtree(directory, ignore_errors=True)
        self._directory.mkdir(parents=True)
        index = self._open()
        self._format_file.write_text(INDEX_FORMAT)
        return index, 0

    def _open_read_only(self) -> tantivy.Index:
        try:
            if self._format_file.read_text() == INDEX_FORMAT:
                return self._open()
        except (OSError, ValueError) as error:
            raise CorruptIndexError("The search index cannot be read.") from error
        raise IndexFormatError("The search index has an incompatible format.")

    def _open(self) -> tantivy.Index:
        index = tantivy.Index(engine.SCHEMA, str(self._directory))
        index.config_reader("manual")  # commit() reloads explicitly, so no thread has to watch the directory.
        index.reload()
        return index


def _to_position(hash_prefix: str) -> int:
    return int(hash_prefix.ljust(16, "0")[:16], 16)


def _is_corruption_error(error: BaseException) -> bool:
    # A Rust panic is not an Exception subclass, and its class cannot be imported.
    return isinstance(error, OSError | ValueError | RuntimeError) or type(error).__name__ == "PanicException"


def _read_checkpoint(searcher: tantivy.Searcher) -> int:
    """Return the sequence number of the last indexed database change, as stored in the index.

    Also reads a listing from the index as a check, so that most corruption is detected at startup.
    """
    for _, address in searcher.search(Query.all_query(), 2).hits:
        searcher.doc(address)
    engine.count_matches(searcher, engine.match_term(TERMS, QUICK_TERM))
    result = searcher.search(engine.match_term(KEY, CHECKPOINT_KEY), 1)
    return int(searcher.doc(result.hits[0][1])[CHECKPOINT][0]) if result.hits else 0
