"""Vectors for goal room entries, room state and testimonials (protocol/spec/goal-rooms.md).

Many vectors start with the same entries, so each entry is stored once, named after its action.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from coopnode.protocol.encoding import encode
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from tests.conformance.vectors import builders
from tests.conformance.vectors.builders import (
    COOP,
    NOW_MS,
    Vector,
    get_object_id,
    make_bytes,
    make_identity,
    make_key_change,
    make_member_id,
    make_vector,
    sign_object,
)
from tests.conformance.vectors.messaging import ANNA, BERT, CLEO, GUEST
from tests.conformance.vectors.state_proofs import ProvableChain

EntryInput = list[str | None]
NAMES = {ANNA: "anna", BERT: "bert", CLEO: "cleo", GUEST: "anna"}
TERMS: dict[str, Any] = {"goal": "Half the energy bill", "metrics": [{"name": "Power", "unit": "kWh", "target": "450"}]}
OTHER_TERMS: dict[str, Any] = {"goal": "A third of it", "metrics": [], "budget_minor": 900_000, "currency": "EUR"}
KEYS = [make_bytes(f"item {number}", 8) for number in range(4)]


def make_entry_fields(**changes: Any) -> dict[str, Any]:
    row: dict[str, Any] = {
        "v": 1,
        "room": None,
        "author": ANNA,
        "epoch": 0,
        "parents": [],
        "at_ms": NOW_MS,
        "is_chat": False,
        "payload_hash": hashlib.sha256(b"payload_hash").digest(),
    }
    return {**row, **changes}


@dataclass(frozen=True)
class RoomHistory:
    """One participant's entries of a room, in order of arrival."""

    entries: tuple[bytes, ...] = ()
    payloads: dict[bytes, bytes] = field(default_factory=dict)
    parents: dict[bytes, list[bytes]] = field(default_factory=dict)

    @property
    def last_id(self) -> bytes:
        return get_object_id(self.entries[-1])

    def put_item(self, author: bytes, kind: str, key: int = 0, /, **fields: Any) -> RoomHistory:
        return self.append(author, {"type": "upsert", "kind": kind, "key": KEYS[key], "set": fields})

    def append(
        self, author: bytes, *changes: dict[str, Any], is_chat: bool | None = None, payload: bytes = b"", epoch: int = 0
    ) -> RoomHistory:
        """Append an entry that follows all others. `payload` overrides the encoded changes."""
        payload = payload or make_bytes(f"salt {len(self.entries)}", 16) + encode(list(changes))
        referenced = {item for tips in self.parents.values() for item in tips}
        tips = sorted(set(self.parents) - referenced)
        row = make_entry_fields(
            room=get_object_id(self.entries[0])[:16] if self.entries else None,
            author=author,
            epoch=epoch,
            parents=tips,
            at_ms=NOW_MS + len(self.entries),
            is_chat=all(item.get("type") == "comment" for item in changes) if is_chat is None else is_chat,
            payload_hash=hashlib.sha256(payload).digest(),
        )
        data = sign_object("room", f"{NAMES[author]} key 0", row, COOP)
        name = f"{len(self.entries) + 1} {changes[0].get('type') if changes else 'nothing'}"
        while builders.SHARED.get(name, [data.hex(), payload.hex()]) != [data.hex(), payload.hex()]:
            name += "'"
        builders.share_value(name, [data.hex(), payload.hex()])
        item = get_object_id(data)
        return RoomHistory((*self.entries, data), {**self.payloads, item: payload}, {**self.parents, item: tips})

    def merge(self, other: RoomHistory) -> RoomHistory:
        """Return this history with the entries of `other` added."""
        more = [entry for entry in other.entries if entry not in self.entries]
        return RoomHistory(
            (*self.entries, *more), {**self.payloads, **other.payloads}, {**self.parents, **other.parents}
        )

    def to_inputs(self, withheld: Iterable[bytes] = ()) -> list[EntryInput]:
        """Return [entry, payload] pairs, without the payloads of withheld entries."""
        return [
            [entry.hex(), None if entry in withheld else self.payloads[get_object_id(entry)].hex()]
            for entry in self.entries
        ]


def make_invite(party: bytes, role: str, history_access: str = "all") -> dict[str, Any]:
    return {
        "type": "invite",
        "party": party,
        "name": NAMES[party].title(),
        "role": role,
        "history_access": history_access,
    }


