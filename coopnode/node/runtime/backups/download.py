"""Fetches verified logs from whichever store delivers them, so that no store can hold up a restore or change it."""

from __future__ import annotations

import asyncio
import tempfile
from collections import Counter, defaultdict
from collections.abc import Callable, Coroutine, Iterable, Sequence
from contextlib import suppress
from functools import partial
from itertools import compress
from pathlib import Path
from typing import Any

from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.runtime.backups.stores import (
    CHUNK_BYTES,
    BackupStore,
    LogDirectory,
    MemberStore,
    StoredLog,
    StoreError,
    fetch_entries,
)
from coopnode.node.state.supervision import cancel_tasks
from coopnode.protocol.backups import MAX_ENTRY_BYTES, BackupEntry, check_successor
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.errors import ProtocolError, RejectionReason

WINDOW_CHUNKS = 4
MAX_WASTED_MS = 10_000
"""Once a store's failures have cost this much time, its word no longer counts for what exists."""
MAX_WASTED_ON_NEEDED_MS = 60_000
"""Until then it is still asked for logs that a signed commit names, in case it was only a bad connection."""
MAX_ATTEMPTS = 3
"""How often a store may fail to answer for one log, within those limits."""
MIN_PATIENCE_S = 1.0
"""How long the quickest store has to itself, before the others are asked too."""
COMPARISON_TIMEOUT_S = 20.0
PROGRESS_INTERVAL_MS = 3_000


class LogSource:
    """A store, and the *logs* that it claims to have.

    Args:
        identity: Whose keys must have signed them. None for the operator's own storage, where decryption must do.
        party: Who answers for it. Stores that have not proved to be a member's share one allowance of wasted time.
    """

    def __init__(
        self, store: BackupStore, logs: Iterable[StoredLog], identity: MemberIdentity | None, party: bytes
    ) -> None:
        self.store = store
        self.logs = {stored.name: stored for stored in logs}
        self.identity = identity
        self.party = party
        self.latency_ms = 0
        self.has_fallen_short = False
        """Whether it has padded an answer. Quick answers of one entry each must not make it the first choice."""
        self.failures = Counter[str]()
        """By log."""
        self.compared_sizes = Counter[str]()
        """By log, how far its copy has been compared with the downloaded one."""
        self.listing = list(self.logs.values())
        """What it claimed at first. `logs` loses the claims that it has failed to meet."""


