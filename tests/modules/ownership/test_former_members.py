"""Every node's annual report has the same figures for a former member."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.modules.ownership.rpc_schemas import GetAnnualReport
from coopnode.node.state import keystore
from coopnode.shop.treasury.rpc_schemas import GetStatement, GetTreasuryReport
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import MONTH, list_outstanding
from tests.shop.treasury.departures import BILLED, join, preserve, sell_and_leave, transport
from tests.support.key_recovery import start_recovery
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import advance_time

__all__ = ["transport"]


def get_figures(net: InMemoryCoop, name: str) -> list[Any]:
    return [
        net.run_operation(name, rpc(GetStatement), period=MONTH)["currencies"],
        net.run_operation(name, rpc(GetTreasuryReport), period="2027")["currencies"],
        net.run_operation(name, rpc(GetAnnualReport), year="2027")["finances"],
    ]


@pytest.mark.parametrize("name", ["anna", "bert"])
def test_later_member_gets_the_same_figures(transport: FakeTransport, net: InMemoryCoop, name: str) -> None:
    sell_and_leave(transport, name)
    join(net, "dora")
    expected = get_figures(net, "cara")
    assert get_figures(net, "dora") != expected
    preserve(net)
    assert get_figures(net, "dora") == get_figures(net, "cara") == expected
    assert list_outstanding(transport) == BILLED


def test_node_recovered_by_key_gets_the_same_figures(transport: FakeTransport, net: InMemoryCoop) -> None:
    for name in ("dora", "emil"):
        join(net, name)
    sell_and_leave(transport, "bert")
    preserve(net)
    lost = net["anna"].member_id
    net.stop("anna")
    start_recovery(net, "new", lost, "cara", keystore.format_recovery_key(net.recovery_seeds["anna"]))
    net.offline.clear()
    net.connect("new")
    advance_time(net, 8)
    assert get_figures(net, "new") != get_figures(net, "cara")
    preserve(net)
    assert get_figures(net, "new") == get_figures(net, "cara")
