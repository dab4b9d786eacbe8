"""The secret from which the keys of future backups follow. A backup file contains it, and so can catch up."""

from __future__ import annotations

import msgspec

from coopnode.common.environment import Environment
from coopnode.protocol.backups import GenerationSecret
from coopnode.storage import Transaction

_META_KEY = "backup_secret"


def load_secret(tx: Transaction) -> GenerationSecret | None:
    """Return the secret of the next generation. Every database that a node has opened has one."""
    data = tx.meta.get(_META_KEY)
    return None if data is None else msgspec.msgpack.decode(data, type=GenerationSecret)


def save_secret(tx: Transaction, secret: GenerationSecret) -> None:
    """Replace the secret."""
    tx.meta.set(_META_KEY, msgspec.msgpack.encode(secret))


def renew_secret(tx: Transaction, env: Environment) -> None:
    """Start over with a random secret, which shuts out all earlier copies of this database."""
    save_secret(tx, GenerationSecret(0, env.random_bytes(32)))
