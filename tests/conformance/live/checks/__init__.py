"""The checks, by chapter of the core. Each has to work alone, and its docstring is what the report says it showed."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import IntEnum, auto

from tests.conformance.live.node import NodeUnderTest

CheckFunction = Callable[[NodeUnderTest], Awaitable[None]]


class Phase(IntEnum):
    """When a check runs."""

    TIMERS = auto()
    """Beside the main phase, since it mostly waits."""
    MAIN = auto()
    VOTING = auto()
    """Alone, since the operator may restart the node to vote."""
    REVIEW = auto()
    """Last, since it judges everything that the node has sent."""


@dataclass(frozen=True)
class Check:
    run: CheckFunction
    requirements: tuple[str, ...]
    phase: Phase
    is_for_sellers: bool


def check(*requirements: str, phase: Phase = Phase.MAIN, sellers: bool = False) -> Callable[[CheckFunction], Check]:
    """Declare a check. With `sellers`, it is of a rule that extensions replace for a full node."""
    return lambda function: Check(function, requirements, phase, sellers)
