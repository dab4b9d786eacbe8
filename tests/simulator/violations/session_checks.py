"""Session-level protocol violations: handshake, message order, requests, pings and Plumtree.

Each check attacks one rule of protocol/spec/core.md §9. The `harness` module runs them.
"""

from __future__ import annotations

from benchmarks.simulator.scheduler import MS, SECOND
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import (
    FAST_REPAIR_MS,
    HANDSHAKE_TIMEOUT_MS,
    LAZY_PUSH_DELAY_MS,
    MAX_GRAFTS,
    MAX_ITEMS,
    MAX_MESSAGE_BYTES,
    MAX_REQUESTS_IN_FLIGHT,
    PING_INTERVAL_MS,
    REQUEST_TIMEOUT_MS,
    SESSION_TIMEOUT_MS,
    SHORT_ID_BYTES,
    SUSPECT_AFTER_MS,
)
from coopnode.protocol.p2p import reconciliation
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import (
    AuthMessage,
    BlocksRequest,
    ChangesRequest,
    ChangesResponse,
    GraftMessage,
    HaveMessage,
    HelloMessage,
    ItemsRequest,
    ItemsResponse,
    PingMessage,
    PongMessage,
    PruneMessage,
    PushMessage,
    ReconcileRequest,
    StatusMessage,
    WireMessage,
)
from tests.simulator.violations.adversary import AdversaryPeer
from tests.simulator.violations.harness import ViolationHarness

# Handshake


def check_wrong_key(harness: ViolationHarness) -> None:
    """A peer without the key of the member it claims to be is rejected."""
    member = harness.next_member()
    adversary = harness.connect(
        member, harness.build_local_peer(member, seed=harness.cluster.coop.derive_bytes("thief"))
    )
    harness.expect_rejection(
        adversary, RejectionReason.BAD_SIGNATURE, "A peer without the member's key must be rejected."
    )


def check_wrong_coop(harness: ViolationHarness) -> None:
    """A node of another co-op is rejected."""
    member = harness.next_member()
    adversary = harness.connect(
        member, harness.build_local_peer(member, coop_id=harness.cluster.coop.derive_bytes("another co-op"))
    )
    harness.expect_rejection(
        adversary, RejectionReason.WRONG_COOP, "A node of another co-op must be rejected with that reason."
    )


def build_hello(harness: ViolationHarness, **overrides: object) -> HelloMessage:
    """Return a member's Hello with some fields overridden."""
    member = harness.next_member()
    local_peer = harness.build_local_peer(member)
    fields = {
        "version": 1,
        "coop_id": local_peer.coop_id,
        "member_id": member.member_id,
        "instance": local_peer.instance,
        "log": [statement.signed.to_bytes() for statement in member.identity.log],
    }
    return HelloMessage(**{**fields, **overrides})  # type: ignore[arg-type]  # fields are passed by name


def check_wrong_version(harness: ViolationHarness) -> None:
    """An unknown protocol version is rejected."""
    adversary = harness.connect(harness.next_member(), None)
    adversary.send_messages(build_hello(harness, version=2))
    harness.run_for(1)
    harness.expect_rejection(
        adversary, RejectionReason.WRONG_VERSION, "A session with an unknown version must be rejected."
    )


def check_self_dial(harness: ViolationHarness) -> None:
    """A node detects a connection to itself by the instance ID."""
    observer = harness.connect_as_member()
    (target_hello,) = observer.get_received(HelloMessage)
    harness.disconnect(observer)
    adversary = harness.connect(harness.next_member(), None)
    adversary.send_messages(build_hello(harness, instance=target_hello.instance))
    harness.run_for(1)
    harness.expect_rejection(adversary, RejectionReason.SAME_NODE, "A node must detect that it has dialed itself.")


