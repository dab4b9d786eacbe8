"""Disk reserve that lets a node start on a full disk.

Starting needs some free space: SQLite writes even when reading, and the node writes a file that tells local clients how
to reach it. A filler file holds this space and is shrunk each time the node starts on a full disk, so that the node can
respond and alert its operator.
"""

from __future__ import annotations

import os
from contextlib import suppress

from coopnode.common.data_dir import DataDirectory

STARTUP_BYTES = 1024 * 1024
"""Space needed for one start and a few edits."""
RESERVED_STARTS = 4
"""Number of starts that the reserve covers, even if other programs use up the released space."""


def is_disk_full(data_dir: DataDirectory) -> bool:
    """Return whether to warn of a full disk. What a start has taken from the reserve must not end the warning."""
    return data_dir.get_free_bytes() < STARTUP_BYTES * RESERVED_STARTS


def release_reserve(data_dir: DataDirectory) -> None:
    """If the disk is full, shrink the filler file that reserves space, so that the node can start.

    The caller must hold the data directory lock.
    """
    if data_dir.get_free_bytes() >= STARTUP_BYTES:
        return
    with suppress(OSError):  # No reserve, or a read-only disk. Opening the node then reports the problem.
        remaining_bytes = data_dir.disk_reserve.stat().st_size - STARTUP_BYTES
        if remaining_bytes > 0:
            os.truncate(data_dir.disk_reserve, remaining_bytes)
        else:
            data_dir.disk_reserve.unlink()


def restore_reserve(data_dir: DataDirectory) -> None:
    """Recreate the filler file that reserves disk space, if there is ample free space."""
    size = STARTUP_BYTES * RESERVED_STARTS
    with suppress(OSError):  # The disk may fill up at any moment.
        has_reserve = data_dir.disk_reserve.exists() and data_dir.disk_reserve.stat().st_size >= size
        if not has_reserve and data_dir.get_free_bytes() > 4 * size:
            # Random data, because zeros take no space on compressing file systems.
            data_dir.disk_reserve.write_bytes(os.urandom(size))
