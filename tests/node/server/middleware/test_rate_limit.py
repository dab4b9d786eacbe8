"""Per-client rate limits and client identification."""

from __future__ import annotations

from types import SimpleNamespace
from typing import cast

import pytest
from aiohttp import web
from multidict import CIMultiDict

from coopnode.common.config import parse_networks
from coopnode.node.server.middleware.rate_limit import (
    MAX_FAST_REJECTIONS,
    TRUSTED_PROXIES_KEY,
    ClientRateLimiter,
    get_client_key,
    resolve_forwarded_for,
)

pytestmark = pytest.mark.quick


def test_burst_is_allowed_then_refills_over_time() -> None:
    limiter = ClientRateLimiter(per_minute=60)
    results = [limiter.acquire("a", 0) for _ in range(61)]
    assert [result.remaining for result in results[:3]] == [59, 58, 57]
    assert [result.wait_ms > 0 for result in results] == [False] * 60 + [True]
    assert results[-1].to_headers() | {"RateLimit-Policy": ""} == {
        "RateLimit-Policy": "",
        "RateLimit": '"caller";r=0;t=60',
        "Retry-After": "1",
    }
    assert "Retry-After" not in results[0].to_headers()
    assert limiter.acquire("a", 1_000).wait_ms == 0
    assert limiter.acquire("a", 1_000).wait_ms > 0


def test_household_counts_as_four_clients_and_its_rejections_cost_the_neighbors_nothing() -> None:
    limiter = ClientRateLimiter(per_minute=10)
    results = [limiter.acquire(f"2001:0db8:0001:01{subnet:02x}", 0) for subnet in range(256)]
    assert sum(not result.wait_ms for result in results) == 40
    assert not limiter.acquire("2001:0db8:0001:0200", 0).wait_ms


def test_clients_are_independent_and_evicted_lru() -> None:
    limiter = ClientRateLimiter(per_minute=2, max_clients=2)
    for client in ("a", "a", "a", "b"):
        result = limiter.acquire(client, 0)
    assert (result.remaining, limiter.acquire("a", 0).wait_ms > 0) == (1, True)
    limiter.acquire("c", 0)
    assert limiter.acquire("a", 0).wait_ms > 0  # b was least recently used
    assert limiter.acquire("b", 0).remaining == 1


@pytest.mark.parametrize(
    ("remote", "forwarded", "client"),
    [
        ("192.0.2.7", [], "192.0.2.7"),
        ("192.0.2.7", ["198.51.100.1"], "192.0.2.7"),  # an untrusted peer's header is ignored
        ("127.0.0.1", [], None),
        ("127.0.0.1", ["forged", "1.2.3.4, 198.51.100.1"], "198.51.100.1"),
        ("::1", ["nonsense"], None),
        ("::ffff:192.0.2.7", [], "192.0.2.7"),
        ("2001:db8:1:2:3:4:5:6", [], "2001:0db8:0001:0002"),
        ("fe80::1%eth0", [], "fe80:0000:0000:0000"),
        (None, [], None),
    ],
)
def test_client_identification(remote: str | None, forwarded: list[str], client: str | None) -> None:
    headers = CIMultiDict[str]()
    for value in forwarded:
        headers.add("X-Forwarded-For", value)
    assert get_client_key(cast(web.Request, SimpleNamespace(remote=remote, headers=headers, app={}))) == client


@pytest.mark.parametrize(
    ("remote", "forwarded", "client"),
    [
        ("10.1.0.2", "198.51.100.1", "198.51.100.1"),
        ("::ffff:10.1.0.2", "198.51.100.1", "198.51.100.1"),
        ("10.1.0.2", "", "10.1.0.2"),  # without the header the proxy itself is the client
        ("10.1.0.2", "1.2.3.4, 198.51.100.1, 127.0.0.1, 10.1.0.9", "198.51.100.1"),  # chained proxies
        ("10.2.0.2", "198.51.100.1", "10.2.0.2"),
        ("127.0.0.1", "10.1.0.9", "10.1.0.9"),
    ],
)
def test_trusted_proxy_header_identifies_the_client(remote: str, forwarded: str, client: str) -> None:
    headers = CIMultiDict({"X-Forwarded-For": forwarded} if forwarded else {})
    app = {TRUSTED_PROXIES_KEY: parse_networks(("10.1.0.0/24",))}
    assert get_client_key(cast(web.Request, SimpleNamespace(remote=remote, headers=headers, app=app))) == client


def test_persistent_client_stays_flagged_until_quiet() -> None:
    limiter = ClientRateLimiter(per_minute=60)
    results = [limiter.acquire("a", 0) for _ in range(60 + MAX_FAST_REJECTIONS + 1)]
    assert [result.is_persistent for result in results] == [False] * (60 + MAX_FAST_REJECTIONS) + [True]
    assert limiter.acquire("a", 1_000).is_persistent  # allowed again, but still flagged
    assert not limiter.acquire("b", 1_000).is_persistent
    assert not limiter.acquire("a", 60_000).is_persistent


@pytest.mark.parametrize(
    ("forwarded", "address"),
    [("192.0.2.1:4711", "192.0.2.1"), ("[2001:db8::1]:4711", "2001:db8::1"), ("2001:db8::1:80", "2001:db8::1:80")],
)
def test_forwarded_address_may_have_a_port(forwarded: str, address: str) -> None:
    assert resolve_forwarded_for("127.0.0.1", [forwarded], ()) == address
