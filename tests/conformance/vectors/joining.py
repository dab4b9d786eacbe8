"""Vectors for what a node needs to join: roster proofs and applications. See protocol/spec/core.md §5.6 and §7.2."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.protocol.catalog import trie
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import visibility
from coopnode.protocol.governance.invitation import compute_nonce, sign_proof
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from tests.conformance.vectors.builders import (
    Vector,
    flip_bit,
    get_slot,
    make_bytes,
    make_identity,
    make_key_change,
    make_member_id,
    make_vector,
)
from tests.conformance.vectors.coop_builders import ALL_NAMES, DAY_MS, FOUNDED_MS, THREE_NAMES, VectorCoop
from tests.conformance.vectors.state_proofs import FEE_KEY, ProvableChain


def build_roster_proof_vectors() -> list[Vector]:
    """Three founders admit Dora, open a poll and record Dora's new key."""
    new_key = make_key_change("dora", make_identity("dora"), "dora rotation 1")
    chain = ProvableChain(*THREE_NAMES).admit("dora").open_poll()
    chain.add_block({"kind": "key", "member": make_member_id("dora"), "log": [new_key]})
    founders = [make_identity(name) for name in THREE_NAMES]
    everyone = [*founders, make_identity("dora"), new_key]
    latest = chain.encode_proof([chain.make_step(2)], ())
    redacted = dict(visibility.redact_state(chain.states[2]))
    vectors = []

    def add_case(
        name: str,
        description: str,
        expect: str = "ok",
        *,
        proof: bytes = latest,
        rows: Mapping[bytes, bytes] = redacted,
        log: Iterable[bytes] = everyone,
        coop_id: bytes = chain.coop.coop_id,
    ) -> None:
        data = encode([proof, [list(row) for row in rows.items()], list(log)])
        vectors.append(make_vector(name, description, "roster_proof", expect, data=data.hex(), coop=coop_id.hex()))

    add_case("roster", "four members, a key change and a redacted poll")
    add_case("any order", "of entries and identities", rows=dict(reversed(redacted.items())), log=reversed(everyone))
    later_key = make_key_change("bert", make_identity("bert"), "bert rotation 1")
    add_case("unrecorded key change", "it is current all the same", log=[*everyone, later_key])
    add_case("identity of a stranger", "it makes no member", log=[*everyone, make_identity("emil")])
    add_case("no steps", "the first state applies, whatever the list says", proof=chain.encode_proof([], ()))
    large = ProvableChain(*ALL_NAMES)
    add_case(
        "eight founders",
        "the seven most senior are tellers",
        proof=large.encode_proof([], ()),
        rows={},
        log=map(make_identity, ALL_NAMES),
        coop_id=large.coop.coop_id,
    )

    dora = MEMBER_PREFIX + make_member_id("dora")
    for name, rows in {
        "member left out": {key: value for key, value in redacted.items() if key != dora},
        "member redacted": redacted | {dora: trie.make_entry(dora, redacted[dora])[trie.HASH_BYTES :]},
        "member added": redacted | {MEMBER_PREFIX + make_member_id("emil"): redacted[dora]},
        "fee changed": redacted | {FEE_KEY: encode([151, 0, FOUNDED_MS])},
        "poll left out": {key: value for key, value in redacted.items() if visibility.is_public_key(key)},
        "poll disclosed": dict(chain.states[2].rows()),
        "earlier state": dict(visibility.redact_state(chain.states[1])),
    }.items():
        add_case(name, "the entries do not give the block's state hash", "wrong_state", rows=rows)

    add_case("identity missing", "of a member", "unknown_author", log=founders)
    add_case("founder's identity missing", "the one in the genesis does not count", "unknown_author", log=everyone[1:])
    add_case("recorded key missing", "the old key would pass as current", "unknown_author", log=everyone[:-1])
    add_case("forged identity", "one bit is flipped", "bad_signature", log=[*everyone[:-1], flip_bit(new_key, 0)])
    unfinalized = chain.encode_proof([chain.make_step(2, signers=THREE_NAMES[:2])], ())
    add_case("two of three tellers", "no quorum", "not_enough_finals", proof=unfinalized)
    add_case("another co-op", "the genesis has another hash", "wrong_coop", coop_id=large.coop.coop_id)
    return vectors


