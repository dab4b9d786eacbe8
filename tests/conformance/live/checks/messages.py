"""Checks of direct messages (core.md §10)."""

from __future__ import annotations

import os
from copy import copy

from tests.conformance.live.buyer import Buyer
from tests.conformance.live.checks import Phase, check
from tests.conformance.live.coop import FETCH, MAX_BYTES, MESSAGES
from tests.conformance.live.expectations import InconclusiveError, expect, wait_for
from tests.conformance.live.members import DAY_MS, corrupt, get_id, now_ms
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.reference.encoding import encode_canonical, sha256
from tests.conformance.reference.messaging import compute_thread


@check("10.1.1")
async def invalid_thread(node: NodeUnderTest) -> None:
    """Rejects a message with a made-up thread or two recipients."""
    buyer = await Buyer.create(node)
    await buyer.expect_verdict(buyer.seal(buyer.write(thread=os.urandom(16))), "a made-up thread", "not_a_party")
    message = buyer.write(to=sorted([node.id + b"\0", node.chain.teller.party]), read=[0, 0])
    await buyer.expect_verdict(buyer.seal(message), "two recipients", "not_a_party")


@check("10.1.2")
async def stolen_thread(node: NodeUnderTest) -> None:
    """Rejects a guest's message that starts a member's thread again."""
    buyer = await Buyer.create(node)
    second_start = buyer.write(author=buyer.member.id + b"\1")
    await buyer.send(buyer.write())
    await buyer.expect_verdict(buyer.seal(second_start), "a second start of a thread", "not_a_party")


@check("10.2.1")
async def private_part(node: NodeUnderTest) -> None:
    """Rejects a message with another private part, and accepts it without any."""
    buyer = await Buyer.create(node)
    private = os.urandom(16) + encode_canonical({})
    message = buyer.write(private=sha256(private))
    await buyer.expect_verdict(buyer.seal(message, corrupt(private)), "another private part", "proof_mismatch")
    await buyer.send(message)


@check("10.3.1", "10.3.2", "10.4.1")
async def exchange(node: NodeUnderTest) -> None:
    """Opens an envelope, signs its receipt, and answers with an envelope that decrypts."""
    await (await Buyer.create_reachable(node)).get_quote()


@check("10.3.3")
async def undecryptable(node: NodeUnderTest) -> None:
    """Rejects an envelope with an unknown key ID, or a random wrapped key or ciphertext."""
    buyer = await Buyer.create(node)
    for name, size in {"key": 8, "wrapped_key": 80, "ciphertext": 100}.items():
        envelope = buyer.seal(buyer.write(), None, **{name: os.urandom(size)})
        await buyer.expect_verdict(envelope, f"a random `{name}`", "decryption_failed")


@check("10.4.2")
async def large_batch(node: NodeUnderTest) -> None:
    """Answers a body that is one byte too large with status 413."""
    response = await node.request(MESSAGES, bytes(MAX_BYTES + 1))
    expect(response.status == "413", f"the body got status {response.status}")


@check("10.4.3")
async def forged_receipt(node: NodeUnderTest) -> None:
    """Delivers a message again after a forged receipt."""
    buyer = await Buyer.create_reachable(node)
    buyer.listener.receipt_signer = buyer.member.with_wrong_key()
    quote = await buyer.get_quote()
    buyer.listener.receipt_signer = None
    await wait_for(lambda: buyer.count_deliveries(quote["id"]) > 1, "another attempt after a forged receipt")


@check("10.4.4", phase=Phase.REVIEW)
async def fetching(node: NodeUnderTest) -> None:
    """Fetches a packet from its relay, and acknowledges it there."""
    if node.chain.teller.id not in (await node.get_contact())["relays"]:
        raise InconclusiveError("it does not name the teller as a relay")
    await wait_for(lambda: not node.coop.teller.stored, "the acknowledgment of a stored packet")


@check("10.4.5", "10.4.6")
async def relay(node: NodeUnderTest) -> None:
    """Stores only verified packets for a member who names it, and hands them out until they are acknowledged."""
    recipient = await node.take_member()
    sender = await Buyer.create(node)
    packet = sender.seal(sender.write(), to=recipient.id)
    await sender.expect_verdict(packet, "a packet for a member who does not name it", "wrong_relay")
    await node.coop.publish(node.coop.sign_contact(recipient, relays=[node.id]))
    await sender.wait_for_verdict(packet, "stored")
    forgery = corrupt(sender.seal(sender.write(), to=recipient.id))
    await sender.expect_verdict(forgery, "a forged packet to relay", "bad_signature")
    for acknowledged in (b"", b"", get_id(packet)):
        stored = await node.post(f"{FETCH}?wait=0", recipient.sign_map("fetch", to=node.id, acknowledged=acknowledged))
        expect(stored == ([] if acknowledged else [packet]), "a fetch did not return what is unacknowledged", "10.4.6")


