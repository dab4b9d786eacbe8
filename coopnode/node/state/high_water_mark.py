"""The high-water mark: the latest catalog version that this node has announced, stored outside the database.

The file is synced to disk after a new version is committed and before it is announced, so it reveals a database
restored from backup. See protocol/spec/catalog.md.
"""

from __future__ import annotations

import json
from pathlib import Path

from msgspec import Struct

from coopnode.common.data_dir import write_durably
from coopnode.protocol.catalog.head import StreamVersion


class HighWaterMark(Struct, frozen=True):
    """The latest catalog version that this node announced, kept in a file to detect a database restore."""

    store_nonce: bytes
    instance: bytes
    version: StreamVersion


def load_mark(path: Path) -> HighWaterMark | None:
    """Read the high-water mark (the latest announced catalog version), or None if missing or corrupt."""
    try:
        content = json.loads(path.read_bytes())
        return HighWaterMark(
            bytes.fromhex(content["store_nonce"]),
            bytes.fromhex(content["instance"]),
            StreamVersion(int(content["epoch"]), int(content["rev"])),
        )
    except (OSError, ValueError, KeyError, TypeError):
        return None


def save_mark(path: Path, mark: HighWaterMark) -> None:
    """Write the high-water mark (the latest announced catalog version) to its file and sync it to disk."""
    content = {
        "store_nonce": mark.store_nonce.hex(),
        "instance": mark.instance.hex(),
        "epoch": mark.version.epoch,
        "rev": mark.version.rev,
    }
    write_durably(path, json.dumps(content).encode())


def invalidate_mark(path: Path) -> None:
    """Write a high-water mark file that matches no database, so that the next start assumes a restore."""
    save_mark(path, HighWaterMark(bytes(8), bytes(8), StreamVersion(0, 0)))
