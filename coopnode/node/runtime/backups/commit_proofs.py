"""Proof that a copy of the shop has really had a commit of its backup, so that an old disk cannot hide later ones.

The commits of a generation reveal a hash chain backward, as Lamport's one-time passwords do (RFC 2289). The database
keeps the latest value, from which all earlier ones follow, and no later one. The rest of the chain is only in memory.

A proof is the commit's number in two bytes and its value, so a later proof compares as greater.
See protocol/spec/backups.md §6.
"""

from __future__ import annotations

import hashlib

MAX_COMMITS = 16_384
"""Per generation."""
VALUE_BYTES = 16
_NUMBER_BYTES = 2


class ProofChain:
    """The proofs for the commits of one generation, from a random *seed* of VALUE_BYTES."""

    def __init__(self, seed: bytes) -> None:
        values = [seed]
        while len(values) < MAX_COMMITS:
            values.append(_derive_previous(values[-1]))
        self._values = b"".join(reversed(values))

    def get_proof(self, number: int) -> bytes:
        """Return the proof for a commit, counting from 0 to below MAX_COMMITS."""
        start = number * VALUE_BYTES
        return number.to_bytes(_NUMBER_BYTES) + self._values[start : start + VALUE_BYTES]


def implies(proof: bytes, earlier: bytes) -> bool:
    """Return whether *proof* is for the same commit as *earlier*, or for a later one of its generation.

    *earlier* is empty for a commit that has no proof, such as one by release 0.3, and anything implies that.
    """
    if not earlier:
        return True
    steps = _get_number(proof) - _get_number(earlier)
    value = proof[_NUMBER_BYTES:]
    for _ in range(steps):
        value = _derive_previous(value)
    return steps >= 0 and value == earlier[_NUMBER_BYTES:]


def is_next(proof: bytes, previous: bytes) -> bool:
    """Return whether *proof* is for the commit after *previous*, which only the run that wrote that can make."""
    return _get_number(proof) == _get_number(previous) + 1 and implies(proof, previous)


def _get_number(proof: bytes) -> int:
    return int.from_bytes(proof[:_NUMBER_BYTES])


def _derive_previous(value: bytes) -> bytes:
    return hashlib.sha256(value).digest()[:VALUE_BYTES]
