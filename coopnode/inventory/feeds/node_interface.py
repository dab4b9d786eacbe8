"""The interface that feeds need from a running node."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol, TypeVar

from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.storage import Transaction

T = TypeVar("T")


class FeedHost(Protocol):
    """The state and database access that inventory feeds need from a running node."""

    context: NodeContext

    async def read(self, function: Callable[[Transaction], T]) -> T:
        """Run `function` in a read-only database transaction."""

    async def write(self, function: Callable[[Transaction], T]) -> T:
        """Run `function` in a write transaction."""

    async def run_action(self, action: Callable[[Transaction], tuple[T, PostCommit]]) -> T:
        """Run `action` in a write transaction, then perform the follow-up work in the `PostCommit` that it returns."""
