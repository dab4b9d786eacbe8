"""Image uploads for products and logos.

Images are downscaled and referenced by hash. Other nodes fetch them on demand and verify the hash.
"""

from __future__ import annotations

import asyncio
from functools import cached_property
from typing import IO

from aiohttp import web

from coopnode.common.image_processing import MAX_IMAGE_BYTES, read_photo
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.state import own_records
from coopnode.node.storage.image_store import MB, ImageStore

MAX_UPLOAD_BYTES = MAX_IMAGE_BYTES + MB
"""Size limit of a form with one image."""


class ImageUploader:
    """Stores uploaded images one at a time, because decoding a large image uses a lot of memory."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self._lock = asyncio.Lock()

    async def store(self, file: IO[bytes]) -> bytes:
        """Store an image and return its hash. Raises InvalidInputError, or NodeError if the quota is used up."""
        async with self._lock:
            return await asyncio.to_thread(self._store, file)

    async def store_form_file(self, request: web.Request, name: str = "file") -> bytes | None:
        """Like `store`, for a form field. Returns None if no file was chosen."""
        upload = (await read_posted_form(request)).get_file(name)
        if not isinstance(upload, web.FileField):
            return None
        with upload.file:
            return await self.store(upload.file)

    @cached_property
    def _image_store(self) -> ImageStore:
        context = self._node.context
        return ImageStore(context.data_dir.images, max_own_bytes=context.config.max_own_images_mb * MB)

    def _store(self, file: IO[bytes]) -> bytes:
        own_records.check_disk_quota(self._node.context)
        return self._image_store.add_own_image(read_photo(file))
