"""Countersignatures: attestations of what an elected officer had published when their term ended.

Authors timestamp their own records, so a former officer could backdate or delete one. Other members, the *witnesses*,
therefore list the records that existed at the end of the term, and some keep copies. Witnesses are chosen
pseudorandomly, and no single one can add or remove a record. See protocol/spec/catalog.md.
"""

from __future__ import annotations

import hashlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_COLLECTION_BYTES, MAX_KEY_BYTES, MAX_VALUE_BYTES

COUNTERSIGNED = "countersigned"
"""Catalog collection in which other members (witnesses) list what an elected officer had published in their term."""
RECORD_COPIES = "record-copy"
"""Catalog collection in which witnesses keep copies of a former officer's records, so that they cannot be deleted."""
MAX_WITNESSES = 7
"""Only this many witnesses' lists count, chosen by `order_witnesses`."""
MIN_WITNESSES = 2
"""With fewer witnesses the lists are ignored, so that no single member decides what another has written."""
ACCOUNT_SEATS = 5
"""A former member's sales reports need a majority of at least this many witnesses, if the co-op had that many."""
COPY_HOLDERS = 3
"""Number of witnesses that also keep copies of the records that they list."""
DIGEST_BYTES = 16
_MAX_DIGESTS = 500
"""Maximum number of digests in one part of a witness list."""
MAX_LIST_PARTS = 200
"""Maximum number of parts in one witness list, to bound the work of reading it."""
_HEX = frozenset("0123456789abcdef")
_LIST_FIELDS: dict[str, validation.FieldValidator] = {
    "at_ms": validation.integer(0, 2**53),
    "digests": validation.blob(0, DIGEST_BYTES * _MAX_DIGESTS),
}
_COPY_FIELDS: dict[str, validation.FieldValidator] = {
    "collection": validation.text(1, MAX_COLLECTION_BYTES),
    "key": validation.blob(1, MAX_KEY_BYTES),
    "value": validation.blob(1, MAX_VALUE_BYTES),
}
RawRecord = tuple[str, bytes, bytes]
"""(collection, key, value)."""


class WitnessList(Struct, frozen=True):
    """One part of a member's list of the records that an elected officer had published when leaving office."""

    office: str
    author_id: bytes
    at_ms: int
    digests: frozenset[bytes]


def compute_record_digest(collection: str, key: bytes, value: bytes) -> bytes:
    """Return the hash by which other members attest that a former officer had published this catalog record."""
    encoded = encode([collection, key, value])
    return hashlib.sha256(b"coopnode/countersigned/v1\0" + encoded).digest()[:DIGEST_BYTES]


# Records


def build_witness_list(
    office: str, author_id: bytes, digests: Sequence[bytes], at_ms: int
) -> list[tuple[bytes, dict[str, Any]]]:
    """Return (key, value) catalog records that attest which records an officer had published when leaving office.

    A long list of `digests` is split over several records. An empty list still yields one.
    """
    parts = [digests[offset : offset + _MAX_DIGESTS] for offset in range(0, max(1, len(digests)), _MAX_DIGESTS)]
    return [
        (make_witness_list_key(office, author_id, number), {"at_ms": at_ms, "digests": b"".join(part)})
        for number, part in enumerate(parts[:MAX_LIST_PARTS])
    ]


def make_witness_list_key(office: str, author_id: bytes, number: int) -> bytes:
    """Return the catalog key for part `number` (from 0) of a member's list of a former officer's records."""
    return f"{office}/{author_id.hex()}/{number}".encode()


def decode_witness_list(key: bytes, value: bytes) -> WitnessList:
    """Decode one part of a list in which a member attests a former officer's records.

    Raises ProtocolError (record_key, record_value, or an encoding error).
    """
    office, _, rest = key.decode(errors="replace").partition("/")
    member, _, number = rest.partition("/")
    if not office or len(member) != 2 * MEMBER_ID_BYTES or not _HEX.issuperset(member) or not number:
        raise ProtocolError(
            RejectionReason.RECORD_KEY, "the key must consist of an office, a member ID and a part number"
        )
    fields = records.decode_record(COUNTERSIGNED, key, value)
    records.check_record_fields(fields, _LIST_FIELDS, {})
    joined = fields["digests"]
    digests = frozenset(joined[offset : offset + DIGEST_BYTES] for offset in range(0, len(joined), DIGEST_BYTES))
    return WitnessList(office, bytes.fromhex(member), fields["at_ms"], digests)


