"""Builders for valid and forged direct messages."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.protocol.messaging import envelopes, messages
from coopnode.protocol.messaging.messages import DirectMessage
from tests.support.members import MemberNode


def make_message(
    author: MemberNode,
    to: MemberNode,
    thread_id: bytes | None,
    body: Mapping[str, Any],
    *,
    number: int = 0,
    read: int = 0,
    kind: str = "order",
    seat: int = 0,
    signer: MemberNode | None = None,
) -> DirectMessage:
    """Build a direct message, in a new thread if `thread_id` is None. `signer` signs instead of the author."""
    context = author.context
    thread_id = thread_id or messages.make_thread_id(kind, author.member_id, to.member_id, context.env.random_bytes(16))
    return messages.sign_direct_message(
        kind,
        body,
        author=messages.make_party_id(author.member_id, seat),
        epoch=0,
        thread_id=thread_id,
        number=number,
        read_counts={messages.make_party_id(to.member_id): read},
        sent_at_ms=context.env.now_ms(),
        salt=context.env.random_bytes(messages.SALT_BYTES),
        coop_id=context.require_coop().coop_id,
        seed=(signer or author).context.keys.signing_seed,
    )


def make_envelope(message: DirectMessage, sender: MemberNode, to: MemberNode, *, receipt: bytes | None = None) -> bytes:
    """Encrypt a message to the recipient's current key and return the encoded envelope."""
    contact = sender.context.database.read(get_contact, to.member_id)
    assert contact is not None
    return envelopes.encrypt_envelope(
        message,
        None,
        member_id=sender.member_id,
        recipient_id=to.member_id,
        public_key=contact.fields["encryption_key"],
        epoch=0,
        coop_id=sender.context.require_coop().coop_id,
        seed=sender.context.keys.signing_seed,
        content_key=sender.context.env.random_bytes(32),
        receipt=receipt,
    ).to_bytes()
