"""Circuit URLs, and how many circuits a node may open."""

from __future__ import annotations

import pytest

from coopnode.protocol.p2p.circuits import build_accept_url, build_circuit_url, get_direct_url, is_circuit_url
from coopnode.protocol.p2p.overlay import OverlayConnection, count_missing_connections

pytestmark = pytest.mark.quick


MEMBER = bytes(range(0xA0, 0xB4))
CIRCUIT_URL = "https://relay.example/circuit/a0a1a2a3a4a5a6a7a8a9aaabacadaeafb0b1b2b3"


def test_urls_have_the_specified_form() -> None:
    assert build_circuit_url("https://relay.example/", MEMBER) == CIRCUIT_URL
    assert build_accept_url("https://relay.example", MEMBER, b"\xff" * 16) == f"{CIRCUIT_URL}/accept/{'f' * 32}"
    assert is_circuit_url(CIRCUIT_URL)
    assert get_direct_url(CIRCUIT_URL) == "https://relay.example"


@pytest.mark.parametrize(
    "url",
    ["https://relay.example", CIRCUIT_URL[:-1], f"{CIRCUIT_URL}0", f"{CIRCUIT_URL}\n", f"{CIRCUIT_URL}/../../admin"],
)
def test_other_urls_are_not_circuit_urls(url: str) -> None:
    assert not is_circuit_url(url)
    assert get_direct_url(url) == url


@pytest.mark.parametrize(("alive", "suspect", "missing"), [(0, 0, 4), (1, 0, 3), (3, 2, 1), (4, 0, 0), (9, 0, 0)])
def test_circuits_only_make_up_the_minimum_number_of_connections(alive: int, suspect: int, missing: int) -> None:
    connections = [OverlayConnection(False)] * alive + [OverlayConnection(True, is_unresponsive=True)] * suspect
    assert count_missing_connections(connections) == missing
