"""Five members who hold a meeting from the command line."""

from __future__ import annotations

import pytest

from tests.support.member_names import publish_names
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner, create_cli_runners
from tests.support.voting import advance_time

NAMES = ("anna", "bert", "carl", "dora", "emil")
Members = list[NetworkCliRunner]


@pytest.fixture
def members(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> Members:
    runners = list(create_cli_runners(net, monkeypatch, *NAMES))
    publish_names(net)
    return runners


def propose(member: NetworkCliRunner, *args: str) -> str:
    return str(member.run_json("vote", "propose", *args, "--closes", "5s")["id"][:8])


def wait(net: InMemoryCoop, seconds: int) -> None:
    net.clock.tick(seconds / 60)
    advance_time(net, 1)
