"""Read-only integrity checks for a database that may be corrupt or in use by another process.

SQLite's own check finds damaged pages but not altered values, so contents are also checked against their hashes and
signatures. Of the values that have neither, only a setting that no longer parses can be recognized.
"""

from __future__ import annotations

import json
import re
import sqlite3
import zlib
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from msgspec import Struct

from coopnode.common.features import Providers
from coopnode.node.storage import versions
from coopnode.node.storage._sqlite_utils import Database
from coopnode.node.storage.database import IncompatibleSchemaError, Transaction
from coopnode.node.storage.migrations import MIGRATIONS, build_migrations
from coopnode.node.storage.table_layouts import get_table_layouts
from coopnode.node.storage.tables.catalogs import CollectionRow, StreamState
from coopnode.node.storage.trie.collections import CollectionStore, StaleOutlineError
from coopnode.node.storage.trie.outline import ChunkRow, TrieOutline
from coopnode.protocol.catalog import head, trie
from coopnode.protocol.crypto import signing
from coopnode.protocol.errors import ProtocolError

DeadlineCheck = Callable[[], bool]
"""Returns True once the time budget is used up."""
PROGRESS_INTERVAL = 10_000
"""SQLite VM instructions between deadline checks; less than a millisecond."""
SIGNED_TABLES = {
    "gossip_items": "item_id",
    "messages": "message_id",
    "poll_archive": "item_id",
}
"""Tables of signed objects, mapped to the column that holds the object's hash."""
LARGE_TABLES = ("gossip_items", "chunks", "recent_records", "deltas", "chunk_entries", "chunk_bodies")
"""Checked last, because the irreplaceable data is in the other tables."""
CORRUPTION_ERRORS = (
    sqlite3.Error,
    ProtocolError,
    ValueError,
    TypeError,
    LookupError,
    OverflowError,
    zlib.error,
    StaleOutlineError,
)
"""Exceptions that reading corrupt rows can raise."""
_JSON_START = re.compile(rb'\[?\{"\w{2,}":')
"""An object's first key. The other values in `meta` are binary, and begin like this once in over 2**35."""


class SignedRow(NamedTuple):
    """A row of one of the `SIGNED_TABLES`."""

    rowid: int
    kind: str
    """The kind of a gossip item (catalog version, statement or key change), otherwise the table name."""
    member_id: bytes
    """The author of a gossip item or direct message."""
    data: bytes
    private: bytes | None
    """The erasable private content that belongs to a direct message or goal room entry."""
    has_valid_id: bool
    """Whether the object's hash matches its stored ID."""
    thread_id: bytes | None
    number: int | None
    """These two give the place at which a direct message is stored."""


def check_version(tx: Transaction) -> None:
    """Raise IncompatibleSchemaError if this version of coopnode cannot use the schema."""
    try:
        problem = versions.describe_incompatible_schema(tx.connection)
        if problem and not _has_corrupt_migrations(tx.connection):
            raise IncompatibleSchemaError(problem)
    except sqlite3.Error:
        return  # Corrupt; reported by the other checks.


def _has_corrupt_migrations(connection: object) -> bool:
    """Return whether the list of applied migrations is damaged, which makes it look like another version's."""
    if not isinstance(connection, sqlite3.Connection):
        return False
    return connection.execute("PRAGMA integrity_check(_sqlite_migrations)").fetchall() != [("ok",)]


