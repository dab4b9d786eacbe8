"""Tests that garbage collection deletes only own images unreferenced for a month."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path
from typing import cast

import pytest

from coopnode.node.inventory import image_gc
from coopnode.node.inventory.image_gc import collect_unused_images
from coopnode.node.state.host import NodeHost
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore, get_image_path
from coopnode.protocol.catalog.records import LISTING, STOREFRONT
from coopnode.protocol.durations import DAY_S
from coopnode.protocol.encoding import encode
from tests.support.members import InMemoryCoop

pytestmark = pytest.mark.quick


NOW_S = 1_800_000_000.0
PUBLISHED, LOGO, PENDING, IN_DRAFT, UNREFERENCED, RECENT = (f"{digit}0" * 32 for digit in "123456")


def write_image(directory: Path, name: str, days_ago: float) -> Path:
    path = get_image_path(directory / "own", name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"image")
    os.utime(path, (NOW_S - days_ago * DAY_S,) * 2)
    return path


@pytest.fixture
def images(net: InMemoryCoop) -> ImageStore:
    """Return anna's image store, with images referenced by published, pending and draft records."""
    net.create_coop("anna")
    anna = net["anna"].context

    def listing(name: str) -> bytes:
        return encode({"title": "Lamp", "images": [bytes.fromhex(name)]})

    def publish(tx: Transaction) -> None:
        tx.pending_edits.add([(LISTING, b"a", listing(PUBLISHED))])
        tx.pending_edits.add([(STOREFRONT, b"b", encode({"name": "Lamps", "logo": bytes.fromhex(LOGO)}))])
        anna.publish(tx)
        assert tx.pending_edits.count() == 0
        tx.pending_edits.add([(LISTING, b"c", listing(PENDING)), (LISTING, b"d", None)])
        anna.import_draft.add([(LISTING, b"e", listing(IN_DRAFT))])

    anna.write(publish)
    for name in (PUBLISHED, LOGO, PENDING, IN_DRAFT, UNREFERENCED):
        write_image(anna.data_dir.images, name, 50)
    write_image(anna.data_dir.images, RECENT, 39)
    return ImageStore(anna.data_dir.images)


def collect_and_list(net: InMemoryCoop, store: ImageStore, now_s: float = NOW_S) -> set[str]:
    """Run garbage collection and return the names of the remaining images."""
    context = net["anna"].context
    context.database.read(collect_unused_images, store, context, now_s)
    return {image.path.name for image in store.iter_own_images()}


def test_only_images_unreferenced_for_a_month_are_deleted(net: InMemoryCoop, images: ImageStore) -> None:
    assert collect_and_list(net, images) == {PUBLISHED, LOGO, PENDING, IN_DRAFT, RECENT}
    assert {image.last_used_s for image in images.iter_own_images()} == {NOW_S, NOW_S - 39 * DAY_S}
    assert collect_and_list(net, images, NOW_S + 2 * DAY_S) == {PUBLISHED, LOGO, PENDING, IN_DRAFT}


def test_all_old_images_are_deleted_without_references(
    net: InMemoryCoop, images: ImageStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    monkeypatch.setattr(image_gc, "iter_records_with_hashes", lambda *_: iter(()))
    net["anna"].context.import_draft.clear()
    assert collect_and_list(net, images) == {RECENT}


def test_dereferenced_image_is_kept_for_another_month(net: InMemoryCoop, images: ImageStore) -> None:
    context = net["anna"].context
    collect_and_list(net, images)

    def remove_references(tx: Transaction) -> None:
        tx.pending_edits.clear()
        context.import_draft.clear()
        tx.pending_edits.add([(LISTING, b"a", None)])
        context.publish(tx)

    context.write(remove_references)
    assert PUBLISHED in collect_and_list(net, images, NOW_S + 30 * DAY_S)
    assert collect_and_list(net, images, NOW_S + 41 * DAY_S) == {LOGO}


def test_image_reuploaded_during_collection_is_kept(
    net: InMemoryCoop, images: ImageStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    def reupload_during_scan(*_: object) -> list[object]:
        write_image(net["anna"].context.data_dir.images, UNREFERENCED, 0)
        return []

    monkeypatch.setattr(image_gc, "iter_records_with_hashes", reupload_during_scan)
    assert UNREFERENCED in collect_and_list(net, images)


async def test_collection_is_skipped_until_node_is_ready(
    net: InMemoryCoop, images: ImageStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    class CollectionStartedError(Exception):
        pass

    class FakeCollectorHost:
        context = net["anna"].context

        async def read(self, _: object) -> int:
            raise CollectionStartedError

    rounds = iter(range(3))

    async def fake_sleep(_: float) -> None:
        if next(rounds, None) is None:
            raise TimeoutError

    monkeypatch.setattr(asyncio, "sleep", fake_sleep)
    with pytest.raises(CollectionStartedError):
        await image_gc.run_image_gc(cast(NodeHost, FakeCollectorHost()))
    monkeypatch.setattr(FakeCollectorHost.context.publisher.state, "phase", PublisherPhase.MERGING)
    with pytest.raises(TimeoutError):
        await image_gc.run_image_gc(cast(NodeHost, FakeCollectorHost()))
