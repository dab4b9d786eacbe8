"""Image proxy: fetches, resizes and caches the images shown on pages.

Browsers never load images from sellers, who could otherwise track visitors. A request names a listing rather than an
image URL, so clients cannot make the node fetch URLs that no member has signed.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterator
from functools import cached_property
from hashlib import sha256

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.image_processing import (
    CARD_SIZE_PX,
    LARGE_SIZE_PX,
    MAX_IMAGE_BYTES,
    THUMBNAIL_SIZE_PX,
    get_image_source,
    get_image_version,
    resize_image,
)
from coopnode.node.p2p.image_fetcher import ImageFetcher
from coopnode.node.server.api import catalog
from coopnode.node.server.api.images import NOT_FOUND_MESSAGE, YEAR_S, create_image_response, find_original
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import MB, ImageStore
from coopnode.protocol.durations import HOUR_S
from coopnode.shop.site.identity import get_identity

SIZES = {"small": THUMBNAIL_SIZE_PX, "medium": CARD_SIZE_PX, "large": LARGE_SIZE_PX}
MAX_CONCURRENT_RESIZES = 2
"""Decoding takes tens of milliseconds of CPU time, and large images use a lot of memory."""
MAX_IMAGE_INDEX = 31
OriginalFetcher = Callable[[bytes, str], Awaitable[bytes | None]]
"""Replaces `ImageProxy.fetch_original`. It must check the hash, because the cache is shared."""
_HASH = re.compile(r"[0-9a-f]{64}")


class ImageProxy:
    """Serves resized images. Pass it only sources that a member has signed, never one from the request."""

    def __init__(self, services: WebServices) -> None:
        self._node = services.node
        self._resize_slots = asyncio.Semaphore(MAX_CONCURRENT_RESIZES)
        self._in_flight: dict[str, asyncio.Task[bytes | None]] = {}
        """Running fetch-and-resize tasks by cache key."""

    @cached_property
    def _store(self) -> ImageStore:
        return ImageStore(self._node.context.data_dir.images, self._node.context.config.max_images_mb * MB)

    @cached_property
    def _fetcher(self) -> ImageFetcher:
        return ImageFetcher(self._node, self._node.forwarder)

    async def respond(
        self, member_id: bytes, source: str | None, size_px: int, max_age_s: int, fetch: OriginalFetcher | None = None
    ) -> web.Response:
        """Return the image at a URL, or with a hex SHA-256 on a member's node. Raises NotFoundError, also for None."""
        if not source:
            raise NotFoundError(NOT_FOUND_MESSAGE)
        return create_image_response(await self._get_resized(member_id, source, size_px, fetch), max_age_s)

    async def _get_resized(self, member_id: bytes, source: str, size_px: int, fetch: OriginalFetcher | None) -> bytes:
        """Return a resized image, from the cache if possible. Raises NotFoundError."""
        cache_key = f"{sha256(source.encode()).hexdigest()}-{size_px}"
        data = await asyncio.to_thread(self._store.get_cached_image, cache_key)
        if data is None:
            if cache_key not in self._in_flight:
                self._in_flight[cache_key] = asyncio.create_task(
                    self._fetch_and_resize(member_id, source, size_px, cache_key, fetch or self.fetch_original)
                )
                self._in_flight[cache_key].add_done_callback(lambda _: self._in_flight.pop(cache_key))
            # one client disconnecting must not cancel the shared task
            data = await asyncio.shield(self._in_flight[cache_key])
        if data is None:
            raise NotFoundError(NOT_FOUND_MESSAGE)
        return data

    async def _fetch_and_resize(
        self, member_id: bytes, source: str, size_px: int, cache_key: str, fetch: OriginalFetcher
    ) -> bytes | None:
        """Fetch, resize and cache an image. Returns None if it is unavailable or invalid."""
        original_data = await fetch(member_id, source)
        if original_data is None:
            return None
        try:
            async with self._resize_slots:
                data = await asyncio.to_thread(resize_image, original_data, size_px)
        except InvalidInputError:
            self._fetcher.record_failure(member_id, source)  # otherwise every page view would fetch it again
            return None
        await asyncio.to_thread(self._store.cache_image, cache_key, data)
        return data

    async def fetch_original(self, member_id: bytes, source: str) -> bytes | None:
        """Return an image as its seller published it, or None. It is not cached."""
        if "://" in source:
            return await self._fetcher.fetch_from_url(member_id, source, MAX_IMAGE_BYTES)
        if not _HASH.fullmatch(source):
            return None
        _, local = await asyncio.to_thread(find_original, self._node, source)
        return local or await self._fetcher.fetch_from_member(member_id, source)


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the image routes."""
    node = services.node
    images = services.get(ImageProxy)

    async def get_listing_image(request: web.Request) -> web.Response:
        """Return a listing's image number `n`, counted from 0, in size `small`, `medium` or `large`."""
        member_id, sku = catalog.parse_listing_path(request)
        index = catalog.parse_int_param(request, "n", 0, 0, MAX_IMAGE_INDEX)
        size_px = SIZES.get(request.query.get("size", ""), THUMBNAIL_SIZE_PX)
        listing = await node.read(lambda tx: node.open_catalog(tx).get_listing(member_id, sku))
        source = None if listing is None or not node.context.config.images else get_image_source(listing, index)
        max_age_s = YEAR_S if request.query.get("v") == get_image_version(listing or {}, index) else HOUR_S
        return await images.respond(member_id, source, size_px, max_age_s)

    async def get_logo(request: web.Request) -> web.Response:
        """Return a member's logo or cover picture, or their image that is the co-op's logo or proposed as such."""
        member_id = parse_member_id(request.match_info["member"])
        digest = request.match_info["hash"]
        name = f"{member_id.hex()}/{digest}"

        def find_size_px(tx: Transaction) -> int | None:
            reader = node.open_catalog(tx)
            reader.require_shown_member(member_id)
            identity = get_identity(tx, reader, member_id)
            return {identity.logo_url: THUMBNAIL_SIZE_PX, identity.cover_url: LARGE_SIZE_PX}.get(f"/logo/{name}")

        size_px = THUMBNAIL_SIZE_PX if name in node.context.list_branding_logos() else await node.read(find_size_px)
        if size_px is None:
            raise NotFoundError(NOT_FOUND_MESSAGE)
        return await images.respond(member_id, digest, size_px, YEAR_S)

    yield web.get("/image/{member}/{sku:.*}", get_listing_image)
    yield web.get("/logo/{member}/{hash}", get_logo)
