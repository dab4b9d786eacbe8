"""Base classes for the typed requests and results of RPC operations.

The command line imports this module and the features' `schemas` modules, so they must stay cheap to import.
"""

from __future__ import annotations

from functools import cache
from typing import Any, ClassVar, Generic, TypeVar, get_args

import msgspec

ResultT = TypeVar("ResultT")


class RpcRequest(
    msgspec.Struct, Generic[ResultT], frozen=True, kw_only=True, forbid_unknown_fields=True, tag_field="operation"
):
    """The arguments of an operation. The type parameter is its result, and the tag is its name.

    Example::

        class GetOrder(RpcRequest[OrderView], tag="order.show", frozen=True, kw_only=True):
            order: str
    """

    is_long_running: ClassVar[bool] = False
    """Whether clients wait for the result without a timeout."""


class RpcResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of an operation, or a part of one. `--json` prints it unchanged."""


def get_operation_name(request_type: type[RpcRequest[Any]]) -> str:
    """Return the name under which the control socket serves a request type."""
    return str(request_type.__struct_config__.tag)


@cache
def get_result_type(request_type: type[RpcRequest[Any]]) -> Any:
    """Return the result type that a request type declares."""
    (result_type,) = get_args(request_type.__orig_bases__[0])  # type: ignore[attr-defined]
    return result_type
