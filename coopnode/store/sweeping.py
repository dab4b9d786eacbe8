"""All records of a collection, some thousands at a time, for whoever lets it be changed in between.

Never keeps a body at hand: each is read once, and would take the place of those that buyers ask for. The thing to
understand: chunks split and merge between two steps, so a reader's place is no chunk but a key hash. A record that
stays comes exactly once; of one that changes meanwhile the reader has to hear by other means.
"""

from __future__ import annotations

import sqlite3
from hashlib import sha256
from typing import NamedTuple

from coopnode.store.bodies import MissingBodyError, unpacked
from coopnode.store.rows import hash_range

MOST_CHUNKS = 64
_LIVE = "collection_id = ? AND staged = 0"


class Swept(NamedTuple):
    """One step."""

    records: dict[bytes, bytes]
    rest: str | None
    """Where the next step begins; None: these were the last."""


def sweep(db: sqlite3.Connection, collection_id: int, start: str, enough: int) -> Swept:
    """Return the records whose key hashes, in hex, are *start* or later, chunk by chunk until there are *enough*."""
    # Prefixes of chunks do not contain each other: only the last one up to the place can reach beyond it.
    (before,) = db.execute(
        f"SELECT coalesce(max(prefix), '') FROM chunk WHERE {_LIVE} AND prefix <= ?", (collection_id, start)
    ).fetchone()
    first = before if start.startswith(before) else start
    ahead = db.execute(
        f"SELECT prefix, count FROM chunk WHERE {_LIVE} AND prefix >= ? ORDER BY prefix LIMIT ?",
        (collection_id, first, MOST_CHUNKS + 1),
    ).fetchall()
    taken = 0
    for _, count in ahead[:MOST_CHUNKS]:
        taken, enough = taken + 1, enough - count
        if enough <= 0:
            break
    records = _between(db, collection_id, first, ahead[taken - 1][0]) if ahead else {}
    if first < start:
        records = {key: value for key, value in records.items() if sha256(key).hexdigest() >= start}
    return Swept(records, ahead[taken][0] if taken < len(ahead) else None)


def _between(db: sqlite3.Connection, collection_id: int, first: str, last: str) -> dict[bytes, bytes]:
    """Return the records of the chunks from one prefix to another, with the changes that lie beside them."""
    records: dict[bytes, bytes] = {}
    for (body,) in db.execute(
        # No join: right after a replication PostgreSQL knows nothing of the tables, and might go through all bodies.
        f"SELECT (SELECT body FROM chunk_body WHERE chunk_id = id) FROM chunk WHERE {_LIVE} AND prefix BETWEEN ? AND ?",
        (collection_id, first, last),
    ):
        if body is None:
            raise MissingBodyError
        records |= unpacked(body)[0]
    for key, value in db.execute(
        "SELECT key, value FROM recent WHERE collection_id = ? AND key_hash BETWEEN ? AND ?",
        (collection_id, hash_range(first)[0], hash_range(last)[1]),
    ):
        if value is None:
            records.pop(key, None)
        else:
            records[key] = value
    return records
