"""Checks of gossip sessions (core.md §9)."""

from __future__ import annotations

import asyncio
import os
from contextlib import suppress
from typing import Any

from tests.conformance.live.buyer import Buyer
from tests.conformance.live.checks import Phase, check
from tests.conformance.live.expectations import InconclusiveError, expect, wait_for
from tests.conformance.live.members import Member, get_id
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.live.session import CURSOR, STORE_NONCE, Wire
from tests.conformance.reference.catalog import parse_head
from tests.conformance.reference.hpke import derive_public_key
from tests.conformance.reference.identity import parse_statement

REQUESTS = (
    Wire.CHANGES,
    Wire.DELTAS,
    Wire.TRIE,
    Wire.BLOCKS,
    Wire.COMPARE,
    Wire.ITEMS,
    Wire.ADDRESS_CHECK,
    Wire.BACKUP,
)


@check("9.1.1", "9.1.3")
async def extra_element(node: NodeUnderTest) -> None:
    """Closes with `wrong_shape` on a message with an extra element."""
    session = await node.open_session()
    await session.send(Wire.PUSH, [], [], [], [])
    expect(not await session.is_alive(), "the session went on after a message with an extra element", "9.1.1")
    expect(session.close_reason == "wrong_shape", f"it closed with the reason {session.close_reason}", "9.1.3")


@check("9.1.2")
async def unknown_number(node: NodeUnderTest) -> None:
    """Ignores an unknown number after the AuthMessage, and closes on one before."""
    session = await node.open_session()
    await session.send(Wire.UNKNOWN, "from a later version")
    expect(await session.is_alive(), "it closed the session on an unknown number")
    session = await node.dial_session(session.member)
    await session.send(Wire.UNKNOWN)
    await session.expect_close("an unknown number in the handshake", "unknown_kind")


@check("9.2.1")
async def handshake_order(node: NodeUnderTest) -> None:
    """Closes on a second HelloMessage, and on a ping before the first."""
    session = await node.open_session()
    await session.send(*session.hello)
    await session.expect_close("a second HelloMessage", "unexpected_message")
    session = await node.dial_session(session.member)
    await session.expect_close("a ping before the handshake", "unexpected_message")


@check("9.2.2")
async def invalid_hello(node: NodeUnderTest) -> None:
    """Closes on another version, another co-op, its own instance and another member's log."""
    member = await node.take_member()
    own_instance = (await node.get_session()).received[0][4]
    hellos: dict[str, list[Any]] = {
        "wrong_version": [255, node.chain.id, member.id, member.instance, member.log],
        "wrong_coop": [1, os.urandom(32), member.id, member.instance, member.log],
        "same_node": [1, node.chain.id, member.id, own_instance, member.log],
        "not_successor": [1, node.chain.id, member.id, member.instance, Member(node.chain.id).log],
    }
    for reason, hello in hellos.items():
        session = await node.dial_session(member)
        await session.send(Wire.HELLO, *hello)
        await session.expect_close("an invalid HelloMessage", reason)


@check("9.2.3")
async def invalid_auth(node: NodeUnderTest) -> None:
    """Closes on a signature by another key, for the other role or from another channel."""
    member = await node.take_member()
    session = await node.dial_session(member)
    await session.greet()
    replayed = session.make_transcript("dialer")
    await session.send(Wire.AUTH, member.with_wrong_key().sign("handshake", replayed)[:64])
    await session.expect_close("a signature by another key", "bad_signature")
    for is_replay in (True, False):
        session = await node.dial_session(member)
        await session.greet()
        transcript = replayed if is_replay else session.make_transcript("listener")
        await session.send(Wire.AUTH, member.sign("handshake", transcript)[:64])
        await session.expect_close("a signature of another transcript", "bad_signature")


