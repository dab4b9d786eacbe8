"""How far a secret poll has come, as recorded in the co-op state. See protocol/spec/secret-ballots.md."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct

MIN_TRUSTEES = 3


class SecretStep(StrEnum):
    """The steps of a secret poll, in order. In each but `VOTE` and `DONE`, every trustee publishes one message."""

    KEYS = "keys"
    """The tellers publish fresh keys. Those who do become the trustees."""
    COMMIT = "commit"
    """The trustees commit to their polynomials by hash, so that the last dealer cannot bias the election key."""
    DEAL = "deal"
    """The trustees publish their commitments and an encrypted share for each trustee."""
    CONFIRM = "confirm"
    """The trustees publish their verification keys, or complain about a share."""
    VOTE = "vote"
    DECRYPT = "decrypt"
    DONE = "done"


KEY_GENERATION_STEPS = (SecretStep.KEYS, SecretStep.COMMIT, SecretStep.DEAL, SecretStep.CONFIRM)
TRUSTEE_STEPS = (*KEY_GENERATION_STEPS, SecretStep.DECRYPT)


class SecretProgress(Struct, frozen=True, array_like=True):
    """The part of a poll's state that only secret polls have. The co-op state stores the fields in this order."""

    values: tuple[int, ...]
    """The numbers that a ballot can choose from, ascending; empty unless the poll is numeric."""
    deadline_ms: int
    """When the current step may end without the missing trustees; 0 if the trustees have nothing to do."""
    attempt: int = 0
    """Number of times that key generation has started over."""
    excluded: tuple[bytes, ...] = ()
    """Trustees of earlier attempts that lied or missed a deadline, the most recent last."""
    step: SecretStep = SecretStep.KEYS
    trustees: tuple[bytes, ...] = ()
    """Sorted member IDs. A trustee's index in the cryptography is its position."""
    message_ids: tuple[tuple[bytes, ...], ...] = ()
    """For each finished step of this attempt, the IDs of the trustees' messages, ordered by trustee."""
    public_key: bytes = b""
    verification_keys: tuple[bytes, ...] = ()
    period_ms: int = 0
    """The voting period, kept in case the vote must be held again."""
    ballots_hash: bytes = b""
    voted: bytes = b""
    """The count's voter bitmap."""
    encrypted_sum: bytes = b""
    """The sum of the counted ballots: the only ciphertext that the trustees ever decrypt."""

    @property
    def threshold(self) -> int:
        """How many trustees it takes to decrypt: more than half."""
        return len(self.trustees) // 2 + 1

    @property
    def voter_count(self) -> int:
        """The number of counted ballots."""
        return int.from_bytes(self.voted, "big").bit_count()

    @property
    def is_generating_key(self) -> bool:
        """Whether voting still waits for the election key."""
        return self.step in KEY_GENERATION_STEPS

    def names_message(self, statement_id: bytes) -> bool:
        """Return whether a block has made this trustee message part of the current attempt."""
        return any(statement_id in ids for ids in self.message_ids)
