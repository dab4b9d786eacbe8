"""Members' signed confirmations that they have read a guide. See protocol/spec/catalog.md, section 1.10."""

from __future__ import annotations

from hashlib import sha256

from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms

GUIDE_CONFIRMATION = "guide-confirmation"


def find_confirmed_version_ms(tx: Transaction, context: NodeContext, member_id: bytes, name: str) -> int | None:
    """Return the time of the version of a guide that a member last confirmed, or None."""
    record = SellerTerms(tx, context, member_id).read_record(GUIDE_CONFIRMATION, _make_key(name)) or {}
    version_ms = record.get("version_ms")
    return version_ms if type(version_ms) is int else None


def publish_confirmation(tx: Transaction, context: NodeContext, name: str, version_ms: int) -> None:
    """Publish that this member has read a version of a guide."""
    own_records.publish_records(tx, context, [(GUIDE_CONFIRMATION, _make_key(name), {"version_ms": version_ms})])


def _make_key(name: str) -> bytes:
    # The record is public, and the guide may be for members only.
    return sha256(name.encode()).hexdigest().encode()
