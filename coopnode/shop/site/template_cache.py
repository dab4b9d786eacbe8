"""Keep compiled templates between starts. Compiling those of one page takes up to half a second."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import jinja2
from jinja2.bccache import Bucket

import coopnode


class TemplateCache(jinja2.FileSystemBytecodeCache):
    """Jinja's bytecode cache, except that a damaged file or a full disk only means compiling again."""

    def __init__(self, directory: Path) -> None:
        super().__init__(str(directory))

    def get_source_checksum(self, source: str) -> str:
        """Include the versions, because the compiler and its extensions shape the code too."""
        return super().get_source_checksum(f"{coopnode.__version__} {jinja2.__version__} {source}")

    def load_bytecode(self, bucket: Bucket) -> None:
        """Fill the bucket, if its file is intact and current."""
        with suppress(Exception):  # Unpickling a damaged header can raise anything.
            super().load_bytecode(bucket)

    def dump_bytecode(self, bucket: Bucket) -> None:
        """Save the bucket, if the disk allows it."""
        with suppress(OSError):
            Path(self.directory).mkdir(mode=0o700, exist_ok=True)
            super().dump_bytecode(bucket)
