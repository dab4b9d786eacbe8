"""Who shares a surplus that is distributed equally."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import SupportMember
from coopnode.shop.treasury.reports import compute_refunds
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry
from tests.node.governance.admissions import coop, invite, wait
from tests.shop.treasury.treasury_coop import appoint_treasurer, set_policy
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

__all__ = ["coop"]
YEAR_MINUTES = 365 * 24 * 60


@pytest.mark.parametrize(
    ("is_supported", "is_next_year", "shares"),
    [(False, False, [4_000] * 3), (True, False, [3_000] * 4), (True, True, [4_000] * 3)],
)
def test_newcomer_shares_only_with_support_and_from_their_first_year(
    coop: InMemoryCoop, is_supported: bool, is_next_year: bool, shares: list[int]
) -> None:
    set_policy(coop, "refund_basis", "equal")
    appoint_treasurer(coop, "anna")
    coop.run_operation("anna", rpc(RecordJournalEntry), kind="contribution", amount="150")
    coop.clock.tick(is_next_year * YEAR_MINUTES)
    wait(coop)
    invite(coop, "dora", by="bert")
    if is_supported:
        coop.run_operation("cora", rpc(SupportMember), member=coop["dora"].member_id.hex())
    wait(coop)
    context = coop["anna"].context
    assert list(context.database.read(compute_refunds, context, 2027, "EUR").values()) == shares
