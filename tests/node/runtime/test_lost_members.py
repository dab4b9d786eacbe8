"""For every size and every loss, decisions resume or the report says that too few members remain."""

from __future__ import annotations

import shutil
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.governance.members.rpc_schemas import CallToReconvene
from coopnode.node.governance.rpc_schemas import CreateProposal
from tests.support.liveness import create_coop, get_report
from tests.support.members import BEGIN_US, FakeClock, InMemoryCoop
from tests.support.reconvening import NAMES
from tests.support.rpc import rpc
from tests.support.voting import assert_chain_consistent, cast_ballots, get_coop_state, get_member_name

STEP_MINUTES = 1 / 6
MAX_STEPS = 30


def open_network(path: Path, now_us: int = BEGIN_US) -> closing[InMemoryCoop]:
    """Return a full mesh in which nodes relay nothing, which saves most of the time that ten nodes would take."""
    net = InMemoryCoop(path, FakeClock(now_us))
    net.is_lost = lambda source, target, item: item.author != net[source].member_id
    return closing(net)


def wait_for(net: InMemoryCoop, name: str, table: str) -> None:
    """Advance the clock until a table of the co-op state has an entry."""
    for _ in range(MAX_STEPS):
        if getattr(get_coop_state(net, name), table):
            return
        net.clock.tick(STEP_MINUTES)
        net.run_checks()
    pytest.fail(f"no {table} with {list(net.members)}: {get_report(net, name)}")


def continue_with(net: InMemoryCoop, survivors: list[str]) -> bool:
    """Restart the survivors' nodes and follow the report's advice. Return whether they decided a proposal."""
    for name in survivors:
        net.start(name)
    for index, name in enumerate(survivors[1:], 1):
        net.connect(name, *survivors[:index])
    first = survivors[0]
    proposal = net.run_operation(first, rpc(CreateProposal), title="Carry on?", window_ms=60_000)
    stall = get_report(net, first).stall
    if stall is not None:
        for name in survivors:
            net.run_operation(name, rpc(CallToReconvene))
        if not stall.can_reconvene:
            for _ in range(3):
                net.clock.tick(10)
                net.run_checks()
            assert not get_coop_state(net, first).polls, "a minority must not continue, even if it tries"
            return False
    wait_for(net, first, "polls")
    cast_ballots(net, proposal["id"], **{first: "yes"})
    wait_for(net, first, "outcomes")
    assert [outcome.result for outcome in get_coop_state(net, first).outcomes.values()] == ["passed"]
    assert_chain_consistent(net)
    return True


@pytest.mark.parametrize("size", [2, 3, 4, *(pytest.param(size, marks=pytest.mark.long) for size in range(5, 11))])
def test_every_loss_ends_in_a_decision_or_a_clear_report(tmp_path: Path, size: int) -> None:
    with open_network(tmp_path / "before") as net:
        create_coop(net, *NAMES[:size])
        by_seniority = [get_member_name(net, member_id) for member_id in get_coop_state(net).members.seniors]

    def can_continue(survivors: list[str]) -> bool:
        path = tmp_path / "-".join(survivors)
        for name in survivors:
            shutil.copytree(net.path / name, path / name)
        with open_network(path, net.clock.now_us + 1_000_000) as rest:
            return continue_with(rest, survivors)

    # Losing the seniors first is the worst case: they are the tellers, and the first of them breaks a tie.
    for lost in range(1, size):
        assert can_continue(by_seniority[lost:]) == (2 * lost < size), f"{lost} of {size} lost"
    if size % 2 == 0:
        assert can_continue([by_seniority[0], *by_seniority[size // 2 + 1 :]])
