"""Keeps one store's copy of the backup current, checks that it really has it, and looks for other branches there."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import NoReturn

from msgspec.structs import replace

from coopnode.node.runtime.backups import state
from coopnode.node.runtime.backups.models import BackupCopy
from coopnode.node.runtime.backups.state import BackupChain
from coopnode.node.runtime.backups.stores import (
    CHAIN_MS,
    CHUNK_BYTES,
    BackupStore,
    StoredLog,
    StoreError,
    StoreRefusedError,
    fetch_entries,
)
from coopnode.node.runtime.backups.writer import BackupPlan, BackupWriter
from coopnode.node.state import fork_report
from coopnode.node.state.host import NodeHost
from coopnode.node.storage import Transaction
from coopnode.protocol import backups
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.backup_messages import MAX_APPEND_BYTES

CHECK_INTERVAL_MS = HOUR_MS
SPOT_CHECK_BYTES = 4_096


class BackupReplica:
    """One store and what it is known to hold. *on_progress* is called whenever the store has caught up."""

    def __init__(
        self,
        host: NodeHost,
        writer: BackupWriter,
        store: BackupStore,
        copy: BackupCopy,
        on_progress: Callable[[], None],
    ) -> None:
        self.store = store
        self.copy = copy
        self.is_chosen = False
        """Whether the store gets the backup. Others are only compared, because they may have held it before."""
        self.is_spare = False
        """Whether it is not chosen and another has everything, so that it need keep nothing."""
        self.chain_name = ""
        """The latest chain with which the store has caught up."""
        self.plan_number = 0
        """The latest plan whose changes the store has."""
        self.latency_ms = 0
        """How long its last append took."""
        self.failing_since_ms: int | None = None
        """Monotonic, like the next three."""
        self.rejected_until_ms = 0
        self.tried_ms = 0
        self.next_check_ms = 0
        self.has_damaged_copy = False
        self.task: asyncio.Task[None] | None = None
        self._host = host
        self._env = host.context.env
        self._writer = writer
        self._on_progress = on_progress
        self._sizes: dict[str, int] = {}
        self._retired_ms: dict[str, int] = {}
        self._has_open_report = False
        """Whether any store has a branch that awaits the operator's decision."""
        self._foreign: set[str] = set()
        """The generations that hold changes which this database lacks."""
        self._next_repair_ms = 0
        self._loss_count = 0
        self._distrusted_until_ms = 0

    async def sync(self) -> None:
        """Compare if that is due, and then send what the store lacks. A store's failure goes into `copy`."""
        started_ms = self.tried_ms = self._env.monotonic_ms()
        is_check_due = started_ms >= self.next_check_ms
        chain_name = self.chain_name
        try:
            if is_check_due:
                self.next_check_ms = started_ms + CHECK_INTERVAL_MS
                await self._check()
                await self._retire_unneeded()  # even if it has no room for more
            await self._send()
            if chain_name != self.chain_name:
                await self._retire_unneeded()
                await self._send()  # what has changed meanwhile
        except (StoreError, OSError) as error:
            self.next_check_ms = 0  # What the store has is unknown, so nothing is sent before another check.
            self.failing_since_ms = self.failing_since_ms or started_ms
            problem = str(error)
            if isinstance(error, StoreRefusedError):
                self.rejected_until_ms = started_ms + CHECK_INTERVAL_MS
        else:
            self.failing_since_ms = None
            problem = ""
        if not self.is_eligible:  # It never offered to keep the backup, so there is nothing to retry or report.
            self.failing_since_ms = None
            problem = ""
        if self.is_chosen:
            self.copy = replace(self.copy, problem=problem)

    @property
    def is_eligible(self) -> bool:
        """Whether it may be chosen. If a holder stops taking backups, that is a failure like any other."""
        return self.store.takes_backups or self.copy.has_held_copy

    @property
    def has_refused(self) -> bool:
        """Whether it fails in a way that waiting does not fix."""
        return self.failing_since_ms is not None and self.tried_ms < self.rejected_until_ms

    # Sending

    async def _send(self) -> None:
        """Send one chunk at a time, so that a new order does not wait for a large snapshot."""
        while self.is_chosen and (log := self._find_missing_log(self._writer.plan)):
            name, size = log
            offset = self._sizes.get(name, 0)
            data = b""
            with suppress(FileNotFoundError):
                data = await self._read_local(name, offset, min(CHUNK_BYTES, size - offset))
            if not data:
                self._writer.discard(name, is_urgent=True)
                raise StoreError("this node has lost its own copy of the backup, and begins a new one")
            started_ms = self._env.monotonic_ms()
            await self.store.append(name, offset, data)
            self.latency_ms = self._env.monotonic_ms() - started_ms
            self._sizes[name] = offset + len(data)

    async def _read_local(self, name: str, offset: int, size: int) -> bytes:
        read = partial(self._writer.directory.read, name, offset, size)
        # A small part is in the page cache or costs one seek, which is less than a change of threads.
        return read() if size <= MAX_APPEND_BYTES else await asyncio.to_thread(read)

    def _find_missing_log(self, plan: BackupPlan) -> tuple[str, int] | None:
        """Return the name and full size of the log to send next, and note how far the store has caught up."""
        for entry in plan.chains:
            if entry is not plan.chains[-1] and entry.chain.name != self.chain_name:
                continue  # The previous chain only bridges the time until the store has the current one.
            for name, size in entry.logs.items():
                if self._sizes.get(name, 0) < size:
                    return name, size
            self.chain_name = entry.chain.name
            self.plan_number = plan.number
            self.copy = replace(self.copy, current_at_ms=plan.time_ms, has_held_copy=True)
            self._on_progress()
        return None

    async def _retire_unneeded(self) -> None:
        """Tell the store what it may delete. Another branch stays until its owner has added or dismissed it."""
        chains = self._writer.plan.chains
        current = chains[-1] if chains else None
        unneeded = set(self._sizes) - self._foreign
        if current is not None and not self.is_spare:
            unneeded -= current.logs.keys()
        if self._has_open_report:  # A branch may build on any pack, and on any generation with a smaller name.
            latest = max(self._foreign, default="")
            unneeded = {name for name in unneeded if name > latest and not backups.is_pack(name)}
        if current is None:
            unneeded = set()
        elif not self.is_spare and not self._has_snapshot(current.chain):
            # It still depends on the previous chain, so only a thief can have retired anything since.
            unneeded = {name for name in unneeded if 0 < self._retired_ms.get(name, 0) < current.chain.created_ms}
        if self._sizes:
            await self.store.retire(unneeded)
        now_ms = self._host.context.get_confirmed_time_ms()
        self._retired_ms = {name: self._retired_ms.get(name, now_ms) for name in unneeded}

    def _has_snapshot(self, chain: BackupChain) -> bool:
        return chain.name == self.chain_name or self._sizes.get(chain.name, 0) >= chain.generations[chain.name]

    # Comparing

    async def _check(self) -> None:
        listing = await self.store.list_logs()
        self.is_chosen &= self.is_eligible
        acknowledged = {name: size for name, size in self._sizes.items() if name not in self._retired_ms}
        self._sizes = {stored.name: stored.size for stored in listing}
        self._retired_ms = {stored.name: stored.retired_ms for stored in listing if stored.retired_ms}
        known_sizes, reported = await self._host.read(_load_accounts)
        needed = {name: size for entry in self._writer.plan.chains for name, size in entry.logs.items()}
        self._foreign = reported & self._sizes.keys()
        self._has_open_report = bool(reported)
        self.has_damaged_copy = False
        for stored in listing:
            offset = state.get_included_size(known_sizes, stored.name)
            is_ignored = backups.is_pack(stored.name) or state.is_forgotten(known_sizes, stored.name)
            if stored.size > offset and not is_ignored and await self._has_entry(stored, offset):
                await self._report_branch(stored, is_diverged=False)
        self.copy = replace(self.copy, has_unrestored_changes=bool(self._foreign))
        if self.is_chosen:
            await self._check_copies([stored for stored in listing if stored.size and stored.name in needed], needed)
        if any(self._sizes.get(name, 0) < size for name, size in acknowledged.items() if name in needed):
            self._note_loss()
        if self.tried_ms < self._distrusted_until_ms:
            raise StoreRefusedError("it keeps losing the backup")

    async def _check_copies(self, logs: list[StoredLog], needed: Mapping[str, int]) -> None:
        """Compare samples of the logs that may have changed, and of one other. Raises StoreError."""
        sampled = self._env.random_int(0, max(len(logs) - 1, 0))
        for index, stored in enumerate(logs):
            with suppress(FileNotFoundError):  # A new chain has replaced it while the store was answering.
                await self._check_copy(stored, needed[stored.name], is_sampled=index == sampled)

    async def _check_copy(self, stored: StoredLog, size: int, *, is_sampled: bool) -> None:
        is_open = self._writer.is_open(stored.name)
        if stored.size > size and is_open:
            await self._reject_copy(stored)
        # Another copy of this shop has gone on here, and may have erased what it added.
        if stored.size > size and await self._has_entry(stored, size):
            self._writer.discard(stored.name, is_urgent=False)
        is_checked = is_open or stored.size < size or is_sampled
        if is_checked and not await self._spot_check(stored.name, min(stored.size, size)):
            await self._reject_copy(stored)

    async def _spot_check(self, name: str, size: int) -> bool:
        length = min(SPOT_CHECK_BYTES, size)
        for offset in (self._env.random_int(0, size - length), size - length):
            if await self.store.read(name, offset, length) != await self._read_local(name, offset, length):
                return False
        return True

    async def _reject_copy(self, stored: StoredLog) -> NoReturn:
        """Find out whether someone with our key has written to a copy, or it is damaged. Raises StoreError."""
        offset = 0
        self.copy = replace(self.copy, current_at_ms=0)
        with suppress(ProtocolError):
            while entries := await fetch_entries(self.store, stored, offset, self._host.context.keys.identity):
                data = b"".join(entry.to_bytes() for entry in entries)
                if data != await self._read_local(stored.name, offset, len(data)):
                    self._writer.discard(stored.name, is_urgent=True)
                    if not backups.is_pack(stored.name):
                        await self._report_branch(stored, is_diverged=True)
                    raise StoreError("another copy of this shop has written to it")
                offset += len(data)
        self.has_damaged_copy = True
        if self._env.monotonic_ms() >= self._next_repair_ms:  # or one store could have every pack sent again
            self._next_repair_ms = self._env.monotonic_ms() + CHAIN_MS
            self._writer.discard(stored.name, is_urgent=False)
        raise StoreRefusedError("its copy is damaged")

    async def _has_entry(self, stored: StoredLog, offset: int) -> bool:
        """Return whether our key has signed an entry there. Only proof counts, so that no holder can raise an alarm."""
        try:
            return bool(await fetch_entries(self.store, stored, offset, self._host.context.keys.identity))
        except ProtocolError:
            return False

    async def _report_branch(self, stored: StoredLog, *, is_diverged: bool) -> None:
        def report(tx: Transaction) -> None:
            # The operator may have merged that copy while the store was answering.
            if is_diverged or stored.size > state.get_included_size(state.load_state(tx).known_sizes, stored.name):
                self._host.context.notice_newer_backup(tx, stored.name, stored.size)

        self._foreign.add(stored.name)
        self._has_open_report = True
        await self._host.write(report)

    def _note_loss(self) -> None:
        """Forgive a store one lost disk, and distrust it a day longer for each further one."""
        self.copy = replace(self.copy, current_at_ms=0)
        self.chain_name = ""
        self._distrusted_until_ms = self.tried_ms + self._loss_count * DAY_MS
        self._loss_count += 1


def _load_accounts(tx: Transaction) -> tuple[dict[str, int], set[str]]:
    """Return the sizes that the database accounts for, and the generations that await the operator's decision."""
    return state.load_state(tx).known_sizes, set(fork_report.load_report(tx).newer_backups)
