"""Five members, and what each has seen decided."""

from __future__ import annotations

import pytest

from tests.support.members import InMemoryCoop
from tests.support.voting import get_coop_state

NAMES = ("anna", "bert", "cora", "dora", "emil", "fine", "gina", "hans")
FIVE = NAMES[:5]
YES = dict.fromkeys(FIVE, "yes")


@pytest.fixture
def five_members(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*FIVE)
    return net


def get_statuses(net: InMemoryCoop, name: str) -> set[str]:
    """Return the distinct statuses that online nodes report for a member."""
    return {get_coop_state(net, observer).members[net[name].member_id].status for observer in net.get_online_names()}


def get_parameter_versions(net: InMemoryCoop, value: str) -> set[tuple[object, int]]:
    """Return the distinct (value, slot) pairs that online nodes have for a policy parameter."""
    return {
        (parameter.value, parameter.slot)
        for parameter in (get_coop_state(net, name).policy_entries[value] for name in net.get_online_names())
    }
