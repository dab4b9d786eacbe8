"""Tests for `coopnode feed`. Feeds can be configured offline but only run on a running node."""

from __future__ import annotations

import asyncio
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.modules.feeds.fake_woocommerce import KEYS, FakeWooCommerce, make_product
from tests.modules.feeds.harness import serve_http
from tests.support.cli_runner import CSV_HEADER, VALID_CSV, NodeCli, wait_until


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_feeds_are_configured_without_a_running_node(member: NodeCli) -> None:
    file = member.write_file(VALID_CSV)
    assert f"Added feed till for {file}." in member.invoke("feed", "add", "till", file).stdout
    assert "already" in member.run_failing("feed", "add", "till", file)
    assert "not run yet" in member.invoke("feed", "list").stdout
    assert "No node is running" in member.run_failing("feed", "run", "till")
    assert member.invoke("feed", "pause", "till").stdout == "Paused the feed till.\n"
    assert "paused" in member.invoke("feed", "show", "till").stdout
    assert member.run_json("feed", "pause", "till", "--resume")["paused"] is False
    assert member.invoke("feed", "log", "till").stdout == "0 runs.\n"
    assert "Its 0 products remain" in member.invoke("feed", "remove", "till").stdout
    assert "Feed 'till' does not exist" in member.run_failing("feed", "show", "till")


def test_credentials_come_from_environment_and_are_never_printed(member: NodeCli) -> None:
    shop = ("https://shop.example", "--kind", "woocommerce")
    assert "needs credentials" in member.run_failing("feed", "add", "shop", *shop)
    result = member.invoke("feed", "add", "shop", *shop, COOPNODE_FEED_CREDENTIALS="ck_1:cs_2")
    details = member.invoke("feed", "show", "shop", "--json").stdout
    assert '"has_credentials": true' in details
    assert "cs_2" not in result.output + details + member.invoke("feed", "list", "--json").stdout


def test_running_node_follows_file_changes(member: NodeCli) -> None:
    file = member.write_file(VALID_CSV)
    with member.run_node():
        member.invoke("feed", "add", "till", file, "--interval", "1")
        assert "A1" in member.invoke("feed", "run", "till", "--dry-run").stdout
        wait_until(lambda: member.list_skus() == ["A1", "B2"])
        member.write_file(CSV_HEADER + "A1,Bread,0.04,EUR,12\nB2,Flour,0.01,EUR,2.5\n")
        wait_until(lambda: "needs confirmation" in member.invoke("feed", "list").stdout)
        assert "prices have dropped" in member.invoke("status").stdout
        (listed,) = member.run_json("feed", "list")["feeds"]
        assert listed["error_message"] == (
            "A price would triple or fall to a third. Products affected: 2, such as A1 (from 4.20 EUR to 0.04 EUR). "
            "2 of 2 prices have dropped by 90 % or more."
        )
        assert "coopnode feed accept till" in member.invoke("feed", "log", "till").stderr
        assert "Published: 0 new, 2 changed, 0 removed" in member.invoke("feed", "accept", "till").stdout
    assert member.run_json("feed", "log", "till")["runs"][0]["status"] == "published"


@contextmanager
def serve_shop(shop: FakeWooCommerce) -> Iterator[str]:
    """Serve a fake shop on a background thread and yield its URL."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    server = serve_http(shop.handle)
    try:
        yield asyncio.run_coroutine_threadsafe(server.__aenter__(), loop).result(30)
        asyncio.run_coroutine_threadsafe(server.__aexit__(None, None, None), loop).result(30)
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()


def test_node_with_encrypted_keys_imports_shop_and_reports_sales(tmp_path: Path) -> None:
    shop = FakeWooCommerce([make_product(1), make_product(2)])
    member = NodeCli(tmp_path)
    passphrase_env = {"COOPNODE_PASSPHRASE": "seven brown loaves"}
    assert member.invoke("init", "--name", "Mill", "--port", "0", "--passphrase", **passphrase_env).exit_code == 0
    assert member.invoke("coop", "create", "Valley", **passphrase_env).exit_code == 0
    with serve_shop(shop) as url, member.run_node(**passphrase_env):
        args = ("feed", "add", "shop", url, "--kind", "woocommerce")
        assert member.invoke(*args, COOPNODE_FEED_CREDENTIALS=KEYS).exit_code == 0
        member.invoke("feed", "run", "shop")
        assert member.list_skus() == ["W1", "W2"]
        assert member.invoke("feed", "report-sale", "shop", "W1", "2").stdout == "W1: 3 left.\n"
        assert shop.products[0]["stock_quantity"] == 3
        assert "has not imported" in member.run_failing("feed", "report-sale", "shop", "W9", "1")
        details = member.run_json("feed", "webhook", "shop")
        assert re.fullmatch(r"http://127\.0\.0\.1:\d+/webhooks/[0-9a-f]{32}", details["url"])
        assert "Secret: " in member.invoke("feed", "webhook", "shop").stdout