def check_structure(tx: Transaction, is_expired: DeadlineCheck) -> tuple[str, ...]:
    """Run SQLite's integrity check on each table and its indexes until the deadline; return the corrupt tables."""
    connection: Any = tx.connection
    if not isinstance(connection, sqlite3.Connection):
        return ()  # PostgreSQL checks its own pages.
    names = [row[0] for row in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY name")]
    corrupt_tables = _find_schema_mismatches(connection, names)
    connection.set_progress_handler(is_expired, PROGRESS_INTERVAL)
    try:
        for name in sorted(names, key=lambda table: LARGE_TABLES.index(table) if table in LARGE_TABLES else -1):
            try:
                results = connection.execute(f'PRAGMA integrity_check("{name}")').fetchall()
                results += tx.imports.list_damaged_blobs() if name == "import_blobs" else ()
            except sqlite3.OperationalError:
                if is_expired():
                    break
                results = []
            except (sqlite3.DatabaseError, TypeError):
                results = []
            if results != [("ok",)] and name not in corrupt_tables:
                corrupt_tables.append(name)
    finally:
        connection.set_progress_handler(None, 0)
    return tuple(corrupt_tables)


def _find_schema_mismatches(connection: sqlite3.Connection, names: list[str]) -> list[str]:
    """Return the tables that are missing or whose columns differ from the migrations."""
    applied = {row[0] for row in connection.execute("SELECT name FROM _sqlite_migrations")}
    if any(migration.__name__ not in applied for migration in MIGRATIONS):
        return []  # An older database, which the next start will migrate.
    sql = "SELECT name, type, pk FROM pragma_table_info(?) ORDER BY name"  # Added columns may be in any order.
    with Database(memory=True) as reference:
        build_migrations(newer=versions.list_newer_migrations(connection)).apply(reference)
        return [
            name
            for (name,) in reference.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
            if name not in names
            or connection.execute(sql, (name,)).fetchall() != reference.execute(sql, (name,)).fetchall()
        ]


def list_garbled_settings(tx: Transaction) -> list[str]:
    """Return the keys in `meta` whose values begin as JSON but do not parse. No signature protects settings."""
    try:
        rows = tx.connection.execute("SELECT name, value FROM meta ORDER BY name").fetchall()
        return [name for name, value in rows if _JSON_START.match(value) and not _is_json(bytes(value))]
    except CORRUPTION_ERRORS:
        return []  # `check_structure` reports the table.


def _is_json(data: bytes) -> bool:
    try:
        json.loads(data)
    except ValueError:
        return False
    return True


class ModuleSignedTable(Struct, frozen=True):
    """How to check a module's table of signed objects, which are in its column `data`."""

    id_column: str
    private_column: str
    is_intact: Callable[[SignedRow], bool]


MODULE_SIGNED_TABLES = Providers[ModuleSignedTable]("signed_table")
"""How `coopnode doctor` checks a module's signed rows. By table name."""


def iter_signed_rows(tx: Transaction, table: str) -> Iterator[SignedRow]:
    """Yield the readable rows of one of the `SIGNED_TABLES` or `MODULE_SIGNED_TABLES`."""
    kind = "kind" if table == "gossip_items" else f"'{table}'"
    if module_table := MODULE_SIGNED_TABLES.find(table):
        id_column = module_table.id_column
        private = module_table.private_column
    else:
        id_column = SIGNED_TABLES[table]
        private = "private" if table == "messages" else "NULL"
    author = {"gossip_items": "member_id", "messages": "author"}.get(table, "x''")
    place = "thread, number" if table == "messages" else "NULL, NULL"
    try:
        for rowid, row_kind, member_id, object_id, data, private_data, thread_id, number in tx.connection.execute(
            f"SELECT {get_table_layouts()[table].order_key[0]}, {kind}, {author}, {id_column}, data, "
            f"{private}, {place} FROM {table}"
        ):
            try:
                has_valid_id = signing.parse_signed_object(data, len(data)).object_id == object_id
            except CORRUPTION_ERRORS:
                has_valid_id = False
            yield SignedRow(rowid, row_kind, member_id, data, private_data, has_valid_id, thread_id, number)
    except sqlite3.DatabaseError:
        return  # `check_structure` reports the table.


def iter_corrupt_streams(tx: Transaction, is_expired: DeadlineCheck, first_member_id: bytes) -> Iterator[StreamState]:
    """Yield the catalogs that do not match their signed root hashes, starting with those of *first_member_id*."""
    try:
        streams = tx.catalogs.list_streams()
    except CORRUPTION_ERRORS:
        return  # `check_structure` reports the table.
    for state in sorted(streams, key=lambda candidate: candidate.stream.member_id != first_member_id):
        try:
            if state.desync is None and not _matches_head(tx, state, is_expired):
                yield state
        except TimeoutError:
            return


def _matches_head(tx: Transaction, state: StreamState, is_expired: DeadlineCheck) -> bool:
    try:
        if state.head is None or head.decode_head(state.head).state_root != state.root:
            return False
        tries = CollectionStore(tx.connection)
        local = (collection for collection in state.collections.values() if collection.is_local)
        return all(_recompute_outline(tries, collection, is_expired).root == collection.summary for collection in local)
    except CORRUPTION_ERRORS:
        return False


def _recompute_outline(tries: CollectionStore, collection: CollectionRow, is_expired: DeadlineCheck) -> TrieOutline:
    """Recompute a collection's trie hashes from its records. Raises ValueError if they differ from the stored ones."""
    collection_id = collection.collection_id
    root = collection.local_summary.hash
    chunk_rows = {}
    for prefix in tries.list_chunk_prefixes(collection_id):
        if is_expired():
            raise TimeoutError
        packed = trie.make_entries(tries.get_records_by_prefix(collection_id, prefix))
        if packed != tries.get_entries(collection_id, root, prefix):
            raise ValueError(prefix)
        chunk_rows[prefix] = ChunkRow(0, trie.summarize_entries(packed, len(prefix)), 0)
        if chunk_rows[prefix].summary != tries.get_outline(collection_id, root).chunks[prefix].summary:
            raise ValueError(prefix)
    return TrieOutline(chunk_rows)


def iter_intact_records(tx: Transaction, state: StreamState) -> Iterator[tuple[str, bytes, bytes]]:
    """Yield (collection, key, value) for the records of a corrupt catalog that still match their stored hashes."""
    tries = CollectionStore(tx.connection)
    for name, collection in state.collections.items():
        collection_id = collection.collection_id
        root = collection.local_summary.hash
        for prefix in tries.list_chunk_prefixes(collection_id) if collection.is_local else ():
            try:
                rows = tries.get_records_by_prefix(collection_id, prefix)
                signed = tries.get_outline(collection_id, root).chunks[prefix].summary
                if trie.summarize_entries(trie.make_entries(rows), len(prefix)) == signed:
                    yield from ((name, key, value) for key, value in rows)
                    continue
                entries = tries.get_entries(collection_id, root, prefix)
            except CORRUPTION_ERRORS:
                continue
            for key, value in rows:
                entry = trie.make_entries([(key, value)])
                if trie.find_entry(entries, entry[: trie.HASH_BYTES]) == entry:
                    yield name, key, value
