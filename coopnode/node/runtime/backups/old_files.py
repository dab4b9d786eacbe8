"""Reads the backup files of release 0.3, which hold the keys and are encrypted with a passphrase or not at all."""

from __future__ import annotations

import base64
import hmac
import json
from contextlib import ExitStack
from pathlib import Path
from typing import Any, BinaryIO

import msgspec

from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.runtime.archives import archive, archive_encryption
from coopnode.node.runtime.backups.models import BackupInfo
from coopnode.node.state import keystore
from coopnode.node.storage import snapshot

MAGIC = b"coopnode backup 1\n"
INCLUDED_FILES = ("keys.json", "config.toml", "columns.json", "confirmed-layouts", "known-settings", "high-water.json")
"""What they hold besides the database and the member's own images."""
CORRUPT_MESSAGE = Message("This backup is corrupt or incomplete. Copy it again or use another backup.")
_MAX_HEADER_BYTES = 4_096


def is_old_file(path: Path) -> bool:
    """Return whether *path* is such a file. Raises OSError."""
    if path.is_dir():
        return False
    with path.open("rb") as file:
        return file.read(len(MAGIC)) == MAGIC


def read_info(file: Path) -> BackupInfo:
    """Read the file's header. Raises NodeError."""
    with file.open("rb") as raw:
        return _read_header(raw)[0]


def needs_passphrase(file: Path) -> bool:
    """Return whether *file* is such a file, and encrypted. Raises NodeError or OSError."""
    if not is_old_file(file):
        return False
    with file.open("rb") as raw:
        return _read_header(raw)[2].get("encrypted") is True


def extract(file: Path, passphrase: str | None, target: DataDirectory) -> BackupInfo:
    """Unpack and validate a backup file in the empty directory *target*. Raises NodeError or StorageError."""
    with file.open("rb") as raw, ExitStack() as stack:
        info, line, header = _read_header(raw)
        is_encrypted = header.get("encrypted") is True
        try:
            key = base64.b64decode(header["salt" if is_encrypted else "key"])
        except (KeyError, ValueError, TypeError) as error:
            raise NodeError(CORRUPT_MESSAGE) from error
        if is_encrypted:
            if passphrase is None:
                raise keystore.WrongPassphraseError(
                    "This backup is encrypted. Enter the passphrase it was created with."
                )
            key = keystore.derive_passphrase_key(passphrase, key)
        try:
            reader = archive_encryption.ArchiveDecryptor(raw, hmac.digest(key, line, "sha256"))
            stack.callback(reader.close)
            reader.read(0)
        except NodeError as error:
            if is_encrypted:
                raise keystore.WrongPassphraseError("The passphrase is wrong or the backup is corrupt.") from error
            raise NodeError(CORRUPT_MESSAGE) from error
        try:
            archive.extract_archive(reader, target.path, (*INCLUDED_FILES, "node.db"))
        except NodeError as error:
            raise NodeError(CORRUPT_MESSAGE) from error
    snapshot.verify_snapshot(target.database)
    config.load_config(target.config)
    if not keystore.is_encrypted(target.keys):
        keystore.load_keys(target.keys, None)
    return info


def _read_header(raw: BinaryIO) -> tuple[BackupInfo, bytes, dict[str, Any]]:
    if raw.read(len(MAGIC)) != MAGIC:
        raise InvalidInputError("This file was not created by `coopnode backup`, or was created by a newer version.")
    line = raw.readline(_MAX_HEADER_BYTES)
    try:
        header = json.loads(line)
        info = msgspec.convert(header, BackupInfo)
    except (ValueError, RecursionError) as error:
        raise NodeError(CORRUPT_MESSAGE) from error
    return info, line, header