def make_copy_key(author_id: bytes, digest: bytes) -> bytes:
    """Return the catalog key under which a member publishes a backup copy of a former officer's record."""
    return f"{author_id.hex()}/{digest.hex()}".encode()


def make_record_copy(row: RawRecord) -> dict[str, Any]:
    """Wrap an elected officer's catalog record so that another member can publish it as a backup copy."""
    return dict(zip(("collection", "key", "value"), row, strict=True))


def decode_record_copy(author_id: bytes, key: bytes, value: bytes) -> RawRecord:
    """Decode a backup copy that a member keeps of a former officer's catalog record.

    Raises ProtocolError (record_key, record_value, or an encoding error).
    """
    fields = records.decode_record(RECORD_COPIES, key, value)
    records.check_record_fields(fields, _COPY_FIELDS, {})
    row = fields["collection"], fields["key"], fields["value"]
    if key != make_copy_key(author_id, compute_record_digest(*row)):
        raise ProtocolError(
            RejectionReason.RECORD_KEY, "the key must consist of the member ID and the digest of the copied record"
        )
    return row


# Evaluation


def order_witnesses(author_id: bytes, members: Iterable[bytes]) -> list[bytes]:
    """Return the members in the pseudorandom order in which they are chosen to attest a former officer's records.

    The officer (the records' author) is excluded.
    """
    by_hash = {
        hashlib.sha256(b"coopnode/witness/v1\0" + author_id + member_id).digest(): member_id
        for member_id in members
        if member_id != author_id
    }
    return [member_id for _, member_id in sorted(by_hash.items())]


def merge_witness_lists(
    parts_by_witness: Mapping[bytes, Iterable[WitnessList]], office: str, author_id: bytes, since_ms: int
) -> dict[bytes, frozenset[bytes]]:
    """Return, by member ID, the digests of the records that each member attests a former officer had published.

    Attestations made before `since_ms` are ignored.
    """
    by_witness: defaultdict[bytes, set[bytes]] = defaultdict(set)
    for member_id, parts in parts_by_witness.items():
        for part in parts:
            if (
                (part.office, part.author_id) == (office, author_id)
                and part.at_ms >= since_ms
                and member_id != author_id
            ):
                by_witness[member_id] |= part.digests
    return {member_id: frozenset(digests) for member_id, digests in by_witness.items()}


def get_confirmed_digests(
    lists: Mapping[bytes, frozenset[bytes]], author_id: bytes, *, is_deleted: bool = False
) -> frozenset[bytes] | None:
    """Return the digests of the records that a former officer is confirmed to have published while in office.

    `lists` maps members to the digests that they attest. A sample of these members is consulted, and at least half must
    agree, or more than half with `is_deleted` (the officer has deleted the record). Returns None if too few members
    have attested.
    """
    witnesses = order_witnesses(author_id, lists)[:MAX_WITNESSES]
    if len(witnesses) < MIN_WITNESSES:
        return None
    counts = Counter(digest for member_id in witnesses for digest in lists[member_id])
    return frozenset(digest for digest, count in counts.items() if 2 * count >= len(witnesses) + is_deleted)


def tally_account_digests(
    lists: Mapping[bytes, frozenset[bytes]], author_id: bytes, peer_count: int
) -> tuple[frozenset[bytes], bool]:
    """Return the digests of a former member's reports that a majority lists, and whether one omits every other.

    `peer_count` is the number of current members who were members with the author. Their missing lists are abstentions.
    """
    witnesses = order_witnesses(author_id, lists)[:MAX_WITNESSES]
    majority = max(len(witnesses), min(peer_count, ACCOUNT_SEATS)) // 2 + 1
    counts = Counter(digest for member_id in witnesses for digest in lists[member_id])
    is_decided = all(max(count, len(witnesses) - count) >= majority for count in (0, *counts.values()))
    return frozenset(digest for digest, count in counts.items() if count >= majority), is_decided
