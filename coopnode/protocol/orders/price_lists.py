"""Price lists: the discounts that a seller grants one customer, sent to that customer alone as a direct message.

Every member can read a seller's `discount` records, so contract prices do not belong there. See
protocol/spec/orders.md, section 11.
"""

from __future__ import annotations

from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.discounts import DISCOUNT, MAX_DISCOUNT_RULES, MEMBERS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, make_thread_id

PRICE_LIST = "price_list"
"""The kind of direct message."""


def compute_thread_id(seller: bytes, customer: bytes, revision: int) -> bytes:
    """Return the thread of one revision of a price list, given both party IDs."""
    return make_thread_id(
        PRICE_LIST, get_party_member_id(seller), get_party_member_id(customer), revision.to_bytes(8, "big")
    )


def check_price_list(message: DirectMessage) -> None:
    """Raise ProtocolError (not_a_party, record_value, or a shape error) unless a message is a valid price list."""
    rules = validation.array(_check_rule, 0, MAX_DISCOUNT_RULES)
    validation.check_fields(message.body, {"revision": validation.integer(0, 2**53), "discounts": rules})
    if (
        len(message.recipients) != 1
        or any(party[-1] for party in message.parties)
        or not message.starts_thread
        or message.thread_id != compute_thread_id(message.author, message.recipients[0], message.body["revision"])
    ):
        raise ProtocolError(
            RejectionReason.NOT_A_PARTY, "a price list must be from one member to another, in a thread of its own"
        )


def _check_rule(rule: Any, _: str) -> None:
    validation.check_fields(rule, {}, allow_extra=True)
    records.check_record_value(DISCOUNT, {**rule, "audience": MEMBERS})
