"""Tests that start from a copy of a co-op rely on it being like the original, and independent of other copies."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from tests.support.members import built_once
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.table_dump import dump_tables

pytestmark = pytest.mark.on_file


def open_used_shop(directory: Path) -> OrderEnvironment:
    env = create_environment(directory, auto_accept=False)
    env.buy()
    env.net.clock.tick(minutes=2 * 24 * 60)  # A restart would now begin a grace period.
    return env


def test_copies_continue_exactly_like_the_original(tmp_path: Path) -> None:
    open_copy = built_once(open_used_shop)
    outcomes = []
    for name, open_shop in (("original", open_used_shop), ("first", open_copy), ("second", open_copy)):
        env = open_shop(tmp_path / name)
        with closing(env.net):
            env.send_event("anna", env.buy(), "accept")
            outcomes.append([dump_tables(member.context.database) for member in env.net.members.values()])
    assert outcomes[0] == outcomes[1] == outcomes[2]
