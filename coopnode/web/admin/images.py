"""Image uploads for listings and storefront logos.

Images are downscaled and referenced by hash. Other nodes fetch them on demand and verify the hash.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from functools import cache

import aiohttp
from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.image_processing import MAX_IMAGE_BYTES
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.inventory.rpc_schemas import AddListing, GetInventoryItem
from coopnode.sales.storefronts.rpc_schemas import (
    ListStorefronts,
    SetStorefront,
)
from coopnode.storage.image_store import MB, ImageStore
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware import csrf
from coopnode.web.middleware.redirects import see_other

LISTING_FORM_PATH = "/admin/stock/product"
_CHUNK_BYTES, _MAX_FIELD_BYTES = 256 * 1024, 400
_IMAGE_FIELDS = ("images", "image_urls")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the image upload routes."""
    decode_lock = asyncio.Lock()

    @cache
    def get_image_store() -> ImageStore:
        return ImageStore(
            admin.node.context.data_dir.images, max_own_bytes=admin.node.context.config.max_own_images_mb * MB
        )

    def store_image(data: bytes) -> bytes:
        own_records.check_disk_quota(admin.node.context)
        return get_image_store().add_own_image(data)

    async def upload_listing_image(request: web.Request) -> web.StreamResponse:
        """Replace a listing's image."""
        sku, digest = await store_upload(request)
        await set_listing_images(sku, {"images": [digest]})
        return see_other(LISTING_FORM_PATH, sku=sku, done="saved")

    async def upload_logo(request: web.Request) -> web.StreamResponse:
        """Set a storefront's logo."""
        key, digest = await store_upload(request)
        storefronts = (await admin.node.execute(ListStorefronts())).storefronts
        storefront = next((candidate for candidate in storefronts if candidate.key == key), None)
        if storefront is None:
            raise NotFoundError("Storefront not found.")
        await admin.node.execute(SetStorefront(storefront.name, key, logo=digest))
        return see_other(f"/admin/storefronts/{key}", done="saved")

    async def store_upload(request: web.Request) -> tuple[str, bytes]:
        """Store an uploaded image. Return the SKU or storefront key that it is for, and the image's hash."""
        target, data = await _receive_upload(request, admin.get_session_token(request))
        async with decode_lock:  # decoding a large image uses a lot of memory
            return target, await asyncio.to_thread(store_image, data)

    async def remove_listing_image(_request: web.Request, form: Form) -> web.StreamResponse:
        """Remove a listing's image."""
        await set_listing_images(form.get("sku", ""), {})
        return see_other(LISTING_FORM_PATH, sku=form.get("sku", ""), done="saved")

    async def set_listing_images(sku: str, image_fields: Json) -> None:
        listing = (await admin.node.execute(GetInventoryItem(sku))).listing
        other_fields = {name: value for name, value in listing.items() if name not in _IMAGE_FIELDS}
        await admin.node.execute(AddListing(sku, other_fields | image_fields))

    yield admin.upload_route("/admin/stock/image", upload_listing_image, Permission.PRODUCTS_WRITE)
    yield admin.upload_route("/admin/storefronts/logo", upload_logo, Permission.PRODUCTS_WRITE)
    yield admin.form_route("/admin/stock/image/remove", remove_listing_image, Permission.PRODUCTS_WRITE)


async def _receive_upload(request: web.Request, session_token: str) -> tuple[str, bytes]:
    """Return the form's `sku` field and file contents. The CSRF token must precede the file."""
    form: dict[str, str] = {}
    if not request.content_type.startswith("multipart/"):
        raise InvalidInputError("Choose a file first.")
    async for part in await request.multipart():
        if not isinstance(part, aiohttp.BodyPartReader):
            continue
        if part.name != "file":
            form[part.name or ""] = (await part.read_chunk(_MAX_FIELD_BYTES)).decode(errors="replace")
            continue
        csrf.check_csrf_token(session_token, form)
        data = bytearray()
        while chunk := await part.read_chunk(_CHUNK_BYTES):
            data += chunk
            if len(data) > MAX_IMAGE_BYTES:
                raise InvalidInputError("This image is too large. Resize it and try again.")
        if data:
            return form.get("sku", ""), bytes(data)
    csrf.check_csrf_token(session_token, form)
    raise InvalidInputError("Choose a file first.")
