"""Vectors for direct messages, encryption, envelopes and thread order (protocol/spec/core.md §10)."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any

from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from coopnode.protocol.crypto import keys
from coopnode.protocol.encoding import encode
from coopnode.protocol.messaging.messages import make_thread_id
from tests.conformance.reference import hpke
from tests.conformance.vectors.builders import (
    COOP,
    NOW_MS,
    Vector,
    flip_bit,
    get_object_id,
    make_bytes,
    make_identity,
    make_key_change,
    make_member_id,
    make_seed,
    make_vector,
    sign_object,
    to_hex_list,
)

ANNA, BERT, CLEO = (make_member_id(name) + b"\x00" for name in ("anna", "bert", "cleo"))
GUEST = make_member_id("anna") + b"\x01"
PRIVATE_PART = make_bytes("salt of a private part", 16) + encode({"name": "Ada", "address": "Quay 1\n20457 Hamburg"})
ENCRYPTION_KEY = make_seed("bert encryption key")
"""Bert's private key. The public key is in his contact statement."""


def make_message_fields(**changes: Any) -> dict[str, Any]:
    row = {
        "v": 1,
        "kind": "order",
        "author": ANNA,
        "epoch": 0,
        "thread": make_bytes("thread", 16),
        "number": 0,
        "to": [BERT],
        "read": [0],
        "sent_ms": NOW_MS,
        "salt": make_bytes("salt", 16),
        "private": None,
        "body": {"event": "comment", "text": "Is the bread still warm?"},
    }
    return {**row, **changes}


def make_message(by: str = "anna key 0", **changes: Any) -> bytes:
    return sign_object("direct_message", by, make_message_fields(**changes), COOP)


def omit_field(value: Mapping[str, Any], name: str) -> dict[str, Any]:
    return {key: item for key, item in value.items() if key != name}


