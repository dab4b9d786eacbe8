"""Tests for the monthly rotation and expiry of message encryption keys."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.p2p.messaging import keys
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto import encryption
from coopnode.protocol.crypto import keys as crypto_keys
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import ENCRYPTION_KEY_ROTATION_MS, RELAY_RETENTION_MS
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

MINUTE_MS = 60_000


def test_keys_rotate_monthly_and_outlive_relayed_messages(market: OrderEnvironment) -> None:
    context = market.net["anna"].context
    clock = market.net.clock
    first = context.write(keys.ensure_current_key, context)
    assert context.write(keys.ensure_current_key, context) == first
    clock.tick(ENCRYPTION_KEY_ROTATION_MS / MINUTE_MS)
    second = context.write(keys.ensure_current_key, context)
    assert second != first
    for public in (first, second):
        secret = context.database.read(keys.get_private_key, context, crypto_keys.compute_key_id(public))
        assert encryption.derive_encryption_public_key(secret) == public
    clock.tick((RELAY_RETENTION_MS + DAY_MS) / MINUTE_MS + 1)
    context.write(keys.ensure_current_key, context)
    with pytest.raises(ProtocolError) as caught:
        context.database.read(keys.get_private_key, context, crypto_keys.compute_key_id(first))
    assert caught.value.reason is RejectionReason.DECRYPTION_FAILED


def _delete_key(tx: Transaction, key_id: bytes) -> None:
    tx.relay.delete_key(key_id)


def test_message_for_lost_key_is_reencrypted(market: OrderEnvironment) -> None:
    """Anna loses her keys. Bert learns of it from her rejection and gets the new key from her contact record."""
    context = market.net["anna"].context
    for key in context.database.read(lambda tx: tx.relay.list_keys()):
        context.write(_delete_key, key.key_id)
    order = market.buy()
    (pending,) = market.net["bert"].context.database.read(lambda tx: tx.messages.list_unacknowledged())
    assert "encrypt it again" in pending.last_error
    market.post.publish_contacts()
    market.net.clock.tick(1)
    market.post.deliver_all()
    assert market.view_order("bert", order)["status"] == "accepted"


def test_new_signing_key_comes_with_a_new_encryption_key(market: OrderEnvironment) -> None:
    context = market.net["anna"].context
    first = context.write(keys.ensure_current_key, context)
    market.net.run_operation("anna", rpc(RotateKey))
    assert context.write(keys.ensure_current_key, context) != first
    assert context.database.read(keys.get_private_key, context, crypto_keys.compute_key_id(first))
