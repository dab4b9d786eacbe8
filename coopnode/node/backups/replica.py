"""Keeps one store's copy of the backup current, and checks that it really has it."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import aclosing, suppress
from operator import attrgetter

from msgspec.structs import replace

from coopnode.core.context import NodeContext
from coopnode.node.backups import status
from coopnode.node.backups.models import BackupCopy
from coopnode.node.backups.stores import (
    CHUNK_BYTES,
    BackupStore,
    GenerationDirectory,
    StoredGeneration,
    StoreError,
    StoreRefusedError,
    get_era,
    iter_entries,
)
from coopnode.node.backups.writer import OpenGeneration, load_state
from coopnode.protocol.backups import LENGTH_BYTES, BackupEntry
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.protocol.errors import ProtocolError

CHECK_INTERVAL_MS = HOUR_MS
SPOT_CHECK_BYTES = 4_096
MAX_UPLOAD_MS = 5_000
"""Time per round for sending a snapshot, so that new changes to the previous generation do not wait for it."""


class OutdatedCopyError(Exception):
    """A store has entries that another copy of this node wrote."""

    def __init__(self, generation: str, offset: int) -> None:
        super().__init__(generation, offset)
        self.generation = generation
        self.offset = offset
        """Of the first such entry, in bytes."""


class BackupReplica:
    """One store and what it is known to hold."""

    def __init__(self, context: NodeContext, store: BackupStore, copy: BackupCopy) -> None:
        self._context, self.store, self.copy = context, store, copy
        self._local = GenerationDirectory(context.data_dir.backup_log)
        self._sizes: dict[str, int] = {}
        self._next_check_ms = 0
        self._has_compared = False
        self._unrestored: set[str] = set()
        """The generations from before our last restore that hold changes which it did not get."""
        self._loss_count = self._distrusted_until_ms = 0
        self.current_generation = ""
        """The latest generation with which the store has caught up."""
        self.failing_since_ms: int | None = None
        """Monotonic, like the next two."""
        self.rejected_until_ms = self.tried_ms = 0
        self.has_wrong_data = False
        self.task: asyncio.Task[None] | None = None

    async def sync(self, generations: Sequence[OpenGeneration], time_ms: int, known_sizes: Mapping[str, int]) -> None:
        """Send what the store lacks of *generations*, which are complete up to *time_ms*. Failures go into `copy`.

        *known_sizes* is what the database accounted for when the node started. Raises OutdatedCopyError.
        """
        steady_ms = self.tried_ms = self._context.env.monotonic_ms()
        try:
            if steady_ms >= self._next_check_ms:
                await self._check(generations, known_sizes)
                self._next_check_ms = steady_ms + (CHECK_INTERVAL_MS if generations else 0)
            for generation in generations:
                is_needed = generation is generations[-1] or generation.name in self._sizes
                if is_needed and await self._send(generation):
                    self.current_generation, self.copy = generation.name, replace(self.copy, current_at_ms=time_ms)
        except (StoreError, OSError) as error:
            self._next_check_ms, self.failing_since_ms = 0, self.failing_since_ms or steady_ms
            self.copy = replace(self.copy, problem=str(error))
            if isinstance(error, StoreRefusedError):
                self.rejected_until_ms = steady_ms + CHECK_INTERVAL_MS
        else:
            self.failing_since_ms, self.copy = None, replace(self.copy, problem="")

    async def _check(self, generations: Sequence[OpenGeneration], known_sizes: Mapping[str, int]) -> None:
        listing = await self.store.list_generations()
        for stored in () if self._has_compared else sorted(listing, key=attrgetter("name"), reverse=True):
            await self._compare(stored, known_sizes)
        acknowledged, self._sizes = self._sizes, {stored.name: stored.size for stored in listing}
        self._has_compared, self.has_wrong_data = True, False
        for generation in generations:
            size = self._sizes.get(generation.name, 0)
            if size < acknowledged.get(generation.name, 0):
                self.copy = replace(self.copy, current_at_ms=0)  # it has lost its disk, and gets everything again
                self._loss_count += 1
                self._distrusted_until_ms = self.tried_ms + (self._loss_count - 1) * DAY_MS
            if self.tried_ms < self._distrusted_until_ms:
                raise StoreRefusedError("it keeps losing the backup")
            if size > generation.position.offset or (size and not await self._spot_check(generation.name, size)):
                self.has_wrong_data, self.copy = True, replace(self.copy, current_at_ms=0)
                raise StoreRefusedError("its copy is damaged")
        if len(self._unrestored) > 0 and self._context.database.read(status.are_branches_settled):
            self._unrestored.clear()
        self.copy = replace(self.copy, has_unrestored_changes=bool(self._unrestored))
        await self.store.prune(self._unrestored)

    async def _compare(self, stored: StoredGeneration, known_sizes: Mapping[str, int]) -> None:
        """Look for entries that another machine wrote. Only proof counts, so that no holder can stop the shop."""
        identity, offset, era = self._context.keys.identity, known_sizes.get(stored.name, 0), get_era(stored.name)
        latest = max((name for name in known_sizes if get_era(name) == era), default="")
        if stored.name < latest or not (latest or era == identity.current.era):
            return
        entry = None
        with suppress(ProtocolError):
            async with aclosing(iter_entries(self.store, stored, offset, identity)) as entries:
                entry = await anext(entries, None)
        if entry is None or entry.offset != offset or await asyncio.to_thread(self._has_written, entry):
            return
        if era == identity.current.era:
            raise OutdatedCopyError(stored.name, offset)
        self._unrestored.add(stored.name)

    def _has_written(self, entry: BackupEntry) -> bool:
        """Return whether an entry is from a merged copy, or our own from this run, which holders may pass around."""
        state = self._context.database.read(load_state)
        if any(generation.name == entry.generation for generation in state.generations):
            data = entry.signed.to_bytes()
            with suppress(FileNotFoundError):
                return self._local.read(entry.generation, entry.offset + LENGTH_BYTES, len(data)) == data
        return state.known_sizes.get(entry.generation, 0) > entry.offset

    async def _spot_check(self, name: str, size: int) -> bool:
        length = min(SPOT_CHECK_BYTES, size)
        for offset in (self._context.env.random_int(0, size - length), size - length):
            if await self.store.read(name, offset, length) != await asyncio.to_thread(
                self._local.read, name, offset, length
            ):
                return False
        return True

    async def _send(self, generation: OpenGeneration) -> bool:
        """Send more of a generation, and return whether the store has all of it."""
        name, end, clock = generation.name, generation.position.offset, self._context.env.monotonic_ms
        deadline_ms = clock() + MAX_UPLOAD_MS
        while (offset := self._sizes.get(name, 0)) < end and clock() < deadline_ms:
            data = await asyncio.to_thread(self._local.read, name, offset, min(CHUNK_BYTES, end - offset))
            await self.store.append(name, offset, data, is_complete=offset + len(data) == end)
            self._sizes[name] = offset + len(data)
        return offset == end