def build_direct_message_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_read(name: str, description: str, expect: str = "ok", **changes: Any) -> None:
        vectors.append(
            make_vector(name, description, "direct_message_decode", expect, data=make_message(**changes).hex())
        )

    add_read("a message", "it starts its thread")
    add_read("of a guest", "seat 1", author=GUEST)
    add_read("to several", "each with what was read of it", to=sorted([BERT, CLEO]), read=[3, 0], number=4)
    add_read("a later one", "it has read one", number=0, read=[1])
    add_read("with a private part", "its hash alone", private=hashlib.sha256(PRIVATE_PART).digest())
    add_read("version 2", "whatever else it says", "wrong_version", v=2, author=1)
    add_read("another field", "unknown fields are rejected", "wrong_shape", more=1)
    add_read("short member ID", "20 bytes", "wrong_shape", author=ANNA[:20])
    add_read("short thread", "15 bytes", "wrong_shape", thread=bytes(15))
    add_read("number 10000", "beyond its bound", "out_of_range", number=10_000)
    add_read("for nobody", "no party", "out_of_range", to=[], read=[])
    add_read("read of one too many", "two numbers for one party", "wrong_shape", read=[0, 0])
    add_read("parties out of order", "descending", "not_canonical", to=sorted([BERT, CLEO])[::-1], read=[0, 0])
    add_read("one party twice", "each once", "not_canonical", to=[BERT, BERT], read=[0, 0])
    add_read("to itself", "others than the author", "not_canonical", to=[ANNA])
    add_read("body no map", "a text", "wrong_shape", body="hello")
    add_read("short hash", "31 bytes", "wrong_shape", private=bytes(31))
    for name in ("salt", "body", "private"):
        data = sign_object("direct_message", "anna key 0", omit_field(make_message_fields(), name), COOP).hex()
        vectors.append(make_vector(f"no {name}", "a missing field", "direct_message_decode", "wrong_shape", data=data))

    log = [make_identity("anna").hex(), make_key_change("anna", make_identity("anna"), "anna rotation 1").hex()]

    def add_verify(name: str, description: str, data: bytes, expect: str = "ok", coop: bytes = COOP) -> None:
        inputs = {"data": data.hex(), "coop": coop.hex(), "log": log, "member": make_member_id("anna").hex()}
        vectors.append(make_vector(name, description, "direct_message_verify", expect, **inputs))

    add_verify("signed by its author", "its key of epoch 0", make_message())
    add_verify("signed after a change of key", "its key of epoch 1", make_message("anna key 1", epoch=1))
    add_verify("signed with a later key", "that of epoch 1", make_message("anna key 1"), "bad_signature")
    add_verify("signed by its reader", "not the author", make_message("bert key 0"), "bad_signature")
    add_verify("of another co-op", "another context", make_message(), "bad_signature", make_bytes("another co-op", 32))
    moved = sign_object("envelope", "anna key 0", make_message_fields(), COOP)
    add_verify("signed as an envelope", "another context", moved, "bad_signature")

    with_private_part = make_message(private=hashlib.sha256(PRIVATE_PART).digest())

    def add_thread(name: str, description: str, expect: str, *owners: bytes, **changes: Any) -> None:
        thread = make_thread_id("order", owners[0][:20], owners[1][:20], b"subject")
        data = make_message(thread=thread, **changes).hex()
        vectors.append(make_vector(f"thread: {name}", description, "direct_message_thread", expect, data=data))

    add_thread("starter", "Anna writes to Bert", "ok", ANNA, BERT)
    add_thread("responder", "Anna answers Bert", "ok", BERT, ANNA, read=[1])
    add_thread("responder first", "only Bert can start it", "not_a_party", BERT, ANNA)
    add_thread("other members", "it belongs to somebody else and Bert", "not_a_party", bytes(21), BERT, read=[1])
    add_thread("other kind", "it was made for an order", "not_a_party", ANNA, BERT, kind="license")
    add_thread(
        "two recipients", "a thread has two members", "not_a_party", ANNA, BERT, to=[BERT, b"\xff" * 21], read=[0, 0]
    )

    for name, description, expect, (keeper, seller), body in (
        ("raised", "unknown fields are allowed", "ok", (ANNA, BERT), {"reason": "Paid cash", "more": 1}),
        ("withdrawn", "the reason is empty", "ok", (ANNA, BERT), {"reason": ""}),
        ("withdrawn by the seller", "only its starter writes", "not_a_party", (BERT, ANNA), {"reason": ""}),
        ("other order", "each has its own thread", "not_a_party", (ANNA, BERT), {"reason": "", "order": b"x" * 16}),
        ("no reason", "it is required", "wrong_shape", (ANNA, BERT), {}),
    ):
        thread = make_thread_id("commission_dispute", keeper[:20], seller[:20], bytes(16))
        dispute = make_message(kind="commission_dispute", thread=thread, body={"order": bytes(16), **body})
        vectors.append(make_vector(f"dispute: {name}", description, "commission_dispute", expect, data=dispute.hex()))

    def add_content(name: str, description: str, value: Any, expect: str = "ok") -> None:
        vectors.append(make_vector(name, description, "direct_message_plaintext", expect, data=encode(value).hex()))

    add_content("content", "without a private part", [make_message(), None])
    add_content("content with a private part", "both parts", [with_private_part, PRIVATE_PART])
    add_content("content after erasure", "the message remains valid", [with_private_part, None])
    add_content("another private part", "another hash", [with_private_part, flip_bit(PRIVATE_PART)], "proof_mismatch")
    add_content("unexpected private part", "the message has none", [make_message(), PRIVATE_PART], "proof_mismatch")
    text = bytes(16) + encode("Ada")
    add_content(
        "private part as a string", "no map", [make_message(private=hashlib.sha256(text).digest()), text], "wrong_shape"
    )
    add_content("three items", "two are needed", [make_message(), None, None], "wrong_shape")
    add_content("empty private part", "16 bytes", [with_private_part, bytes(16)], "out_of_range")

    def add_order(name: str, description: str, leading: list[tuple[int, int]], other: list[tuple[int, int]]) -> None:
        """Add an ordering case. Each message is (number, messages read from the other side)."""
        ours = [make_message("bert key 0", author=BERT, to=[ANNA], number=number, read=[n]) for number, n in leading]
        theirs = [make_message(number=number, read=[n]) for number, n in other]
        vectors.append(
            make_vector(name, description, "direct_message_order", leading=to_hex_list(ours), other=to_hex_list(theirs))
        )

    add_order("a conversation", "one after the other", [(0, 1), (1, 2)], [(0, 0), (1, 1)])
    add_order("concurrent messages", "the leading party's comes first", [(0, 1), (1, 1)], [(0, 0), (1, 1)])
    add_order("no answer yet", "the other's alone", [], [(0, 0), (1, 0)])
    add_order("one of the other's is missing", "dependent messages wait", [(0, 1), (1, 3), (2, 3)], [(0, 0), (1, 1)])
    add_order("one of the leading is missing", "dependent messages wait", [(0, 1)], [(0, 0), (1, 2), (2, 1)])
    add_order("reads less than before", "the order does not change", [(0, 2), (1, 1)], [(0, 0), (1, 0), (2, 2)])
    return vectors


