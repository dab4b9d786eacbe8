"""Reference for identities and statements (protocol/spec/core.md §3 and identity.md)."""

from __future__ import annotations

from typing import Any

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
    check_fields,
    check_map,
    check_point,
    check_signature,
    check_version,
    decode_canonical,
    encode_canonical,
    integer,
    nil_or,
    one_of,
    packed_array,
    require,
    sha256,
    signing_input,
    split_signed,
    text_field,
    unhex,
)

KEY = binary(32)
IDENTITY: dict[str, Validator] = {
    "v": integer(1, 1),
    "kind": one_of("identity"),
    "seq": integer(0, 2**32),
    "prev": nil_or(KEY),
    "rotation": array_of(1, 8, KEY),
    "key": KEY,
    "epoch": integer(0, 2**48),
    "next": nil_or(KEY),
    "by": KEY,
}


def parse_identity_statement(data: bytes) -> dict[str, Any]:
    signature, body = split_signed(data, 16384)
    value = decode_canonical(body, 16384)
    check_version(value)
    check_fields(value, IDENTITY)
    for key in [*value["rotation"], value["key"]]:
        check_point(key)
    require((value["seq"] == 0) == (value["prev"] is None), "not_successor")
    check_signature(value["by"], signature, signing_input("identity", ZERO_HASH, body))
    return {**value, "id": sha256(body)}


