"""What is collected from a member who withdraws a purchase and leaves."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.direct_debits.rpc_schemas import GetCollectionPlan
from coopnode.node.state import own_records
from coopnode.shop.treasury.rpc_schemas import MarkStatementPaid
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import (
    MONTH,
    buy_anvil,
    leave,
    list_outstanding,
    pass_days,
    request_proof,
    transport,
)
from tests.shop.treasury.treasury_coop import publish_all_accounts, set_policy
from tests.support.rpc import rpc

__all__ = ["transport"]


def test_withdrawing_a_paid_purchase_and_leaving_brings_nothing_back(transport: FakeTransport) -> None:
    set_policy(transport.net, "central_billing", "yes")
    buy_anvil(transport, "shipment", "complete")
    publish_all_accounts(transport)
    members = [transport.net[name].member_id.hex() for name in ("anna", "bert")]
    for member in reversed(members):
        transport.execute("cara", rpc(MarkStatementPaid), member=member, period=MONTH)
    row = "account", f"202701/EUR/{members[0]}".encode(), None
    transport.net.run_operation("bert", lambda tx, context: own_records.publish_records(tx, context, [row]))
    publish_all_accounts(transport)
    leave(transport, "bert")
    for member in members:
        with pytest.raises(InvalidInputError, match="discrepancy"):
            transport.execute("cara", rpc(MarkStatementPaid), member=member, period=MONTH)
    assert transport.execute("cara", rpc(GetCollectionPlan), period=MONTH)["lines"] == []
    request_proof(transport)
    pass_days(transport, 8)
    assert list_outstanding(transport) == [0, 0]
