"""Archives: shops and suppliers send their tables as ZIP or gzip, and nobody should have to unpack them.

Never unpacks an archive within an archive, nor more than there is room for. The thing to understand: what was unpacked
lies in a folder of its own, and goes with the last one who knows its path.
"""

from __future__ import annotations

import gzip
import shutil
import tempfile
import weakref
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path, PosixPath
from typing import IO

from coopnode.connectors.tables import Table, UnreadableFile

GZIP = b"\x1f\x8b"
ZIP = (b"PK\x03\x04", b"PK\x05\x06")
"""The second one is an archive with nothing in it."""
MAX_UNPACKED_BYTES = 512 * 1024 * 1024
MAX_FILES = 10
_BLOCK_BYTES = 1 << 20
_BY_BLOCKS = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
"""Of bzip2 and LZMA zipfile unpacks all that it has read at once, and a kilobyte can be a gigabyte."""
_LONGEST_NAME = 60
"""In characters; disks take 255 bytes."""
_DOCUMENTS = {
    "word/": "is a text document, not a list of articles: copy its table into a spreadsheet",
    "ppt/": "is a presentation, not a list of articles",
    "Index/": "is a document of Numbers: export it as CSV or for Excel",
}
_NO_TABLES = (".jpg", ".jpeg", ".png", ".gif", ".webp", ".svg", ".pdf", ".txt~", ".ds_store", ".html", ".htm")


@dataclass(frozen=True)
class Bundle:
    """Several tables in one archive, as a shop that keeps products and variants apart exports them."""

    path: Path
    tables: tuple[Table, ...]

    @property
    def names(self) -> frozenset[str]:
        """The columns of all of them: what tells the format."""
        return frozenset(name for table in self.tables for name in table.names)


class Unpacked(PosixPath):
    """The path of something that was unpacked; when nobody has it any more, that goes."""


def is_spreadsheet(path: Path) -> bool:
    """Whether a ZIP is what Excel or LibreOffice writes. Raises UnreadableFile for other programs' documents."""
    try:
        with zipfile.ZipFile(path) as archive:
            names = archive.namelist()
    except (zipfile.BadZipFile, NotImplementedError, OSError, UnicodeDecodeError):
        return True  # damaged: whoever reads spreadsheets says so
    for begin, what in _DOCUMENTS.items():
        if any(name.startswith(begin) for name in names):
            raise UnreadableFile(f"{path.name} {what}.")
    return any(name.startswith("xl/") or name == "content.xml" for name in names)


def unpack(path: Path, head: bytes) -> list[Path]:
    """Unpack the files that may be tables. Raises UnreadableFile."""
    folder = Path(tempfile.mkdtemp(prefix="coopnode-unpacked-"))
    found: list[Path] = []
    try:
        with _refusing(path):
            if head.startswith(GZIP):
                name = path.name.removesuffix(".gz") or path.name
                with gzip.open(path) as packed:
                    _write(packed, folder / name, MAX_UNPACKED_BYTES)
                found.append(folder / name)
            else:
                found += _from_zip(path, folder)
    finally:
        if not found:
            shutil.rmtree(folder, ignore_errors=True)
    kept = [Unpacked(one) for one in found]
    for one in kept:
        weakref.finalize(one, _forget, str(one))
    return list(kept)


def _from_zip(path: Path, folder: Path) -> Iterator[Path]:
    with zipfile.ZipFile(path) as archive:
        parts = [one for one in archive.infolist() if _may_be_table(one)]
        if len(parts) > MAX_FILES:
            raise UnreadableFile(f"{path.name} has {len(parts)} files in it: unpack it, and import the one you need.")
        left = MAX_UNPACKED_BYTES
        for part in parts:
            if part.compress_type not in _BY_BLOCKS:
                raise UnreadableFile(f"{path.name} is packed in an unusual way: unpack it, and import the table.")
            if not 0 <= part.header_offset < path.stat().st_size:
                raise zipfile.BadZipFile(part.filename)
            into = _free(folder, Path(part.filename).name[-_LONGEST_NAME:])
            with archive.open(part) as packed:
                left -= _write(packed, into, left)
            yield into


def _free(folder: Path, name: str) -> Path:
    """Return where to write a file; two of the same name may come from different folders of an archive."""
    names = (name, *(f"{number}-{name}" for number in range(2, MAX_FILES + 2)))
    return next(path for one in names if not (path := folder / one).exists())


def _may_be_table(part: zipfile.ZipInfo) -> bool:
    name = Path(part.filename).name
    hidden = part.filename.startswith("__MACOSX/") or name.startswith(".")
    # A file without a name makes `is_dir` fail.
    return bool(name) and not (part.is_dir() or hidden or name.casefold().endswith(_NO_TABLES)) and part.file_size > 0


def _write(packed: IO[bytes] | gzip.GzipFile, into: Path, most: int) -> int:
    """Write a file out, to its end and not to the end that the archive states; return how long it is."""
    size = 0
    with into.open("wb") as file:
        while block := packed.read(_BLOCK_BYTES):
            size += len(block)
            if size > most:
                raise UnreadableFile(f"{into.name} is too large to be unpacked here: unpack it, and import the table.")
            file.write(block)
    return size


@contextmanager
def _refusing(path: Path) -> Iterator[None]:
    try:
        yield
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError, gzip.BadGzipFile, UnicodeError) as error:
        raise UnreadableFile(f"{path.name} is damaged: get it again.") from error
    except RuntimeError as error:  # what zipfile says where it needs a password
        raise UnreadableFile(f"{path.name} is protected by a password: save it without one.") from error


def _forget(name: str) -> None:
    """Delete an unpacked file, and its folder with the last one."""
    path = Path(name)
    path.unlink(missing_ok=True)
    try:
        path.parent.rmdir()
    except OSError:
        return  # others are still there
