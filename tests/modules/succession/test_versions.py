"""Moving to a successor whose rules a node does not support."""

from __future__ import annotations

import pytest

from coopnode.common.errors import NodeError
from coopnode.modules.succession import operations as succession
from coopnode.modules.succession.rpc_schemas import CreateSuccessor
from coopnode.protocol.governance import invitation
from tests.node.state.consensus.activation import ACTIVATION, outdated
from tests.support.members import InMemoryCoop
from tests.support.voting import run_poll

__all__ = ["outdated"]


pytestmark = pytest.mark.batch


@pytest.mark.usefixtures("outdated")
def test_node_left_behind_cannot_move_to_a_successor_with_the_new_rules(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_poll(net, {"anna": "yes"}, effect=ACTIVATION)
    code = invitation.parse_invitation(net.create_invitation("anna"))
    scheduled = []
    monkeypatch.setattr(
        "coopnode.modules.succession.handover.schedule_handover", lambda _, genesis, __: scheduled.append(genesis)
    )
    net.run_operation("anna", succession.create_successor, CreateSuccessor())
    with pytest.raises(NodeError, match="rules version 2"):
        net.run_operation("emil", succession.join_successor, scheduled[0], code)
