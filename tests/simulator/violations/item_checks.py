"""Item-level protocol violations: invalid heads, statements and identity statements.

The rules are in protocol/spec/core.md, identity.md, catalog.md and gossip.md. The `harness` module runs the checks.
"""

from __future__ import annotations

from benchmarks.simulator.coop import SimulatedMember
from coopnode.node.state.ingest.pipeline import MAX_DEFERRED_ITEMS, get_evidence_slot, get_head_slot
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.signing import NO_COOP
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import CONTACT, SignedStatement
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import PushMessage
from tests.simulator.violations.adversary import AdversaryPeer
from tests.simulator.violations.harness import ViolationHarness


def push_heads(harness: ViolationHarness, adversary: AdversaryPeer, *new_heads: SignedHead) -> None:
    """Push heads from an adversary and wait for them to propagate."""
    adversary.send_messages(PushMessage([head.signed.to_bytes() for head in new_heads], [], []))
    harness.run_for(3)


# Heads


def check_forged_heads(harness: ViolationHarness) -> None:
    """A head not signed by its member for this co-op is rejected, and its sender is disconnected."""
    for domain, coop_id in (
        (catalog_head.HEAD_DOMAIN, harness.cluster.coop.derive_bytes("another co-op")),
        (CONTACT, harness.cluster.coop.coop_id),
    ):
        member = harness.next_member()
        adversary = harness.connect_as_member(member)
        valid = harness.sign_head(member, harness.get_current_rev(), "of this kind")
        push_heads(harness, adversary, valid)
        harness.expect(harness.all_have_head(valid), "A valid head must reach all nodes.")
        body = harness.sign_head(member, harness.get_current_rev(), "of another kind").signed.body
        data = signing.sign_object(domain, coop_id, body, member.seed).to_bytes()
        head = harness.cluster.coop.cache.decode_head(data)
        push_heads(harness, adversary, head)
        harness.expect(
            not harness.any_has_head(head), "A signature made for another co-op or object type must be rejected."
        )
        harness.disconnect(adversary)
    adversary = harness.connect_as_member()
    victim = harness.other_nodes[0].member
    head = harness.sign_head(victim, harness.get_current_rev(), "not mine", seed=harness.next_member().seed)
    push_heads(harness, adversary, head)
    harness.expect(not harness.any_has_head(head), "A head not signed by its member must be rejected.")
    harness.expect_rejection(adversary, RejectionReason.FORGED, "A peer that sends a forged head must be disconnected.")


def check_older_head(harness: ViolationHarness) -> None:
    """An older head does not replace a newer one, and its author is sent the newer one."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    newer = harness.sign_head(member, harness.get_current_rev(), "newer")
    older = harness.sign_head(member, harness.get_current_rev() - 1_000, "older")
    push_heads(harness, adversary, newer)
    harness.expect(harness.all_have_head(newer), "A valid head must reach all nodes.")
    start_index = len(adversary.received)
    push_heads(harness, adversary, older)
    harness.expect(
        harness.all_have_head(newer) and not harness.any_has_head(older), "An older head must not be accepted."
    )
    harness.expect(
        adversary.was_pushed(newer.signed.to_bytes(), start_index),
        "An author that sends an older head must receive the newer one.",
    )
    harness.disconnect(adversary)


def check_future_head(harness: ViolationHarness) -> None:
    """A future-dated head is deferred, and not relayed, until its time has come."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    early_ms = MAX_CLOCK_SKEW_MS + 40_000
    head = harness.sign_head(member, harness.get_current_rev(early_ms), "of tomorrow")
    push_heads(harness, adversary, head)
    harness.run_for(10)
    harness.expect(not harness.any_has_head(head), "A future-dated head must be deferred.")
    harness.expect(
        all(not node.ingest.deferred_count for node in harness.other_nodes), "A future-dated head must not be relayed."
    )
    harness.run_for(60)
    harness.expect(harness.all_have_head(head), "A future-dated head must be accepted once its time has come.")
    harness.disconnect(adversary)


def check_deferred_limit(harness: ViolationHarness) -> None:
    """The number of deferred heads from unknown authors is bounded."""
    adversary = harness.connect_as_member()
    for start in range(0, MAX_DEFERRED_ITEMS + 500, 500):
        batch = [
            harness.sign_head(harness.create_outsider(start + number), harness.get_current_rev(), "unknown")
            for number in range(500)
        ]
        push_heads(harness, adversary, *batch)
    harness.expect(
        harness.target.ingest.deferred_count <= MAX_DEFERRED_ITEMS, "The number of deferred items must be bounded."
    )
    harness.expect(
        not adversary.is_disconnected, "A peer must not be disconnected for a head whose author is not known yet."
    )
    harness.disconnect(adversary)


