"""A member returns after a year, catches up and sees what waits for them."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import ReactivateMembership, RotateKey
from coopnode.node.state.publisher import PublisherPhase
from coopnode.protocol.governance.state import DORMANT
from tests.node.state.consensus.deciding_coop import FIVE, YES, five_members, get_parameter_versions, get_statuses
from tests.support.dashboard import get_tasks
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    assert_quiescent,
    get_coop_state,
    run_poll,
    sync_all,
)

__all__ = ["five_members"]


pytestmark = pytest.mark.batch


def test_member_offline_for_a_year_catches_up_from_blocks(five_members: InMemoryCoop) -> None:
    five_members.publish_listings("emil", {"rye": "Rye bread"})
    five_members.stop("emil")
    others = {name: "yes" for name in FIVE if name != "emil"}
    for month in range(12):
        run_poll(
            five_members,
            others,
            title=f"Month {month}",
            effect={"kind": "set_parameter", "name": "fee_bp", "value": 10 + month},
        )
        five_members.clock.tick(30 * 24 * 60)
    five_members.run_operation("bert", rpc(RotateKey))
    advance_time(five_members, 2)
    five_members.start("emil")
    sync_all(five_members)
    assert get_parameter_versions(five_members, "fee_bp") == {
        (21, get_coop_state(five_members).policy_entries["fee_bp"].slot)
    }
    assert (five_members["emil"].phase, get_statuses(five_members, "emil")) == (PublisherPhase.READY, {DORMANT})
    assert "Restore my voting rights" in get_tasks(five_members["emil"].context)
    five_members.run_operation("emil", rpc(ReactivateMembership))
    run_poll(five_members, YES)
    assert five_members["anna"].get_titles(five_members["emil"]) == {"rye": "Rye bread"}
    assert_chain_consistent(five_members)
    assert_quiescent(five_members)
