"""The secrets of this member's open invitations, kept so that the admin can show their links again.

They are random, because a secret derived from the member's keys would give an old disk every later invitation.
"""

from __future__ import annotations

from coopnode.node.state.keystore import MemberKeys, RandomBytes
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.governance import invitation, statements

META_KEY = "invitation_secrets"


def load_secrets(tx: Transaction, keys: MemberKeys) -> dict[bytes, bytes]:
    """Return the secrets by their invitation's `nonce`; none if the node has lost the keys that encrypted them."""
    ciphertext = tx.meta.get(META_KEY)
    if ciphertext is None:
        return {}
    try:
        secrets = unpack(decrypt_secret(keys, ciphertext, META_KEY))
    except SecretDecryptionError:
        return {}
    return {invitation.compute_nonce(secret): secret for secret in secrets}


def save_secret(tx: Transaction, keys: MemberKeys, secret: bytes, random_bytes: RandomBytes) -> None:
    """Store a new invitation's secret, and delete those of the invitations that have ended."""
    open_nonces = {entry.fields["nonce"] for entry in tx.gossip_items.list_statements(statements.INVITATION.encode())}
    kept = [stored for nonce, stored in load_secrets(tx, keys).items() if nonce in open_nonces]
    tx.meta.set(META_KEY, encrypt_secret(keys, encode([*kept, secret]), META_KEY, random_bytes))
