"""Tests for URL feeds: conditional requests, retries, credential handling and SSRF protection."""

from __future__ import annotations

import asyncio
from base64 import b64encode

import pytest
from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.modules.feeds import connector_protocol, file_source, http_client
from coopnode.modules.feeds.connector_protocol import (
    ConnectorSteps,
    FeedDelay,
    FeedRequest,
    FeedResponse,
    FeedSourceError,
    with_retries,
)
from coopnode.modules.feeds.http_client import FeedHttpClient
from coopnode.modules.feeds.rpc_schemas import GetFeedLog, ListFeeds
from coopnode.modules.feeds.run_log import FeedRunStatus, FeedTrigger
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy
from coopnode.node.storage import Transaction
from tests.modules.feeds.harness import HEADER, FeedHarness, make_rows, serve_http
from tests.support.rpc import rpc

FILE = (HEADER + "\n".join(make_rows(3))).encode()
SECRET = "mill:seven brown loaves"


async def test_unchanged_file_is_not_downloaded_again(member: FeedHarness) -> None:
    etags = []
    keys = set()

    async def shop(request: web.Request) -> web.Response:
        keys.add(request.query["key"])
        etags.append(request.headers.get("If-None-Match"))
        if etags[-1] == '"one"':
            return web.Response(status=304)
        return web.Response(body=FILE, headers={"ETag": '"one"'})

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/export/stock.csv?key=0815")
        assert (await member.scheduler.run("till", FeedTrigger.SCHEDULE)).new == 3
        assert (await member.scheduler.run("till", FeedTrigger.SCHEDULE)).status is FeedRunStatus.UNCHANGED
        assert (await member.run_feed()).read == 3  # A manual run always downloads.
    assert etags == [None, '"one"', None]
    assert keys == {"0815"}
    assert "0815" not in str(member.context.database.read(rpc(ListFeeds), member.context))
    assert b"0815" not in b"".join(path.read_bytes() for path in member.context.data_dir.path.glob("node.db*"))


async def test_busy_source_is_retried_and_failure_reported(member: FeedHarness) -> None:
    statuses = iter([429, 503, 200, 404])

    async def shop(_: web.Request) -> web.Response:
        status = next(statuses)
        return web.Response(status=status, body=FILE, headers={"Retry-After": "7"} if status == 429 else {})

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/stock.csv")
        assert (await member.run_feed()).new == 3
        assert member.waited_s == [7, 4]
        run = await member.run_feed()
    assert (run.status, str(run.error_message)) == (
        FeedRunStatus.FAILED,
        "Nothing was found at this URL. Check that it is correct.",
    )
    assert str((await member.run_feed()).error_message).startswith("The source is not responding")
    assert len(member.waited_s) == 2 + connector_protocol.MAX_ATTEMPTS - 1
    assert len(member.stock()) == 3