def make_room() -> RoomHistory:
    """Return a room that Anna has created and to which she has invited Bert as seller."""
    opening = {"type": "create", "title": "Half the energy bill", "name": "Anna"}
    return RoomHistory().append(ANNA, opening).append(ANNA, make_invite(BERT, "seller"))


def build_goal_room_vectors() -> list[Vector]:
    return [*build_entry_vectors(), *build_room_state_vectors(), *build_testimonial_vectors()]


def build_entry_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    log = [make_identity("anna").hex(), make_key_change("anna", make_identity("anna"), "anna rotation 1").hex()]

    def add_case(name: str, description: str, expect: str = "ok", by: str = "anna key 0", **changes: Any) -> None:
        data = sign_object("room", by, make_entry_fields(**changes), COOP)
        vectors.append(make_vector(name, description, "room_entry", expect, data=data.hex(), coop=COOP.hex(), log=log))

    first_parent, second_parent = sorted([make_bytes("one", 32), make_bytes("other", 32)])
    in_room: dict[str, Any] = {"room": make_bytes("room", 16), "parents": [first_parent, second_parent]}
    add_case("first entry", "its ID determines the room ID")
    add_case("later entry", "two parents", **in_room)
    add_case("entry of a guest", "seat 1", author=GUEST, **in_room)
    add_case("entry after key rotation", "signed with the key of epoch 1", by="anna key 1", epoch=1)
    add_case("entry in the last epoch", "the highest epoch of the current key", by="anna key 1", epoch=999_999)
    add_case(
        "entry in a reserved epoch",
        "the epoch belongs to the next key",
        "epoch_not_fenced",
        by="anna key 1",
        epoch=1_000_000,
    )
    add_case("entry with a wrong signer", "not signed by the author", "bad_signature", by="bert key 0")
    add_case("entry of version 2", "the version is checked first", "wrong_version", v=2, author=1)
    add_case("entry with an unknown field", "unknown fields are rejected", "wrong_shape", more=1)
    add_case(
        "room ID without parents", "only the first entry has no parents", "wrong_shape", room=make_bytes("room", 16)
    )
    add_case("parents without room ID", "only the first entry has no room ID", "wrong_shape", parents=[first_parent])
    add_case(
        "duplicate parent",
        "parents must be distinct",
        "not_canonical",
        room=make_bytes("room", 16),
        parents=[first_parent, first_parent],
    )
    add_case(
        "unsorted parents",
        "parents must be ascending",
        "not_canonical",
        room=make_bytes("room", 16),
        parents=[second_parent, first_parent],
    )
    many = [bytes([number]) * 32 for number in range(65)]
    add_case("65 parents", "at most 64 are allowed", "out_of_range", room=make_bytes("room", 16), parents=many)
    return vectors


