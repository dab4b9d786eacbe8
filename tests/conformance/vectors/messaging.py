"""Vectors for direct messages, encryption, envelopes and thread order (protocol/spec/messaging.md)."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any

from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from coopnode.protocol.crypto import keys
from coopnode.protocol.encoding import encode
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
ENCRYPTION_KEY = make_seed("bert mail key")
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
        "body": {"step": "say", "text": "Is the bread still warm?"},
    }
    return {**row, **changes}


def make_message(by: str = "anna key 0", **changes: Any) -> bytes:
    return sign_object("letter", by, make_message_fields(**changes), COOP)


def omit_field(value: Mapping[str, Any], name: str) -> dict[str, Any]:
    return {key: item for key, item in value.items() if key != name}


def build_direct_message_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_read(name: str, description: str, expect: str = "ok", **changes: Any) -> None:
        vectors.append(make_vector(name, description, "letter_read", expect, data=make_message(**changes).hex()))

    add_read("a letter", "it begins its thread")
    add_read("of a guest", "seat 1", author=GUEST)
    add_read("to several", "each with what was read of it", to=sorted([BERT, CLEO]), read=[3, 0], number=4)
    add_read("a later one", "it has read one", number=0, read=[1])
    add_read("with a private part", "its hash alone", private=hashlib.sha256(PRIVATE_PART).digest())
    add_read("version 2", "whatever else it says", "wrong_version", v=2, author=1)
    add_read("another field", "no others", "wrong_shape", more=1)
    add_read("short member id", "20 bytes", "wrong_shape", author=ANNA[:20])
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
        data = sign_object("letter", "anna key 0", omit_field(make_message_fields(), name), COOP).hex()
        vectors.append(make_vector(f"no {name}", "a missing field", "letter_read", "wrong_shape", data=data))

    log = [make_identity("anna").hex(), make_key_change("anna", make_identity("anna"), "anna rotation 1").hex()]

    def add_verify(name: str, description: str, data: bytes, expect: str = "ok", coop: bytes = COOP) -> None:
        inputs = {"data": data.hex(), "coop": coop.hex(), "log": log, "member": make_member_id("anna").hex()}
        vectors.append(make_vector(name, description, "letter_verify", expect, **inputs))

    add_verify("signed by its author", "its key of epoch 0", make_message())
    add_verify("signed after a change of key", "its key of epoch 1", make_message("anna key 1", epoch=1))
    add_verify("signed with a later key", "that of epoch 1", make_message("anna key 1"), "bad_signature")
    add_verify("signed by its reader", "not the author", make_message("bert key 0"), "bad_signature")
    add_verify("of another co-op", "another context", make_message(), "bad_signature", make_bytes("another co-op", 32))
    moved = sign_object("envelope", "anna key 0", make_message_fields(), COOP)
    add_verify("signed as an envelope", "another context", moved, "bad_signature")

    with_private_part = make_message(private=hashlib.sha256(PRIVATE_PART).digest())

    def add_content(name: str, description: str, value: Any, expect: str = "ok") -> None:
        vectors.append(make_vector(name, description, "letter_content", expect, data=encode(value).hex()))

    add_content("content", "without a private part", [make_message(), None])
    add_content("content with a person", "both parts", [with_private_part, PRIVATE_PART])
    add_content("content after erasure", "the letter stays good", [with_private_part, None])
    add_content("another person", "another hash", [with_private_part, flip_bit(PRIVATE_PART)], "proof_mismatch")
    add_content("a person too many", "the letter has none", [make_message(), PRIVATE_PART], "proof_mismatch")
    text = bytes(16) + encode("Ada")
    add_content(
        "person as a text", "no map", [make_message(private=hashlib.sha256(text).digest()), text], "wrong_shape"
    )
    add_content("three items", "two are needed", [make_message(), None, None], "wrong_shape")
    add_content("no person in it", "16 bytes", [with_private_part, bytes(16)], "out_of_range")

    def add_order(name: str, description: str, leading: list[tuple[int, int]], other: list[tuple[int, int]]) -> None:
        """Add an ordering case. Each message is (number, messages read from the other side)."""
        ours = [make_message("bert key 0", author=BERT, to=[ANNA], number=number, read=[n]) for number, n in leading]
        theirs = [make_message(number=number, read=[n]) for number, n in other]
        vectors.append(
            make_vector(name, description, "letter_order", leading=to_hex_list(ours), other=to_hex_list(theirs))
        )

    add_order("a talk", "one after the other", [(0, 1), (1, 2)], [(0, 0), (1, 1)])
    add_order("crossed", "the leading party's comes first", [(0, 1), (1, 1)], [(0, 0), (1, 1)])
    add_order("no answer yet", "the other's alone", [], [(0, 0), (1, 0)])
    add_order("one of the other's is missing", "what rests on it waits", [(0, 1), (1, 3), (2, 3)], [(0, 0), (1, 1)])
    add_order("one of the leading is missing", "what rests on it waits", [(0, 1)], [(0, 0), (1, 2), (2, 1)])
    add_order("reads less than before", "what is there stays there", [(0, 2), (1, 1)], [(0, 0), (1, 0), (2, 2)])
    return vectors


# Envelopes, receipts and relay calls


def make_mail_fields(kind: str, fields: Mapping[str, Any], /, **changes: Any) -> dict[str, Any]:
    return {
        "v": 1,
        "kind": kind,
        "member": make_member_id("anna"),
        "epoch": 0,
        "to": make_member_id("bert"),
        **fields,
        **changes,
    }


def make_mail(kind: str, fields: Mapping[str, Any], by: str = "anna key 0", /, **changes: Any) -> bytes:
    return sign_object(kind, by, make_mail_fields(kind, fields, **changes), COOP)


def make_hpke_info(message_id: bytes) -> bytes:
    """Return the HPKE info that binds a message from Anna to Bert."""
    return b"coopnode/letter/v1\0" + COOP + make_member_id("anna") + make_member_id("bert") + message_id


def make_envelope_fields(letter: bytes, private: bytes | None = None, /, **changes: Any) -> dict[str, Any]:
    """Return the fields of an envelope from Anna to Bert, with deterministic keys."""
    message_id = changes.get("letter", get_object_id(letter))
    public_key, content_key = hpke.derive_public_key(ENCRYPTION_KEY), make_seed("content key")
    content = encode([letter, private])
    fields = {
        "letter": message_id,
        "key": keys.compute_key_id(public_key),
        "wrapped": hpke.seal(content_key, public_key, make_hpke_info(message_id), make_seed("short-lived")),
        "box": ChaCha20Poly1305(content_key).encrypt(bytes(12), content, message_id),
        "receipt": None,
    }
    return {**fields, **changes}


def build_envelope_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    with_private_part = make_message(private=hashlib.sha256(PRIVATE_PART).digest())
    envelope = make_envelope_fields(with_private_part, PRIVATE_PART)
    fields_by_kind: dict[str, dict[str, Any]] = {
        "envelope": envelope,
        "receipt": {"letter": get_object_id(make_message()), "at_ms": NOW_MS},
        "call": {"done": make_bytes("mail one", 32) + make_bytes("mail two", 32)},
    }

    def add_read(name: str, description: str, kind: str, expect: str = "ok", /, **changes: Any) -> None:
        vectors.append(
            make_vector(
                name, description, "mail_read", expect, data=make_mail(kind, fields_by_kind[kind], **changes).hex()
            )
        )

    for kind, fields in fields_by_kind.items():
        add_read(kind, "a good one", kind)
        add_read(f"{kind} of version 2", "not known", kind, "wrong_version", v=2)
        add_read(f"{kind} with another field", "no others", kind, "wrong_shape", more=1)
        for name in fields:
            data = sign_object(kind, "anna key 0", omit_field(make_mail_fields(kind, fields), name), COOP).hex()
            vectors.append(
                make_vector(f"{kind} without {name}", "a missing field", "mail_read", "wrong_shape", data=data)
            )
            add_read(f"{kind}, {name} a map", "another type", kind, "wrong_shape", **{name: {}})
    add_read(
        "given once more",
        "with the receipt that it has had",
        "envelope",
        receipt=make_mail("receipt", fields_by_kind["receipt"]),
    )
    add_read("a postcard", "not known", "envelope", "out_of_range", kind="postcard")
    add_read("empty box", "a tag and no content", "envelope", "out_of_range", box=bytes(16))
    add_read("wrapped too short", "79 bytes", "envelope", "wrong_shape", wrapped=bytes(79))
    add_read("call, half an id", "31 bytes", "call", "wrong_shape", done=bytes(31))
    add_read("call, nothing done", "no ids", "call", done=b"")
    add_read("call, too much done", "1001 ids", "call", "out_of_range", done=bytes(32 * 1001))

    log = [make_identity("anna").hex()]

    def add_verify(name: str, description: str, data: bytes, expect: str = "ok") -> None:
        inputs = {"data": data.hex(), "coop": COOP.hex(), "log": log, "member": make_member_id("anna").hex()}
        vectors.append(make_vector(name, description, "mail_verify", expect, **inputs))

    for kind in fields_by_kind:
        add_verify(f"{kind} signed", "by its sender", make_mail(kind, fields_by_kind[kind]))
        add_verify(
            f"{kind} signed by another",
            "not its sender",
            make_mail(kind, fields_by_kind[kind], "bert key 0"),
            "bad_signature",
        )
    add_verify(
        "receipt signed as a call",
        "another context",
        sign_object("call", "anna key 0", make_mail_fields("receipt", fields_by_kind["receipt"]), COOP),
        "bad_signature",
    )

    def add_decrypt(name: str, description: str, fields: Mapping[str, Any], expect: str = "ok", **changes: Any) -> None:
        secret = changes.pop("secret", ENCRYPTION_KEY)
        coop = changes.pop("coop", COOP)
        data = make_mail("envelope", fields, **changes)
        inputs = {"data": data.hex(), "coop": coop.hex(), "secret": secret.hex()}
        vectors.append(make_vector(name, description, "envelope_open", expect, **inputs))

    other = make_message(number=1)
    add_decrypt("opened", "letter and private part", envelope)
    add_decrypt("opened, no person", "the letter alone", make_envelope_fields(make_message()))
    add_decrypt(
        "another key", "not that it was sealed with", envelope, "decryption_failed", secret=make_seed("cleo mail key")
    )
    add_decrypt("from another", "bound to its sender", envelope, "decryption_failed", member=make_member_id("cleo"))
    add_decrypt("to another", "bound to its recipient", envelope, "decryption_failed", to=make_member_id("cleo"))
    add_decrypt(
        "in another co-op", "bound to the co-op", envelope, "decryption_failed", coop=make_bytes("another co-op", 32)
    )
    add_decrypt(
        "as another letter", "bound to the letter", {**envelope, "letter": get_object_id(other)}, "decryption_failed"
    )
    add_decrypt("box damaged", "one bit", {**envelope, "box": flip_bit(envelope["box"])}, "decryption_failed")
    add_decrypt("key damaged", "one bit", {**envelope, "wrapped": flip_bit(envelope["wrapped"])}, "decryption_failed")
    zero = bytes(32) + envelope["wrapped"][32:]
    add_decrypt("point of low order", "zero bytes", {**envelope, "wrapped": zero}, "decryption_failed")
    inside = make_envelope_fields(make_message(), letter=get_object_id(other))
    add_decrypt("another letter inside", "not the one that is named", inside, "proof_mismatch")

    def add_batch(name: str, description: str, value: Any, expect: str = "ok", op: str = "mail_posted") -> None:
        vectors.append(make_vector(name, description, op, expect, data=encode(value).hex()))

    add_batch(
        "post",
        "two pieces",
        [make_mail("call", fields_by_kind["call"]), make_mail("receipt", fields_by_kind["receipt"])],
    )
    add_batch("empty post", "nothing was kept", [])
    add_batch("too much post", "257 pieces", [bytes(65)] * 257, "out_of_range")
    add_batch("post that is none", "64 bytes", [bytes(64)], "out_of_range")
    receipt = make_mail(
        "receipt", fields_by_kind["receipt"], "bert key 0", member=make_member_id("bert"), to=make_member_id("anna")
    )
    answers = [["received", receipt], ["kept", b""], ["decryption_failed", b"The key is not known here."]]
    add_batch("answers", "a verdict on each piece", answers, op="mail_answers")
    add_batch("answer without data", "two items", [["kept"]], "wrong_shape", "mail_answers")
    add_batch("long answer", "1025 bytes", [["failed", bytes(1025)]], "out_of_range", "mail_answers")
    return vectors