def check_handshake_replay(harness: ViolationHarness) -> None:
    """A recorded handshake does not open another session."""
    first = harness.connect_as_member()
    hello = first.sent[0]
    proof = first.sent[1]
    harness.disconnect(first)
    adversary = harness.connect(harness.next_member(), None)
    adversary.send_raw(hello)
    harness.run_for(1)
    adversary.send_raw(proof)
    harness.run_for(1)
    harness.expect_rejection(adversary, RejectionReason.BAD_SIGNATURE, "A replayed handshake must not open a session.")


def check_proof_reflection(harness: ViolationHarness) -> None:
    """Reflecting the target's own proof does not authenticate a peer as the target."""
    target = harness.target.member
    adversary = harness.connect(harness.next_member(), None)
    adversary.send_messages(
        build_hello(
            harness, member_id=target.member_id, log=[statement.signed.to_bytes() for statement in target.identity.log]
        )
    )
    harness.run_for(1)
    adversary.send_messages(*adversary.get_received(AuthMessage))
    harness.run_for(1)
    harness.expect_rejection(
        adversary, RejectionReason.BAD_SIGNATURE, "A proof reflected to its sender must be rejected."
    )


def check_handshake_timeout(harness: ViolationHarness) -> None:
    """An unfinished handshake times out."""
    adversary = harness.connect(harness.next_member(), None)
    harness.run_for(HANDSHAKE_TIMEOUT_MS / 1_000 + 1)
    harness.expect_rejection(
        adversary, RejectionReason.TIMED_OUT, "A peer that stays silent during the handshake must be disconnected."
    )


# Message order and requests


def check_message_before_handshake(harness: ViolationHarness) -> None:
    """Messages sent before authentication are not accepted."""
    member = harness.next_member()
    head = harness.sign_head(member, harness.get_current_rev(), "too early")
    adversary = harness.connect(member, None)
    adversary.send_messages(PushMessage([head.signed.to_bytes()], [], []))
    harness.run_for(1)
    harness.expect(not harness.any_has_head(head), "Items sent before the handshake must not be accepted.")
    harness.expect_rejection(
        adversary, RejectionReason.UNEXPECTED_MESSAGE, "An out-of-order message must close the session."
    )


def check_unsolicited_response(harness: ViolationHarness) -> None:
    """An unsolicited response, or one of the wrong type, closes the session."""
    adversary = harness.connect_as_member()
    adversary.send_messages(ChangesResponse(4_000_000_000, bytes(8), 0, True, False, [], [], []))
    harness.run_for(1)
    harness.expect(
        adversary.close_reason == RejectionReason.UNSOLICITED, "An unsolicited response must close the session."
    )
    harness.disconnect(adversary)
    adversary = harness.connect_as_member()
    requests = adversary.get_received(ChangesRequest)
    harness.expect(bool(requests), "A node must catch up with a newly connected peer.")
    for message in requests[:1]:
        adversary.send_messages(ItemsResponse(message.request, [], [], []))
    harness.run_for(1)
    harness.expect(
        adversary.close_reason == RejectionReason.UNSOLICITED, "A response of the wrong type must close the session."
    )
    harness.disconnect(adversary)


def check_unanswered_requests(harness: ViolationHarness) -> None:
    """In-flight requests are limited and time out, and a late response is ignored."""
    adversary = harness.connect_as_member()
    for number in range(3 * MAX_REQUESTS_IN_FLIGHT):
        # Unknown authors make the target request blocks.
        head = harness.sign_head(harness.create_outsider(number), harness.get_current_rev(), "unknown")
        adversary.send_messages(PushMessage([head.signed.to_bytes()], [], []))
        harness.run_for(0.1)
    harness.run_for(1)
    first = adversary.get_requests()
    harness.expect(len(first) <= MAX_REQUESTS_IN_FLIGHT, "The number of requests in flight must not exceed the limit.")
    harness.run_for(REQUEST_TIMEOUT_MS / 1_000 + 1)
    later = adversary.get_requests()
    harness.expect(len(later) > len(first), "An unanswered request must time out.")
    for message in first:
        if isinstance(message, ChangesRequest):
            adversary.send_messages(ChangesResponse(message.request, bytes(8), 0, True, False, [], [], []))
    harness.run_for(1)
    harness.expect(not adversary.is_disconnected, "A late response must be ignored without closing the session.")
    harness.disconnect(adversary)


