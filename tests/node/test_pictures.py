"""Pictures: made small, kept, and fetched so that no seller learns who looks."""

from __future__ import annotations

import asyncio
import gzip
import random
from hashlib import sha256
from io import BytesIO
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web
from PIL import Image

from coopnode.album import Album
from coopnode.core import News
from coopnode.errors import BadInput
from coopnode.gossip import fetching
from coopnode.gossip.addresses import Kind, Rule
from coopnode.pictures import LARGE, made_small, version
from coopnode.store import Tables
from tests.node.server.coops import Record, listing
from tests.node.wires import Live, canary, town, until


def drawn(width: int = 400, height: int = 200, kind: str = "PNG", **more: object) -> bytes:
    written = BytesIO()
    Image.new("RGB", (width, height), "teal").save(written, kind, **more)
    return written.getvalue()


def size_of(data: bytes) -> tuple[int, int]:
    with Image.open(BytesIO(data)) as opened:
        assert opened.format == "WEBP"
        return opened.size


@pytest.mark.parametrize("kind", ["PNG", "JPEG", "WEBP", "GIF"])
def test_a_picture_is_made_small_and_never_larger(kind: str) -> None:
    assert size_of(made_small(drawn(kind=kind), 100)) == (100, 50)
    assert size_of(made_small(drawn(kind=kind), 1_000)) == (400, 200)


def test_nothing_hidden_in_a_file_goes_further() -> None:
    secret = Image.Exif()
    secret[0x010E] = "47.05, 8.30"
    secret[0x0112] = 6  # taken with the phone held upright
    data = drawn(kind="JPEG", exif=secret)
    assert b"47.05" in data
    small = made_small(data, 100)
    assert b"47.05" not in small
    assert size_of(small) == (50, 100)


@pytest.mark.parametrize("data", [b"", b"<svg/>", drawn()[:60], b"\x89PNG\r\n\x1a\n" + bytes(100)])
def test_what_is_no_picture_is_refused(data: bytes) -> None:
    with pytest.raises(BadInput):
        made_small(data, 100)


def test_a_small_file_cannot_fill_the_memory() -> None:
    with pytest.raises(BadInput):
        made_small(drawn(10_000, 3_000, "GIF"), 100)  # the library itself refuses only much larger ones


def test_a_picture_that_is_drawn_over_and_over_is_refused() -> None:
    """Each scan of a JPEG is a few bytes, and the work of the whole picture."""
    data = drawn(kind="JPEG", progressive=True)
    assert size_of(made_small(data, 100)) == (100, 50)
    at = data.rindex(b"\xff\xda")
    with pytest.raises(BadInput, match="not a picture that can be read"):
        made_small(data[:at] + data[at:-2] * 200 + data[-2:], 100)


def test_whatever_is_wrong_in_a_file_it_is_refused_in_one_sentence() -> None:
    chance = random.Random(11)
    outcomes = set()
    for kind in ("PNG", "JPEG", "WEBP", "GIF"):
        whole = drawn(kind=kind)
        for _ in range(60):
            data = bytearray(whole)
            for _ in range(chance.randint(1, 6)):
                data[chance.randrange(len(data))] = chance.randrange(256)
            try:
                outcomes.add(size_of(made_small(bytes(data), 100)) != (0, 0))
            except BadInput as refused:
                outcomes.add(str(refused).endswith("."))
    assert outcomes == {True}


async def test_a_member_s_picture_comes_from_its_node_and_is_checked(tmp_path: Path) -> None:
    async with town(tmp_path) as made:
        anna, bert = await made.found("anna", "bert")
        digest = Album(anna.core.folder.pictures).add_own(drawn())
        await anna.node.perform(lambda tables: _publish(tables, anna, [listing("a", "Lamp", pictures=[digest])]))
        await until(lambda: bert.roots() == anna.roots(), "for the lamp")
        path = f"/picture/{anna.core.member_id.hex()}/a"
        status, data = await get(bert, f"{path}?size=large")
        assert (status, size_of(data)) == (200, (400, 200))
        assert sha256((await get(anna, f"/pictures/{digest.hex()}"))[1]).digest() == digest
        assert (await get(bert, f"/picture/{anna.core.member_id.hex()}/b"))[0] == 404


