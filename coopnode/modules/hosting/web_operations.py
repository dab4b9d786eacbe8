"""Operations that only admin pages perform: a hosted seller's move."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class ShowTenantExport(RpcRequest[None], tag="tenant_export.show_export"):
    """Show the code that will encrypt the export."""

    permission = Permission.SECURITY_WRITE


class RequestTenantExport(RpcRequest[None], tag="tenant_export.request_export"):
    """Ask the host for an archive of the shop."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Requested an export of the shop and its keys")


class CloseTenant(RpcRequest[None], tag="tenant_export.close_tenant"):
    """Ask the host to stop the shop for good."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Closed the hosted shop")