# Liveness


def check_silent_peer(harness: ViolationHarness) -> None:
    """A silent peer is pinged, then suspected, then disconnected."""
    adversary = harness.connect_as_member()
    adversary.is_muted = True
    suspected = harness.cluster.recorder.suspected
    harness.run_for((PING_INTERVAL_MS + SUSPECT_AFTER_MS) / 1_000 + 2)
    harness.expect(bool(adversary.get_received(PingMessage)), "A silent peer must be pinged.")
    harness.expect(
        harness.cluster.recorder.suspected > suspected, "A peer that does not answer pings must be suspected."
    )
    harness.run_for(SESSION_TIMEOUT_MS / 1_000)
    harness.expect_rejection(adversary, RejectionReason.TIMED_OUT, "A silent connection must be closed.")


def check_ping_pong(harness: ViolationHarness) -> None:
    """Every ping is answered, and an active peer is not pinged."""
    adversary = harness.connect_as_member()
    for number in range(20):
        adversary.send_messages(PingMessage(number))
        harness.run_for(1)
    harness.expect(len(adversary.get_received(PongMessage)) == 20, "Every ping must be answered with a pong.")
    harness.expect(len(adversary.get_received(PingMessage)) <= 1, "An active peer must not be pinged.")
    harness.disconnect(adversary)


def check_idle_ping_rate(harness: ViolationHarness) -> None:
    """An idle connection is pinged less often."""
    adversary = harness.connect_as_member()
    harness.run_for(70)
    before = len(adversary.get_received(PingMessage))
    harness.run_for(60)
    harness.expect(
        0 < len(adversary.get_received(PingMessage)) - before <= 6, "An idle connection must be pinged only rarely."
    )
    harness.disconnect(adversary)


# Plumtree


def check_lazy_push(harness: ViolationHarness) -> None:
    """After PRUNE, relayed items are only announced until grafted; own items are still pushed."""
    adversary = harness.connect_as_member()
    adversary.send_messages(PruneMessage())
    harness.run_for(1)
    start_index = len(adversary.received)
    publisher = harness.other_nodes[0]
    head = harness.cluster.coop.cache.decode_head(publisher.publish(b"announced by ID"))
    harness.run_for(LAZY_PUSH_DELAY_MS / 1_000 + 0.8)  # before any other traffic on this connection
    puts = [
        data
        for _, message in adversary.received[start_index:]
        if isinstance(message, PushMessage)
        for data in message.heads
    ]
    announced_ids = b"".join(
        message.ids for _, message in adversary.received[start_index:] if isinstance(message, HaveMessage)
    )
    short_id = head.head_id[:SHORT_ID_BYTES]
    harness.expect(head.signed.to_bytes() not in puts, "After Prune, other members' items must not be pushed.")
    harness.expect(short_id in announced_ids, "After Prune, other members' items must be announced promptly.")
    own_head = harness.target.publish(b"own item")
    harness.run_for(1)
    harness.expect(
        adversary.was_pushed(own_head, start_index), "A node's own items must be pushed on every connection."
    )
    later = publisher.publish(b"later item")
    harness.run_for(3)
    adversary.send_messages(GraftMessage(short_id))
    harness.run_for(1)
    harness.expect(
        adversary.was_pushed(later, start_index), "A grafted item, or its newer replacement, must be delivered."
    )
    after_graft = publisher.publish(b"after the graft")
    harness.run_for(2)
    harness.expect(adversary.was_pushed(after_graft, start_index), "After Graft, all new items must be pushed.")
    harness.disconnect(adversary)


