"""Protocol exceptions and rejection reasons.

`InternalError` indicates a bug in our code. `ProtocolError` indicates that input violates a protocol rule. Its `reason`
is the same code in the specification, test vectors, API errors and logs; its `detail` is human-readable.
"""

from __future__ import annotations

from enum import StrEnum


class RejectionReason(StrEnum):
    """Machine-readable code for the rule that was violated."""

    # Encoding
    TOO_LARGE = "too_large"
    TOO_DEEP = "too_deep"
    TRUNCATED = "truncated"
    TRAILING = "trailing"
    MALFORMED = "malformed"
    FORBIDDEN_TYPE = "forbidden_type"
    NOT_CANONICAL = "not_canonical"
    # Shape of decoded values
    WRONG_SHAPE = "wrong_shape"
    OUT_OF_RANGE = "out_of_range"
    WRONG_VERSION = "wrong_version"
    UNKNOWN_KIND = "unknown_kind"
    # Keys and signatures
    BAD_KEY = "bad_key"
    BAD_SIGNATURE = "bad_signature"
    WRONG_COOP = "wrong_coop"
    # Identity
    UNKNOWN_AUTHOR = "unknown_author"
    NOT_SUCCESSOR = "not_successor"
    EPOCH_NOT_FENCED = "epoch_not_fenced"
    IDENTITY_FROZEN = "identity_frozen"
    KEY_REPLACED = "key_replaced"
    NEEDS_VOTE = "needs_vote"
    # Statements
    NOT_MEMBER = "not_member"
    SUPERSEDED = "superseded"
    QUOTA = "quota"
    # Records
    RECORD_KEY = "record_key"
    RECORD_VALUE = "record_value"
    # Trie, chunks and proofs
    CHUNK_MISMATCH = "chunk_mismatch"
    DELTA_MISMATCH = "delta_mismatch"
    ROOT_MISMATCH = "root_mismatch"
    PROOF_MISMATCH = "proof_mismatch"
    # Heads
    STALE = "stale"
    FUTURE = "future"
    EQUIVOCATION = "equivocation"
    # Sessions
    UNEXPECTED_MESSAGE = "unexpected_message"
    UNSOLICITED = "unsolicited"
    TOO_MANY = "too_many"
    TIMED_OUT = "timed_out"
    SAME_NODE = "same_node"
    FORGED = "forged"
    # Blocks and membership
    WRONG_PARENT = "wrong_parent"
    WRONG_SLOT = "wrong_slot"
    WRONG_LEADER = "wrong_leader"
    WRONG_STATE = "wrong_state"
    WRONG_TIME = "wrong_time"
    BAD_ACTION = "bad_action"
    NOT_ENOUGH_FINALS = "not_enough_finals"
    INVITATION_VOID = "invitation_void"
    CRITERIA_UNMET = "criteria_unmet"
    UNKNOWN_CRITERION = "unknown_criterion"
    # Polls
    UNKNOWN_PROPOSAL = "unknown_proposal"
    NOT_ENTITLED = "not_entitled"
    WRONG_CHOICE = "wrong_choice"
    WRONG_METHOD = "wrong_method"
    UNKNOWN_EFFECT = "unknown_effect"
    POLL_CLOSED = "poll_closed"
    COUNT_IN_PROGRESS = "count_in_progress"
    WRONG_COUNT = "wrong_count"
    # Direct messages
    DECRYPTION_FAILED = "decryption_failed"
    WRONG_RELAY = "wrong_relay"
    NOT_A_PARTY = "not_a_party"
    # Orders
    UNKNOWN_EVENT = "unknown_event"
    INVALID_TRANSITION = "invalid_transition"
    QUOTE_MISMATCH = "quote_mismatch"
    TOTAL_MISMATCH = "total_mismatch"
    LIMIT_EXCEEDED = "limit_exceeded"


class InternalError(Exception):
    """A precondition of our own code was violated. This is a bug and should not be handled."""


class ProtocolError(Exception):
    """Input violates a protocol rule. `str()` returns a human-readable message."""

    def __init__(self, reason: RejectionReason, detail: str) -> None:
        super().__init__(detail)
        self.reason = reason
        self.detail = detail

    def __str__(self) -> str:
        return f"{self.detail} ({self.reason.value})"
