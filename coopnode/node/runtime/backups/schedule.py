"""Backup files on a schedule, with retention. The files in the backup directory are the only stored state."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

from coopnode.common.data_dir import PREVIOUS_PREFIX, delete_path
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import idle
from coopnode.node.storage import StorageError
from coopnode.protocol.durations import DAY_MS, HOUR_MS

log = logging.getLogger(__name__)
RETRY_MS = HOUR_MS // 4
MAX_BACKUP_S = 6 * 3600.0
"""A backup that takes longer is reported as stalled."""
CHECK_INTERVAL_S = 60.0
SAFETY_COPY_MS = 28 * DAY_MS


class StoredBackup(Struct, frozen=True):
    """A backup of this node in the backup directory."""

    path: Path
    created_at_ms: int
    size_bytes: int


class BackupFailure(Struct, frozen=True):
    """Why the latest backup failed."""

    failed_at_ms: int
    reason: Message

    @property
    def warning(self) -> Message:
        """The text for the operator."""
        return Message(
            "The backup of {time:datetime} failed: {reason:sentence}", time=self.failed_at_ms, reason=self.reason
        )


class BackupScheduler:
    """Creates and lists the backups in the configured directory."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self.failure: BackupFailure | None = None
        """Cleared by the next successful backup. After a restart, the backup is still due and is tried again."""

    @property
    def directory(self) -> Path:
        """Where the backups are."""
        return Path(self._context.config.backup_directory or self._context.data_dir.backups)

    def list_backups(self) -> list[StoredBackup]:
        """Return this node's readable backups, newest first."""
        backups = []
        for path in sorted(self.directory.glob(f"coopnode-{self._context.member_id.hex()[:8]}-*.backup"), reverse=True):
            from coopnode.node.runtime.backups import files

            with suppress(OSError, NodeError):  # pruned in the meantime, or damaged and so of no use
                backups.append(StoredBackup(path, files.read_info(path).created_at_ms, path.stat().st_size))
        return backups

    def get_backup(self, name: str) -> StoredBackup:
        """Return the backup with this file name. Raises NotFoundError."""
        for stored in self.list_backups():
            if stored.path.name == name:
                return stored
        raise NotFoundError("This backup no longer exists.")

    def get_next_due_ms(self) -> int | None:
        """Return when the next backup is due, or None if scheduled backups are off."""
        config = self._context.config
        now_ms = self._context.env.now_ms()
        if not config.schedules_backups:
            return None
        if self.failure is not None:
            return self.failure.failed_at_ms + RETRY_MS
        # A backup from the future, made while the clock was wrong, must not suspend the schedule.
        times_ms = [stored.created_at_ms for stored in self.list_backups() if stored.created_at_ms <= now_ms]
        return max(times_ms) + config.backup_interval_hours * HOUR_MS if times_ms else now_ms

    async def back_up(self) -> None:
        """Create a backup and delete the oldest ones, or set `failure`."""
        try:
            await asyncio.to_thread(self._write_backup)
        except (OSError, NodeError, StorageError) as error:
            reason = Message("{reason}", reason=getattr(error, "strerror", None) or error)
            self.failure = BackupFailure(self._context.env.now_ms(), reason)
            log.error("%s", self.failure.warning)
        else:
            self.failure = None

    async def run(self, sleep: Callable[[float], Awaitable[object]] = idle) -> None:
        """Create backups when they are due. Never returns."""
        while True:
            await sleep(CHECK_INTERVAL_S)
            await asyncio.to_thread(self._delete_safety_copies)
            due_ms = await asyncio.to_thread(self.get_next_due_ms)
            if due_ms is not None and due_ms <= self._context.env.now_ms():
                await self.back_up()

    def _delete_safety_copies(self) -> None:
        """Delete the copies made before an upgrade or a repair, in time for the data that was erased since."""
        data_dir = self._context.data_dir
        cutoff_ms = self._context.get_confirmed_time_ms() - SAFETY_COPY_MS
        for path in (*data_dir.path.glob(f"{PREVIOUS_PREFIX}upgrade-*"), *data_dir.backups.glob(f"{PREVIOUS_PREFIX}*")):
            with suppress(OSError):
                if path.stat().st_mtime * 1_000 < cutoff_ms:
                    delete_path(path)

    def _write_backup(self) -> None:
        from coopnode.node.runtime.backups import files

        context = self._context
        if not context.config.backup_directory:
            self.directory.mkdir(mode=0o700, exist_ok=True)
        elif not self.directory.is_dir():  # creating it would hide a disk that is not mounted
            raise NodeError("The directory {path} does not exist.", path=self.directory)
        with files.backup_lock(context.data_dir):
            info = context.database.read(files.copy_shop, context)
            file = files.save_file(context.data_dir, info, self.directory)
        files.prune_files(file, context.config.backup_keep)
        if context.config.max_disk_mb and not context.config.backup_directory:
            self._prune_to_quota(file)

    def _prune_to_quota(self, newest: Path) -> None:
        """Delete the oldest backups while the disk quota is exceeded, or a hosted seller could fill the host's disk."""
        excess_bytes = self._context.data_dir.get_used_bytes() - self._context.config.max_disk_mb * 1_000_000
        for stored in reversed(self.list_backups()):
            if excess_bytes > 0 and stored.path != newest:
                stored.path.unlink(missing_ok=True)
                excess_bytes -= stored.size_bytes