def check_pruning(harness: ViolationHarness) -> None:
    """A peer that pushes a duplicate is told to announce instead.

    The broadcast scenarios cannot show this rule: their duplicates cross on a link, so both ends turn lazy unasked.
    """
    adversary = harness.connect_as_member()
    data = harness.other_nodes[0].publish(b"pushed twice")
    harness.run_for(2)
    harness.expect(not adversary.get_received(PruneMessage), "A peer that pushed no duplicate must not be pruned.")
    adversary.send_messages(PushMessage([data], [], []))
    harness.run_for(1)
    harness.expect(bool(adversary.get_received(PruneMessage)), "A duplicate must be answered with Prune.")
    harness.disconnect(adversary)


def check_eager_promotion(harness: ViolationHarness) -> None:
    """A lazy peer that delivers a new item becomes eager again."""
    adversary = harness.connect_as_member()
    adversary.send_messages(PruneMessage())
    harness.run_for(1)
    head = harness.sign_head(harness.next_member(), harness.get_current_rev(), "of another member")
    adversary.send_messages(PushMessage([head.signed.to_bytes()], [], []))
    harness.run_for(1)
    start_index = len(adversary.received)
    data = harness.other_nodes[0].publish(b"pushed in full again")
    harness.run_for(2)
    harness.expect(
        adversary.was_pushed(data, start_index), "A peer that delivered a new item must receive pushes again."
    )
    harness.disconnect(adversary)


def check_out_of_band_item(harness: ViolationHarness) -> None:
    """An item from its author's lazy link is pushed on as soon as the tree delivers it too.

    The broadcast scenarios cannot show this rule: without it the item is announced a moment later and still arrives.
    """
    member = harness.next_member()
    author = harness.connect_as_member(member)
    parent = harness.connect_as_member()
    child = harness.connect_as_member()
    author.send_messages(PruneMessage())
    harness.run_for(FAST_REPAIR_MS / 1_000 + 1)  # during fast repair, items are held back for less than the latency
    head = harness.sign_head(member, harness.get_current_rev(), "ahead of the tree")
    push = PushMessage([head.signed.to_bytes()], [], [])
    author.send_messages(push)
    scheduler = harness.cluster.scheduler
    scheduler.run_while(lambda: not harness.has_head(harness.target, head), scheduler.now_us + SECOND, MS)
    parent.send_messages(push)
    harness.run_for(1)
    harness.expect(
        child.was_pushed(head.signed.to_bytes()), "An out-of-band item must be pushed on once the tree delivers it."
    )
    for adversary in (author, parent, child):
        harness.disconnect(adversary)


def check_tree_repair(harness: ViolationHarness) -> None:
    """When an eager peer goes silent, announced items are grafted immediately."""
    silent = harness.connect_as_member()
    announcer = harness.connect_as_member()
    harness.run_for(FAST_REPAIR_MS / 1_000 + 1)  # wait out the repair triggered by earlier adversaries leaving
    normal_us = _measure_graft_delay_us(harness, announcer)
    silent.is_muted = True
    harness.run_for((PING_INTERVAL_MS + SUSPECT_AFTER_MS) / 1_000 + 2)
    repair_us = _measure_graft_delay_us(harness, announcer)
    harness.expect(
        repair_us < normal_us - 100_000,
        "When an eager peer goes silent, announced items must be requested immediately.",
    )
    harness.disconnect(silent)
    harness.disconnect(announcer)


def _measure_graft_delay_us(harness: ViolationHarness, adversary: AdversaryPeer) -> int:
    """Announce an item and return the microseconds until the target requests it."""
    start_us = harness.cluster.scheduler.now_us
    short_id = harness.cluster.random.randbytes(SHORT_ID_BYTES)
    adversary.send_messages(HaveMessage(short_id))
    harness.run_for(3)
    return min(
        (
            at_us - start_us
            for at_us, message in adversary.received
            if isinstance(message, GraftMessage) and short_id in message.ids
        ),
        default=0,
    )


