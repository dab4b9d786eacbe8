"""Hand an uploaded file to a reader that needs a path."""

from __future__ import annotations

import asyncio
import re
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from aiohttp import web

T = TypeVar("T")


async def read_upload(file: web.FileField, read: Callable[[Path], T]) -> T:
    """Run *read* in a thread, on a temporary copy that has about the upload's name, which error messages quote."""

    def copy_and_read() -> T:
        with tempfile.TemporaryDirectory(prefix="coopnode-upload-") as directory, file.file:
            path = Path(directory) / (re.sub(r"[^\w .-]", "_", file.filename)[-60:].strip(". ") or "upload")
            file.file.seek(0)
            with path.open("wb") as copy:
                shutil.copyfileobj(file.file, copy)
            return read(path)

    return await asyncio.to_thread(copy_and_read)
