"""The wire messages with which a member extends their backup at a connected holder. See protocol/spec/backups.md §4."""

from enum import StrEnum
from typing import Annotated, ClassVar

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.p2p.message_fields import U32, U64

MAX_APPEND_BYTES = 64 * 1_024
"""More goes through the HTTP tunnel, so that gossip does not wait for it."""


class AppendOutcome(StrEnum):
    """What a holder has done with appended bytes."""

    STORED = "stored"
    CONFLICT = "conflict"
    """The name or the offset is wrong."""
    FULL = "full"


class BackupRequest(Struct, frozen=True):
    """Request to append `data` to one of the sender's logs, whose size must be `offset`."""

    request: Annotated[int, U32]
    log: Annotated[str, validation.text(33, 33)]
    offset: Annotated[int, U64]
    data: Annotated[bytes, validation.blob(1, MAX_APPEND_BYTES)]
    number: ClassVar[int] = 38


class BackupResponse(Struct, frozen=True):
    """The result of an append, sent once the data is durable. `outcome` is an `AppendOutcome` value."""

    request: Annotated[int, U32]
    outcome: Annotated[str, validation.one_of(*(outcome.value for outcome in AppendOutcome))]
    number: ClassVar[int] = 39
