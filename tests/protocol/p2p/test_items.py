"""Which deltas travel with their head."""

from __future__ import annotations

import pytest

from coopnode.protocol.catalog.head import ZERO_HASH, StreamId, StreamVersion, decode_head, encode_head_body
from coopnode.protocol.p2p.items import can_push_delta

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("signed_bytes", "body_bytes", "is_pushed"),
    [(1_024, 1_019, True), (1_025, 1, False), (1, 1_020, False), (0, 1, False)],
)
def test_delta_must_be_small_both_as_signed_and_as_sent(signed_bytes: int, body_bytes: int, is_pushed: bool) -> None:
    body = encode_head_body(
        stream=StreamId(bytes(20), 0),
        version=StreamVersion(0, 2),
        instance=bytes(8),
        prev=ZERO_HASH,
        state_root=ZERO_HASH,
        record_count=1,
        record_bytes=1,
        since_rev=min(1, signed_bytes),
        delta_op_count=min(1, signed_bytes),
        delta_bytes=signed_bytes,
    )
    assert can_push_delta(decode_head(bytes(64) + body), [["stock", bytes(body_bytes)]]) == is_pushed
