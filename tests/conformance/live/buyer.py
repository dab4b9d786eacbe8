"""A member who orders from the node under test (core.md §10 and §11)."""

from __future__ import annotations

import asyncio
import os
from fractions import Fraction
from typing import Any

from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tests.conformance.live.catalog import choose_sku
from tests.conformance.live.coop import MESSAGES, Listener
from tests.conformance.live.expectations import TIMEOUT_S, InconclusiveError, expect, expect_valid, wait_for
from tests.conformance.live.members import Fields, Member, get_id, now_ms
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.live.session import Wire
from tests.conformance.reference import hpke, messaging, orders
from tests.conformance.reference.encoding import (
    array_of,
    binary,
    decode_lenient,
    encode_canonical,
    sha256,
    text_field,
    tuple_of,
)

ONE_VERDICT = array_of(1, 1, tuple_of(text_field(1, 32), binary(0, 1024)))


def _make_info(coop_id: bytes, sender: bytes, recipient: bytes, message_id: bytes) -> bytes:
    return b"coopnode/direct-message/v1\0" + coop_id + sender + recipient + message_id


class Buyer:
    """The buyer's side of one order."""

    def __init__(self, node: NodeUnderTest, listener: Listener, sku: str, seller_key: bytes) -> None:
        self.node = node
        self.listener = listener
        self.member = listener.member
        self.request: Fields = {"event": "request_quote", "items": [[sku, 1]], "requires_shipping": False}
        self.thread = messaging.compute_thread(os.urandom(8), self.member.id, node.id, "order")
        self._seller_key = seller_key
        self._sent: list[Fields] = []
        self._answers: dict[bytes, Fields] = {}

    @classmethod
    async def create(cls, node: NodeUnderTest, member: Member | None = None) -> Buyer:
        """Return a buyer who can write to the node, but has published no contact for its answers."""
        if member is None:
            member = await node.take_member()
            session = await node.open_session(member)  # shows that the node has the roster with this member
            await session.channel.socket.close()
        seller_key = (await node.get_contact())["encryption_key"]
        return cls(node, node.coop.add_listener(member), await choose_sku(node), seller_key)

    @classmethod
    async def create_reachable(cls, node: NodeUnderTest) -> Buyer:
        buyer = await cls.create(node)
        await buyer.publish_contact()
        return buyer

    async def publish_contact(self, **fields: Any) -> None:
        session = await self.node.get_session()
        await self.node.coop.publish(self.node.coop.sign_contact(self.member, endpoints=[self.listener.url], **fields))
        await session.is_alive()

    async def change_key(self) -> None:
        self.member = self.listener.member = self.member.with_next_key()
        session = await self.node.get_session()
        await session.send(Wire.PUSH, [], [], self.member.log)
        await session.is_served()

    def write(self, body: Fields | None = None, **changes: Any) -> bytes:
        """Return the thread's next signed message, by default a `request_quote`."""
        fields = {
            "v": 1,
            "kind": "order",
            "author": self.member.party,
            "epoch": self.member.epoch,
            "thread": self.thread,
            "number": len(self._sent),
            "to": [self.node.id + b"\0"],
            "read": [len(self.list_answers())],
            "sent_ms": now_ms(),
            "salt": os.urandom(16),
            "private": None,
            "body": body or self.request,
        }
        return self.member.sign("direct_message", fields | changes)

    def seal(self, message: bytes, private: bytes | None = None, **changes: Any) -> bytes:
        """Return the message in an envelope."""
        message_id = changes.get("message_id", get_id(message))
        key = os.urandom(32)
        info = _make_info(self.member.coop_id, self.member.id, self.node.id, message_id)
        fields = {
            "to": self.node.id,
            "message_id": message_id,
            "key": sha256(self._seller_key)[:8],
            "wrapped_key": hpke.seal(key, self._seller_key, info, os.urandom(32)),
            "ciphertext": ChaCha20Poly1305(key).encrypt(bytes(12), encode_canonical([message, private]), message_id),
            "receipt": None,
        }
        return self.member.sign_map("envelope", **fields | changes)

    async def post(self, packet: bytes) -> tuple[str, bytes]:
        """Return the node's verdict on a packet, and its data."""
        with expect_valid("the list of verdicts", "10.4.1"):
            verdicts = await self.node.post(MESSAGES, encode_canonical([packet]))
            ONE_VERDICT(verdicts)
        verdict, data = verdicts[0]
        return verdict, data

    async def expect_verdict(self, packet: bytes, offense: str, *reasons: str) -> None:
        verdict, _ = await self.post(packet)
        expect(verdict in reasons, f"the verdict on {offense} is {verdict}, not {' or '.join(reasons)}")

    async def wait_for_verdict(self, packet: bytes, expected: str) -> None:
        """Repeat a packet whose verdict depends on gossip that the node may still be processing."""
        for _ in range(TIMEOUT_S):
            if (await self.post(packet))[0] == expected:
                return
            await asyncio.sleep(1)
        await self.expect_verdict(packet, "a valid packet", expected)

    async def send(self, message: bytes, private: bytes | None = None) -> None:
        """Deliver a valid message, and verify the receipt."""
        verdict, data = await self.post(self.seal(message, private))
        expect(verdict == "received", f"the verdict on a valid message is {verdict}: {data!r}")
        with expect_valid("the receipt", "10.4.1"):
            receipt = messaging.parse_envelope(data)
        expected = {"kind": "receipt", "member": self.node.id, "to": self.member.id, "message_id": get_id(message)}
        expect(expected.items() <= receipt.items(), "the receipt is for another message", "10.4.1")
        self.node.verify("receipt", receipt["epoch"], data)
        if (parsed := messaging.parse_message(message)) not in self._sent:
            self._sent.insert(parsed["number"], parsed)

    def _open(self, envelope: Fields) -> Fields:
        secret = self.member.decryption_key
        message_id = envelope["message_id"]
        is_for_us = envelope["key"] == sha256(hpke.derive_public_key(secret))[:8]
        expect(is_for_us, "it encrypted for another key than that of the buyer's valid, current contact")
        with expect_valid("the wrapped key", "10.3.2"):
            info = _make_info(self.member.coop_id, self.node.id, self.member.id, message_id)
            key = hpke.unseal(envelope["wrapped_key"], secret, info)
        with expect_valid("the encrypted message", "10.3.1"):
            message, _ = messaging.decrypt_envelope(envelope, self.member.coop_id, secret)
        (signed, _), _ = decode_lenient(ChaCha20Poly1305(key).decrypt(bytes(12), envelope["ciphertext"], message_id))
        self.node.verify("direct_message", message["epoch"], signed)
        return message

    def count_deliveries(self, message_id: bytes) -> int:
        return sum(item["kind"] == "envelope" and item["message_id"] == message_id for item in self.listener.packets)

    def list_answers(self) -> list[Fields]:
        """Return the seller's messages up to the first gap. Each has to be valid in the order."""
        own_ids = {message["id"] for message in self._sent}
        for packet in self.listener.packets:
            if packet["kind"] == "envelope" and packet["message_id"] not in {*own_ids, *self._answers}:
                self._answers[packet["message_id"]] = self._open(packet)
        in_thread = [message for message in self._answers.values() if message["thread"] == self.thread]
        by_number = {message["number"]: message for message in in_thread}
        expect(len(by_number) == len(in_thread), "it wrote two messages with one number", "10.5.4")
        answers: list[Fields] = []
        while len(answers) in by_number:
            answers.append(by_number[len(answers)])
        if answers and (messages := messaging.order_thread(answers, self._sent)):
            for message, reason in zip(messages, orders.reduce_order(messages)[1], strict=True):
                is_valid = reason in (None, "unknown_event") or message["id"] in own_ids
                expect(is_valid, f"it answered with an invalid `{message['body'].get('event')}` ({reason})")
        return answers

    async def wait_for_decision(self) -> Fields:
        """Return the `quote` or `accept` that answers the buyer's last message."""

        def find() -> Fields | None:
            for message in self.list_answers():
                event = message["body"].get("event")
                if event == "reject":
                    raise InconclusiveError(f"the node rejected the order ({message['body']['reason']}); see --sku")
                if event in ("quote", "accept") and message["read"] == [len(self._sent)]:
                    return message
            return None

        return await wait_for(find, "an answer to the buyer")

    async def get_quote(self) -> Fields:
        await self.send(self.write())
        return await self.wait_for_decision()

    async def place_order(self, offer: Fields, **changes: Any) -> None:
        """Order for pickup, if the quote in `offer` allows that."""
        quote = offer["body"]
        method = min(quote["shipping_methods"], key=lambda method: method["kind"] != "pickup")
        totals = orders.compute_totals([(line, Fraction(line["quantity"])) for line in quote["lines"]], method)
        body = {
            "event": "place_order",
            "quote": offer["id"],
            "shipping_method": quote["shipping_methods"].index(method),
            "total_minor": orders.grand_total(totals),
        }
        if "payment_methods" in quote:  # an extension, which then requires a choice
            body["payment_method"] = 0
        private = os.urandom(16) + encode_canonical({"name": self.member.name})
        await self.send(self.write(body | changes, private=sha256(private)), private)
