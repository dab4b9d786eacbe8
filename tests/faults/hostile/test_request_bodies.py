"""Limits on what a stranger's request or file can make a node parse."""

from __future__ import annotations

import asyncio
import gzip
import io
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.features import get_modules
from coopnode.common.text import parse_json
from coopnode.modules.bank.csv_reader import CsvLayout
from coopnode.modules.bank.reader import read_statements
from coopnode.node.server import request_bodies
from coopnode.shop.cart import quick_order
from coopnode.shop.imports.formats.readers.xml_reader import XmlRecord, open_xml
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.faults.hostile.anonymous_client import AttackReport, HostileClient
from tests.faults.hostile.http_mutations import FORM, JSON, MULTIPART, XML, HttpInput, nest_in_mime
from tests.modules.feeds.harness import serve_http
from tests.support.web_harness import LocalCoop, running_node

ATTRIBUTES = b"".join(b' a%d=""' % number for number in range(90_000))


def encode_upload(content: bytes, count: int = 1) -> bytes:
    return HttpInput("POST", "", content_type=MULTIPART, files=(("file", content),) * count).encode_body()


async def split_into_bytes(data: bytes) -> AsyncIterator[bytes]:
    for byte in data:
        yield bytes([byte])


async def test_requests_over_a_limit_are_refused(tmp_path: Path) -> None:
    nested = nest_in_mime(HttpInput("POST", ""), "related", 300, 100_000)
    upload = encode_upload(b"flour;2")
    with closing(LocalCoop(tmp_path)) as coop:
        async with running_node(coop.create("Mill")[0]) as shop:
            await shop.node.write(lambda tx: tx.modules.enable(get_modules()["punchout"]))
            for path, content_type, body, expected in (
                ("/punchout/cxml", nested.content_type, nested.body, "malformed"),
                ("/punchout/cxml", XML, b"<cXML%b/>" % ATTRIBUTES, "too many elements"),
                ("/quick-order", MULTIPART, split_into_bytes(upload), "No product has this code"),
                ("/quick-order", MULTIPART, split_into_bytes(encode_upload(b"a" * 3_000)), "malformed"),
                ("/quick-order", MULTIPART, b"\r\n" * 100 + upload, "malformed"),
                ("/quick-order", MULTIPART, upload[:-12], "malformed"),
                ("/quick-order", MULTIPART, encode_upload(b"a", count=33), "too many fields"),
                ("/quick-order", MULTIPART, encode_upload(b"a,1\n" + b"," * 2**20), "too large"),
                ("/quick-order", FORM, b"text=" + b"a" * 300_000, "must not exceed"),
                (
                    "/api/v1/rooms",
                    JSON,
                    b'{"name":"a","title":"a","goal":{"goal":"a","metrics":"%b"}}' % (b"a: 1\\n" * 201),
                    "at most 200",
                ),
                ("/quick-order", FORM, b"a&" * 10_001, "too many fields"),
                ("/quick-order", f"{FORM}; charset=punycode", b"text=a-", "malformed"),
                ("/quick-order", FORM + "(" * 300, b"text=a", "Content-Type header"),
            ):
                data = io.BytesIO(body) if isinstance(body, bytes) else body
                response = await shop.request("POST", path, data=data, headers={"Content-Type": content_type})
                assert expected in response.text, (path, content_type)
            assert (await shop.get("/", headers={f"X-{number}": "a" * 8_000 for number in range(5)})).status == 431
            assert (await shop.get("/", headers={"Cookie": "a " * 3_000})).status == 431
            report = AttackReport()
            odd_requests = [
                HttpInput("GET", "/", headers={"Expect": "\udcff"}),
                HttpInput(
                    "POST",
                    "/list/plan",
                    cookies=(("other", "\udcff"),),
                    content_type=FORM,
                    body=b"text=flour&near=52.5,13.4&optimize=1",
                ),
            ]
            await asyncio.to_thread(HostileClient(shop.url, report).send_all, odd_requests)
            assert report.statuses == {417: 1, 200: 1}


async def read_parts(contents: list[bytes]) -> list[bytes]:
    """Upload *contents* as the parts of one body, and return what a handler reads from it."""
    parts = []

    async def handle(request: web.Request) -> web.Response:
        body = request_bodies.MultipartBody(request, 2**22)
        while await body.next_part():
            parts.append(await body.read_part(2**22))
        return web.Response()

    upload = HttpInput("POST", "", content_type=MULTIPART, files=tuple(("file", content) for content in contents))
    async with (
        serve_http(handle) as url,
        aiohttp.ClientSession(headers={"Content-Type": MULTIPART}) as client,
        client.post(url, data=io.BytesIO(upload.encode_body())) as response,
    ):
        assert response.status == 200
    return parts


@pytest.mark.parametrize("chunk_end", [4_096, 8_192, 16_384, 32_768])
async def test_parts_that_end_near_the_end_of_a_chunk_are_read_unchanged(chunk_end: int) -> None:
    contents = [(b"\r\n--b" * chunk_end)[:size] for size in range(chunk_end - 12, chunk_end + 4)]
    assert await read_parts(contents) == contents


async def test_short_parts_do_not_copy_the_rest_of_the_body(monkeypatch: pytest.MonkeyPatch) -> None:
    copied_sizes = []
    unread_data = request_bodies._BodyStream.unread_data

    def record_size(stream: request_bodies._BodyStream, data: bytes) -> None:
        copied_sizes.append(len(data))
        unread_data(stream, data)

    monkeypatch.setattr(request_bodies._BodyStream, "unread_data", record_size)
    contents = [b"a"] * 30 + [bytes(500_000)]
    assert await read_parts(contents) == contents
    assert len(copied_sizes) <= 2 * len(contents)
    assert sum(copied_sizes) < 500_000


def test_files_over_a_limit_are_refused(tmp_path: Path) -> None:
    file = tmp_path / "upload"
    file.write_bytes(
        b"<a>" + b"<b/>" * 200_000 + b"<item><![CDATA[%b]]></item><item%b/></a>" % (ATTRIBUTES, ATTRIBUTES)
    )
    records = open_xml(file).iter_records("item")
    assert isinstance(next(records), XmlRecord)
    with pytest.raises(UnreadableFileError, match="too large"):
        next(records)
    file.write_bytes(gzip.compress(b"flour;2"))
    with pytest.raises(InvalidInputError, match="Save it as CSV"):
        quick_order.read_file(file)
    mt940 = b":20:A\n:25:%b\n:60F:C260101EUR1,00\n:62F:C260101EUR1,00" % (b"1" * 5_000)
    for statement, expected in ((b"<Stmt>" * 51, "nested too deeply"), (mt940, "not valid MT940")):
        with pytest.raises(InvalidInputError, match=expected):
            read_statements(statement, CsvLayout({}, "", "", "EUR"))
    assert parse_json(b'["\\ud83d\\ude00",%b{"a": 1.5}]' % (b" " * 600_000)) == ["😀", {"a": 1.5}]
    for document in (b"[1,2,3,4]", b'[{"\\ud83d": 1}]'):
        with pytest.raises(ValueError):
            parse_json(document, max_values=3)
