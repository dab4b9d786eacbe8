"""Map tiles from the server in the `map_tile_url` setting, fetched and cached so that browsers never contact it."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator
from functools import cache
from hashlib import sha256

from aiohttp import web
from yarl import URL

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.image_processing import resize_image
from coopnode.node.runtime import map_servers
from coopnode.node.server.api.images import create_image_response
from coopnode.node.server.middleware.rate_limit import ClientRateLimiter, get_client_key
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage.image_store import MB, ImageStore
from coopnode.shop.products.maps import MAX_ZOOM, TILE_PX

REFRESH_INTERVAL_MS = 30 * 86_400_000
BROWSER_MAX_AGE_S = 7 * 86_400
MAX_CONNECTIONS = 2
MAX_FETCHES_PER_MINUTE = 60
"""Uncached tiles per client: five maps. Nobody can use the node to copy the tile server."""
RETRY_AFTER_MS = 10_000
"""After a failure, requests fail at once for this long, so that pages do not wait for a server that is down."""
_BLANK_TILE = '<svg xmlns="http://www.w3.org/2000/svg"/>'
"""Browsers show this despite the error status, instead of a broken image."""
log = logging.getLogger(__name__)


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the tile route."""
    node = services.node
    connections = asyncio.Semaphore(MAX_CONNECTIONS)
    limiter = ClientRateLimiter(MAX_FETCHES_PER_MINUTE)
    retry_at_ms = 0

    @cache
    def get_image_store() -> ImageStore:
        return ImageStore(node.context.data_dir.images, node.context.config.max_images_mb * MB)

    async def get_tile(request: web.Request) -> web.Response:
        """Return a map tile."""
        url = node.context.config.map_tile_url
        env = node.context.env
        zoom, x, y = (int(request.match_info[name]) for name in "zxy")
        if not url or zoom > MAX_ZOOM or max(x, y) >> zoom:
            raise NotFoundError("There is no such map tile.")
        url = url.replace("{z}", str(zoom)).replace("{x}", str(x)).replace("{y}", str(y))
        cache_key = sha256(f"{env.now_ms() // REFRESH_INTERVAL_MS} {url}".encode()).hexdigest()
        data = await asyncio.to_thread(get_image_store().get_cached_image, cache_key)
        if data is None:
            client = get_client_key(request)
            if client is not None and limiter.acquire(client, env.monotonic_ms()).wait_ms:
                raise NodeError("Too many map tiles were requested. Try again in a minute.", status=429, code="busy")
            if (data := await fetch_tile(url)) is None:
                return web.Response(status=503, text=_BLANK_TILE, content_type="image/svg+xml")
            await asyncio.to_thread(get_image_store().cache_image, cache_key, data)
        return create_image_response(data, BROWSER_MAX_AGE_S)

    async def fetch_tile(url: str) -> bytes | None:
        nonlocal retry_at_ms
        async with connections:
            if node.context.env.monotonic_ms() >= retry_at_ms:
                try:
                    return await asyncio.to_thread(resize_image, await map_servers.fetch(URL(url)), 2 * TILE_PX)
                except map_servers.MapResourceMissingError:
                    pass  # anyone can ask for a tile outside the server's region, so this must not pause the others
                except (map_servers.MapServerError, InvalidInputError) as error:
                    log.warning("The map tile server failed: %s", error)
                    retry_at_ms = node.context.env.monotonic_ms() + RETRY_AFTER_MS
        return None

    yield web.get("/map/{z:[0-9]{1,2}}/{x:[0-9]{1,5}}/{y:[0-9]{1,5}}", get_tile)
