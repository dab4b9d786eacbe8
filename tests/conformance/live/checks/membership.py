"""Checks of the roster, joining and staying a member (core.md §5 and §7)."""

from __future__ import annotations

from copy import copy
from itertools import pairwise

from tests.conformance.live.buyer import Buyer
from tests.conformance.live.chain import TELLER_SILENCE_MS, Chain
from tests.conformance.live.checks import Phase, check
from tests.conformance.live.coop import APPLICATIONS, GENESIS, ROSTER, Listener
from tests.conformance.live.expectations import InconclusiveError, ViolationError, expect, wait_for
from tests.conformance.live.members import Member, now_ms
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.live.session import Wire
from tests.conformance.reference.encoding import encode_canonical


def _expect_no_application(decoy: Listener, bait: str | None, description: str) -> None:
    """The node has joined by now, so it has either applied at the decoy or passed it over."""
    has_seen_bait = bait in decoy.paths if bait else decoy.was_dialed
    if not has_seen_bait:
        raise InconclusiveError(f"the node never asked {description}")
    expect(APPLICATIONS not in decoy.paths, f"it applied to {description}")


@check("5.1.1", phase=Phase.REVIEW)
async def other_genesis(node: NodeUnderTest) -> None:
    """Passes over an endpoint that serves another co-op's genesis."""
    _expect_no_application(node.decoys["genesis"], GENESIS, "the endpoint with another genesis")


@check("5.4.2", phase=Phase.REVIEW)
async def forged_final(node: NodeUnderTest) -> None:
    """Passes over an endpoint whose roster proof has a forged `final`."""
    _expect_no_application(node.decoys["block"], ROSTER, "the endpoint with a forged `final`")


@check("5.6.1", phase=Phase.REVIEW)
async def forged_state(node: NodeUnderTest) -> None:
    """Passes over an endpoint that has added itself to the redacted state."""
    _expect_no_application(node.decoys["roster"], ROSTER, "the endpoint with a forged roster")


@check("6.3.2", phase=Phase.REVIEW)
async def impostor(node: NodeUnderTest) -> None:
    """Does not apply to a listener that claims to be the teller without their key."""
    _expect_no_application(node.decoys["impostor"], None, "the teller's impostor")


@check("7.2.1", phase=Phase.REVIEW)
async def listener_off_roster(node: NodeUnderTest) -> None:
    """Does not apply to a listener that is not on the roster."""
    _expect_no_application(node.decoys["stranger"], None, "the listener that is no member")


@check("7.2.2", "7.2.3", "7.2.4")
async def application(node: NodeUnderTest) -> None:
    """Its own application is valid, with its log, the invitation and the proof."""
    expect(node.chain.state.is_member(node.id), "the application did not admit it")


@check("7.1.3", phase=Phase.REVIEW)
async def secret(node: NodeUnderTest) -> None:
    """No request body or wire message contains the invitation's secret."""
    sent = [request.body for request in node.coop.requests]
    sent += [encode_canonical(session.received) for session in node.coop.sessions]
    expect(not any(node.chain.secret in data for data in sent), "it sent the invitation's secret")


async def _expect_refusal(node: NodeUnderTest, intruder: Member, forgery: Chain) -> None:
    node.coop.forged_roster = forgery.prove_roster()
    try:
        await node.announce_block()
        session = await node.authenticate(intruder)
        expect(not await session.is_served(), "it served an intruder who is only on a forged roster")
    finally:
        node.coop.forged_roster = None
        node.chain.add_block()
        await node.announce_block()


@check("5.4.2", sellers=True)
async def update_with_forged_final(node: NodeUnderTest) -> None:
    """Does not adopt a later roster with a forged `final`."""
    intruder = Member(node.chain.id)
    forgery = node.chain.forge_block(intruder)
    node.chain.add_block()
    await _expect_refusal(node, intruder, forgery)


@check("5.6.1", "5.6.3", sellers=True)
async def update_with_forged_state(node: NodeUnderTest) -> None:
    """Does not adopt a later roster with an added member."""
    intruder = Member(node.chain.id)
    node.chain.add_block()
    await _expect_refusal(node, intruder, node.chain.forge_roster(intruder))


