"""Two running co-ops, with a proxy between them that a test can make hostile."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from html import unescape

from aiohttp import web

from coopnode.modules.partners.rpc_schemas import AddPartner, CheckPartners, RemovePartner
from coopnode.node.governance.rpc_schemas import CastBallot, GetProposal
from tests.support.web_harness import OffsetClock, RunningNode

Attack = Callable[[str, bytes], Awaitable[bytes]]


def get_id(shop: RunningNode) -> str:
    return shop.node.context.require_coop().coop_id.hex()


async def download(shop: RunningNode, path: str) -> bytes:
    async with shop.client.get(shop.url + path) as response:
        return await response.read()


@dataclass
class Partnership:
    north: RunningNode
    south: RunningNode
    clock: OffsetClock
    proxy_url: str = ""
    attack: Attack | None = None
    requests: list[web.BaseRequest] = field(default_factory=list)
    search_count: int = 0

    async def relay(self, request: web.BaseRequest) -> web.Response:
        self.requests.append(request)
        body = await download(self.south, request.raw_path)
        return web.Response(body=await self.attack(request.raw_path, body) if self.attack else body)

    async def vote(self, shop: RunningNode, request: AddPartner | RemovePartner) -> None:
        poll = (await shop.node.execute(request)).id
        while (state := (await shop.node.execute(GetProposal(poll))).state) != "enacted":
            assert state not in ("failed", "rejected")
            if state == "open":
                await shop.node.execute(CastBallot(poll, "yes"))
                self.clock.ahead_ms += 120_000
            self.clock.ahead_ms += 1_000
            await shop.node.run_action(shop.node.context.process_pending)

    async def get_status(self) -> str:
        return (await self.north.node.execute(CheckPartners())).partners[0].status

    async def search(self, **headers: str) -> str:
        """Search for honey, with a text that is new to the cache."""
        self.search_count += 1
        response = await self.north.get(f"/partners?q=honey{'!' * self.search_count}&near=52.5,13.4", headers=headers)
        assert response.status == 200
        return unescape(response.text)

    def count_searches(self) -> int:
        return sum(request.path == "/api/v1/products" for request in self.requests)