def build_room_state_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(
        name: str, description: str, history: RoomHistory, expect: str = "ok", withheld: Iterable[bytes] = ()
    ) -> None:
        vectors.append(make_vector(name, description, "room", expect, entries=history.to_inputs(withheld)))

    def add_rejected(name: str, description: str, expect: str, history: RoomHistory) -> None:
        add_case(name, description, history, expect)

    add_case("room created", "buyer and seller", make_room())
    history = make_room()
    reversed_history = RoomHistory(tuple(reversed(history.entries)), history.payloads, history.parents)
    add_case("reversed arrival order", "gives the same state", reversed_history)
    add_case(
        "missing parent",
        "its descendants are deferred",
        RoomHistory(
            (history.entries[0], history.append(BERT, COMMENT).entries[2]), history.append(BERT, COMMENT).payloads
        ),
    )

    # Goal and metrics.
    proposed = make_room().append(ANNA, {"type": "propose", "terms": TERMS, "reason": "As we said"})
    agree = {"type": "agree", "proposal": proposed.last_id}
    add_case("proposed", "only the buyer has signed", proposed)
    add_case("agreed", "buyer and seller have signed", proposed.append(BERT, agree))
    declined = proposed.append(BERT, {"type": "decline", "proposal": proposed.last_id, "reason": "Too little time"})
    add_case("declined", "no terms are adopted", declined)
    add_case("agreed after declining", "both have signed", declined.append(BERT, agree))
    second = proposed.append(BERT, {"type": "propose", "terms": OTHER_TERMS})
    add_case(
        "second proposal signed",
        "withdraws the first signature",
        second.append(ANNA, {"type": "agree", "proposal": second.last_id}),
    )
    expert = make_room().append(ANNA, make_invite(CLEO, "expert"))
    by_expert = expert.append(CLEO, {"type": "propose", "terms": TERMS})
    add_case("proposed by an expert", "experts do not sign", by_expert)
    add_rejected(
        "agreed by an expert",
        "experts cannot sign",
        "not_entitled",
        by_expert.append(CLEO, {"type": "agree", "proposal": by_expert.last_id}),
    )
    add_rejected(
        "unknown proposal",
        "the ID is not that of a proposal",
        "quote_mismatch",
        proposed.append(BERT, {"type": "agree", "proposal": make_bytes("declined", 32)}),
    )
    add_rejected(
        "two proposals",
        "one per entry is allowed",
        "limit_exceeded",
        make_room().append(BERT, *[{"type": "propose", "terms": TERMS}] * 2),
    )
    half = {**OTHER_TERMS, "metrics": [{"name": "Power", "target": ".5"}]}
    add_rejected(
        "decimal without integer part",
        ".5 must be written 0.5",
        "wrong_shape",
        make_room().append(BERT, {"type": "propose", "terms": half}),
    )
    twice = {**TERMS, "metrics": TERMS["metrics"] * 2}
    add_rejected(
        "duplicate metric",
        "names must be distinct",
        "out_of_range",
        make_room().append(BERT, {"type": "propose", "terms": twice}),
    )
    three = make_room().append(ANNA, make_invite(CLEO, "seller"))
    waiting = three.append(ANNA, {"type": "propose", "terms": TERMS})
    waiting = waiting.append(BERT, {"type": "agree", "proposal": waiting.last_id})
    add_case("last missing signer leaves", "the proposal is adopted", waiting.append(CLEO, LEAVE))

    # Items.
    task = make_room().put_item(ANNA, "task", title="Measure", status="open")
    add_case("task", "with a status", task)
    title = task.put_item(ANNA, "task", title="Measure the flat")
    other_title = task.put_item(BERT, "task", title="Measure all")
    both = title.merge(other_title)
    add_case("concurrent writes", "the later one wins", both)
    add_case(
        "concurrent writes to different fields",
        "both are kept",
        title.merge(task.put_item(BERT, "task", status="done")),
    )
    add_rejected(
        "task without title", "required on creation", "wrong_shape", make_room().put_item(ANNA, "task", status="open")
    )
    add_rejected(
        "item kind changed", "the kind is fixed", "wrong_shape", task.put_item(ANNA, "commitment", text="It leaks")
    )
    add_rejected("unknown item field", "not in the schema", "wrong_shape", task.put_item(ANNA, "task", color="red"))
    add_rejected(
        "unknown item kind",
        "may come from a later version",
        "unknown_event",
        make_room().put_item(ANNA, "song", title="La"),
    )
    add_rejected(
        "unknown change type",
        "may come from a later version",
        "unknown_event",
        make_room().append(BERT, {"type": "dance"}),
    )
    rows = {f"= {number}": "1" for number in range(62)}
    scenario = make_room().put_item(ANNA, "scenario", name="Heat pump", chosen=True, **rows)
    add_case(
        "scenario",
        "with a row",
        make_room().put_item(ANNA, "scenario", name="Heat pump", **{"= Price": "9000"}),
    )
    add_rejected(
        "65 fields", "at most 64 are allowed", "limit_exceeded", scenario.put_item(ANNA, "scenario", reason="Warm")
    )
    add_rejected(
        "scenario chosen by the seller",
        "only the buyer can choose",
        "not_entitled",
        scenario.put_item(BERT, "scenario", chosen=False),
    )
    commitment = make_room().put_item(ANNA, "commitment", text="Ten pumps", assignee=BERT, due_ms=NOW_MS)
    accepted = commitment.put_item(BERT, "commitment", response="accepted")
    add_case("commitment", "accepted by the assignee", accepted)
    add_case("commitment changed", "needs a new response", accepted.put_item(ANNA, "commitment", text="Twelve pumps"))
    add_rejected(
        "commitment accepted by another party",
        "only the assignee can respond",
        "not_entitled",
        commitment.put_item(ANNA, "commitment", response="accepted"),
    )
    offer = make_room().put_item(BERT, "offer", quote=b"{}", text="All of it")
    add_case("offer", "its quote is not validated here", offer)
    add_case("offer deleted by the buyer", "allowed", offer.put_item(ANNA, "offer", deleted=True))
    add_rejected(
        "offer changed by the buyer", "only its author can", "not_entitled", offer.put_item(ANNA, "offer", quote=b"[]")
    )
    file = {"name": "roof.pdf", "size": 9, "secret": make_bytes("secret", 32), "parts": [make_bytes("part", 32)]}
    add_case("file", "with one part", make_room().put_item(BERT, "file", **file))
    add_rejected(
        "file too large",
        "at most 10 MiB",
        "out_of_range",
        make_room().put_item(BERT, "file", **file | {"size": 10 * 2**20 + 1}),
    )

    # Sides.
    opening = {"type": "create", "title": "Growth", "name": "Anna"}
    for_guest = RoomHistory().append(ANNA, opening | {"buyer": [GUEST, "Gil"]})
    add_case("room opened for a guest", "the author is a seller", for_guest.append(GUEST, CLOSE))
    add_rejected(
        "closed by the opening seller", "only the buyer can close", "not_entitled", for_guest.append(ANNA, CLOSE)
    )
    add_case(
        "room opened for a member",
        "the author is a seller",
        RoomHistory().append(ANNA, opening | {"buyer": [BERT, "Bert"]}),
    )
    add_rejected(
        "room opened for another member's guest",
        "the guest must be the author's own",
        "not_a_party",
        RoomHistory().append(BERT, opening | {"buyer": [GUEST, "Gil"]}),
    )
    team = proposed.append(BERT, agree).append(BERT, make_invite(CLEO, "colleague"))
    add_case("colleague invited by the seller", "joins the seller's side", team)
    add_rejected(
        "invited by a colleague",
        "only the buyer and sellers can invite",
        "not_entitled",
        team.append(CLEO, make_invite(GUEST, "colleague")),
    )
    removal = {"type": "remove", "party": CLEO, "reason": ""}
    late_comment = team.append(CLEO, COMMENT)
    add_rejected(
        "entry concurrent with removal by the seller",
        "has no effect",
        "not_a_party",
        team.append(BERT, removal).merge(late_comment),
    )
    add_case("seller leaves with a colleague", "both participations end", team.append(BERT, LEAVE))
    add_rejected(
        "entry concurrent with the seller's leaving",
        "has no effect",
        "not_a_party",
        team.append(BERT, LEAVE).merge(late_comment),
    )
    add_rejected("removed by another side", "not the inviter", "not_entitled", expert.append(BERT, removal))
    add_case(
        "entry concurrent with an unauthorized removal",
        "takes effect",
        expert.append(BERT, removal).merge(expert.append(CLEO, COMMENT)),
    )

    # Hand-over.
    handover = {
        "type": "handover",
        "party": CLEO,
        "proposal": proposed.last_id,
        "promises": [["Ten pumps", NOW_MS]],
        "text": "They bake at night",
    }
    handed_over = team.append(BERT, handover)
    acknowledge = {"type": "acknowledge", "handover": handed_over.last_id}
    add_case("hand-over", "not acknowledged yet", handed_over)
    add_case("hand-over acknowledged", "by its recipient", handed_over.append(CLEO, acknowledge))
    for name, expect, history in (
        ("hand-over acknowledged by its author", "not_entitled", handed_over.append(BERT, acknowledge)),
        ("hand-over acknowledged twice", "invalid_transition", handed_over.append(CLEO, acknowledge, acknowledge)),
        ("unknown hand-over", "quote_mismatch", team.append(CLEO, acknowledge)),
        ("hand-over by the buyer", "not_entitled", team.append(ANNA, handover)),
        ("hand-over to another side", "not_a_party", team.append(BERT, handover | {"party": ANNA})),
        (
            "hand-over without an agreed goal",
            "quote_mismatch",
            proposed.append(BERT, make_invite(CLEO, "colleague")).append(BERT, handover),
        ),
        ("two hand-overs in one entry", "limit_exceeded", team.append(BERT, handover, handover)),
    ):
        add_rejected(name, "has no effect", expect, history)

    # Participants.
    with_chat = expert.append(CLEO, COMMENT)
    removed = with_chat.append(ANNA, {"type": "remove", "party": CLEO, "reason": "Thank you"})
    add_case("participant removed", "earlier entries remain valid", removed)
    add_rejected("entry after removal", "the author had seen the removal", "not_a_party", removed.append(CLEO, COMMENT))
    add_rejected(
        "entry concurrent with removal",
        "uses old parents",
        "not_a_party",
        removed.merge(with_chat.append(CLEO, COMMENT).append(CLEO, COMMENT)),
    )
    reinvited = removed.append(ANNA, make_invite(CLEO, "partner")).append(CLEO, COMMENT)
    add_case("invited again", "new entries are valid", reinvited)
    left = with_chat.append(CLEO, LEAVE)
    add_rejected(
        "entry concurrent with leaving", "has no effect", "not_a_party", left.merge(with_chat.append(CLEO, COMMENT))
    )
    add_rejected("buyer leaves", "not allowed", "invalid_transition", make_room().append(ANNA, LEAVE))
    add_rejected(
        "invited twice", "already a participant", "invalid_transition", expert.append(ANNA, make_invite(CLEO, "seller"))
    )
    add_rejected(
        "seller invited by a seller",
        "only the buyer can invite sellers",
        "not_entitled",
        make_room().append(BERT, make_invite(CLEO, "seller")),
    )
    changed = make_room().append(BERT, COMMENT, epoch=1_000_000)
    add_case("new key", "its entries are valid", changed)
    add_rejected("old key after new key", "indicates a stolen key", "superseded", changed.append(BERT, COMMENT))
    add_case(
        "old key concurrent with new key",
        "valid without an announcement",
        changed.merge(make_room().append(BERT, LEAVE)),
    )
    rekeyed = make_room().append(BERT, COMMENT).append(BERT, {"type": "new_key"}, epoch=1_000_000)
    add_case("key rotation announced", "earlier entries remain valid", rekeyed)
    stolen = make_room().append(BERT, COMMENT).append(BERT, COMMENT)
    add_rejected(
        "stolen key with old parents", "the announcement had not seen the entry", "superseded", rekeyed.merge(stolen)
    )
    add_rejected(
        "leave signed with a stolen key",
        "the participant stays",
        "superseded",
        rekeyed.merge(make_room().append(BERT, LEAVE)),
    )
    thief = make_room().append(BERT, COMMENT).append(BERT, {"type": "new_key"}, epoch=1_000_000)
    robbed = make_room().append(BERT, COMMENT).append(BERT, COMMENT).append(BERT, {"type": "new_key"}, epoch=2_000_000)
    add_rejected("rotation announced with a stolen key", "excludes no entries", "superseded", robbed.merge(thief))
    far = make_room().append(BERT, {"type": "new_key"}, epoch=999_999)
    add_case(
        "rotation announced with the first key",
        "excludes no entries",
        make_room().append(BERT, COMMENT).merge(far).append(BERT, COMMENT),
    )
    again = make_room().append(BERT, COMMENT).merge(make_room().append(BERT, {"type": "new_key"}, epoch=1_000_000))
    add_case(
        "rotation announced twice",
        "the second announcement had seen more",
        again.append(BERT, {"type": "new_key"}, epoch=1_000_000),
    )
    add_rejected(
        "rotation with an extra field",
        "the change has no fields",
        "wrong_shape",
        make_room().append(BERT, {"type": "new_key", "reason": "Lost"}, epoch=1_000_000),
    )
    add_rejected("entry by a non-participant", "never invited", "not_a_party", make_room().append(CLEO, COMMENT))
    add_rejected(
        "room created twice",
        "allowed only in the first entry",
        "invalid_transition",
        make_room().append(ANNA, {"type": "create", "title": "Again", "name": "Anna"}),
    )

    # Closing.
    closed = task.append(ANNA, CLOSE)
    add_case("closed", "the goal was reached", closed)
    add_rejected(
        "edit after closing",
        "the author had seen the closing",
        "invalid_transition",
        closed.put_item(BERT, "task", title="Measured"),
    )
    add_case(
        "edit concurrent with closing", "takes effect", closed.merge(task.put_item(BERT, "task", title="Measured"))
    )
    testimonial = {"type": "testimonial", "party": BERT, "testimonial": make_bytes("testimonial", 32) * 3}
    add_case("testimonial change", "its content is not validated here", closed.append(ANNA, testimonial))
    next_goal = {"type": "propose", "terms": OTHER_TERMS}
    suggested = closed.append(BERT, next_goal)
    add_case("next goal from a seller", "the room stays closed", suggested)
    approval = {"type": "agree", "proposal": suggested.last_id}
    add_case("next goal approved", "the room reopens with these terms", suggested.append(ANNA, approval))
    ended = proposed.append(BERT, agree).append(ANNA, CLOSE)
    reopened = ended.append(ANNA, next_goal)
    add_case("next goal from the buyer", "the room reopens without terms", reopened)
    add_rejected("old goal signed after closing", "it is no next goal", "invalid_transition", ended.append(ANNA, agree))
    add_rejected(
        "old goal signed after reopening", "it no longer exists", "quote_mismatch", reopened.append(BERT, agree)
    )

    # Visibility.
    quiet = (
        make_room().append(BERT, COMMENT).append(ANNA, make_invite(CLEO, "partner", "no_chat")).append(BERT, COMMENT)
    )
    add_case("chat before an invitation", "withheld from the invitee", quiet)
    add_case("withheld payload", "the same state without that message", quiet, withheld=[quiet.entries[2]])
    passed_on = (
        make_room()
        .append(ANNA, {"type": "remove", "party": BERT, "reason": "A fresh start"})
        .append(ANNA, COMMENT)
        .append(ANNA, make_invite(BERT, "seller", "no_chat"))
        .append(ANNA, COMMENT)
        .append(BERT, make_invite(CLEO, "partner"))
    )
    add_case("chat hidden from the inviter", "withheld from their invitee too", passed_on)
    not_chat = {"type": "upsert", "kind": "task", "key": KEYS[0], "set": {"title": "Measure"}}
    add_rejected(
        "chat entry with another change",
        "the entry has no effect",
        "wrong_shape",
        make_room().append(BERT, not_chat, is_chat=True),
    )
    add_rejected(
        "empty payload",
        "at least one change is required",
        "out_of_range",
        make_room().append(BERT, payload=make_bytes("salt", 16) + encode([])),
    )
    swapped = make_room().append(BERT, COMMENT)
    other_payloads = {**swapped.payloads, swapped.last_id: make_bytes("salt", 16) + encode([COMMENT])}
    add_rejected(
        "wrong payload",
        "does not match the signed hash",
        "proof_mismatch",
        RoomHistory(swapped.entries, other_payloads, swapped.parents),
    )
    return vectors


