"""Tests for address classification, URL parsing and the SSRF-safe HTTP client."""

from __future__ import annotations

import ipaddress
from collections.abc import AsyncIterator

import aiohttp
import pytest
import pytest_asyncio
from aiohttp import web
from hypothesis import given
from hypothesis import strategies as st

from coopnode.node.p2p.address_policy import (
    METADATA_ADDRESSES,
    AddressKind,
    AddressNotAllowedError,
    AddressPolicy,
    AddressSource,
    PolicyResolver,
    classify_ip,
    classify_url,
    filter_advertised_urls,
    get_address_policy,
    open_client,
    parse_address_source,
    parse_strict_url,
    resolve_host,
)
from tests.support.network import CanaryServer, run_canary
from tests.support.randomness import HYPOTHESIS_SETTINGS

PUBLIC_URL = "https://shop.example"
LOOPBACK_URL = "http://127.0.0.1:8420"
PRIVATE_URL = "http://192.168.1.20:8420"


@pytest_asyncio.fixture
async def canary_server() -> AsyncIterator[CanaryServer]:
    async with run_canary() as server:
        yield server


# Address classification


@pytest.mark.parametrize(
    ("address", "kind"),
    [
        ("8.8.8.8", AddressKind.PUBLIC),
        ("172.15.255.255", AddressKind.PUBLIC),
        ("172.32.0.0", AddressKind.PUBLIC),
        ("100.63.255.255", AddressKind.PUBLIC),
        ("100.128.0.0", AddressKind.PUBLIC),
        ("2606:4700::1111", AddressKind.PUBLIC),
        ("127.0.0.1", AddressKind.LOOPBACK),
        ("127.255.255.254", AddressKind.LOOPBACK),
        ("::1", AddressKind.LOOPBACK),
        ("10.0.0.1", AddressKind.PRIVATE),
        ("172.16.0.1", AddressKind.PRIVATE),
        ("172.31.255.255", AddressKind.PRIVATE),
        ("192.168.255.255", AddressKind.PRIVATE),
        ("fd12:3456::1", AddressKind.UNIQUE_LOCAL),
        ("fc00::1", AddressKind.UNIQUE_LOCAL),
        ("169.254.1.1", AddressKind.LINK_LOCAL),
        ("fe80::1", AddressKind.LINK_LOCAL),
        ("fe80::1%eth0", AddressKind.LINK_LOCAL),
        ("100.64.0.1", AddressKind.CARRIER_NAT),
        ("100.127.255.255", AddressKind.CARRIER_NAT),
        ("224.0.0.251", AddressKind.MULTICAST),
        ("ff02::fb", AddressKind.MULTICAST),
        ("0.0.0.0", AddressKind.UNSPECIFIED),
        ("0.1.2.3", AddressKind.UNSPECIFIED),
        ("::", AddressKind.UNSPECIFIED),
        ("255.255.255.255", AddressKind.RESERVED),
        ("240.0.0.1", AddressKind.RESERVED),
        ("192.0.2.1", AddressKind.RESERVED),
        ("198.18.0.1", AddressKind.RESERVED),
        ("fec0::1", AddressKind.RESERVED),
        ("2001:db8::1", AddressKind.RESERVED),
        ("::127.0.0.1", AddressKind.RESERVED),
        ("64:ff9b:1::7f00:1", AddressKind.RESERVED),
        *((entry, AddressKind.METADATA) for entry in sorted(map(str, METADATA_ADDRESSES))),
        # IPv4 embedded in IPv6
        ("::ffff:127.0.0.1", AddressKind.LOOPBACK),
        ("::ffff:8.8.8.8", AddressKind.PUBLIC),
        ("::ffff:169.254.169.254", AddressKind.METADATA),
        ("64:ff9b::127.0.0.1", AddressKind.LOOPBACK),
        ("64:ff9b::10.1.2.3", AddressKind.PRIVATE),
        ("64:ff9b::8.8.8.8", AddressKind.PUBLIC),
        ("2002:7f00:1::", AddressKind.LOOPBACK),
        ("2002:a9fe:a9fe::1", AddressKind.METADATA),
        ("2002:808:808::1", AddressKind.PUBLIC),
        ("2001:0:808:808:0:0:80ff:fffe", AddressKind.LOOPBACK),  # Teredo stores the client address inverted
        ("2001:0:7f00:1:0:0:f7f7:f7f7", AddressKind.LOOPBACK),  # Teredo server address
        ("2001:0:808:808:0:0:f7f7:f7f7", AddressKind.PUBLIC),
    ],
)
def test_address_is_classified_by_its_destination(address: str, kind: AddressKind) -> None:
    assert classify_ip(ipaddress.ip_address(address)) is kind


