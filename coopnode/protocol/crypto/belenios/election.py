"""Questions and the election description, whose fingerprint binds every proof to one poll of one co-op."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from functools import cached_property

from msgspec import Struct

from coopnode.protocol.crypto.belenios.group import GROUP_NAME, format_points
from coopnode.protocol.crypto.belenios.serialization import dump_json, hash_base64
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_OPTIONS

MAX_HISTOGRAM_VALUES = 31
_BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
_UUID_LENGTH = 22


class Question(Struct, frozen=True):
    """What a ballot can say. Abstaining is always possible and is not one of the `answers`."""

    answers: tuple[str, ...]
    """Labels. Choices and totals refer to answers by their index."""
    is_approval: bool
    """Whether a voter selects any number of answers, including none, instead of exactly one."""

    @property
    def ciphertext_count(self) -> int:
        """The number of ciphertexts in a ballot: one for abstention, then one for each answer."""
        return 1 + len(self.answers)


def make_yes_no_question() -> Question:
    """Return the question whose answer 0 is yes and whose answer 1 is no."""
    return Question(("yes", "no"), is_approval=False)


def make_approval_question(options: Sequence[str]) -> Question:
    """Return a question for approving any of 1 to MAX_OPTIONS options. Raises ProtocolError (out_of_range)."""
    _check_answer_count(len(options), MAX_OPTIONS)
    return Question(tuple(options), is_approval=True)


def make_histogram_question(values: Sequence[int]) -> Question:
    """Return a question for choosing one of 1 to MAX_HISTOGRAM_VALUES numbers. Raises ProtocolError (out_of_range)."""
    _check_answer_count(len(values), MAX_HISTOGRAM_VALUES)
    return Question(tuple(map(str, values)), is_approval=False)


def _check_answer_count(count: int, limit: int) -> None:
    if not 1 <= count <= limit:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"this secret vote needs 1 to {limit} answers, not {count}")


class Election(Struct, frozen=True, dict=True):
    """Everything that a voter needs to make a ballot."""

    coop_id: bytes
    poll_id: bytes
    question: Question
    public_key: bytes
    """From `key_generation.derive_election_key`."""

    @cached_property
    def uuid(self) -> str:
        """The Belenios identifier: 22 Base58 characters derived from the co-op ID and the poll ID."""
        digest = hashlib.sha256(self.coop_id + self.poll_id).digest()
        return "".join(_BASE58[byte % len(_BASE58)] for byte in digest[:_UUID_LENGTH])

    @cached_property
    def description(self) -> str:
        """The Belenios `election` structure as JSON."""
        answers = self.question.answers
        question: dict[str, object]
        if self.question.is_approval:
            question = {"answers": answers, "blank": True, "min": 0, "max": len(answers)}
        else:
            question = {"answers": ("abstain", *answers), "min": 1, "max": 1}
        return dump_json(
            {
                "version": 1,
                "description": f"co-op {self.coop_id.hex()}",
                "name": f"poll {self.poll_id.hex()}",
                "group": GROUP_NAME,
                "public_key": format_points(self.public_key),
                "questions": [{**question, "question": ""}],
                "uuid": self.uuid,
            }
        )

    @cached_property
    def fingerprint(self) -> str:
        """The SHA-256 of the description in Base64, as Belenios shows it."""
        return hash_base64(self.description)
