"""Members who propose and vote from the command line."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner, open_cli_runners
from tests.support.voting import accept_nominations, advance_time

NAMES = ("anna", "bert", "carl", "dora")


@pytest.fixture
def members(net: InMemoryCoop) -> Iterator[dict[str, NetworkCliRunner]]:
    with open_cli_runners(net, *NAMES) as runners:
        yield dict(zip(NAMES, runners, strict=True))


def open_poll(net: InMemoryCoop, member: NetworkCliRunner, *args: str, closes: str = "5s") -> str:
    """Submit a proposal, wait for voting to open and return the poll ID prefix."""
    output = member.run_ok("vote", "propose", *args, "--closes", closes)
    advance_time(net, 1)
    poll = output.splitlines()[-1][:8]
    if "--elect" in args:
        accept_nominations(net, poll)
    return poll
