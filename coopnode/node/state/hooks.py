"""The hooks through which features report their state to the operator."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook


@Hook
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name what others still expect of the module, such as "Open group buys: 2". It cannot be disabled until then."""


@Hook
def list_warnings(tx: Transaction) -> list[str]:
    """Return what needs the operator's attention, for `coopnode status`."""


class MemberTask(NamedTuple):
    """A link on the dashboard, shown to users with `permission` unless `total` is 0."""

    label: str
    total: int
    path: str
    permission: str


@Hook
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[MemberTask]:
    """Yield what awaits the member, in the current language."""


class OrderReference(NamedTuple):
    """What the node needs to name an order in a report."""

    number: str
    """Empty until the seller has accepted it."""
    member_id: bytes
    """The other party."""
    is_sale: bool


@Hook
def find_order(tx: Transaction, thread_id: bytes) -> OrderReference | None:
    """Return the order that a thread of messages is about. A shop's sale to its own guest counts as a sale."""


@Hook
def count_sales(
    tx: Transaction, *, updated_since_ms: int | None = None, needs_action: bool = False, limit: int | None = None
) -> int:
    """Count the orders in which this member is the seller up to *limit*, optionally only recent or waiting ones."""


@Hook
def profile_changed(tx: Transaction, context: NodeContext) -> None:
    """Update what is derived from the member's profile."""


@Hook
def node_started(tx: Transaction, context: NodeContext) -> None:
    """Publish what an earlier version did not. Runs once at each start, before any peer is dialed."""


@Hook
def revoke_user_secrets(tx: Transaction, context: NodeContext, username: str, lost: frozenset[Permission]) -> None:
    """Revoke the secret links and the offers that a user owes to the permissions that they have just *lost*."""
