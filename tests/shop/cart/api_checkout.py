"""Check out over the HTTP API."""

from __future__ import annotations

from typing import Any

from tests.support.web_harness import RunningNode


async def post_json(shop: RunningNode, path: str, body: Any, status: int = 200) -> Any:
    response = await shop.request("POST", f"/api/v1/{path}", json=body)
    assert response.status == status, response.text
    return response.json()


def checkout_body(seller_id: str, sku: str, quantity: int, **extra: Any) -> dict[str, Any]:
    return {
        "customer": {"name": "Gil"},
        "orders": [{"member": seller_id, "items": [{"sku": sku, "quantity": quantity}], **extra}],
    }