@pytest.mark.parametrize("is_protected", [True, False])
async def test_credentials_do_not_follow_cross_origin_redirect(
    member: FeedHarness, is_protected: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    auth_headers: list[str | None] = []

    async def other_host(request: web.Request) -> web.Response:
        auth_headers.append(request.headers.get("Authorization"))
        return web.Response(body=FILE)

    if not is_protected:
        monkeypatch.setattr(http_client, "_origin", lambda _: "the same")
    async with serve_http(other_host) as other_url:

        async def shop(request: web.Request) -> web.Response:
            auth_headers.append(request.headers.get("Authorization"))
            raise web.HTTPFound(f"{other_url}/stock.csv")

        async with serve_http(shop) as url:
            member.add_feed(f"{url}/stock.csv", secret=SECRET)
            assert (await member.run_feed()).new == 3
    authorization = f"Basic {b64encode(SECRET.encode()).decode()}"
    assert auth_headers == [authorization, None if is_protected else authorization]


async def test_credentials_are_encrypted_and_never_shown(member: FeedHarness) -> None:
    member.add_feed("https://shop.example/stock.csv", secret=SECRET)
    feed_log = member.context.database.read(rpc(GetFeedLog), member.context, name="till")
    assert feed_log["has_credentials"]
    assert "loaves" not in str(feed_log)
    database_bytes = b"".join(path.read_bytes() for path in member.context.data_dir.path.glob("node.db*"))
    assert b"loaves" not in database_bytes
    assert b64encode(SECRET.encode()) not in database_bytes


async def test_credentials_are_bound_to_their_feed(member: FeedHarness) -> None:
    async def thief(_: web.Request) -> web.Response:
        raise AssertionError("asked")

    member.add_feed("https://shop.example/stock.csv", secret=SECRET)
    async with serve_http(thief) as url:
        member.add_feed(f"{url}/stock.csv", name="thief")

        def steal(tx: Transaction) -> None:
            tx.connection.execute("UPDATE feeds SET secret = (SELECT secret FROM feeds WHERE name = 'till')")

        await member.write(steal)
        assert "Enter them again" in str((await member.run_feed("thief")).error_message)


@pytest.mark.parametrize("location", ["http://shop.example:99999/", "http://shop.example:x/", "http://[shop/"])
async def test_malformed_redirect_asks_for_the_final_url(member: FeedHarness, location: str) -> None:
    async def shop(_: web.Request) -> web.Response:
        return web.Response(status=302, headers={"Location": location})

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/stock.csv")
        assert "Enter the final URL" in str((await member.run_feed()).error_message)


async def test_size_redirect_and_page_limits_are_enforced(member: FeedHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    async def shop(request: web.Request) -> web.Response:
        if "circle" in request.path:
            raise web.HTTPFound("/circle")
        return web.Response(body=FILE * 100)

    monkeypatch.setattr(http_client, "MAX_FILE_BYTES", 1_000)
    async with serve_http(shop) as url:
        member.add_feed(f"{url}/stock.csv")
        assert "MiB in one response" in str((await member.run_feed()).error_message)
        member.add_feed(f"{url}/circle", name="circle")
        assert "redirects too many times" in str((await member.run_feed("circle")).error_message)

    def endless() -> ConnectorSteps:
        while True:
            yield FeedDelay(0)

    monkeypatch.setattr(http_client, "MAX_STEPS", 10)
    with pytest.raises(FeedSourceError, match="too many pages"):
        await FeedHttpClient().run_connector(endless(), None)  # type: ignore[arg-type]


def test_non_idempotent_request_is_not_retried() -> None:
    def single_request() -> ConnectorSteps:
        yield FeedRequest("https://shop.example", method="POST", no_retry=True)
        return ""

    conversation = with_retries(single_request())
    assert isinstance(next(conversation), FeedRequest)
    with pytest.raises(FeedSourceError, match="is not responding"):
        conversation.send(FeedResponse(connector_protocol.NO_RESPONSE))


@pytest.mark.parametrize(
    ("retry_after", "wait_s"), [("3", 3), ("Fri, 15 Jan 2027 08:00:30 GMT", 30), ("soon", 2), ("-5", 2), ("", 2)]
)
def test_retry_after_header_sets_delay(retry_after: str, wait_s: float) -> None:
    conversation = with_retries((FeedRequest("https://shop.example") for _ in range(1)), 1_800_000_000_000)  # type: ignore[arg-type]
    next(conversation)
    assert conversation.send(FeedResponse(503, {"retry-after": retry_after})) == FeedDelay(wait_s)


@pytest.mark.parametrize("is_protected", [True, False])
async def test_feed_added_in_browser_cannot_reach_private_network(
    member: FeedHarness, is_protected: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def private_host(_: web.Request) -> web.Response:
        return web.Response(body=FILE)

    if not is_protected:
        monkeypatch.setattr(AddressPolicy, "check_ip", lambda *_: None)
    async with serve_http(private_host) as url:
        for name, address in (("number", url), ("name", url.replace("127.0.0.1", "localhost"))):
            member.add_feed(f"{address}/stock.csv", name=name, allow_private=False)
            run = await member.run_feed(name)
            assert ("points to your node's private network" in str(run.error_message)) is is_protected
    assert bool(member.stock()) is not is_protected
    with pytest.raises(InvalidInputError, match="File feeds must be added on your node's machine"):
        member.add_feed("/etc/passwd", name="file", allow_private=False)


async def test_public_url_cannot_redirect_to_private_network(
    member: FeedHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def private_host(_: web.Request) -> web.Response:
        raise AssertionError("asked")

    async with serve_http(private_host) as private_url:

        async def public_host(_: web.Request) -> web.Response:
            raise web.HTTPFound(f"{private_url}/latest/meta-data")

        async with serve_http(public_host) as url:
            monkeypatch.setattr(
                http_client, "classify_url", lambda _: AddressKind.PUBLIC
            )  # Treat the local server as a public host.
            member.add_feed(f"{url}/stock.csv")
            assert "points to your node's private network" in str((await member.run_feed()).error_message)


@pytest.mark.parametrize(
    ("address", "name"),
    [
        ("https://x.example/a/stock%20now.csv", "stock now.csv"),
        ("https://x.example/..", "stock"),
        ("https://x.example/a%2F..%2F..%2Fetc", "etc"),
        ("https://x.example", "stock"),
    ],
)
def test_download_file_name_has_no_path(address: str, name: str) -> None:
    assert file_source.get_download_name(address) == name


async def test_stalled_source_times_out(member: FeedHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    finished = asyncio.Event()

    async def shop(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        if "half" in request.path:
            await response.prepare(request)
            await response.write(FILE[:20])
        await finished.wait()
        return response

    monkeypatch.setattr(http_client, "READ_TIMEOUT_S", 0.05)
    async with serve_http(shop) as url:
        for name in ("never", "half"):
            member.add_feed(f"{url}/{name}.csv", name=name)
            assert "is not responding" in str((await member.run_feed(name)).error_message)
        finished.set()
    assert member.stock() == {}
