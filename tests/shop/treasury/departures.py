"""A member who sells and then leaves the co-op."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.treasury.former_members import preserve_accounts
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import ANVIL, buy_anvil
from tests.shop.treasury.treasury_coop import publish_all_accounts
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import advance_time

BILLED = [118_000, -119_000]


@pytest.fixture
@set_up_once
def transport(net: InMemoryCoop) -> FakeTransport:
    net.create_coop("anna", "bert", "cara", policy={"central_billing": "yes", "refund_basis": "trade", "fee_bp": 100})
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