# Envelopes, receipts and relay calls


def make_packet_fields(kind: str, fields: Mapping[str, Any], /, **changes: Any) -> dict[str, Any]:
    return {
        "v": 1,
        "kind": kind,
        "member": make_member_id("anna"),
        "epoch": 0,
        "to": make_member_id("bert"),
        **fields,
        **changes,
    }


def make_packet(kind: str, fields: Mapping[str, Any], by: str = "anna key 0", /, **changes: Any) -> bytes:
    return sign_object(kind, by, make_packet_fields(kind, fields, **changes), COOP)


def make_hpke_info(message_id: bytes) -> bytes:
    """Return the HPKE info that binds a message from Anna to Bert."""
    return b"coopnode/direct-message/v1\0" + COOP + make_member_id("anna") + make_member_id("bert") + message_id


def make_envelope_fields(message: bytes, private: bytes | None = None, /, **changes: Any) -> dict[str, Any]:
    """Return the fields of an envelope from Anna to Bert, with deterministic keys."""
    message_id = changes.get("message_id", get_object_id(message))
    public_key = hpke.derive_public_key(ENCRYPTION_KEY)
    content_key = make_seed("content key")
    content = encode([message, private])
    fields = {
        "message_id": message_id,
        "key": keys.compute_key_id(public_key),
        "wrapped_key": hpke.seal(content_key, public_key, make_hpke_info(message_id), make_seed("short-lived")),
        "ciphertext": ChaCha20Poly1305(content_key).encrypt(bytes(12), content, message_id),
        "receipt": None,
    }
    return {**fields, **changes}


