"""How a check waits, fails or gives up."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from tests.conformance.reference.encoding import RejectionError

T = TypeVar("T")
TIMEOUT_S = 60
"""Generous, because only a failing check waits this long."""


class ViolationError(Exception):
    """The node broke `requirement` or, by default, those of the running check."""

    def __init__(self, detail: str, requirement: str | None = None) -> None:
        super().__init__(detail)
        self.requirement = requirement


class InconclusiveError(Exception):
    """The node did nothing wrong, but gave the check nothing to judge."""


def expect(condition: object, problem: str, requirement: str | None = None) -> None:
    if not condition:
        raise ViolationError(problem, requirement)


@contextmanager
def expect_valid(subject: str, requirement: str | None = None) -> Iterator[None]:
    """Report it as a violation if the reference implementation rejects what the node sent."""
    try:
        yield
    except RejectionError as error:
        cause = "2.1.1" if error.reason == "not_canonical" else requirement
        raise ViolationError(f"{subject} is invalid ({error.reason})", cause) from error


async def wait_for(find: Callable[[], T | None], subject: str, requirement: str | None = None) -> T:
    """Return the first truthy result of `find`. Raises ViolationError after TIMEOUT_S."""
    started = time.monotonic()
    while not (result := find()):
        waited_s = time.monotonic() - started
        expect(waited_s < TIMEOUT_S, f"waited {TIMEOUT_S} s in vain for {subject}", requirement)
        await asyncio.sleep(0.005 + waited_s / 20)
    return result
