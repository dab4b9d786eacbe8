"""What a dishonest member sends: mutations signed with a real key, over real connections."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import AsyncExitStack, suppress
from functools import partial
from hashlib import sha256
from itertools import count, cycle, islice
from random import Random
from types import SimpleNamespace
from typing import Any, TypeVar, cast
from unittest.mock import patch

import msgspec

from coopnode.modules.goal_rooms.service import load_room
from coopnode.modules.rfqs.postings import derive_rfq_key
from coopnode.node.catalog import forwarded_searches as searches
from coopnode.node.catalog.models import ProductCode, SearchLocation, SearchQuery
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.p2p.messaging.http_requests import MESSAGES_PATH, RELAY_FETCH_PATH
from coopnode.node.p2p.peer_client import LISTINGS_PATH, SEARCH_PATH, PeerClient, TunnelTarget
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.catalog.head import HEAD_DOMAIN, SignedHead
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.encoding import unpack
from coopnode.protocol.limits import MAX_KEY_BYTES, MAX_MESSAGE_BYTES, MAX_VALUE_BYTES
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging.messages import MESSAGE_DOMAIN, DirectMessage, decode_direct_message, make_thread_id
from coopnode.protocol.orders import price_lists
from coopnode.protocol.orders.bodies import QuoteBody
from coopnode.protocol.orders.models import compute_quote_total
from coopnode.protocol.p2p import messages
from tests.faults.hostile import member_seeds as seeds
from tests.faults.hostile.member_seeds import Fields
from tests.faults.hostile.value_mutations import LARGE_VALUES, iter_paths, mutate, pack, replace_at, sweep
from tests.support.network import ScriptedPeer, connect_peer, honest_responder, wait_until
from tests.support.order_environment import CUSTOMER
from tests.support.web_harness import wait_until as poll_until

T = TypeVar("T")
_QUERY = SearchQuery("flour", ("food",), price_from=1, near=SearchLocation(1, 2, 5_000), attributes=(("a", "b"),))
SEARCHES = (
    searches.ProductSearch(_QUERY, True),
    searches.OfferSearch(_QUERY, 5),
    searches.ListingSearch("flour", 5, 1, _QUERY),
    searches.SuggestionSearch("fl", 5),
    searches.VariantSearch(5),
    searches.CodeSearch((ProductCode("flour", False, bytes(20)),)),
    searches.CategoryCount(),
)
_ODD_KEYS = (b"\xff", b" ", b"\0", b"/", b"a/b/c/d", b"..", "²/²/²".encode(), b"%?#", b"x" * 96)


class DishonestMember:
    """Attacks one node. It reads that node's database only to learn what the node would have sent to it."""

    def __init__(
        self, context: NodeContext, node: NodeRuntime, poll_id: bytes, rng: Random, sent: Counter[str]
    ) -> None:
        self.node = node
        self.context = context
        self.sent = sent
        self.is_structural = False
        """Whether mutations also attack the decoder."""
        self.accepted = Counter[str]()
        """Direct messages that the node has acknowledged, by kind."""
        self.published: dict[tuple[str, bytes], bytes] = {}
        self._rng = rng
        self._poll_id = poll_id
        self._numbers = count(context.env.now_us() + 10**9)
        self._id = context.member_id
        self._target_id = node.context.member_id
        self._coop_id = context.require_coop().coop_id
        self._connection = AsyncExitStack()
        self._client = PeerClient(context, node.url)
        self._peer: ScriptedPeer | None = None
        self._lies: list[bytes] | None = None

    async def close(self) -> None:
        """Close all connections. The next attack, which may use another event loop, opens new ones."""
        await self._disconnect()
        await self._client.close()
        self._client = PeerClient(self.context, self.node.url)

    # Gossip

    async def publish_records(self, number: int, *, with_sweep: bool) -> None:
        """Replace the catalog with the seeds and about *number* mutations, and wait until the node has it."""
        examples = seeds.list_records(self._id, self._target_id, self.context.env.now_ms())
        rows: dict[tuple[str, bytes], bytes] = {}
        for collection, key, value in examples:
            share = number // len(examples) * (4 if collection == "listing" else 1)
            values = [value, *(sweep(value, is_structural=self.is_structural) if with_sweep else ())]
            values += (mutate(value, self._rng, is_structural=self.is_structural) for _ in range(share))
            rows |= {(collection, key.format(index).encode()): pack(fields) for index, fields in enumerate(values)}
            if self.is_structural:
                odd_key = self._rng.choice((b"", key.format(0).encode())) + self._rng.choice(_ODD_KEYS)
                rows[collection, odd_key[:MAX_KEY_BYTES]] = pack(value)
        rows = {key: value for key, value in rows.items() if len(value) <= MAX_VALUE_BYTES}
        self.sent["record"] += sum(self.published.get(key) != value for key, value in rows.items())
        heads = self._publish([(*key, rows.get(key)) for key in self.published | rows])
        self.published = rows
        await self._send_wire([messages.PushMessage.number, heads, [], []])
        for head in self.context.database.read(self.context.publisher.get_own_heads):
            await wait_until(partial(self._has_synced, head), "for the dishonest catalog")

    async def send_statements(self, number: int, kinds: Iterable[str]) -> None:
        """Push mutated statements of these kinds, each at least once."""
        for kind in self._pick(list(kinds), number):
            header = {"v": 1, "kind": kind, "member": self._id, "epoch": 0, "revision": next(self._numbers)}
            fields = self._adapt(seeds.load_statements()[kind])
            value = (
                self._mutate("statement", header) | fields
                if self._rng.random() < 0.05
                else header | self._mutate("statement", fields)
            )
            await self._send_wire([messages.PushMessage.number, [], [self._sign(kind, value)], []])

    async def send_heads(self, number: int) -> None:
        """Push mutated heads of unused streams, which leaves the real catalog in place."""
        head = unpack(self.context.database.read(self.context.publisher.get_own_heads)[0].signed.body)
        for _ in range(number):
            value = self._mutate("head", replace_at(head, (2,), self._rng.randrange(2, 16)))
            if value[2] not in (0, 1):
                await self._send_wire([messages.PushMessage.number, [self._sign(HEAD_DOMAIN, value)], [], []])

    async def send_key_changes(self, number: int) -> None:
        """Push mutated key changes in one message, since a valid one may end the connection for good."""
        current = self.context.keys.identity.current
        seed = self.context.keys.signing_seed
        change = unpack(current.signed.body) | {"seq": 1, "prev": current.statement_id, "epoch": 10**6}
        change["by"] = keys.derive_public_key(seed)
        bodies = [pack(self._mutate("key change", change))[:MAX_VALUE_BYTES] for _ in range(number)]
        signed = [signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, seed) for body in bodies]
        await self._send_wire([messages.PushMessage.number, [], [], [entry.to_bytes() for entry in signed]])

    async def send_wire_messages(self, number: int) -> None:
        """Send mutated wire messages of every type, and then answer the node's own requests with mutations."""
        for row in self._pick(list(seeds.load_wire_messages().values()), number):
            await self._send_wire(self._mutate("wire message", self._adapt(row)))
        for value in LARGE_VALUES if self.is_structural else ():
            await self._send_wire([messages.PushMessage.number, value, [], []])
            await self._post(MESSAGES_PATH, value)
        self._lies = []
        for _ in range(number // 5):
            await self._disconnect()
            heads = self._publish(
                [("stock", b"lie\0", pack({"available": True, "updated_at_ms": next(self._numbers)}))]
            )
            await self._send_wire([messages.PushMessage.number, heads, [], []])
            await self._send_wire([messages.StatusMessage.number, 2**40, bytes(32), bytes(8), []])
            for _ in range(4):  # Each round trip lets the node send further requests.
                await self._send_wire(msgspec.Raw(self._lies.pop()) if self._lies else [messages.PruneMessage.number])
        self._lies = None

    # Direct messages and queries

    async def send_direct_messages(self, number: int) -> None:
        """Start threads of every kind with mutated messages."""
        rfq_key = derive_rfq_key(seeds.RFQ_TITLE)
        for kind, seed in self._pick(seeds.list_direct_messages(self._id, self._target_id, rfq_key.decode()), number):
            subject = rfq_key if kind == "rfq_response" else self._rng.randbytes(16)
            fresh = {"order": subject, "revision": next(self._numbers) // 1_000 + self.sent.total()}
            body = seed | {name: fresh[name] for name in fresh.keys() & seed.keys()}
            thread_id = make_thread_id(kind, self._id, self._target_id, subject)
            if kind == "price_list":
                thread_id = price_lists.compute_thread_id(
                    self._id, self._target_id, body["name"], body["revision"], body["part"]
                )
            await self._send_message(kind, thread_id, body, is_mutated=True)
            if not self.accepted[kind]:  # shows that the seed is valid
                await self._send_message(kind, thread_id, body)

    async def send_order_events(self, number: int, sales: Sequence[bytes]) -> None:
        """Send mutated events in purchases from the node, and in the threads *sales*, in which the node buys."""
        line = {"sku": "a0", "title": "Flour", "quantity": 2, "unit_price_minor": 100, "tax_bp": 700}
        shipping = {"fee_minor": 0, "kind": "ship", "name": "parcel"}
        quote: Fields = {"event": "quote", "currency": "EUR", "lines": [line], "shipping_methods": [shipping]}
        quote |= {"until_ms": self.context.env.now_ms() + 10**8}
        threads = list(sales)
        for thread_id in sales:
            terms = {name: value for name, value in self._load_thread(thread_id)[0].body.items() if name == "legal"}
            await self._send_message("order", thread_id, quote | terms, is_mutated=True)
            await self._send_message("order", thread_id, quote | terms)
            await self._send_message("order", thread_id, {"event": "accept", "number": "1"})
            threads.append(purchase := make_thread_id("order", self._id, self._target_id, self._rng.randbytes(16)))
            await self._send_message("order", purchase, {"event": "request_quote", "items": [[seeds.SKU, 2]]})
            for answer in (message for message in self._load_thread(purchase) if message.body["event"] == "quote"):
                order = {"event": "place_order", "quote": answer.message_id, "shipping_method": 0}
                order["total_minor"] = compute_quote_total(cast("QuoteBody", answer.body), 0).total_minor
                order |= {"payment_method": 0} if "payment_methods" in answer.body else {}
                await self._send_message("order", purchase, order, is_mutated=True)
                await self._send_message("order", purchase, order)
        for body in self._pick(list(seeds.load_order_events().values()), number):
            await self._send_message("order", self._rng.choice(threads), self._adapt(body), is_mutated=True)

    async def send_room_entries(self, number: int) -> None:
        """Invite the node to a goal room, and write mutated changes of every kind to it."""
        examples = seeds.load_room_changes()
        room_id = None
        parents = list[bytes]()
        create = {name: examples["create"][name] for name in ("type", "title", "name")}
        invite = examples["invite"] | {"party": self._target_id + b"\0", "role": "seller"}
        picked = sorted(
            self._pick(list(examples.values()), number), key=lambda change: change["type"] in ("close", "leave")
        )
        for change in (create, invite, *(self._mutate("room entry", self._adapt(change)) for change in picked)):
            payload = bytes(16) + pack([change])
            header = {"v": 1, "room": room_id, "author": self._id + b"\0", "epoch": 0, "parents": parents}
            content = {"is_chat": change.get("type") == "comment", "payload_hash": sha256(payload).digest()}
            entry = self._sign("room", header | content | {"at_ms": self.context.env.now_ms()})
            entry_id = sha256(entry[64:]).digest()
            room_id = room_id or entry_id[:16]
            thread_id = make_thread_id("room", self._id, self._target_id, entry_id)
            await self._send_message("room", thread_id, {"room": room_id, "entries": [[entry, payload]]})
            _, stored = self.node.context.database.read(load_room, room_id)
            parents = [stored.order[-1].entry_id] if stored.order else parents

    async def send_requests(self, number: int) -> None:
        """Send mutated packets and forwarded queries through the tunnel."""
        header = {"v": 1, "member": self._id, "epoch": 0, "to": self._target_id}
        requests: list[tuple[str, Fields]] = [
            (MESSAGES_PATH, header | {"kind": "receipt", "message_id": bytes(32), "at_ms": 1}),
            (MESSAGES_PATH, unpack(self._encrypt(bytes(99), None)[64:])),
            (RELAY_FETCH_PATH, header | {"kind": "fetch", "acknowledged": bytes(32)}),
            (LISTINGS_PATH, {"listings": [[self._target_id, seeds.SKU]]}),
            *(
                (SEARCH_PATH, {"search": unpack(pack(search)), "hidden": [[self._id, "a", [bytes(8)]]]})
                for search in SEARCHES
            ),
        ]
        for path, seed in self._pick(requests, number):
            value = self._mutate("request", seed)
            if "kind" in seed:
                packet = self._sign(seed["kind"], value)
                value = [packet] if path == MESSAGES_PATH else msgspec.Raw(packet)
            await self._post(path, value)

    # Building

    def _pick(self, examples: list[T], number: int) -> Iterator[T]:
        return islice(cycle(self._rng.sample(examples, len(examples))), max(number, len(examples)))

    def _mutate(self, family: str, value: Any) -> Any:
        self.sent[family] += 1
        return mutate(value, self._rng, is_structural=self.is_structural)

    def _adapt(self, value: Any) -> Any:
        """Make an example from the test vectors refer to this co-op, its open poll and the present."""
        state = self.node.context.require_state()
        now_ms = self.context.env.now_ms()
        current = dict.fromkeys(("proposal", "poll", "base"), self._poll_id) | {
            "parent": state.block_id,
            "teller_epoch": state.teller_epoch,
            "slot": state.slot + (self._rng.randrange(1, 5) if "teller_epoch" in value else 0),
            "until_ms": now_ms + 10**8,
            "updated_at_ms": now_ms,
            "time_ms": now_ms,
            "endpoints": ["http://127.0.0.1:9"],
        }
        for path, old in reversed(list(iter_paths(value))):
            if path[-1] in current:
                value = replace_at(value, path, current[path[-1]])
            elif type(old) is bytes and len(old) == len(self._id):
                value = replace_at(value, path, self._rng.choice((self._id, self._target_id)))
        return value

    def _sign(self, domain: str, value: Any) -> bytes:
        return signing.sign_object(domain, self._coop_id, pack(value), self.context.keys.signing_seed).to_bytes()

    def _publish(self, rows: Sequence[tuple[str, bytes, bytes | None]]) -> list[bytes]:
        """Sign records without validating them, and return the new heads."""

        def queue(tx: Transaction) -> None:
            with patch.object(tx.pending_edits._inventory, "apply_edits", return_value=()):  # It reads the records.
                tx.pending_edits.add(rows)

        self.context.write(queue)
        return [item.data for item in self.context.commit(self.context.publish)[1].own_items]

    def _has_synced(self, head: SignedHead) -> bool:
        state = self.node.context.database.read(lambda tx: tx.catalogs.get_stream(head.stream))
        return state is not None and state.head == head.signed.to_bytes()

    def _load_thread(self, thread_id: bytes) -> list[DirectMessage]:
        return list(
            map(decode_direct_message, self.node.context.database.read(lambda tx: tx.messages.list_thread(thread_id)))
        )

    def _encrypt(self, data: bytes, private: bytes | None) -> bytes:
        signed = signing.SignedObject(data[:64], data[64:])
        contact = self.node.context.database.read(get_contact, self._target_id)
        assert contact is not None
        return envelopes.encrypt_envelope(
            cast(DirectMessage, SimpleNamespace(signed=signed, message_id=signed.object_id)),
            private,
            member_id=self._id,
            recipient_id=self._target_id,
            public_key=contact.fields["encryption_key"],
            epoch=0,
            coop_id=self._coop_id,
            seed=self.context.keys.signing_seed,
            content_key=bytes(32),
        ).to_bytes()

    # Sending

    async def _send_message(self, kind: str, thread_id: bytes, body: Fields, *, is_mutated: bool = False) -> None:
        authors = Counter(message.member_id for message in self._load_thread(thread_id))
        header = {"v": 1, "kind": kind, "author": self._id + b"\0", "epoch": 0, "thread": thread_id, "salt": bytes(16)}
        header |= {"number": authors[self._id], "to": [self._target_id + b"\0"], "read": [authors[self._target_id]]}
        parts = {"body": body, "header": header | {"sent_ms": self.context.env.now_ms()}}
        if body.get("event") in ("place_order", "withdraw") or body.get("type") == "application":
            parts["private"] = CUSTOMER | {"email": "mallory@m.example"}
        if is_mutated:
            [name] = self._rng.choices(list(parts), (9, 1, 9)[: len(parts)])
            parts[name] = self._mutate("direct message", parts[name])
        private = bytes(16) + pack(parts["private"]) if "private" in parts else None
        value = parts["header"] | {"body": parts["body"], "private": private and sha256(private).digest()}
        answer = await self._post(MESSAGES_PATH, [self._encrypt(self._sign(MESSAGE_DOMAIN, value), private)])
        self.accepted[kind] += envelopes.decode_delivery_results(answer)[0][0] == envelopes.RECEIVED

    async def _post(self, path: str, value: Any) -> bytes:
        target = TunnelTarget(
            PeerAddressRow(self.node.url, self._target_id, "contact", 0), self._coop_id, self._target_id
        )
        return (await self._client.request(target, path, pack(value), max_bytes=MAX_MESSAGE_BYTES, timeout_s=60)).body

    async def _send_wire(self, row: Any) -> None:
        """Send a message, and wait until the node has read it or has closed the connection."""
        if self._peer is None or self._peer.closed is not None:
            await self._disconnect()
            self._peer = await self._connection.enter_async_context(
                connect_peer(self.context, cast(Any, self), self._respond)
            )
        peer = self._peer
        nonce = next(self._numbers)
        peer.received.clear()
        with suppress(ConnectionError):
            await peer.send_bytes(pack(row)[:MAX_MESSAGE_BYTES])
            await peer.send_bytes(pack([messages.PingMessage.number, nonce]))
        await poll_until(lambda: peer.closed is not None or messages.PongMessage(nonce) in peer.received, 60)

    def _respond(self, request: messages.WireMessage) -> messages.WireMessage | None:
        response = honest_responder(self.context)(request)
        if response is None or self._lies is None or self._rng.random() < 0.4:
            return response
        row = unpack(messages.encode_wire_message(response))
        self._lies.append(pack([*row[:2], *self._mutate("response", row[2:])]))
        return None

    async def _disconnect(self) -> None:
        self._peer = None
        with suppress(ConnectionError):
            await self._connection.aclose()
