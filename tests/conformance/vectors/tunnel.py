"""Vectors for the proofs in an HTTP tunnel."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

from coopnode.protocol.encoding import encode
from tests.conformance.vectors.builders import (
    COOP,
    Vector,
    flip_bit,
    get_object_id,
    make_bytes,
    make_identity,
    make_key_change,
    make_member_id,
    make_public_key,
    make_vector,
    sign_object,
    to_hex_list,
)

HANDSHAKE_HASH = make_bytes("tunnel handshake hash", 32)


def make_proof(
    log: Sequence[bytes], signer: str, *, context: str = "tunnel", coop: bytes = COOP, channel: bytes = HANDSHAKE_HASH
) -> bytes:
    """Return a claim to be Anna's node, signed with the key named `signer`."""
    member_id = make_member_id("anna")
    return encode([member_id, list(log), sign_object(context, signer, [member_id, channel], coop)[:64]])


def make_recovery_proof(
    signer: str, *, context: str = "tunnel-recovery", coop: bytes = COOP, channel: bytes = HANDSHAKE_HASH
) -> bytes:
    """Return a claim that the key named `signer` is Anna's recovery key."""
    member_id = make_member_id("anna")
    return encode([member_id, make_public_key(signer), sign_object(context, signer, [member_id, channel], coop)[:64]])


def build_tunnel_vectors() -> list[Vector]:
    return [*_build_listener_vectors(), *_build_recovery_vectors()]


def _build_recovery_vectors() -> list[Vector]:
    first = make_identity("anna")
    rotated = make_key_change("anna", first, "anna rotation 1")
    next_hash = hashlib.sha256(make_public_key("anna paper 2")).digest()
    replaced = make_key_change("anna", first, "anna paper", next=next_hash)
    valid = make_recovery_proof("anna paper")
    vectors = []

    def add(name: str, what: str, data: bytes, expect: str = "ok", known: Sequence[bytes] = (first,)) -> None:
        inputs = {"coop": COOP.hex(), "handshake_hash": HANDSHAKE_HASH.hex(), "log": to_hex_list(known)}
        vectors.append(make_vector(f"recovery: {name}", what, "recovery_proof", expect, data=data.hex(), **inputs))

    add("current sheet", "the log announces the key", valid)
    add("after a rotation", "a rotation keeps the recovery key", valid, known=[first, rotated])
    add("replaced sheet", "only the latest recovery key counts", valid, "bad_signature", [first, replaced])
    add("unknown member", "the holder knows only another", valid, "unknown_author", [make_identity("bert")])
    for name, what, data in (
        ("signing key", "a disk does not hold the recovery key", make_recovery_proof("anna key 0")),
        ("other channel", "forwarded by a holder", make_recovery_proof("anna paper", channel=bytes(32))),
        ("other co-op", "the same member elsewhere", make_recovery_proof("anna paper", coop=flip_bit(COOP))),
        ("other context", "signed as a dialer proof", make_recovery_proof("anna paper", context="tunnel-dialer")),
    ):
        add(name, what, data, "bad_signature")
    add("dialer proof", "it has a log in place of the key", make_proof([first], "anna key 0"), "wrong_shape")
    return vectors


def _build_listener_vectors() -> list[Vector]:
    first = make_identity("anna")
    rotated = make_key_change("anna", first, "anna rotation 1")
    recovered = make_key_change("anna", first, "anna after losing all keys")
    valid = make_proof([first], "anna key 0")
    vectors = []

    def add(name: str, what: str, data: bytes, expect: str = "ok", known: Sequence[bytes] = (), **more: str) -> None:
        inputs = {"coop": COOP.hex(), "handshake_hash": HANDSHAKE_HASH.hex(), "log": to_hex_list(known), **more}
        vectors.append(make_vector(name, what, "listener_proof", expect, data=data.hex(), **inputs))

    add("known listener", "the dialer knows the same log", valid, known=[first])
    add("unknown listener", "the log alone establishes the member ID", valid)
    add("new key", "the dialer has not seen the rotation", make_proof([first, rotated], "anna key 1"), known=[first])
    add("hidden rotation", "a thief omits the change of key", valid, "bad_signature", [first, rotated])
    add("replaced key", "only the latest key counts", make_proof([first, rotated], "anna key 0"), "bad_signature")
    by_vote = make_proof([first, recovered], "anna key 1")
    add("key recovered by vote", "a block records it", by_vote, recorded_id=get_object_id(recovered).hex())
    add("key awaiting a vote", "no block records it", by_vote, "bad_signature")
    for name, what, data in (
        ("other channel", "forwarded by an attacker", make_proof([first], "anna key 0", channel=bytes(32))),
        ("other co-op", "the same member elsewhere", make_proof([first], "anna key 0", coop=flip_bit(COOP))),
        ("other context", "signed as a gossip handshake", make_proof([first], "anna key 0", context="handshake")),
        ("other signer", "anyone can copy a log", make_proof([first], "bert key 0")),
        ("altered statement", "the log's own signature fails", make_proof([flip_bit(first, 40)], "anna key 0")),
    ):
        add(name, what, data, "bad_signature")
    add("other member's log", "it has another ID", make_proof([make_identity("bert")], "bert key 0"), "not_successor")
    add("no signature", "a field is missing", encode([make_member_id("anna"), [first]]), "wrong_shape")
    add("trailing byte", "HTTP starts in the next message", valid + b"H", "trailing")
    return vectors
