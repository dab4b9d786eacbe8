"""The shop's pages lead to the order modules on a node that has never used them."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from tests.support.admin_session import log_in_admin
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, running_node

pytestmark = pytest.mark.quick


async def test_pages_offer_unused_modules(tmp_path: Path) -> None:
    with closing(LocalCoop(tmp_path)) as coop:
        anna, mill = coop.create("Anna", "Mill")
        mill.run_operation(rpc(AddListing), sku="oil", listing={"title": "Oil", "price_minor": 600, "currency": "EUR"})
        coop.sync()
        async with running_node(anna) as node:
            admin = await log_in_admin(node)
            mill_id = mill.context.member_id.hex()
            for path, expected in {
                "/admin/payments?kind=stripe": 'name="api_key"',
                "/admin/discounts": 'href="/admin/price-lists"',
                "/admin/treasury/statement": 'href="/admin/treasury/direct-debit?period=2',
                f"/listing/{mill_id}/oil": f'href="/admin/group-buys/new?member={mill_id}',
            }.items():
                assert expected in (await admin.get(path)).text, path