@pytest.mark.parametrize("checks", [True, False])
async def test_a_picture_of_a_web_shop_is_fetched_once_and_never_from_the_same_house(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, checks: bool
) -> None:
    async def shows(_: web.Request) -> web.Response:
        return web.Response(body=drawn(2_000, 1_000), content_type="image/png")

    if not checks:
        monkeypatch.setattr(fetching, "ALLOWED", Rule(frozenset(Kind)))
    async with town(tmp_path) as made, canary(shows) as bird:
        (anna,) = await made.found("anna")
        url = f"http://127.0.0.1:{bird.port}/restart?now=1"
        await anna.node.perform(lambda tables: _publish(tables, anna, [listing("a", "Lamp", picture_urls=[url])]))
        for _ in range(2):
            status, data = await get(anna, f"/picture/{anna.core.member_id.hex()}/a?size=large")
            assert status == (404 if checks else 200)
        assert bird.calls == (0 if checks else 1)
        assert checks or size_of(data) == (LARGE, LARGE // 2)


async def test_a_picture_for_which_many_ask_at_once_is_fetched_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    all_ask = asyncio.Event()

    async def shows(_: web.Request) -> web.Response:
        await all_ask.wait()
        return web.Response(body=drawn(), content_type="image/png")

    monkeypatch.setattr(fetching, "ALLOWED", Rule(frozenset(Kind)))
    async with town(tmp_path) as made, canary(shows) as bird:
        (anna,) = await made.found("anna")
        url = f"http://127.0.0.1:{bird.port}/lamp.png"
        await anna.node.perform(lambda tables: _publish(tables, anna, [listing("a", "Lamp", picture_urls=[url])]))
        path = f"/picture/{anna.core.member_id.hex()}/a"
        asked = [asyncio.create_task(get(anna, path)) for _ in range(5)]
        await until(lambda: bird.calls == 1, "for the shop to be asked")
        all_ask.set()
        assert {status for status, _ in await asyncio.gather(*asked)} == {200}
        assert bird.calls == 1


@pytest.mark.parametrize("packed", [False, True])
async def test_what_is_no_picture_is_not_fetched_again_and_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, packed: bool
) -> None:
    async def shows(_: web.Request) -> web.Response:
        if packed:  # a small body that fills the memory
            return web.Response(body=gzip.compress(drawn()), headers={"Content-Encoding": "gzip"})
        return web.Response(body=b"<svg onload='alert(1)'/>", content_type="image/svg+xml")

    monkeypatch.setattr(fetching, "ALLOWED", Rule(frozenset(Kind)))
    async with town(tmp_path) as made, canary(shows) as bird:
        (anna,) = await made.found("anna")
        url = f"http://127.0.0.1:{bird.port}/lamp"
        await anna.node.perform(lambda tables: _publish(tables, anna, [listing("a", "Lamp", picture_urls=[url])]))
        for size in ("small", "small", "large"):
            assert (await get(anna, f"/picture/{anna.core.member_id.hex()}/a?size={size}"))[0] == 404
        assert bird.calls == 1


async def test_a_picture_that_waits_for_slow_ones_is_asked_for_at_the_next_look(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def quick() -> bytes | None:
        return b"picture"

    async def fails() -> bytes | None:
        return None

    async with town(tmp_path) as made:
        (anna,) = await made.found("anna")
        monkeypatch.setattr(fetching, "UNDER_WAY", 1)
        fetcher = fetching.Fetcher(anna.node, anna.node.forwarder)
        with monkeypatch.context() as patched:
            patched.setattr(fetching, "SECONDS", 0)
            async with fetcher._slots:
                assert await fetcher._once(b"a", "lamp", quick) is None
        assert await fetcher._once(b"a", "lamp", quick) == b"picture"
        assert await fetcher._once(b"a", "lamp", fails) is None
        assert await fetcher._once(b"a", "lamp", quick) is None, "what has failed is left alone"
        assert await fetcher._once(b"b", "lamp", quick) == b"picture", "for whom it has failed"


async def test_browsers_keep_a_picture_for_good_by_its_version(tmp_path: Path) -> None:
    async with town(tmp_path) as made:
        (anna,) = await made.found("anna")
        digest = Album(anna.core.folder.pictures).add_own(drawn(600, 600))
        one = listing("a", "Lamp", pictures=[digest])
        await anna.node.perform(lambda tables: _publish(tables, anna, [one]))
        path = f"{anna.node.url}/picture/{anna.core.member_id.hex()}/a?size=large"
        async with aiohttp.ClientSession() as client:
            async with client.get(path) as answer:
                assert answer.headers["Cache-Control"] == "public, max-age=3600"
                assert "Content-Encoding" not in answer.headers, "it is packed already"
                tag = answer.headers["ETag"]
            async with client.get(path, headers={"If-None-Match": tag}) as answer:
                assert answer.status == 304
            async with client.get(f"{path}&v={version({'pictures': [digest.hex()]})}") as answer:
                assert answer.headers["Cache-Control"] == "public, max-age=31536000, immutable"


async def get(live: Live, path: str) -> tuple[int, bytes]:
    async with aiohttp.ClientSession() as client, client.get(live.node.url + path) as answer:
        return answer.status, await answer.read()


def _publish(tables: Tables, live: Live, rows: list[Record]) -> tuple[None, News]:
    tables.pending.add(rows)
    return None, live.core.publish(tables)


def test_a_photograph_with_a_second_one_in_it_is_read() -> None:
    both = drawn(kind="MPO", save_all=True, append_images=[Image.new("RGB", (40, 20))])
    assert Image.open(BytesIO(made_small(both, 100))).size == (100, 50)
