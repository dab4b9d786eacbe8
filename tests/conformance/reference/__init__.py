"""Reference implementation of the protocol, written from the specification alone.

It is deliberately simple and shares no code with the product, so it serves as an independent check. `OPERATIONS` maps a
vector's `op` to a function from its `in` to its `out`. Invalid input raises `RejectionError`.
"""

from __future__ import annotations

from collections.abc import Callable

from tests.conformance.reference import (
    backups,
    ballot_lists,
    belenios,
    blocks,
    catalog,
    channel,
    encoding,
    goal_rooms,
    identity,
    messaging,
    orders,
    polls,
    promotions,
    state,
    state_proofs,
    tally,
    trade_accounts,
    treasury,
    tunnel,
    wire,
)
from tests.conformance.reference.encoding import RejectionError, VectorInput, VectorOutput

__all__ = ["OPERATIONS", "RejectionError"]

OPERATIONS: dict[str, Callable[[VectorInput], VectorOutput]] = {
    name.removeprefix("op_"): function
    for module in (
        encoding,
        identity,
        catalog,
        channel,
        wire,
        state,
        blocks,
        state_proofs,
        tally,
        polls,
        promotions,
        ballot_lists,
        belenios,
        messaging,
        orders,
        trade_accounts,
        goal_rooms,
        treasury,
        tunnel,
        backups,
    )
    for name, function in vars(module).items()
    if name.startswith("op_")
}
