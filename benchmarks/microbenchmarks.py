"""Single-process benchmarks with baselines: trie, verification, record reads and search."""

from __future__ import annotations

import hashlib
import random
import sqlite3
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import tantivy
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from benchmarks.listing_generator import ListingGenerator
from benchmarks.results import BenchmarkResult
from coopnode.node.catalog.search.index import SearchIndex
from coopnode.node.storage import Database, Transaction, open_database
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import proof, records, trie
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.crypto import identity, keys, signing

SEED = bytes(range(32))
COOP_ID = hashlib.sha256(b"benchmark").digest()


def measure_rate(
    work: Callable[[], object], count: int, repeat: int = 3, clock: Callable[[], float] = time.perf_counter
) -> float:
    """Return the best rate per second over *repeat* runs of *work*, which performs *count* operations."""
    best = 0.0
    for _ in range(repeat):
        started = clock()
        work()
        best = max(best, count / (clock() - started))
    return best


def make_signed_head(state_root: bytes = bytes(32)) -> tuple[SignedHead, identity.MemberIdentity]:
    """Return a signed head and its author's identity."""
    body = identity.encode_identity_body(
        seq=0,
        prev=None,
        rotation=[keys.derive_public_key(SEED)],
        key=keys.derive_public_key(SEED),
        epoch=0,
        next_hash=None,
        signer_key=keys.derive_public_key(SEED),
    )
    author = identity.resolve_identity(
        [identity.decode_identity_statement(signing.sign_object("identity", signing.NO_COOP, body, SEED).to_bytes())]
    )
    head_body = catalog_head.encode_head_body(
        stream=StreamId(author.member_id, 0),
        version=StreamVersion(0, 1_700_000_000_000_000),
        instance=bytes(8),
        prev=bytes(32),
        state_root=state_root,
        record_count=1,
        record_bytes=1,
    )
    return catalog_head.decode_head(
        signing.sign_object(catalog_head.HEAD_DOMAIN, COOP_ID, head_body, SEED).to_bytes()
    ), author


def benchmark_head_verification() -> Iterator[BenchmarkResult]:
    """Measure heads verified per second against a bare signature check."""
    head, author = make_signed_head()
    data = head.signed.to_bytes()
    iterations = 2_000

    def verify_heads() -> None:
        for _ in range(iterations):
            catalog_head.verify_head(catalog_head.decode_head.__wrapped__(data), COOP_ID, author)

    baseline = measure_bare_signature_rate(
        signing.build_signing_input(catalog_head.HEAD_DOMAIN, COOP_ID, head.signed.body)
    )
    yield BenchmarkResult(
        "head verification", measure_rate(verify_heads, iterations), "heads/s", baseline, "bare Ed25519 verify", {}
    )


def measure_bare_signature_rate(
    message: bytes = bytes(300), iterations: int = 2_000, clock: Callable[[], float] = time.perf_counter
) -> float:
    """Return the signatures per second that the crypto library verifies."""
    private = Ed25519PrivateKey.from_private_bytes(SEED)
    public = private.public_key()
    signature = private.sign(message)

    def verify_all() -> None:
        for _ in range(iterations):
            public.verify(signature, message)

    return measure_rate(verify_all, iterations, clock=clock)


def benchmark_record_verification(count: int = 20_000) -> Iterator[BenchmarkResult]:
    """Measure records validated per second against bare MessagePack decoding."""
    import msgpack

    rows = list(ListingGenerator(1).generate_listings(count))

    def read_all() -> None:
        for key, value in rows:
            records.decode_record(LISTING, key, value)

    def unpack_all() -> None:
        for _, value in rows:
            msgpack.unpackb(value)

    baseline = measure_rate(unpack_all, count)
    yield BenchmarkResult(
        "record verification", measure_rate(read_all, count), "records/s", baseline, "bare MessagePack unpack", {}
    )


