"""Printable recovery sheets, written to new files readable only by their owner."""

from __future__ import annotations

import os
from datetime import UTC, datetime
from pathlib import Path

import click

from coopnode.common.errors import InvalidInputError
from coopnode.governance.members.rpc_schemas import RecoverySheet

sheet_option = click.option(
    "--sheet", type=click.Path(path_type=Path, dir_okay=False), help="Write the new recovery key to a printable file."
)


def check_sheet_path(file: Path | None) -> None:
    """Raise InvalidInputError if the sheet could not be written. Call before generating the key."""
    if file is not None and (file.exists() or not file.absolute().parent.is_dir()):
        raise InvalidInputError("{file} already exists or its directory is missing. Choose another path.", file=file)


def write_recovery_sheet(file: Path, sheet: RecoverySheet) -> None:
    """Write a printable HTML page with the recovery key to a new file that only its owner can read."""
    from coopnode.common.environment import Environment
    from coopnode.governance.members.recovery_sheet import render_recovery_sheet

    now = datetime.fromtimestamp(Environment().now_ms() // 1_000, UTC)
    html = render_recovery_sheet(sheet, f"{now:%Y-%m-%d}")
    with os.fdopen(
        os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "w", encoding="utf-8"
    ) as stream:
        stream.write(html)
