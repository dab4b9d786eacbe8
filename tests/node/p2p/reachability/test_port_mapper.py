"""Routers that lie, refuse or send garbage. Well-behaved ones are tested with miniupnpd in e2e/test_port_mapping.py."""

from __future__ import annotations

import asyncio
import socket
import sys
from collections.abc import AsyncIterator, Callable
from ipaddress import IPv4Address

import pytest
from aiohttp import web

from coopnode.common.environment import Environment
from coopnode.node.p2p.address_policy import AddressNotAllowedError
from coopnode.node.p2p.reachability import gateway, pcp, upnp
from coopnode.node.p2p.reachability.gateway import GatewayRoute, parse_default_gateway
from coopnode.node.p2p.reachability.port_mapper import PortMapper
from tests.support.network import run_canary

LOOPBACK = IPv4Address("127.0.0.1")
NONCE = b"twelve bytes"
IPV4_MAPPED = bytes(10) + b"\xff\xff"
PMP_UNSUPPORTED_VERSION = bytes.fromhex("0081 0001 00000007")


class ScriptedRouter:
    """A UDP socket on loopback that stands in for the PCP, NAT-PMP and SSDP ports."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        self.requests: list[bytes] = []
        self.respond: Callable[[bytes], list[bytes]] = lambda _: []
        self.client_address = ("", 0)
        self.mapper = PortMapper(
            8420, NONCE, Environment(monotonic_ms=lambda: 0), lambda: GatewayRoute(LOOPBACK, LOOPBACK)
        )

    def on_readable(self) -> None:
        request, self.client_address = self.sock.recvfrom(2048)
        self.requests.append(request)
        for reply in self.respond(request):
            self.sock.sendto(reply, self.client_address)

    def offer_upnp(self, location: str) -> None:
        """Refuse PCP and NAT-PMP, and answer a search with *location*."""
        search_reply = f"HTTP/1.1 200 OK\r\nLOCATION: {location}\r\n\r\n".encode()
        self.respond = lambda request: (
            [search_reply] if request.startswith(b"M-SEARCH") else [bytes((0, 0x80 | request[1], 0, 1)) + bytes(4)]
        )


@pytest.fixture
async def router(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[ScriptedRouter]:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.bind(("127.0.0.1", 0))
        monkeypatch.setattr(pcp, "SERVER_PORT", sock.getsockname()[1])
        monkeypatch.setattr(upnp, "SSDP_ADDRESS", sock.getsockname())
        monkeypatch.setattr(gateway, "RETRANSMIT_TIMEOUTS_S", (30.0,))  # so that every request is sent once
        scripted = ScriptedRouter(sock)
        asyncio.get_running_loop().add_reader(sock, scripted.on_readable)
        yield scripted
        asyncio.get_running_loop().remove_reader(sock)


def make_pcp_response(
    address: str = "11.0.0.2", port: int = 8420, lease_s: int = 3600, result: int = 0, nonce: bytes = NONCE
) -> bytes:
    """Build a MAP response as in RFC 6887 figures 3 and 10."""
    header = bytes((2, 0x81, 0, result)) + lease_s.to_bytes(4, "big") + bytes(16)
    ports = (8420).to_bytes(2, "big") + port.to_bytes(2, "big")
    return header + nonce + bytes((6, 0, 0, 0)) + ports + IPV4_MAPPED + IPv4Address(address).packed


def get_pcp_lifetimes(router: ScriptedRouter) -> list[int]:
    return [int.from_bytes(request[4:8], "big") for request in router.requests if request[0] == 2]


async def test_mapping_is_renewed_at_half_the_lease_and_removed(router: ScriptedRouter) -> None:
    router.respond = lambda _: [make_pcp_response(port=9000, lease_s=14)]
    assert await router.mapper.refresh() == 7
    assert router.mapper.mapping is not None
    assert router.mapper.mapping.url == "http://11.0.0.2:9000"
    router.respond = lambda _: [make_pcp_response(port=9000, lease_s=1)]
    assert await router.mapper.refresh() == 4  # a tiny lease must not cause a flood of renewals
    assert router.requests[-1][42:44] == (9000).to_bytes(2, "big")
    await router.mapper.close()
    assert get_pcp_lifetimes(router) == [3600, 3600, 0]


@pytest.mark.parametrize(
    ("response", "explanation"),
    [
        (make_pcp_response("192.168.0.2"), "needs a relay"),
        (make_pcp_response("100.64.7.7"), "needs a relay"),
        (make_pcp_response("127.0.0.1"), "cannot be used"),
        (make_pcp_response("0.0.0.0"), "cannot be used"),
        (make_pcp_response("169.254.169.254"), "cannot be used"),
        (make_pcp_response(port=25), "cannot be used"),
        (make_pcp_response(lease_s=0), "cannot be used"),
    ],
    ids=["private", "carrier NAT", "loopback", "offline", "metadata", "reserved port", "no lease"],
)
async def test_unusable_mapping_is_removed_and_explained(
    router: ScriptedRouter, response: bytes, explanation: str
) -> None:
    router.respond = lambda _: [response]
    assert [await router.mapper.refresh() for _ in range(2)] == [4, 8]
    assert router.mapper.mapping is None
    assert explanation in str(router.mapper.problem)
    assert get_pcp_lifetimes(router) == [3600, 0, 3600, 0]


async def test_garbage_and_replies_from_other_hosts_are_ignored(router: ScriptedRouter) -> None:
    wrong = make_pcp_response("11.0.0.66")
    garbage = [wrong[:size] for size in range(len(wrong))]
    garbage += [b"\xff" * 3000, b"\x02\x01" + wrong[2:], make_pcp_response("11.0.0.66", nonce=bytes(12))]

    def respond(_: bytes) -> list[bytes]:
        neighbor.sendto(wrong, router.client_address)
        return [*garbage, make_pcp_response()]

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as neighbor:
        neighbor.bind(("127.0.0.2", 0))
        router.respond = respond
        await router.mapper.refresh()
    assert router.mapper.mapping is not None
    assert router.mapper.mapping.url == "http://11.0.0.2:8420"


async def test_silent_router_is_retried_until_it_answers_by_nat_pmp(
    router: ScriptedRouter, monkeypatch: pytest.MonkeyPatch
) -> None:
    replies = {  # RFC 6886 sections 3.2, 3.3 and 3.5
        b"\x02\x01": [PMP_UNSUPPORTED_VERSION],
        b"\x00\x00": [bytes.fromhex("0080 0000"), bytes.fromhex("0080 0000 00000007 0b000002")],
        b"\x00\x02": [bytes.fromhex("0082 0000 00000007 20e4 20e5 00000e10")],
    }
    with monkeypatch.context() as patch:
        patch.setattr(gateway, "RETRANSMIT_TIMEOUTS_S", (0.001,))
        router.respond = lambda _: []
        assert [await router.mapper.refresh() for _ in range(4)] == [4, 8, 15, 15]
    assert "does not answer" in str(router.mapper.problem)
    router.respond = lambda request: replies.get(request[:2], [])
    assert await router.mapper.refresh() == 10
    mapping = router.mapper.mapping
    assert mapping is not None
    assert (mapping.protocol.value, mapping.url) == ("NAT-PMP", "http://11.0.0.2:8421")


@pytest.mark.parametrize(
    "body",
    [b"", b"\xff\x00 not XML", b"<root/>", b'<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>', b"<a>" * 200_000],
    ids=["empty", "binary", "no device", "entities", "oversized"],
)
async def test_hostile_upnp_device_is_survived(router: ScriptedRouter, body: bytes) -> None:
    async def describe(_: web.Request) -> web.Response:
        return web.Response(body=body)

    async with run_canary(describe) as device:
        router.offer_upnp(f"http://127.0.0.1:{device.port}/root.xml")
        await router.mapper.refresh()
    assert device.calls == 1
    assert "UPnP service does not work" in str(router.mapper.problem)


async def test_upnp_contacts_only_the_gateway() -> None:
    from async_upnp_client.const import HttpRequest

    async with run_canary() as canary:
        request = HttpRequest("GET", f"http://127.0.0.1:{canary.port}/", {}, None)
        with pytest.raises(AddressNotAllowedError):
            await upnp.GatewayRequester(IPv4Address("192.168.1.1")).async_http_request(request)
    assert canary.calls == 0


async def test_missing_upnp_extra_is_named(router: ScriptedRouter, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "async_upnp_client.client_factory", None)
    router.offer_upnp("http://127.0.0.1:5000/root.xml")
    await router.mapper.refresh()
    assert "pip install -r requirements/upnp.lock" in str(router.mapper.problem)


@pytest.mark.skipif(sys.byteorder != "little", reason="kernel: the route table below is little-endian")
def test_default_gateway_has_the_lowest_metric() -> None:
    header = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n"
    local = "eth0\t0001A8C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n"
    wireless = "wlan0\t00000000\t01B2A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0\n"
    wired = "eth0\t00000000\tFE01A8C0\t0003\t0\t0\t100\t00000000\t0\t0\t0\n"
    assert parse_default_gateway(header + local + wireless + wired) == IPv4Address("192.168.1.254")
    assert parse_default_gateway(header + local) is None


async def test_other_port_than_the_required_one_is_given_back(router: ScriptedRouter) -> None:
    mapper = PortMapper(8420, NONCE, Environment(), lambda: GatewayRoute(LOOPBACK, LOOPBACK), required_port=443)
    router.respond = lambda _: [make_pcp_response(port=1024)]
    await mapper.refresh()
    assert router.requests[0][42:44] == (443).to_bytes(2, "big")
    assert (mapper.mapping, get_pcp_lifetimes(router)) == (None, [3600, 0])
    assert "does not give port 443" in str(mapper.problem)
