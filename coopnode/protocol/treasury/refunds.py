"""Patronage refunds: the annual surplus, distributed to members equally or by sales or purchases, as voted.

See protocol/spec/treasury.md.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from coopnode.protocol import allocation
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.treasury.sales import BP_SCALE
from coopnode.protocol.treasury.sales_reports import MemberTotals

REFUND_BASIS_PARAMETER, RESERVE_PARAMETER = "refund_basis", "reserve_bp"
"""Policy parameter names."""


@dataclass(frozen=True, slots=True)
class PatronageRefund:
    """How the co-op's annual surplus is divided between the treasury and the members."""

    reserve_minor: int
    """Retained in the treasury."""
    shares: Mapping[bytes, int]
    """The rest of the surplus, by member ID."""


def allocate_surplus(
    surplus_minor: int,
    totals: Mapping[bytes, MemberTotals],
    members: Collection[bytes],
    policy: Mapping[str, PolicyValue],
) -> PatronageRefund:
    """Distribute a surplus among *members*, given the year's sales and purchase *totals* in its currency.

    A loss stays in the treasury. So does a surplus if every member's weight, such as their sales, is zero.
    """
    basis = parameters.get_choice_parameter(policy, REFUND_BASIS_PARAMETER)
    if surplus_minor <= 0 or basis == "none" or not members:
        return PatronageRefund(surplus_minor, {})
    member_ids = sorted(members)
    weights = [max(0, _get_weight(basis, totals.get(member_id, MemberTotals()))) for member_id in member_ids]
    if not any(weights):
        return PatronageRefund(surplus_minor, {})
    distributable_minor = (
        surplus_minor - surplus_minor * parameters.get_int_parameter(policy, RESERVE_PARAMETER) // BP_SCALE
    )
    shares = allocation.allocate_by_weight(distributable_minor, weights)
    return PatronageRefund(
        surplus_minor - distributable_minor,
        {member_id: share for member_id, share in zip(member_ids, shares, strict=True) if share},
    )


def _get_weight(basis: str, totals: MemberTotals) -> int:
    match basis:
        case "sales":
            return totals.patronage_sales_minor
        case "purchases":
            return totals.patronage_purchases_minor
        case "trade":
            return totals.patronage_sales_minor + totals.patronage_purchases_minor
        case _:
            return 1  # equal shares
