"""The base class for typed RPC requests, and their conversion from untyped data.

Each feature defines its requests and results in `rpc_schemas.py`. The command line imports those modules, so they must
stay cheap to import.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from types import ModuleType
from typing import Any, ClassVar, Generic, TypeVar, get_args

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission

ResultT = TypeVar("ResultT")
RequestT = TypeVar("RequestT", bound="RpcRequest[Any]")


class RpcRequest(msgspec.Struct, Generic[ResultT], forbid_unknown_fields=True, tag_field="operation"):
    """Base class for RPC requests, whose fields are the arguments of an operation.

    The type parameter is the result type, which `--json` prints. The `tag` is the operation's name, also in the
    audit log.

    Example::

        class GetOrder(RpcRequest[OrderView], tag="order.show"):
            permission = Permission.ORDERS_READ
            order: str
    """

    permission: ClassVar[Permission]
    """What a user or an API token needs. An operation without one cannot be registered."""
    sensitive_action: ClassVar[Message | None] = None
    """For an operation that changes or exports credentials, bank details, keys or users: what the owner is told."""
    is_audited: ClassVar[bool] = True
    """False for a write that is no decision of its own, such as marking something as read."""
    is_name_audited: ClassVar[bool] = False
    """Whether the audit log may record its `name` field, which in other requests can be a person's."""
    http: ClassVar[str] = ""
    """Its route in the admin API, if any, such as "PUT /tax-rates/{destination}". See `Manifest.admin_api`."""
    is_long_running: ClassVar[bool] = False
    """Whether clients wait for the result without a timeout."""
    is_binary: ClassVar[bool] = False
    """Whether the request is a large amount of bytes, which need not be searched for texts that cannot be stored."""

    def list_permissions(self) -> list[Permission]:
        """Return all permissions that this request needs. Override it if they depend on the arguments."""
        return [self.permission]

    def is_sensitive(self) -> bool:
        """Return whether this request needs fresh authentication and is reported to the owner."""
        return self.sensitive_action is not None


DeclaredOperation = type[RpcRequest[Any]] | RpcRequest[Any]
"""What a route runs or shows: a request's type, or a sample request if its arguments decide who may run it."""


def list_required_permissions(operation: DeclaredOperation) -> list[Permission]:
    """Return the permissions that a route needs for an operation."""
    return [operation.permission] if isinstance(operation, type) else operation.list_permissions()


def list_request_types(file: ModuleType) -> list[type[RpcRequest[Any]]]:
    """Return the request types in a file."""
    classes = (value for value in vars(file).values() if isinstance(value, type))
    return [cls for cls in classes if issubclass(cls, RpcRequest) and cls is not RpcRequest]


def get_operation_name(request_type: type[RpcRequest[Any]]) -> str:
    """Return the name under which the control socket serves a request type."""
    return str(request_type.__struct_config__.tag)


@cache
def get_result_type(request_type: type[RpcRequest[Any]]) -> Any:
    """Return the result type that a request type declares."""
    (result_type,) = get_args(request_type.__orig_bases__[0])  # type: ignore[attr-defined]
    return result_type


def parse_request(request_type: type[RequestT], arguments: Mapping[str, Any]) -> RequestT:
    """Convert untrusted arguments to a request. Raises InvalidInputError for unknown, missing or mistyped ones."""
    try:
        request: RequestT = msgspec.convert(arguments, request_type)
    except msgspec.ValidationError as error:
        raise InvalidInputError("Invalid request: {reason}.", reason=str(error).replace("`", "'")[:200]) from None
    except UnicodeEncodeError:  # a lone surrogate where a number or a field name is expected
        raise InvalidInputError("Invalid request: a text contains invalid characters.") from None
    return request
