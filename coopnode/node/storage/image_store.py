"""On-disk image store: this member's images, and an LRU cache of other members' images.

Own images are named by their SHA-256 and deleted only by the garbage collector (`node.inventory.image_gc`). Files are
sharded into 256 directories by the first two hex digits of the name and are written atomically.
"""

from __future__ import annotations

import errno
import logging
import os
import re
import shutil
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from msgspec import Struct

from coopnode.common.data_dir import mkdir_durably, write_durably
from coopnode.common.errors import NodeError
from coopnode.common.image_processing import LARGE_SIZE_PX, resize_image
from coopnode.protocol.durations import HOUR_S

log = logging.getLogger(__name__)

MB = 1_000_000
MAX_CACHE_BYTES = 256 * MB
"""Default size limit of the cache of other members' images."""
OWN_DIRECTORY = "own"
_NAME_PATTERN = re.compile(r"[0-9a-f]{64}(-[0-9]{1,4})?")
_EVICTION_DIVISOR = 16
"""Eviction runs each time 1/N of the cache limit has been written."""


class ImageFile(Struct, frozen=True):
    """Path, size and last use of a stored image."""

    path: Path
    size: int
    last_used_s: float
    """Unix time when the image was last read or found to be referenced by a listing."""


class ImageStore:
    """A directory of images with hexadecimal names. Thread-safe."""

    def __init__(self, path: Path, max_cache_bytes: int = MAX_CACHE_BYTES, max_own_bytes: int = 0) -> None:
        """Open the store at *path*. A *max_own_bytes* of 0 means unlimited."""
        self._own_directory = path / OWN_DIRECTORY
        self._cache_directory = path / "others"
        self._max_cache_bytes = max_cache_bytes
        self._max_own_bytes = max_own_bytes
        self._own_bytes: int | None = None
        self._bytes_since_eviction = max_cache_bytes
        """Bytes written to the cache since the last eviction pass."""
        self._add_lock = threading.Lock()
        self._eviction_lock = threading.Lock()

    # Own images

    def add_own_image(self, data: bytes) -> bytes:
        """Store one of this member's images and return the SHA-256 by which peers request it.

        Raises:
            InvalidInputError: The data is not an image.
            NodeError: The quota is exceeded or the file cannot be written.
        """
        return self.add_encoded_image(resize_image(data, LARGE_SIZE_PX))

    def add_encoded_image(self, resized: bytes) -> bytes:
        """Like `add_own_image`, for a WebP image that this program has encoded itself."""
        digest = sha256(resized).digest()
        path = get_image_path(self._own_directory, digest.hex())
        with self._add_lock:
            is_new = not path.exists()  # An existing file is rewritten too, which repairs a corrupt copy.
            if is_new:
                self._check_quota(len(resized))
            try:
                mkdir_durably(path.parent)
                write_durably(path, resized, mode=0o600)
            except OSError as error:
                is_failing = error.errno == errno.EIO
                advice = "The disk reports I/O errors: run `coopnode doctor`" if is_failing else "Free up disk space"
                message = f"Could not save the image: {error.strerror}. {advice} and try again."
                raise NodeError(message, status=507, code="no_space") from error
            if self._own_bytes is not None and is_new:
                self._own_bytes += len(resized)
        return digest

    def get_own_image(self, name: str) -> bytes | None:
        """Return one of this member's images, or None."""
        return _read_image(self._own_directory, name)

    def iter_own_images(self) -> Iterator[ImageFile]:
        """Yield this member's images in arbitrary order."""
        return _iter_files(self._own_directory)

    def iter_cached_images(self) -> Iterator[ImageFile]:
        """Yield the cached images of other members in arbitrary order."""
        return _iter_files(self._cache_directory)

    def import_own_images(self, source: ImageStore) -> None:
        """Copy this member's images from another store on the same disk, using hard links where possible."""
        for file in source.iter_own_images():
            path = get_image_path(self._own_directory, file.path.name)
            if _NAME_PATTERN.fullmatch(path.name) and not path.exists():
                mkdir_durably(path.parent)
                try:
                    path.hardlink_to(file.path)
                except OSError:  # Some file systems do not support hard links.
                    shutil.copyfile(file.path, path)
                os.utime(path)

    def _check_quota(self, added_bytes: int) -> None:
        if not self._max_own_bytes:
            return
        if self._own_bytes is None or self._own_bytes + added_bytes > self._max_own_bytes:
            self._own_bytes = sum(file.size for file in self.iter_own_images())  # Files may have been deleted.
        if self._own_bytes + added_bytes > self._max_own_bytes:
            raise NodeError(
                "Your images have reached the limit of {limit:,} MB. Increase `max_own_images_mb` in the "
                "settings. Images that no listing uses are deleted after a month.",
                limit=self._max_own_bytes // MB,
                status=507,
                code="no_space",
            )

    # Cached images

    def get_cached_image(self, name: str) -> bytes | None:
        """Return a cached image, or None, and mark it as recently used."""
        data = _read_image(self._cache_directory, name)
        if data is not None:
            with suppress(OSError):  # The file may just have been evicted, or the disk may be read-only.
                os.utime(get_image_path(self._cache_directory, name))
        return data

    def cache_image(self, name: str, data: bytes) -> None:
        """Cache an image, evicting the least recently used ones. Write errors are logged, not raised."""
        if len(data) > self._max_cache_bytes:
            return
        path = get_image_path(self._cache_directory, name)
        temp_path = path.with_name(f"{name}.{os.getpid()}-{threading.get_ident()}.part")
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            temp_path.write_bytes(data)
            temp_path.replace(path)
        except OSError as error:  # The image is still served and is fetched again next time.
            log.warning("Could not cache an image: %s", error.strerror)
            with suppress(OSError):
                temp_path.unlink(missing_ok=True)
        self._bytes_since_eviction += len(data)
        is_due = self._bytes_since_eviction >= self._max_cache_bytes // _EVICTION_DIVISOR
        if is_due and self._eviction_lock.acquire(blocking=False):
            try:
                self._bytes_since_eviction = 0
                self._evict()
            finally:
                self._eviction_lock.release()

    def _evict(self) -> None:
        """Delete the least recently used cached images until the cache is somewhat below its size limit.

        Images are grouped by hour of last use, so memory use does not grow with their number.
        """
        bytes_by_hour: Counter[int] = Counter()
        for file in self.iter_cached_images():
            bytes_by_hour[int(file.last_used_s // HOUR_S)] += file.size
        excess_bytes = bytes_by_hour.total() - self._max_cache_bytes + self._max_cache_bytes // _EVICTION_DIVISOR
        if excess_bytes <= 0:
            return
        remaining_bytes = excess_bytes
        cutoff_hour = 0
        for cutoff_hour in sorted(bytes_by_hour):
            remaining_bytes -= bytes_by_hour[cutoff_hour]
            if remaining_bytes <= 0:
                break
        cutoff_bytes = remaining_bytes + bytes_by_hour[cutoff_hour]  # Bytes to delete from the cutoff hour.
        for file in self.iter_cached_images():
            hour = int(file.last_used_s // HOUR_S)
            if hour > cutoff_hour or (hour == cutoff_hour and cutoff_bytes <= 0):
                continue
            cutoff_bytes -= file.size if hour == cutoff_hour else 0
            with suppress(OSError):
                file.path.unlink()


def get_image_path(directory: Path, name: str) -> Path:
    """Return the sharded path of an image within *directory*."""
    return directory / name[:2] / name


def _read_image(directory: Path, name: str) -> bytes | None:
    if not _NAME_PATTERN.fullmatch(name):
        return None
    try:
        return get_image_path(directory, name).read_bytes()
    except FileNotFoundError:
        return None


def _iter_files(directory: Path) -> Iterator[ImageFile]:
    """Yield the files in all shards of *directory*, skipping those deleted during the scan."""
    for shard in _list_directory(directory):
        if not shard.is_dir(follow_symlinks=False):
            continue
        for entry in _list_directory(Path(shard.path)):
            with suppress(FileNotFoundError):
                stat_result = entry.stat(follow_symlinks=False)
                yield ImageFile(Path(entry.path), stat_result.st_size, stat_result.st_mtime)


def _list_directory(directory: Path) -> list[os.DirEntry[str]]:
    try:
        with os.scandir(directory) as entries:
            return list(entries)
    except FileNotFoundError:
        return []
