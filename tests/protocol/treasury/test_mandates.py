"""Validating and reducing the thread of a direct debit mandate."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage, sign_direct_message
from coopnode.protocol.treasury.mandates import MANDATE, check_message, reduce_mandate
from tests.protocol.builders import COOP, raises_rejection

pytestmark = pytest.mark.quick


TREASURER, MEMBER, OTHER = (bytes([number]) * 20 + b"\0" for number in (1, 2, 3))
REQUEST = {"event": "request", "creditor_name": "Co-op", "creditor_id": "A"}
GRANT = {"event": "grant", "creditor_id": "A", "name": "B", "iban": "X" * 22, "bic": "", "debited_months": [202611]}
DEBIT = {"event": "debit", "month": 202612, "amount_minor": 1, "due_ms": 0, "mandate_id": "M", "file_id": "F"}
REVOKE = {"event": "revoke"}


def sign(author: bytes, body: dict[str, Any], number: int = 1, *to: bytes) -> DirectMessage:
    return sign_direct_message(
        MANDATE,
        body,
        author=author,
        epoch=0,
        thread_id=bytes(16),
        number=number,
        read_counts=dict.fromkeys(to or [MEMBER if author == TREASURER else TREASURER], 0),
        sent_at_ms=0,
        salt=bytes(16),
        coop_id=COOP,
        seed=bytes(32),
    )


FIRST = sign(TREASURER, REQUEST, 0)


def test_each_side_may_send_its_own_events() -> None:
    check_message(FIRST, None)
    for message in (sign(TREASURER, DEBIT), sign(MEMBER, GRANT), sign(MEMBER, REVOKE)):
        check_message(message, FIRST)
        check_message(message, None)


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        (sign(TREASURER, GRANT), RejectionReason.OUT_OF_RANGE),
        (sign(MEMBER, DEBIT), RejectionReason.OUT_OF_RANGE),
        (sign(TREASURER, DEBIT, 0), RejectionReason.OUT_OF_RANGE),
        (sign(TREASURER, DEBIT | {"amount_minor": 0}), RejectionReason.OUT_OF_RANGE),
        (sign(MEMBER, {"event": "grant"}), RejectionReason.WRONG_SHAPE),
        (sign(OTHER, GRANT), RejectionReason.NOT_A_PARTY),
        (sign(TREASURER, REQUEST, 1, MEMBER, OTHER), RejectionReason.NOT_A_PARTY),
        (sign(TREASURER, DEBIT, 1_000), RejectionReason.LIMIT_EXCEEDED),
    ],
)
def test_invalid_messages_are_rejected(message: DirectMessage, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        check_message(message, FIRST)


@pytest.mark.parametrize(
    ("bodies", "is_in_force"),
    [
        ([], False),
        ([GRANT], True),
        ([GRANT, REVOKE], False),
        ([REVOKE, GRANT], True),
        ([GRANT | {"creditor_id": "B"}], False),
    ],
)
def test_latest_decision_counts_for_the_requested_creditor(bodies: list[dict[str, Any]], is_in_force: bool) -> None:
    state = reduce_mandate([FIRST, sign(TREASURER, DEBIT)], [sign(MEMBER, body) for body in bodies])
    assert (state.grant is not None, len(state.mandate_id)) == (is_in_force, 24 * is_in_force)
    assert state.debited_months == ({202611, 202612} if bodies else {202612})


def test_treasurer_cannot_grant_a_mandate_by_sending_it_out_of_order() -> None:
    assert reduce_mandate([FIRST, sign(TREASURER, GRANT)], []).grant is None


@pytest.mark.parametrize(("read_count", "is_released"), [(2, False), (4, True)])
def test_release_confirms_only_a_revocation_that_it_has_read(read_count: int, is_released: bool) -> None:
    by_member = [sign(MEMBER, GRANT, 0), sign(MEMBER, REVOKE, 1), sign(MEMBER, GRANT, 2), sign(MEMBER, REVOKE, 3)]
    release = replace(sign(TREASURER, {"event": "release"}), read_counts=(read_count,))
    assert reduce_mandate([FIRST, release], by_member).is_released == is_released
