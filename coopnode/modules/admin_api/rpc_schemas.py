"""Requests and results of the RPC operations on API tokens."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct, field

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.shop.webhooks.rpc_schemas import IssuedSecret

API_SCOPES = tuple(
    Permission(f"{area}:{access}")
    for area in ("products", "stock", "orders", "shipments", "payments", "invoices", "customer_prices")
    for access in ("read", "write")
)
"""The permissions that a token can have."""


def get_scope(permission: Permission) -> Permission:
    """Return the scope that gives a token a permission. One scope covers recording and correcting payments."""
    return Permission.PAYMENTS_WRITE if permission == Permission.PAYMENTS_CONFIRM else permission


class ApiTokenView(Struct):
    """A token for the admin API, without its secret."""

    name: str
    scopes: list[str]
    created_at_ms: int
    expires_at_ms: int | None
    is_expired: bool
    last_used_ms: int | None
    """Accurate to a minute."""


class ApiTokenList(Struct):
    """All tokens."""

    tokens: list[ApiTokenView]


class ListApiTokens(RpcRequest[ApiTokenList], tag="token.list"):
    """List the tokens."""

    permission = Permission.SECURITY_WRITE


class AddApiToken(RpcRequest[IssuedSecret], tag="token.add"):
    """Create a token for the admin API."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Created an API token")
    is_name_audited = True
    name: Annotated[str, Input("Name", max_length=60)]
    scopes: list[str] = field(default_factory=list)
    role: str = ""
    """Adds the scopes among this role's permissions, as they are now."""
    expires_days: Annotated[int | None, Input("Days until it expires (optional)", limits=(1, 3650))] = None


class RevokeApiToken(RpcRequest[ApiTokenList], tag="token.revoke"):
    """Revoke a token at once."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Revoked an API token")
    is_name_audited = True
    # Its requests that have not been committed yet fail.
    name: str
