"""Invitation codes: the co-op ID, a signed invitation and bootstrap endpoints as one line of text.

The co-op ID is the joining node's trust anchor; everything else is verified against it. See protocol/spec/consensus.md.
"""

from __future__ import annotations

import base64
import binascii

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import INVITATION, SignedStatement
from coopnode.protocol.limits import KIB, MAX_ENDPOINT_BYTES, MAX_ENDPOINTS, MAX_SIGNED_BYTES

SCHEME = "coopnode:"
_ROW: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("coop", validation.binary(32)),
    ("invitation", validation.blob(65, MAX_SIGNED_BYTES)),
    ("endpoints", validation.array(validation.text(1, MAX_ENDPOINT_BYTES), 0, MAX_ENDPOINTS)),
)


class InvitationCode(Struct, frozen=True):
    """A decoded invitation code. Its validity is checked by the co-op on admission."""

    coop_id: bytes
    statement: SignedStatement
    endpoints: tuple[str, ...]


def format_invitation(invitation: InvitationCode) -> str:
    """Format an invitation as one line that is safe to send by email or chat."""
    row = [1, invitation.coop_id, invitation.statement.signed.to_bytes(), list(invitation.endpoints)]
    return SCHEME + base64.urlsafe_b64encode(encode(row)).decode().rstrip("=")


def parse_invitation(text: str) -> InvitationCode:
    """Parse an invitation code, ignoring whitespace.

    Raises ProtocolError (malformed, not_canonical), or if the contained statement is invalid.
    """
    compact = "".join(text.split())
    if not compact.startswith(SCHEME) or len(compact) > 64 * KIB:
        raise ProtocolError(RejectionReason.MALFORMED, f"an invitation must start with '{SCHEME}'")
    payload = compact[len(SCHEME) :]
    try:
        # Not `altchars`, whose treatment of "+" and "/" depends on the Python version.
        data = base64.b64decode(payload.replace("-", "+").replace("_", "/") + "=" * (-len(payload) % 4), validate=True)
    except (binascii.Error, ValueError) as error:
        raise ProtocolError(
            RejectionReason.MALFORMED, "the invitation is damaged: copy the entire text again"
        ) from error
    if base64.urlsafe_b64encode(data).decode().rstrip("=") != payload:
        # Reject alternative encodings of the same bytes: unused trailing bits, padding or the standard alphabet.
        raise ProtocolError(RejectionReason.NOT_CANONICAL, "the invitation is damaged: copy the entire text again")
    row = validation.check_row(decode(data, 48 * KIB), _ROW)
    return InvitationCode(row[1], statements.decode_statement_as(row[2], INVITATION), tuple(row[3]))
