"""A stand-in for the node that runs the delivery loop."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction

T = TypeVar("T")


class FakeHost:
    """A node without threads or peer connections."""

    def __init__(self, context: NodeContext) -> None:
        self.context = context

    def get_connections(self) -> Mapping[bytes, Any]:
        return {}

    async def read(self, function: Callable[..., T], *args: Any, **kwargs: Any) -> T:
        return self.context.database.read(function, *args, **kwargs)

    async def run_action(self, action: Callable[[Transaction], T]) -> T:
        return self.context.write(action)

    async def write_without_sync(self, function: Callable[[Transaction], T]) -> T:
        return self.context.write(function)
