"""Check the image store for missing or corrupt images and report its disk usage.

Peers do not keep the original files, so the seller must upload lost images again.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256

from coopnode.common.data_dir import DataDirectory
from coopnode.inventory.image_gc import iter_records_with_hashes
from coopnode.node.doctor.models import CheckResult, error_result, ok_result
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOREFRONT
from coopnode.protocol.errors import ProtocolError
from coopnode.storage import Transaction
from coopnode.storage.image_store import MB, ImageStore
from coopnode.storage.integrity import CORRUPTION_ERRORS, DeadlineCheck

MAX_EXAMPLES = 5
"""The number of affected listings to name. All are counted."""


def check_images(
    data_dir: DataDirectory, tx: Transaction, member_id: bytes, is_timed_out: DeadlineCheck
) -> Iterator[CheckResult]:
    """Yield the results of the image checks, or nothing if there are no images."""
    image_store = ImageStore(data_dir.images)
    own_images = {image.path.name: image for image in image_store.iter_own_images()}
    cached_sizes = [cached_image.size for cached_image in image_store.iter_cached_images()]
    missing = set()
    with suppress(*CORRUPTION_ERRORS):  # database corruption is reported by other checks
        for collection, key, value in iter_records_with_hashes(tx, member_id):
            if is_timed_out():
                break
            if any(digest.hex() not in own_images for digest in _image_hashes(collection, key, value)):
                missing.add(key.decode(errors="replace"))
    damaged = 0
    for name, own_image in own_images.items():
        if is_timed_out():
            break
        if len(name) == 64 and sha256(own_image.path.read_bytes()).hexdigest() != name:
            damaged += 1
    advice = "Upload the image again on the page of each product or storefront."
    if missing:
        examples = ", ".join(sorted(missing)[:MAX_EXAMPLES]) + (", ..." if len(missing) > MAX_EXAMPLES else "")
        yield error_result("images", f"Products with missing images: {len(missing):,} ({examples}).", advice)
    if damaged:
        yield error_result("images", f"Corrupt images: {damaged:,}.", advice)
    if own_images or cached_sizes:
        own_summary = (
            f"Your images: {len(own_images):,}, "
            f"{sum(sized_image.size for sized_image in own_images.values()) / MB:,.1f} MB."
        )
        cache_summary = f"Cached images of other members: {len(cached_sizes):,}, {sum(cached_sizes) / MB:,.1f} MB."
        yield ok_result("images", f"{own_summary} {cache_summary}")


def _image_hashes(collection: str, key: bytes, value: bytes) -> list[bytes]:
    """Return the SHA-256 hashes of the images that a listing, profile or storefront record references."""
    if collection not in (LISTING, PROFILE, STOREFRONT):
        return []
    try:
        fields = records.decode_record(collection, key, value)
    except ProtocolError:
        return []
    return [*fields.get("images", ()), *([fields["logo"]] if "logo" in fields else [])]
