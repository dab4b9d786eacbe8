"""A trustee that lies. Run as a module, it is a `coopnode` command whose node does so."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection

from coopnode.node.state.consensus.trustees import TrusteeService
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.secret_ballots.trustees import TrusteeStep
from tests.support.belenios_attacks import falsify

MessageMaker = Callable[[TrusteeService, Transaction, TrusteeStep, bytes], bytes | None]
LIES_VARIABLE = "TEST_TRUSTEE_LIES"
"""Environment variable with comma-separated `method:step` pairs, such as `number:deal`."""
_make_honest_message = TrusteeService.make_message


def make_liar(is_lie: Callable[[TrusteeStep, bytes], bool]) -> MessageMaker:
    """Return a replacement for `TrusteeService.make_message` that lies when `is_lie(step, member ID)`."""

    def make_message(service: TrusteeService, tx: Transaction, step: TrusteeStep, own_id: bytes) -> bytes | None:
        data = _make_honest_message(service, tx, step, own_id)
        return falsify(step, own_id, data) if data is not None and is_lie(step, own_id) else data

    return make_message


def _install(lies: Collection[str]) -> None:
    liar = make_liar(lambda step, _: f"{step.poll.question.method}:{step.secret.step}" in lies)
    TrusteeService.make_message = liar  # type: ignore[method-assign,assignment]


if __name__ == "__main__":
    import runpy

    _install(os.environ[LIES_VARIABLE].split(","))
    runpy.run_module("coopnode", run_name="__main__")