COMMENT: dict[str, Any] = {"type": "comment", "text": "Good morning"}
LEAVE: dict[str, Any] = {"type": "leave", "reason": ""}
CLOSE: dict[str, Any] = {"type": "close", "result": "reached", "reason": "430 kWh"}


def build_testimonial_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    chain = ProvableChain("anna", "bert", "dora", "emil").admit("cleo").add_block()
    coop = chain.coop.coop_id

    def add_case(
        name: str, description: str, expect: str = "ok", by: str = "cleo", about: str = "cleo", **changes: Any
    ) -> None:
        value = {
            "v": 1,
            "buyer": CLEO,
            "epoch": 0,
            "subject": make_member_id("bert"),
            "goal": "Half the energy bill",
            "result": "partly",
            "text": "Bert has stayed until it worked.",
            "metrics": [["Power", "kWh", "900", "450", "460.5"]],
            "at_ms": NOW_MS,
        }
        data = sign_object("testimonial", f"{by} key 0", {**value, **changes}, coop)
        steps = [chain.make_step(0, with_tellers=True), chain.make_step(1, MEMBER_PREFIX + make_member_id(about))]
        people = () if name == "no identity of the buyer" else ("cleo",)
        proof = encode([data, chain.encode_proof(steps, people)])
        vectors.append(make_vector(name, description, "testimonial", expect, data=proof.hex(), coop=coop.hex()))

    add_case("testimonial", "by Cleo about Bert")
    add_case("testimonial by a guest", "signed by the hosting member", buyer=make_member_id("cleo") + b"\x01")
    add_case("testimonial with a wrong signer", "signed by its subject", "bad_signature", by="bert")
    add_case(
        "testimonial about oneself", "written through a guest", "not_a_party", buyer=make_member_id("bert") + b"\x01"
    )
    add_case("proof of another member", "does not cover the buyer", "proof_mismatch", about="anna")
    add_case("no identity of the buyer", "the signing key is unknown", "unknown_author")
    add_case("testimonial of version 2", "the version is checked first", "wrong_version", v=2, goal=1)
    add_case("unknown result", "not one of the three results", "out_of_range", result="perhaps")
    return vectors