@check("5.6.6", sellers=True)
async def former_teller(node: NodeUnderTest) -> None:
    """Follows a change of tellers, and then refuses a later roster that the former teller has signed."""
    successor = await node.take_member()
    forgery = copy(node.chain)
    node.chain.hand_over(successor)
    try:
        newcomer = Member(node.chain.id)
        node.chain.admit(newcomer)
        await node.open_session(newcomer)
        node.chain.add_block()
        intruder = Member(node.chain.id)
        forgery.admit(intruder)
        while forgery.state.slot < node.chain.state.slot:
            forgery.add_block()
        await _expect_refusal(node, intruder, forgery)
    finally:
        node.chain.hand_over(node.chain.teller)
        await node.announce_block()


@check("5.2.1", sellers=True)
async def suspension(node: NodeUnderTest) -> None:
    """Makes no quote while it is suspended, even if the suspension's end has passed on its clock."""
    buyer = await Buyer.create_reachable(node)
    await buyer.get_quote()
    # A block would end a suspension that is due, so this one lasts just beyond the block's time.
    newcomer = Member(node.chain.id)
    node.chain.admit(newcomer)
    node.chain.decree(node.id, suspended_ms=node.chain.state.time_ms + 1)
    try:
        await node.open_session(newcomer)
        answered = len(buyer.list_answers())
        await buyer.send(buyer.write())
        answers = await wait_for(lambda: buyer.list_answers()[answered:], "an answer to the buyer", "11.5.1")
        expect(answers[0]["body"]["event"] != "quote", "it made a quote while it was suspended")
    finally:
        await node.replace_member(newcomer)


@check("5.6.4", sellers=True)
async def roster_update(node: NodeUnderTest) -> None:
    """Requests a roster proof when a peer announces a block."""
    node.chain.add_block()
    await node.announce_block()


@check("5.6.5")
async def blocks_for_stranger(node: NodeUnderTest) -> None:
    """Gives a stranger no blocks in a session."""
    session = await node.authenticate(Member(node.chain.id))
    response = await session.try_request(Wire.BLOCKS, 0)
    expect(response is None or not response[1], "it sent blocks to a stranger")


@check("7.3.1", sellers=True)
async def contact(node: NodeUnderTest) -> None:
    """Its contact has an encryption key, the replica `light`, and relays or an endpoint with both services."""
    statement = await node.get_contact()
    expect(statement.get("replica") == "light", "its replica is not `light`; for a full node, pass --full-node")
    if not statement["relays"]:
        expect(statement["endpoints"], "its contact has neither endpoints nor relays")
        await node.dial(b"gossip")
        await node.dial(b"http")


@check("7.3.2", phase=Phase.TIMERS)
async def heartbeats(node: NodeUnderTest) -> None:
    """Signs two heartbeats with the time, less than `teller_silence_ms` apart."""

    def has_two_in_time() -> bool:
        times = [heartbeat["updated_at_ms"] for heartbeat in node.list_statements("heartbeat")]
        expect(all(abs(time_ms - now_ms()) < 300_000 for time_ms in times[-1:]), "a heartbeat has the wrong time")
        return any(0 < later - earlier < TELLER_SILENCE_MS for earlier, later in pairwise(times))

    await wait_for(has_two_in_time, f"heartbeats every {TELLER_SILENCE_MS // 4} ms")


@check("7.3.3", phase=Phase.REVIEW, sellers=True)
async def never_ready(node: NodeUnderTest) -> None:
    """Has published no `ready`."""
    expect(not node.list_statements("ready"), "it offered to be a teller")


@check("7.3.4", phase=Phase.REVIEW, sellers=True)
async def declined_seat(node: NodeUnderTest) -> None:
    """Declines a seat under rules version 2."""
    seats = node.list_statements("seat")
    if not seats:
        raise InconclusiveError("it has not signed the recommended `seat`")
    expect(seats[-1]["declined"] and not seats[-1]["standby"], "its `seat` does not just decline")


@check("7.3.5", sellers=True)
async def reactivation(node: NodeUnderTest) -> None:
    """Signs `reactivate` with the slot of the block that made it dormant."""
    node.chain.decree(node.id, status="dormant")
    try:
        await node.announce_block()
        try:
            statements = await wait_for(lambda: node.list_statements("reactivate"), "`reactivate`")
        except ViolationError as error:
            raise InconclusiveError("it does not sign `reactivate` by itself") from error
        expect(statements[-1]["slot"] == node.chain.state.slot, "its `reactivate` names another slot")
    finally:
        node.chain.decree(node.id, status="active")
        await node.announce_block()
