"""Tell a member which guides their brand licenses wait for."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import quote

from coopnode.common.i18n import _
from coopnode.modules.guides.brands.operations import build_brand_views
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction


@hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[hooks.MemberTask]:
    """Yield a task for each of this member's licenses that requires a guide which they have not confirmed."""
    if context.coop is None:
        return
    for brand in build_brand_views(tx, context, CatalogReader(tx, context)):
        for grant in brand.licenses:
            if grant.member == context.member_id.hex() and grant.is_guide_unread and not grant.is_expired:
                label = _("Guide to read before you use the brand {name}", name=brand.name)
                yield hooks.MemberTask(label, 1, f"/guides/{quote(grant.guide)}", "governance:vote")
