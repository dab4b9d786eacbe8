"""Every node bills a former member alike. Anna sells bert an anvil for 1,190 EUR, with a fee of 10 EUR."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from coopnode.modules.ownership.rpc_schemas import GetAnnualReport
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state import keystore
from coopnode.protocol.catalog import countersignatures
from coopnode.shop.treasury.former_members import preserve_accounts
from coopnode.shop.treasury.rpc_schemas import GetStatement, GetTreasuryReport
from coopnode.shop.treasury.tasks import preserve_former_accounts
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import ANVIL, MONTH, buy_anvil, list_outstanding, pass_days, request_proof
from tests.shop.treasury.raw_records import get_record_keys, publish_rows
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts
from tests.support.key_recovery import start_recovery
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import advance_time

BILLED = [118_000, -119_000]


@pytest.fixture
def transport(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> FakeTransport:
    set_initial_policy(monkeypatch, {"central_billing": "yes", "refund_basis": "trade", "fee_bp": 100})
    net.create_coop("anna", "bert", "cara")
    transport = FakeTransport(net)
    transport.publish_contacts()
    net.run_operation("anna", rpc(AddListing), sku="anvil", listing=ANVIL, quantity_milli=100_000)
    return transport


def sell_and_leave(transport: FakeTransport, name: str) -> None:
    buy_anvil(transport, "shipment", "complete")
    publish_all_accounts(transport)
    leave(transport, name)


def leave(transport: FakeTransport, name: str) -> None:
    transport.execute(name, rpc(LeaveCoop))
    transport.net.clock.tick(15 * 24 * 60)
    advance_time(transport.net, 10)


def join(net: InMemoryCoop, name: str) -> None:
    net.create_member(name)
    net.join(name, net.create_invitation("cara"), "cara")
    net.sync_blocks()
    net.connect(name)


def preserve(net: InMemoryCoop) -> None:
    for name in net.get_online_names() * 2:
        net.clock.tick()
        net.run_operation(name, preserve_accounts)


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


@pytest.mark.parametrize("is_tie", [False, True])
def test_one_witness_cannot_rewrite_the_reports(transport: FakeTransport, net: InMemoryCoop, is_tie: bool) -> None:
    if not is_tie:
        join(net, "emil")
    sell_and_leave(transport, "bert")
    [denial] = countersignatures.build_witness_list("member", net["bert"].member_id, [], net.clock.now_us // 1_000)
    publish_rows(net, "anna", (countersignatures.COUNTERSIGNED, *denial))
    join(net, "dora")
    net.run_operation("dora", preserve_accounts)  # sees only the lie, and must not repeat it
    preserve(net)
    assert list_outstanding(transport) == BILLED
    assert bool(net.run_operation("dora", rpc(GetStatement), period=MONTH)["discrepancies"]) == is_tie


@pytest.mark.parametrize(("name", "partner"), [("anna", "bert"), ("bert", "anna")])
def test_unreported_trade_is_pointed_out_and_billed(transport: FakeTransport, name: str, partner: str) -> None:
    buy_anvil(transport, "shipment")
    leave(transport, name)
    transport.net.offline.add(name)
    join(transport.net, "dora")
    transport.net.run_operation("dora", lambda tx, context: context.publish_contact(tx, []))
    appoint_treasurer(transport.net, "dora")
    for _ in range(2):  # the sale accrues, then it is published
        pass_days(transport, 1)
    for reader in (partner, "dora"):
        for request in (GetStatement, GetTreasuryReport):
            [row] = transport.net.run_operation(reader, rpc(request), period=MONTH)["discrepancies"]
            assert "has left the co-op" in row["advice"]
    request_proof(transport, "dora")
    pass_days(transport, 8)
    assert list_outstanding(transport, "dora") == BILLED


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


async def test_node_countersigns_in_the_background(transport: FakeTransport, net: InMemoryCoop) -> None:
    async def run_once(action: Any) -> None:
        net["cara"].context.write(action)
        raise InterruptedError

    sell_and_leave(transport, "bert")
    host: Any = SimpleNamespace(context=net["cara"].context, run_action=run_once)
    with pytest.raises(InterruptedError):
        await preserve_former_accounts(host)
    assert get_record_keys(net, "cara", countersignatures.RECORD_COPIES)
