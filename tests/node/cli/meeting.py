"""Five members who hold a meeting from the command line."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.member_names import publish_names
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner, open_cli_runners
from tests.support.voting import advance_time

NAMES = ("anna", "bert", "carl", "dora", "emil")
Members = list[NetworkCliRunner]


@pytest.fixture
def members(net: InMemoryCoop) -> Iterator[Members]:
    with open_cli_runners(net, *NAMES) as runners:
        publish_names(net)
        yield runners


def propose(member: NetworkCliRunner, *args: str) -> str:
    return str(member.run_json("vote", "propose", *args, "--closes", "5s")["id"][:8])


def wait(net: InMemoryCoop, seconds: int) -> None:
    net.clock.tick(seconds / 60)
    advance_time(net, 1)
