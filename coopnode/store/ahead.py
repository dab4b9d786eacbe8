"""Records that a page is about to ask for, brought together: in PostgreSQL each alone is a way to another process.

Never decides what is true: the records are those of the one snapshot in which they are asked for, and are forgotten
with it. The thing to understand: of a chunk that is not at hand the database cuts out about the part in which the
record lies. Where that misses, or the database is a file here, whoever asks reads the record as ever.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from coopnode.store.bodies import Bodies, MissingBodyError
from protocol import chunks
from protocol.head import Stream
from protocol.trie import HASH_BYTES

Place = tuple[Stream, str, bytes]
"""Stream, collection and key."""
WHOLE_AT_ONCE = 2
"""So many chunks a page brings whole while there is room for them: later pages find them at hand."""
_CHUNKS = """
SELECT wanted.place, near.id, near.size, late.key IS NOT NULL, late.value
FROM unnest(?::bigint[], ?::bytea[], ?::bigint[], ?::text[], ?::bytea[])
    AS wanted (place, member_id, number, name, key_hash)
JOIN stream ON stream.member_id = wanted.member_id AND stream.number = wanted.number
JOIN collection ON collection.stream_id = stream.id AND collection.name = wanted.name
LEFT JOIN LATERAL (
    SELECT id, prefix, size FROM chunk
    WHERE chunk.collection_id = collection.id AND staged = 0 AND prefix <= encode(wanted.key_hash, 'hex')
    ORDER BY prefix DESC LIMIT 1
) AS near ON starts_with(encode(wanted.key_hash, 'hex'), near.prefix)
LEFT JOIN LATERAL (
    SELECT key, value FROM recent
    WHERE recent.collection_id = collection.id AND recent.key_hash = wanted.key_hash LIMIT 1
) AS late ON true
"""
# One and a half parts as long as they usually are: the beginning of a part must be there, and the record; its end not.
_PARTS = """
SELECT place, CASE WHEN at > 0 THEN substring(entries FROM at FOR 68) END, CASE WHEN parts = 1 THEN body ELSE substring(
    body FROM greatest(1, (length(body) * ((at - 1)::float8 / length(entries) - 1.2 / parts))::int)
    FOR (length(body) * 1.5 / parts)::int
) END
FROM (
    SELECT place, parts, entries, body, position(key_hash IN entries) AS at
    FROM unnest(?::bigint[], ?::bigint[], ?::bytea[], ?::float8[]) AS wanted (place, chunk_id, key_hash, parts)
    JOIN chunk_entries USING (chunk_id) JOIN chunk_body USING (chunk_id) OFFSET 0
) AS found
"""


class Ahead:
    """The records that were brought for one snapshot; those that are nowhere, as None."""

    def __init__(self, connection: sqlite3.Connection, bodies: Bodies) -> None:
        self._db: Any = connection
        self._bodies = bodies
        self.records: dict[Place, bytes | None] = {}

    def bring(self, wanted: Iterable[Place]) -> None:
        """Bring records with two questions; none where they are not far away."""
        if not getattr(self._db, "is_far", False):
            return
        places = [one for one in dict.fromkeys(wanted) if one not in self.records]
        hashes = [hashlib.sha256(key).digest() for _, _, key in places]
        asked = [(at, *stream, name, hashes[at]) for at, (stream, name, _) in enumerate(places)]
        self.records.update(dict.fromkeys(places))
        inside: dict[int, tuple[int, int]] = {}
        for at, chunk_id, size, is_recent, value in self._db.ask_for_all(_CHUNKS, asked):
            if is_recent or chunk_id is None:
                self.records[places[at]] = value
            else:
                inside[at] = chunk_id, size
        self._take_out(places, hashes, inside)

    def forget(self) -> None:
        """Forget them: the snapshot has ended."""
        self.records.clear()

    def _take_out(
        self, places: Sequence[Place], hashes: Sequence[bytes], inside: Mapping[int, tuple[int, int]]
    ) -> None:
        """Take records out of their chunks: those at hand, and those in the database."""
        at_hand = {chunk_id: self._bodies.get(chunk_id) for chunk_id, _ in inside.values()}
        asked, whole = [], set[int]()
        for at, (chunk_id, size) in inside.items():
            if at_hand[chunk_id] is not None or chunk_id in whole:
                continue
            parts = size // chunks.PART_BYTES + 1  # so `chunks.write_chunk` lays them
            if parts == 1 or (len(whole) < WHOLE_AT_ONCE and not self._bodies.is_full):
                whole.add(chunk_id)
                parts = 1
            asked.append((at, chunk_id, hashes[at], parts))
        brought = list(self._db.ask_for_all(_PARTS, asked))
        if len(brought) < len(asked):
            raise MissingBodyError
        for at, entry, part in brought:
            place, chunk_id = places[at], inside[at][0]
            if chunk_id in whole:
                at_hand[chunk_id] = self._bodies.take(chunk_id, part)
            elif entry is not None:
                value = chunks.pick(part, place[2], entry[HASH_BYTES : 2 * HASH_BYTES], 0.5)
                if value is None:
                    del self.records[place]  # laid otherwise: it is read as ever
                else:
                    self.records[place] = value
        for at, (chunk_id, _) in inside.items():
            body = at_hand[chunk_id]
            if body is not None:
                self.records[places[at]] = body.get(places[at][2])
