"""Reference for wire messages, the handshake, set reconciliation and invitations.

See protocol/spec/core.md §9 and gossip.md.
"""

from __future__ import annotations

import base64
from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from tests.conformance.reference.catalog import (
    COUNT,
    DIGITS,
    UPPER,
    check_collection,
    node_hash,
    parse_head,
    summarize_chunk,
)
from tests.conformance.reference.encoding import (
    MAX_UINT64,
    ZERO_HASH,
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    boolean,
    check_signature,
    decode_canonical,
    decode_lenient,
    encode_canonical,
    integer,
    nil_or,
    one_of,
    packed_array,
    require,
    sha256,
    signing_input,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import (
    KEY,
    MEMBER,
    ResolvedIdentity,
    parse_identity_statement,
    parse_statement,
)


def check_prefix(value: Any) -> None:
    require(type(value) is str and len(value) <= 64 and set(value) <= set("0123456789abcdef"), "wrong_shape")


def check_node_item(value: Any) -> None:
    require(type(value) is list and len(value) == 3, "wrong_shape")
    check_prefix(value[0])
    integer(0, 1)(value[1])
    (binary(0, 1114112) if value[1] else array_of(16, 16, tuple_of(COUNT, COUNT, KEY)))(value[2])


def check_nil(value: Any) -> None:
    require(value is None, "wrong_shape")


def ranges_of(*payloads: Validator) -> Validator:
    def check(value: Any) -> None:
        array_of(1, 4096, tuple_of(binary(0, 8), integer(0, len(payloads) - 1), lambda _: None))(value)
        before = b""
        for index, (bound, mode, payload) in enumerate(value):
            payloads[mode](payload)
            require(bound > before or (bound == b"" and index == len(value) - 1), "out_of_range")
            before = bound

    return check


U32 = integer(0, 2**32 - 1)
SIGNED_HEAD = binary(65, 576)
SIGNED_OBJECT = binary(65, 16448)
ITEM_LISTS = (array_of(0, 1000, SIGNED_HEAD), array_of(0, 1000, SIGNED_OBJECT), array_of(0, 1000, SIGNED_OBJECT))
STREAM = integer(0, 15)
DELTA = array_of(1, 32, tuple_of(text_field(1, 32), binary(1, 2**20)))
SEGMENT = tuple_of(COUNT, DELTA)
MESSAGE_SCHEMAS: dict[int, tuple[Validator, ...]] = {
    1: (integer(0, 255), KEY, MEMBER, binary(8), array_of(1, 256, SIGNED_OBJECT)),
    2: (binary(64),),
    10: (COUNT, KEY, binary(8), array_of(0, 16, SIGNED_HEAD), COUNT, text_field(1, 16)),
    11: ITEM_LISTS,
    12: (U32, binary(8), COUNT, KEY),
    13: (U32, binary(8), COUNT, boolean, boolean, *ITEM_LISTS),
    14: (U32, MEMBER, STREAM, COUNT, COUNT),
    15: (U32, nil_or(SIGNED_HEAD), array_of(0, 1000, SEGMENT)),
    16: (U32, MEMBER, STREAM, KEY, text_field(0, 32), array_of(0, 256, check_prefix)),
    17: (U32, nil_or(SIGNED_HEAD), binary(0, 4096), array_of(0, 256, check_node_item)),
    18: (U32, COUNT),
    19: (U32, boolean, array_of(0, 1000, binary(1, 2**21)), array_of(0, 1000, SIGNED_OBJECT)),
    20: (COUNT,),
    21: (COUNT,),
    22: (binary(8), binary(0, 320)),
    23: (text_field(1, 40), text_field(0, 500)),
    24: (U32, binary(16), ranges_of(check_nil, binary(16), packed_array(8, 32))),
    25: (
        U32,
        binary(8),
        COUNT,
        ranges_of(check_nil, binary(16), packed_array(32, 1000), tuple_of(packed_array(32, 1000), packed_array(8, 32))),
    ),
    26: (U32, array_of(1, 1000, KEY)),
    27: (U32, *ITEM_LISTS),
    28: (packed_array(8, 1000),),
    29: (packed_array(8, 1000),),
    30: (),
    31: (U32, integer(1, 60_000)),
    32: (U32, text_field(1, 256), binary(16)),
    33: (U32, one_of("reached", "failed", "other_address", "declined")),
    34: (),
    35: (one_of("accepted", "disabled", "not_allowed", "full", "over_quota"),),
    36: (),
    37: (binary(16),),
    38: (U32, text_field(33, 33), COUNT, binary(1, 65_536)),
    39: (U32, one_of("stored", "conflict", "full")),
    40: (array_of(1, 100, tuple_of(SIGNED_HEAD, DELTA)),),
    41: (KEY,),
}


def count_elements(value: Any) -> int:
    children = [*value, *value.values()] if type(value) is dict else value if type(value) is list else []
    return 1 + sum(map(count_elements, children))


def parse_message(data: bytes) -> list[Any]:
    require(len(data) <= 2**21, "too_large")
    value, _ = decode_lenient(data)
    require(count_elements(value) <= 32_768, "too_large")
    require(type(value) is list and bool(value) and type(value[0]) is int, "wrong_shape")
    require(value[0] in MESSAGE_SCHEMAS, "unknown_kind")
    checks = MESSAGE_SCHEMAS[value[0]]
    if value[0] in (10, 22) and len(value) == len(checks):
        checks = checks[
            :-1
        ]  # the last field is optional: a full replica's status, or a duplicate-node notice without proof
    tuple_of(*checks)(value[1:])
    fields: list[Any] = value
    return fields


def transcript(speaker: str, dialer: list[Any], listener: list[Any], handshake_hash: bytes) -> bytes:
    return encode_canonical([speaker, dialer[3:5], listener[3:5], handshake_hash])


def op_session(inputs: VectorInput) -> VectorOutput:
    """Run one side of a session against the other side's recorded messages."""
    coop = unhex(inputs["coop"])
    seed = Ed25519PrivateKey.from_private_bytes(unhex(inputs["seed"]))
    log = list(map(unhex, inputs["log"]))
    own_identity = ResolvedIdentity(list(map(parse_identity_statement, log)))
    own_hello = [1, 1, coop, own_identity.member_id, unhex(inputs["instance"]), log]
    handshake_hash = unhex(inputs["handshake_hash"])
    is_dialer = inputs["role"] == "dialer"
    roles = ("dialer", "listener") if is_dialer else ("listener", "dialer")
    sent = [encode_canonical(own_hello)] if is_dialer else []
    requests = [parse_message(unhex(entry)) for entry in inputs.get("requests", [])]
    state = "hello"
    hellos = (own_hello, own_hello)
    peer = own_identity
    waiting: dict[int, int] = {}
    answered = 0
    for data in map(unhex, inputs["receive"]):
        if state == "closed":
            continue
        try:
            entry = parse_message(data)
        except RejectionError as error:
            if state == "open" and error.args[0] == "unknown_kind":
                continue
            raise
        allowed = {"hello": (1, 23), "proof": (2, 23), "open": range(10, 34)}[state]
        require(entry[0] in allowed, "unexpected_message")
        if entry[0] == 23:
            state = "closed"
        elif entry[0] == 1:
            require(entry[1] == 1, "wrong_version")
            require(entry[2] == coop, "wrong_coop")
            require(entry[4] != own_hello[4], "same_node")
            peer = ResolvedIdentity(list(map(parse_identity_statement, entry[5])), entry[3])
            hellos = (own_hello, entry) if is_dialer else (entry, own_hello)
            if not is_dialer:
                sent.append(encode_canonical(own_hello))
            body = transcript(roles[0], *hellos, handshake_hash)
            sent.append(encode_canonical([2, seed.sign(signing_input("handshake", coop, body))]))
            state = "proof"
        elif entry[0] == 2:
            body = transcript(roles[1], *hellos, handshake_hash)
            check_signature(peer.log[-1]["key"], entry[1], signing_input("handshake", coop, body))
            state = "open"
            waiting = {number: request[0] + 1 for number, request in enumerate(requests, 1)}
        elif entry[0] == 20:
            sent.append(encode_canonical([21, entry[1]]))
        elif entry[0] in (13, 15, 17, 19, 25, 27, 33):
            require(waiting.pop(entry[1], None) == entry[0], "unsolicited")
            answered += not inputs.get("late")
    return {"state": state, "sent": [entry.hex() for entry in sent], "answered": answered}


def op_dial_back(inputs: VectorInput) -> VectorOutput:
    prefix = b"coopnode/dial-back/1" + unhex(inputs["secret"]) + unhex(inputs["handshake_hash"])
    return {role: sha256(prefix + role.encode()).hex() for role in ("dialer", "listener")}


def op_invitation(inputs: VectorInput) -> VectorOutput:
    compact = "".join(inputs["text"].split())
    require(compact.startswith("coopnode:") and len(compact) <= 65536, "malformed")
    encoded = compact.removeprefix("coopnode:")
    plain = encoded.rstrip("=").replace("-", "+").replace("_", "/")
    require(set(plain) <= set(UPPER + UPPER.lower() + DIGITS + "+/") and len(plain) % 4 != 1, "malformed")
    data = base64.b64decode(plain + "=" * (-len(plain) % 4))
    require(base64.urlsafe_b64encode(data).decode().rstrip("=") == encoded, "not_canonical")
    value = decode_canonical(data, 49152)
    secret = [binary(16)] if isinstance(value, list) and len(value) > 4 else []
    tuple_of(integer(1, 1), KEY, binary(65, 16448), array_of(0, 8, text_field(1, 256)), *secret)(value)
    statement = parse_statement(value[2], "invitation")
    if secret:
        key = Ed25519PrivateKey.from_private_bytes(sha256(b"coopnode/invitation-key/v1\0" + value[4]))
        require(sha256(key.public_key().public_bytes_raw())[:16] == statement["nonce"], "malformed")
    return {
        "coop": value[1].hex(),
        "statement": statement["id"].hex(),
        "endpoints": value[3],
        **({"secret": value[4].hex()} if secret else {}),
    }


def op_message(inputs: VectorInput) -> VectorOutput:
    return {"number": parse_message(unhex(inputs["data"]))[0]}


UPPER_BOUND = b"\xff" * 9


def ids_from_input(inputs: VectorInput) -> list[bytes]:
    return [sha256(f"item {number}".encode()) for begin, end in inputs["ids"] for number in range(begin, end)]


def with_bounds(rows: list[list[Any]]) -> list[tuple[bytes, bytes, int, Any]]:
    bounds = [b"", *[element[0] or UPPER_BOUND for element in rows]]
    return [(bounds[index], bounds[index + 1], element[1], element[2]) for index, element in enumerate(rows)]


def split_range(short_ids: list[bytes], upper: bytes, salt: bytes, max_parts: int) -> list[list[Any]]:
    number = min(max_parts, (len(short_ids) + 15) // 16)
    rows = []
    for k in range(number):
        part = short_ids[k * len(short_ids) // number : (k + 1) * len(short_ids) // number]
        bound = b"" if upper == UPPER_BOUND else upper
        if k < number - 1:
            right = short_ids[(k + 1) * len(short_ids) // number]
            bound = next(right[:n] for n in range(1, 9) if right[:n] > part[-1])
        rows.append([bound, 1, sha256(salt + b"".join(part))[:16]])
    return rows


def ranges_to_json(rows: list[list[Any]]) -> list[list[Any]]:
    def to_hex(value: Any) -> Any:
        return (
            [element.hex() for element in value] if type(value) is list else value.hex() if value is not None else None
        )

    return [[bound.hex(), mode, to_hex(payload)] for bound, mode, payload in rows]


def op_reconcile_respond(inputs: VectorInput) -> VectorOutput:
    _, _, salt, request_ranges = parse_message(unhex(inputs["question"]))
    ids = {sha256(salt + element)[:8]: element for element in ids_from_input(inputs)}
    rows: list[list[Any]] = []
    for lower, upper, mode, payload in with_bounds(request_ranges):
        ours = sorted(name for name in ids if lower <= name < upper)
        bound = b"" if upper == UPPER_BOUND else upper
        reply = [[bound, 0, None]]
        if mode == 1 and payload != sha256(salt + b"".join(ours))[:16]:
            reply = [[bound, 2, b"".join(ids[name] for name in ours)]]
            if len(ours) > 32:
                reply = split_range(ours, upper, salt, 64)
        if mode == 2 and len(ours) > 1000:
            reply = split_range(ours, upper, salt, 64)
        elif mode == 2:
            listed = {payload[offset : offset + 8] for offset in range(0, len(payload), 8)}
            have = [element for element in ours if element not in listed]
            need = sorted(listed - set(ours))
            if have or need:
                reply = [[bound, 3, [b"".join(ids[name] for name in have), b"".join(need)]]]
        if rows and rows[-1][1] == reply[0][1] == 0:
            rows.pop()
        rows += reply
    return {"ranges": ranges_to_json(rows)}


def op_reconcile_initiate(inputs: VectorInput) -> VectorOutput:
    salt = unhex(inputs["salt"])
    ids = {sha256(salt + element)[:8]: element for element in ids_from_input(inputs)}
    wanted = [(b"", UPPER_BOUND)]
    waiting = list[list[list[Any]]]()
    requests = list[Any]()
    missing: set[bytes] = set()
    extra: set[bytes] = set()

    def within(lower: bytes, upper: bytes) -> list[bytes]:
        return sorted(name for name in ids if lower <= name < upper)

    def send_request() -> None:
        rows: list[list[Any]] = []
        position = b""
        for lower, upper in wanted:
            if lower > position:
                rows.append([lower, 0, None])
            names = within(lower, upper)
            bound = b"" if upper == UPPER_BOUND else upper
            small = [[bound, 2, b"".join(names)]]
            rows += small if len(names) <= 32 else split_range(names, upper, salt, 64 if requests else 16)
            position = upper
        if rows:
            waiting.append(rows)
            requests.append(ranges_to_json(rows))
        wanted.clear()

    send_request()
    for response in inputs["responses"]:
        request = [element for element in with_bounds(waiting.pop(0)) if element[2] != 0]
        end = b""
        for lower, upper, mode, payload in with_bounds(parse_message(unhex(response))[4]):
            end = upper
            if mode == 0:
                continue
            require(any(element[0] <= lower and upper <= element[1] for element in request), "unsolicited")
            ours = within(lower, upper)
            if mode == 1:
                wanted += [(lower, upper)] if payload != sha256(salt + b"".join(ours))[:16] else []
                continue
            full_ids, need = (payload, b"") if mode == 2 else payload
            theirs = {
                sha256(salt + element)[:8]: element
                for element in (full_ids[offset : offset + 32] for offset in range(0, len(full_ids), 32))
            }
            require(all(lower <= name < upper for name in theirs), "unsolicited")
            missing |= {item for name, item in theirs.items() if name not in ids}
            needed = [need[offset : offset + 8] for offset in range(0, len(need), 8)]
            require(all(name in ours for name in needed), "unsolicited")
            extra |= {ids[name] for name in (needed if mode == 3 else set(ours) - set(theirs))}
        require(end > request[0][0], "unsolicited")
        wanted += [(max(lower, end), upper) for lower, upper, _, _ in request if upper > end]
        send_request()
    return {
        "requested_ranges": requests,
        "missing": sorted_hex(missing),
        "extra": sorted_hex(extra),
        "done": not waiting,
    }


def sorted_hex(ids: set[bytes]) -> list[str]:
    return sorted(element.hex() for element in ids)


def op_trie_sync_state(inputs: VectorInput) -> VectorOutput:
    rows = decode_canonical(unhex(inputs["state"]), 4096)
    array_of(0, 32, tuple_of(text_field(1, 32), integer(1, 2**53), integer(0, 2**53), KEY))(rows)
    names = [element[0] for element in rows]
    for name in names:
        check_collection(name)
    require(names == sorted(set(names)), "root_mismatch")
    signed = parse_head(unhex(inputs["head"]))
    require(sha256(b"\x04" + unhex(inputs["state"])) == signed["root"], "root_mismatch")
    sums = [sum(element[index] for element in rows) for index in (1, 2)]
    return {"collections": names, "author_fault": sums != [signed["records"], signed["bytes"]]}


def op_trie_sync_nodes(inputs: VectorInput) -> VectorOutput:
    """Check one response for the root prefix of the `listing` collection."""
    op_trie_sync_state(inputs)
    rows = decode_canonical(unhex(inputs["state"]), 4096)
    expected = rows[0][3]
    items = parse_message(unhex(inputs["nodes"]))[4]
    require([element[0] for element in items] == [""], "chunk_mismatch")
    _, form, body = items[0]
    if form == 1:
        require(summarize_chunk(body, "")[2] == expected, "chunk_mismatch")
        return {"next_prefixes": []}
    count = sum(element[0] for element in body)
    size = sum(element[1] for element in body)
    require(count > 16 and count <= MAX_UINT64 and size <= MAX_UINT64, "chunk_mismatch")
    require(all((element[0] == 0) == (element[2] == ZERO_HASH) for element in body), "chunk_mismatch")
    require(node_hash(count, size, [element[2] for element in body]) == expected, "chunk_mismatch")
    return {"next_prefixes": [digit for digit, element in zip("0123456789abcdef", body, strict=True) if element[0]]}


def op_transcript(inputs: VectorInput) -> VectorOutput:
    dialer = parse_message(unhex(inputs["dialer"]))
    listener = parse_message(unhex(inputs["listener"]))
    handshake_hash = unhex(inputs["handshake_hash"])
    return {who: transcript(who, dialer, listener, handshake_hash).hex() for who in ("dialer", "listener")}


def op_duplicate_proof(inputs: VectorInput) -> VectorOutput:
    identity = ResolvedIdentity([parse_identity_statement(unhex(entry)) for entry in inputs["log"]])
    proof = unhex(inputs["proof"])
    require(len(proof) > 64, "truncated")
    check_signature(identity.log[-1]["key"], proof[:64], signing_input("handshake", unhex(inputs["coop"]), proof[64:]))
    value = decode_canonical(proof[64:], 256)
    side = tuple_of(MEMBER, binary(8))
    tuple_of(text_field(1, 8), side, side, KEY)(value)
    require(value[0] in ("dialer", "listener"), "out_of_range")
    member_id, instance = value[1 if value[0] == "dialer" else 2]
    require(member_id == identity.member_id, "wrong_shape")
    return {"instance": instance.hex()}
