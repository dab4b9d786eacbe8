"""Vectors for encoding, keys, signed objects, identities, statements and records."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.crypto import keys
from coopnode.protocol.crypto.signing import NO_COOP
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements
from tests.conformance.reference import encoding
from tests.conformance.vectors.builders import (
    COOP,
    NOW_MS,
    Vector,
    flip_bit,
    get_object_id,
    get_slot,
    make_bytes,
    make_head,
    make_identity,
    make_identity_fields,
    make_key_change,
    make_member_id,
    make_public_key,
    make_seed,
    make_statement,
    make_stored_zlib,
    make_vector,
    make_zlib_bomb,
    sign_object,
    to_hex_list,
)


def build_encoding_vectors() -> list[Vector]:
    def make_decode_case(
        name: str, description: str, data: str, expect: str = "ok", max_bytes: int = 100_000
    ) -> Vector:
        return make_vector(name, description, "decode", expect, data=data, max_bytes=max_bytes)

    edges = [0, 127, 128, 255, 256, 65535, 65536, 2**32 - 1, 2**32, 2**64 - 1, -1, -32, -33, -128, -129]
    edges += [-32768, -32769, -(2**31), -(2**31) - 1, -(2**63)]
    good: dict[str, Any] = {f"integer {number}": number for number in edges}
    good |= {
        "nil": None,
        "true": True,
        "false": False,
        "empty text": "",
        "text of 31 bytes": "a" * 31,
        "text of 32 bytes": "a" * 32,
        "text of 256 bytes": "a" * 256,
        "text beyond ASCII": "Käse ☕ 𝛑",
        "empty bytes": b"",
        "bytes of 256": bytes(256),
        "empty list": [],
        "list of 15": [0] * 15,
        "list of 16": [0] * 16,
        "empty map": {},
        "map in order": {"": 1, "a": 2, "aa": 3, "b": 4, "\uffff": 5, "𝛑": 6},
        "map of 16": {chr(97 + i): i for i in range(16)},
        "depth 8": [[[[[[[[1, "a"]]]]]]]],
    }
    vectors = [
        make_decode_case(name, "the one encoding of its value", encode(value).hex()) for name, value in good.items()
    ]
    bad = [
        ("too large", "one byte more than the context allows", "a3616263", "too_large"),
        ("nothing", "no bytes at all", "", "truncated"),
        ("text cut", "a text of 3 bytes with 2", "a36162", "truncated"),
        ("list cut", "a list of 2 with 1", "9201", "truncated"),
        ("huge list", "promises 2^32 - 1 items", "ddffffffff", "truncated"),
        ("huge map", "promises 2^32 - 1 entries", "dfffffffff", "truncated"),
        ("huge bytes", "promises 2^32 - 1 bytes", "c6ffffffff", "truncated"),
        ("integer cut", "uint 64 with 7 bytes", "cf01020304050607", "truncated"),
        ("trailing", "a second value", "0102", "trailing"),
        ("c1", "the reserved byte", "c1", "malformed"),
        ("not UTF-8", "a text with the byte ff", "a1ff", "malformed"),
        ("surrogate", "half a surrogate pair in a text", "a3eda080", "malformed"),
        ("overlong", "U+0000 in two bytes", "a2c080", "malformed"),
        ("65536 lists", "with the one that holds them one too many", "dd00010000 90*65536", "too_large"),
        ("65536 maps", "with the list that holds them one too many", "dd00010000 80*65536", "too_large"),
        ("depth 9", "nine lists in each other", "91*9 c0", "too_deep"),
        ("depth 9 with maps", "nine maps in each other", "81a161*9 c0", "too_deep"),
        ("float 64", "0.0", "cb0000000000000000", "forbidden_type"),
        ("float 32", "0.0", "ca00000000", "forbidden_type"),
        ("float 64 at depth 8", "in the deepest list that is allowed", "91*8 cb0000000000000000", "forbidden_type"),
        ("float 64 in a map at depth 8", "in the deepest map", "91*7 81a161 cb0000000000000000", "forbidden_type"),
        ("extension", "fixext 1 of type 0", "d40000", "forbidden_type"),
        ("timestamp", "a MessagePack timestamp", "d6ff00000000", "forbidden_type"),
        ("integer key", "a map key that is a number", "8101c0", "forbidden_type"),
        ("bytes key", "a map key that is bytes", "81c40161c0", "forbidden_type"),
        ("nil key", "a map key that is nil", "81c0c0", "forbidden_type"),
        ("uint 8 of 1", "an integer that is too long", "cc01", "not_canonical"),
        ("uint 16 of 255", "an integer that is too long", "cd00ff", "not_canonical"),
        ("uint 32 of 65535", "an integer that is too long", "ce0000ffff", "not_canonical"),
        ("uint 64 of 1", "an integer that is too long", "cf0000000000000001", "not_canonical"),
        ("int 8 of 1", "a positive integer in a signed form", "d001", "not_canonical"),
        ("int 8 of -32", "a negative fixint written long", "d0e0", "not_canonical"),
        ("int 16 of -128", "an integer that is too long", "d1ff80", "not_canonical"),
        ("int 64 of -1", "an integer that is too long", "d3ffffffffffffffff", "not_canonical"),
        ("str 8 of 1", "a length that is too long", "d90161", "not_canonical"),
        ("str 16 of 32", "a length that is too long", "da0020 61*32", "not_canonical"),
        ("bin 16 of 1", "a length that is too long", "c5000161", "not_canonical"),
        ("array 16 of 1", "a number of items that is too long", "dc0001c0", "not_canonical"),
        ("map 16 of 1", "a number of entries that is too long", "de0001a161c0", "not_canonical"),
        ("keys out of order", "b before a", "82a162c0a161c0", "not_canonical"),
        ("key twice", "a and a", "82a161c0a161c0", "not_canonical"),
        ("inner keys out of order", "in a list in a map", "81a17891 82a162c0a161c0", "not_canonical"),
        ("code points, not UTF-16", "U+1D6D1 before U+FFFF", "82a4f09d9b91c0a3efbfbfc0", "not_canonical"),
    ]
    vectors += [
        make_decode_case(name, description, data, expect, 3 if expect == "too_large" else 9999)
        for name, description, data, expect in bad
    ]
    text = b"the same bytes " * 3
    compressed = bytes.fromhex("789c4b4c4c0400024a0124")

    def make_inflate_case(
        name: str, description: str, data: bytes, expect: str = "ok", max_bytes: int = 1000
    ) -> Vector:
        return make_vector(name, description, "inflate", expect, data=data.hex(), max_bytes=max_bytes)

    return [
        *vectors,
        make_inflate_case("stored", "a zlib stream of one stored block", make_stored_zlib(text)),
        make_inflate_case("fixed codes", "a stream with another compression", make_zlib_bomb(600)),
        make_inflate_case("stored, at the bound", "as large as allowed", make_stored_zlib(text), max_bytes=45),
        make_inflate_case(
            "one byte too large", "unpacks to one byte more than allowed", make_stored_zlib(text), "too_large", 44
        ),
        make_inflate_case("bomb", "a small body that unpacks to a megabyte", make_zlib_bomb(2**20), "too_large"),
        make_inflate_case("stream cut", "the checksum is missing", make_stored_zlib(text)[:-4], "truncated"),
        make_inflate_case("stream and more", "a byte after the stream", make_stored_zlib(text) + b"\0", "trailing"),
        make_inflate_case("wrong checksum", "Adler-32 does not fit", flip_bit(make_stored_zlib(text)), "malformed"),
        make_inflate_case("no stream", "not zlib at all", b"hello, world", "malformed"),
        make_inflate_case("damaged block", "a header that does not check", flip_bit(compressed, 1), "malformed"),
    ]


def build_key_vectors() -> list[Vector]:
    text = b"bread and salt"
    key = make_public_key("anna key 0")
    signature = keys.sign(make_seed("anna key 0"), text)
    order = keys.GROUP_ORDER
    s = int.from_bytes(signature[32:], "little")

    def make_case(name: str, description: str, expect: str = "ok", *, a: bytes = key, sig: bytes = signature) -> Vector:
        return make_vector(name, description, "verify", expect, public=a.hex(), signature=sig.hex(), message=text.hex())

    low = [(y | sign << 255).to_bytes(32, "little") for y in sorted(keys.LOW_ORDER_Y) for sign in (0, 1)]
    off = next(
        y for y in range(2, 99) if _is_off_curve(y)
    )  # half of all values are not the y coordinate of a curve point
    return [
        make_case("good", "a signature by a good key"),
        make_case("other message byte", "one bit of S is flipped", "bad_signature", sig=flip_bit(signature, 32)),
        make_case("other R", "one bit of R is flipped", "bad_signature", sig=flip_bit(signature, 0)),
        make_case("other key", "signed by someone else", "bad_signature", a=make_public_key("bert key 0")),
        make_case(
            "S + L",
            "the equation holds, S is not canonical",
            "bad_signature",
            sig=signature[:32] + (s + order).to_bytes(32, "little"),
        ),
        make_case("S = L", "S is not below L", "bad_signature", sig=signature[:32] + order.to_bytes(32, "little")),
        make_case("signature of 63 bytes", "too short", "bad_signature", sig=signature[:63]),
        make_case("signature of 65 bytes", "too long", "bad_signature", sig=signature + b"\0"),
        make_case("key of 31 bytes", "too short", "bad_key", a=key[:31]),
        make_case("key of 33 bytes", "too long", "bad_key", a=key + b"\0"),
        make_case("y = p + 3", "not canonical", "bad_key", a=(keys.FIELD_PRIME + 3).to_bytes(32, "little")),
        make_case("y = 2^255 - 1", "not canonical", "bad_key", a=b"\xff" * 31 + b"\x7f"),
        make_case("no point", "a y that is not on the curve", "bad_signature", a=off.to_bytes(32, "little")),
        make_case(
            "R not canonical",
            "R has y = p + 3",
            "bad_signature",
            sig=(keys.FIELD_PRIME + 3).to_bytes(32, "little") + signature[32:],
        ),
        *[make_case(f"low order key {i}", "a point of order 1, 2, 4 or 8", "bad_key", a=a) for i, a in enumerate(low)],
        *[
            make_case(f"low order R {i}", "R of order 1, 2, 4 or 8", "bad_signature", sig=a + signature[32:])
            for i, a in enumerate(low)
        ],
        make_case(
            "key of low order, all of zero",
            "A of order 4, S = 0, R = identity",
            "bad_key",
            a=bytes(32),
            sig=b"\x01" + bytes(63),
        ),
    ]


def _is_off_curve(y: int) -> bool:
    p = keys.FIELD_PRIME
    square = (y * y - 1) * pow(encoding.D * y * y + 1, -1, p) % p
    return pow(square, (p - 1) // 2, p) == p - 1


def build_signing_vectors() -> list[Vector]:
    vectors = []
    key = make_public_key("anna key 0")

    def make_case(name: str, description: str, expect: str = "ok", **inputs: Any) -> Vector:
        return make_vector(name, description, "signed", expect, **inputs)

    for kind in ("identity", *sorted(statements.STATEMENT_SCHEMAS), "head", "handshake", "genesis"):
        coop = NO_COOP if kind == "identity" else COOP
        data = sign_object(kind, "anna key 0", {"kind": kind}, coop)
        common: dict[str, Any] = {"kind": kind, "coop": coop.hex(), "public": key.hex(), "max_body": 100}
        vectors.append(make_case(f"{kind}", f"a body signed as {kind}", data=data.hex(), **common))
        wrong = {**common, "kind": "final" if kind != "final" else "block"}
        vectors.append(
            make_case(f"{kind} as another", "the name is signed too", "bad_signature", data=data.hex(), **wrong)
        )
    data = sign_object("head", "anna key 0", b"body", COOP)
    common = {"kind": "head", "public": key.hex()}
    other: dict[str, Any] = {**common, "coop": make_bytes("other co-op", 32).hex(), "max_body": 4}
    common["coop"] = COOP.hex()
    return [
        *vectors,
        make_case("another co-op", "the co-op ID is signed too", "bad_signature", data=data.hex(), **other),
        make_case(
            "other body",
            "one bit of the body is flipped",
            "bad_signature",
            data=flip_bit(data).hex(),
            max_body=4,
            **common,
        ),
        make_case("body at the bound", "as large as allowed", data=data.hex(), max_body=4, **common),
        make_case("body too large", "one byte more than allowed", "too_large", data=data.hex(), max_body=3, **common),
        make_case("no body", "64 bytes are a signature alone", "truncated", data=data[:64].hex(), max_body=4, **common),
        make_case("cut", "less than a signature", "truncated", data=data[:20].hex(), max_body=4, **common),
    ]


def build_identity_vectors() -> list[Vector]:
    name = "anna"
    start = make_identity(name)

    def make_read_case(
        title: str, description: str, expect: str = "ok", by: str = "anna rotation 1", **changes: Any
    ) -> Vector:
        return make_vector(
            title,
            description,
            "identity_decode",
            expect,
            data=sign_object("identity", by, make_identity_fields(name, **changes)).hex(),
        )

    def make_log_case(title: str, description: str, log: list[bytes], expect: str = "ok", **inputs: bytes) -> Vector:
        hex_inputs = {name: value.hex() for name, value in inputs.items()}
        return make_vector(title, description, "identity_resolve", expect, log=to_hex_list(log), **hex_inputs)

    def make_successor_case(title: str, description: str, new: bytes, expect: str = "ok") -> Vector:
        return make_vector(title, description, "identity_successor", expect, new=new.hex(), before=start.hex())

    by_one = make_key_change(name, start, "anna rotation 1")
    by_two = make_key_change(name, start, "anna rotation 2")
    by_paper = make_key_change(name, start, "anna paper")
    rival = make_key_change(name, start, "anna rotation 1", key=make_public_key("thief"))
    later = make_key_change(name, by_one, "anna rotation 1", seq=2, epoch=2)
    after_rival = make_key_change(name, rival, "anna rotation 1", seq=2, epoch=5)
    stranger = make_key_change(name, start, "thief")
    unfenced = make_key_change(name, start, "anna rotation 1", epoch=0)
    jump = make_key_change(name, start, "anna rotation 1", seq=2)
    low = (keys.FIELD_PRIME - 1).to_bytes(32, "little")
    foreign_signer = sign_object("identity", "thief", make_identity_fields(name, by=make_public_key("thief")))
    missing = make_identity_fields(name)
    del missing["next"]
    head_0 = make_head()
    head_1 = make_head("anna key 1", epoch=1)

    def make_head_case(title: str, description: str, data: bytes, log: list[bytes], expect: str = "ok") -> Vector:
        return make_vector(
            title, description, "head_verify", expect, data=data.hex(), log=to_hex_list(log), coop=COOP.hex()
        )

    late = sign_object("identity", "anna rotation 1", make_identity_fields(name, epoch=3))
    late_member = get_object_id(late)[:20]
    return [
        make_read_case("first", "a first statement"),
        make_read_case(
            "eight rotation keys",
            "as many as allowed",
            rotation=[make_public_key(f"anna rotation {i}") for i in range(1, 9)],
        ),
        make_read_case("no recovery key", "next is nil", next=None),
        make_read_case("no rotation keys", "at least one", "out_of_range", rotation=[]),
        make_read_case(
            "nine rotation keys",
            "one too many",
            "out_of_range",
            rotation=[make_public_key(f"anna rotation {i}") for i in range(1, 10)],
        ),
        make_read_case("key of 31 bytes", "a field of the wrong length", "wrong_shape", key=bytes(31)),
        make_read_case("seq as text", "a field of the wrong type", "wrong_shape", seq="0"),
        make_read_case("unknown field", "identity statements have no others", "wrong_shape", color="red"),
        make_vector(
            "missing field",
            "without next",
            "identity_decode",
            "wrong_shape",
            data=sign_object("identity", "anna rotation 1", missing).hex(),
        ),
        make_read_case("another kind", "kind is not identity", "out_of_range", kind="ballot"),
        make_read_case("version 2", "a version that is not known", "wrong_version", v=2),
        make_read_case("version 0", "any other number", "wrong_version", v=0),
        make_read_case("version -1", "any other number", "wrong_version", v=-1),
        make_read_case("version true", "true is no number", "wrong_shape", v=True),
        make_vector(
            "version 2 of another shape",
            "the version is looked at first",
            "identity_decode",
            "wrong_version",
            data=sign_object("identity", "anna rotation 1", {"v": 2, "who": "anna"}).hex(),
        ),
        make_read_case("epoch too high", "above 2^48", "out_of_range", epoch=2**48 + 1),
        make_read_case("signing key of low order", "p - 1", "bad_key", key=low),
        make_read_case(
            "rotation key of low order", "p - 1", "bad_key", rotation=[make_public_key("anna rotation 1"), low]
        ),
        make_read_case("seq 0 with a predecessor", "a first statement has none", "not_successor", prev=bytes(32)),
        make_read_case("seq 1 without a predecessor", "a later one has one", "not_successor", seq=1),
        make_read_case("signed by another key", "not the one in by", "bad_signature", by="thief"),
        make_vector("cut", "no body", "identity_decode", "truncated", data=start[:64].hex()),
        make_vector("too large", "a body of 16385 bytes", "identity_decode", "too_large", data="00*16449"),
        make_successor_case("by the recovery key", "priority 0", by_paper),
        make_successor_case("by the first rotation key", "priority 1", by_one),
        make_successor_case("by the second rotation key", "priority 2", by_two),
        make_successor_case("by a non-member", "only a vote can authorize that key", stranger, "needs_vote"),
        make_successor_case("seq jumps", "requires a vote", jump, "needs_vote"),
        make_successor_case("another predecessor", "prev names another statement", later, "not_successor"),
        make_successor_case("epoch stays", "a key change must begin a later epoch", unfenced, "epoch_not_fenced"),
        make_log_case("one statement", "a new identity", [start]),
        make_log_case("three in a row", "two changes", [start, by_one, later]),
        make_log_case("any order", "the same from the end", [later, by_one, start]),
        make_log_case("one given twice", "a set", [start, by_one, start, by_one]),
        make_log_case("higher priority wins", "rotation key 1 against 2", [start, by_two, by_one]),
        make_log_case("recovery key wins", "against both rotation keys", [start, by_one, by_two, by_paper]),
        make_log_case("equal priority freezes", "two changes by rotation key 1", [start, by_one, rival]),
        make_log_case("frozen for good", "what follows one branch does not heal it", [start, by_one, rival, later]),
        make_log_case(
            "fork resolved by a block",
            "a block has recorded one branch",
            [start, by_one, rival, later],
            recorded_id=get_object_id(by_one),
        ),
        make_log_case(
            "resolved further on",
            "the branch that the block recorded wins",
            [start, by_one, rival, after_rival],
            recorded_id=get_object_id(after_rival),
        ),
        make_log_case(
            "resolved against priority",
            "a block outweighs the recovery key",
            [start, by_one, by_paper],
            recorded_id=get_object_id(by_one),
        ),
        make_log_case(
            "resolved by a vote",
            "any signer",
            [start, by_one, by_paper, stranger],
            recorded_id=get_object_id(stranger),
        ),
        make_log_case(
            "resolved with another number",
            "seq is not looked at",
            [start, by_one, jump],
            recorded_id=get_object_id(jump),
        ),
        make_log_case(
            "resolved without a later epoch", "is ignored", [start, unfenced], recorded_id=get_object_id(unfenced)
        ),
        make_log_case(
            "resolved by something unknown", "changes nothing", [start, by_one], recorded_id=make_bytes("unknown", 32)
        ),
        make_log_case(
            "recovery overrides the record",
            "it has a later epoch",
            [start, by_one, make_key_change("anna", start, "anna paper", epoch=10**9)],
            recorded_id=get_object_id(by_one),
        ),
        make_log_case(
            "two recoveries",
            "the later wins",
            [start, by_paper, make_key_change("anna", start, "anna paper", epoch=10**9)],
        ),
        make_log_case(
            "rotation drops the recovery key",
            "is ignored",
            [start, make_key_change("anna", start, "anna rotation 1", next=None)],
        ),
        make_log_case(
            "rotation into a new era",
            "is ignored",
            [start, make_key_change("anna", start, "anna rotation 1", epoch=10**9)],
        ),
        make_log_case("unauthorized signer", "is ignored", [start, stranger, unfenced, jump]),
        make_log_case("gap", "a statement whose predecessor is missing waits", [start, later]),
        make_log_case("no first", "the log does not begin", [by_one], "not_successor"),
        make_log_case(
            "first signer not among its keys", "the first is signed by a non-member", [foreign_signer], "not_successor"
        ),
        make_log_case("two firsts", "nobody says whose log it is", [start, make_identity("bert")], "not_successor"),
        make_log_case("two firsts, reversed", "in either order", [make_identity("bert"), start], "not_successor"),
        make_log_case(
            "one of two firsts",
            "the member ID chooses",
            [make_identity("bert"), start, by_one],
            member=make_member_id("anna"),
        ),
        make_log_case(
            "one of two firsts, reversed",
            "any order",
            [by_one, start, make_identity("bert")],
            member=make_member_id("anna"),
        ),
        make_log_case(
            "the other of two firsts",
            "its own log",
            [make_identity("bert"), start, by_one],
            member=make_member_id("bert"),
        ),
        make_log_case(
            "no first of this ID",
            "the log is another's",
            [start, by_one],
            "not_successor",
            member=make_member_id("bert"),
        ),
        make_head_case("epoch 0", "the first key", head_0, [start]),
        make_head_case("epoch 1 by the same key", "epochs rise without a key change too", make_head(epoch=1), [start]),
        make_head_case("epoch 1 by the new key", "after the change", head_1, [start, by_one]),
        make_head_case("epoch 0 by the old key", "what was signed before the change stays", head_0, [start, by_one]),
        make_head_case(
            "epoch 1 by the old key", "a stolen key cannot pass", make_head(epoch=1), [start, by_one], "bad_signature"
        ),
        make_head_case(
            "epoch 0 by the new key",
            "nor can the past be rewritten",
            make_head("anna key 1"),
            [start, by_one],
            "bad_signature",
        ),
        make_head_case("frozen, epoch 0", "before the fork", head_0, [start, by_one, rival]),
        make_head_case("frozen, epoch 1", "past the fork", head_1, [start, by_one, rival], "identity_frozen"),
        make_head_case(
            "before the identity", "it begins at epoch 3", make_head(member=late_member), [late], "epoch_not_fenced"
        ),
        make_head_case("head with a flipped bit", "the head differs", flip_bit(head_0, 0), [start], "bad_signature"),
    ]


PROPOSAL: dict[str, Any] = {
    "title": "Lower the fee",
    "text": "From 150 to 100 basis points.\nFrom January on.",
    "method": "yes_no",
    "options": [],
    "seats": 1,
    "window_ms": 0,
    "hidden": False,
    "review_ms": 0,
    "effect": {"kind": "set_parameter", "name": "fee_bp", "value": 100},
}
PROPOSAL_ID = bytes.fromhex("f498cd5b5c1d4d92f445961f37e1f0361b234cf4346399c583578e9fee2e7a45")
"""An arbitrary proposal ID. The shape and signature of a statement do not depend on the proposal existing."""
INVITATION = {"nonce": make_bytes("invitation", 16), "until_ms": NOW_MS + 1000, "uses": 1}
SIGNED_INVITATION = make_statement("invitation", "bert", INVITATION)
STATEMENT_FIELDS: dict[str, dict[str, Any]] = {
    "contact": {"name": "Anna's Bread", "endpoints": ["https://anna.example:8443"], "relays": [make_member_id("bert")]},
    "proposal": PROPOSAL,
    "ballot": {"proposal": PROPOSAL_ID, "choice": "yes", "reason": "It is enough."},
    "invitation": INVITATION,
    "application": {"invitation": get_slot(SIGNED_INVITATION), "name": "Dora", "log": [make_identity("dora")]},
    "block": {
        "teller_epoch": 0,
        "slot": 1,
        "parent": COOP,
        "time_ms": NOW_MS,
        "actions": [],
        "state": make_bytes("state", 32),
    },
    "final": {"teller_epoch": 0, "slot": 1, "block": make_bytes("block", 32)},
    "accept": {"teller_epoch": 0, "slot": 1, "block": make_bytes("block", 32)},
    "skip": {"teller_epoch": 0, "slot": 1},
    "return": {"slot": 0, "nonce": make_bytes("return", 16)},
    "ready": {"slot": 0, "until_ms": NOW_MS},
    "heartbeat": {"updated_at_ms": NOW_MS, "group": b""},
    "reconvene": {"parent": make_bytes("block", 32), "updated_at_ms": NOW_MS, "group": b""},
    "second": {"proposal": PROPOSAL_ID},
    "comment": {"proposal": PROPOSAL_ID, "number": 0, "text": "Who pays the server then?\nWe should know."},
    "outcome": {"proposal": PROPOSAL_ID, "text": "We look at it again in a year."},
    "attestation": {
        "about": make_member_id("dora"),
        "criterion": "local",
        "until_ms": NOW_MS,
        "reason": "I have been there.",
    },
    "leave": {"slot": 0, "reason": "I retire."},
    "reactivate": {"slot": 0},
    "version": {"rules": 2},
    "seat": {"declined": True, "standby": False},
    "support": {"newcomer": bytes(range(20))},
    "rename": {"slot": 0, "name": "Valley Shop"},
    "withdrawal": {"proposal": PROPOSAL_ID},
    "amendment": {
        "proposal": PROPOSAL_ID,
        "base": PROPOSAL_ID,
        "title": "Open on Tuesdays",
        "text": "",
        "options": [],
        "seats": 1,
        "effect": {"kind": "resolve"},
    },
    "endorsement": {"proposal": PROPOSAL_ID, "base": PROPOSAL_ID, "amendment": make_bytes("amendment", 32)},
    "nomination": {"proposal": PROPOSAL_ID, "candidate": make_member_id("dora")},
    "candidacy": {"proposal": PROPOSAL_ID, "accept": True},
    "resignation": {"office": "board", "until_ms": NOW_MS},
    "proxy": {"holder": make_member_id("dora"), "until_ms": NOW_MS},
    "ballot_list": {
        "poll": PROPOSAL_ID,
        "count_index": 1,
        "part": 0,
        "parts": 1,
        "list_hash": make_bytes("list", 32),
        "count": 1,
        "ids": make_bytes("ballot", 32),
        "base": make_bytes("other list", 32),
        "removed_ids": b"",
    },
    "trustee": {"poll": PROPOSAL_ID, "attempt": 0, "step": "keys", "data": bytes(64)},
    "exhibit": {"poll": PROPOSAL_ID, "count_index": 1, "part": 0, "ballots": [bytes(65)]},
}
# kind -> field -> (value, expected verdict)
FIELD_CASES: dict[str, dict[str, list[tuple[Any, str]]]] = {
    "contact": {
        "name": [("", "out_of_range"), ("ä" * 61, "out_of_range"), ("a\nb", "out_of_range"), (b"a", "wrong_shape")],
        "endpoints": [
            (["ftp://a"], "out_of_range"),
            (["https://a"] * 9, "out_of_range"),
            (["https://" + "a" * 249], "out_of_range"),
            ("https://a", "wrong_shape"),
        ],
        "site": [("https://mill.example", "ok"), ("javascript:x", "out_of_range"), (1, "wrong_shape")],
        "circuit_relays": [([bytes(20)] * 3, "ok"), ([bytes(20)] * 4, "out_of_range"), ([bytes(19)], "wrong_shape")],
        "relays": [([bytes(20)] * 4, "out_of_range"), ([bytes(19)], "wrong_shape")],
    },
    "proposal": {
        "title": [("", "out_of_range"), ("a" * 501, "out_of_range"), ("a\tb", "out_of_range")],
        "text": [("a" * 8001, "out_of_range"), ("a\x1b[31m", "out_of_range"), ("a\u0085", "out_of_range")],
        "method": [("", "out_of_range"), ("a" * 33, "out_of_range"), ("a later one", "ok"), (1, "wrong_shape")],
        "options": [(["a"] * 33, "out_of_range"), ([""], "out_of_range"), (["a" * 101], "out_of_range")],
        "seats": [(0, "out_of_range"), (33, "out_of_range"), (True, "wrong_shape")],
        "window_ms": [(-1, "out_of_range"), (2**53 + 1, "out_of_range"), (2**53, "ok")],
        "hidden": [(0, "wrong_shape"), (True, "ok")],
        "review_ms": [(-1, "out_of_range")],
        "effect": [
            ("set", "wrong_shape"),
            ({}, "wrong_shape"),
            ({"kind": 1}, "wrong_shape"),
            ({"kind": ""}, "out_of_range"),
            ({"kind": "a later one", "deep": [[[{}]]]}, "ok"),
        ],
    },
    "ballot": {
        "proposal": [(bytes(33), "wrong_shape")],
        "choice": [
            ("", "out_of_range"),
            ("a" * 33, "out_of_range"),
            (-(2**53), "ok"),
            (2**53 + 1, "out_of_range"),
            ([], "ok"),
            ([32] * 32, "ok"),
            ([33], "out_of_range"),
            ([0] * 33, "out_of_range"),
            (["yes"], "wrong_shape"),
            (b"encrypted", "ok"),
            (b"", "out_of_range"),
            (True, "wrong_shape"),
            (None, "wrong_shape"),
        ],
        "reason": [("", "out_of_range"), ("a" * 2001, "out_of_range")],
    },
    "invitation": {
        "nonce": [(bytes(15), "wrong_shape")],
        "until_ms": [(-1, "out_of_range")],
        "uses": [(0, "out_of_range"), (101, "out_of_range")],
    },
    "application": {
        "invitation": [(bytes(20), "wrong_shape")],
        "name": [("", "out_of_range")],
        "log": [([], "out_of_range"), ([bytes(64)], "out_of_range"), ([bytes(65)] * 240, "ok"), ("a", "wrong_shape")],
    },
    "block": {
        "teller_epoch": [(2**48 + 1, "out_of_range")],
        "slot": [(0, "out_of_range"), (2**48 + 1, "out_of_range")],
        "parent": [(bytes(31), "wrong_shape")],
        "time_ms": [(-1, "out_of_range")],
        "actions": [([{}] * 65, "out_of_range"), ([1], "wrong_shape"), ({}, "wrong_shape")],
        "state": [(None, "wrong_shape")],
    },
    "final": {
        "teller_epoch": [(-1, "out_of_range")],
        "slot": [(0, "out_of_range")],
        "block": [(bytes(20), "wrong_shape")],
    },
    "accept": {
        "teller_epoch": [(2**48 + 1, "out_of_range")],
        "slot": [(0, "out_of_range")],
        "block": [(None, "wrong_shape")],
    },
    "skip": {"teller_epoch": [("0", "wrong_shape")], "slot": [(0, "out_of_range"), (2**48 + 1, "out_of_range")]},
    "return": {"slot": [(-1, "out_of_range")], "nonce": [(bytes(15), "wrong_shape")]},
    "ready": {"slot": [(-1, "out_of_range")], "until_ms": [(-1, "out_of_range")]},
    "heartbeat": {"updated_at_ms": [(-1, "out_of_range")], "group": [(bytes(32), "ok")]},
    "reconvene": {
        "parent": [(bytes(20), "wrong_shape")],
        "updated_at_ms": [(-1, "out_of_range")],
        "group": [(bytes(32), "ok"), (bytes(31), "wrong_shape")],
    },
    "second": {"proposal": [(bytes(31), "wrong_shape")]},
    "comment": {
        "proposal": [(bytes(31), "wrong_shape")],
        "number": [(-1, "out_of_range"), (64, "out_of_range"), (63, "ok")],
        "text": [("a" * 8001, "out_of_range"), ("a\x07", "out_of_range"), ("", "ok")],
    },
    "outcome": {"proposal": [(bytes(31), "wrong_shape")], "text": [("a" * 8001, "out_of_range"), ("", "ok")]},
    "attestation": {
        "about": [(bytes(32), "wrong_shape")],
        "criterion": [("", "out_of_range"), ("a" * 55, "out_of_range"), ("a" * 54, "ok")],
        "until_ms": [(-1, "out_of_range"), (0, "ok")],
        "reason": [("a" * 2001, "out_of_range"), ("a\nb", "out_of_range"), ("", "ok")],
    },
    "support": {},
    "version": {},
    "seat": {},
    "leave": {"slot": [(-1, "out_of_range")], "reason": [("a" * 2001, "out_of_range"), ("", "ok")]},
    "withdrawal": {"proposal": [(bytes(31), "wrong_shape")]},
    "amendment": {"base": [(bytes(31), "wrong_shape")], "title": [("", "out_of_range")]},
    "endorsement": {"amendment": [(bytes(31), "wrong_shape")]},
    "nomination": {"candidate": [(bytes(32), "wrong_shape")]},
    "candidacy": {"accept": [(1, "wrong_shape"), (False, "ok")]},
    "resignation": {"office": [("", "out_of_range")]},
    "proxy": {"holder": [(None, "wrong_shape")]},
    "rename": {"name": [("", "out_of_range"), ("x" * 121, "out_of_range")]},
    "reactivate": {"slot": [(2**48 + 1, "out_of_range")]},
    "ballot_list": {
        "poll": [(bytes(31), "wrong_shape")],
        "count_index": [(16, "out_of_range"), (15, "ok")],
        "part": [(-1, "out_of_range"), (128, "out_of_range"), (127, "ok")],
        "parts": [(0, "out_of_range"), (129, "out_of_range"), (128, "ok")],
        "list_hash": [(bytes(33), "wrong_shape")],
        "count": [(64001, "out_of_range"), (64000, "ok")],
        "ids": [(bytes(33), "wrong_shape"), (bytes(501 * 32), "out_of_range"), (bytes(500 * 32), "ok"), (b"", "ok")],
        "base": [(None, "wrong_shape")],
        "removed_ids": [([], "wrong_shape"), (bytes(501 * 32), "out_of_range")],
    },
    "trustee": {
        "poll": [(bytes(31), "wrong_shape")],
        "attempt": [(-1, "out_of_range")],
        "step": [("vote", "out_of_range")],
        "data": [(b"", "out_of_range")],
    },
    "exhibit": {
        "poll": [(bytes(31), "wrong_shape")],
        "count_index": [(16, "out_of_range")],
        "part": [(256, "out_of_range"), (255, "ok")],
        "ballots": [([], "out_of_range"), ([bytes(64)], "out_of_range"), ([bytes(65)] * 230, "ok")],
    },
}


OPTIONAL_FIELDS = {("proxy", "holder"), ("ballot", "reason"), ("ballot_list", "base"), ("ballot_list", "removed_ids")}


def build_statement_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_read(name: str, description: str, data: bytes, expect: str = "ok") -> None:
        vectors.append(make_vector(name, description, "statement_decode", expect, data=data.hex()))

    for kind, fields in STATEMENT_FIELDS.items():
        add_read(f"{kind}", f"a good {kind}", make_statement(kind, "anna", fields))
        for field in fields:
            without = {name: item for name, item in fields.items() if name != field}
            expect = "ok" if (kind, field) in OPTIONAL_FIELDS else "wrong_shape"
            add_read(f"{kind} without {field}", "a field is missing", make_statement(kind, "anna", without), expect)
        for field, cases in FIELD_CASES[kind].items():
            for i, (value, reason) in enumerate(cases):
                data = make_statement(kind, "anna", {**fields, field: value})
                summary = f"{field} is bad" if reason != "ok" else f"{field} is as much as allowed"
                add_read(f"{kind}, {field}, {i}", summary, data, reason)
        add_read(
            f"{kind} with another field",
            "others are allowed" if kind == "contact" else "unknown fields are rejected",
            make_statement(kind, "anna", {**fields, "zzz": 1}),
            "ok" if kind == "contact" else "wrong_shape",
        )
    ballot = STATEMENT_FIELDS["ballot"]
    for word, expect in (
        ("full", "ok"),
        ("light", "ok"),
        ("future value", "ok"),
        ("", "out_of_range"),
        (1, "wrong_shape"),
    ):
        data = make_statement("contact", "anna", {**STATEMENT_FIELDS["contact"], "replica": word})
        add_read(f"contact, keeps {word!r}", "the replica mode", data, expect)
    for field, value, expect in (
        ("encryption_key", make_public_key("anna encryption key"), "ok"),
        ("encryption_key", bytes(31), "wrong_shape"),
        ("former", [bytes(20)], "ok"),
        ("suspended", [bytes(19)], "wrong_shape"),
        ("recover_since_ms", NOW_MS, "ok"),
        ("recover_since_ms", 2**53 + 1, "out_of_range"),
    ):
        data = make_statement("contact", "anna", {**STATEMENT_FIELDS["contact"], field: value})
        add_read(f"contact, {field} {expect}", "messaging fields", data, expect)
    for number, expect in ((0, "ok"), (8, "ok"), (9, "out_of_range")):
        data = make_statement("ballot", "anna", {**ballot, "earlier": bytes(32 * number)})
        add_read(f"ballot, names {number}", "the voter's earlier ones", data, expect)
    add_read(
        "ballot, half an ID",
        "31 bytes",
        make_statement("ballot", "anna", {**ballot, "earlier": bytes(31)}),
        "wrong_shape",
    )
    for value, expect in ((True, "ok"), (False, "ok"), (1, "wrong_shape")):
        data = make_statement("application", "anna", {**STATEMENT_FIELDS["application"], "associate": value})
        add_read(f"application, associate {value}", "to trade without a vote", data, expect)
    envelope: list[tuple[str, dict[str, Any], str]] = [
        ("unknown kind", {"kind": "poem"}, "unknown_kind"),
        ("version 2", {"v": 2}, "wrong_version"),
        ("version 256", {"v": 256}, "out_of_range"),
        ("member of 19 bytes", {"member": bytes(19)}, "wrong_shape"),
        ("epoch above 2^48", {"epoch": 2**48 + 1}, "out_of_range"),
        ("revision below 0", {"revision": -1}, "out_of_range"),
        ("greatest revision", {"revision": 2**64 - 1}, "ok"),
        ("kind as number", {"kind": 7}, "wrong_shape"),
    ]
    for name, changes, expect in envelope:
        add_read(name, "the envelope", make_statement("ballot", "anna", {**ballot, **changes}), expect)
    add_read("a list", "the body is no map", sign_object("ballot", "anna key 0", [1], COOP), "wrong_shape")
    add_read("empty", "64 bytes", bytes(64), "truncated")
    add_read(
        "map out of order",
        "keys b, a",
        sign_object("ballot", "anna key 0", bytes.fromhex("82a162c0a161c0"), COOP),
        "not_canonical",
    )
    vectors.append(make_vector("too large", "a body of 16385 bytes", "statement_decode", "too_large", data="00*16449"))

    start = make_identity("anna")
    good = make_statement("ballot", "anna", ballot)

    def add_verify(
        name: str, description: str, data: bytes, log: list[bytes], expect: str = "ok", coop: bytes = COOP
    ) -> None:
        inputs = {"data": data.hex(), "log": to_hex_list(log), "coop": coop.hex()}
        vectors.append(make_vector(name, description, "statement_verify", expect, **inputs))

    changed = make_key_change("anna", start, "anna rotation 1")
    rival = make_key_change("anna", start, "anna rotation 1", key=make_public_key("thief"))
    late = sign_object("identity", "anna rotation 1", make_identity_fields("anna", epoch=3))
    add_verify("signed", "by the author", good, [start])
    add_verify("signed before a key change", "epoch 0 needs the old key", good, [start, changed])
    add_verify(
        "signed in another co-op", "the co-op ID is signed", good, [start], "bad_signature", make_bytes("other", 32)
    )
    add_verify(
        "signed by the old key",
        "epoch 1 needs the new one",
        make_statement("ballot", "anna", ballot, epoch=1),
        [start, changed],
        "bad_signature",
    )
    add_verify(
        "frozen",
        "past a fork",
        make_statement("ballot", "anna", ballot, epoch=1),
        [start, changed, rival],
        "identity_frozen",
    )
    add_verify("before the identity", "it begins at epoch 3", good, [late], "epoch_not_fenced")

    def add_replacement(name: str, description: str, new: bytes, current: bytes, expect: str = "ok") -> None:
        inputs = {"new": new.hex(), "current": current.hex()}
        vectors.append(make_vector(name, description, "statement_supersedes", expect, **inputs))

    def make_ballot(choice: str, epoch: int, revision: int) -> bytes:
        return make_statement("ballot", "anna", {**ballot, "choice": choice}, epoch=epoch, revision=revision)

    add_replacement("higher revision", "same epoch", make_ballot("no", 0, 2), make_ballot("yes", 0, 1))
    add_replacement(
        "higher epoch", "a lower revision does not matter", make_ballot("no", 1, 0), make_ballot("yes", 0, 9)
    )
    add_replacement(
        "lower revision", "an older statement", make_ballot("no", 0, 1), make_ballot("yes", 0, 2), "superseded"
    )
    add_replacement(
        "lower epoch", "an older statement", make_ballot("no", 0, 9), make_ballot("yes", 1, 0), "superseded"
    )
    add_replacement("the same", "once more", make_ballot("no", 0, 1), make_ballot("no", 0, 1), "superseded")
    add_replacement(
        "two of one revision", "evidence", make_ballot("no", 0, 1), make_ballot("yes", 0, 1), "equivocation"
    )
    return vectors


def build_record_vectors() -> list[Vector]:
    listing: dict[str, Any] = {
        "allergen_traces": ["sesame", "nuts"],
        "allergens": ["gluten"],
        "ingredients": "Rye flour, water, salt",
        "manufacturer": "Anna\nQuay 1",
        "responsible_person": "Bert",
        "safety_information": "Hard crust.",
        "attributes": {"color": "rot", "size": "XL"},
        "brand": "Anna",
        "category": ["Food", "Bread"],
        "currency": "EUR",
        "gtin": "4006381333931",
        "language": "de-CH",
        "min_quantity": 1,
        "mpn": "A-1",
        "pack_milli": 1500,
        "image_alts": ["A round loaf", ""],
        "image_urls": ["https://anna.example/1.jpg"],
        "images": [make_bytes("image", 32)],
        "price_minor": 450,
        "price_tiers": [[2, 430], [10, 400]],
        "before_sale": [[1, 500], [2, 430], [10, 400]],
        "tags": ["vegan"],
        "base_quantity": 100,
        "deposit_minor": 25,
        "exemption_reason": "Medical care",
        "fulfillment": "service",
        "quantity_step": "0.25",
        "tax_category": "E",
        "tax_class": "food",
        "weight_tolerance_bp": 1000,
        "tax_bp": "887.5",
        "tax_included": True,
        "text": "Rye bread.\nKeeps a week.",
        "title": "Rye bread, 1.5 kg",
        "unit": "KGM",
        "url": "http://anna.example/rye",
        "variant_of": "RYE",
        "weight_g": 1530,
    }
    vectors: list[Vector] = []

    def add_case(name: str, description: str, collection: str, key: bytes, value: Any, expect: str = "ok") -> None:
        data = value if type(value) is bytes else encode(value)
        inputs = {"collection": collection, "key": key.hex(), "value": data.hex()}
        vectors.append(make_vector(name, description, "record", expect, **inputs))

    add_case("listing", "every field", "listing", b"RYE-15", listing)
    add_case("short listing", "a title is enough", "listing", b"1", {"title": "x"})
    add_case("later listing", "unknown fields are ignored", "listing", b"1", {"title": "x", "zzz": [1, {"a": None}]})
    invalid_values: dict[str, list[Any]] = {
        "allergen_traces": [["Milk"]],
        "allergens": [[], ["wheat"], "milk"],
        "ingredients": [""],
        "manufacturer": ["a" * 501],
        "responsible_person": [""],
        "safety_information": [1],
        "attributes": [{"": "a"}, {"a": 1}, {"a" * 101: ""}, {"a": "b" * 501}, {f"{i:02}": "" for i in range(33)}, []],
        "brand": ["", "a" * 101, 1],
        "category": [[], ["a"] * 9, "a"],
        "currency": ["eur", "EURO", "E1R", "ÄÖÜ", 978],
        "gtin": ["4006381333932", "123", "400638133393A", "", 4006381333931],
        "fulfillment": ["physical", "", 1],
        "language": ["d", "a" * 36],
        "min_quantity": [0, 10**9 + 1],
        "mpn": [""],
        "pack_milli": [0, 10**15 + 1, "1"],
        "image_urls": [["ftp://x"], [], ["https://x"] * 17, ["https://" + "a" * 493]],
        "images": [[bytes(31)], [bytes(32)] * 17],
        "price_minor": [-1, 10**15 + 1, None],
        "price_tiers": [[], [[1, 5]], [[3, 5], [3, 4]], [[3, 5], [2, 4]], [[2]], [2, 5], [[2, -1]]],
        "before_sale": [[], [[0, 5]], [[1]], [[1, -1]], [[1, 5]] * 18],
        "tags": [["a"] * 33, [""], []],
        "base_quantity": [0],
        "quantity_step": [0, "0.0001", "0.50", "1"],
        "tax_category": ["K"],
        "tax_bp": [10001, -1, "10000.5", "887.125"],
        "tax_included": [1],
        "text": ["a" * 8001, "a\x00"],
        "title": ["", "a" * 501, "a\nb", b"a"],
        "unit": ["kg", "K", "KGMX"],
        "url": ["anna.example", "javascript:x"],
        "variant_of": ["", "a" * 65],
        "weight_g": [-1, 10**9 + 1],
    }
    for field, values in invalid_values.items():
        for i, value in enumerate(values):
            data = {**listing, field: value}
            add_case(f"listing, {field}, {i}", f"{field} is bad", "listing", b"1", data, "record_value")
    for field in ("title", "currency", "price_minor"):
        without = {name: item for name, item in listing.items() if name != field}
        add_case(f"listing without {field}", "required, or one of a pair", "listing", b"1", without, "record_value")
    for i, code in enumerate(("96385074", "036000291452", "4006381333931", "10012345678902")):
        add_case(f"gtin {i}", f"{len(code)} digits", "listing", b"1", {"title": "x", "gtin": code})
    add_case("listing as list", "no map", "listing", b"1", [], "record_value")
    skus: list[tuple[str, bytes, str]] = [
        ("64 bytes", b"a" * 64, "ok"),
        ("two bytes a letter", "ä".encode() * 32, "ok"),
        ("space inside", b"a b", "ok"),
        ("empty", b"", "record_key"),
        ("65 bytes", b"a" * 65, "record_key"),
        ("leading space", b" a", "record_key"),
        ("trailing no-break space", "a\u00a0".encode(), "record_key"),
        ("trailing ideographic space", "a\u3000".encode(), "record_key"),
        ("line break", b"a\nb", "record_key"),
        ("DEL", b"a\x7fb", "record_key"),
        ("zero byte", b"a\0b", "record_key"),
        ("not UTF-8", b"a\xff", "record_key"),
    ]
    for name, key, expect in skus:
        add_case(f"sku, {name}", "the key of a listing", "listing", key, {"title": "x"}, expect)
    stock = {"updated_at_ms": NOW_MS, "quantity_milli": 12_000}
    stock_keys: list[tuple[str, bytes, str]] = [
        ("main location", b"RYE\0", "ok"),
        ("named location", "RYE\0Zürich".encode(), "ok"),
        ("longest", b"a" * 64 + b"\0" + b"b" * 31, "ok"),
        ("no zero byte", b"RYE", "record_key"),
        ("no sku", b"\0a", "record_key"),
        ("two zero bytes", b"RYE\0a\0b", "record_key"),
        ("location of 32 bytes", b"RYE\0" + b"b" * 32, "record_key"),
        ("control in location", b"RYE\0a\x1b", "record_key"),
    ]
    for name, key, expect in stock_keys:
        add_case(f"stock key, {name}", "sku, zero byte, location", "stock", key, stock, expect)
    stocks: list[tuple[str, dict[str, Any], str]] = [
        ("none left", {"updated_at_ms": 0, "quantity_milli": 0}, "ok"),
        ("not counted", {"updated_at_ms": 0, "available": True}, "ok"),
        ("both", {"updated_at_ms": 0, "available": True, "quantity_milli": 1}, "record_value"),
        ("neither", {"updated_at_ms": 0}, "record_value"),
        ("without time", {"available": True}, "record_value"),
        ("below zero", {"updated_at_ms": 0, "quantity_milli": -1}, "record_value"),
        ("too many", {"updated_at_ms": 0, "quantity_milli": 10**15 + 1}, "record_value"),
    ]
    for name, value, expect in stocks:
        add_case(f"stock, {name}", "a figure", "stock", b"RYE\0", value, expect)
    profile: dict[str, Any] = {
        "name": "Anna's Bread",
        "address": "Mill Lane 1\nHarbour",
        "country": "CH",
        "email": "anna@anna.example",
        "languages": ["de", "fr"],
        "logo": bytes(32),
        "opening_hours": "Mo-Fr 06:30-18:00; Sa 07:00-12:00",
        "phone": "+41 44 000 00 00",
        "place": {"lat_e7": 473_769_000, "lon_e7": 85_417_000},
        "text": "Bakers.",
        "url": "https://anna.example",
    }
    add_case("profile", "every field", "profile", b"self", profile)
    look = {"name": "Anna's Bread", "color": 0xFFFFFF, "cover": bytes(32)}
    add_case("profile with a look", "color and cover", "profile", b"self", look)
    add_case("profile, color", "color is bad", "profile", b"self", {**look, "color": 2**24}, "record_value")
    add_case("profile, cover", "cover is bad", "profile", b"self", {**look, "cover": bytes(31)}, "record_value")
    add_case("page", "every field", "page", b"visit", {"name": "Visit us", "text": "By the *harbor*."})
    add_case("page without text", "both are required", "page", b"visit", {"name": "Visit us"}, "record_value")
    add_case("profile under another key", "there is one", "profile", b"me", profile, "record_key")
    for field, value in {
        "name": "",
        "address": "",
        "country": "CHE",
        "email": "",
        "languages": [],
        "logo": bytes(31),
        "opening_hours": "",
        "phone": "1" * 41,
        "place": {"lat_e7": 900_000_001, "lon_e7": 0},
        "text": 1,
        "url": "x",
    }.items():
        add_case(f"profile, {field}", f"{field} is bad", "profile", b"self", {**profile, field: value}, "record_value")
    add_case(
        "place with height",
        "exactly two fields",
        "profile",
        b"self",
        {**profile, "place": {"lat_e7": 0, "lon_e7": 0, "height_m": 1}},
        "record_value",
    )
    shipping: dict[str, Any] = {
        "kind": "shipping",
        "name": "Cargo bike",
        "countries": ["CH"],
        "currency": "CHF",
        "days": [0, 1],
        "fee_minor": 500,
        "free_from_minor": 5_000,
        "minimum_minor": 2_000,
        "within_m": 8_000,
        "postcodes": ["6003", "601*"],
    }
    add_case("shipping", "every field", "policy", b"shipping/bike", shipping)
    for field, value in {
        "name": "",
        "countries": ["CHE"],
        "currency": "chf",
        "days": [1],
        "fee_minor": -1,
        "free_from_minor": "free",
        "minimum_minor": 10**15 + 1,
        "within_m": 0,
        "postcodes": [],
    }.items():
        add_case(f"shipping, {field}", f"{field} is bad", "policy", b"d", {**shipping, field: value}, "record_value")
    no_currency = {name: item for name, item in shipping.items() if name != "currency"}
    add_case("shipping without currency", "money needs one", "policy", b"d", no_currency, "record_value")
    pickup_route: dict[str, Any] = {
        "kind": "pickup_route",
        "name": "Van",
        "currency": "EUR",
        "fee_minor": 500,
        "per_stop_minor": 100,
        "per_km_minor": 50,
        "max_weight_g": 400_000,
        "tax_bp": 1_900,
    }
    tax_rate = {"kind": "tax_rate", "countries": ["US"], "region": "NY", "postcode": "100", "tax_bp": "887.5"}
    add_case("tax rate", "for part of a state", "policy", b"tax/US/NY/100/", tax_rate)
    add_case("tax rate, region", "in lower case", "policy", b"c", {**tax_rate, "region": "ny"}, "record_value")
    by_weight = {"kind": "shipping", "currency": "EUR", "fee_minor": 450, "weight_rates": [[2_000, 690]]}
    add_case("weight rates", "a higher fee above 2 kg", "policy", b"shipping/parcel", by_weight)
    add_case("pickup route", "every field of its own", "policy", b"pickup-route/van", pickup_route)
    for field, value in {"per_stop_minor": -1, "per_km_minor": "far", "max_weight_g": 0, "tax_bp": 10_001}.items():
        add_case(
            f"pickup route, {field}", f"{field} is bad", "policy", b"c", {**pickup_route, field: value}, "record_value"
        )
    payment = {"kind": "payment", "name": "30 days", "method": "invoice", "due_days": 30, "members_only": True}
    add_case("payment", "every field of its own", "policy", b"payment/00", payment)
    for field, value in {"method": "", "due_days": 366, "members_only": 1}.items():
        add_case(f"payment, {field}", f"{field} is bad", "policy", b"p", {**payment, field: value}, "record_value")
    license_policy: dict[str, Any] = {
        "kind": "license",
        "category": ["Food", "Bread"],
        "commission_bp": 500,
        "countries": ["CH"],
        "members": [bytes(20)],
        "name": "Bakers",
        "skus": ["loaf"],
        "tag": "organic",
        "until_ms": 2**53,
    }
    add_case("license", "every field", "policy", b"license/bakers", license_policy)
    for field, value in {
        "category": [],
        "commission_bp": 10_001,
        "members": [bytes(19)],
        "skus": [""],
        "tag": 1,
        "until_ms": -1,
    }.items():
        add_case(
            f"license, {field}", f"{field} is bad", "policy", b"l", {**license_policy, field: value}, "record_value"
        )
    add_case("storefront", "name and text", "storefront", b"shelf", {"name": "Shelf", "text": "For others."})
    theme = {"name": "Shelf", "color": 0xFFFFFF, "logo": bytes(32)}
    add_case("storefront with a theme", "a color, and the hash of an image", "storefront", b"shelf", theme)
    for field, value in {"color": 2**24, "logo": bytes(31)}.items():
        add_case(f"storefront, {field}", f"{field} is bad", "storefront", b"s", {**theme, field: value}, "record_value")
    shared = {"name": "Shelf", "domain": "a" * 253, "embed_origins": ["https://blog.example", "*" * 300] * 8}
    add_case("storefront with a domain", "at the limits; a bad origin is only ignored", "storefront", b"s", shared)
    invalid: dict[str, list[Any]] = {
        "domain": ["", "a" * 254],
        "embed_origins": [[], [""], ["a" * 301], ["a"] * 17, "a"],
    }
    for field, values in invalid.items():
        for index, value in enumerate(values):
            name = f"storefront, {field} {index}"
            add_case(name, f"{field} is bad", "storefront", b"s", {**shared, field: value}, "record_value")
    section: dict[str, Any] = {
        "name": "Bulbs",
        "relation": "accessory",
        "items": [[bytes(20), "bulb", 2, "Warm\nlight"]],
        "related_listing": [bytes(20), "lamp"],
        "position": 1,
        "text": "Nothing shines without.",
        "is_bundle": True,
    }
    add_case("section", "every field", "section", b"shelf/bulbs", section)
    for field, value in {
        "name": "",
        "relation": "beside",
        "items": [[bytes(20), "bulb", 0, ""]],
        "related_listing": [bytes(20)],
        "position": -1,
        "text": 1,
        "is_bundle": 1,
    }.items():
        add_case(f"section, {field}", f"{field} is bad", "section", b"s/b", {**section, field: value}, "record_value")
    incomplete = {name: item for name, item in section.items() if name != "related_listing"}
    add_case(
        "relation without a listing",
        "'relation' needs 'related_listing'",
        "section",
        b"s/b",
        incomplete,
        "record_value",
    )
    add_case("storefront without name", "required", "storefront", b"shelf", {"text": "x"}, "record_value")
    add_case("policy", "the kind determines the other fields", "policy", b"discount", {"kind": "discount", "bp": 500})
    add_case("policy without kind", "required", "policy", b"discount", {"bp": 500}, "record_value")
    rfq: dict[str, Any] = {"title": "Rye", "updated_at_ms": 9, "quantity_milli": 1, "text": "\n", "unit": "TNE"}
    rfq["until_ms"] = 2**53
    add_case("RFQ", "every field", "rfq", b"rye", rfq)
    bad = {"title": "", "updated_at_ms": -1, "quantity_milli": 0, "text": 1, "unit": "t", "until_ms": 2**53 + 1}
    for field, value in bad.items():
        add_case(f"RFQ, {field}", f"{field} is bad", "rfq", b"rye", {**rfq, field: value}, "record_value")
    add_case("RFQ without a date", "required", "rfq", b"rye", {"title": "Rye"}, "record_value")
    help_request = rfq | {"budget_minor": 0, "currency": "EUR", "kind": "help", "purpose": "\n", "location": "x" * 200}
    add_case("RFQ, help", "every field about a purpose", "rfq", b"rye", help_request)
    add_case("RFQ, an offer of help", "the other kind", "rfq", b"rye", {**help_request, "kind": "offer"})
    bad = {"budget_minor": -1, "currency": "eur", "kind": "gift", "purpose": 1, "location": "x" * 201}
    for field, value in bad.items():
        add_case(f"RFQ, {field}", f"{field} is bad", "rfq", b"rye", {**help_request, field: value}, "record_value")
    for field in ("budget_minor", "currency"):
        incomplete = {name: item for name, item in help_request.items() if name != field}
        add_case(f"RFQ without {field}", "both or neither", "rfq", b"rye", incomplete, "record_value")
    mapping = {"category": ["Vorrat", "Mühle"], "maps_to": ["food", "baking"]}
    add_case("category mapping", "any key will do", "category", b"1", mapping)
    add_case(
        "category mapping, no target",
        "a path is not empty",
        "category",
        b"1",
        mapping | {"maps_to": []},
        "record_value",
    )
    add_case("legal text", "the first part", "legal", b"terms/de/0", {"text": "# AGB\nEs gilt"})
    add_case("legal text, empty", "a part has text", "legal", b"terms/de/0", {"text": ""}, "record_value")
    add_case("unknown collection", "kept and passed on", "menu", bytes(range(96)), {"x": 1})
    add_case("unknown collection, no map", "a value is a map", "menu", b"x", 1, "record_value")
    add_case("key of 97 bytes", "too long", "menu", bytes(97), {}, "record_key")
    for name in ("", "Menu", "1menu", "me_nu", "a" * 33):
        add_case(f"collection '{name}'", "invalid name", name, b"x", {}, "record_key")
    add_case("collection of 32", "as long as allowed", "a-" + "1" * 30, b"x", {})
    add_case(
        "value not canonical",
        "a title in the long form",
        "listing",
        b"1",
        bytes.fromhex("81a57469746c65d90178"),
        "not_canonical",
    )
    add_case(
        "value with a float", "no floats", "menu", b"1", bytes.fromhex("81a178cb0000000000000000"), "forbidden_type"
    )
    vectors.append(
        make_vector(
            "value too large",
            "16385 bytes",
            "record",
            "too_large",
            collection="menu",
            key="61",
            value="81a178c53ffc 00*16379",
        )
    )
    vectors.append(
        make_vector(
            "value as large as allowed",
            "16384 bytes",
            "record",
            collection="menu",
            key="61",
            value="81a178c53ffa 00*16378",
        )
    )
    return vectors
