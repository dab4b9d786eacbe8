"""Tests for the image store: sharding, size limits and atomic writes."""

from __future__ import annotations

import errno
import os
from hashlib import sha256
from pathlib import Path

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.storage import image_store
from coopnode.node.storage.image_store import ImageStore, get_image_path
from tests.node.inventory.images import make_image

pytestmark = pytest.mark.quick


def make_digest(number: int) -> str:
    return sha256(b"%d" % number).hexdigest()


def list_files(directory: Path) -> list[Path]:
    return [path for path in directory.rglob("*") if path.is_file()]


def test_eviction_is_lru_and_keeps_own_images(tmp_path: Path) -> None:
    store = ImageStore(tmp_path, max_cache_bytes=250)
    own = store.add_own_image(make_image()).hex()
    for number in range(3):
        store.cache_image(make_digest(number), bytes(100))
        os.utime(get_image_path(tmp_path / "others", make_digest(number)), (number * 86_400, number * 86_400))
    store.cache_image(make_digest(3), bytes(100))
    assert [store.get_cached_image(make_digest(number)) is not None for number in range(4)] == [
        False,
        False,
        True,
        True,
    ]
    assert store.get_own_image(own) is not None
    assert store.get_own_image("../config.toml") is store.get_cached_image("x") is None


def test_eviction_within_one_hour_removes_only_what_is_needed(tmp_path: Path) -> None:
    store = ImageStore(tmp_path, max_cache_bytes=10_000)
    for number in range(150):
        store.cache_image(make_digest(number), bytes(100))
        assert sum(entry.size for entry in store.iter_cached_images()) <= 10_000
    assert sum(entry.size for entry in store.iter_cached_images()) > 8_000


def test_eviction_scan_runs_rarely(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    counts = []
    monkeypatch.setattr(ImageStore, "_evict", lambda _: counts.append(1))
    store = ImageStore(tmp_path, max_cache_bytes=100_000)
    for number in range(200):
        store.cache_image(make_digest(number), bytes(100))
    assert len(counts) == 1 + 200 * 100 // (100_000 // 16)
    assert max(len(list(shard.iterdir())) for shard in (tmp_path / "others").iterdir()) < 10


def test_zero_cache_limit_stores_nothing(tmp_path: Path) -> None:
    ImageStore(tmp_path, max_cache_bytes=0).cache_image(make_digest(0), b"x")
    assert list_files(tmp_path) == []


def test_own_image_limit_error_names_the_setting(tmp_path: Path) -> None:
    unlimited = ImageStore(tmp_path / "free")
    size = max(
        len(unlimited.get_own_image(unlimited.add_own_image(make_image(number)).hex()) or b"") for number in range(3)
    )
    store = ImageStore(tmp_path / "full", max_own_bytes=2 * size)
    first = store.add_own_image(make_image(0))
    store.add_own_image(make_image(1))
    with pytest.raises(NodeError, match="max_own_images_mb") as caught:
        store.add_own_image(make_image(2))
    assert caught.value.status == 507
    assert store.add_own_image(make_image(0)) == first, "a duplicate needs no extra space"
    get_image_path(tmp_path / "full" / "own", first.hex()).unlink()
    store.add_own_image(make_image(2))
    assert len(list_files(tmp_path / "full")) == 2


def test_full_disk_fails_uploads_but_not_caching(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def raise_disk_full(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    store = ImageStore(tmp_path)
    monkeypatch.setattr(Path, "write_bytes", raise_disk_full)
    monkeypatch.setattr(image_store, "write_durably", raise_disk_full)
    store.cache_image(make_digest(0), b"x")
    with pytest.raises(NodeError, match="No space left on device"):
        store.add_own_image(make_image())
    assert list_files(tmp_path) == []


def test_io_error_is_not_reported_as_full_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> None:
        raise OSError(errno.EIO, os.strerror(errno.EIO))

    monkeypatch.setattr(image_store, "write_durably", fail)
    with pytest.raises(NodeError, match="The disk reports I/O errors: run `coopnode doctor`"):
        ImageStore(tmp_path, max_cache_bytes=250).add_own_image(make_image())


def test_adding_image_again_repairs_corrupt_file(tmp_path: Path) -> None:
    store = ImageStore(tmp_path)
    name = store.add_own_image(make_image()).hex()
    get_image_path(tmp_path / "own", name).write_bytes(b"rot")
    store.add_own_image(make_image())
    assert sha256(store.get_own_image(name) or b"").hexdigest() == name


@pytest.mark.parametrize("has_links", [True, False])
def test_import_from_other_store_works_without_hard_links(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_links: bool
) -> None:
    def deny_hard_link(*_: object) -> None:
        raise OSError(errno.EPERM, "Operation not permitted")

    if not has_links:
        monkeypatch.setattr(Path, "hardlink_to", deny_hard_link)
    old = ImageStore(tmp_path / "old")
    new = ImageStore(tmp_path / "new")
    name = old.add_own_image(make_image()).hex()
    new.import_own_images(old)
    assert new.get_own_image(name) == old.get_own_image(name) is not None
    assert (get_image_path(tmp_path / "new" / "own", name).stat().st_nlink == 2) is has_links