def embed_in_ipv6(inner: ipaddress.IPv4Address) -> list[ipaddress.IPv6Address]:
    number = int(inner)
    public = int(ipaddress.IPv4Address("8.8.8.8"))
    return [
        ipaddress.IPv6Address(0xFFFF << 32 | number),
        ipaddress.IPv6Address(0x64FF9B << 96 | number),
        ipaddress.IPv6Address(0x2002 << 112 | number << 80 | 1),
        ipaddress.IPv6Address(0x20010000 << 96 | public << 64 | number ^ 0xFFFFFFFF),
        ipaddress.IPv6Address(0x20010000 << 96 | number << 64 | public ^ 0xFFFFFFFF),
    ]


BOUNDARY_ADDRESSES = st.sampled_from(
    [
        "0.0.0.0/7",
        "9.255.255.0/20",
        "10.0.0.0/8",
        "100.64.0.0/9",
        "127.0.0.0/8",
        "169.254.0.0/15",
        "172.0.0.0/8",
        "192.0.0.0/8",
        "198.0.0.0/8",
        "203.0.113.0/23",
        "224.0.0.0/3",
        "0.0.0.0/0",
    ]
).flatmap(lambda text: st.ip_addresses(network=ipaddress.ip_network(text, strict=False)))


@HYPOTHESIS_SETTINGS
@given(BOUNDARY_ADDRESSES)
def test_ipv6_embedding_does_not_change_classification(inner: ipaddress.IPv4Address) -> None:
    assert {classify_ip(outer) for outer in embed_in_ipv6(inner)} == {classify_ip(inner)}


@HYPOTHESIS_SETTINGS
@given(BOUNDARY_ADDRESSES | st.ip_addresses(v=4) | st.ip_addresses(v=6))
def test_public_ipv4_address_is_global_in_stdlib(
    ip: ipaddress.IPv4Address | ipaddress.IPv6Address,
) -> None:
    if classify_ip(ip) is AddressKind.PUBLIC and not isinstance(ip, ipaddress.IPv6Address):
        assert ip.is_global
        assert not ip.is_multicast


# URL parsing


@pytest.mark.parametrize(
    ("url", "read"),
    [
        ("http://shop.example", ("shop.example", 80)),
        ("https://shop.example/", ("shop.example", 443)),
        ("http://8.8.8.8:8420", ("8.8.8.8", 8420)),
        ("http://[2606:4700::1111]:65535/", ("2606:4700::1111", 65535)),
        ("http://xn--bcher-kva.example:1024", ("xn--bcher-kva.example", 1024)),
    ],
)
def test_plain_url_is_parsed(url: str, read: tuple[str, int]) -> None:
    assert parse_strict_url(url) == read


@pytest.mark.parametrize(
    "url",
    [
        "ftp://shop.example",
        "file:///etc/passwd",
        "HTTP://shop.example",
        "http://",
        "http://user@shop.example",
        "http://user:word@shop.example",
        "http://shop.example@127.0.0.1",
        "http://shop.example#there",
        "http://shop.example?a=b",
        "http://shop.example/path",
        "http://shop.example//",
        "http://shop.example\\@127.0.0.1",
        "http://shop.example:",
        "http://shop.example:0",
        "http://shop.example:22",
        "http://shop.example:1023",
        "http://shop.example:65536",
        "http://shop.example:+80",
        "http://shop.example:８０",
        "http://shop.example\n",
        "http://shop.example\r\nHost: other",
        "http://bücher.example",
        "http://[fe80::1%25eth0]:8420",
        "http://[::1",
        "http://[1:2]",
        "http://127.1:8420",
        "http://2130706433",
        "http://0x7f000001",
        "http://0177.0.0.1",
        "http://127.0.0.0x1",
        "http://127.0.0.1.",
        "http://" + "a" * 260,
    ],
)
def test_invalid_url_is_rejected(url: str) -> None:
    with pytest.raises(AddressNotAllowedError):
        parse_strict_url(url)
    with pytest.raises(AddressNotAllowedError):
        get_address_policy(AddressSource.MEMBER, LOOPBACK_URL).check_url(url)


@HYPOTHESIS_SETTINGS
@given(st.text(max_size=40).map("http://{}".format) | st.text(max_size=40))
def test_url_parser_handles_arbitrary_text(url: str) -> None:
    try:
        host, port = parse_strict_url(url)
    except AddressNotAllowedError:
        return
    assert host.isascii()
    assert 1 <= port <= 65535


# Policy

