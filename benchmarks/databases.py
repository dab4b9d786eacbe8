"""Compare SQLite and PostgreSQL for replication, database transfer and search.

Uses a local PostgreSQL server with default settings, so commits are as durable as in SQLite.
"""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import tantivy

from benchmarks.http_search import benchmark_http_search
from benchmarks.hub import populate_hub
from benchmarks.listing_generator import ListingGenerator
from benchmarks.replication import measure_replication
from benchmarks.results import BenchmarkResult
from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.modules.hub.cli import migrate_database
from tests.support.postgres import PostgresServer, start_server

QUERY_COUNT = 100
MIXED_LABEL = "all queries, mixed"


def benchmark_databases(count: int, directory: Path | None = None, workers: int = 0) -> Iterator[BenchmarkResult]:
    """Measure both with *count* listings. If given, *directory* caches the populated node between runs."""
    server = start_server(is_durable=True)
    try:
        yield from benchmark_raw_queries(server, count)
        yield from _benchmark_replication(server, count)
        with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as scratch:
            yield from _benchmark_search(server, count, directory or Path(scratch) / "hub", workers)
    finally:
        server.remove()


def benchmark_raw_queries(server: PostgresServer, count: int) -> Iterator[BenchmarkResult]:
    """Measure a raw chunk read, and a one-word search in PostgreSQL and in tantivy."""
    from coopnode.modules.hub.postgres.driver import PostgresDriver

    connection = PostgresDriver(server.url(Path("bare")))
    connection.execute_script(
        "CREATE TABLE body (id bigint PRIMARY KEY, body bytea); ALTER TABLE body ALTER body SET STORAGE EXTERNAL"
    )
    for value in range(QUERY_COUNT):
        connection.execute("INSERT INTO body VALUES ($1, $2)", (value, os.urandom(200_000)))
    chunk_ms = _mean_ms(
        lambda value: connection.execute("SELECT body FROM body WHERE id = $1", (value,)).rows, range(QUERY_COUNT)
    )
    yield BenchmarkResult("read a 200 kB chunk from PostgreSQL", chunk_ms, "ms", None, "", {})

    generator = ListingGenerator(5)
    texts = [generator.random_words(25) for _ in range(count)]
    words = [generator.random_words(1) for _ in range(QUERY_COUNT)]
    connection.execute_script("CREATE TABLE listing (id bigint, words tsvector)")
    lists = "unnest($1::bigint[], $2::text[]) AS new (id, text)"
    connection.execute_batch(
        f"INSERT INTO listing SELECT id, to_tsvector('simple', text) FROM {lists}", enumerate(texts)
    )
    connection.execute_script("CREATE INDEX ON listing USING gin (words); ANALYZE listing")
    sql = (
        "SELECT id FROM listing, plainto_tsquery('simple', $1) AS query WHERE words @@ query"
        " ORDER BY ts_rank(words, query) DESC LIMIT 20"
    )
    postgres_ms = _mean_ms(lambda value: connection.execute(sql, (value,)).rows, words)
    connection.close()
    index = tantivy.Index(tantivy.SchemaBuilder().add_text_field("text").build())
    writer = index.writer()
    for text in texts:
        writer.add_document(tantivy.Document(text=text))
    writer.commit()
    index.reload()
    searcher = index.searcher()
    tantivy_ms = _mean_ms(lambda value: searcher.search(index.parse_query(value, ["text"]), 20), words)
    yield BenchmarkResult(
        "one word, ranked by PostgreSQL", postgres_ms, "ms", tantivy_ms, "ms with tantivy", {"listings": count}
    )


def _mean_ms(run_query: Callable[[Any], object], arguments: Sequence[Any]) -> float:
    started = time.perf_counter()
    for argument in arguments:
        run_query(argument)
    return (time.perf_counter() - started) * 1000 / len(arguments)


def _benchmark_replication(server: PostgresServer, count: int) -> Iterator[BenchmarkResult]:
    params = {"listings": count, "load": round(os.getloadavg()[0], 1)}
    durations_s = [
        measure_replication(count, database_url=url)["replicated"]["seconds"]
        for url in ("", server.url(Path("follower")))
    ]
    yield BenchmarkResult(
        "cold replication to PostgreSQL",
        count / durations_s[1],
        "listings/s",
        count / durations_s[0],
        "to SQLite",
        params,
    )


def _benchmark_search(server: PostgresServer, count: int, path: Path, workers: int) -> Iterator[BenchmarkResult]:
    if not path.exists():
        populate_hub(path, count)
    data_dir = DataDirectory(path)
    if config.load_config(data_dir.config).database_url:
        migrate_database(data_dir, "", replace=True)
    sqlite_values = {result.name: result.value for result in _mixed_query_results(count, path, workers)}
    size = data_dir.database.stat().st_size
    started = time.perf_counter()
    rows, _ = migrate_database(data_dir, server.url(path), replace=True)
    params = {"rows": rows, "MB": round(size / 1e6)}
    yield BenchmarkResult(
        "verified transfer from SQLite to PostgreSQL", time.perf_counter() - started, "s", None, "", params
    )
    for result in _mixed_query_results(count, path, workers):
        yield BenchmarkResult(
            f"PostgreSQL: {result.name}",
            result.value,
            result.unit,
            sqlite_values[result.name],
            "on SQLite",
            result.params,
        )
    migrate_database(data_dir, "", replace=True)


def _mixed_query_results(count: int, path: Path, workers: int) -> Iterator[BenchmarkResult]:
    """Yield the results for the mixed queries, uncached and cached."""
    title = ""
    for result in benchmark_http_search(count, path, workers=workers):
        if not result.name.startswith(" "):
            title = result.name.removesuffix(": p50")
        if title.startswith(MIXED_LABEL):
            name = f"{title}: {result.name.strip().removeprefix(f'{title}: ')}"
            yield BenchmarkResult(name, result.value, result.unit, None, "", result.params)
