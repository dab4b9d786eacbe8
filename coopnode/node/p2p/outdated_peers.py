"""Withhold gossip that a node left behind would take for a forgery. See protocol/spec/versions.md §4.

Such a node misses the votes that replace keys. Release 0.3 bans a peer that relays a signature by a key that it lacks,
and would thus cut itself off from every member.
"""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.protocol.catalog.head import decode_head
from coopnode.protocol.governance.parameters import RULES_VERSION
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import decode_statement
from coopnode.protocol.p2p import messages


def is_left_behind(state: CoopState, connection: PeerConnection) -> bool:
    """Return whether the peer lacks the active rules."""
    activation = state.policy_entries.get(RULES_VERSION)
    if connection.peer is None or activation is None:
        return False
    if state.get_supported_version(connection.peer) < state.rules_version:
        return True
    # The recorded version may come from a thief, or from an upgrade that was undone, and cannot be lowered again.
    # Unlike a node that is merely catching up, release 0.3 reports no neighbors.
    return connection.chain_slot <= activation.slot and not connection.neighbors_hash


def withhold_unverifiable(coop: LocalCoopView, own_id: bytes, message: messages.WireMessage) -> messages.WireMessage:
    """Return *message* without other members' items whose keys rest on a vote."""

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
