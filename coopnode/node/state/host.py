"""What background work needs from the running node, which is in a higher layer (`node.runtime.node_runtime`)."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Concatenate, ParamSpec, Protocol, TypeVar

if TYPE_CHECKING:
    from coopnode.node.state.context import NodeContext
    from coopnode.node.state.supervision import TaskWork
    from coopnode.node.storage import Transaction

P = ParamSpec("P")
T = TypeVar("T")


class NodeHost(Protocol):
    """A running node's state and transactions. Call its methods on the event loop; all can raise StorageError."""

    @property
    def context(self) -> NodeContext:
        """The node context."""

    @property
    def url(self) -> str:
        """The URL of the node's HTTP server."""

    async def read(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run `function` in a read snapshot."""

    async def write(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run `function` in a write transaction."""

    async def write_without_sync(self, function: Callable[[Transaction], T]) -> T:
        """Write without waiting for fsync; a power failure may undo it."""

    async def run_action(self, action: Callable[[Transaction], T]) -> T:
        """Run `action` in a write transaction, then its post-commit work."""

    async def yield_to_writers(self) -> None:
        """Call this before each transaction of bulk work. It pauses if anything else has written since the last."""

    def start_task(self, name: str, work: TaskWork) -> None:
        """Run *work* in the background until the node stops."""
