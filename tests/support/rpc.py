"""Runs RPC operations as the control socket does, so that tests also check their serialized form."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from coopnode.common.rpc import RpcRequest, get_operation_name, get_result_type, parse_request
from coopnode.node.runtime.registry import get_operation
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction


def rpc(request_type: type[RpcRequest[Any]]) -> Callable[..., Any]:
    """Return an action that takes the request's fields as keywords and returns the result as plain data.

    The action fails if the result does not match the type that the request declares.
    """

    def run(tx: Transaction, context: NodeContext, /, **fields: Any) -> Any:
        operation = get_operation(get_operation_name(request_type))
        result = operation.run(tx, context, parse_request(request_type, fields))
        encoded = msgspec.msgpack.encode(result)
        msgspec.msgpack.decode(encoded, type=get_result_type(request_type))
        return msgspec.msgpack.decode(encoded)

    return run
