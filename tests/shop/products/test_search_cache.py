"""Which searches the response cache answers, on the pages and in the API."""

from __future__ import annotations

import re

import pytest

from coopnode.common.session_cookies import get_buyer_cookie_name, get_session_cookie_name
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.server.middleware import response_cache
from tests.node.server.middleware.cached_searches import node
from tests.support.web_harness import RunningNode

__all__ = ["node"]


@pytest.fixture
def searches(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The search texts that the catalog has answered, in order. One that moves to a thread counts once."""
    texts: list[str] = []
    original = SearchService.search

    def answer(self: SearchService, tx: object, query: object) -> object:
        result = original(self, tx, query)  # type: ignore[arg-type]
        texts.append(query.text)  # type: ignore[attr-defined]
        return result

    monkeypatch.setattr(SearchService, "search", answer)
    return texts


async def wait_until_idle(node: RunningNode) -> None:
    """Wait for startup work to finish, because any change would invalidate the cache."""
    before: object = None
    while before != (before := response_cache.get_data_version(node.node)):
        await node.get("/api/v1/status")


@pytest.mark.parametrize("path", ["/api/v1/products?q=hammer&near=47,8", "/?q=hammer&near=47,8"])
async def test_requests_with_location_are_not_cached(node: RunningNode, searches: list[str], path: str) -> None:
    await wait_until_idle(node)
    first = await node.get(path)
    second = await node.get(path)
    assert searches == ["hammer", "hammer"]
    assert first.status == second.status == 200


@pytest.mark.parametrize("path", ["/api/v1/products?q=hammer", "/?q=hammer"])
async def test_identical_search_is_computed_once(node: RunningNode, searches: list[str], path: str) -> None:
    await wait_until_idle(node)
    first = await node.get(path)
    second = await node.get(path)
    assert searches == ["hammer"]
    ages = re.compile(r'"age_s":\d+')  # they go on counting in a cached response
    assert (first.status, ages.sub("", first.text)) == (second.status, ages.sub("", second.text))
    assert first.headers["ETag"] == second.headers["ETag"]
    again = await node.get(path, headers={"If-None-Match": first.headers["ETag"]})
    assert (again.status, again.text, searches) == (304, "", ["hammer"])


async def test_only_own_session_cookies_bypass_the_cache(node: RunningNode, searches: list[str]) -> None:
    await wait_until_idle(node)
    for name in ("_ga", "balancer", get_session_cookie_name(bytes(20))):
        await node.get("/?q=hammer", headers={"Cookie": f"{name}=1"})
    assert len(searches) == 1
    for get_name in (get_session_cookie_name, get_buyer_cookie_name):
        await node.get("/?q=hammer", headers={"Cookie": f"{get_name(node.node.context.member_id)}=1"})
    assert len(searches) == 3
