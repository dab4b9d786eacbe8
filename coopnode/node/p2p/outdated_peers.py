"""Withhold gossip that a node left behind would take for a forgery. See protocol/spec/versions.md §4.

Such a node misses the votes that replace keys. Release 0.3 bans a peer that relays a signature by a key that it lacks,
and would thus cut itself off from every member.
"""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.protocol.catalog.head import decode_head
from coopnode.protocol.governance.statements import decode_statement
from coopnode.protocol.p2p import messages


def withhold_unverifiable(
    coop: LocalCoopView, own_id: bytes, peer: bytes, message: messages.WireMessage
) -> messages.WireMessage:
    """Return *message* without other members' items whose keys rest on a vote, if the peer is left behind."""
    if coop.state.get_supported_version(peer) >= coop.state.rules_version:
        return message

    def can_verify(author: bytes, epoch: int) -> bool:
        identity = coop.get_identity(author)
        # A peer that lacks our own key refuses the handshake anyway.
        return author == own_id or identity is None or not identity.needs_vote_for_epoch(epoch)

    def can_verify_head(data: bytes) -> bool:
        head = decode_head(data)
        return can_verify(head.stream.member_id, head.version.epoch)

    def can_verify_statement(data: bytes) -> bool:
        statement = decode_statement(data)
        return can_verify(statement.member_id, statement.epoch)

    match message:
        case messages.PushMessage() | messages.ChangesResponse() | messages.ItemsResponse():
            return replace(
                message,
                heads=list(filter(can_verify_head, message.heads)),
                statements=list(filter(can_verify_statement, message.statements)),
            )
        case messages.DeltaResponse() if message.head and not can_verify_head(message.head):
            return messages.DeltaResponse(message.request, None, [])
        case messages.TrieResponse() if message.head and not can_verify_head(message.head):
            return messages.TrieResponse(message.request, None, b"", [])
    return message
