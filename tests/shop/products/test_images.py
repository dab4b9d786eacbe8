"""A site fetches and caches images without revealing viewers to sellers."""

from __future__ import annotations

import asyncio
import gzip
from hashlib import sha256
from io import BytesIO
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web
from PIL import Image

from coopnode.common.image_processing import LARGE_SIZE_PX, get_image_version
from coopnode.node.p2p import image_fetcher
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore
from tests.support.network import LiveNode, run_canary, run_cluster, wait_until
from tests.support.photos import make_image
from tests.support.web_harness import Record, listing_record


def get_image_size(data: bytes) -> tuple[int, int]:
    with Image.open(BytesIO(data)) as image:
        assert image.format == "WEBP"
        return image.size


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
