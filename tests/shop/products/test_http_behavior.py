"""The catalog's pages and its API treat odd SKUs, methods and errors alike."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

import pytest

from tests.node.server.api.sample_catalog import READ_PATHS, coop, own_id, solo_node
from tests.support.api_requests import assert_problem
from tests.support.web_harness import RunningNode, listing_record

__all__ = ["coop", "solo_node"]


SKUS = (
    "plain",
    "a/b",
    "/",
    "//x/../y",
    ".",
    "..",
    "50 %",
    "%2F",
    "%252F",
    "a+b",
    "a?b#c",
    "ünïcödé",
    "قلم",
    "🔨",
    "a;b=c&d",
    "'\"<>\\",
    "{}|^`~",
)


async def test_any_sku_is_reachable_in_api_and_page(solo_node: RunningNode) -> None:
    await solo_node.publish(*(listing_record(sku, f"Article {number}") for number, sku in enumerate(SKUS)))
    for number, sku in enumerate(SKUS):
        rest = f"?sku={sku}" if sku in (".", "..") else quote(sku, safe="")
        for base in ("/api/v1/listings/", "/listing/"):
            response = await solo_node.get(f"{base}{own_id(solo_node)}/{rest}")
            assert response.status == 200, (sku, response.text)
            assert f"Article {number}" in response.text
    # Proxies may decode %2F in transit.
    assert (await solo_node.json(f"/api/v1/listings/{own_id(solo_node)}/a/b"))["sku"] == "a/b"


@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH", "DELETE"])
async def test_write_methods_are_not_allowed(solo_node: RunningNode, method: str) -> None:
    for path in (*READ_PATHS, f"/api/v1/members/{own_id(solo_node)}"):
        response = await solo_node.request(method, path, data=b"x")
        assert_problem(response, 405, "method_not_allowed")
        assert response.headers["Allow"] == "GET,HEAD,OPTIONS"
    assert (await solo_node.request(method, "/")).status == 405


async def test_internal_error_leaks_no_details(solo_node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: Any) -> None:
        raise RuntimeError("the secret is hunter2")

    monkeypatch.setattr(solo_node.node.indexer, "search", fail)
    monkeypatch.setattr(solo_node.node.indexer.index, "search_products", fail)
    for path in ("/api/v1/listings", "/"):
        response = await solo_node.get(path)
        assert response.status == 500
        assert "hunter2" not in response.text
    assert_problem(await solo_node.get("/api/v1/listings"), 500, "internal")