def check_equivocation(harness: ViolationHarness) -> None:
    """All nodes keep the same two conflicting heads; a later head resolves it, and the evidence stays."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    rev = harness.get_current_rev()
    conflicting = sorted(
        (harness.sign_head(member, rev, f"item {number}") for number in range(5)), key=lambda entry: entry.head_id
    )
    for index in (3, 2, 4, 0, 1):
        push_heads(harness, adversary, conflicting[index])
    slot = get_head_slot(conflicting[0])
    for node in (harness.target, *harness.other_nodes):
        stored = [harness.get_slot_item(node, ItemKind.HEAD, entry) for entry in (slot, get_evidence_slot(slot))]
        expected = [entry.signed.to_bytes() for entry in conflicting[:2]]
        harness.expect(stored == expected, "Of conflicting heads, the two with the lowest IDs must be kept.")
        pairs = [set(pair) for pair in node.tx.gossip_items.list_evidence()]
        harness.expect(
            any(set(expected) >= pair or pair & set(expected) for pair in pairs),
            "Evidence of equivocation must be kept.",
        )
    later = harness.sign_head(member, harness.get_current_rev(), "later")
    push_heads(harness, adversary, later)
    for node in (harness.target, *harness.other_nodes):
        harness.expect(harness.has_head(node, later), "A later head must resolve an equivocation.")
        remaining = harness.get_slot_item(node, ItemKind.HEAD, get_evidence_slot(slot))
        harness.expect(remaining is None, "The second conflicting head must be removed after a later head arrives.")
        harness.expect(
            bool(node.tx.gossip_items.list_evidence()),
            "Evidence of equivocation must be kept after a later head arrives.",
        )
    harness.disconnect(adversary)


def check_third_conflicting_head(harness: ViolationHarness) -> None:
    """A third conflicting head with a higher ID is rejected, so relaying terminates."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    rev = harness.get_current_rev()
    conflicting = sorted(
        (harness.sign_head(member, rev, f"one of {number}") for number in range(3)), key=lambda head: head.head_id
    )
    push_heads(harness, adversary, *conflicting[:2])
    before = harness.cluster.recorder.messages_by_number[PushMessage.number]
    push_heads(harness, adversary, conflicting[2])
    push_heads(harness, adversary, conflicting[2])
    harness.expect(not harness.any_has_head(conflicting[2]), "A third conflicting head must not be accepted.")
    put_count = harness.cluster.recorder.messages_by_number[PushMessage.number] - before
    # Two pushes from the adversary, and two replies with the current head.
    harness.expect(put_count <= 4, "A third conflicting head must not be relayed.")
    harness.disconnect(adversary)


# Statements


def sign_contact(
    harness: ViolationHarness, member: SimulatedMember, revision: int, name: str, *, seed: bytes | None = None
) -> SignedStatement:
    """Return a signed contact statement of a member."""
    return statements.sign_statement(
        CONTACT,
        member_id=member.member_id,
        epoch=1,
        revision=revision,
        coop_id=harness.cluster.coop.coop_id,
        seed=member.seed if seed is None else seed,
        fields={"name": name, "endpoints": [], "relays": []},
    )


