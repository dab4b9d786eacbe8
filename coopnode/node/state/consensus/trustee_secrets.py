"""A trustee's secrets, stored in the same transaction as the messages that depend on them."""

from __future__ import annotations

from typing import NamedTuple

from coopnode.node.storage import Transaction
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from coopnode.protocol.governance.secret_ballots.trustees import list_participants
from coopnode.protocol.governance.state import CoopState

SECRETS_KEY = "trustee_secrets"
"""Key in `meta`: a list of [poll ID, attempt, seed, key share]."""


class TrusteeSecret(NamedTuple):
    """What a trustee knows about one election key."""

    attempt: int
    seed: bytes
    """The source of the trustee's keys and polynomial."""
    key_share: bytes = b""
    """The sum of the shares dealt to the trustee; empty until it has verified them."""


def load_secrets(tx: Transaction) -> dict[bytes, TrusteeSecret]:
    """Return the stored secrets by poll ID."""
    data = tx.meta.get(SECRETS_KEY)
    return {} if data is None else {poll_id: TrusteeSecret(*row) for poll_id, *row in unpack(data)}


def save_secret(tx: Transaction, poll_id: bytes, secret: TrusteeSecret) -> None:
    """Store or replace the secret for a poll."""
    _save_secrets(tx, {**load_secrets(tx), poll_id: secret})


def erase_unused_secrets(tx: Transaction, state: CoopState, own_id: bytes) -> None:
    """Erase the secrets of keys that were abandoned or have served their one decryption.

    A former member erases all, because they will not get the block that decides the poll.
    """
    attempts = {
        poll_id: poll.secret.attempt
        for poll_id, poll in (state.polls.items() if state.is_member(own_id) else ())
        if poll.secret and poll.secret.step is not SecretStep.DONE and own_id in list_participants(poll.secret, state)
    }
    secrets = load_secrets(tx)
    needed = {poll_id: secret for poll_id, secret in secrets.items() if attempts.get(poll_id) == secret.attempt}
    if len(needed) < len(secrets):
        _save_secrets(tx, needed)
        tx.meta.should_truncate_log = True


def _save_secrets(tx: Transaction, secrets: dict[bytes, TrusteeSecret]) -> None:
    tx.meta.set(SECRETS_KEY, encode([[poll_id, *secret] for poll_id, secret in secrets.items()]) if secrets else None)