class LogDownloader:
    """Downloads logs into the directory *path*. With *is_patient*, no store is given up for wasting time."""

    def __init__(
        self, path: Path, env: Environment, report_progress: Callable[[Message], None], *, is_patient: bool = False
    ) -> None:
        path.mkdir(mode=0o700, exist_ok=True)
        self.directory = LogDirectory(path)
        self.sources: list[LogSource] = []
        self.problems: list[Message] = []
        """What the operator should know about the stores."""
        self.signers = defaultdict[str, set[bytes]](set)
        """The keys that have signed what was downloaded, by log."""
        self._env = env
        self._is_patient = is_patient
        self._report_progress = report_progress
        self._last_entries: dict[str, BackupEntry] = {}
        self.entry_ids = defaultdict[str, dict[int, bytes]](dict)
        """By log, the ID of each downloaded entry, by the offset at which it ends."""
        self._wasted_ms = Counter[bytes]()
        self._reported: set[str] = set()
        self._received_bytes = 0
        self._progress_ms = env.monotonic_ms()

    async def add_own_store(self, store: BackupStore, before_ms: int) -> None:
        """Use what had reached one of the operator's own stores by *before_ms*, or everything if that is 0."""
        try:
            self.sources.append(LogSource(store, await store.list_logs(before_ms), None, store.label.encode()))
        except StoreError as error:
            self.report(store.label, error)

    def report(self, place: str, reason: object) -> None:
        """Note that a store could not be used, unless that is known."""
        if place not in self._reported:
            self._reported.add(place)
            self.problems.append(Message("Could not use the backup at {place}: {reason}.", place=place, reason=reason))

    def list_names(self) -> set[str]:
        """Return the logs that any store claims to have."""
        return {name for source in self.sources for name in source.logs}

    async def has_entry(self, name: str, offset: int) -> bool:
        """Return whether a store can show an entry at *offset*."""
        return bool(await self._fetch(name, offset, lambda _: None, MAX_WASTED_MS))

    async def download(self, name: str, needed_size: int | None = None) -> int:
        """Fetch at least *needed_size* bytes of a log, or else all of it, and return the size that there is."""
        size = self.directory.get_size(name)
        allowance_ms = MAX_WASTED_MS if needed_size is None else MAX_WASTED_ON_NEEDED_MS
        while needed_size is None or size < needed_size:
            previous = self._last_entries.get(name) if size else None
            entries = await self._fetch(name, size, partial(_check_chain, previous), allowance_ms)
            if not entries:
                break
            with self.directory.get_path(name).open("ab") as file:
                file.writelines(entry.to_bytes() for entry in entries)
            self.signers[name].update(entry.signer for entry in entries)
            self._last_entries[name] = entries[-1]
            self.entry_ids[name] |= {entry.next_position.offset: entry.next_position.previous_id for entry in entries}
            self._count_bytes(entries[-1].next_position.offset - size)
            size = entries[-1].next_position.offset
        return size

    async def split_off_other_versions(self, names: Sequence[str]) -> list[LogDownloader]:
        """Return a separate downloader for each store whose copy of one of these logs is not the downloaded one.

        A name does not determine a log. Anyone with an old disk can sign another version for a store that lags behind.
        """
        if len(self.sources) < 2:
            return []
        sources = [source for source in self.sources if self._is_believed(source, MAX_WASTED_MS)]
        results = await asyncio.gather(*(self._has_other_version(source, names) for source in sources))
        downloaders = []
        for source in compress(sources, results):
            path = Path(tempfile.mkdtemp(dir=self.directory.path))
            downloader = LogDownloader(path, self._env, self._report_progress, is_patient=self._is_patient)
            downloader.sources.append(LogSource(source.store, source.listing, source.identity, source.party))
            downloaders.append(downloader)
        return downloaders

    async def _has_other_version(self, source: LogSource, names: Sequence[str]) -> bool:
        sizes = {stored.name: stored.size for stored in source.listing}
        try:
            async with asyncio.timeout(None if self._is_patient else COMPARISON_TIMEOUT_S):
                for name in names:
                    if await self._has_other_entry(source, name, sizes.get(name, 0)):
                        return True
        except (StoreError, TimeoutError) as error:
            self._wasted_ms[source.party] += MAX_WASTED_MS
            self.report(source.store.label, str(error) or "it does not answer")
        return False

    async def _has_other_entry(self, source: LogSource, name: str, listed_size: int) -> bool:
        """Return whether a store shows a validly signed entry that the downloaded log lacks. Raises StoreError.

        Mere damage does not count, or any holder could have its copy read at its own pace.
        """
        end = min(listed_size, self.directory.get_size(name))
        if end <= source.compared_sizes[name]:
            return False
        source.compared_sizes[name] = end
        offsets = [0, *(offset for offset in self.entry_ids[name] if offset < end), end]
        if await self._is_same(source, name, offsets[-3:][0], end):
            return False
        low = 0
        high = len(offsets) - 2
        while low < high:  # Find the first entry that differs.
            middle = (low + high) // 2
            if await self._is_same(source, name, offsets[middle], offsets[middle + 1]):
                low = middle + 1
            else:
                high = middle
        with suppress(ProtocolError):
            entries = await fetch_entries(source.store, StoredLog(name, listed_size, 0), offsets[low], source.identity)
            data = b"".join(entry.to_bytes() for entry in entries[:1])
            if data != self.directory.read(name, offsets[low], len(data)):
                return True
        self.report(source.store.label, Message("it is damaged or forged"))
        return False

    async def _is_same(self, source: LogSource, name: str, start: int, end: int) -> bool:
        """Compare a copy up to *end*. If its store cannot hash it, the entries from *start* stand for the rest."""
        if isinstance(source.store, MemberStore) and (digest := await source.store.hash_prefix(name, end)):
            return digest == await asyncio.to_thread(self.directory.hash_prefix, name, end)
        for offset in range(start, end, CHUNK_BYTES):
            size = min(CHUNK_BYTES, end - offset)
            if await source.store.read(name, offset, size) != self.directory.read(name, offset, size):
                return False
        return True

    @property
    def has_given_up(self) -> bool:
        """Whether a store was left out for wasting time. An honest one may have been filled with junk."""
        return not all(self._is_believed(source, MAX_WASTED_MS) for source in self.sources)

    def _is_believed(self, source: LogSource, allowance_ms: int) -> bool:
        return self._is_patient or self._wasted_ms[source.party] < allowance_ms

    def delete(self, name: str) -> None:
        """Free the space of a log that has been read."""
        self.directory.get_path(name).unlink(missing_ok=True)
        self._last_entries.pop(name, None)
        self.entry_ids.pop(name, None)

    async def _fetch(
        self, name: str, offset: int, check: Callable[[list[BackupEntry]], None], allowance_ms: int
    ) -> list[BackupEntry]:
        """Return the first valid answer, or nothing once no store that can be believed claims to have one."""
        while sources := [
            source
            for source in self.sources
            if name in source.logs and source.logs[name].size > offset and self._is_believed(source, allowance_ms)
        ]:
            if entries := await self._race(sources, partial(self._ask, name=name, offset=offset, check=check)):
                return entries
        return []

    async def _race(
        self, sources: Iterable[LogSource], ask: Callable[[LogSource], Coroutine[Any, Any, list[BackupEntry]]]
    ) -> list[BackupEntry]:
        """Ask the quickest store first, and all others if it is slow or fails."""
        waiting = sorted(sources, key=lambda source: (source.has_fallen_short, source.latency_ms))
        tasks: set[asyncio.Task[list[BackupEntry]]] = set()
        count = 1
        try:
            while waiting or tasks:
                patience_s = max(MIN_PATIENCE_S, waiting[0].latency_ms / 500) if waiting[count:] else None
                tasks |= {asyncio.create_task(ask(source)) for source in waiting[:count]}
                waiting = waiting[count:]
                count = len(waiting)
                done, tasks = await asyncio.wait(tasks, timeout=patience_s, return_when=asyncio.FIRST_COMPLETED)
                if entries := max((task.result() for task in done), key=len, default=[]):
                    return entries
        finally:
            await cancel_tasks(*tasks)
        return []

    async def _ask(
        self, source: LogSource, *, name: str, offset: int, check: Callable[[list[BackupEntry]], None]
    ) -> list[BackupEntry]:
        """Return a store's entries from *offset*. If it has no valid ones, or keeps failing, its claim is dropped."""
        started_ms = self._env.monotonic_ms()
        reason: object = Message("its end is cut off")
        may_retry = False
        try:
            if entries := await fetch_entries(source.store, source.logs[name], offset, source.identity, WINDOW_CHUNKS):
                check(entries)
                source.has_fallen_short |= _is_short(entries, source.logs[name])
                return entries
        except StoreError as error:
            reason = error
            source.failures[name] += 1
            may_retry = source.failures[name] < MAX_ATTEMPTS
        except ProtocolError as error:
            is_signed = error.reason is RejectionReason.NOT_SUCCESSOR
            reason = Message("it differs from another copy") if is_signed else Message("it is damaged or forged")
        finally:
            source.latency_ms = self._env.monotonic_ms() - started_ms
        self._wasted_ms[source.party] += source.latency_ms
        if not may_retry:
            source.logs[name] = StoredLog(name, offset, source.logs[name].created_ms)
        if not may_retry or self._wasted_ms[source.party] >= MAX_WASTED_MS:
            self.report(source.store.label, reason)
        return []

    def _count_bytes(self, size: int) -> None:
        self._received_bytes += size
        if self._env.monotonic_ms() >= self._progress_ms + PROGRESS_INTERVAL_MS:
            self._progress_ms = self._env.monotonic_ms()
            self._report_progress(Message("Read {size} MB so far.", size=self._received_bytes // 1_000_000))


def _check_chain(previous: BackupEntry | None, entries: list[BackupEntry]) -> None:
    for entry in entries:
        check_successor(previous, entry)
        previous = entry


def _is_short(entries: Sequence[BackupEntry], stored: StoredLog) -> bool:
    """Return whether an intact log would have given more entries in one window."""
    window_end = entries[0].position.offset + WINDOW_CHUNKS * CHUNK_BYTES
    expected_end = stored.size if stored.size <= window_end else window_end - MAX_ENTRY_BYTES
    return entries[-1].next_position.offset < expected_end
