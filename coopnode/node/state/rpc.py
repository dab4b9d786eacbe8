"""The RPC mechanism: binds operation names to handlers and validates their arguments.

An operation runs in one transaction, unless it needs the network or other services of a running node.
Features list theirs in `OPERATIONS`, and `node.runtime.registry` collects them.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import msgspec

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.features import find_owner
from coopnode.common.rpc import RequestT, RpcRequest, get_operation_name
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES

_MAX_INTEGER = 2**53
"""No operation needs larger integers, and the database cannot store much larger ones."""


@dataclass(frozen=True, slots=True)
class RpcOperation:
    """Binds a request type to its handler. Create it with `query`, `mutation` or `node_operation`."""

    request_type: type[RpcRequest[Any]]
    handler: Callable[[Transaction, NodeContext, Any], Any] | None
    is_read_only: bool
    on_node: Callable[[Any, Any], Awaitable[Any]] | None = None
    """What a running node calls instead of `handler`, with itself (a `NodeRuntime`) and the request."""

    def __post_init__(self) -> None:
        if not hasattr(self.request_type, "permission"):
            raise TypeError(f"{self.request_type.__name__} must declare its permission.")

    @property
    def name(self) -> str:
        """The operation's name on the control socket."""
        return get_operation_name(self.request_type)

    def run(self, tx: Transaction, context: NodeContext, request: RpcRequest[Any]) -> Any:
        """Run the handler in `tx` and return its result.

        Raises InvalidInputError if the request holds a value that the database cannot store, and NodeError if the
        operation needs a running node.
        """
        if self.handler is None:
            raise NodeError("No node is running in {path}. Start it with `coopnode run`.", path=context.data_dir.path)
        if not request.is_binary:
            _validate_storable(request)
        if not self.is_read_only and (module := find_owner(self.request_type)) and module.has_switch:
            tx.modules.enable(module)
        return self.handler(tx, context, request)


def query(
    request_type: type[RequestT], handler: Callable[[Transaction, NodeContext, RequestT], object]
) -> RpcOperation:
    """Declare a read-only operation. The handler returns the request's result type."""
    return RpcOperation(request_type, handler, is_read_only=True)


def mutation(
    request_type: type[RequestT],
    handler: Callable[[Transaction, NodeContext, RequestT], object],
    *,
    on_node: Callable[[Any, RequestT], Awaitable[object]] | None = None,
) -> RpcOperation:
    """Declare an operation that writes. *on_node* can add work around `NodeRuntime.transact` on a running node."""
    return RpcOperation(request_type, handler, is_read_only=False, on_node=on_node)


def node_operation(
    request_type: type[RequestT], handler: Callable[[Any, RequestT], Awaitable[object]], *, is_read_only: bool = False
) -> RpcOperation:
    """Declare an operation that needs a running node. The handler takes the `NodeRuntime` and the request."""
    return RpcOperation(request_type, None, is_read_only, on_node=handler)


def _validate_storable(arguments: object) -> None:
    """Raise InvalidInputError for strings and integers, at any depth, that the database cannot store."""
    stack: list[Any] = [arguments]
    while stack:
        value = stack.pop()
        if isinstance(value, msgspec.Struct):
            stack += msgspec.structs.astuple(value)
        elif isinstance(value, dict):
            stack += value.keys()
            stack += value.values()
        elif isinstance(value, list | tuple):
            stack += value
        elif type(value) is int and abs(value) > _MAX_INTEGER:
            raise InvalidInputError("Invalid request: a number is too large.")
        elif type(value) is str and not value.isascii():
            try:
                value.encode()
            except UnicodeEncodeError:  # a lone surrogate, which terminals produce for undecodable input
                raise InvalidInputError("Invalid request: a text contains invalid characters.") from None


def parse_member_id(text: str) -> bytes:
    """Parse a hex member ID. Raises NotFoundError if it is malformed."""
    try:
        member_id = bytes.fromhex(text)
    except ValueError:
        member_id = b""
    if len(member_id) != MEMBER_ID_BYTES:
        raise NotFoundError("A member ID must have 40 hex digits.")
    return member_id
