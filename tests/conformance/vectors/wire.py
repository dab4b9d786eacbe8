"""Vectors for wire messages, set reconciliation, handshakes and invitation strings.

See protocol/spec/core.md §9 and gossip.md.
"""

from __future__ import annotations

import base64
from typing import Any

from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance.invitation import compute_nonce
from coopnode.protocol.p2p import messages, reconciliation
from tests.conformance.adapters.base import ids_from_input
from tests.conformance.vectors.builders import (
    COOP,
    Vector,
    flip_bit,
    make_bytes,
    make_chunk,
    make_head,
    make_identity,
    make_key_change,
    make_member_id,
    make_records,
    make_seed,
    make_statement,
    make_vector,
    sign_object,
    sort_by_key_hash,
    to_hex_list,
)
from tests.conformance.vectors.objects import INVITATION, SIGNED_INVITATION, STATEMENT_FIELDS

HANDSHAKE_HASH = make_bytes("handshake hash", 32)


def build_wire_message_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    a_head = make_head()
    a_statement = make_statement("ballot", "anna", STATEMENT_FIELDS["ballot"])
    id_ = make_bytes("store", 8)
    hash_ = make_bytes("frontier", 32)
    chunk = make_chunk(sort_by_key_hash(make_records(2)))
    node = [[1, 2, hash_]] * 16
    rows: dict[str, list[Any]] = {
        "Hello": [1, 1, COOP, make_member_id("anna"), id_, [make_identity("anna")]],
        "Auth": [2, a_head[:64]],
        "Status": [10, 1, COOP, id_, [a_head], 1_800_000_000_000],
        "Push": [11, [a_head], [a_statement], [make_identity("anna")]],
        "ChangesRequest": [12, 1, id_, 77, hash_],
        "ChangesResponse": [13, 1, id_, 80, False, True, [a_head], [a_statement], []],
        "DeltaRequest": [14, 2, make_member_id("anna"), 0, 0, 1],
        "DeltaResponse": [15, 2, a_head, [[5, [["listing", chunk]]]]],
        "TrieRequest": [16, 3, make_member_id("anna"), 0, hash_, "listing", ["", "0a"]],
        "TrieResponse": [17, 3, None, b"", [["", 0, node], ["0a", 1, chunk]]],
        "BlocksRequest": [18, 4, 0],
        "BlocksResponse": [19, 4, False, [a_statement], [make_identity("anna")]],
        "Ping": [20, 2**64 - 1],
        "Pong": [21, 0],
        "DuplicateNode": [22, id_],
        "Close": [23, "leaving", ""],
        "ReconcileRequest": [24, 5, hash_[:16], [[b"\x01", 0, None], [b"\x01\x02", 1, hash_[:16]], [b"", 2, id_ * 2]]],
        "ReconcileResponse": [25, 5, id_, 80, [[b"\x01", 1, hash_[:16]], [b"\x02", 2, hash_], [b"", 3, [hash_, id_]]]],
        "ItemsRequest": [26, 6, [hash_]],
        "ItemsResponse": [27, 6, [a_head], [a_statement], [make_identity("anna")]],
        "Have": [28, id_ * 2],
        "Graft": [29, id_],
        "Prune": [30],
        "Busy": [31, 6, 250],
        "DialBackRequest": [32, 7, "http://203.0.113.7:8420", hash_[:16]],
        "DialBackResponse": [33, 7, "reached"],
        "Reserve": [34],
        "Reservation": [35, "accepted"],
        "Release": [36],
        "Caller": [37, hash_[:16]],
        "BackupRequest": [38, 8, "000000000000000-10000001-0a0b0c0d", 4_096, hash_],
        "BackupResponse": [39, 8, "stored"],
        "DeltaPushMessage": [40, [[bytes(65), [["stock", b"delta"]]]]],
        "NeighborsMessage": [41, hash_],
    }

    def add_case(name: str, description: str, row: Any, expect: str = "ok") -> None:
        data = row if type(row) is bytes else encode(row)
        vectors.append(make_vector(name, description, "message", expect, data=data.hex()))

    for name, row in rows.items():
        add_case(name, "valid", row)
        add_case(f"{name}, one item less", "exactly its items", row[:-1], "wrong_shape")
        add_case(f"{name}, one item more", "exactly its items", [*row, None], "wrong_shape")
        for index in range(1, len(row)):
            add_case(f"{name}, item {index}", "of another type", [*row[:index], {}, *row[index + 1 :]], "wrong_shape")

    def add_field_case(name: str, index: int, value: Any, expect: str, description: str = "beyond its bound") -> None:
        row = rows[name]
        add_case(f"{name}, {description}, {index}", description, [*row[:index], value, *row[index + 1 :]], expect)

    add_field_case("Hello", 1, 256, "out_of_range")
    add_field_case("Hello", 2, bytes(31), "wrong_shape", "too short")
    add_field_case("Hello", 5, [], "out_of_range")
    add_field_case("Hello", 5, [bytes(64)], "out_of_range", "item too short")
    add_field_case("Hello", 5, [bytes(65)] * 257, "out_of_range", "too many")
    add_field_case("Auth", 1, bytes(63), "wrong_shape", "too short")
    add_field_case("Status", 1, -1, "out_of_range")
    add_field_case("Status", 4, [a_head] * 17, "out_of_range")
    status = rows["Status"]
    for word in ("full", "scoped", "light", "future value"):
        add_case(f"Status, {word}", "states the replica mode", [*status, word])
    add_case("Status, empty replica mode", "empty", [*status, ""], "out_of_range")
    add_case("Status, long replica mode", "17 bytes", [*status, "a" * 17], "out_of_range")
    add_case("Status, two items more", "at most one", [*status, "full", None], "wrong_shape")
    add_case("DuplicateNode with a proof", "the duplicate's handshake", [*rows["DuplicateNode"], bytes(320)])
    add_case(
        "DuplicateNode with an oversized proof", "a byte more", [*rows["DuplicateNode"], bytes(321)], "out_of_range"
    )
    add_case("DuplicateNode, two items more", "at most one", [*rows["DuplicateNode"], b"", None], "wrong_shape")
    add_field_case("Push", 1, [bytes(65)] * 1001, "out_of_range")
    add_field_case("Push", 1, [bytes(577)], "out_of_range", "item too long")
    add_field_case("Push", 2, [bytes(64)], "out_of_range", "item too short")
    add_field_case("Push", 2, [bytes(16448)], "ok", "item as long as allowed")
    add_field_case("Push", 2, [bytes(16449)], "out_of_range", "item too long")
    add_field_case("ChangesRequest", 1, 2**32, "out_of_range")
    add_field_case("ChangesRequest", 1, True, "wrong_shape", "true is no number")
    add_field_case("ChangesResponse", 4, 0, "wrong_shape", "0 is not false")
    add_field_case("DeltaRequest", 3, 16, "out_of_range")
    add_field_case("DeltaResponse", 2, None, "ok", "no head")
    add_field_case("DeltaResponse", 3, [], "ok", "no segments")
    add_field_case("DeltaResponse", 3, [[5, []]], "out_of_range", "segment without lists")
    add_field_case("DeltaResponse", 3, [[5, [["", chunk]]]], "out_of_range", "no collection")
    add_field_case("DeltaResponse", 3, [[5, [["listing", b""]]]], "out_of_range", "empty body")
    add_field_case("TrieRequest", 5, "", "ok", "the state")
    add_field_case("TrieRequest", 5, "a" * 33, "out_of_range")
    add_field_case("TrieRequest", 6, ["0A"], "wrong_shape", "upper-case prefix")
    add_field_case("TrieRequest", 6, ["0" * 65], "wrong_shape", "prefix too long")
    add_field_case("TrieRequest", 6, ["0"] * 257, "out_of_range")
    add_field_case("TrieResponse", 2, a_head, "ok", "with a head")
    add_field_case("TrieResponse", 3, bytes(4097), "out_of_range")
    add_field_case("TrieResponse", 4, [["", 2, chunk]], "out_of_range", "form 2")
    add_field_case("TrieResponse", 4, [["", False, node]], "wrong_shape", "form false")
    add_field_case("TrieResponse", 4, [["", 0, node[:15]]], "out_of_range", "fifteen children")
    add_field_case("TrieResponse", 4, [["", 0]], "wrong_shape", "two items")
    add_field_case("TrieResponse", 4, [["", 0, [[1, 2, bytes(31)]] * 16]], "wrong_shape", "short hash")
    add_field_case("BlocksResponse", 3, [b""], "out_of_range", "empty block")
    add_field_case("Close", 1, "", "out_of_range", "no reason")
    add_field_case("Close", 1, "a" * 41, "out_of_range")
    add_field_case("Close", 2, "a\x1b[2J", "out_of_range", "control character")
    add_field_case("Close", 2, "a" * 501, "out_of_range")
    add_field_case("ReconcileRequest", 2, bytes(15), "wrong_shape", "salt too short")
    add_field_case("ReconcileRequest", 3, [], "out_of_range", "no ranges")
    add_field_case(
        "ReconcileRequest",
        3,
        [[bytes([number // 256, number % 256]), 0, None] for number in range(4097)],
        "out_of_range",
    )
    add_field_case("ReconcileRequest", 3, [[bytes(9), 0, None]], "out_of_range", "bound too long")
    add_field_case("ReconcileRequest", 3, [[b"", 0]], "wrong_shape", "two items")
    add_field_case("ReconcileRequest", 3, [[b"", 3, [b"", b""]]], "out_of_range", "mode of an response")
    add_field_case("ReconcileRequest", 3, [[b"", False, None]], "wrong_shape", "mode false")
    add_field_case("ReconcileRequest", 3, [[b"", 0, b""]], "wrong_shape", "skipped with a payload")
    add_field_case("ReconcileRequest", 3, [[b"", 1, bytes(15)]], "wrong_shape", "short fingerprint")
    add_field_case("ReconcileRequest", 3, [[b"", 2, b""]], "ok", "no names")
    add_field_case("ReconcileRequest", 3, [[b"", 2, bytes(9)]], "wrong_shape", "a name and a byte")
    add_field_case("ReconcileRequest", 3, [[b"", 2, bytes(8 * 33)]], "out_of_range", "too many names")
    add_field_case("ReconcileRequest", 3, [[b"\x02", 0, None], [b"\x02", 0, None]], "out_of_range", "equal bounds")
    add_field_case(
        "ReconcileRequest", 3, [[b"\x02", 0, None], [b"\x01\xff", 0, None]], "out_of_range", "bounds descend"
    )
    add_field_case("ReconcileRequest", 3, [[b"", 0, None], [b"\x01", 0, None]], "out_of_range", "end before the end")
    add_field_case("ReconcileRequest", 3, [[b"", 0, None], [b"", 0, None]], "out_of_range", "two ends")
    add_field_case("ReconcileRequest", 3, [[b"\x01", 0, None], [b"\x01\x00", 0, None]], "ok", "a beginning comes first")
    add_field_case("ReconcileResponse", 4, [[b"", 2, bytes(31)]], "wrong_shape", "short ID")
    add_field_case("ReconcileResponse", 4, [[b"", 2, bytes(32 * 1001)]], "out_of_range", "too many IDs")
    add_field_case("ReconcileResponse", 4, [[b"", 3, [b"", b""]]], "ok", "no difference")
    add_field_case("ReconcileResponse", 4, [[b"", 3, [b""]]], "wrong_shape", "no needs")
    add_field_case("ReconcileResponse", 4, [[b"", 3, [bytes(33), b""]]], "wrong_shape", "an ID and a byte")
    add_field_case("ReconcileResponse", 4, [[b"", 3, [b"", bytes(8 * 33)]]], "out_of_range", "too many needs")
    add_field_case("ReconcileResponse", 4, [[b"", 4, None]], "out_of_range", "mode 4")
    add_field_case("ItemsRequest", 2, [], "out_of_range", "no IDs")
    add_field_case("ItemsRequest", 2, [hash_] * 1001, "out_of_range")
    add_field_case("ItemsResponse", 1, 2**32, "out_of_range")
    add_field_case("ItemsResponse", 2, [bytes(65)] * 1001, "out_of_range")
    add_field_case("Have", 1, b"", "ok", "no names")
    add_field_case("Have", 1, bytes(9), "wrong_shape", "a name and a byte")
    add_field_case("Have", 1, bytes(8 * 1000), "ok", "as many as there may be")
    add_field_case("Have", 1, bytes(8 * 1001), "out_of_range")
    add_field_case("Graft", 1, b"", "ok", "no names")
    add_field_case("Graft", 1, bytes(8 * 1001), "out_of_range")
    add_field_case("DialBackRequest", 2, "", "out_of_range", "no URL")
    add_field_case("DialBackRequest", 2, "a" * 257, "out_of_range")
    add_field_case("DialBackRequest", 3, bytes(15), "wrong_shape", "short secret")
    for word in ("failed", "other_address", "declined"):
        add_field_case("DialBackResponse", 2, word, "ok", word)
    add_field_case("DialBackResponse", 2, "maybe", "out_of_range", "unknown outcome")
    add_field_case("BackupRequest", 4, b"", "out_of_range", "no data")
    add_field_case("DeltaPushMessage", 1, [], "out_of_range", "no rows")
    add_field_case("BackupResponse", 2, "maybe", "out_of_range", "unknown outcome")
    add_field_case("Busy", 1, 2**32, "out_of_range")
    add_field_case("Busy", 2, 0, "out_of_range", "no time")
    add_field_case("Busy", 2, 60_000, "ok", "as long as allowed")
    add_field_case("Busy", 2, 60_001, "out_of_range")
    for refusal in ("disabled", "not_allowed", "full", "over_quota"):
        add_field_case("Reservation", 1, refusal, "ok", refusal)
    add_field_case("Reservation", 1, "later", "out_of_range", "unknown status")
    add_field_case("Caller", 1, bytes(15), "wrong_shape", "too short")
    add_case("non-canonical", "messages need not be canonical", bytes.fromhex("dc0002cc14cf0000000000000001"))
    add_case("number 3", "not known", [3, 1], "unknown_kind")
    add_case("number -1", "not known", [-1], "unknown_kind")
    add_case("a map", "a list is needed", {}, "wrong_shape")
    add_case("empty list", "a number is needed", [], "wrong_shape")
    add_case("text for a number", "a number is needed", ["ping", 1], "wrong_shape")
    add_case("true for a number", "a number is needed", [True, 1], "wrong_shape")
    add_case("no bytes", "nothing", b"", "truncated")
    add_case("two messages", "one a frame", encode([20, 1]) * 2, "trailing")
    add_case("cut", "the end is missing", encode([20, 1])[:-1], "truncated")
    add_case("reserved", "c1", b"\xc1", "malformed")
    vectors.append(make_vector("most values", "32768 values", "message", "wrong_shape", data="dc7fff cc14*32767"))
    vectors.append(make_vector("too many values", "32769 values", "message", "too_large", data="dc8000 14*32768"))
    vectors.append(make_vector("very deep", "2000 lists", "message", "too_deep", data="91*2000 c0"))
    vectors.append(make_vector("too large", "a byte more than 2 MiB", "message", "too_large", data="00*2097153"))
    return vectors


def build_dial_back_vectors() -> list[Vector]:
    secret = make_bytes("dial-back secret", 16).hex()
    return [
        make_vector(
            name, "the proofs of both ends", "dial_back", "ok", secret=secret, handshake_hash=make_bytes(name, 32).hex()
        )
        for name in ("one channel", "another channel")
    ]


def build_reconciliation_vectors() -> list[Vector]:
    """Return one full exchange from both sides, then partial and dishonest responses."""
    vectors: list[Vector] = []
    salt = make_bytes("salt", 16)
    initiator = [[0, 600], [900, 903]]
    peer = [[3, 600], [700, 704]]

    def expand_ids(ranges: list[list[int]]) -> list[bytes]:
        return ids_from_input({"ids": ranges})

    def make_response(question: messages.ReconcileRequest, id_ranges: list[list[int]] = peer) -> bytes:
        return messages.encode_wire_message(
            reconciliation.build_reconcile_response(expand_ids(id_ranges), question, make_bytes("store", 8), 80)
        )

    def add_initiator_case(
        name: str, description: str, id_ranges: list[list[int]], answers: list[bytes], expect: str = "ok"
    ) -> None:
        encoded = [response.hex() for response in answers]
        vectors.append(
            make_vector(
                name, description, "reconcile_initiate", expect, ids=id_ranges, salt=salt.hex(), responses=encoded
            )
        )

    def add_responder_case(
        name: str, description: str, id_ranges: list[list[int]], question: messages.ReconcileRequest
    ) -> None:
        data = messages.encode_wire_message(question).hex()
        vectors.append(make_vector(name, description, "reconcile_respond", ids=id_ranges, question=data))

    def encode_response(*ranges: list[Any]) -> bytes:
        return encode([25, 1, make_bytes("store", 8), 80, list(ranges)])

    reconciler = reconciliation.SetReconciler(expand_ids(initiator), salt)
    answers: list[bytes] = []
    add_initiator_case("first request", "the fingerprints of 16 parts", initiator, [])
    while not reconciler.is_done:
        (question,) = reconciler.next_requests()
        number = len(answers) + 1
        add_responder_case(f"response {number}", "what differs is split or listed", peer, question)
        answers.append(make_response(question))
        answer = messages.decode_wire_message(answers[-1])
        assert isinstance(answer, messages.ReconcileResponse)
        reconciler.receive(question, answer)
        add_initiator_case(f"after response {number}", "what is known by then", initiator, answers)
    (question,) = reconciliation.SetReconciler(expand_ids(initiator), salt).next_requests()
    add_responder_case("equal", "a single range", initiator, question)
    add_responder_case("few local items", "all IDs of a range are listed", [[0, 20]], question)
    add_responder_case("no local items", "empty lists", [], question)
    few = reconciliation.SetReconciler(expand_ids([[0, 5]]), salt).next_requests()[0]
    add_initiator_case("few", "are listed at once", [[0, 5]], [make_response(few)])
    add_responder_case("few asked", "have and need", [[1, 9]], few)
    add_responder_case("few asked of many", "more than 1000 are split", [[0, 1100]], few)
    add_initiator_case(
        "nothing",
        "everything is missing",
        [],
        [make_response(reconciliation.SetReconciler([], salt).next_requests()[0], [[0, 3]])],
    )
    add_initiator_case("all IDs of a range", "both directions", initiator, [make_response(question, [[20, 40]])])
    first_bound = question.ranges[0][0]
    add_initiator_case("cut short", "the rest is asked again", initiator, [encode_response([first_bound, 0, None])])
    add_initiator_case(
        "cut within a range", "the rest of it is asked again", [[0, 5]], [encode_response([b"\x80", 0, None])]
    )
    add_initiator_case(
        "not asked", "two ranges in one row", initiator, [encode_response([b"", 1, bytes(16)])], "unsolicited"
    )
    add_initiator_case(
        "responses nothing",
        "ends where it should begin",
        initiator,
        [answers[0], encode_response([b"\x00", 0, None])],
        "unsolicited",
    )
    add_initiator_case(
        "ID out of its range",
        "another range's",
        [[0, 5]],
        [encode_response([b"\x00", 2, expand_ids([[7, 8]])[0]], [b"", 0, None])],
        "unsolicited",
    )
    add_initiator_case(
        "needs an unknown item", "not listed", [[0, 5]], [encode_response([b"", 3, [b"", bytes(8)]])], "unsolicited"
    )
    return vectors


def make_hello(name: str, **changes: Any) -> bytes:
    row = {
        "number": 1,
        "version": 1,
        "coop": COOP,
        "member": make_member_id(name),
        "instance": make_bytes(f"{name} instance", 8),
        "log": [make_identity(name)],
    }
    return encode(list({**row, **changes}.values()))


def make_transcript(speaker: str, dialer: str, listener: str, handshake_hash: bytes = HANDSHAKE_HASH) -> bytes:
    sides = [[make_member_id(name), make_bytes(f"{name} instance", 8)] for name in (dialer, listener)]
    return encode([speaker, *sides, handshake_hash])


def make_proof(by: str, body: bytes, domain: str = "handshake", coop: bytes = COOP) -> bytes:
    return encode([2, signing.sign_object(domain, coop, body, make_seed(by)).signature])


def build_session_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(
        name: str, description: str, receive: list[bytes], expect: str = "ok", role: str = "dialer", **more: Any
    ) -> None:
        inputs = {
            **more,
            "role": role,
            "coop": COOP.hex(),
            "seed": make_seed("anna key 0").hex(),
            "log": [make_identity("anna").hex()],
            "instance": make_bytes("anna instance", 8).hex(),
            "handshake_hash": HANDSHAKE_HASH.hex(),
            "receive": to_hex_list(receive),
        }
        vectors.append(make_vector(name, description, "session", expect, **inputs))

    vectors.append(
        make_vector(
            "transcript",
            "what either side signs",
            "transcript",
            dialer=make_hello("anna").hex(),
            listener=make_hello("bert").hex(),
            handshake_hash=HANDSHAKE_HASH.hex(),
        )
    )
    as_dialer = make_transcript("listener", "anna", "bert")
    as_listener = make_transcript("dialer", "bert", "anna")
    dialer_proof = make_proof("bert key 0", as_dialer)
    listener_proof = make_proof("bert key 0", as_listener)
    ping = encode([20, 7])
    close = encode([23, "leaving", ""])
    add_case("dialer", "the whole handshake", [make_hello("bert"), dialer_proof])
    add_case("listener", "the whole handshake", [make_hello("bert"), listener_proof], role="listener")
    add_case("dialer, nothing yet", "a dialer speaks first", [])
    add_case("listener, nothing yet", "a listener waits", [], role="listener")
    add_case("half way", "the proof is still to come", [make_hello("bert")])
    add_case("ping", "responseed at once", [make_hello("bert"), dialer_proof, ping])
    add_case("close", "in any state", [close])
    add_case("after close", "what comes is ignored", [make_hello("bert"), close, dialer_proof])
    add_case("changes", "a message of an open session", [make_hello("bert"), dialer_proof, encode([11, [], [], []])])
    bert = make_identity("bert")
    rotated = make_key_change("bert", bert, "bert rotation 1")
    log = [bert, rotated]
    add_case(
        "after a key change",
        "the current key proves",
        [make_hello("bert", log=log), make_proof("bert key 1", as_dialer)],
    )
    add_case("old key", "the current key proves", [make_hello("bert", log=log), dialer_proof], "bad_signature")
    add_case(
        "proof for the other role",
        "sent back to us",
        [make_hello("bert"), make_proof("bert key 0", make_transcript("dialer", "anna", "bert"))],
        "bad_signature",
    )
    add_case("proof of the other direction", "bert had dialled", [make_hello("bert"), listener_proof], "bad_signature")
    add_case(
        "proof by another",
        "not the key of the identity",
        [make_hello("bert"), make_proof("cleo key 0", as_dialer)],
        "bad_signature",
    )
    add_case(
        "proof of another kind",
        "signed as head",
        [make_hello("bert"), make_proof("bert key 0", as_dialer, "head")],
        "bad_signature",
    )
    add_case(
        "proof of another co-op",
        "signed for it",
        [make_hello("bert"), make_proof("bert key 0", as_dialer, coop=make_bytes("other", 32))],
        "bad_signature",
    )
    add_case("version 2", "not known", [make_hello("bert", version=2)], "wrong_version")
    add_case("another co-op", "not ours", [make_hello("bert", coop=make_bytes("other", 32))], "wrong_coop")
    add_case(
        "same instance",
        "connected to itself",
        [make_hello("bert", instance=make_bytes("anna instance", 8))],
        "same_node",
    )
    add_case("own hello", "a reflection attack", [make_hello("anna")], "same_node")
    for role, other_channel in (
        ("dialer", make_transcript("listener", "anna", "bert", make_bytes("other", 32))),
        ("listener", make_transcript("dialer", "bert", "anna", make_bytes("other", 32))),
    ):
        forwarded = [make_hello("bert"), make_proof("bert key 0", other_channel)]
        add_case(f"{role}, proof from another channel", "forwarded by an attacker", forwarded, "bad_signature", role)
    add_case(
        "another member's log",
        "the log gives another ID",
        [make_hello("bert", log=[make_identity("cleo")])],
        "not_successor",
    )
    add_case(
        "log with another's first",
        "the ID in the hello chooses",
        [make_hello("bert", log=[make_identity("cleo"), bert]), dialer_proof],
    )
    add_case(
        "log with another's first, reversed",
        "any order",
        [make_hello("bert", log=[bert, make_identity("cleo")]), dialer_proof],
    )
    add_case(
        "log without a beginning",
        "the first statement is missing",
        [make_hello("bert", log=[rotated])],
        "not_successor",
    )
    add_case(
        "log with a bad signature",
        "a statement is forged",
        [make_hello("bert", log=[flip_bit(bert, 0)])],
        "bad_signature",
    )
    add_case("proof before hello", "hello comes first", [dialer_proof], "unexpected_message")
    add_case("ping before hello", "hello comes first", [ping], "unexpected_message")
    add_case("hello twice", "once a session", [make_hello("bert"), make_hello("bert")], "unexpected_message")
    add_case("ping before proof", "not yet open", [make_hello("bert"), ping], "unexpected_message")
    add_case("proof twice", "once a session", [make_hello("bert"), dialer_proof, dialer_proof], "unexpected_message")
    add_case(
        "response without request",
        "no such request",
        [make_hello("bert"), dialer_proof, encode([19, 1, False, [], []])],
        "unsolicited",
    )
    asks = to_hex_list([encode([18, 1, 7]), encode([14, 2, make_member_id("bert"), 0, 0, 1])])
    blocks = encode([19, 1, False, [], []])
    deltas = encode([15, 2, None, []])

    def add_response_case(name: str, description: str, answers: list[bytes], expect: str = "ok", **more: Any) -> None:
        add_case(name, description, [make_hello("bert"), dialer_proof, *answers], expect, requests=asks, **more)

    add_response_case("answers", "in any order", [deltas, blocks])
    add_response_case("response twice", "it counts once", [blocks, blocks], "unsolicited")
    add_response_case(
        "response of another kind", "blocks instead of deltas", [encode([19, 2, False, [], []])], "unsolicited"
    )
    add_response_case("response to request 3", "no such request", [encode([19, 3, False, [], []])], "unsolicited")
    add_response_case("late responses", "responses to expired requests are ignored", [deltas, blocks, ping], late=True)
    add_response_case("late response twice", "it is ignored once", [blocks, blocks], "unsolicited", late=True)
    add_response_case(
        "late response of another kind",
        "blocks instead of deltas",
        [encode([19, 2, False, [], []])],
        "unsolicited",
        late=True,
    )
    add_response_case(
        "late response to request 3", "no such request", [encode([19, 3, False, [], []])], "unsolicited", late=True
    )
    add_case("unknown message", "is ignored", [make_hello("bert"), dialer_proof, encode([99]), ping], "ok")
    add_case("unknown message in the handshake", "number 99", [make_hello("bert"), encode([99])], "unknown_kind")
    return [*vectors, *_build_duplicate_proof_vectors()]


def _build_duplicate_proof_vectors() -> list[Vector]:
    def make_case(name: str, description: str, body: bytes, expect: str = "ok", by: str = "anna key 0") -> Vector:
        proof = sign_object("handshake", by, body, COOP).hex()
        log = [make_identity("anna").hex()]
        return make_vector(name, description, "duplicate_proof", expect, proof=proof, coop=COOP.hex(), log=log)

    as_dialer = make_transcript("dialer", "anna", "bert")
    side = [make_member_id("anna"), bytes(8)]
    return [
        make_case("duplicate as dialer", "the signer's instance", as_dialer),
        make_case("duplicate as listener", "the signer's instance", make_transcript("listener", "bert", "anna")),
        make_case("duplicate by another key", "the reporter's own", as_dialer, "bad_signature", "bert key 0"),
        make_case(
            "duplicate of another member",
            "the role selects bert",
            make_transcript("listener", "anna", "bert"),
            "wrong_shape",
        ),
        make_case("duplicate without a channel", "no handshake hash", encode(["dialer", side, side]), "wrong_shape"),
        make_case("duplicate with a third role", "two exist", make_transcript("relay", "anna", "bert"), "out_of_range"),
    ]


def build_invitation_vectors() -> list[Vector]:
    def encode_invitation(row: Any) -> str:
        data = row if type(row) is bytes else encode(row)
        return "coopnode:" + base64.urlsafe_b64encode(data).decode().rstrip("=")

    def make_case(name: str, description: str, encoded: str, expect: str = "ok") -> Vector:
        return make_vector(name, description, "invitation", expect, text=encoded)

    row = [1, COOP, SIGNED_INVITATION, ["https://bert.example"]]
    good = encode_invitation(row)
    longer = next(
        encode_invitation([1, COOP, SIGNED_INVITATION, ["a" * n]])
        for n in range(1, 9)
        if len(encode_invitation([1, COOP, SIGNED_INVITATION, ["a" * n]])[9:]) % 4 == 2
    )
    alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    bits_set = longer[:-1] + alphabet[alphabet.index(longer[-1]) + 1]
    secret = make_bytes("invitation secret", 16)
    keyed = [1, COOP, make_statement("invitation", "bert", {**INVITATION, "nonce": compute_nonce(secret)}), row[3]]
    return [
        make_case("invitation", "one line", good),
        make_case("with a secret", "the nonce is the hash of its key", encode_invitation([*keyed, secret])),
        make_case("another secret", "the nonce differs", encode_invitation([*keyed, bytes(16)]), "malformed"),
        make_case("short secret", "16 bytes", encode_invitation([*keyed, secret[:15]]), "wrong_shape"),
        make_case("six elements", "four or five", encode_invitation([*keyed, secret, 0]), "wrong_shape"),
        make_case(
            "broken lines",
            "email clients insert whitespace",
            "  " + "\r\n".join(good[i : i + 60] for i in range(0, len(good), 60)) + "\n",
        ),
        make_case("no endpoints", "may be empty", encode_invitation([*row[:3], []])),
        make_case("another scheme", "not ours", good.replace("coopnode", "http"), "malformed"),
        make_case("nothing", "empty", "", "malformed"),
        make_case("truncated base64", "an impossible base64 length", longer[:-1], "malformed"),
        make_case("not base64", "an exclamation mark", good[:20] + "!" + good[21:], "malformed"),
        make_case("too long", "more than 65536 characters", "coopnode:" + "A" * 65536, "malformed"),
        make_case("padding", "written without", longer + "==", "not_canonical"),
        make_case("trailing bits", "set after the last byte", bits_set, "not_canonical"),
        make_case("cut row", "the end is missing", encode_invitation(encode(row)[:-3]), "truncated"),
        make_case("version 2", "1 is the only one", encode_invitation([2, *row[1:]]), "out_of_range"),
        make_case("short co-op ID", "32 bytes", encode_invitation([1, COOP[:31], *row[2:]]), "wrong_shape"),
        make_case(
            "ballot inside",
            "an invitation is needed",
            encode_invitation([1, COOP, make_statement("ballot", "anna", STATEMENT_FIELDS["ballot"]), []]),
            "unknown_kind",
        ),
        make_case(
            "statement as long as allowed",
            "16448 arbitrary bytes",
            encode_invitation([1, COOP, bytes(16448), []]),
            "trailing",
        ),
        make_case("statement too long", "16449 bytes", encode_invitation([1, COOP, bytes(16449), []]), "out_of_range"),
        make_case("nine endpoints", "8 at most", encode_invitation([*row[:3], ["https://a"] * 9]), "out_of_range"),
        make_case(
            "row in the long form", "canonical", encode_invitation(b"\xdc\x00\x04" + encode(row)[1:]), "not_canonical"
        ),
    ]
