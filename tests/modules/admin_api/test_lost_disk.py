"""The admin API after a restore from the continuous backup."""

from __future__ import annotations

import aiohttp
import pytest

from coopnode.modules.admin_api.rpc_schemas import AddApiToken
from coopnode.node.storage.engines import open_read_only
from coopnode.shop.webhooks.tables.api_tokens import ApiTokenTable
from tests.support.backed_up_node import patient_rounds
from tests.support.backed_up_shop import BackedUpShop, shop

__all__ = ["patient_rounds", "shop"]

pytestmark = pytest.mark.on_file


async def test_idempotency_key_of_an_answered_request_survives_the_disk(shop: BackedUpShop) -> None:
    await shop.wait_for_holders()
    order_id = await shop.sell(4)
    token = await shop.anna.node.execute(AddApiToken("warehouse", role="fulfillment"))
    await shop.back_up()
    host, port = shop.anna.runner.addresses[0][:2]
    url = f"http://{host}:{port}/api/v1/admin/orders/{order_id}/shipments"
    headers = {"Authorization": f"Bearer {token.secret}", "Idempotency-Key": "parcel-1"}
    body = {"lines": [{"line": 0, "quantity": 1}]}
    async with aiohttp.ClientSession() as session, session.post(url, json=body, headers=headers) as response:
        assert response.status == 200, await response.text()
    held = {file: file.read_bytes() for file in shop.list_held()}
    await shop.cluster.stop("anna")
    for file, content in held.items():  # A lost disk sends nothing more, unlike an orderly stop.
        file.write_bytes(content)
    await shop.restore()
    with open_read_only(shop.target.database) as tx:
        assert len(list(tx.table(ApiTokenTable).list_requests())) == 1
