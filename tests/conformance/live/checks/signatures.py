"""Checks of encoding, signatures and statements (core.md §2 and §3)."""

from __future__ import annotations

import os
from contextlib import suppress

from tests.conformance.live.buyer import Buyer
from tests.conformance.live.checks import Phase, check
from tests.conformance.live.expectations import expect
from tests.conformance.live.members import corrupt
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.reference.encoding import L
from tests.conformance.reference.hpke import derive_public_key


@check("2.1.1", "2.4.1", "3.6.2", phase=Phase.REVIEW)
async def own_statements(node: NodeUnderTest) -> None:
    """Its statements are canonical and signed, and no two have the same slot and revision."""
    versions = [(statement["slot_id"], statement["order"]) for statement in node.list_statements()]
    expect(len(set(versions)) == len(versions), "two statements have one slot, epoch and revision", "3.6.2")


@check("2.1.2")
async def invalid_encoding(node: NodeUnderTest) -> None:
    """Rejects signed packets that are truncated, overlong or not canonical."""
    buyer = await Buyer.create(node)
    body = buyer.seal(buyer.write())[64:]
    long_form = b"\xde\x00" + bytes([body[0] & 15]) + body[1:]
    for reason, invalid in {"truncated": body[:-1], "trailing": body + b"\0", "not_canonical": long_form}.items():
        await buyer.expect_verdict(buyer.member.sign("envelope", invalid), "an invalid encoding", reason)


@check("2.1.5")
async def other_format(node: NodeUnderTest) -> None:
    """Rejects a message of format 2 for its version, not its shape."""
    buyer = await Buyer.create(node)
    await buyer.expect_verdict(buyer.seal(buyer.write(v=2, thread=None)), "format 2", "wrong_version")


@check("2.3.2")
async def malleable_signature(node: NodeUnderTest) -> None:
    """Rejects a signature with L added to S."""
    buyer = await Buyer.create(node)
    packet = buyer.seal(buyer.write())
    scalar = (int.from_bytes(packet[32:64], "little") + L).to_bytes(32, "little")
    await buyer.expect_verdict(packet[:32] + scalar + packet[64:], "an S above L", "bad_signature")


@check("2.4.1")
async def other_context(node: NodeUnderTest) -> None:
    """Rejects a packet that was signed in another context."""
    buyer = await Buyer.create(node)
    packet = buyer.member.sign("receipt", buyer.seal(buyer.write())[64:])
    await buyer.expect_verdict(packet, "a signature from another context", "bad_signature")


@check("3.1.1")
async def forged_key_change(node: NodeUnderTest) -> None:
    """Refuses a peer whose key change has a forged signature."""
    thief = (await node.take_member()).with_next_key()
    thief.log[-1] = corrupt(thief.log[-1])
    await node.dial(b"gossip")  # A node that is down refuses everyone.
    with suppress(ConnectionError):
        session = await node.authenticate(thief)
        expect(not await session.is_served(), "it served a peer with a forged identity statement")


@check("3.6.1")
async def superseded_contact(node: NodeUnderTest) -> None:
    """Keeps using a buyer's current contact when an older one arrives."""
    buyer = await Buyer.create(node)
    old_key = derive_public_key(os.urandom(32))
    old_contact = node.coop.sign_contact(buyer.member, endpoints=[buyer.listener.url], encryption_key=old_key)
    await buyer.publish_contact()
    await node.coop.publish(old_contact)
    await (await node.get_session()).is_alive()
    await buyer.get_quote()


@check("3.4.3")
async def voided_contact(node: NodeUnderTest) -> None:
    """Discards a contact that a key change voids, although its epoch is higher than the replacement's."""
    buyer = await Buyer.create(node)
    await buyer.publish_contact(epoch=9, encryption_key=derive_public_key(os.urandom(32)))
    await buyer.change_key()
    await buyer.publish_contact()
    await buyer.get_quote()
