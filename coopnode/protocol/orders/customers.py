"""Identify the business customer behind an order.

A member who buys for itself is known by its member ID (20 bytes). A company account has no node of its own, so it is
known by its Ed25519 public key (32 bytes), with which it signs each quote request. See protocol/spec/orders.md.
"""

from __future__ import annotations

from functools import lru_cache

from coopnode.protocol.crypto import keys, signing
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.models import OrderState

COMPANY_ORDER_DOMAIN = "company-order"


def sign_company_proof(
    seed: bytes, coop_id: bytes, seller_id: bytes, home_id: bytes, thread_id: bytes
) -> dict[str, bytes]:
    """Return the `company` field of a quote request. It is valid only in this thread between these two members."""
    signed = signing.sign_object(COMPANY_ORDER_DOMAIN, coop_id, seller_id + home_id + thread_id, seed)
    return {"key": keys.derive_public_key(seed), "signature": signed.signature}


def get_customer_id(order: OrderState, coop_id: bytes) -> bytes | None:
    """Return the buying member's ID or the buying company's verified key; None for a guest or an invalid proof.

    *coop_id* is the one that direct messages are signed for. The caller decides whether the buyer's node is still the
    company's home node.
    """
    home_id = get_party_member_id(order.buyer)
    proof = (order.request or {}).get("company")
    if not is_guest_party(order.buyer):
        return home_id
    if proof is None:
        return None
    body = get_party_member_id(order.seller) + home_id + order.history[0].message.thread_id
    return proof["key"] if _is_signed(proof["key"], proof["signature"], coop_id, body) else None


@lru_cache(maxsize=1_024)
def _is_signed(key: bytes, signature: bytes, coop_id: bytes, body: bytes) -> bool:
    # Cached because an order is replayed for each new event.
    try:
        signing.verify_object(signing.SignedObject(signature, body), COMPANY_ORDER_DOMAIN, coop_id, key)
    except ProtocolError:
        return False
    return True