def build_envelope_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    with_private_part = make_message(private=hashlib.sha256(PRIVATE_PART).digest())
    envelope = make_envelope_fields(with_private_part, PRIVATE_PART)
    fields_by_kind: dict[str, dict[str, Any]] = {
        "envelope": envelope,
        "receipt": {"message_id": get_object_id(make_message()), "at_ms": NOW_MS},
        "fetch": {"acknowledged": make_bytes("encryption one", 32) + make_bytes("encryption two", 32)},
    }

    def add_read(name: str, description: str, kind: str, expect: str = "ok", /, **changes: Any) -> None:
        vectors.append(
            make_vector(
                name,
                description,
                "packet_decode",
                expect,
                data=make_packet(kind, fields_by_kind[kind], **changes).hex(),
            )
        )

    for kind, fields in fields_by_kind.items():
        add_read(kind, "valid", kind)
        add_read(f"{kind} of version 2", "not known", kind, "wrong_version", v=2)
        add_read(f"{kind} with another field", "unknown fields are rejected", kind, "wrong_shape", more=1)
        for name in fields:
            data = sign_object(kind, "anna key 0", omit_field(make_packet_fields(kind, fields), name), COOP).hex()
            vectors.append(
                make_vector(f"{kind} without {name}", "a missing field", "packet_decode", "wrong_shape", data=data)
            )
            add_read(f"{kind}, {name} a map", "another type", kind, "wrong_shape", **{name: {}})
    add_read(
        "redelivered",
        "with its original receipt",
        "envelope",
        receipt=make_packet("receipt", fields_by_kind["receipt"]),
    )
    add_read("unknown kind", "not known", "envelope", "out_of_range", kind="postcard")
    add_read("empty ciphertext", "a tag and no content", "envelope", "out_of_range", ciphertext=bytes(16))
    add_read("wrapped too short", "79 bytes", "envelope", "wrong_shape", wrapped_key=bytes(79))
    add_read("fetch, partial ID", "31 bytes", "fetch", "wrong_shape", acknowledged=bytes(31))
    add_read("fetch, nothing acknowledged", "no IDs", "fetch", acknowledged=b"")
    add_read("fetch, too many acknowledgments", "1001 IDs", "fetch", "out_of_range", acknowledged=bytes(32 * 1001))

    log = [make_identity("anna").hex()]

    def add_verify(name: str, description: str, data: bytes, expect: str = "ok") -> None:
        inputs = {"data": data.hex(), "coop": COOP.hex(), "log": log, "member": make_member_id("anna").hex()}
        vectors.append(make_vector(name, description, "packet_verify", expect, **inputs))

    for kind in fields_by_kind:
        add_verify(f"{kind} signed", "by its sender", make_packet(kind, fields_by_kind[kind]))
        add_verify(
            f"{kind} signed by another",
            "not its sender",
            make_packet(kind, fields_by_kind[kind], "bert key 0"),
            "bad_signature",
        )
    add_verify(
        "receipt signed as a fetch request",
        "another context",
        sign_object("fetch", "anna key 0", make_packet_fields("receipt", fields_by_kind["receipt"]), COOP),
        "bad_signature",
    )

    def add_decrypt(name: str, description: str, fields: Mapping[str, Any], expect: str = "ok", **changes: Any) -> None:
        secret = changes.pop("secret", ENCRYPTION_KEY)
        coop = changes.pop("coop", COOP)
        data = make_packet("envelope", fields, **changes)
        inputs = {"data": data.hex(), "coop": coop.hex(), "secret": secret.hex()}
        vectors.append(make_vector(name, description, "envelope_decrypt", expect, **inputs))

    other = make_message(number=1)
    add_decrypt("decrypted", "message and private part", envelope)
    add_decrypt("decrypted without a private part", "the message alone", make_envelope_fields(make_message()))
    add_decrypt(
        "another key",
        "not the key it was encrypted to",
        envelope,
        "decryption_failed",
        secret=make_seed("cleo encryption key"),
    )
    add_decrypt("from another", "bound to its sender", envelope, "decryption_failed", member=make_member_id("cleo"))
    add_decrypt("to another", "bound to its recipient", envelope, "decryption_failed", to=make_member_id("cleo"))
    add_decrypt(
        "in another co-op", "bound to the co-op", envelope, "decryption_failed", coop=make_bytes("another co-op", 32)
    )
    add_decrypt(
        "as another message",
        "bound to the message",
        {**envelope, "message_id": get_object_id(other)},
        "decryption_failed",
    )
    add_decrypt(
        "ciphertext damaged",
        "one bit",
        {**envelope, "ciphertext": flip_bit(envelope["ciphertext"])},
        "decryption_failed",
    )
    add_decrypt(
        "key damaged", "one bit", {**envelope, "wrapped_key": flip_bit(envelope["wrapped_key"])}, "decryption_failed"
    )
    zero = bytes(32) + envelope["wrapped_key"][32:]
    add_decrypt("point of low order", "zero bytes", {**envelope, "wrapped_key": zero}, "decryption_failed")
    inside = make_envelope_fields(make_message(), message_id=get_object_id(other))
    add_decrypt("another message inside", "not the one that is named", inside, "proof_mismatch")

    def add_batch(name: str, description: str, value: Any, expect: str = "ok", op: str = "packet_batch") -> None:
        vectors.append(make_vector(name, description, op, expect, data=encode(value).hex()))

    add_batch(
        "batch",
        "two packets",
        [make_packet("fetch", fields_by_kind["fetch"]), make_packet("receipt", fields_by_kind["receipt"])],
    )
    add_batch("empty batch", "nothing was stored", [])
    add_batch("oversized batch", "257 packets", [bytes(65)] * 257, "out_of_range")
    add_batch("batch with a short packet", "64 bytes", [bytes(64)], "out_of_range")
    receipt = make_packet(
        "receipt", fields_by_kind["receipt"], "bert key 0", member=make_member_id("bert"), to=make_member_id("anna")
    )
    answers = [["received", receipt], ["stored", b""], ["decryption_failed", b"The key is not known here."]]
    add_batch("answers", "one status per packet", answers, op="delivery_results")
    add_batch("result without data", "two items", [["stored"]], "wrong_shape", "delivery_results")
    add_batch("long result", "1025 bytes", [["failed", bytes(1025)]], "out_of_range", "delivery_results")
    return vectors
