"""SEPA direct debit mandates, which members give a treasurer so that their monthly statements can be collected.

A mandate is a private thread between the two, started by the treasurer. See protocol/spec/treasury.md, section 8.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.treasury.journal import MAX_MONTH

MANDATE = "mandate"
"""Kind of the messages in a mandate's thread."""
MAX_MESSAGES_PER_SIDE = 1_000
MAX_REPORTED_MONTHS = 1_000
_MAX_TIME_MS = 2**45


class MandateEventKind(StrEnum):
    """What a message in a mandate's thread does."""

    REQUEST = "request"
    DEBIT = "debit"
    GRANT = "grant"
    REVOKE = "revoke"
    RELEASE = "release"
    """The treasurer confirms a revocation, after which no more debits follow."""


_NAME = validation.text(1, 280)
_ID = validation.text(1, 35)
_MONTH = validation.integer(0, MAX_MONTH)
_TREASURER_EVENTS = {
    MandateEventKind.REQUEST.value: {"creditor_name": _NAME, "creditor_id": _ID},
    MandateEventKind.DEBIT.value: {
        "month": _MONTH,
        "amount_minor": validation.integer(1, MAX_PRICE_MINOR),
        "due_ms": validation.integer(0, _MAX_TIME_MS),
        "mandate_id": _ID,
        "file_id": _ID,
    },
    MandateEventKind.RELEASE.value: {},
}
_MEMBER_EVENTS = {
    MandateEventKind.GRANT.value: {
        "creditor_id": _ID,
        "name": _NAME,
        "iban": validation.text(15, 34),
        "bic": validation.text(0, 11),
        "debited_months": validation.array(_MONTH, 0, MAX_REPORTED_MONTHS),
    },
    MandateEventKind.REVOKE.value: {},
}


@dataclass(frozen=True, slots=True)
class MandateState:
    """What a mandate's thread amounts to."""

    request: DirectMessage
    """The latest request, which names the creditor."""
    grant: DirectMessage | None
    """The mandate in force: the member's latest message, if it grants one to that creditor."""
    is_revoked: bool
    debits: tuple[DirectMessage, ...]
    debited_months: frozenset[int]
    """The statements that this treasurer or, according to the member, another one has put into a direct debit file."""
    is_released: bool
    """Whether this treasurer can send no more debits: the member never granted, or the revocation is confirmed."""

    @property
    def mandate_id(self) -> str:
        """The reference of the mandate in force, or ""."""
        return "" if self.grant is None else self.grant.message_id.hex()[:24].upper()


def check_message(message: DirectMessage, first: DirectMessage | None) -> None:
    """Validate a message, given its thread's first.

    Raises ProtocolError (not_a_party, limit_exceeded, wrong_shape, out_of_range).
    """
    if len(message.recipients) != 1 or (
        first is not None and (first.kind, first.parties) != (MANDATE, message.parties)
    ):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "a mandate is between one treasurer and one member")
    if message.number >= MAX_MESSAGES_PER_SIDE:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "the mandate has too many messages")
    events: Mapping[str, Any]
    if message.starts_thread:
        events = {MandateEventKind.REQUEST.value: _TREASURER_EVENTS[MandateEventKind.REQUEST]}
    elif first is None:  # it overtook the first message, so the roles are not known yet
        events = _TREASURER_EVENTS | _MEMBER_EVENTS
    else:
        events = _TREASURER_EVENTS if message.author == first.author else _MEMBER_EVENTS
    body = dict(message.body)
    validation.check_fields(body, {"event": validation.one_of(*events)}, allow_extra=True)
    validation.check_fields(body, events[body["event"]], allow_extra=True)


def reduce_mandate(by_treasurer: Sequence[DirectMessage], by_member: Sequence[DirectMessage]) -> MandateState:
    """Return the state of a thread from each side's validated messages, in order. The first request is required."""
    request = _select(by_treasurer, MandateEventKind.REQUEST)[-1]
    debits = _select(by_treasurer, MandateEventKind.DEBIT)
    grants = _select(by_member, MandateEventKind.GRANT)
    decisions = _select(by_member, MandateEventKind.GRANT, MandateEventKind.REVOKE)
    is_revoked = bool(decisions) and decisions[-1].body["event"] == MandateEventKind.REVOKE
    is_granted = bool(grants) and not is_revoked and grants[-1].body["creditor_id"] == request.body["creditor_id"]
    months = {debit.body["month"] for debit in debits}.union(*(grant.body["debited_months"] for grant in grants))
    releases = _select(by_treasurer, MandateEventKind.RELEASE)
    is_released = not grants or (is_revoked and any(item.read_counts[0] > decisions[-1].number for item in releases))
    return MandateState(request, grants[-1] if is_granted else None, is_revoked, debits, frozenset(months), is_released)


def _select(messages: Sequence[DirectMessage], *kinds: MandateEventKind) -> tuple[DirectMessage, ...]:
    return tuple(message for message in messages if message.kind == MANDATE and message.body["event"] in kinds)