def build_application_vectors() -> list[Vector]:
    """Jane applies to a new co-op under rules version 2, with Anna's invitation."""
    coop = VectorCoop(policy={"rules_version": 2})
    secret = make_bytes("invitation secret", 16)
    until_ms = FOUNDED_MS + DAY_MS

    def invite(author: str = "anna", **changes: Any) -> bytes:
        fields = {"nonce": compute_nonce(secret), "until_ms": until_ms, "uses": 1}
        return coop.sign_statement("invitation", author, fields | changes)

    def prove(name: str) -> bytes:
        return sign_proof(secret, coop.coop_id, make_member_id(name))

    def apply(name: str = "jane", at_ms: int = 0, **changes: Any) -> bytes:
        fields = {"invitation": get_slot(invite()), "name": name.title(), "log": [make_identity(name), prove(name)]}
        return coop.sign_statement("application", name, fields | changes, revision=at_ms * 1_000 + 1)

    jane = make_identity("jane")
    fork = [make_key_change("jane", jane, "jane rotation 1", epoch=epoch) for epoch in (1, 2)]
    other_secret = sign_proof(bytes(16), coop.coop_id, make_member_id("jane"))
    other_coop = sign_proof(secret, bytes(32), make_member_id("jane"))
    by_stranger = invite("kurt")
    void = "invitation_void"
    oldest_ms = until_ms - 90 * DAY_MS
    cases = [
        ("application", "in the invitation's last millisecond", "ok", invite(), apply()),
        ("associate", "to trade without a vote", "ok", invite(), apply(associate=True)),
        ("proof first", "the log has no order", "ok", invite(), apply(log=[prove("jane"), jane])),
        ("no proof", "every member sees the invitation", void, invite(), apply(log=[jane])),
        ("copied proof", "it names another applicant", void, invite(), apply(log=[jane, prove("kurt")])),
        ("another secret", "it does not yield the nonce", void, invite(), apply(log=[jane, other_secret])),
        ("another co-op", "the proof is bound to one", void, invite(), apply(log=[jane, other_coop])),
        ("another invitation", "the statement slot differs", void, invite("bert"), apply()),
        ("expired", "by one millisecond", void, invite(until_ms=until_ms - 1), apply(at_ms=until_ms)),
        ("stalled", "applied in time", "ok", invite(until_ms=oldest_ms), apply(at_ms=oldest_ms)),
        ("stalled too long", "by one millisecond", void, invite(until_ms=oldest_ms - 1), apply(at_ms=oldest_ms - 1)),
        ("revoked", "by its author", void, invite(revoked=True), apply()),
        ("invited by a stranger", "who is no member", void, by_stranger, apply(invitation=get_slot(by_stranger))),
        ("no identity", "the log has only the proof", "unknown_author", invite(), apply(log=[prove("jane")])),
        ("frozen", "two key changes tie", "identity_frozen", invite(), apply(log=[jane, *fork, prove("jane")])),
        ("already a member", "a founder applies", "bad_action", invite(), apply("bert")),
        ("forged application", "one bit is flipped", "bad_signature", invite(), flip_bit(apply(), 0)),
        ("forged invitation", "one bit is flipped", "bad_signature", flip_bit(invite(), 0), apply()),
        ("swapped", "the invitation comes first", "unknown_kind", apply(), invite()),
    ]
    proof_inputs = {"secret": secret.hex(), "coop": coop.coop_id.hex(), "member": make_member_id("jane").hex()}
    vectors = [make_vector("proof", "as in the applications below", "invitation_proof", **proof_inputs)]
    inputs = {"bundle": coop.bundle.hex(), "coop": coop.coop_id.hex(), "time_ms": until_ms}
    for name, description, expect, invitation, application in cases:
        data = encode([invitation, application])
        vectors.append(make_vector(name, description, "application", expect, data=data.hex(), **inputs))
    return vectors