def check_statements(harness: ViolationHarness) -> None:
    """A signed statement is valid until superseded, and conflicting ones are kept as evidence."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    nodes = (harness.target, *harness.other_nodes)
    forged = sign_contact(harness, member, 9, "forged", seed=harness.cluster.coop.derive_bytes("thief"))
    second = sign_contact(harness, member, 2, "second")
    first = sign_contact(harness, member, 1, "first")
    conflicting = sign_contact(harness, member, 2, "another second")
    for statement in (forged, second, first):
        adversary.send_messages(PushMessage([], [statement.signed.to_bytes()], []))
        harness.run_for(3)
    stored = [harness.get_slot_item(node, ItemKind.STATEMENT, second.slot) for node in nodes]
    harness.expect(forged.signed.to_bytes() not in stored, "A forged statement must be rejected.")
    harness.expect(first.signed.to_bytes() not in stored, "An older statement must not replace a newer one.")
    harness.expect(stored == [second.signed.to_bytes()] * len(nodes), "A valid statement must reach all nodes.")
    adversary.send_messages(PushMessage([], [conflicting.signed.to_bytes()], []))
    harness.run_for(3)
    pair = {second.signed.to_bytes(), conflicting.signed.to_bytes()}
    for node in nodes:
        harness.expect(
            pair in map(set, node.tx.gossip_items.list_evidence()),
            "Conflicting statements must be kept as evidence.",
        )
    harness.disconnect(adversary)


# Identities


def sign_key_rotation(
    harness: ViolationHarness,
    member: SimulatedMember,
    label: str,
    *,
    by: bytes | None = None,
    signer: bytes | None = None,
    epoch: int = 2,
) -> tuple[bytes, bytes]:
    """Return an identity statement that gives *member* a new key, and that key's seed.

    *by* is the seed of the key that claims the authority, and *signer* the seed that actually signs.
    """
    seed = harness.cluster.coop.derive_bytes("new key", label)
    by = member.seed if by is None else by
    first = member.identity.current
    body = identity.encode_identity_body(
        seq=1,
        prev=first.statement_id,
        rotation=first.rotation,
        key=keys.derive_public_key(seed),
        epoch=epoch,
        next_hash=None,
        signer_key=keys.derive_public_key(by),
    )
    return signing.sign_object(
        identity.IDENTITY_DOMAIN, NO_COOP, body, by if signer is None else signer
    ).to_bytes(), seed


def push_identities(harness: ViolationHarness, adversary: AdversaryPeer, *identity_statements: bytes) -> None:
    """Push identity statements from an adversary and wait for them to propagate."""
    adversary.send_messages(PushMessage([], [], list(identity_statements)))
    harness.run_for(3)


def check_unauthorized_rotation(harness: ViolationHarness) -> None:
    """A key rotation needs an authorized key and a later epoch."""
    thief = harness.cluster.coop.derive_bytes("thief")
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    for message, case in (
        ("An unauthorized key must not change an identity.", {"by": thief}),
        ("An identity statement must be signed by the key that it names.", {"signer": thief}),
        ("A key rotation must start a later epoch.", {"epoch": 1}),
    ):
        data, _ = sign_key_rotation(harness, member, message, **case)
        push_identities(harness, adversary, data)
        for node in (harness.target, *harness.other_nodes):
            harness.expect(len(harness.get_identity(node, member).log) == 1, message)
    harness.disconnect(adversary)


def check_key_rotation(harness: ViolationHarness) -> None:
    """After a rotation, the old key is valid for the old epoch and the new key for the new one."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    data, seed = sign_key_rotation(harness, member, "a true change")
    push_identities(harness, adversary, data)
    for node in (harness.target, *harness.other_nodes):
        harness.expect(len(harness.get_identity(node, member).log) == 2, "A key rotation must reach all nodes.")
    old = harness.sign_head(member, harness.get_current_rev(), "of the old epoch")
    push_heads(harness, adversary, old)
    harness.expect(harness.all_have_head(old), "The old key must remain valid for its own epoch.")
    invalid = harness.sign_head(member, harness.get_current_rev(), "by the old key", epoch=2)
    push_heads(harness, adversary, invalid)
    harness.expect(not harness.any_has_head(invalid), "The old key must not be valid for the new epoch.")
    valid = harness.sign_head(member, harness.get_current_rev(), "by the new key", seed=seed, epoch=2)
    push_heads(harness, adversary, valid)
    harness.expect(harness.all_have_head(valid), "The new key must be valid for the new epoch.")
    harness.disconnect(adversary)


def check_identity_fork(harness: ViolationHarness) -> None:
    """Two rotations of equal priority freeze an identity, and neither new key is valid."""
    member = harness.next_member()
    adversary = harness.connect_as_member(member)
    first_branch, seed = sign_key_rotation(harness, member, "one branch")
    second_branch, _ = sign_key_rotation(harness, member, "the other branch")
    push_identities(harness, adversary, first_branch)
    before = harness.sign_head(member, harness.get_current_rev(), "before the fork was known", seed=seed, epoch=2)
    push_heads(harness, adversary, before)
    push_identities(harness, adversary, second_branch)
    for node in (harness.target, *harness.other_nodes):
        harness.expect(
            harness.get_identity(node, member).is_frozen, "Two rotations of equal priority must freeze an identity."
        )
    harness.expect(not harness.any_has_head(before), "Items invalidated by a fork must be dropped.")
    after = harness.sign_head(member, harness.get_current_rev(), "after the fork", seed=seed, epoch=2)
    push_heads(harness, adversary, after)
    old = harness.sign_head(member, harness.get_current_rev(), "by the old key of the new epoch", epoch=2)
    push_heads(harness, adversary, old)
    harness.expect(
        not harness.any_has_head(after) and not harness.any_has_head(old),
        "New items of a frozen identity must be rejected.",
    )
    harness.disconnect(adversary)


# Order matters: forging gets a member banned, and key rotations change identities, so those checks run last.
ITEM_CHECKS = (
    check_older_head,
    check_future_head,
    check_deferred_limit,
    check_equivocation,
    check_third_conflicting_head,
    check_statements,
    check_forged_heads,
    check_unauthorized_rotation,
    check_key_rotation,
    check_identity_fork,
)
