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
from aiohttp.typedefs import Middleware

from coopnode.core import own_records
from coopnode.core.supervision import idle
from coopnode.modules.storefronts.tables import StorefrontTable
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.catalog.records import STOREFRONT
from coopnode.protocol.durations import DAY_MS
from coopnode.storage import StorageError, Transaction
from coopnode.web.middleware.redirects import add_via, see_other
from coopnode.web.middleware.responses import Handler, is_api_request
from coopnode.web.rendering.headers import DOMAIN_STOREFRONT_KEY

SAVE_INTERVAL_S = 30.0
"""Counts are saved in batches, because every write empties the response cache."""
_ROBOT = re.compile("bot|crawl|spider|preview", re.IGNORECASE)
_STOREFRONT_PAGE = re.compile("/shop/(?:(?P<member>[0-9a-f]{40})/)?(?P<key>[^/]+)(?P<embed>/embed)?")


class StorefrontTraffic:
    """Counts visits to this member's storefronts by day. Nothing about a visitor is stored."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self._counts: Counter[tuple[str, int, bool]] = Counter()
        """By storefront, day and whether it was embedded."""
        self._saver: asyncio.Task[None] | None = None

    def create_middleware(self) -> Middleware:
        """Return the middleware. It must come before the response cache."""

        @web.middleware
        async def keep_storefront(request: web.Request, handler: Handler) -> web.StreamResponse:
            if is_api_request(request):
                return await handler(request)
            if key := await self._node.domains.find_storefront(request.host):
                request[DOMAIN_STOREFRONT_KEY] = key
            page = _STOREFRONT_PAGE.fullmatch(f"/shop/{key}" if key and request.path == "/" else request.path)
            if page and not page["embed"] and request.headers.get("Sec-Fetch-Dest") == "iframe":
                return see_other(f"/shop/{page['member'] or self._node.context.member_id.hex()}/{page['key']}/embed")
            response = await handler(request)
            location = response.headers.get(hdrs.LOCATION, "")
            if response.status == 303 and location.startswith("/") and (via := request.query.get("via")):
                response.headers[hdrs.LOCATION] = add_via(location, via)
            elif response.status in (200, 304) and request.method == "GET":
                self._count(request)
            return response

        return keep_storefront

    def _count(self, request: web.Request) -> None:
        """Count a request if it arrives at a storefront, or at one of its products, from elsewhere."""
        own_id, key, is_embed = self._node.context.member_id.hex(), "", False
        if page := _STOREFRONT_PAGE.fullmatch(request.path):
            key, is_embed = page["key"] if page["member"] in (None, own_id) else "", bool(page["embed"])
        elif request.path == "/" or request.path.startswith("/listing/"):
            member, _, via_key = request.query.get("via", "").partition(":")
            key = request.get(DOMAIN_STOREFRONT_KEY) or (via_key if member == own_id else "")
        is_internal = request.headers.get("Sec-Fetch-Site") == "same-origin"  # a redirect drops the Referer
        if not key or is_internal or _ROBOT.search(request.headers.get(hdrs.USER_AGENT, "")):
            return
        with suppress(ValueError):
            if urlsplit(request.headers.get(hdrs.REFERER, "")).netloc == request.host:
                return
        self._counts[key, self._node.context.env.now_ms() // DAY_MS, is_embed] += 1
        if self._saver is None or self._saver.done():
            self._saver = self._node.context.tasks.start("storefront visits", self._save_periodically)

    async def _save_periodically(self) -> None:
        while self._counts:
            await self.save()
            await idle(SAVE_INTERVAL_S)

    async def save(self) -> None:
        """Write the pending counts."""
        if not self._counts:
            return
        counts, self._counts = self._counts, Counter()

        def save(tx: Transaction) -> None:
            existing = own_records.get_own_records(tx, self._node.context, STOREFRONT)
            for (key, day, is_embed), count in counts.items():
                if key.encode(errors="replace") in existing:
                    tx.table(StorefrontTable).add_views(
                        key, day, visits=count * (not is_embed), embed_views=count * is_embed
                    )

        with suppress(StorageError):  # statistics are not worth an error on a full disk
            await self._node.write(save)

    async def close(self, _: web.Application) -> None:
        """Stop saving counts."""
        if self._saver is not None:
            self._saver.cancel()
