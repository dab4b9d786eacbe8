"""What a moderation decision covers, and the record with which an operator discloses one.

A decision names a member, or one listing by its SKU, so editing the listing changes nothing. Fingerprints extend it to
copies under another SKU without repeating the offending text. See protocol/spec/catalog.md, section 1.12.
"""

from __future__ import annotations

from hashlib import sha256
from typing import Any, NamedTuple

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason

FINGERPRINT_BYTES = 8
MAX_REASON_BYTES = 2_000
FINGERPRINTS = validation.array(validation.binary(FINGERPRINT_BYTES), 1, 2)
_MS = validation.integer(1, 2**53)
_REQUIRED = {"at_ms": _MS, "reason": validation.text(1, MAX_REASON_BYTES, multiline=True)}
_OPTIONAL = {"ended_ms": _MS, "fingerprints": FINGERPRINTS}


class ModerationTarget(NamedTuple):
    """A member's whole catalog or, if `sku` is not empty, one listing and the member's copies of it."""

    member_id: bytes
    sku: str = ""
    fingerprints: tuple[bytes, ...] = ()

    @property
    def record_key(self) -> bytes:
        """The key of the `hidden` record about this target."""
        return self.member_id + self.sku.encode()


class HidingRecord(Struct, frozen=True):
    """An operator's statement that their own site does not show a target, and why."""

    target: ModerationTarget
    reason: str
    at_ms: int
    ended_ms: int = 0
    """When the target was shown again; 0 while it is hidden."""

    def to_fields(self) -> dict[str, Any]:
        """Return the value of the catalog record."""
        fields = {"ended_ms": self.ended_ms, "fingerprints": list(self.target.fingerprints)}
        return {"at_ms": self.at_ms, "reason": self.reason} | {name: value for name, value in fields.items() if value}


def compute_fingerprints(title: str, gtin: str = "") -> tuple[bytes, ...]:
    """Return the fingerprints of a listing's title and, if it has one, of its GTIN."""
    by_title = sha256(f"title {' '.join(title.casefold().split())}".encode()).digest()[:FINGERPRINT_BYTES]
    return (by_title, sha256(f"gtin {gtin.zfill(14)}".encode()).digest()[:FINGERPRINT_BYTES]) if gtin else (by_title,)


def decode_hiding_record(key: bytes, value: bytes) -> HidingRecord:
    """Decode a `hidden` record. Raises ProtocolError (record_key, record_value, or an encoding error)."""
    member_id = key[:MEMBER_ID_BYTES]
    sku = key[MEMBER_ID_BYTES:]
    if len(member_id) < MEMBER_ID_BYTES:
        raise ProtocolError(RejectionReason.RECORD_KEY, "the key must begin with a member ID")
    if sku:
        records.check_record_key(records.LISTING, sku)
    fields = records.decode_record(records.HIDDEN, key, value)
    records.check_record_fields(fields, _REQUIRED, _OPTIONAL)
    target = ModerationTarget(member_id, sku.decode(), tuple(fields.get("fingerprints", ())))
    return HidingRecord(target, fields["reason"], fields["at_ms"], fields.get("ended_ms", 0))
