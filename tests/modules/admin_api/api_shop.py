"""A running shop with an admin API client."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from coopnode.modules.admin_api.rpc_schemas import AddApiToken
from tests.support.order_environment import OrderEnvironment
from tests.support.served_members import serve_member
from tests.support.web_harness import HttpResponse, RunningNode


@dataclass
class ApiShop:
    """Anna's node, and a token with all scopes."""

    server: RunningNode
    token: str

    async def call(self, route: str, body: Any = None, *, token: str | None = None, **headers: str) -> HttpResponse:
        """Send a request such as "GET /orders". An empty token sends none."""
        method, path = route.split()
        token = self.token if token is None else token
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        if token:
            headers["Authorization"] = f"Bearer {token}"
        return await self.server.request(method, f"/api/v1/admin{path}", json=body, headers=headers)

    async def json(self, route: str, body: Any = None, **headers: str) -> Any:
        response = await self.call(route, body, **headers)
        assert response.status == 200, response.text
        return response.json()

    async def add_token(self, name: str, **options: Any) -> str:
        return (await self.server.node.execute(AddApiToken(name, **options))).secret


@asynccontextmanager
async def serve_shop(market: OrderEnvironment, token_name: str = "all") -> AsyncIterator[ApiShop]:
    async with serve_member(market.net) as server:
        yield ApiShop(server, (await server.node.execute(AddApiToken(token_name, role="owner"))).secret)
