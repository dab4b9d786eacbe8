"""An accepted order and its proof."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage, make_party_id
from coopnode.protocol.orders import order_proof
from tests.protocol.builders import MemberSigner, make_member
from tests.protocol.governance.recording_coop import RecordingCoop

ANNA = make_member(4)
BERT = make_member(1)
BUYER = make_party_id(ANNA.member_id, 1)
SELLER = make_party_id(BERT.member_id)
QUOTE: dict[str, Any] = {
    "currency": "EUR",
    "lines": [{"sku": "flour", "title": "Flour", "quantity": 2, "unit_price_minor": 250}],
    "shipping_methods": [{"name": "pick-up", "kind": "pickup", "fee_minor": 0}],
    "until_ms": 2,
}


def make_message(
    chain: RecordingCoop,
    by: MemberSigner,
    at: int,
    read_count: int,
    coop_id: bytes | None = None,
    thread_byte: int = 0,
    **body: Any,
) -> DirectMessage:
    me, other = (BUYER, SELLER) if by is ANNA else (SELLER, BUYER)
    return messages.sign_direct_message(
        "order",
        body,
        author=me,
        epoch=0,
        thread_id=bytes([thread_byte]) * 16,
        number=at,
        read_counts={other: read_count},
        sent_at_ms=1,
        salt=bytes(16),
        coop_id=coop_id or chain.coop_id,
        seed=by.seed,
    )


def make_accepted_order_messages(chain: RecordingCoop) -> list[DirectMessage]:
    """Return the messages of an accepted order."""
    quote_request = make_message(chain, ANNA, 0, 0, event="request_quote", items=[["flour", 2]])
    quote = make_message(chain, BERT, 0, 1, event="quote", **QUOTE)
    order = make_message(
        chain, ANNA, 1, 1, event="place_order", quote=quote.message_id, shipping_method=0, total_minor=500
    )
    return [quote_request, quote, order, make_message(chain, BERT, 1, 2, event="accept", number="7")]


def make_proof(
    chain: RecordingCoop, messages: Sequence[DirectMessage], receipts: Sequence[bytes] = (), **options: Any
) -> bytes:
    lines = (MEMBER_PREFIX + ANNA.member_id, MEMBER_PREFIX + BERT.member_id)
    state_proof = chain.encode_proof(chain.make_tellers_step(0), chain.make_step(-1, *lines), **options)
    return order_proof.encode_order_proof([message.signed.to_bytes() for message in messages], receipts, state_proof)
