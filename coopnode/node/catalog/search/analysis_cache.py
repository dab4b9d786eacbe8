"""The documents that sweeps of a large catalog have built, so that a new price list needs no text analysis.

There is one compressed file for each step of a sweep, named for its range of key hashes. The files may be outdated,
damaged or missing: a document is reused only if its digest matches. Not thread-safe.
"""

from __future__ import annotations

import shutil
import zlib
from contextlib import suppress
from pathlib import Path

import msgspec

from coopnode.node.catalog.search.documents import IndexDocument

_END = "g"
"""Sorts after every hex key hash."""
_decode_lines = msgspec.json.Decoder(IndexDocument).decode_lines


class AnalysisCache:
    """One seller's files, for the duration of a sweep. Ranges are as in `SearchIndex.retain_listings`."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._ranges = [path.name.partition("-")[::2] for path in directory.glob("*-*")]

    def load(self, start: str, end: str | None) -> list[IndexDocument]:
        """Return the documents in a range, and perhaps some of their neighbors."""
        documents = []
        for path in self._list_files(start, end):
            with suppress(OSError, zlib.error, msgspec.DecodeError):
                documents += _decode_lines(zlib.decompress(path.read_bytes()))
        return documents

    def save(self, start: str, end: str | None, documents: list[str]) -> None:
        """Store the documents of a range, and delete the files that end within it. Disk errors are ignored."""
        with suppress(OSError):
            for path in self._list_files(start, end):
                if path.name.partition("-")[2] <= (end or _END):  # The next step needs any other.
                    path.unlink(missing_ok=True)
            self._directory.mkdir(parents=True, exist_ok=True)
            (self._directory / f"{start}-{end or _END}").write_bytes(zlib.compress("\n".join(documents).encode(), 1))

    def clear(self) -> None:
        """Delete all files."""
        shutil.rmtree(self._directory, ignore_errors=True)

    def _list_files(self, start: str, end: str | None) -> list[Path]:
        return [self._directory / f"{low}-{high}" for low, high in self._ranges if low < (end or _END) and start < high]