def benchmark_trie_updates(count: int, changes: int = 1_000) -> Iterator[BenchmarkResult]:
    """Measure *changes* random updates to a stored trie of *count* records."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        database = open_database(Path(directory) / "node.db")
        stream = StreamId(bytes(20), 0)
        value = bytes(300)
        rng = random.Random(3)

        # Insert in key-hash order, as an import does, so that each chunk is written once.
        order = sorted(range(count), key=lambda index: hashlib.sha256(b"%d" % index).digest())
        for start in range(0, count, 16_384):
            batch = order[start : start + 16_384]
            database.write(
                lambda tx, batch=batch: tx.catalogs.apply_deltas(  # type: ignore[misc]
                    tx.catalogs.get_or_create_stream(stream), {LISTING: {b"%d" % index: value for index in batch}}
                )
            )

        best = float("inf")
        for attempt in range(3):
            edits: dict[bytes, bytes | None] = {
                b"%d" % rng.randrange(count): rng.randbytes(300) for _ in range(changes)
            }
            started = time.perf_counter()
            database.write(
                lambda tx, edits=edits: tx.catalogs.apply_deltas(  # type: ignore[misc]
                    tx.catalogs.get_or_create_stream(stream), {LISTING: edits}
                )
            )
            if attempt:  # Skip the first run, which loads the outline from disk.
                best = min(best, time.perf_counter() - started)
        database.close()
        baseline = measure_bare_upsert_rate(Path(directory) / "bare.db", count, changes)
        params = {"records": count, "changes": changes}
        yield BenchmarkResult(
            "trie update, durable", changes / best, "changes/s", baseline, "bare SQLite upsert, durable", params
        )


def measure_bare_upsert_rate(path: Path, count: int, changes: int) -> float:
    """Return upserts per second into a plain table of the same size, with one commit."""
    rng = random.Random(3)
    connection = sqlite3.connect(path, isolation_level=None)
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA synchronous = FULL")
    connection.execute("CREATE TABLE row (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID")
    connection.execute("BEGIN")
    connection.executemany("INSERT INTO row VALUES (?, ?)", ((b"%d" % index, bytes(300)) for index in range(count)))
    connection.execute("COMMIT")
    best = float("inf")
    for attempt in range(3):
        rows = [(b"%d" % rng.randrange(count), rng.randbytes(300)) for _ in range(changes)]
        started = time.perf_counter()
        connection.execute("BEGIN")
        connection.executemany("INSERT OR REPLACE INTO row VALUES (?, ?)", rows)
        connection.execute("COMMIT")
        if attempt:
            best = min(best, time.perf_counter() - started)
    connection.close()
    return changes / best


def benchmark_reads(count: int) -> Iterator[BenchmarkResult]:
    """Measure record lookups, proofs and text queries with *count* listings."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        database = open_database(Path(directory) / "node.db")
        head, _ = make_signed_head()
        stream = head.stream
        generator = ListingGenerator(5)
        rows = dict(generator.generate_listings(count))
        stream_state = database.write(
            lambda tx: tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(stream), {LISTING: rows})[0]
        )
        rng = random.Random(1)
        lookup_keys = rng.choices(sorted(rows), k=2_000)

        def get_all() -> None:
            for key in lookup_keys:
                database.read(lambda tx, key=key: tx.catalogs.get(stream, LISTING, key))  # type: ignore[misc]

        baseline = measure_bare_select_rate(Path(directory) / "bare.db", rows, lookup_keys)
        params: dict[str, Any] = {"listings": count}
        yield BenchmarkResult(
            "single record by key",
            measure_rate(get_all, len(lookup_keys)),
            "reads/s",
            baseline,
            "bare SQLite select",
            params,
        )
        yield from benchmark_proofs(database, stream_state, head, lookup_keys[:200], params)
        database.close()
        yield from benchmark_indexing_and_queries(Path(directory) / "index", stream.member_id, rows, generator, params)


def benchmark_proofs(
    database: Database, stream_state: StreamState, head: SignedHead, lookup_keys: list[bytes], params: dict[str, Any]
) -> Iterator[BenchmarkResult]:
    """Measure the rates of building and verifying proofs, and their size."""
    sizes: list[int] = []
    state = trie.compute_state_root(stream_state.all_summaries)
    signed_head, _ = make_signed_head(state)

    def build_one(tx: Transaction, key: bytes) -> bytes:
        return proof.build_record_proof(
            stream_state.all_summaries,
            LISTING,
            key,
            lambda prefix: tx.catalogs.get_entries(stream_state, LISTING, prefix),
            lambda prefix: tx.catalogs.get_summary(stream_state, LISTING, prefix),
        )

    def build_all() -> None:
        sizes.clear()
        sizes.extend(len(database.read(build_one, key)) for key in lookup_keys)

    yield BenchmarkResult("proof generation", measure_rate(build_all, len(lookup_keys)), "proofs/s", None, "", params)
    built_proofs = [(key, database.read(build_one, key)) for key in lookup_keys]

    def verify_all() -> None:
        for key, encoded in built_proofs:
            proof.verify_record_proof(encoded, signed_head, LISTING, key)

    yield BenchmarkResult(
        "proof verification", measure_rate(verify_all, len(lookup_keys)), "proofs/s", None, "", params
    )
    yield BenchmarkResult("proof size, mean", sum(sizes) / len(sizes), "bytes", None, "", params)


