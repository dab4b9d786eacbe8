"""A trustee that lies. Run as a module, it is a `coopnode` command whose node does so."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection

from coopnode.node.state.consensus.trustees import TrusteeService
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.belenios.group import SCALAR_BYTES, decode_scalar, encode_scalar
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from coopnode.protocol.governance.secret_ballots.trustees import TrusteeStep

MessageMaker = Callable[[TrusteeService, Transaction, TrusteeStep, bytes], bytes | None]
LIES_VARIABLE = "TEST_TRUSTEE_LIES"
"""Environment variable with comma-separated `method:step` pairs, such as `number:deal`."""
_make_honest_message = TrusteeService.make_message


def falsify(step: TrusteeStep, own_id: bytes, data: bytes) -> bytes:
    """Return a well-formed but false message.

    A false dealing passes every public check, so only the trustee who gets the wrong share can expose it.
    """
    if step.secret.step is SecretStep.DEAL:
        trustees = step.secret.trustees
        victim = (trustees.index(own_id) + 1) % len(trustees)
        start = len(data) - (len(trustees) - victim) * SCALAR_BYTES
    elif step.secret.step is SecretStep.DECRYPT:
        return data[32:64] + data[:32] + data[64:]  # Swaps two decryption factors.
    else:
        start = len(data) - SCALAR_BYTES
    end = start + SCALAR_BYTES
    return data[:start] + encode_scalar(decode_scalar(data[start:end]) + 1) + data[end:]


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
