"""Reference for goal room entries, their causal order and the room state (protocol/spec/goal-rooms.md)."""

from __future__ import annotations

import re
from typing import Any

from tests.conformance.reference.catalog import UPPER, check_alphabet
from tests.conformance.reference.encoding import (
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    boolean,
    check_fields,
    check_map,
    check_version,
    decode_canonical,
    format_diagnostic,
    integer,
    nil_or,
    one_of,
    require,
    sha256,
    split_signed,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import ResolvedIdentity, parse_identity_statement
from tests.conformance.reference.state import parse_genesis
from tests.conformance.reference.state_proofs import op_state_proof

Room = dict[str, Any]
PARTY = binary(21)
HASH = binary(32)
KEY = binary(8)
MS = integer(0, 2**53)
AMOUNT = integer(0, 10**15)
EPOCH = integer(0, 2**48)
RESULT = one_of("reached", "partly", "not_reached")
LINE = text_field(1, 500)
NAME = text_field(1, 120)
REASON = text_field(0, 2000, multiline=True)
TEXT = text_field(0, 8000, multiline=True)
NONEMPTY_TEXT = text_field(1, 8000, multiline=True)
NONEMPTY_REASON = text_field(1, 2000, multiline=True)
ENTRY: dict[str, Validator] = {
    "v": integer(1, 1),
    "room": nil_or(binary(16)),
    "author": PARTY,
    "epoch": EPOCH,
    "parents": array_of(0, 64, HASH),
    "at_ms": MS,
    "is_chat": boolean,
    "payload_hash": HASH,
}


def check_currency(value: Any) -> None:
    check_alphabet(value, UPPER, 3, 3)


def check_decimal(value: Any) -> None:
    require(type(value) is str, "wrong_shape")
    require(0 < len(value) <= 17, "out_of_range")
    parsed = re.fullmatch(r"-?([0-9]+)(?:\.([0-9]+))?", value)
    require(parsed is not None and len("".join(parsed.groups(""))) <= 15, "wrong_shape")


def check_metrics(value: Any) -> None:
    optional = {"unit": text_field(1, 40), "baseline": check_decimal, "due_ms": MS, "method": LINE}
    array_of(0, 32, lambda metric: check_fields(metric, {"name": NAME, "target": check_decimal}, optional))(value)
    names = [metric["name"] for metric in value]
    require(sorted(set(names)) == sorted(names), "out_of_range")


def check_terms(value: Any) -> None:
    optional = {"problem": TEXT, "constraints": TEXT, "budget_minor": AMOUNT, "currency": check_currency}
    check_fields(value, {"goal": NONEMPTY_TEXT, "metrics": check_metrics}, optional)
    require(len({"budget_minor", "currency"} & set(value)) != 1, "wrong_shape")


CHANGE_SCHEMAS: dict[str, tuple[dict[str, Validator], dict[str, Validator]]] = {
    "create": ({"title": LINE, "name": NAME}, {"rfq": text_field(1, 96), "buyer": tuple_of(PARTY, NAME)}),
    "invite": (
        {
            "party": PARTY,
            "name": NAME,
            "role": one_of("seller", "colleague", "expert", "partner"),
            "history_access": one_of("all", "no_chat"),
        },
        {},
    ),
    "remove": ({"party": PARTY, "reason": REASON}, {}),
    "leave": ({"reason": REASON}, {}),
    "comment": ({"text": NONEMPTY_TEXT}, {}),
    "upsert": ({"kind": text_field(1, 32), "key": KEY, "set": check_map}, {}),
    "propose": ({"terms": check_terms}, {"reason": REASON}),
    "agree": ({"proposal": HASH}, {}),
    "decline": ({"proposal": HASH, "reason": NONEMPTY_REASON}, {}),
    "close": ({"result": RESULT, "reason": NONEMPTY_REASON}, {}),
    "handover": (
        {
            "party": PARTY,
            "proposal": HASH,
            "promises": array_of(0, 64, tuple_of(NONEMPTY_TEXT, nil_or(MS))),
            "text": TEXT,
        },
        {},
    ),
    "acknowledge": ({"handover": HASH}, {}),
    "testimonial": ({"party": PARTY, "testimonial": binary(65, 8256)}, {}),
    "new_key": ({}, {}),
}
ASSIGNEE = nil_or(PARTY)
DUE = nil_or(MS)
ITEM_SCHEMAS: dict[str, dict[str, Validator]] = {
    "scenario": {"name": NAME, "text": TEXT, "chosen": boolean, "reason": REASON},
    "task": {
        "title": LINE,
        "text": TEXT,
        "assignee": ASSIGNEE,
        "due_ms": DUE,
        "status": one_of("open", "in_progress", "done", "canceled"),
    },
    "commitment": {
        "text": NONEMPTY_TEXT,
        "assignee": ASSIGNEE,
        "due_ms": DUE,
        "response": one_of("accepted", "declined"),
        "reason": REASON,
    },
    "reading": {"value": check_decimal, "metric": NAME, "date_ms": MS, "text": TEXT},
    "offer": {"quote": binary(1, 32768), "text": TEXT, "number": text_field(0, 64), "status": text_field(1, 32)},
    "file": {"name": NAME, "size": integer(1, 10 * 2**20), "secret": HASH, "parts": array_of(1, 21, HASH)},
}
REQUIRED_FIELDS = {
    "scenario": {"name"},
    "task": {"title"},
    "commitment": {"text"},
    "reading": {"metric", "value", "date_ms"},
    "offer": {"quote"},
    "file": {"name", "size", "secret", "parts"},
}


def check_upsert(change: dict[str, Any]) -> None:
    require(change["kind"] in ITEM_SCHEMAS, "unknown_event")
    fields = {**ITEM_SCHEMAS[change["kind"]], "deleted": boolean}
    require(len(change.get("set", {})) <= 64, "out_of_range")
    for name, value in change.get("set", {}).items():
        if name.startswith("= ") and change["kind"] == "scenario":
            NAME(name[2:])
            text_field(0, 300)(value)
        else:
            require(name in fields, "wrong_shape")
            fields[name](value)


def check_change(change: dict[str, Any]) -> None:
    require(type(change.get("type")) is str, "wrong_shape")
    require(change["type"] in CHANGE_SCHEMAS, "unknown_event")
    required, optional = CHANGE_SCHEMAS[change["type"]]
    check_fields({name: value for name, value in change.items() if name != "type"}, required, optional)
    if change["type"] == "upsert":
        check_upsert(change)


# Entries and causal order


def parse_entry(data: bytes) -> dict[str, Any]:
    _, body = split_signed(data, 4096)
    value = decode_canonical(body, 4096)
    check_version(value)
    check_fields(value, ENTRY)
    require(value["parents"] == sorted(set(value["parents"])), "not_canonical")
    require((value["room"] is None) == (value["parents"] == []), "wrong_shape")
    return {**value, "id": sha256(body), "room": value["room"] or sha256(body)[:16]}


def parse_changes(room_entry: dict[str, Any], payload: bytes) -> list[dict[str, Any]]:
    require(sha256(payload) == room_entry["payload_hash"], "proof_mismatch")
    require(len(payload) <= 65536, "too_large")
    value: list[dict[str, Any]] = decode_canonical(payload[16:], 65536)
    array_of(1, 64, check_map)(value)
    require(not room_entry["is_chat"] or all(change.get("type") == "comment" for change in value), "wrong_shape")
    return value


def sort_causally(entries: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Sort entries, adding each one's depth and ancestors. Entries with missing parents are omitted."""
    placed: dict[bytes, dict[str, Any]] = {}
    while True:
        ready = [
            room_entry
            for room_entry in entries
            if room_entry["id"] not in placed and set(room_entry["parents"]) <= set(placed)
        ]
        if not ready:
            return sorted(placed.values(), key=lambda room_entry: (room_entry["depth"], room_entry["id"]))
        for room_entry in ready:
            parents = [placed[other] for other in room_entry["parents"]]
            depth = 1 + max(other["depth"] for other in parents) if parents else 0
            placed[room_entry["id"]] = {
                **room_entry,
                "depth": depth,
                "seen": {room_entry["id"]}.union(*(other["seen"] for other in parents)),
            }


# Reducer


class RoomReducer:
    """Computes a room's state from its entries. The `apply_<change>` handlers are looked up by name."""

    def __init__(self, entries: list[dict[str, Any]], payloads: dict[bytes, bytes]) -> None:
        self.entries = sort_causally(entries)
        self.buyer = self.entries[0]["author"]
        self.ancestors = {room_entry["id"]: room_entry["seen"] for room_entry in self.entries}
        self.title = ""
        self.participants: dict[bytes, dict[str, Any]] = {}
        self.items: dict[bytes, dict[str, Any]] = {}
        self.proposals: dict[bytes, dict[str, Any]] = {}
        self.terms: bytes | None = None
        self.closed: dict[str, Any] | None = None
        self.handovers: dict[bytes, dict[str, Any]] = {}
        self.comments: list[str] = []
        self.testimonials: list[list[str]] = []
        self.history: list[list[str | None]] = []
        decoded: dict[bytes, Any] = {}
        for room_entry in self.entries:
            try:
                decoded[room_entry["id"]] = (
                    parse_changes(room_entry, payloads[room_entry["id"]]) if room_entry["id"] in payloads else None
                )
            except RejectionError as error:
                decoded[room_entry["id"]] = error
        self.new_keys = [
            room_entry
            for room_entry in self.entries
            if key_number(room_entry) and self.announces_new_key(room_entry, decoded[room_entry["id"]])
        ]
        self.departures = [
            (room_entry["id"], party, room_entry["author"])
            for room_entry in self.entries
            if not self.get_key_rejection(room_entry)
            for party in self.departing_parties(room_entry, decoded[room_entry["id"]])
        ]
        for room_entry in self.entries:
            self.current = room_entry
            self.history.append(self.apply_entry(decoded[room_entry["id"]]))

    def announces_new_key(self, room_entry: dict[str, Any], decoded: Any) -> bool:
        matches = [change for change in decoded if change == {"type": "new_key"}] if type(decoded) is list else []
        return bool(matches)

    def uses_superseded_key(self, room_entry: dict[str, Any]) -> bool:
        later = [
            new
            for new in self.new_keys
            if new["author"][:20] == room_entry["author"][:20]
            and key_number(new) > key_number(room_entry)
            and not self.uses_superseded_key(new)
        ]
        acknowledged = {key_number(new) for new in later if room_entry["id"] in new["seen"]}
        return any(key_number(new) not in acknowledged for new in later)

    def get_key_rejection(self, room_entry: dict[str, Any]) -> str:
        member = room_entry["author"][:20]
        earlier = [
            other for other in self.entries if other["id"] in room_entry["seen"] and other["author"][:20] == member
        ]
        is_old = any(key_number(other) > key_number(room_entry) for other in earlier)
        return "superseded" if is_old or self.uses_superseded_key(room_entry) else ""

    def departing_parties(self, room_entry: dict[str, Any], decoded: Any) -> list[bytes]:
        parties = []
        for change in decoded if type(decoded) is list else []:
            try:
                check_change(change)
            except RejectionError:
                continue
            if change["type"] == "leave":
                parties.append(room_entry["author"])
            elif change["type"] == "remove":
                parties.append(change["party"])
        return parties

    def apply_entry(self, decoded: Any) -> list[str | None]:
        """Apply the current entry. Return the rejection reason, or None, of each change."""
        try:
            key_rejection = self.get_key_rejection(self.current)
            require(not key_rejection, key_rejection)
            if isinstance(decoded, RejectionError):
                raise decoded
            self.check_author()
        except RejectionError as error:
            return [error.reason]
        reasons: list[str | None] = []
        for change in decoded or []:
            try:
                check_change(change)
                getattr(self, f"apply_{change['type']}")(change)
                reasons.append(None)
            except RejectionError as error:
                reasons.append(error.reason)
            self.adopt_signed_proposals()
        return reasons

    def check_author(self) -> None:
        room_entry = self.current
        if not room_entry["parents"]:
            return
        participant = self.participants.get(room_entry["author"])
        require(participant is not None and participant["joined"] in room_entry["seen"], "not_a_party")
        assert participant is not None
        require(participant["left"] is None or participant["left"] not in room_entry["seen"], "not_a_party")
        for departure_id, party, author in self.departures:
            is_relevant = party != self.buyer and party in (room_entry["author"], participant["side"])
            is_authorized = author in (party, participant["side"], self.buyer)
            if is_relevant and is_authorized and departure_id not in self.ancestors[participant["joined"]]:
                require(
                    departure_id in room_entry["seen"] or room_entry["id"] in self.ancestors[departure_id],
                    "not_a_party",
                )

    @property
    def present(self) -> list[bytes]:
        return [party for party, participant in self.participants.items() if participant["left"] is None]

    @property
    def signers(self) -> set[bytes]:
        return {party for party in self.present if self.participants[party]["role"] in ("buyer", "seller")}

    def require_buyer(self) -> None:
        require(self.current["author"] == self.buyer, "not_entitled")

    def require_open(self) -> None:
        require(self.closed is None or self.closed["id"] not in self.current["seen"], "invalid_transition")

    def adopt_signed_proposals(self) -> None:
        for proposal_id, proposal in self.proposals.items():
            if not proposal["adopted"] and self.signers and self.signers <= proposal["signatures"]:
                proposal["adopted"] = True
                self.terms = proposal_id

    def apply_create(self, change: dict[str, Any]) -> None:
        require(not self.current["parents"] and not self.participants, "invalid_transition")
        author = self.current["author"]
        if "buyer" in change:
            buyer, name = change["buyer"]
            require(buyer != author and (buyer[20] == 0 or buyer[:20] == author[:20]), "not_a_party")
            self.buyer = buyer
            self.add_participant(author, change["name"], "seller", "all")
            self.add_participant(buyer, name, "buyer", "all")
        else:
            self.add_participant(author, change["name"], "buyer", "all")
        self.title = change["title"]

    def add_participant(self, party: bytes, name: str, role: str, history_access: str) -> None:
        inherited = self.participants.get(self.current["author"], {}).get("chat_start")
        self.participants[party] = {
            "name": name,
            "role": role,
            "chat_start": self.current["id"] if history_access == "no_chat" else inherited,
            "joined": self.current["id"],
            "side": party if role in ("buyer", "seller") else self.current["author"],
            "left": None,
        }

    def apply_invite(self, change: dict[str, Any]) -> None:
        require(
            self.current["author"] in ({self.buyer} if change["role"] == "seller" else self.signers), "not_entitled"
        )
        require(change["party"] not in self.present, "invalid_transition")
        require(len(self.present) < 64, "limit_exceeded")
        require(change["party"] in self.participants or len(self.participants) < 500, "limit_exceeded")
        self.add_participant(*(change[name] for name in ("party", "name", "role", "history_access")))

    def remove_participant(self, party: bytes) -> None:
        require(party != self.buyer and party in self.present, "invalid_transition")
        for other in self.present:
            if party in (other, self.participants[other]["side"]):
                self.participants[other]["left"] = self.current["id"]

    def apply_remove(self, change: dict[str, Any]) -> None:
        side = self.participants.get(change["party"], {}).get("side")
        require(self.current["author"] in (self.buyer, side), "not_entitled")
        self.remove_participant(change["party"])

    def apply_leave(self, _: dict[str, Any]) -> None:
        self.remove_participant(self.current["author"])

    def apply_comment(self, change: dict[str, Any]) -> None:
        self.comments.append(change["text"])

    def apply_propose(self, change: dict[str, Any]) -> None:
        require(self.current["id"] not in self.proposals, "limit_exceeded")
        if self.closed and self.closed["id"] in self.current["seen"]:
            self.closed["next"].append(self.current["id"])
        self.proposals[self.current["id"]] = {"signatures": set(), "adopted": False}
        if self.current["author"] in self.signers:
            self.sign(self.current["id"])

    def sign(self, proposal: bytes) -> None:
        if self.closed and proposal in self.closed["next"] and self.current["author"] == self.buyer:
            self.proposals = {key: self.proposals[key] for key in self.closed["next"]}
            self.closed = self.terms = None
        for candidate in self.proposals.values():
            if not candidate["adopted"]:
                candidate["signatures"].discard(self.current["author"])
        self.proposals[proposal]["signatures"].add(self.current["author"])

    def find_proposal(self, change: dict[str, Any]) -> bytes:
        proposal_id: bytes = change["proposal"]
        require(proposal_id in self.proposals and proposal_id in self.current["seen"], "quote_mismatch")
        return proposal_id

    def apply_agree(self, change: dict[str, Any]) -> None:
        if self.closed and change["proposal"] not in self.closed["next"]:
            self.require_open()
        proposal = self.find_proposal(change)
        require(self.current["author"] in self.signers, "not_entitled")
        self.sign(proposal)

    def apply_decline(self, change: dict[str, Any]) -> None:
        proposal = self.proposals[self.find_proposal(change)]
        require(not proposal["adopted"], "invalid_transition")
        proposal["signatures"].discard(self.current["author"])

    def apply_close(self, change: dict[str, Any]) -> None:
        self.require_buyer()
        self.require_open()
        self.closed = {"id": self.current["id"], "result": change["result"], "next": []}

    def apply_handover(self, change: dict[str, Any]) -> None:
        self.require_open()
        author = self.current["author"]
        party = change["party"]
        side = self.participants[author]["side"]
        require(side != self.buyer, "not_entitled")
        require(party != author and party in self.present and self.participants[party]["side"] == side, "not_a_party")
        require(self.proposals[self.find_proposal(change)]["adopted"], "quote_mismatch")
        require(self.current["id"] not in self.handovers, "limit_exceeded")
        self.handovers[self.current["id"]] = {"party": party, "promises": change["promises"], "acknowledged": False}

    def apply_acknowledge(self, change: dict[str, Any]) -> None:
        require(change["handover"] in self.handovers and change["handover"] in self.current["seen"], "quote_mismatch")
        handover = self.handovers[change["handover"]]
        require(handover["party"] == self.current["author"], "not_entitled")
        require(not handover["acknowledged"], "invalid_transition")
        handover["acknowledged"] = True

    def apply_new_key(self, _: dict[str, Any]) -> None:
        pass

    def apply_testimonial(self, change: dict[str, Any]) -> None:
        self.require_buyer()
        require(change["party"] in self.participants, "not_a_party")
        self.testimonials.append([change["party"].hex(), sha256(change["testimonial"]).hex()])

    def apply_upsert(self, change: dict[str, Any]) -> None:
        self.require_open()
        kind = change["kind"]
        key = change["key"]
        new = change.get("set", {})
        item = self.items.get(key)
        if item is None:
            require(REQUIRED_FIELDS[kind] <= set(new), "wrong_shape")
            authored = [element for element in self.items.values() if element["of"][:20] == self.current["author"][:20]]
            require(len(authored) < 2000, "limit_exceeded")
            item = {"kind": kind, "fields": {}, "of": self.current["author"]}
        require(item["kind"] == kind, "wrong_shape")
        if kind == "scenario" and "chosen" in new:
            self.require_buyer()
        if kind in ("offer", "file") and self.current["author"] != item["of"]:
            require(self.current["author"] == self.buyer and new == {"deleted": True}, "not_entitled")
        if kind == "commitment" and "response" in new:
            assignee = item["fields"].get("assignee")
            require(assignee is not None and assignee["value"] == self.current["author"], "not_entitled")
        require(len({*item["fields"], *new}) <= 64, "limit_exceeded")
        self.items[key] = item
        for name, value in new.items():
            item["fields"][name] = {"value": value, "by": self.current["id"]}

    # Visibility

    def visibility(self, member: bytes) -> str:
        """Return one digit per entry: 0 (hidden), 1 (without payload) or 2 (complete)."""
        return "".join(str(self.entry_visibility(member, room_entry)) for room_entry in self.entries)

    def entry_visibility(self, member: bytes, room_entry: dict[str, Any]) -> int:
        level = 2 if room_entry["author"][:20] == member else 0
        for party, participant in self.participants.items():
            if party[:20] == member and (
                participant["left"] is None or room_entry["id"] in self.ancestors[participant["left"]]
            ):
                is_withheld = (
                    room_entry["is_chat"]
                    and participant["chat_start"] is not None
                    and participant["chat_start"] not in room_entry["seen"]
                )
                level = max(level, 1 if is_withheld else 2)
        return level

    # Vector output

    def item_to_json(self, key: bytes, item: dict[str, Any]) -> VectorOutput:
        fields = item["fields"]
        result: VectorOutput = {
            "key": key.hex(),
            "kind": item["kind"],
            "fields": {name: format_diagnostic(register["value"]) for name, register in sorted(fields.items())},
        }
        if item["kind"] == "commitment":
            request_entries = [fields[name]["by"] for name in ("text", "assignee", "due_ms") if name in fields]
            result["answered"] = (
                "response" in fields and set(request_entries) <= self.ancestors[fields["response"]["by"]]
            )
        return result

    def to_json(self) -> VectorOutput:
        return {
            "order": [element["id"].hex()[:8] for element in self.entries],
            "history": self.history,
            "title": self.title,
            "participants": [
                [party.hex(), element["name"], element["role"], element["left"] is None, element["side"].hex()]
                for party, element in self.participants.items()
            ],
            "items": [self.item_to_json(key, element) for key, element in self.items.items()],
            "signatures": [
                [name.hex()[:8], sorted(party.hex() for party in element["signatures"]), element["adopted"]]
                for name, element in self.proposals.items()
            ],
            "terms": self.terms and self.terms.hex()[:8],
            "result": self.closed and self.closed["result"],
            "handovers": [
                [element["party"].hex(), element["promises"], element["acknowledged"]]
                for element in self.handovers.values()
            ],
            "chat": self.comments,
            "testimonials": sorted(self.testimonials),
            "visibility": {
                member.hex(): self.visibility(member) for member in sorted({party[:20] for party in self.participants})
            },
        }


def key_number(room_entry: dict[str, Any]) -> int:
    return int(room_entry["epoch"]) // 1_000_000


def op_room_entry(inputs: VectorInput) -> VectorOutput:
    data = unhex(inputs["data"])
    room_entry = parse_entry(data)
    identity = ResolvedIdentity(
        [parse_identity_statement(unhex(encoded)) for encoded in inputs["log"]], room_entry["author"][:20]
    )
    identity.verify("room", unhex(inputs["coop"]), room_entry["epoch"], data)
    require(key_number(room_entry) <= key_number(identity.log[-1]), "epoch_not_fenced")
    return {"id": room_entry["id"].hex(), "room": room_entry["room"].hex()}


def op_room(inputs: VectorInput) -> VectorOutput:
    entries = [parse_entry(unhex(data)) for data, _ in inputs["entries"]]
    payloads = {
        room_entry["id"]: unhex(text)
        for room_entry, (_, text) in zip(entries, inputs["entries"], strict=True)
        if text is not None
    }
    reducer = RoomReducer(entries, payloads)
    last = next(
        (
            reducer.history[reducer.entries.index(room_entry)]
            for room_entry in reducer.entries
            if room_entry["id"] == entries[-1]["id"]
        ),
        [],
    )
    for reason in last:
        require(reason is None, str(reason))
    return reducer.to_json()


# Testimonials

TESTIMONIAL: dict[str, Validator] = {
    "v": integer(1, 1),
    "buyer": PARTY,
    "epoch": EPOCH,
    "subject": binary(20),
    "goal": LINE,
    "result": RESULT,
    "text": REASON,
    "metrics": array_of(
        0, 32, tuple_of(NAME, text_field(0, 40), nil_or(check_decimal), check_decimal, nil_or(check_decimal))
    ),
    "at_ms": MS,
}


def op_testimonial(inputs: VectorInput) -> VectorOutput:
    value = decode_canonical(unhex(inputs["data"]), 2**21)
    tuple_of(binary(65, 8256), binary(1, 2**21))(value)
    data, state_proof = value
    _, body = split_signed(data, 8192)
    testimonial = decode_canonical(body, 8192)
    check_version(testimonial)
    check_fields(testimonial, TESTIMONIAL)
    require(testimonial["buyer"][:20] != testimonial["subject"], "not_a_party")
    proved_rows = dict(op_state_proof({"data": state_proof.hex(), "coop": inputs["coop"]})["lines"])
    _, bundle, log, steps = decode_canonical(state_proof, 2**21)
    state, _ = parse_genesis(bundle, unhex(inputs["coop"]))
    state.add_identities(log)
    member = testimonial["buyer"][:20]
    row_key = (b"member/" + member).hex()
    require(row_key in proved_rows or not steps, "proof_mismatch")
    require(proved_rows.get(row_key) is not None, "unknown_author")
    recorded = decode_canonical(bytes.fromhex(proved_rows[row_key]), 2**21)[3]
    identity_log = state.logs.get(member, {})
    require(recorded in identity_log, "unknown_author")
    identity = ResolvedIdentity(list(identity_log.values()), member, recorded)
    genesis = decode_canonical(decode_canonical(bundle, 2**21)[0], 16384)
    origin = genesis.get("predecessors", [unhex(inputs["coop"])])[0]
    identity.verify("testimonial", origin, testimonial["epoch"], data)
    return {"id": sha256(body).hex(), "result": testimonial["result"]}
