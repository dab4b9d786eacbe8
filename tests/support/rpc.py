"""Runs RPC operations as the control socket does, so that tests also check their serialized form."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.rpc import RpcRequest, get_result_type
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.node.registry import OPERATIONS
from coopnode.storage import Transaction


def rpc(request_type: type[RpcRequest[Any]]) -> Callable[..., tuple[Any, PostCommit]]:
    """Return an action that takes the request's fields as keywords and returns the result as plain data.

    The action fails if the result does not match the type that the request declares.
    """

    def run(tx: Transaction, context: NodeContext, /, **fields: Any) -> tuple[Any, PostCommit]:
        try:
            request = msgspec.convert(fields, request_type)
        except msgspec.ValidationError as error:
            raise InvalidInputError(f"Invalid request: {error}.") from None
        result, post_commit = OPERATIONS[request_type].run(tx, context, request)
        encoded = msgspec.msgpack.encode(result)
        msgspec.msgpack.decode(encoded, type=get_result_type(request_type))
        return msgspec.msgpack.decode(encoded), post_commit

    return run
