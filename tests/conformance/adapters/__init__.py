"""Adapters that run conformance vectors against `coopnode.protocol`.

`OPERATIONS` maps a vector's `op` to a function from its `in` to its `out`. Invalid input raises `ProtocolError`.
"""

from __future__ import annotations

from collections.abc import Callable

from tests.conformance.adapters import (
    backups,
    base,
    belenios,
    channel,
    goal_rooms,
    governance,
    orders,
    promotions,
    state_proofs,
    treasury,
    tunnel,
)
from tests.conformance.adapters.base import VectorInput, VectorOutput

OPERATIONS: dict[str, Callable[[VectorInput], VectorOutput]] = {
    name.removeprefix("op_"): function
    for module in (
        backups,
        base,
        belenios,
        channel,
        governance,
        state_proofs,
        orders,
        promotions,
        goal_rooms,
        treasury,
        tunnel,
    )
    for name, function in vars(module).items()
    if name.startswith("op_")
}
