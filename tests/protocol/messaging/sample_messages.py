"""A sample direct message and its parties."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage
from tests.protocol.builders import COOP, derive_bytes, make_member

ANNA = make_member(1)
BERT = make_member(2)
A = messages.make_party_id(ANNA.member_id)
B = messages.make_party_id(BERT.member_id)
THREAD_ID = derive_bytes("thread")[:16]
SALT = derive_bytes("salt")[:16]


def make_message(
    by: bytes = A, to: Mapping[bytes, int] | None = None, number: int = 0, **changes: Any
) -> DirectMessage:
    defaults: dict[str, Any] = {
        "author": by,
        "epoch": 0,
        "thread_id": THREAD_ID,
        "number": number,
        "read_counts": {B if by == A else A: 0} if to is None else to,
        "sent_at_ms": 1,
        "salt": SALT,
        "coop_id": COOP,
        "seed": (ANNA if by == A else BERT).seed,
    }
    return messages.sign_direct_message("order", **{"body": {"text": "hello"}, **defaults, **changes})


CUSTOMER = {"name": "Ada", "address": "Quay 1"}
PRIVATE_PART = messages.encode_private_part(CUSTOMER, SALT)
