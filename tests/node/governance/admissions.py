"""A co-op that invites members and waits for their admission."""

from __future__ import annotations

import pytest

from tests.support.members import InMemoryCoop
from tests.support.voting import advance_time, get_coop_state


@pytest.fixture
def coop(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop("anna", "bert", "cora", policy={"founding_ms": 120_000, "wait_ms": 60_000, "leave_ms": 60_000})
    wait(net)
    return net


def wait(net: InMemoryCoop) -> None:
    net.clock.tick(3)
    advance_time(net, 3)


def invite(net: InMemoryCoop, name: str, by: str) -> None:
    net.create_member(name)
    net.join(name, net.create_invitation(by))
    net.sync_blocks()
    net.connect(name)


def get_status(net: InMemoryCoop, name: str) -> str:
    return get_coop_state(net).members[net[name].member_id].status
