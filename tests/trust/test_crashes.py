"""Nodes that are killed at a few of their fsyncs and sends: `make trust` does it at all of them."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from protocol.head import Version
from tests.node.scenes import Net, signed_head
from tests.trust import failing
from tests.trust.crashes import run_cores
from tests.trust.parts import Allowance
from tests.trust.processes import kill_processes
from tests.trust.watching import build
from tests.trust.working import Said

pytestmark = pytest.mark.skipif(shutil.which("gcc") is None, reason="gcc compiles what sees the writes")
LONG_SECONDS = 150
"""More than it takes: the number of points ends it."""


def test_a_node_that_is_killed_anywhere_has_all_that_it_acknowledged_and_goes_on(tmp_path: Path) -> None:
    found = run_cores(Allowance(LONG_SECONDS, 1, tmp_path), most=8)
    assert (found.is_held, found.values["killed"]) == (True, 8), found.seen
    assert found.values["points"] > 200


def test_a_node_that_speaks_before_it_commits_is_found_out(tmp_path: Path) -> None:
    found = run_cores(Allowance(LONG_SECONDS, 1, tmp_path), most=3, twin="late")
    assert not found.is_held
    assert "node.db is not as promised" in found.seen[0]


@pytest.mark.e2e
def test_a_process_that_is_killed_while_others_talk_to_it_loses_nothing(tmp_path: Path) -> None:
    assert kill_processes(tmp_path, build(tmp_path), LONG_SECONDS, 2, most=1) == (1, [])


def test_a_version_that_is_used_twice_is_found_out(tmp_path: Path) -> None:
    net, said = Net(tmp_path), Said()
    net.found("anna")
    for root in (bytes(32), bytes(32), b"1" * 32):
        assert not said.twice
        said.hear(signed_head(net["anna"], Version(0, 7), state_root=root).signed.to_bytes())
    net.close()
    assert said.twice == ["(0, 7) was used twice"]


def test_an_error_of_the_disk_is_named_and_the_node_goes_on(tmp_path: Path) -> None:
    (found,) = failing.run(Allowance(LONG_SECONDS, 1, tmp_path), most=14)
    assert (found.is_held, found.values["tried"]) == (True, 14), found.seen
