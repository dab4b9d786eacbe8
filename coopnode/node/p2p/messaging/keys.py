"""Encryption keys for incoming direct messages, rotated monthly.

An old key is kept while a relay may still hold messages for it, then deleted, which gives forward secrecy. If a key is
missing, the recipient says so and the sender encrypts the message again.
"""

from __future__ import annotations

from itertools import pairwise

from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.relay import MessagingKeyRow
from coopnode.protocol.crypto import encryption, keys
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import ENCRYPTION_KEY_ROTATION_MS, RELAY_RETENTION_MS


def ensure_current_key(tx: Transaction, context: NodeContext) -> bytes:
    """Return the public key with which others encrypt messages to us. Rotate it if due and delete expired keys."""
    now_ms = context.get_confirmed_time_ms()
    stored_keys = tx.relay.list_keys()
    for later, earlier in pairwise(stored_keys):
        if later.created_at_ms + RELAY_RETENTION_MS + DAY_MS < now_ms:
            tx.relay.delete_key(earlier.key_id)
    # A former member keeps their key, because members with release 0.3 would never learn the next.
    is_current = stored_keys and (
        context.has_left or now_ms < stored_keys[0].created_at_ms + ENCRYPTION_KEY_ROTATION_MS
    )
    if is_current and _decrypt_private_key(context, stored_keys[0]) is not None:
        return stored_keys[0].public
    return add_key(tx, context)


def add_key(tx: Transaction, context: NodeContext) -> bytes:
    """Replace the current key, which still decrypts what is on its way, and return the new public key."""
    now_ms = context.get_confirmed_time_ms()
    secret = context.env.random_bytes(encryption.KEY_BYTES)
    public = encryption.derive_encryption_public_key(secret)
    key_id = keys.compute_key_id(public)
    encrypted_secret = encrypt_secret(context.keys, secret, _get_key_label(key_id), context.env.random_bytes)
    tx.relay.add_key(MessagingKeyRow(key_id, public, encrypted_secret, now_ms))
    return public


def get_private_key(tx: Transaction, context: NodeContext, key_id: bytes) -> bytes:
    """Return our message decryption key *key_id*. Raises ProtocolError (decryption_failed) if it is unavailable."""
    stored_key = tx.relay.get_key(key_id)
    secret = None if stored_key is None else _decrypt_private_key(context, stored_key)
    if secret is None:
        raise ProtocolError(
            RejectionReason.DECRYPTION_FAILED,
            "the key this message was encrypted with is unavailable; encrypt it again",
        )
    return secret


def _decrypt_private_key(context: NodeContext, stored_key: MessagingKeyRow) -> bytes | None:
    try:
        return decrypt_secret(context.keys, stored_key.secret, _get_key_label(stored_key.key_id))
    except SecretDecryptionError:  # the member's rotation key has been replaced
        return None


def _get_key_label(key_id: bytes) -> str:
    return f"encryption key {key_id.hex()}"
