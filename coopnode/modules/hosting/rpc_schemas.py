"""Requests and results of the hosting operations."""

from __future__ import annotations

from typing import Annotated, ClassVar

from msgspec import Meta, Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.runtime.rpc_schemas import Acknowledgment, LoginLink

MAX_TENANT_LIMIT = 100_000_000
TenantLimit = Annotated[int, Meta(ge=1, le=MAX_TENANT_LIMIT)]


class TenantSummary(Struct):
    """A hosted seller's state. The optional fields are None unless the tenant's node is running."""

    seller: str
    member: str
    name: str | None
    status: str
    is_member: bool | None
    records: int | None
    max_listings: int
    disk_bytes: int
    max_disk_mb: int
    domains: tuple[str, ...]
    memory_bytes: int | None


class AddedTenant(Struct):
    """A new hosted seller. The recovery key is not stored anywhere."""

    seller: str
    data_dir: str
    member: str
    recovery_key: str
    state: str
    admission: str


class AddTenant(RpcRequest[AddedTenant], tag="host.add"):
    """Create a node on this machine for a seller, and join it to the co-op."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Created a hosted shop")
    is_long_running: ClassVar[bool] = True
    name: str
    """The name in the seller's URL."""
    shop_name: str = ""
    is_associate: bool = False
    passphrase: str | None = None
    max_listings: TenantLimit | None = None
    max_disk_mb: TenantLimit | None = None


class CreateTenantLogin(RpcRequest[LoginLink], tag="host.login"):
    """Create a login link for a tenant's admin pages; see `CreateLoginLink`."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Managed a hosted shop or created a login link for it")
    is_long_running: ClassVar[bool] = True
    name: str
    username: str = ""
    is_invitation: bool = False


class StartTenant(RpcRequest[Acknowledgment], tag="host.start"):
    """Start a tenant's node, optionally with new limits."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Managed a hosted shop or created a login link for it")
    name: str
    passphrase: str | None = None
    max_listings: TenantLimit | None = None
    max_disk_mb: TenantLimit | None = None
    domains: tuple[str, ...] | None = None
    """Replaces the domains that the tenant's storefronts may use."""


class StopTenant(RpcRequest[Acknowledgment], tag="host.stop"):
    """Stop a tenant's node."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Managed a hosted shop or created a login link for it")
    name: str


class HostingRequest(Struct):
    """An invited visitor's request to be hosted. `seller` is empty until it is approved."""

    id: str
    code: str
    name: str
    email: str
    created_at_ms: int
    seller: str


class HostingRequestList(Struct):
    """Requests to be hosted, oldest first."""

    requests: list[HostingRequest]


class ListHostingRequests(RpcRequest[HostingRequestList], tag="host.requests"):
    """List the requests to be hosted that await an answer or their setup."""

    permission = Permission.SECURITY_WRITE


class DecideHostingRequest(RpcRequest[Acknowledgment], tag="host.decide"):
    """Approve or decline a request to be hosted, given by its code or ID."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Managed a hosted shop or created a login link for it")
    code: str
    name: str | None
    """The name in the seller's URL, or None to decline."""
