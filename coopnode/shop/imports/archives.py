"""Extract tables from ZIP and gzip archives.

Nested archives are not extracted and the total size is limited. Files go to a temporary directory and are deleted when
their path objects are garbage collected.
"""

from __future__ import annotations

import gzip
import shutil
import tempfile
import weakref
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path, PosixPath
from typing import IO

from coopnode.common.i18n import Message
from coopnode.shop.imports.table_sources import TableSource, UnreadableFileError

GZIP_MAGIC = b"\x1f\x8b"
ZIP_MAGIC = (b"PK\x03\x04", b"PK\x05\x06")
"""The bytes that a ZIP file starts with. The second signature is that of an empty archive."""
MAX_UNPACKED_BYTES = 512 * 1024 * 1024
MAX_FILES = 10
_BLOCK_BYTES = 1 << 20
_STREAMABLE_COMPRESSION = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
"""The accepted compression methods. zipfile cannot stream bzip2 or LZMA, where a kilobyte can expand to a gigabyte."""
_MAX_NAME_CHARS = 60
"""The maximum length of an extracted file's name. File systems allow 255 bytes."""
_DOCUMENT_PREFIXES = {
    "word/": Message("is a text document, not a product list. Copy its table into a spreadsheet"),
    "ppt/": Message("is a presentation, not a product list"),
    "Index/": Message("is an Apple Numbers document. Export it as CSV or Excel"),
}
_IGNORED_SUFFIXES = (".jpg", ".jpeg", ".png", ".gif", ".webp", ".svg", ".pdf", ".txt~", ".ds_store", ".html", ".htm")


@dataclass(frozen=True)
class ArchiveSource:
    """An archive with several tables, such as separate exports of products and variants."""

    path: Path
    tables: tuple[TableSource, ...]

    @property
    def names(self) -> frozenset[str]:
        """The columns of all tables, used to detect the format."""
        return frozenset(name for table in self.tables for name in table.names)


class TemporaryPath(PosixPath):
    """A weakly referenceable path, so that a finalizer can delete the temporary file."""


def is_spreadsheet(path: Path) -> bool:
    """Return whether a ZIP is an xlsx or ods file. Raises UnreadableFileError for other office documents."""
    try:
        with zipfile.ZipFile(path) as archive:
            names = archive.namelist()
    except (zipfile.BadZipFile, NotImplementedError, OSError, UnicodeDecodeError):
        return True  # damaged: the spreadsheet reader reports it
    for prefix, reason in _DOCUMENT_PREFIXES.items():
        if any(name.startswith(prefix) for name in names):
            raise UnreadableFileError("{name} {reason}.", name=path.name, reason=reason)
    return any(name.startswith("xl/") or name == "content.xml" for name in names)


def is_archive(path: Path, head: bytes) -> bool:
    """Return whether a file that starts with `head` must be unpacked. Raises UnreadableFileError."""
    return head.startswith(GZIP_MAGIC) or (head.startswith(ZIP_MAGIC) and not is_spreadsheet(path))


def extract_tables(path: Path, head: bytes) -> list[Path]:
    """Extract the files that may be tables. Raises UnreadableFileError."""
    directory = Path(tempfile.mkdtemp(prefix="coopnode-unpacked-"))
    extracted: list[Path] = []
    try:
        with _translate_errors(path):
            if head.startswith(GZIP_MAGIC):
                name = path.name.removesuffix(".gz") or path.name
                with gzip.open(path) as stream:
                    _copy_limited(stream, directory / name, MAX_UNPACKED_BYTES)
                extracted.append(directory / name)
            else:
                extracted += _extract_zip(path, directory)
    finally:
        if not extracted:
            shutil.rmtree(directory, ignore_errors=True)
    temporary_paths = [TemporaryPath(extracted_path) for extracted_path in extracted]
    for temporary_path in temporary_paths:
        weakref.finalize(temporary_path, _delete_extracted, str(temporary_path))
    return list(temporary_paths)


def _extract_zip(path: Path, directory: Path) -> Iterator[Path]:
    with zipfile.ZipFile(path) as archive:
        members = [info for info in archive.infolist() if _may_be_table(info)]
        if len(members) > MAX_FILES:
            raise UnreadableFileError(
                "{name} contains {count} files. Extract it and import the one you need.",
                name=path.name,
                count=len(members),
            )
        remaining_bytes = MAX_UNPACKED_BYTES
        for member in members:
            if member.compress_type not in _STREAMABLE_COMPRESSION:
                raise UnreadableFileError(
                    "{name} uses an unsupported compression method. Extract it and import the table.", name=path.name
                )
            if not 0 <= member.header_offset < path.stat().st_size:
                raise zipfile.BadZipFile(member.filename)
            target = _unique_path(directory, Path(member.filename).name[-_MAX_NAME_CHARS:])
            with archive.open(member) as stream:
                remaining_bytes -= _copy_limited(stream, target, remaining_bytes)
            yield target


def _unique_path(directory: Path, name: str) -> Path:
    """Return an unused path. Different directories of an archive may hold files with the same name."""
    names = (name, *(f"{number}-{name}" for number in range(2, MAX_FILES + 2)))
    return next(path for candidate in names if not (path := directory / candidate).exists())


def _may_be_table(member: zipfile.ZipInfo) -> bool:
    name = Path(member.filename).name
    hidden = member.filename.startswith("__MACOSX/") or name.startswith(".")
    # `is_dir` fails on an empty name.
    return (
        bool(name)
        and not (member.is_dir() or hidden or name.casefold().endswith(_IGNORED_SUFFIXES))
        and member.file_size > 0
    )


def _copy_limited(stream: IO[bytes] | gzip.GzipFile, target: Path, max_bytes: int) -> int:
    """Copy an archived file to `target` and return its actual size; the declared size is not trusted."""
    size = 0
    with target.open("wb") as file:
        while block := stream.read(_BLOCK_BYTES):
            size += len(block)
            if size > max_bytes:
                raise UnreadableFileError(
                    "{name} is too large to extract. Extract it yourself and import the table.", name=target.name
                )
            file.write(block)
    return size


@contextmanager
def _translate_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError, gzip.BadGzipFile, UnicodeError) as error:
        raise UnreadableFileError("{name} is damaged. Download or export it again.", name=path.name) from error
    except RuntimeError as error:  # raised by zipfile for encrypted members
        raise UnreadableFileError(
            "{name} is password-protected. Save it without a password.", name=path.name
        ) from error


def _delete_extracted(name: str) -> None:
    """Delete an extracted file, and its directory once that is empty."""
    path = Path(name)
    path.unlink(missing_ok=True)
    with suppress(OSError):  # other files remain
        path.parent.rmdir()