@check("10.5.1")
async def forged_message(node: NodeUnderTest) -> None:
    """Rejects a forged packet, a forged message and one with another ID."""
    buyer = await Buyer.create(node)
    message = buyer.write()
    await buyer.expect_verdict(corrupt(buyer.seal(message)), "a forged packet", "bad_signature")
    await buyer.expect_verdict(buyer.seal(corrupt(message)), "a forged message", "bad_signature")
    await buyer.expect_verdict(buyer.seal(message, message_id=os.urandom(32)), "another ID", "proof_mismatch")


@check("10.5.2")
async def foreign_message(node: NodeUnderTest) -> None:
    """Rejects a message by someone other than the sender, and one of an unknown kind."""
    buyer = await Buyer.create(node)
    other = await Buyer.create(node)
    await buyer.expect_verdict(buyer.seal(other.write()), "another member's message", "not_a_party")
    thread = compute_thread(os.urandom(8), buyer.member.id, node.id, "sonnet")
    await buyer.expect_verdict(buyer.seal(buyer.write(kind="sonnet", thread=thread)), "a sonnet", "unknown_kind")


@check("10.5.3")
async def former_member(node: NodeUnderTest) -> None:
    """Lets a former member continue a thread, but not start one."""
    buyer = await Buyer.create(node)
    await buyer.send(buyer.write())
    await node.replace_member(buyer.member)
    await buyer.send(buyer.write({"event": "cancel"}))
    again = await Buyer.create(node, buyer.member)
    await again.expect_verdict(again.seal(again.write()), "a former member's new thread", "not_member")


@check("10.5.4")
async def contradiction(node: NodeUnderTest) -> None:
    """Rejects a message that has read too much, and a second one with the same number."""
    buyer = await Buyer.create(node)
    await buyer.send(buyer.write())
    await buyer.expect_verdict(buyer.seal(buyer.write(read=[99])), "a `read` that is too high", "unsolicited")
    await buyer.expect_verdict(buyer.seal(buyer.write(number=0)), "a second message 0", "equivocation")


@check("10.5.5")
async def repetition(node: NodeUnderTest) -> None:
    """Answers a repeated request with a receipt, and no second quote."""
    buyer = await Buyer.create_reachable(node)
    request = buyer.write()
    await buyer.send(request)
    await buyer.wait_for_decision()
    await buyer.send(request)
    await buyer.get_quote()  # Any answer to the repetition comes before this one.
    quotes = [answer for answer in buyer.list_answers() if answer["body"].get("event") == "quote"]
    expect(len(quotes) == 2, f"two requests and a repetition got {len(quotes)} quotes")


@check("10.6.2")
async def gap(node: NodeUnderTest) -> None:
    """Answers a request that overtook a comment as the later of the two."""
    buyer = await Buyer.create_reachable(node)
    await buyer.get_quote()
    comment = buyer.write({"event": "comment", "text": "Delayed"})
    await buyer.send(buyer.write(number=2))
    await buyer.send(comment)
    await buyer.wait_for_decision()


@check("10.7.1")
async def recovery(node: NodeUnderTest) -> None:
    """Replays both sides of a thread to a member who has lost it."""
    buyer = await Buyer.create_reachable(node)
    request = buyer.write()
    await buyer.send(request)
    quote = await buyer.wait_for_decision()
    buyer.listener.packets.clear()
    await buyer.publish_contact(recover_since_ms=now_ms() - DAY_MS)
    await wait_for(lambda: all(map(buyer.count_deliveries, [get_id(request), quote["id"]])), "the thread's replay")


@check("10.7.2")
async def replay_after_equivocation(node: NodeUnderTest) -> None:
    """Replays a thread to a member who has used a number twice."""
    buyer = await Buyer.create_reachable(node)
    request = buyer.write()
    contradicting = buyer.write()
    await buyer.send(request)
    await buyer.wait_for_decision()
    await buyer.post(buyer.seal(contradicting))
    await wait_for(lambda: buyer.count_deliveries(get_id(request)), "the thread's replay")


@check("10.7.3")
async def receipt_of_lost_node(node: NodeUnderTest) -> None:
    """Delivers a message again after a receipt from before the member's restore."""
    buyer = await Buyer.create(node)
    buyer.listener.receipt_signer = copy(buyer.member)
    buyer.member.epoch += 1
    await buyer.publish_contact(recover_since_ms=now_ms())
    quote = await buyer.get_quote()
    buyer.listener.receipt_signer = None
    await wait_for(lambda: buyer.count_deliveries(quote["id"]) > 1, "another attempt after an outdated receipt")
