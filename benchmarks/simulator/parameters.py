"""Simulation parameters and their validation."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

MAX_NODES = 100_000


class InvalidSimulationError(ValueError):
    """The requested simulation is invalid; the message says why."""


@dataclass(frozen=True, slots=True)
class SimulationParameters:
    """All inputs of a simulation run. Equal parameters give an identical run."""

    scenario: str
    nodes: int = 100
    seed: int = 7
    items: int = 50
    """Number of catalog updates published and measured."""
    warmup_items: int = 50
    """Number of unmeasured catalog updates published first, to build the broadcast tree."""
    interval_ms: int = 200
    """Mean interval between catalog updates."""
    streams: int = 200
    """Maximum number of publishing members; every node keeps the latest catalog head of each in memory."""
    latency_ms: float = 50.0
    """One-way latency between two regions at medium distance."""
    loss: float = 0.001
    """Share of packets that are lost and retransmitted."""
    bandwidth_mbit: float = 20.0
    """Upload bandwidth of each node; 0 means unlimited."""
    commit_ms: float = 4.0
    skew_ms: int = 1_000
    """Maximum clock skew."""
    share: float = 0.0
    """Share of nodes that crash, are Byzantine, churn or are unreachable, depending on the scenario."""
    minutes: float = 1.0
    """Duration of the partition, the churn cycle or the measurement."""
    weeks: int = 52
    """Simulated lifetime of the co-op (`soak` scenario)."""
    stored_heads: int = 1_000
    """Number of signed catalog heads that both nodes store beforehand (`reconnect` scenario)."""
    heads_per_day: float = 24.0
    """Catalog updates that each member publishes per day (`cost` scenario)."""
    members: int = 0
    """Number of members to estimate the cost for; 0 means the number of nodes."""
    kinds: str = ""
    """Comma-separated kinds of Byzantine node; empty means all that need no collusion."""
    lazy: bool = True
    """Whether Plumtree's lazy push is enabled. Disable it to see its effect."""


_BOUNDS: dict[str, tuple[float, float]] = {
    "nodes": (2, MAX_NODES),
    "seed": (0, 2**63),
    "items": (1, 1_000_000),
    "warmup_items": (0, 1_000_000),
    "interval_ms": (1, 3_600_000),
    "streams": (1, 10_000),
    "latency_ms": (0, 10_000),
    "loss": (0, 0.5),
    "bandwidth_mbit": (0, 100_000),
    "commit_ms": (0, 10_000),
    "skew_ms": (0, 24 * 3_600_000),
    "share": (0, 0.99),
    "minutes": (0, 7 * 24 * 60),
    "weeks": (1, 5_200),
    "stored_heads": (1, 100_000),
    "heads_per_day": (0.01, 100_000),
    "members": (0, 1_000_000),
}


def validate_parameters(params: SimulationParameters) -> None:
    """Raise InvalidSimulationError if a parameter is out of range."""
    for name, (minimum, maximum) in _BOUNDS.items():
        if not minimum <= (value := getattr(params, name)) <= maximum:
            label = name.replace("_", " ")
            raise InvalidSimulationError(f"'{label}' must be between {minimum:,} and {maximum:,}, not {value:,}.")


def apply_overrides(params: SimulationParameters, overrides: Mapping[str, Any]) -> SimulationParameters:
    """Return *params* with the non-None *overrides* applied and validated."""
    result = replace(params, **{name: value for name, value in overrides.items() if value is not None})
    validate_parameters(result)
    return result
