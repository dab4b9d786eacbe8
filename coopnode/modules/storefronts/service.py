"""Keeps a visitor in the storefront that they came through, and counts visits.

The storefront is named by the domain or by the query parameter `via`, never by a cookie, so pages stay cacheable.
"""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from contextlib import suppress
from urllib.parse import urlsplit

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from coopnode.common.data_dir import DataDirectory
from coopnode.modules.storefronts import views
from coopnode.modules.storefronts.tables import StorefrontTable
from coopnode.node.runtime.https import addresses
from coopnode.node.runtime.module_services import ModuleService
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import DOMAIN_STOREFRONT_KEY, HOME_PAGE_KEY
from coopnode.node.server.middleware.responses import is_api_request
from coopnode.node.state import own_records
from coopnode.node.state.supervision import idle
from coopnode.node.storage import StorageError, Transaction
from coopnode.protocol.catalog.records import STOREFRONT
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.site.redirects import add_via, see_other

SAVE_INTERVAL_S = 30.0
"""Counts are saved in batches, because every write empties the response cache."""
_ROBOT = re.compile("bot|crawl|spider|preview", re.IGNORECASE)
_STOREFRONT_PAGE = re.compile("/shop/(?:(?P<member>[0-9a-f]{40})/)?(?P<key>[^/]+)(?P<embed>/embed)?")


class StorefrontTraffic(ModuleService[NodeRuntime]):
    """Serves this member's storefront domains and counts visits by day. Nothing about a visitor is stored."""

    def __init__(self, node: NodeRuntime) -> None:
        super().__init__(node)
        self._keys_by_domain: dict[str, str] = {}
        self._version: object = None
        self._lock = asyncio.Lock()
        self._counts: Counter[tuple[str, int, bool]] = Counter()
        """By storefront, day and whether it was embedded."""
        self._saver: asyncio.Task[None] | None = None

    async def handle(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Find the storefront of a request, keep it through redirects, and count the visit."""
        if is_api_request(request):
            return await handler(request)
        domain = addresses.get_host_name(request.host)
        if key := self._can_serve(domain) and (await self._load_domains()).get(domain):
            request[DOMAIN_STOREFRONT_KEY] = key
            request[HOME_PAGE_KEY] = "storefront"
        page = _STOREFRONT_PAGE.fullmatch(f"/shop/{key}" if key and request.path == "/" else request.path)
        if page and not page["embed"] and request.headers.get("Sec-Fetch-Dest") == "iframe":
            return see_other(f"/shop/{page['member'] or self.node.context.member_id.hex()}/{page['key']}/embed")
        response = await handler(request)
        location = response.headers.get(hdrs.LOCATION, "")
        if response.status == 303 and location.startswith("/") and (via := request.query.get("via")):
            response.headers[hdrs.LOCATION] = add_via(location, via)
        elif response.status in (200, 304) and request.method == "GET":
            self._count(request)
        return response

    async def list_domains(self) -> dict[str, DataDirectory]:
        """Return the domains that this member's storefronts name."""
        return dict.fromkeys(await self._load_domains(), self.node.context.data_dir)

    def _can_serve(self, domain: str) -> bool:
        return addresses.can_serve_domain(domain, self.node.context.config.public_url)

    async def _load_domains(self) -> dict[str, str]:
        context = self.node.context
        async with self._lock:
            if (version := context.database.version) != self._version:
                entries = await self.node.read(views.list_storefronts, context, context.member_id)
                self._keys_by_domain = {entry.domain: entry.key for entry in entries if self._can_serve(entry.domain)}
                self._version = version
        return self._keys_by_domain

    def _count(self, request: web.Request) -> None:
        """Count a request if it arrives at a storefront, or at one of its products, from elsewhere."""
        own_id = self.node.context.member_id.hex()
        key = ""
        is_embed = False
        if page := _STOREFRONT_PAGE.fullmatch(request.path):
            key = page["key"] if page["member"] in (None, own_id) else ""
            is_embed = bool(page["embed"])
        elif request.path == "/" or request.path.startswith("/listing/"):
            member, _, via_key = request.query.get("via", "").partition(":")
            key = request.get(DOMAIN_STOREFRONT_KEY) or (via_key if member == own_id else "")
        is_internal = request.headers.get("Sec-Fetch-Site") == "same-origin"  # a redirect drops the Referer
        if not key or is_internal or _ROBOT.search(request.headers.get(hdrs.USER_AGENT, "")):
            return
        with suppress(ValueError):
            if urlsplit(request.headers.get(hdrs.REFERER, "")).netloc == request.host:
                return
        self._counts[key, self.node.context.env.now_ms() // DAY_MS, is_embed] += 1
        if self._saver is None or self._saver.done():
            self._saver = self.node.context.tasks.start("storefront visits", self._save_periodically)

    async def _save_periodically(self) -> None:
        while self._counts:
            await self.save()
            await idle(SAVE_INTERVAL_S)

    async def save(self) -> None:
        """Write the pending counts."""
        if not self._counts:
            return
        counts = self._counts
        self._counts = Counter()

        def save(tx: Transaction) -> None:
            existing = own_records.get_own_records(tx, self.node.context, STOREFRONT)
            for (key, day, is_embed), count in counts.items():
                if key.encode(errors="replace") in existing:
                    tx.table(StorefrontTable).add_views(
                        key, day, visits=count * (not is_embed), embed_views=count * is_embed
                    )

        with suppress(StorageError):  # statistics are not worth an error on a full disk
            await self.node.write(save)

    async def stop(self) -> None:
        """Save the last counts."""
        if self._saver is not None:
            self._saver.cancel()
        await self.save()
