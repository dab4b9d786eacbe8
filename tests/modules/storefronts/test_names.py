"""Neither a shop nor its storefront may take another member's name."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.storefronts.rpc_schemas import SetStorefront
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.runtime.rpc_schemas import SetProfile
from tests.support.member_names import rename
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch


def test_own_node_refuses_a_taken_name(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    rename(net, "anna", "Valley Shop")
    for name in ("Va1ley-Shop", "anna"):  # The old name stays reserved.
        rename(net, "bert", name)
        assert len(net["cora"].context.require_state().names[net["bert"].member_id]) == 1
        assert "could be mistaken for the member 'Valley Shop'" in get_warnings(net, "bert")[0]
        with pytest.raises(InvalidInputError, match="could be mistaken"):
            net.run_operation("bert", rpc(SetProfile), profile={"name": name})
        with pytest.raises(InvalidInputError, match="could be mistaken"):
            net.run_operation("bert", rpc(SetStorefront), name=name)


def get_warnings(net: InMemoryCoop, member: str) -> list[str]:
    return [alert.text for alert in net[member].context.database.read(get_alerts, net[member].context)]
