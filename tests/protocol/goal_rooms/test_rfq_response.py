"""Tests for the fields and thread IDs of RFQ responses."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms import rfq_response
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


ANNA = b"a" * 20
BERT = b"b" * 20
BODY: dict[str, Any] = {"rfq": "rye", "kind": "offer", "text": "200 kg\nby Friday", "skus": ["rye-25"]}


def test_thread_id_is_unique_per_requester_responder_and_rfq() -> None:
    thread_id = rfq_response.derive_response_thread_id(ANNA, BERT, "rye")
    assert (
        len(
            {
                thread_id,
                rfq_response.derive_response_thread_id(BERT, ANNA, "rye"),
                rfq_response.derive_response_thread_id(ANNA, BERT, "oats"),
            }
        )
        == 3
    )
    for body in (BODY, {**BODY, "later": 1}, {name: BODY[name] for name in ("rfq", "kind", "text")}):
        rfq_response.validate_response(body, thread_id, requester_id=ANNA, responder_id=BERT)
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        rfq_response.validate_response(BODY, thread_id, requester_id=BERT, responder_id=ANNA)


@pytest.mark.parametrize(
    ("overrides", "reason"),
    [
        ({"kind": "gift"}, RejectionReason.OUT_OF_RANGE),
        ({"text": ""}, RejectionReason.OUT_OF_RANGE),
        ({"text": "x" * 8_001}, RejectionReason.OUT_OF_RANGE),
        ({"skus": []}, RejectionReason.OUT_OF_RANGE),
        ({"skus": ["x"] * 65}, RejectionReason.OUT_OF_RANGE),
        ({"skus": "rye-25"}, RejectionReason.WRONG_SHAPE),
        ({"rfq": 1}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_response_is_rejected(overrides: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        rfq_response.validate_response(
            BODY | overrides,
            rfq_response.derive_response_thread_id(ANNA, BERT, "rye"),
            requester_id=ANNA,
            responder_id=BERT,
        )