def check_graft_retries(harness: ViolationHarness) -> None:
    """An announced item that never arrives is requested a bounded number of times."""
    adversary = harness.connect_as_member()
    adversary.send_messages(HaveMessage(harness.cluster.random.randbytes(SHORT_ID_BYTES)))
    harness.run_for(60)
    grafts = len(adversary.get_received(GraftMessage))
    harness.expect(grafts > 0, "An announced item that does not arrive must be requested.")
    harness.expect(grafts != 1, "A requested item that does not arrive must be requested again.")
    harness.expect(grafts <= MAX_GRAFTS, "An item that never arrives must not be requested indefinitely.")
    harness.disconnect(adversary)


# Responses


def check_request_responses(harness: ViolationHarness) -> None:
    """A cursor of another store generation is ignored, and exactly the requested items are returned."""
    adversary = harness.connect_as_member()
    adversary.is_muted = True  # these requests bypass the adversary's session
    tx = harness.target.tx
    total = tx.gossip_items.count()
    nonce = tx.meta.get("store_nonce") or bytes(8)
    last = tx.gossip_items.get_last_seq()
    cases = ((nonce, 0, total), (bytes(8), last, total), (nonce, last, 0))
    for request, (store_generation, cursor, expected) in enumerate(cases, start=1):
        adversary.send_messages(ChangesRequest(request, store_generation, cursor, bytes(32)))
        harness.run_for(1)
        responses = [message for message in adversary.get_received(ChangesResponse) if message.request == request]
        count = sum(len(message.heads) + len(message.statements) + len(message.identities) for message in responses)
        harness.expect(
            len(responses) == 1 and count == expected,
            "Since must return the items after the cursor of the current store generation.",
        )
    wanted = tx.gossip_items.list_by_kind(ItemKind.HEAD)[0]
    adversary.send_messages(ItemsRequest(9, [wanted.item_id, bytes(32)]), BlocksRequest(10, 0))
    harness.run_for(1)
    harness.expect(
        [message.heads for message in adversary.get_received(ItemsResponse)] == [[wanted.data]],
        "Items requested by ID must be returned.",
    )
    harness.disconnect(adversary)


