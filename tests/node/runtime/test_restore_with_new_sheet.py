"""A shop loses its recovery sheet, and is then restored from a backup that is older than the vote on the new one."""

from __future__ import annotations

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import ReplaceRecoverySheet, RotateKey
from coopnode.node.runtime.rpc_schemas import VerifyRecoverySheet
from coopnode.node.state.publisher import PublisherPhase
from tests.support.backed_up_node import BackedUpNode, patient_rounds, shop
from tests.support.network import wait_until

__all__ = ["patient_rounds", "shop"]

pytestmark = pytest.mark.on_file


@pytest.mark.parametrize(("name", "has_rotated"), [("anna", False), ("cora", False), ("cora", True)])
async def test_shop_sells_again(shop: BackedUpNode, name: str, has_rotated: bool) -> None:
    """Anna founded the co-op, so she has no invitation. Cora's leads to addresses that are out of use."""
    cluster = shop.cluster
    lost = cluster[name]
    await lost.add_listing("1", "Bread")
    sheet = (await lost.node.execute(ReplaceRecoverySheet())).recovery_key
    await lost.node.continuous_backup.run_round()
    await wait_until(lambda: not lost.context.keys.is_sheet_pending)
    await wait_until(lambda: not any(live.context.require_state().polls for live in cluster.nodes.values()))
    if has_rotated:
        await lost.node.execute(RotateKey())
    await cluster.stop(name)
    for other in list(cluster.nodes):
        await cluster.restart(other)

    await shop.restore(sheet=sheet)
    restored = await cluster.start(shop.target.path.name)

    await wait_until(lambda: restored.phase in (PublisherPhase.READY, PublisherPhase.HALTED))
    await restored.add_listing("2", "Cake")
    assert restored.context.publisher.halt_reason is None
    member_id = restored.context.member_id
    await wait_until(lambda: cluster["bert"].get_roots()[member_id] == restored.get_roots()[member_id])


async def test_sheet_fails_its_test_while_it_cannot_restore(shop: BackedUpNode) -> None:
    await shop.cluster.stop("cora")
    sheet = (await shop.anna.node.execute(ReplaceRecoverySheet())).recovery_key
    await shop.back_up()
    with pytest.raises(NodeError, match="vote has ended"):
        await shop.restore(sheet=sheet)
    with pytest.raises(NodeError, match="only once it has taken effect"):
        await shop.anna.node.execute(VerifyRecoverySheet(sheet))
