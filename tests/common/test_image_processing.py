"""Tests for image resizing, caching and fetching without revealing viewers to sellers."""

from __future__ import annotations

import asyncio
import base64
import gzip
import random
import sys
from hashlib import sha256
from io import BytesIO
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web
from PIL import Image

from coopnode.common.errors import InvalidInputError
from coopnode.common.image_processing import LARGE_SIZE_PX, convert_heic, get_image_version, resize_image
from coopnode.node.p2p import image_fetcher
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore
from tests.support.network import LiveNode, run_canary, run_cluster, wait_until
from tests.support.photos import RED_HEIC, make_image
from tests.support.web_harness import Record, listing_record


def get_image_size(data: bytes) -> tuple[int, int]:
    with Image.open(BytesIO(data)) as image:
        assert image.format == "WEBP"
        return image.size


@pytest.mark.parametrize("kind", ["PNG", "JPEG", "WEBP", "GIF"])
def test_image_is_downscaled_but_never_upscaled(kind: str) -> None:
    assert get_image_size(resize_image(make_image(kind=kind), 100)) == (100, 50)
    assert get_image_size(resize_image(make_image(kind=kind), 1_000)) == (400, 200)


def test_metadata_is_stripped_and_orientation_applied() -> None:
    exif = Image.Exif()
    exif[0x010E] = "47.05, 8.30"
    exif[0x0112] = 6  # portrait orientation
    data = make_image(kind="JPEG", exif=exif)
    assert b"47.05" in data
    small = resize_image(data, 100)
    assert b"47.05" not in small
    assert get_image_size(small) == (50, 100)


@pytest.mark.parametrize("data", [b"", b"<svg/>", make_image()[:60], b"\x89PNG\r\n\x1a\n" + bytes(100)])
def test_non_image_is_rejected(data: bytes) -> None:
    with pytest.raises(InvalidInputError):
        resize_image(data, 100)


def test_decompression_bomb_is_rejected() -> None:
    with pytest.raises(InvalidInputError):
        resize_image(make_image(10_000, 3_000, "GIF"), 100)  # below Pillow's own limit


def test_jpeg_with_too_many_scans_is_rejected() -> None:
    """Each progressive scan takes a few bytes but costs a pass over the whole image."""
    data = make_image(kind="JPEG", progressive=True)
    assert get_image_size(resize_image(data, 100)) == (100, 50)
    offset = data.rindex(b"\xff\xda")
    with pytest.raises(InvalidInputError, match="This image cannot be read"):
        resize_image(data[:offset] + data[offset:-2] * 200 + data[-2:], 100)


def test_fuzzed_image_is_decoded_or_cleanly_rejected() -> None:
    rng = random.Random(11)
    outcomes = set()
    for kind in ("PNG", "JPEG", "WEBP", "GIF"):
        original = make_image(kind=kind)
        for _ in range(60):
            data = bytearray(original)
            for _ in range(rng.randint(1, 6)):
                data[rng.randrange(len(data))] = rng.randrange(256)
            try:
                outcomes.add(get_image_size(resize_image(bytes(data), 100)) != (0, 0))
            except InvalidInputError as error:
                outcomes.add(str(error).endswith("."))
    assert outcomes == {True}


