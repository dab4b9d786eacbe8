"""A member's backup as one file, which a holder hands over when the network cannot.

The file is an uncompressed ZIP archive of the holder's directory for that member. It adds nothing to the stored
generations, so only the owner's recovery sheet opens it.
"""

from __future__ import annotations

import re
import shutil
import zipfile
import zlib
from pathlib import Path
from typing import IO

from coopnode.common.errors import InvalidInputError
from coopnode.protocol.backups import NAME_PATTERN

_MAGIC = b"PK\x03\x04"
_ENTRY_NAME = re.compile(rf"{NAME_PATTERN}\.(json|log|times)")


def write_export(directory: Path, file: IO[bytes]) -> None:
    """Write the generations in *directory* to *file*. They only grow, so the node may keep running. Raises OSError."""
    with zipfile.ZipFile(file, "w", strict_timestamps=False) as archive:
        # Receipts first, so that they never describe more than the log that follows.
        for path in sorted(directory.iterdir(), reverse=True):
            if _ENTRY_NAME.fullmatch(path.name):
                archive.write(path, path.name)


def is_export(path: Path) -> bool:
    """Return whether a file begins like an export, whatever its name. Raises OSError."""
    with path.open("rb") as file:
        return file.read(len(_MAGIC)) == _MAGIC


def extract_export(path: Path, directory: Path) -> None:
    """Put the generations in an export into *directory*. Raises InvalidInputError or OSError."""
    problem = InvalidInputError("This is not a complete backup file from a member. Ask them to export it again.")
    try:
        with zipfile.ZipFile(path) as archive:
            entries = [entry for entry in archive.infolist() if _ENTRY_NAME.fullmatch(entry.filename)]
            # The sizes rule out an archive that unpacks to more than itself.
            if not entries or sum(entry.file_size for entry in entries) > path.stat().st_size:
                raise problem
            for entry in entries:
                with archive.open(entry) as source, (directory / entry.filename).open("wb") as target:
                    shutil.copyfileobj(source, target)
    except (zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError) as error:
        raise problem from error