@check("9.2.4")
async def replaced_key(node: NodeUnderTest) -> None:
    """Closes a session when it learns that the key was replaced, and refuses that key from then on."""
    session = await node.open_session()
    await (await node.get_session()).send(Wire.PUSH, [], [], session.member.with_next_key().log)
    await wait_for(lambda: session.is_closed, "the end of a session with a replaced key")
    session = await node.dial_session(session.member)
    with suppress(ConnectionError):  # It may know from the HelloMessage.
        await session.greet()
        await session.authenticate()
    expect(not await session.is_served(), "it served a peer with a replaced key")
    expect(session.close_reason == "key_replaced", f"it closed with the reason {session.close_reason}")


@check("9.2.5")
async def status(node: NodeUnderTest) -> None:
    """Its status names each new block or, from a seller node, slot 0, the co-op ID and `light`."""
    node.chain.add_block()
    await node.announce_block()
    statuses = await wait_for(lambda: node.list_sent(Wire.STATUS), "a StatusMessage")
    for _, slot, block_id, _, _, _, *replica in statuses:
        if not node.operator.is_full_node:
            expect([slot, block_id, replica] == [0, node.chain.id, ["light"]], "its status is not a seller node's")
        elif slot == node.chain.state.slot:
            expect(block_id == node.chain.state.block_id, "its status names another block")


@check("9.2.6")
async def stranger(node: NodeUnderTest) -> None:
    """Sends a stranger no items, and closes with `not_member`."""
    session = await node.authenticate(Member(node.chain.id))
    expect(not await session.is_served() and not session.list_received(Wire.PUSH), "it sent items to a stranger")
    expect(session.close_reason == "not_member", f"it closed with the reason {session.close_reason}")


@check("9.2.6")
async def roster_change(node: NodeUnderTest) -> None:
    """Catches up to serve a new member, and stops serving one who has left."""
    leaving = await node.open_session()
    await node.replace_member(leaving.member)
    await leaving.send_status()  # A full node keeps a former member until they have the block.
    expect(not await leaving.is_served(), "it sent items to a former member")


@check("9.3.1", phase=Phase.REVIEW)
async def request_numbers(node: NodeUnderTest) -> None:
    """Numbers its requests from 1 in every session."""
    await wait_for(lambda: node.list_sent(*REQUESTS), "a request", "9.4.3")
    for session in node.coop.sessions:
        numbers = [request[1] for request in session.list_received(*REQUESTS)]
        expect(numbers == list(range(1, len(numbers) + 1)), f"its requests have the numbers {numbers}")


@check("9.3.2")
async def unsolicited_response(node: NodeUnderTest) -> None:
    """Closes on a response to no request."""
    session = await node.open_session()
    await session.send(Wire.ITEMS + 1, 1_000_000, [], [], [])
    await session.expect_close("a response to no request", "unsolicited")


@check("9.3.3")
async def busy_peer(node: NodeUnderTest) -> None:
    """Does not repeat a request in the first seconds after a BusyMessage."""
    session = await node.dial_session(await node.take_member())
    session.is_answering = False
    await session.greet()
    await session.authenticate()
    requests = await wait_for(lambda: session.list_received(Wire.CHANGES, Wire.COMPARE), "a request", "9.4.3")
    await session.send(Wire.BUSY, requests[0][1], 60_000)
    expect(await session.is_alive(), "it closed the session after a BusyMessage")
    sent = session.list_received(*REQUESTS)
    await asyncio.sleep(3)  # Only time can show that nothing comes.
    expect(session.list_received(*REQUESTS) == sent, "it sent a request before the retry time")


@check("9.3.4")
async def ping(node: NodeUnderTest) -> None:
    """Answers a ping with its 64-bit nonce."""
    expect(await (await node.open_session()).is_alive(), "it closed the session on a ping")


@check("9.4.1", sellers=True)
async def reconnection(node: NodeUnderTest) -> None:
    """Dials again when it has lost all sessions."""
    for session in node.coop.list_open_sessions():
        await session.channel.socket.close()
        session.is_closed = True
    await node.get_session()