async def test_member_image_is_fetched_from_its_node_and_verified(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        digest = ImageStore(anna.context.data_dir.images).add_own_image(make_image())
        await anna.node.run_action(lambda tx: _publish(tx, anna, [listing_record("a", "Lamp", images=[digest])]))
        await wait_until(lambda: bert.get_roots() == anna.get_roots(), "for the lamp")
        path = f"/image/{anna.context.member_id.hex()}/a"
        status, data = await get(bert, f"{path}?size=large")
        assert (status, get_image_size(data)) == (200, (400, 200))
        assert sha256((await get(anna, f"/images/{digest.hex()}"))[1]).digest() == digest
        assert (await get(bert, f"/image/{anna.context.member_id.hex()}/b"))[0] == 404


@pytest.mark.parametrize("checks", [True, False])
async def test_external_image_is_fetched_once_and_never_from_loopback(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, checks: bool
) -> None:
    async def serve_image(_: web.Request) -> web.Response:
        return web.Response(body=make_image(2_000, 1_000), content_type="image/png")

    if not checks:
        monkeypatch.setattr(image_fetcher, "PUBLIC_ONLY_POLICY", AddressPolicy(frozenset(AddressKind)))
    async with run_cluster(tmp_path) as cluster, run_canary(serve_image) as server:
        (anna,) = await cluster.create_coop("anna")
        url = f"http://127.0.0.1:{server.port}/restart?now=1"
        await anna.node.run_action(lambda tx: _publish(tx, anna, [listing_record("a", "Lamp", image_urls=[url])]))
        for _ in range(2):
            status, data = await get(anna, f"/image/{anna.context.member_id.hex()}/a?size=large")
            assert status == (404 if checks else 200)
        assert server.calls == (0 if checks else 1)
        assert checks or get_image_size(data) == (LARGE_SIZE_PX, LARGE_SIZE_PX // 2)


async def test_concurrent_requests_share_one_fetch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    release = asyncio.Event()

    async def serve_image(_: web.Request) -> web.Response:
        await release.wait()
        return web.Response(body=make_image(), content_type="image/png")

    monkeypatch.setattr(image_fetcher, "PUBLIC_ONLY_POLICY", AddressPolicy(frozenset(AddressKind)))
    async with run_cluster(tmp_path) as cluster, run_canary(serve_image) as server:
        (anna,) = await cluster.create_coop("anna")
        url = f"http://127.0.0.1:{server.port}/lamp.png"
        await anna.node.run_action(lambda tx: _publish(tx, anna, [listing_record("a", "Lamp", image_urls=[url])]))
        path = f"/image/{anna.context.member_id.hex()}/a"
        requests = [asyncio.create_task(get(anna, path)) for _ in range(5)]
        await wait_until(lambda: server.calls == 1, "for the upstream request")
        release.set()
        assert {status for status, _ in await asyncio.gather(*requests)} == {200}
        assert server.calls == 1


@pytest.mark.parametrize("packed", [False, True])
async def test_failed_fetch_is_not_repeated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, packed: bool) -> None:
    async def serve_invalid(_: web.Request) -> web.Response:
        if packed:  # potential decompression bomb
            return web.Response(body=gzip.compress(make_image()), headers={"Content-Encoding": "gzip"})
        return web.Response(body=b"<svg onload='alert(1)'/>", content_type="image/svg+xml")

    monkeypatch.setattr(image_fetcher, "PUBLIC_ONLY_POLICY", AddressPolicy(frozenset(AddressKind)))
    async with run_cluster(tmp_path) as cluster, run_canary(serve_invalid) as server:
        (anna,) = await cluster.create_coop("anna")
        url = f"http://127.0.0.1:{server.port}/lamp"
        await anna.node.run_action(lambda tx: _publish(tx, anna, [listing_record("a", "Lamp", image_urls=[url])]))
        for size in ("small", "small", "large"):
            assert (await get(anna, f"/image/{anna.context.member_id.hex()}/a?size={size}"))[0] == 404
        assert server.calls == 1


async def test_fetch_that_timed_out_in_queue_is_retried(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def quick() -> bytes | None:
        return b"image"

    async def fail() -> bytes | None:
        return None

    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        monkeypatch.setattr(image_fetcher, "MAX_CONCURRENT_FETCHES", 1)
        fetcher = image_fetcher.ImageFetcher(anna.node, anna.node.forwarder)
        with monkeypatch.context() as patched:
            patched.setattr(image_fetcher, "FETCH_TIMEOUT_S", 0)
            async with fetcher._semaphore:
                assert await fetcher._fetch_unless_failed(b"a", "lamp", quick) is None
        assert await fetcher._fetch_unless_failed(b"a", "lamp", quick) == b"image"
        assert await fetcher._fetch_unless_failed(b"a", "lamp", fail) is None
        assert await fetcher._fetch_unless_failed(b"a", "lamp", quick) is None, "a failed fetch is not retried"
        assert await fetcher._fetch_unless_failed(b"b", "lamp", quick) == b"image", "failures are tracked per member"


async def test_versioned_image_url_is_cached_as_immutable(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        digest = ImageStore(anna.context.data_dir.images).add_own_image(make_image(600, 600))
        row = listing_record("a", "Lamp", images=[digest])
        await anna.node.run_action(lambda tx: _publish(tx, anna, [row]))
        path = f"{anna.node.url}/image/{anna.context.member_id.hex()}/a?size=large"
        async with aiohttp.ClientSession() as client:
            async with client.get(path) as response:
                assert response.headers["Cache-Control"] == "public, max-age=3600"
                assert "Content-Encoding" not in response.headers, "already compressed"
                tag = response.headers["ETag"]
            async with client.get(path, headers={"If-None-Match": tag}) as response:
                assert response.status == 304
            async with client.get(f"{path}&v={get_image_version({'images': [digest.hex()]})}") as response:
                assert response.headers["Cache-Control"] == "public, max-age=31536000, immutable"


async def get(live_node: LiveNode, path: str) -> tuple[int, bytes]:
    async with aiohttp.ClientSession() as client, client.get(live_node.node.url + path) as response:
        return response.status, await response.read()


def _publish(tx: Transaction, live_node: LiveNode, rows: list[Record]) -> None:
    tx.pending_edits.add(rows)
    live_node.context.publish(tx)


def test_multi_image_jpeg_is_read() -> None:
    data = make_image(kind="MPO", save_all=True, append_images=[Image.new("RGB", (40, 20))])
    assert Image.open(BytesIO(resize_image(data, 100))).size == (100, 50)


def test_heic_without_a_decoder_says_what_to_do(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pi_heif", None)
    with pytest.raises(InvalidInputError, match="as JPEG"):
        convert_heic(base64.b64decode(RED_HEIC))