SAMPLES = {
    AddressKind.PUBLIC: "8.8.8.8",
    AddressKind.LOOPBACK: "127.0.0.1",
    AddressKind.PRIVATE: "10.1.2.3",
    AddressKind.UNIQUE_LOCAL: "fd12::1",
    AddressKind.LINK_LOCAL: "169.254.3.4",
    AddressKind.CARRIER_NAT: "100.64.0.1",
    AddressKind.METADATA: "169.254.169.254",
    AddressKind.MULTICAST: "224.0.0.1",
    AddressKind.UNSPECIFIED: "0.0.0.0",
    AddressKind.RESERVED: "240.0.0.1",
}
LAN = {AddressKind.PRIVATE, AddressKind.UNIQUE_LOCAL, AddressKind.LINK_LOCAL}


@pytest.mark.parametrize(
    ("source", "own", "allowed"),
    [
        (AddressSource.MEMBER, PUBLIC_URL, {AddressKind.PUBLIC}),
        (AddressSource.MEMBER, "http://8.8.4.4:8420", {AddressKind.PUBLIC}),
        (AddressSource.MEMBER, "http://0.0.0.0:8420", {AddressKind.PUBLIC}),
        (AddressSource.MEMBER, "http://169.254.9.9:8420", {AddressKind.PUBLIC}),
        (AddressSource.MEMBER, "http://100.64.0.9:8420", {AddressKind.PUBLIC}),
        (AddressSource.MEMBER, "", {AddressKind.PUBLIC}),
        (AddressSource.MEMBER, LOOPBACK_URL, {AddressKind.PUBLIC, AddressKind.LOOPBACK}),
        (AddressSource.MEMBER, "http://[::1]:8420", {AddressKind.PUBLIC, AddressKind.LOOPBACK}),
        (AddressSource.MEMBER, "http://localhost:8420", {AddressKind.PUBLIC, AddressKind.LOOPBACK}),
        (AddressSource.MEMBER, PRIVATE_URL, {AddressKind.PUBLIC, AddressKind.PRIVATE}),
        (AddressSource.MEMBER, "http://[fd00::2]:8420", {AddressKind.PUBLIC, AddressKind.UNIQUE_LOCAL}),
        (AddressSource.MDNS, PUBLIC_URL, LAN),
        (AddressSource.MDNS, PRIVATE_URL, LAN),
        (AddressSource.MDNS, LOOPBACK_URL, LAN | {AddressKind.LOOPBACK}),
        (AddressSource.OPERATOR, PUBLIC_URL, set(AddressKind)),
    ],
)
def test_allowed_address_kinds_per_source(source: AddressSource, own: str, allowed: set[AddressKind]) -> None:
    rule = get_address_policy(source, own)
    assert set(SAMPLES) == set(AddressKind)
    for kind, address in SAMPLES.items():
        url = f"http://[{address}]:8420" if ":" in address else f"http://{address}:8420"
        if kind in allowed:
            rule.check_url(url)
            rule.check_ip(address)
        else:
            with pytest.raises(AddressNotAllowedError):
                rule.check_url(url)
            with pytest.raises(AddressNotAllowedError):
                rule.check_ip(address)


def test_loopback_is_denied_when_invited_from_another_host() -> None:
    assert (
        AddressKind.LOOPBACK
        in get_address_policy(
            AddressSource.MEMBER, LOOPBACK_URL, ["http://127.0.0.1:9000", "http://localhost:9001"]
        ).kinds
    )
    for remote_url in (PUBLIC_URL, PRIVATE_URL, "http://8.8.8.8:8420"):
        for source in (AddressSource.MEMBER, AddressSource.MDNS):
            assert (
                AddressKind.LOOPBACK
                not in get_address_policy(source, LOOPBACK_URL, ["http://127.0.0.1:9000", remote_url]).kinds
            )


def test_unknown_source_is_least_trusted() -> None:
    assert [parse_address_source(name) for name in ("invitation", "zeroconf", "handshake", "contact", "")] == [
        AddressSource.OPERATOR,
        AddressSource.MDNS,
        *[AddressSource.MEMBER] * 3,
    ]


def test_host_name_counts_as_public_unless_localhost() -> None:
    assert [classify_url(url) for url in ("http://node.lan:8420", "nonsense", "http://a.localhost")] == [
        AddressKind.PUBLIC,
        AddressKind.PUBLIC,
        AddressKind.LOOPBACK,
    ]


# Client


