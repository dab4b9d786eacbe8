"""Backup stores that the operator provides: a directory or an S3-compatible bucket, with one folder per member."""

from __future__ import annotations

import asyncio
import io
import re
from collections.abc import Callable, Collection
from functools import cached_property, partial
from pathlib import Path
from typing import Any, TypeVar

from yarl import URL

from coopnode.node.runtime.backups.stores import (
    REQUEST_TIMEOUT_S,
    RETENTION_MS,
    BackupStore,
    LogDirectory,
    StoredLog,
    StoreError,
)
from coopnode.protocol.backups import NAME_PATTERN

T = TypeVar("T")
FOLDER_PREFIX = "continuous-"
_MAX_FOLDER_DEPTH = 2
_OBJECT_NAME = re.compile(f"({NAME_PATTERN})/([0-9]{{16}}|retired)")


class DirectoryStore:
    """A `BackupStore` in a directory of the operator's choice."""

    takes_backups = True
    expires_logs = False

    def __init__(self, root: Path, folder: str, now_ms: Callable[[], int]) -> None:
        self.label = str(root)
        self._directory = LogDirectory(root / folder)
        self._now_ms = now_ms

    async def list_logs(self, before_ms: int = 0) -> list[StoredLog]:
        """See `BackupStore`."""
        return await self._run(lambda: self._directory.list_logs(before_ms))

    async def read(self, name: str, offset: int, size: int) -> bytes:
        """See `BackupStore`."""
        return await self._run(lambda: self._directory.read(name, offset, size))

    async def append(self, name: str, offset: int, data: bytes) -> None:
        """See `BackupStore`."""
        await self._run(lambda: self._directory.append(name, offset, data, self._now_ms()))

    async def retire(self, names: Collection[str]) -> None:
        """See `BackupStore`."""
        await self._run(lambda: self._directory.retire(lambda stored: stored.name in names, self._now_ms()))
        await self._run(lambda: self._directory.prune(self._now_ms()))

    async def list_folders(self) -> list[str]:
        """Return the folders with logs, whatever their names: a holder's may have been copied here."""
        root = self._directory.path.parent

        def find() -> list[str]:
            logs = (log for depth in range(_MAX_FOLDER_DEPTH + 1) for log in root.glob("*/" * depth + "*.log"))
            return sorted({str(log.parent.relative_to(root)) for log in logs if re.fullmatch(NAME_PATTERN, log.stem)})

        return await self._run(find)

    async def _run(self, work: Callable[[], T]) -> T:
        try:
            await asyncio.to_thread(self._directory.path.parent.stat)  # creating it would hide an unmounted disk
            return await asyncio.to_thread(work)
        except OSError as error:
            raise StoreError(error.strerror) from error