@check("9.4.2", sellers=True)
async def first_push(node: NodeUnderTest) -> None:
    """Pushes its log, head and contact in a new session."""
    session = await node.open_session()

    def has_pushed_all() -> bool:
        pushes = session.list_received(Wire.PUSH)
        kinds = {parse_statement(data)["kind"] for _, _, statements, _ in pushes for data in statements}
        return "contact" in kinds and any(heads for _, heads, *_ in pushes) and any(log for *_, log in pushes)

    await wait_for(has_pushed_all, "its log, head and contact")


@check("9.4.3", sellers=True)
async def changes_request(node: NodeUnderTest) -> None:
    """Asks for changes in a new session, with a frontier of zeros."""
    request = await (await node.open_session()).receive(Wire.CHANGES)
    expect(request and request[-1] == bytes(32), "it sent no ChangesRequest with a frontier of zeros")


@check("9.4.4", phase=Phase.REVIEW)
async def cursors(node: NodeUnderTest) -> None:
    """Has sent no store nonce or cursor but zeros and those of responses."""
    positions = {(nonce, cursor) for _, _, nonce, cursor, _ in node.list_sent(Wire.CHANGES)}
    if not positions:
        raise InconclusiveError("the node sent no ChangesRequest")
    expect(positions <= {(bytes(8), 0), (STORE_NONCE, CURSOR)}, f"it asked for the changes after {positions}")


@check("9.4.5")
async def forged_contact(node: NodeUnderTest) -> None:
    """Does not encrypt for the key in a forged contact."""
    buyer = await Buyer.create_reachable(node)
    key = derive_public_key(os.urandom(32))
    forgery = node.coop.sign_contact(buyer.member.with_wrong_key(), endpoints=[buyer.listener.url], encryption_key=key)
    session = await node.open_session()
    await session.send(Wire.PUSH, [], [forgery], [])
    await session.is_alive()  # It may well drop the forger.
    await buyer.get_quote()


@check("9.4.6")
async def early_contact(node: NodeUnderTest) -> None:
    """Does not blame a peer for a contact that precedes its author's admission, and uses it afterward."""
    buyer = await Buyer.create(node, Member(node.chain.id))
    session = await node.open_session()
    await buyer.publish_contact()
    expect(await session.is_served(), "it closed the session on an item by an unknown author")
    node.chain.admit(buyer.member)
    await node.announce_block()
    await node.open_session()  # shows that the node has the new roster
    await buyer.get_quote()


@check("9.6.1", sellers=True)
async def other_answers(node: NodeUnderTest) -> None:
    """Gives the answers of the table."""
    await node.get_head()
    session = await node.open_session()
    nonce, *position, heads, _, log = await session.request(Wire.CHANGES, bytes(8), 0, bytes(32))
    expect(position == [0, False, False] and heads and log, "its answer to message 12 is not that of the table")
    exchanges: list[tuple[list[Any], list[Any]]] = [
        ([Wire.DELTAS, node.id, 0, 0, 1], [heads[0], []]),
        ([Wire.DELTAS, session.member.id, 0, 0, 1], [None, []]),
        ([Wire.BLOCKS, 0], [False, [], log]),
        ([Wire.COMPARE, bytes(16), [[b"", 1, bytes(16)]]], [nonce, 0, [[b"", 0, None]]]),
        ([Wire.ITEMS, [get_id(log[0]), os.urandom(32)]], [[], [], log[:1]]),
        ([Wire.ADDRESS_CHECK, node.coop.teller.url, bytes(16)], ["declined"]),
        ([Wire.BACKUP, "a" * 33, 0, b"backup"], ["full"]),
    ]
    for request, expected in exchanges:
        response = await session.request(*request)
        if request[0] == Wire.DELTAS and response[0] and parse_head(response[0])["member"] == node.id:
            response[0] = heads[0]  # It may have signed a new head meanwhile.
        expect(response == expected, f"its answer to message {request[0]} is not that of the table")
    await session.send(Wire.FORWARD)
    expect(await session.receive(Wire.FORWARD + 1) == [35, "disabled"], "its answer to message 34 is not `disabled`")
