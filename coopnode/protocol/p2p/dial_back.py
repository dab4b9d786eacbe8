"""Dial-back: a node asks other members to connect to one of its URLs, to learn whether that URL works.

Modeled on libp2p's AutoNAT. See protocol/spec/transport.md section 2.
"""

import hashlib
from collections.abc import Iterable
from enum import StrEnum
from typing import Annotated, ClassVar

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.limits import DIAL_BACK_QUORUM, MAX_ENDPOINT_BYTES
from coopnode.protocol.p2p.message_fields import U32

SECRET_BYTES = 16
PROOF_LABEL = b"coopnode/dial-back/1"


class DialBackOutcome(StrEnum):
    """What a member reports after being asked to dial back."""

    REACHED = "reached"
    FAILED = "failed"
    """Nobody answered at the URL, or another node did."""
    OTHER_ADDRESS = "other_address"
    """The URL was not dialed, because it does not lead to the address that the request came from."""
    DECLINED = "declined"
    """The member cannot tell, or is at its rate limit."""


class DialBackRequest(Struct, frozen=True):
    """Request to open a channel to `url` and check that the node there knows `secret`."""

    request: Annotated[int, U32]
    url: Annotated[str, validation.text(1, MAX_ENDPOINT_BYTES)]
    secret: Annotated[bytes, validation.binary(SECRET_BYTES)]
    number: ClassVar[int] = 32


class DialBackResponse(Struct, frozen=True):
    """The result of a dial-back. `outcome` is a `DialBackOutcome` value."""

    request: Annotated[int, U32]
    outcome: Annotated[str, validation.one_of(*(outcome.value for outcome in DialBackOutcome))]
    number: ClassVar[int] = 33


def compute_dial_back_proof(secret: bytes, handshake_hash: bytes, *, is_dialer: bool) -> bytes:
    """Return the message with which one end of a `dial-back` channel proves that it knows a request's secret.

    The handshake hash makes the proof useless on any other channel, and the role prevents echoing it.
    """
    return hashlib.sha256(PROOF_LABEL + secret + handshake_hash + (b"dialer" if is_dialer else b"listener")).digest()


class DialBackVerdict(Struct, frozen=True):
    """What the outcomes from several members say about a URL."""

    is_reachable: bool | None
    """None if every member declined."""
    has_quorum: bool
    """Whether enough members agree that a single one cannot have decided the result."""


def tally_outcomes(outcomes: Iterable[DialBackOutcome]) -> DialBackVerdict:
    """Combine the outcomes from different members by majority.

    A tie counts as reachable: the requester has seen each successful dial-back arrive, but must take failures on trust.
    """
    answers = [outcome is DialBackOutcome.REACHED for outcome in outcomes if outcome is not DialBackOutcome.DECLINED]
    reached = answers.count(True)
    failed = answers.count(False)
    return DialBackVerdict(reached >= failed if answers else None, max(reached, failed) >= DIAL_BACK_QUORUM)