def successor_priority(successor: dict[str, Any], predecessor: dict[str, Any]) -> int:
    require(successor["prev"] == predecessor["id"], "not_successor")
    require(successor["epoch"] > predecessor["epoch"], "epoch_not_fenced")
    require(successor["seq"] == predecessor["seq"] + 1, "needs_vote")
    if predecessor["next"] == sha256(successor["by"]):
        return 0
    if predecessor["next"] is not None:
        require(successor["next"] == predecessor["next"], "needs_vote")
        require(successor["epoch"] // 10**9 == predecessor["epoch"] // 10**9, "needs_vote")
    require(successor["by"] in predecessor["rotation"], "needs_vote")
    rotation: list[bytes] = predecessor["rotation"]
    return 1 + rotation.index(successor["by"])


def overrides(statement: dict[str, Any], recorded: dict[str, Any]) -> bool:
    return bool(recorded["next"] == sha256(statement["by"]) and statement["epoch"] > recorded["epoch"])


class ResolvedIdentity:
    """A member's identity log with forks resolved."""

    def __init__(
        self, statements: list[dict[str, Any]], member: bytes | None = None, recorded_id: bytes | None = None
    ) -> None:
        by_id = {entry["id"]: entry for entry in statements}
        firsts = [entry for entry in by_id.values() if entry["seq"] == 0]
        if member is not None:
            firsts = [entry for entry in firsts if entry["id"][:20] == member]
        require(len(firsts) == 1, "not_successor")
        first = firsts[0]
        require(first["by"] in first["rotation"], "not_successor")
        path = set()
        tip = by_id.get(recorded_id)
        while recorded_id in by_id:
            assert recorded_id is not None
            path.add(recorded_id)
            recorded_id = by_id[recorded_id]["prev"]
        self.log = [first]
        self.frozen = False
        while True:
            by_priority: dict[int, list[dict[str, Any]]] = {}
            for entry in by_id.values():
                try:
                    by_priority.setdefault(successor_priority(entry, self.log[-1]), []).append(entry)
                except RejectionError:
                    continue
            last = self.log[-1]
            recorded = [entry for entry in by_id.values() if entry["id"] in path and entry["prev"] == last["id"]]
            recorded = [entry for entry in recorded if entry["epoch"] > last["epoch"]]
            if 0 in by_priority:
                latest = max(entry["epoch"] for entry in by_priority[0])
                by_priority[0] = [entry for entry in by_priority[0] if entry["epoch"] == latest]
            best = by_priority[min(by_priority)] if by_priority else []
            if recorded and not (tip and len(best) == 1 and overrides(best[0], tip)):
                self.log.append(recorded[0])
            elif not by_priority:
                break
            elif len(by_priority[min(by_priority)]) == 1:
                self.log.append(by_priority[min(by_priority)][0])
            else:
                self.frozen = True
                break
        self.member_id = bytes(first["id"][:20])

    def verify(self, kind: str, coop: bytes, epoch: int, data: bytes) -> None:
        require(not (self.frozen and epoch > self.log[-1]["epoch"]), "identity_frozen")
        keys = [entry["key"] for entry in self.log if entry["epoch"] <= epoch]
        require(bool(keys), "epoch_not_fenced")
        check_signature(keys[-1], data[:64], signing_input(kind, coop, data[64:]))


def resolve_identities(encoded: list[bytes]) -> dict[bytes, ResolvedIdentity]:
    """Group identity statements by member and resolve each member's log."""
    by_id = {entry["id"]: entry for entry in map(parse_identity_statement, encoded)}
    members: dict[bytes, list[dict[str, Any]]] = {}
    for entry in by_id.values():
        first = entry
        while first["prev"] is not None:
            require(first["prev"] in by_id, "not_successor")
            first = by_id[first["prev"]]
        members.setdefault(first["id"], []).append(entry)
    resolved = [ResolvedIdentity(statements) for statements in members.values()]
    return {entry.member_id: entry for entry in resolved}


# Statements

MS = integer(0, 2**53)
MEMBER = binary(20)
STATEMENT_HEADER: dict[str, Validator] = {
    "v": integer(0, 255),
    "kind": text_field(1, 32),
    "member": MEMBER,
    "epoch": integer(0, 2**48),
    "revision": integer(0, MAX_UINT64),
}
CHAIN_SLOT = integer(0, 2**48)
TELLER_EPOCH = integer(0, 2**48)
BLOCK_SLOT = integer(1, 2**48)
LONG_TEXT = text_field(0, 8000, multiline=True)


def check_choice(value: Any) -> None:
    if type(value) is bytes:
        binary(1, 9216)(value)
    elif type(value) is str:
        text_field(1, 32)(value)
    elif type(value) is int:
        integer(-(2**53), 2**53)(value)
    else:
        array_of(0, 32, integer(0, 32))(value)


def check_effect_header(value: Any) -> None:
    check_fields(value, {"kind": text_field(1, 32)}, allow_unknown=True)


# kind -> (required fields, fields that determine the slot)
STATEMENT_SCHEMAS: dict[str, tuple[dict[str, Validator], list[str]]] = {
    "contact": (
        {
            "name": text_field(1, 120),
            "endpoints": array_of(0, 8, text_field(1, 256, ("http://", "https://"))),
            "relays": array_of(0, 3, MEMBER),
        },
        [],
    ),
    "invitation": ({"nonce": binary(16), "until_ms": MS, "uses": integer(1, 100)}, ["nonce"]),
    "application": (
        {"invitation": KEY, "name": text_field(1, 120), "log": array_of(1, 256, binary(65, 16448))},
        ["invitation"],
    ),
    "attestation": (
        {"about": MEMBER, "criterion": text_field(1, 54), "until_ms": MS, "reason": text_field(0, 2000)},
        ["about", "criterion"],
    ),
    "leave": ({"slot": CHAIN_SLOT, "reason": text_field(0, 2000)}, []),
    "version": ({"rules": integer(1, 65535)}, []),
    "seat": ({"declined": boolean, "standby": boolean}, []),
    "support": ({"newcomer": MEMBER}, ["newcomer"]),
    "reactivate": ({"slot": CHAIN_SLOT}, []),
    "rename": ({"slot": CHAIN_SLOT, "name": text_field(1, 120)}, []),
    "proposal": (
        {
            "title": text_field(1, 500),
            "text": LONG_TEXT,
            "method": text_field(1, 32),
            "options": array_of(0, 32, text_field(1, 100)),
            "seats": integer(1, 32),
            "window_ms": MS,
            "hidden": boolean,
            "review_ms": MS,
            "effect": check_effect_header,
        },
        ["epoch", "revision"],
    ),
    "withdrawal": ({"proposal": KEY}, ["proposal"]),
    "amendment": (
        {
            "proposal": KEY,
            "base": KEY,
            "title": text_field(1, 500),
            "text": LONG_TEXT,
            "options": array_of(0, 32, text_field(1, 100)),
            "seats": integer(1, 32),
            "effect": check_effect_header,
        },
        ["proposal"],
    ),
    "endorsement": ({"proposal": KEY, "base": KEY, "amendment": KEY}, ["proposal", "amendment"]),
    "nomination": ({"proposal": KEY, "candidate": MEMBER}, ["proposal", "candidate"]),
    "candidacy": ({"proposal": KEY, "accept": boolean}, ["proposal"]),
    "resignation": ({"office": text_field(1, 120), "until_ms": MS}, ["office"]),
    "proxy": ({"until_ms": MS}, []),
    "second": ({"proposal": KEY}, ["proposal"]),
    "ballot": ({"proposal": KEY, "choice": check_choice}, ["proposal"]),
    "ballot_list": (
        {
            "poll": KEY,
            "count_index": integer(0, 15),
            "part": integer(0, 127),
            "parts": integer(1, 128),
            "list_hash": KEY,
            "count": integer(0, 64000),
            "ids": packed_array(32, 500),
        },
        ["poll", "count_index", "part"],
    ),
    "exhibit": (
        {
            "poll": KEY,
            "count_index": integer(0, 15),
            "part": integer(0, 255),
            "ballots": array_of(1, 256, binary(65, 16448)),
        },
        ["poll", "count_index", "part"],
    ),
    "trustee": (
        {
            "poll": KEY,
            "attempt": integer(0, 2**32),
            "step": one_of("keys", "commit", "deal", "confirm", "decrypt"),
            "data": binary(1, 4096),
        },
        ["id"],
    ),
    "comment": ({"proposal": KEY, "number": integer(0, 63), "text": LONG_TEXT}, ["proposal", "number"]),
    "outcome": ({"proposal": KEY, "text": LONG_TEXT}, ["proposal"]),
    "block": (
        {
            "teller_epoch": TELLER_EPOCH,
            "slot": BLOCK_SLOT,
            "parent": KEY,
            "time_ms": MS,
            "actions": array_of(0, 64, check_map),
            "state": KEY,
        },
        ["id"],
    ),
    "accept": ({"teller_epoch": TELLER_EPOCH, "slot": BLOCK_SLOT, "block": KEY}, ["teller_epoch", "slot", "block"]),
    "skip": ({"teller_epoch": TELLER_EPOCH, "slot": BLOCK_SLOT}, ["teller_epoch", "slot"]),
    "final": ({"teller_epoch": TELLER_EPOCH, "slot": BLOCK_SLOT, "block": KEY}, ["teller_epoch", "slot", "block"]),
    "return": ({"slot": CHAIN_SLOT, "nonce": binary(16)}, []),
    "ready": ({"slot": CHAIN_SLOT, "until_ms": MS}, []),
    "heartbeat": ({"updated_at_ms": MS, "group": packed_array(32, 1)}, []),
    "reconvene": ({"parent": KEY, "updated_at_ms": MS, "group": packed_array(32, 1)}, ["group"]),
}
OPTIONAL_FIELDS: dict[str, dict[str, Validator]] = {
    "contact": {
        "replica": text_field(1, 16),
        "circuit_relays": array_of(0, 3, MEMBER),
        "site": text_field(1, 256, ("http://", "https://")),
        "encryption_key": KEY,
        "former": array_of(0, 200, MEMBER),
        "suspended": array_of(0, 200, MEMBER),
        "software": text_field(1, 32),
        "recover_since_ms": MS,
    },
    "block": {"salt": binary(16)},
    "invitation": {"revoked": boolean},
    "application": {"associate": boolean},
    "ballot": {
        "reason": text_field(1, 2000),
        "earlier": packed_array(32, 8),
        "version": integer(1, 2**32),
        "election": KEY,
        "final": boolean,
    },
    "amendment": {"salt": binary(16)},
    "proposal": {
        "salt": binary(16),
        "secret": boolean,
        "opens_ms": MS,
        "closes_ms": MS,
        "time_zone": text_field(1, 64),
    },
    "proxy": {"holder": MEMBER},
    "ballot_list": {"base": KEY, "removed_ids": packed_array(32, 500), "attended": boolean},
}


def parse_statement(data: bytes, kind: str | None = None) -> dict[str, Any]:
    _, body = split_signed(data, 16384)
    value = decode_canonical(body, 16384)
    check_fields(value, STATEMENT_HEADER, allow_unknown=True)
    require(value["kind"] in STATEMENT_SCHEMAS and kind in (None, value["kind"]), "unknown_kind")
    require(value["v"] == 1, "wrong_version")
    required, slot = STATEMENT_SCHEMAS[value["kind"]]
    check_fields(
        value,
        {**STATEMENT_HEADER, **required},
        OPTIONAL_FIELDS.get(value["kind"]),
        allow_unknown=value["kind"] == "contact",
    )
    value["id"] = sha256(body)
    name = sha256(encode_canonical([value["kind"], value["member"], *[value[field] for field in slot]]))
    if value["kind"] == "block":
        header = [value[field] for field in ("teller_epoch", "slot", "parent", "time_ms", "state", "id")]
        value["block_id"] = sha256(encode_canonical(header))
    return {**value, "slot_id": name, "data": data, "order": (value["epoch"], value["revision"])}


def verify_statement(entry: dict[str, Any], coop: bytes, by_member: dict[bytes, ResolvedIdentity]) -> None:
    require(entry["member"] in by_member, "unknown_author")
    by_member[entry["member"]].verify(entry["kind"], coop, entry["epoch"], entry["data"])


def op_identity_decode(inputs: VectorInput) -> VectorOutput:
    entry = parse_identity_statement(unhex(inputs["data"]))
    return {"id": entry["id"].hex(), "seq": entry["seq"], "epoch": entry["epoch"]}


def identity_from_input(inputs: VectorInput) -> ResolvedIdentity:
    member = unhex(inputs["member"]) if inputs.get("member") else None
    recorded_id = unhex(inputs["recorded_id"]) if inputs.get("recorded_id") else None
    return ResolvedIdentity([parse_identity_statement(unhex(entry)) for entry in inputs["log"]], member, recorded_id)


def op_identity_resolve(inputs: VectorInput) -> VectorOutput:
    resolved = identity_from_input(inputs)
    return {
        "member": resolved.member_id.hex(),
        "log": [entry["id"].hex() for entry in resolved.log],
        "frozen": resolved.frozen,
    }


def op_identity_successor(inputs: VectorInput) -> VectorOutput:
    new = parse_identity_statement(unhex(inputs["new"]))
    before = parse_identity_statement(unhex(inputs["before"]))
    return {"priority": successor_priority(new, before)}


def op_statement_decode(inputs: VectorInput) -> VectorOutput:
    entry = parse_statement(unhex(inputs["data"]))
    return {
        "kind": entry["kind"],
        "id": entry["id"].hex(),
        "member": entry["member"].hex(),
        "slot": entry["slot_id"].hex(),
    }


def op_statement_verify(inputs: VectorInput) -> VectorOutput:
    entry = parse_statement(unhex(inputs["data"]))
    identity_from_input(inputs).verify(entry["kind"], unhex(inputs["coop"]), entry["epoch"], entry["data"])
    return {}


def op_statement_supersedes(inputs: VectorInput) -> VectorOutput:
    new = parse_statement(unhex(inputs["new"]))
    current = parse_statement(unhex(inputs["current"]))
    require(new["order"] != current["order"] or new["id"] == current["id"], "equivocation")
    require(new["order"] > current["order"], "superseded")
    return {}