def check_status_has_own_head(harness: ViolationHarness) -> None:
    """A reconnecting member receives its own latest head in the status."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    head = harness.sign_head(member, harness.get_current_rev(), "last item")
    adversary.send_messages(PushMessage([head.signed.to_bytes()], [], []))
    harness.run_for(1)
    harness.disconnect(adversary)
    adversary = harness.connect_as_member(member)
    reported_heads = [message.your_heads for message in adversary.get_received(StatusMessage)]
    harness.expect(
        reported_heads == [[head.signed.to_bytes()]], "A reconnecting member must receive its own latest head."
    )
    harness.disconnect(adversary)


def check_malformed_messages(harness: ViolationHarness) -> None:
    """A malformed or oversized message closes the session."""
    adversary = harness.connect_as_member()
    adversary.send_raw(b"\x92" + bytes([HaveMessage.number]) + b"\xc4\x07" + bytes(7))
    harness.run_for(1)
    harness.expect_rejection(adversary, RejectionReason.WRONG_SHAPE, "A malformed message must close the session.")
    adversary = harness.connect_as_member()
    adversary.send_raw(bytes(MAX_MESSAGE_BYTES + 1))
    harness.run_for(5)
    harness.expect_rejection(adversary, RejectionReason.TOO_LARGE, "An oversized message must close the session.")


def check_changes_pagination(harness: ViolationHarness) -> None:
    """Changes are paginated without duplicates. Leaves the target with many items for later checks."""
    author = harness.next_member()
    adversary = harness.connect_as_member(author)
    invitations = [
        statements.sign_statement(
            statements.INVITATION,
            member_id=author.member_id,
            epoch=1,
            revision=1,
            coop_id=harness.cluster.coop.coop_id,
            seed=author.seed,
            fields={"nonce": number.to_bytes(16, "big"), "until_ms": 2**53, "uses": 1},
        ).signed.to_bytes()
        for number in range(MAX_ITEMS + 100)
    ]
    adversary.send_messages(PushMessage([], invitations[:MAX_ITEMS], []), PushMessage([], invitations[MAX_ITEMS:], []))
    harness.run_for(5)
    adversary.is_muted = True
    nonce = harness.target.tx.meta.get("store_nonce") or bytes(8)
    cursor = 0
    received = list[bytes]()
    for request in (1, 2, 3):
        adversary.send_messages(ChangesRequest(request, nonce, cursor, bytes(32)))
        harness.run_for(2)
        for response in (message for message in adversary.get_received(ChangesResponse) if message.request == request):
            cursor = response.cursor
            received += [*response.heads, *response.statements, *response.identities]
    stored_count = harness.target.tx.gossip_items.count()
    harness.expect(
        stored_count > MAX_ITEMS and len(received) == len(set(received)) == stored_count,
        "Pagination must deliver every item exactly once.",
    )
    harness.disconnect(adversary)


def check_unrequested_items(harness: ViolationHarness) -> None:
    """Responding with a different item than requested closes the session."""
    author = harness.next_member()
    missing_id = harness.cluster.random.randbytes(32)
    other = harness.sign_head(author, harness.get_current_rev(), "not what was asked for")

    def respond(adversary: AdversaryPeer, message: WireMessage) -> None:
        if isinstance(message, ReconcileRequest):
            adversary.is_muted = True
            adversary.send_messages(
                reconciliation.build_reconcile_response(
                    [*harness.target.tx.gossip_items.list_ids(), missing_id], message, bytes(8), 0
                )
            )
        elif isinstance(message, ItemsRequest):
            adversary.send_messages(ItemsResponse(message.request, [other.signed.to_bytes()], [], []))

    member = harness.next_member()
    adversary = harness.connect(member, harness.build_local_peer(member), on_message=respond)
    harness.run_for(3)
    harness.expect(
        bool(adversary.get_received(ReconcileRequest)),
        "A node with many items and no cursor must use set reconciliation.",
    )
    harness.expect(bool(adversary.get_received(ItemsRequest)), "Items that only the peer has must be requested.")
    harness.expect_rejection(adversary, RejectionReason.UNSOLICITED, "Unrequested items must close the session.")
    harness.expect(not harness.any_has_head(other), "Unrequested items must not be accepted.")


def check_reconcile_sends_missing(harness: ViolationHarness) -> None:
    """After reconciliation, the initiator sends the items that the peer lacks."""
    stored = harness.target.tx.gossip_items.list_by_kind(ItemKind.HEAD)[0]

    def respond(adversary: AdversaryPeer, message: WireMessage) -> None:
        if isinstance(message, ReconcileRequest):
            adversary.is_muted = True
            ids = [item_id for item_id in harness.target.tx.gossip_items.list_ids() if item_id != stored.item_id]
            adversary.send_messages(reconciliation.build_reconcile_response(ids, message, bytes(8), 0))

    member = harness.next_member()
    adversary = harness.connect(member, harness.build_local_peer(member), on_message=respond)
    harness.run_for(3)
    harness.expect(adversary.was_pushed(stored.data), "Items that only the initiator has must be sent to the peer.")
    harness.disconnect(adversary)


SESSION_CHECKS = (
    check_wrong_key,
    check_wrong_coop,
    check_wrong_version,
    check_self_dial,
    check_handshake_replay,
    check_proof_reflection,
    check_handshake_timeout,
    check_message_before_handshake,
    check_unsolicited_response,
    check_unanswered_requests,
    check_silent_peer,
    check_ping_pong,
    check_idle_ping_rate,
    check_lazy_push,
    check_pruning,
    check_eager_promotion,
    check_out_of_band_item,
    check_tree_repair,
    check_graft_retries,
    check_request_responses,
    check_status_has_own_head,
    check_malformed_messages,
    check_changes_pagination,
    check_unrequested_items,
    check_reconcile_sends_missing,
)
