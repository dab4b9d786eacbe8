"""Members who propose and vote from the command line."""

from __future__ import annotations

import pytest

from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner, create_cli_runners
from tests.support.voting import accept_nominations, advance_time

NAMES = ("anna", "bert", "carl", "dora")


@pytest.fixture
def members(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> dict[str, NetworkCliRunner]:
    return dict(zip(NAMES, create_cli_runners(net, monkeypatch, *NAMES), strict=True))


def open_poll(net: InMemoryCoop, member: NetworkCliRunner, *args: str, closes: str = "5s") -> str:
    """Submit a proposal, wait for voting to open and return the poll ID prefix."""
    output = member.run_ok("vote", "propose", *args, "--closes", closes)
    advance_time(net, 1)
    poll = output.splitlines()[-1][:8]
    if "--elect" in args:
        accept_nominations(net, poll)
    return poll
