"""Garbage collection of the member's images that have been unreferenced for a month.

Each run updates the modification time of the images in use and deletes those with an old one. Waiting a month ensures
that a recent database backup still finds its images. Nothing is deleted until peers have confirmed that this node's
catalog is up to date.
"""

from __future__ import annotations

import logging
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain

from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.supervision import idle
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageFile, ImageStore
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.durations import DAY_S

log = logging.getLogger(__name__)

INITIAL_DELAY_S = 15 * 60.0
INTERVAL_S = 24 * 3_600.0
TOUCH_AFTER_DAYS = 10
"""The age at which a referenced image's modification time is refreshed."""
RETENTION_DAYS = 30 + TOUCH_AFTER_DAYS
_HASH_PREFIX = b"\xc4\x20"
"""The bytes that precede a 32-byte value, such as an image hash, in an encoded record (protocol/spec/core.md §2.1)."""
_HASHES = re.compile(_HASH_PREFIX + rb"(?=(.{32}))", re.S)


async def run_image_gc(host: NodeHost) -> None:
    """Delete unused images once a day, starting soon after startup. Never returns."""
    context = host.context
    wait_s = INITIAL_DELAY_S
    image_store = ImageStore(context.data_dir.images)
    while True:
        await idle(wait_s)
        wait_s = INTERVAL_S
        # the database may lack records that were already published
        if not context.publisher.is_confirmed:
            continue
        try:
            deleted_count = await host.read(
                lambda tx: collect_unused_images(tx, image_store, context, context.env.now_ms() / 1_000)
            )
        except OSError as error:
            log.warning("Image garbage collection failed: %s", error.strerror)
        else:
            log.info("Deleted %d unreferenced images", deleted_count)


def iter_records_with_hashes(tx: Transaction, member_id: bytes) -> Iterator[tuple[str, bytes, bytes]]:
    """Yield (collection, key, value) of this member's records, published or not, that may contain an image hash."""
    for stream_state in tx.catalogs.list_streams():
        if stream_state.stream.member_id == member_id:
            for collection in stream_state.local_summaries:
                for key, value in tx.catalogs.iter_records(stream_state.stream, collection):
                    if _HASH_PREFIX in value:
                        yield collection, key, value
    for collection, key, pending_value in tx.pending_edits.iter_all():
        if pending_value is not None and _HASH_PREFIX in pending_value:
            yield collection, key, pending_value
    for key, value in tx.inventory.iter_unpublished():
        if _HASH_PREFIX in value:
            yield LISTING, key, value


def collect_unused_images(tx: Transaction, image_store: ImageStore, context: NodeContext, now_s: float) -> int:
    """Update the modification time of images in use, delete long-unused ones and return how many were deleted."""
    candidates = {
        stored_image.path.name: stored_image
        for stored_image in image_store.iter_own_images()
        if stored_image.last_used_s < now_s - TOUCH_AFTER_DAYS * DAY_S
    }
    for logo in context.list_branding_logos():
        if image := candidates.pop(logo.partition("/")[2], None):
            _touch(image, now_s)
    if not candidates:
        return 0
    for _, _, value in chain(
        context.import_draft.iter_records(LISTING), iter_records_with_hashes(tx, context.member_id)
    ):
        for match in _HASHES.finditer(value or b""):  # any 32-byte value counts; a false match keeps an extra image
            image = candidates.pop(match[1].hex(), None)
            if image is not None:
                _touch(image, now_s)
        if not candidates:
            return 0
    deleted_count = 0
    for image in candidates.values():
        with suppress(FileNotFoundError):
            # check again, in case it was uploaded in the meantime
            if image.path.stat().st_mtime < now_s - RETENTION_DAYS * DAY_S:
                image.path.unlink()
                deleted_count += 1
    return deleted_count


def _touch(image: ImageFile, now_s: float) -> None:
    with suppress(FileNotFoundError):
        os.utime(image.path, (now_s, now_s))