def measure_bare_select_rate(path: Path, rows: dict[bytes, bytes], lookup_keys: list[bytes]) -> float:
    """Return selects per second from a plain table with the same rows."""
    connection = sqlite3.connect(path, isolation_level=None)
    connection.execute("CREATE TABLE row (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID")
    connection.execute("BEGIN")
    connection.executemany("INSERT INTO row VALUES (?, ?)", rows.items())
    connection.execute("COMMIT")

    def select_all() -> None:
        for key in lookup_keys:
            connection.execute("SELECT value FROM row WHERE key = ?", (key,)).fetchone()

    selects_per_s = measure_rate(select_all, len(lookup_keys))
    connection.close()
    return selects_per_s


def benchmark_indexing_and_queries(
    path: Path, member_id: bytes, rows: dict[bytes, bytes], generator: ListingGenerator, params: dict[str, Any]
) -> Iterator[BenchmarkResult]:
    """Measure indexing and one-word queries against bare tantivy."""
    decoded = [(key, records.decode_record(LISTING, key, value)) for key, value in rows.items()]
    index = SearchIndex(path)
    started = time.perf_counter()
    index.add_listings(member_id, rows.items(), is_new=True)
    index.commit(1)
    indexing_rate = len(decoded) / (time.perf_counter() - started)
    queries = [generator.random_words(1) for _ in range(300)]

    def search_all() -> None:
        for query in queries:
            index.search(query, 20, 0)

    query_rate = measure_rate(search_all, len(queries))
    index.close()
    bare_indexing_rate, bare_query_rate = measure_bare_tantivy(decoded, queries)
    yield BenchmarkResult(
        "indexing", indexing_rate, "listings/s", bare_indexing_rate, "bare tantivy, one text field", params
    )
    yield BenchmarkResult("one-word query", query_rate, "queries/s", bare_query_rate, "bare tantivy query", params)


def measure_bare_tantivy(decoded: list[tuple[bytes, dict[str, Any]]], queries: list[str]) -> tuple[float, float]:
    """Return the indexing and query rates of bare tantivy on titles and texts."""
    builder = tantivy.SchemaBuilder()
    builder.add_text_field("text", stored=False)
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        index = tantivy.Index(builder.build(), path=directory)
        writer = index.writer(30_000_000, 1)
        started = time.perf_counter()
        for _, listing in decoded:
            document = tantivy.Document()
            document.add_text("text", f"{listing['title']} {listing['text']}")
            writer.add_document(document)
        writer.commit()
        indexing_rate = len(decoded) / (time.perf_counter() - started)
        index.reload()
        searcher = index.searcher()

        def search_all() -> None:
            for query in queries:
                searcher.search(index.parse_query(query, ["text"]), 20)

        query_rate = measure_rate(search_all, len(queries))
        writer.wait_merging_threads()
        return indexing_rate, query_rate


def time_bare_sqlite_insert(rows: list[tuple[bytes, bytes]]) -> float:
    """Return the seconds taken by one durable commit of plain rows in SQLite."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        connection = sqlite3.connect(Path(directory) / "bare.db", isolation_level=None)
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("PRAGMA synchronous = FULL")
        connection.execute("CREATE TABLE row (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID")
        started = time.perf_counter()
        connection.execute("BEGIN")
        connection.executemany("INSERT OR REPLACE INTO row VALUES (?, ?)", rows)
        connection.execute("COMMIT")
        elapsed_s = time.perf_counter() - started
        connection.close()
    return elapsed_s


def measure_bare_replication_rate(
    count: int, time_insert: Callable[[list[tuple[bytes, bytes]]], float] = time_bare_sqlite_insert
) -> float:
    """Return the baseline rate in listings per second for building a searchable copy.

    Covers one durable commit of plain rows and a bare tantivy index, in one process without networking or verification.
    """
    rows = list(ListingGenerator(7).generate_listings(count))
    insert_s = time_insert(rows)
    decoded = [(key, records.decode_record(LISTING, key, value)) for key, value in rows]
    indexing_rate, _ = measure_bare_tantivy(decoded, ["a"])
    return 1 / (insert_s / count + 1 / indexing_rate)
