"""What peers have said about this node's current key. A key change counts as done only once they accept it."""

from __future__ import annotations

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction

# Keys in `meta`: the signing key with which a member last admitted or refused a session of ours.
_ACCEPTED_KEY = "accepted_signing_key"
_REJECTED_KEY = "rejected_signing_key"


def is_accepted(tx: Transaction, context: NodeContext) -> bool:
    """Return whether a block records this node's key, or another member has admitted a session with it."""
    key = context.keys.identity.current.key
    entry = context.require_state().members.get(context.member_id)
    return (entry is not None and entry.key == key) or tx.meta.get(_ACCEPTED_KEY) == key


def is_rejected(tx: Transaction, context: NodeContext) -> bool:
    """Return whether the last member to answer said that this node's key was replaced. That is a claim, not proof."""
    return tx.meta.get(_REJECTED_KEY) == context.keys.identity.current.key


def needs_confirmation(tx: Transaction, context: NodeContext) -> bool:
    """Return whether a peer's acceptance would be news."""
    return is_rejected(tx, context) or not is_accepted(tx, context)


def record_acceptance(tx: Transaction, key: bytes) -> None:
    """Record that a member has admitted a session that we opened with *key*."""
    tx.meta.set(_ACCEPTED_KEY, key)
    tx.meta.set(_REJECTED_KEY, None)


def record_rejection(tx: Transaction, key: bytes) -> None:
    """Record that a member has refused a session because *key* was replaced."""
    tx.meta.set(_REJECTED_KEY, key)
