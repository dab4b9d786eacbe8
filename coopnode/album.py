"""The pictures on the disk: own ones under the hash that the catalogue names, others' for as long as there is room.

Never judges a picture, and never removes an own one by itself: `weeding` says which nobody names any more. The thing
to understand: pictures lie in 256 folders by the first two digits of their names, so none grows without end, and each
appears under its name only when it is whole.
"""

from __future__ import annotations

import errno
import logging
import os
import re
import shutil
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from coopnode.errors import NodeError
from coopnode.folder import make_durably, write_durably
from coopnode.pictures import LARGE, made_small

log = logging.getLogger(__name__)

MB = 1_000_000
MOST_KEPT_BYTES = 256 * MB
"""Of others' pictures."""
OWN = "own"
_NAME = re.compile(r"[0-9a-f]{64}(-[0-9]{1,4})?")
_HOUR_S = 3_600
_PARTS = 16
"""After writing one part in so many of what may be kept, all that is kept is counted again."""


@dataclass(frozen=True, slots=True)
class Kept:
    """A file of the album, as the disk states it."""

    path: Path
    size: int
    seen_s: float
    """When somebody last looked at it, or an article was seen to name it; in seconds since 1970."""


class Album:
    """The pictures in one folder, each under a name of hex digits. May be used from several threads."""

    def __init__(self, path: Path, most_bytes: int = MOST_KEPT_BYTES, most_own_bytes: int = 0) -> None:
        """Open the album at *path*: for so many bytes of others' pictures, and of own ones; 0 own: any number."""
        self._own, self._others = path / OWN, path / "others"
        self._most_bytes, self._most_own_bytes = most_bytes, most_own_bytes
        self._own_bytes: int | None = None
        self._fresh_bytes = most_bytes
        """Written since others' pictures were last counted."""
        self._adding, self._counting = threading.Lock(), threading.Lock()
        for folder in (self._own, self._others):
            _spread(folder)

    # ── own pictures ──────────────────────────────────────────────────────────────────────────────

    def add_own(self, data: bytes) -> bytes:
        """Keep a picture of this member; return the SHA-256 under which others ask for it.

        Raises BadInput for what is no picture, NodeError where there is no room.
        """
        small = made_small(data, LARGE)
        digest = sha256(small).digest()
        path = place(self._own, digest.hex())
        with self._adding:
            is_new = not path.exists()  # else it is written again: that heals a damaged one
            if is_new:
                self._check_room(len(small))
            try:
                make_durably(path.parent)
                write_durably(path, small, mode=0o600)
            except OSError as error:
                mend = "The disk fails: run `coopnode doctor`" if error.errno == errno.EIO else "Make room on the disk"
                text = f"The picture could not be kept: {error.strerror}. {mend}, and try again."
                raise NodeError(text, status=507, problem="no_space") from error
            if self._own_bytes is not None and is_new:
                self._own_bytes += len(small)
        return digest

    def own(self, name: str) -> bytes | None:
        """Return a picture of this member."""
        return _read(self._own, name)

    def every_own(self) -> Iterator[Kept]:
        """Yield all pictures of this member, in no order."""
        return _files(self._own)

    def every_other(self) -> Iterator[Kept]:
        """Yield all that is kept of others, in no order."""
        return _files(self._others)

    def take_over(self, other: Album) -> None:
        """Keep the own pictures of another album on the same disk as well. They lie there once where that can be."""
        for one in other.every_own():
            path = place(self._own, one.path.name)
            if _NAME.fullmatch(path.name) and not path.exists():
                make_durably(path.parent)
                try:
                    path.hardlink_to(one.path)
                except OSError:  # some disks have no links
                    shutil.copyfile(one.path, path)
                os.utime(path)

    def _check_room(self, more: int) -> None:
        if not self._most_own_bytes:
            return
        if self._own_bytes is None or self._own_bytes + more > self._most_own_bytes:  # some may have gone meanwhile
            self._own_bytes = sum(one.size for one in self.every_own())
        if self._own_bytes + more > self._most_own_bytes:
            raise NodeError(
                f"Your pictures take all of the {self._most_own_bytes // MB:,} MB that they may. Raise "
                "`most_own_pictures_mb` in the settings; pictures that no article shows any more go after a month.",
                status=507,
                problem="no_space",
            )

    # ── others' ───────────────────────────────────────────────────────────────────────────────────

    def other(self, name: str) -> bytes | None:
        """Return what was kept under a name, and remember that somebody has looked at it."""
        data = _read(self._others, name)
        if data is not None:
            with suppress(OSError):  # it may have made room meanwhile, or the disk takes nothing
                os.utime(place(self._others, name))
        return data

    def keep(self, name: str, data: bytes) -> None:
        """Keep something for now; what has not been looked at for longest makes room. On a full disk, do nothing."""
        if len(data) > self._most_bytes:
            return
        path = place(self._others, name)
        part = path.with_name(f"{name}.{os.getpid()}-{threading.get_ident()}.part")
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            part.write_bytes(data)
            part.replace(path)
        except OSError as error:  # it is shown all the same, and fetched again another time
            log.warning("a picture could not be kept: %s", error.strerror)
            with suppress(OSError):
                part.unlink(missing_ok=True)
        self._fresh_bytes += len(data)
        if self._fresh_bytes >= self._most_bytes // _PARTS and self._counting.acquire(blocking=False):
            try:
                self._fresh_bytes = 0
                self._make_room()
            finally:
                self._counting.release()

    def _make_room(self) -> None:
        """Remove what was looked at longest ago, to the hour, until there is room for what comes before the next count.

        The hours are added up first, so a million pictures take no memory.
        """
        hours: Counter[int] = Counter()
        for one in self.every_other():
            hours[int(one.seen_s // _HOUR_S)] += one.size
        over = hours.total() - self._most_bytes + self._most_bytes // _PARTS
        if over <= 0:
            return
        left, last = over, 0
        for last in sorted(hours):
            left -= hours[last]
            if left <= 0:
                break
        of_last = left + hours[last]  # so much of the last hour has to go
        for one in self.every_other():
            hour = int(one.seen_s // _HOUR_S)
            if hour > last or (hour == last and of_last <= 0):
                continue
            of_last -= one.size if hour == last else 0
            with suppress(OSError):
                one.path.unlink()


def place(folder: Path, name: str) -> Path:
    """Return where a picture lies in *folder*."""
    return folder / name[:2] / name


def _read(folder: Path, name: str) -> bytes | None:
    if not _NAME.fullmatch(name):
        return None
    try:
        return place(folder, name).read_bytes()
    except FileNotFoundError:
        return None


def _spread(folder: Path) -> None:
    """Put pictures where they belong that an earlier version has laid side by side."""
    for one in _entries(folder):
        if _NAME.fullmatch(one.name):
            with suppress(FileNotFoundError):  # another process of this node does the same
                place(folder, one.name).parent.mkdir(exist_ok=True)
                Path(one.path).replace(place(folder, one.name))


def _files(folder: Path) -> Iterator[Kept]:
    """Yield all files in the folders of *folder*. What goes meanwhile is passed over."""
    for inner in _entries(folder):
        if not inner.is_dir(follow_symlinks=False):
            continue
        for one in _entries(Path(inner.path)):
            with suppress(FileNotFoundError):
                found = one.stat(follow_symlinks=False)
                yield Kept(Path(one.path), found.st_size, found.st_mtime)


def _entries(folder: Path) -> list[os.DirEntry[str]]:
    try:
        with os.scandir(folder) as found:
            return list(found)
    except FileNotFoundError:
        return []
