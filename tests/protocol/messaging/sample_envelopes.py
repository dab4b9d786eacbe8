"""Sample envelopes, receipts and calls."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.crypto import encryption
from coopnode.protocol.messaging import envelopes, messages
from coopnode.protocol.messaging.envelopes import ENVELOPE, FETCH, RECEIPT, MessagePacket
from tests.protocol.builders import COOP, derive_bytes, make_member
from tests.protocol.messaging.sample_messages import PRIVATE_PART, make_message

ANNA = make_member(1)
BERT = make_member(2)
RECIPIENT_KEY = derive_bytes("mail key")
MESSAGE = make_message(private=PRIVATE_PART)


def make_envelope(
    message: messages.DirectMessage = MESSAGE, private: bytes | None = PRIVATE_PART, **changes: Any
) -> MessagePacket:
    defaults: dict[str, Any] = {
        "member_id": ANNA.member_id,
        "recipient_id": BERT.member_id,
        "public_key": encryption.derive_encryption_public_key(RECIPIENT_KEY),
        "epoch": 0,
        "coop_id": COOP,
        "seed": ANNA.seed,
        "content_key": derive_bytes("content key"),
    }
    return envelopes.encrypt_envelope(message, private, **{**defaults, **changes})


def make_signed_item(kind: str, **fields: Any) -> MessagePacket:
    return envelopes.sign_packet(
        kind, member_id=ANNA.member_id, epoch=0, recipient_id=BERT.member_id, coop_id=COOP, seed=ANNA.seed, **fields
    )


SAMPLES = {
    ENVELOPE: make_envelope(),
    RECEIPT: make_signed_item(RECEIPT, message_id=MESSAGE.message_id, at_ms=5),
    FETCH: make_signed_item(FETCH, acknowledged=MESSAGE.message_id),
}
