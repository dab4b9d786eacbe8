"""Types shared by the suites of `make faults`.

A suite checks guarantees within a time budget, and reports the target and the measurement for each.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True, slots=True)
class GuaranteeResult:
    """One guarantee and its measurement."""

    guarantee: str
    """The guarantee as worded in the documentation."""
    target: str
    measured: str
    is_held: bool
    values: Mapping[str, float] = field(default_factory=dict)
    """The measurement as machine-readable numbers."""
    failures: tuple[str, ...] = ()
    """One line per failure, saying how to reproduce it."""
    coverage: float = 1.0
    """Fraction of the required trials that ran. Below 1, a pass is only partial."""

    @property
    def status(self) -> str:
        """A short verdict."""
        if not self.is_held:
            return "NOT HELD"
        return (
            "held"
            if self.coverage >= 1
            else f"held so far, {self.coverage:.1%} tried"
            if self.coverage > 0
            else "not tried"
        )


@dataclass(frozen=True, slots=True)
class SuiteBudget:
    """The time, seed and working directory given to a suite."""

    seconds: float
    """Approximate, since a suite finishes its current trial."""
    seed: int
    """The same seed reproduces the same trials."""
    folder: Path
    """Temporary directory, removed afterwards."""


SuiteFunction = Callable[[SuiteBudget], list[GuaranteeResult]]


@dataclass(frozen=True, slots=True)
class RegisteredSuite:
    """A suite with its name and weight."""

    name: str
    run: SuiteFunction
    weight: int
    """Relative share of the total time."""
