"""Price lists: a seller's contract prices, sent as direct messages to the home nodes of the customers who get them.

Every member can read a seller's `discount` records, so contract prices do not belong there. A list travels as parts,
which hold its lines, and a head, which names its customers. See protocol/spec/orders.md, section 11.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.catalog.discounts import BASIS_POINTS
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.decimals import PRICE_PLACES, decimal_validator
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.fields import validate_currency
from coopnode.protocol.limits import KIB, MAX_NAME_BYTES, MAX_PRICE_MINOR, MAX_SKU_BYTES
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, is_guest_party, make_thread_id
from coopnode.protocol.orders.price_lines import PriceLine

PRICE_LIST = "price_list"
"""The kind of direct message."""
HEAD = 0
"""The `part` number of a head. Parts with lines count from 1."""
MAX_PART_LINES = 4_000
MAX_PARTS = 25
MAX_PRICE_LINES = MAX_PART_LINES * MAX_PARTS
MAX_PART_BYTES = 900 * KIB
MAX_LINES_PER_SKU = 100
"""Only the first lines for a SKU count, and as many without one, because all are evaluated for a displayed price."""
MAX_HEAD_CUSTOMERS = 20_000


_MS = validation.integer(0, 2**53)
_LINE = (
    ("sku", validation.text(0, MAX_SKU_BYTES)),
    ("min_quantity", validation.integer(1, 10**9)),
    ("unit_price_minor", validation.nullable(decimal_validator(0, MAX_PRICE_MINOR, PRICE_PLACES))),
    ("discount_bp", validation.integer(0, BASIS_POINTS)),
    ("from_ms", _MS),
    ("until_ms", _MS),
    ("part_number", validation.text(0, MAX_SKU_BYTES)),
    ("category", validation.text(0, 500)),
    ("tag", validation.text(0, MAX_NAME_BYTES)),
    ("applies_to_tiers", validation.boolean),
)
_COMMON_FIELDS = {
    "name": validation.text(1, MAX_NAME_BYTES),
    "revision": _MS,
    "part": validation.integer(HEAD, MAX_PARTS),
}
_HEAD_FIELDS = {
    **_COMMON_FIELDS,
    "customers": validation.array(validation.blob(MEMBER_ID_BYTES, 32), 0, MAX_HEAD_CUSTOMERS),
    "version": _MS,
    "parts_revision": _MS,
    "parts": validation.integer(0, MAX_PARTS),
    "currency": validate_currency,
    "tax_included": validation.nullable(validation.boolean),
}


def compute_thread_id(seller_id: bytes, home_id: bytes, name: str, revision: int, part: int) -> bytes:
    """Return the thread of one head or part of a price list, given the member IDs of its sender and recipient."""
    return make_thread_id(PRICE_LIST, seller_id, home_id, revision.to_bytes(8, "big") + bytes([part]) + name.encode())


def check_price_list(message: DirectMessage) -> None:
    """Raise ProtocolError (not_a_party, out_of_range, or a shape error) unless a message is a valid head or part."""
    body: Mapping[str, Any] = message.body
    if body.get("part") == HEAD:
        validation.check_fields(body, _HEAD_FIELDS)
        if body["parts_revision"] > body["revision"]:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, "'parts_revision' must not exceed 'revision'")
    else:
        validation.check_fields(body, {**_COMMON_FIELDS, "lines": validation.blob(1, MAX_PART_BYTES)})
        check_part(body["lines"])
    members = message.member_id, get_party_member_id(message.recipients[0])
    if (
        len(message.recipients) != 1
        or any(is_guest_party(party) for party in message.parties)
        or not message.starts_thread
        or message.thread_id != compute_thread_id(*members, body["name"], body["revision"], body["part"])
    ):
        raise ProtocolError(
            RejectionReason.NOT_A_PARTY, "a price list must be from one member to another, in a thread of its own"
        )


def encode_parts(lines: Sequence[PriceLine]) -> list[bytes]:
    """Return the `lines` field of each part. The lines are not validated."""
    return [
        encode([list(line) for line in lines[start : start + MAX_PART_LINES]])
        for start in range(0, len(lines), MAX_PART_LINES)
    ]


@lru_cache(maxsize=MAX_PARTS)  # A seller sends the same parts to each home node.
def check_part(data: bytes) -> None:
    """Raise ProtocolError (out_of_range, or an encoding or shape error) unless *data* encodes valid lines."""
    validation.array(_check_line, 1, MAX_PART_LINES)(decode(data, MAX_PART_BYTES), "lines")


def decode_part(data: bytes) -> list[PriceLine]:
    """Return the lines of a part that has passed `check_part`."""
    return [PriceLine(*row) for row in decode(data, MAX_PART_BYTES)]


def _check_line(row: Any, _: str) -> None:
    line = PriceLine(*validation.check_row(row, _LINE))
    if line.unit_price_minor is not None and line.discount_bp:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a line must not have both a price and a discount")
