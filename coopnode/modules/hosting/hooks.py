"""What keeps hosting from being switched off."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.core import hooks
from coopnode.core.context import NodeContext
from coopnode.modules.hosting.tenants import TenantRegistry
from coopnode.storage import Transaction


@hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name the hosted shops."""
    return [Message("Hosted shop: {name}", name=tenant.name) for tenant in TenantRegistry(context.data_dir).list_all()]