class S3Store:
    """A `BackupStore` at `https://KEY:SECRET@host/bucket/prefix`. Each append is an object named after its offset."""

    takes_backups = True
    expires_logs = False

    def __init__(self, url: str, folder: str, now_ms: Callable[[], int]) -> None:
        self._url = URL(url)
        self._now_ms = now_ms
        self._bucket, *parts = self._url.path.strip("/").split("/")
        self._root = "".join(f"{part}/" for part in parts)
        self._prefix = f"{self._root}{folder}/"
        self.label = str(self._url.with_user(None))
        self._sizes: dict[str, dict[int, int]] = {}
        """Log -> offset -> size of each object."""
        self._retired_ms: dict[str, int] = {}

    async def list_logs(self, before_ms: int = 0) -> list[StoredLog]:
        """See `BackupStore`."""
        return await self._run(lambda: self._list(before_ms))

    async def read(self, name: str, offset: int, size: int) -> bytes:
        """See `BackupStore`. Call `list_logs` first."""
        sizes = self._sizes.get(name, {})
        starts = [start for start in sizes if offset - sizes[start] < start < offset + size]
        data = await self._run(
            lambda: b"".join(
                self._client.get_object(self._bucket, f"{self._prefix}{name}/{start:016}").data for start in starts
            )
        )
        return data[offset - min(starts, default=0) :][:size]

    async def append(self, name: str, offset: int, data: bytes) -> None:
        """See `BackupStore`."""
        await self._put(f"{name}/{offset:016}", data)
        self._sizes.setdefault(name, {})[offset] = len(data)

    async def retire(self, names: Collection[str]) -> None:
        """See `BackupStore`. An empty object marks a log as retired."""
        for name in set(names) - self._retired_ms.keys():
            await self._put(f"{name}/retired", b"")
            self._retired_ms[name] = self._now_ms()
        for name, retired_ms in list(self._retired_ms.items()):
            if name not in names:
                await self._run(partial(self._delete, f"{name}/retired"))
                del self._retired_ms[name]
            elif retired_ms <= self._now_ms() - RETENTION_MS:
                await self._run(partial(self._delete, f"{name}/"))

    async def list_folders(self) -> list[str]:
        """Return the folders of all members that use this URL."""
        items = await self._run(lambda: list(self._client.list_objects(self._bucket, self._root + FOLDER_PREFIX)))
        return [item.object_name.removeprefix(self._root).rstrip("/") for item in items]

    def _list(self, before_ms: int) -> list[StoredLog]:
        self._sizes = {}
        self._retired_ms = {}
        times_ms: dict[str, list[int]] = {}
        for item in self._client.list_objects(self._bucket, self._prefix, recursive=True):
            if match := _OBJECT_NAME.fullmatch(item.object_name.removeprefix(self._prefix)):
                name = match[1]
                time_ms = int(item.last_modified.timestamp() * 1_000)
                if match[2] == "retired":
                    self._retired_ms[name] = time_ms
                elif not 0 < before_ms <= time_ms:
                    self._sizes.setdefault(name, {})[int(match[2])] = item.size
                    times_ms.setdefault(name, []).append(time_ms)
        logs = []
        for name, sizes in self._sizes.items():
            end = 0
            while sizes.get(end):  # up to a missing object, which is then sent again
                end += sizes[end]
            retired_ms = self._retired_ms.get(name, 0)
            logs.append(StoredLog(name, end, min(times_ms[name]), retired_ms=retired_ms))
        return logs

    def _delete(self, prefix: str) -> None:
        from minio.deleteobjects import DeleteObject

        items = self._client.list_objects(self._bucket, self._prefix + prefix, recursive=True)
        # A bucket that forbids deletion expires objects by its own rules, so errors are no reason to stop.
        list(self._client.remove_objects(self._bucket, (DeleteObject(item.object_name) for item in items)))

    async def _put(self, key: str, data: bytes) -> None:
        await self._run(lambda: self._client.put_object(self._bucket, self._prefix + key, io.BytesIO(data), len(data)))

    @cached_property
    def _client(self) -> Any:
        import urllib3
        from minio import Minio

        url = self._url
        pool = urllib3.PoolManager(timeout=REQUEST_TIMEOUT_S, retries=1)
        return Minio(
            str(url.host_port_subcomponent), url.user, url.password, secure=url.scheme == "https", http_client=pool
        )

    async def _run(self, work: Callable[[], T]) -> T:
        try:
            return await asyncio.to_thread(work)
        except ImportError as error:
            raise StoreError("S3 needs coopnode's 's3' extra, which is not installed") from error
        except Exception as error:  # the client lets those of its HTTP and XML libraries through
            raise StoreError(getattr(error, "code", None) or "it does not answer") from error


def open_store(location: str, member_id: bytes, now_ms: Callable[[], int]) -> BackupStore:
    """Return a member's store in a directory or at an S3 URL."""
    return _open(location, FOLDER_PREFIX + member_id.hex(), now_ms)


def is_backup_directory(path: Path) -> bool:
    """Return whether a node has been backing up to *path*, which is not so for a folder from a holder."""
    return any(path.glob(f"{FOLDER_PREFIX}*"))


async def list_stores(location: str, now_ms: Callable[[], int]) -> list[BackupStore]:
    """Return the stores of all members at a location. Raises StoreError."""
    return [_open(location, folder, now_ms) for folder in await _open(location, "any", now_ms).list_folders()]


def _open(location: str, folder: str, now_ms: Callable[[], int]) -> DirectoryStore | S3Store:
    return S3Store(location, folder, now_ms) if "://" in location else DirectoryStore(Path(location), folder, now_ms)
