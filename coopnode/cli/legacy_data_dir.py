"""Detection of data directories that coopnode 0.1 created."""

from __future__ import annotations

import re

from coopnode.common.data_dir import DataDirectory

_CURRENT_SETTING = re.compile(rb"^max_listings\b", re.MULTILINE)
"""A setting that `coopnode init` always writes and that 0.1 would have rejected."""
_LEGACY_POSTGRES_SETTING = re.compile(rb"^store *= *[\"']postgres", re.MULTILINE)
"""With this setting, 0.1 kept its schema on a PostgreSQL server instead of in the data directory."""


def reject_legacy_data_dir(data_dir: DataDirectory) -> None:
    """Raise StorageError if coopnode 0.1 created the directory. Changes no file and needs no passphrase.

    Call this before loading the settings, which would otherwise fail on their old names.
    """
    if not data_dir.exists():
        return
    try:
        settings = data_dir.config.read_bytes()
    except OSError:
        settings = b""  # reported when the settings are loaded
    if _CURRENT_SETTING.search(settings):
        return  # avoids the slow import below when the command only talks to a running node
    from coopnode.storage import StorageError, versions

    if _LEGACY_POSTGRES_SETTING.search(settings) or versions.is_legacy_database(data_dir.database):
        raise StorageError(versions.LEGACY_SCHEMA_MESSAGE)
