"""Message body and thread ID of a response to a request for quotation (RFQ).

A member has one response per RFQ. Later messages in the same thread replace it. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_KEY_BYTES, MAX_SET_ITEMS, MAX_SKU_BYTES, MAX_TEXT_BYTES
from coopnode.protocol.messaging.messages import make_thread_id

RFQ_RESPONSE_KIND = "rfq_response"
"""The direct message kind."""


class RfqResponseKind(StrEnum):
    """The type of a member's response to a request for quotation (RFQ)."""

    OFFER = "offer"
    """The responder can supply what was requested."""
    GOAL = "goal"
    """The responder wants to discuss the goal first."""
    HELP = "help"


_REQUIRED_FIELDS: dict[str, validation.FieldValidator] = {
    "kind": validation.one_of(*RfqResponseKind),
    "text": validation.text(1, MAX_TEXT_BYTES, multiline=True),
    "rfq": validation.text(1, MAX_KEY_BYTES),
}
_OPTIONAL_FIELDS: dict[str, validation.FieldValidator] = {
    "skus": validation.array(validation.text(1, MAX_SKU_BYTES), 1, MAX_SET_ITEMS)
}


def derive_response_thread_id(requester_id: bytes, responder_id: bytes, rfq_key: str) -> bytes:
    """Return the ID of the message thread in which one member answers another's request for quotation."""
    return make_thread_id(RFQ_RESPONSE_KIND, responder_id, requester_id, rfq_key.encode())


def validate_response(body: Mapping[str, Any], thread_id: bytes, *, requester_id: bytes, responder_id: bytes) -> None:
    """Validate the body and thread ID of a response to a request for quotation (RFQ).

    Raises ProtocolError: wrong_shape or out_of_range.
    """
    validation.check_fields(dict(body), _REQUIRED_FIELDS, _OPTIONAL_FIELDS, allow_extra=True)
    if thread_id != derive_response_thread_id(requester_id, responder_id, body["rfq"]):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "the response is not in the thread derived from its RFQ")