async def test_resolver_returns_only_allowed_addresses() -> None:
    async def lookup(name: str) -> list[str]:
        return ["127.0.0.1", "8.8.8.8", "64:ff9b::7f00:1", "2606:4700::1111"]

    results = await PolicyResolver(get_address_policy(AddressSource.MEMBER, PUBLIC_URL), lookup).resolve(
        "mixed.example", 8420
    )
    assert [entry["host"] for entry in results] == ["8.8.8.8", "2606:4700::1111"]


async def test_resolver_rejects_name_with_only_loopback_addresses() -> None:
    async def lookup(name: str) -> list[str]:
        return ["127.0.0.1", "::1"]

    with pytest.raises(AddressNotAllowedError):
        await PolicyResolver(get_address_policy(AddressSource.MEMBER, PUBLIC_URL), lookup).resolve("evil.example", 8420)


async def test_name_without_address_raises_os_error() -> None:
    async def lookup(name: str) -> list[str]:
        return []

    with pytest.raises(OSError, match="no address"):
        await PolicyResolver(get_address_policy(AddressSource.MEMBER, PUBLIC_URL), lookup).resolve("none.example")


async def test_localhost_resolves_to_loopback() -> None:
    assert set(await resolve_host("localhost")) & {"127.0.0.1", "::1"}


@pytest.mark.parametrize("host", ["127.0.0.1", "evil.example", "[::ffff:127.0.0.1]"])
async def test_client_connects_to_loopback_only_if_allowed(canary_server: CanaryServer, host: str) -> None:
    async def lookup(name: str) -> list[str]:
        return ["127.0.0.1"]

    url = f"http://{host}:{canary_server.port}/"
    async with open_client(get_address_policy(AddressSource.MEMBER, PUBLIC_URL), lookup) as client:
        with pytest.raises(AddressNotAllowedError):
            await client.get(url)
    assert canary_server.calls == 0
    async with (
        open_client(get_address_policy(AddressSource.MEMBER, LOOPBACK_URL), lookup) as client,
        client.get(url) as response,
    ):
        assert response.status == 200
    assert canary_server.calls == 1


async def test_dns_rebinding_is_blocked(canary_server: CanaryServer) -> None:
    """The client connects to the address it checked, so a second DNS answer cannot redirect it."""
    answers = [["8.8.8.8"], ["127.0.0.1"]]
    lookups = 0

    async def lookup(name: str) -> list[str]:
        nonlocal lookups
        lookups += 1
        return answers[min(lookups, 2) - 1]

    resolver = PolicyResolver(get_address_policy(AddressSource.MEMBER, PUBLIC_URL), lookup)
    assert [entry["host"] for entry in await resolver.resolve("rebinding.example", canary_server.port)] == ["8.8.8.8"]
    async with open_client(get_address_policy(AddressSource.MEMBER, PUBLIC_URL), lookup) as client:
        with pytest.raises(AddressNotAllowedError):
            await client.get(f"http://rebinding.example:{canary_server.port}/")
    assert (lookups, canary_server.calls) == (2, 0)


async def test_redirects_are_never_followed(canary_server: CanaryServer) -> None:
    async def redirect(_: web.Request) -> web.Response:
        raise web.HTTPFound(f"http://127.0.0.1:{canary_server.port}/gossip/v1")

    async with run_canary(redirect) as first:
        async with open_client(AddressPolicy(frozenset(AddressKind), strict=False)) as client:
            with pytest.raises(AddressNotAllowedError, match="redirects to another URL"):
                await client.ws_connect(f"http://127.0.0.1:{first.port}/gossip/v1")
        assert (first.calls, canary_server.calls) == (1, 0)
        async with aiohttp.ClientSession() as client:  # Control: an unprotected client follows the redirect.
            with pytest.raises(aiohttp.WSServerHandshakeError):
                await client.ws_connect(f"http://127.0.0.1:{first.port}/gossip/v1")
        assert (first.calls, canary_server.calls) == (2, 1)


@pytest.mark.parametrize(
    ("url", "invited", "advertised"),
    [
        ("http://127.0.0.1:8420", [], True),  # a founder, or a co-op on one machine
        ("http://127.0.0.1:8420", ["http://127.0.0.1:8421"], True),
        ("http://127.0.0.1:8420", ["http://127.0.0.1:8421", "https://shop.example"], False),
        ("http://localhost:8420", ["http://192.168.1.20:8420"], False),
        ("http://192.168.1.21:8420", ["https://shop.example"], True),
        ("https://own.example", ["https://shop.example"], True),
    ],
)
def test_loopback_url_is_advertised_only_to_local_coop(url: str, invited: list[str], advertised: bool) -> None:
    assert filter_advertised_urls([url], invited) == ([url] if advertised else [])
