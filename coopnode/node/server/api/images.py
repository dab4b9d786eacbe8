"""Serves a member's original images to the nodes that show their listings."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.services.container import WebServices
from coopnode.node.state import own_records
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.durations import DAY_S
from coopnode.protocol.limits import STREAM_PUBLIC

YEAR_S = 365 * DAY_S
IMAGE_CONTENT_TYPE = "image/webp"
NOT_FOUND_MESSAGE = "Image not found."


def create_image_response(data: bytes, max_age_s: int) -> web.Response:
    """Return a WebP image that anyone may cache for `max_age_s` seconds."""
    cache_control = f"public, max-age={max_age_s}" + (", immutable" if max_age_s == YEAR_S else "")
    headers = {"Cache-Control": cache_control, "Content-Security-Policy": "default-src 'none'; sandbox"}
    return web.Response(body=data, content_type=IMAGE_CONTENT_TYPE, headers=headers)


def find_original(node: NodeRuntime, digest: str) -> tuple[bytes, bytes | None]:
    """Return the member on this machine who has an image, and the image, or None."""
    if (data := ImageStore(node.context.data_dir.images).get_own_image(digest)) is None:
        for service in node.services:
            for member_id, data_dir in service.list_hosted_members().items():
                if (data := ImageStore(data_dir.images).get_own_image(digest)) is not None:
                    return member_id, data
    return node.context.member_id, data


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the route for original images."""
    node = services.node

    async def get_original(request: web.Request) -> web.Response:
        """Return an image of this member or one of its tenants by SHA-256. Used by other nodes."""
        digest = request.match_info["hash"]
        member_id, data = await asyncio.to_thread(find_original, node, digest)
        if data is None or await node.read(is_on_hold, member_id, bytes.fromhex(digest)):
            raise NotFoundError(NOT_FOUND_MESSAGE)
        return create_image_response(data, YEAR_S)

    def is_on_hold(tx: Transaction, member_id: bytes, digest: bytes) -> bool:
        """Return whether a member is not shown, or the encoded record of a held listing contains the hash."""
        context = node.context
        visibility = load_visibility(tx, node.context)

        def read_listing(key: bytes) -> bytes | None:
            if member_id == context.member_id:
                return own_records.get_own_record(tx, context, LISTING, key)
            return tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), LISTING, key)

        return not visibility.shows_member(member_id) or any(
            digest in (read_listing(sku.encode()) or b"") for sku in visibility.list_hidden_skus(member_id)
        )

    yield web.get("/images/{hash}", get_original)
