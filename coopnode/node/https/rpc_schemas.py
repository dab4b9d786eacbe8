"""The RPC operation that asks a running node for a certificate."""

from __future__ import annotations

from typing import ClassVar

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.https.models import CertificateStatus


class RenewCertificate(RpcRequest[CertificateStatus], tag="https.renew"):
    """Request a certificate now if one is needed, or with `force` in any case, and wait for the outcome."""

    permission = Permission.SECURITY_WRITE
    is_long_running: ClassVar[bool] = True
    force: bool = False
