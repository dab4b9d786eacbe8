"""Circuit relay: the URLs and wire messages by which a node behind NAT is reached through another member's node.

See protocol/spec/transport.md, section 3. Message relays, which store direct messages for offline members, are a
separate mechanism; see protocol/spec/core.md §10.4.
"""

import re
from enum import StrEnum
from typing import Annotated, ClassVar

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.limits import CIRCUIT_TOKEN_BYTES

CIRCUIT_PATH = "/circuit"
_CIRCUIT_SUFFIX = re.compile(CIRCUIT_PATH + r"/[0-9a-f]{40}\Z")


def build_circuit_url(relay_url: str, member_id: bytes) -> str:
    """Return the URL that reaches a member through the relay at `relay_url`. It is dialed like any node's URL."""
    return f"{relay_url.rstrip('/')}{CIRCUIT_PATH}/{member_id.hex()}"


def build_accept_url(relay_url: str, member_id: bytes, token: bytes) -> str:
    """Return the WebSocket URL at which a member picks up the caller that the relay announced with `token`."""
    return f"{build_circuit_url(relay_url, member_id)}/accept/{token.hex()}"


def get_direct_url(url: str) -> str:
    """Return the URL of the node that a dialer of `url` connects to: the relay's for a circuit URL, otherwise `url`."""
    return _CIRCUIT_SUFFIX.sub("", url)


def is_circuit_url(url: str) -> bool:
    """Return whether `url` leads through a relay."""
    return get_direct_url(url) != url


class ReservationStatus(StrEnum):
    """Whether a relay holds a reservation for a member, and if not, why."""

    ACCEPTED = "accepted"
    DISABLED = "disabled"
    """The node does not relay: its operator turned that off, or it is not reachable itself."""
    NOT_ALLOWED = "not_allowed"
    """The member is not in good standing."""
    FULL = "full"
    """The relay serves as many members as it is willing to."""
    OVER_QUOTA = "over_quota"
    """The relay has used up its traffic for this month, or the member its share for today."""


class ReserveMessage(Struct, frozen=True):
    """Asks the peer to relay callers to the sender for as long as this session lasts."""

    number: ClassVar[int] = 34


class ReservationMessage(Struct, frozen=True):
    """Answers a `ReserveMessage` with a `ReservationStatus`. Also sent when the relay ends a reservation."""

    status: Annotated[str, validation.one_of(*map(str, ReservationStatus))]
    number: ClassVar[int] = 35


class ReleaseMessage(Struct, frozen=True):
    """Gives up the sender's reservation."""

    number: ClassVar[int] = 36


class CallerMessage(Struct, frozen=True):
    """Announces a caller that waits at the relay. `token` picks it up, once and within CIRCUIT_TOKEN_TTL_MS."""

    token: Annotated[bytes, validation.binary(CIRCUIT_TOKEN_BYTES)]
    number: ClassVar[int] = 37


CircuitMessage = ReserveMessage | ReservationMessage | ReleaseMessage | CallerMessage
