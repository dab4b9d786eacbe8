"""The album on the disk: folders that stay small, limits that hold, and nothing that is seen half written."""

from __future__ import annotations

import errno
import os
from hashlib import sha256
from io import BytesIO
from pathlib import Path

import pytest
from PIL import Image

from coopnode import album as albums
from coopnode.album import Album, place
from coopnode.errors import NodeError


def drawn(number: int = 0) -> bytes:
    written = BytesIO()
    Image.new("RGB", (40, 40), (number, 90, 90)).save(written, "PNG")
    return written.getvalue()


def named(number: int) -> str:
    return sha256(b"%d" % number).hexdigest()


def files(folder: Path) -> list[Path]:
    return [one for one in folder.rglob("*") if one.is_file()]


def test_what_was_not_looked_at_for_longest_makes_room_and_own_pictures_stay(tmp_path: Path) -> None:
    album = Album(tmp_path, most_bytes=250)
    own = album.add_own(drawn()).hex()
    for number in range(3):
        album.keep(named(number), bytes(100))
        os.utime(place(tmp_path / "others", named(number)), (number * 86_400, number * 86_400))
    album.keep(named(3), bytes(100))
    assert [album.other(named(number)) is not None for number in range(4)] == [False, False, True, True]
    assert album.own(own) is not None
    assert album.own("../config.toml") is album.other("x") is None


def test_of_one_hour_only_as_much_goes_as_has_to(tmp_path: Path) -> None:
    album = Album(tmp_path, most_bytes=10_000)
    for number in range(150):
        album.keep(named(number), bytes(100))
        assert sum(one.size for one in album.every_other()) <= 10_000
    assert sum(one.size for one in album.every_other()) > 8_000


def test_counting_is_rare_however_many_there_are(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    counts = []
    monkeypatch.setattr(Album, "_make_room", lambda _: counts.append(1))
    album = Album(tmp_path, most_bytes=100_000)
    for number in range(200):
        album.keep(named(number), bytes(100))
    assert len(counts) == 1 + 200 * 100 // (100_000 // 16)
    assert max(len(list(one.iterdir())) for one in (tmp_path / "others").iterdir()) < 10


def test_with_no_room_for_others_nothing_is_kept(tmp_path: Path) -> None:
    Album(tmp_path, most_bytes=0).keep(named(0), b"x")
    assert files(tmp_path) == []


def test_own_pictures_have_a_limit_that_says_what_to_do(tmp_path: Path) -> None:
    free = Album(tmp_path / "free")
    size = max(len(free.own(free.add_own(drawn(number)).hex()) or b"") for number in range(3))
    album = Album(tmp_path / "full", most_own_bytes=2 * size)
    first = album.add_own(drawn(0))
    album.add_own(drawn(1))
    with pytest.raises(NodeError, match="most_own_pictures_mb") as refused:
        album.add_own(drawn(2))
    assert refused.value.status == 507
    assert album.add_own(drawn(0)) == first, "what is here already takes no more room"
    place(tmp_path / "full" / "own", first.hex()).unlink()
    album.add_own(drawn(2))
    assert len(files(tmp_path / "full")) == 2


def test_a_full_disk_is_named_and_leaves_the_others_pictures_shown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def is_full(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    album = Album(tmp_path)
    monkeypatch.setattr(Path, "write_bytes", is_full)
    monkeypatch.setattr(albums, "write_durably", is_full)
    album.keep(named(0), b"x")
    with pytest.raises(NodeError, match="No space left on device"):
        album.add_own(drawn())
    assert files(tmp_path) == []


def test_a_disk_that_fails_is_not_called_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> None:
        raise OSError(errno.EIO, os.strerror(errno.EIO))

    monkeypatch.setattr(albums, "write_durably", fail)
    with pytest.raises(NodeError, match="The disk fails: run `coopnode doctor`"):
        Album(tmp_path, most_bytes=250).add_own(drawn())


def test_a_damaged_picture_is_healed_by_putting_it_there_again(tmp_path: Path) -> None:
    album = Album(tmp_path)
    name = album.add_own(drawn()).hex()
    place(tmp_path / "own", name).write_bytes(b"rot")
    album.add_own(drawn())
    assert sha256(album.own(name) or b"").hexdigest() == name


@pytest.mark.parametrize("has_links", [True, False])
def test_another_album_is_taken_over_also_without_links(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_links: bool
) -> None:
    def has_none(*_: object) -> None:
        raise OSError(errno.EPERM, "Operation not permitted")

    if not has_links:
        monkeypatch.setattr(Path, "hardlink_to", has_none)
    old, new = Album(tmp_path / "old"), Album(tmp_path / "new")
    name = old.add_own(drawn()).hex()
    new.take_over(old)
    assert new.own(name) == old.own(name) is not None
    assert (place(tmp_path / "new" / "own", name).stat().st_nlink == 2) is has_links


def test_pictures_that_lay_side_by_side_are_found(tmp_path: Path) -> None:
    (tmp_path / "own").mkdir()
    (tmp_path / "own" / named(0)).write_bytes(b"old")
    assert Album(tmp_path).own(named(0)) == b"old"
    assert [one.path for one in Album(tmp_path).every_own()] == [place(tmp_path / "own", named(0))]
