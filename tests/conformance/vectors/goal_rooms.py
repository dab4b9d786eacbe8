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
TERMS: dict[str, Any] = {"goal": "Half the energy bill", "measures": [{"name": "Power", "unit": "kWh", "to": "450"}]}
OTHER_TERMS: dict[str, Any] = {"goal": "A third of it", "measures": [], "budget_minor": 900_000, "currency": "EUR"}
KEYS = [make_bytes(f"thing {number}", 8) for number in range(4)]


def make_entry_fields(**changes: Any) -> dict[str, Any]:
    row: dict[str, Any] = {
        "v": 1,
        "room": None,
        "author": ANNA,
        "epoch": 0,
        "after": [],
        "at_ms": NOW_MS,
        "talk": False,
        "words": hashlib.sha256(b"words").digest(),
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

    def put_item(self, author: bytes, what: str, key: int = 0, /, **fields: Any) -> RoomHistory:
        lists: dict[str, Any] = {name: fields.pop(name) for name in ("add", "drop") if name in fields}
        return self.append(author, {"do": "put", "what": what, "key": KEYS[key], "set": fields, **lists})

    def append(
        self, author: bytes, *changes: dict[str, Any], is_chat: bool | None = None, payload: bytes = b"", epoch: int = 0
    ) -> RoomHistory:
        """Append an entry that follows all others. `payload` overrides the encoded changes."""
        payload = payload or make_bytes(f"words {len(self.entries)}", 16) + encode(list(changes))
        referenced = {item for tips in self.parents.values() for item in tips}
        tips = sorted(set(self.parents) - referenced)
        row = make_entry_fields(
            room=get_object_id(self.entries[0])[:16] if self.entries else None,
            author=author,
            epoch=epoch,
            after=tips,
            at_ms=NOW_MS + len(self.entries),
            talk=all(item.get("do") == "say" for item in changes) if is_chat is None else is_chat,
            words=hashlib.sha256(payload).digest(),
        )
        data = sign_object("room", f"{NAMES[author]} key 0", row, COOP)
        name = f"{len(self.entries) + 1} {changes[0].get('do') if changes else 'nothing'}"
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


def make_invite(who: bytes, role: str, past: str = "all") -> dict[str, Any]:
    return {"do": "invite", "who": who, "name": NAMES[who].title(), "role": role, "past": past}


def make_room() -> RoomHistory:
    """Return a room that Anna has created and to which she has invited Bert as seller."""
    opening = {"do": "begin", "title": "Half the energy bill", "name": "Anna"}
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
    in_room: dict[str, Any] = {"room": make_bytes("room", 16), "after": [first_parent, second_parent]}
    add_case("first entry", "its id names the room")
    add_case("later entry", "on two others", **in_room)
    add_case("entry of a guest", "seat 1", author=GUEST, **in_room)
    add_case("entry after a change of key", "its key of epoch 1", by="anna key 1", epoch=1)
    add_case("entry in the last epoch", "of its key", by="anna key 1", epoch=999_999)
    add_case("entry of a far epoch", "of the next key", "epoch_not_fenced", by="anna key 1", epoch=1_000_000)
    add_case("entry signed by another", "not the author", "bad_signature", by="bert key 0")
    add_case("entry of version 2", "whatever else it says", "wrong_version", v=2, author=1)
    add_case("entry with another field", "no others", "wrong_shape", more=1)
    add_case("a room on nothing", "only the first rests on nothing", "wrong_shape", room=make_bytes("room", 16))
    add_case("no room on something", "only the first names none", "wrong_shape", after=[first_parent])
    add_case(
        "entry on one twice",
        "each once",
        "not_canonical",
        room=make_bytes("room", 16),
        after=[first_parent, first_parent],
    )
    add_case(
        "entry on two out of order",
        "descending",
        "not_canonical",
        room=make_bytes("room", 16),
        after=[second_parent, first_parent],
    )
    many = [bytes([number]) * 32 for number in range(65)]
    add_case("entry on 65", "64 at most", "out_of_range", room=make_bytes("room", 16), after=many)
    return vectors


def build_room_state_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(
        name: str, description: str, history: RoomHistory, expect: str = "ok", withheld: Iterable[bytes] = ()
    ) -> None:
        vectors.append(make_vector(name, description, "room", expect, entries=history.to_inputs(withheld)))

    def add_rejected(name: str, description: str, expect: str, history: RoomHistory) -> None:
        add_case(name, description, history, expect)

    add_case("begun", "buyer and seller", make_room())
    history = make_room()
    reversed_history = RoomHistory(tuple(reversed(history.entries)), history.payloads, history.parents)
    add_case("in another order", "the same room", reversed_history)
    add_case(
        "one missing",
        "what rests on it waits",
        RoomHistory((history.entries[0], history.append(BERT, SAY).entries[2]), history.append(BERT, SAY).payloads),
    )

    # Goal and metrics.
    proposed = make_room().append(ANNA, {"do": "propose", "terms": TERMS, "why": "As we said"})
    agree = {"do": "agree", "proposal": proposed.last_id}
    add_case("proposed", "one has signed", proposed)
    add_case("agreed", "both have", proposed.append(BERT, agree))
    declined = proposed.append(BERT, {"do": "decline", "proposal": proposed.last_id, "why": "Too little time"})
    add_case("declined", "nothing holds", declined)
    add_case("agreed after all", "both have signed", declined.append(BERT, agree))
    second = proposed.append(BERT, {"do": "propose", "terms": OTHER_TERMS})
    add_case("signed another", "one at a time", second.append(ANNA, {"do": "agree", "proposal": second.last_id}))
    expert = make_room().append(ANNA, make_invite(CLEO, "expert"))
    by_expert = expert.append(CLEO, {"do": "propose", "terms": TERMS})
    add_case("proposed by an expert", "who does not sign", by_expert)
    add_rejected(
        "agreed by an expert",
        "not for her to sign",
        "not_entitled",
        by_expert.append(CLEO, {"do": "agree", "proposal": by_expert.last_id}),
    )
    add_rejected(
        "no such proposal",
        "another entry",
        "wrong_quote",
        proposed.append(BERT, {"do": "agree", "proposal": make_bytes("no", 32)}),
    )
    add_rejected(
        "two proposals",
        "one in an entry",
        "too_much",
        make_room().append(BERT, *[{"do": "propose", "terms": TERMS}] * 2),
    )
    half = {**OTHER_TERMS, "measures": [{"name": "Power", "to": ".5"}]}
    add_rejected("half a number", "0.5", "wrong_shape", make_room().append(BERT, {"do": "propose", "terms": half}))
    twice = {**TERMS, "measures": TERMS["measures"] * 2}
    add_rejected(
        "a measure twice", "each once", "out_of_range", make_room().append(BERT, {"do": "propose", "terms": twice})
    )
    three = make_room().append(ANNA, make_invite(CLEO, "seller"))
    waiting = three.append(ANNA, {"do": "propose", "terms": TERMS})
    waiting = waiting.append(BERT, {"do": "agree", "proposal": waiting.last_id})
    add_case("the one who had not signed leaves", "it holds", waiting.append(CLEO, LEAVE))
    late = waiting.append(ANNA, CLOSE).append(ANNA, {"do": "go_on", "title": "Next"}).append(CLEO, LEAVE)
    add_case("a proposal for an earlier goal", "it does not come to hold", late)

    # Items.
    task = make_room().put_item(ANNA, "task", title="Measure", state="open", add={"evidence": ["https://a.example"]})
    add_case("a task", "with a link", task)
    title, other_title = (
        task.put_item(ANNA, "task", title="Measure the flat"),
        task.put_item(BERT, "task", title="Measure all"),
    )
    both = title.merge(other_title)
    add_case("a title twice", "the later counts, the other is beside it", both)
    add_case("a title settled", "by who had seen both", both.put_item(BERT, "task", title="Measure the house"))
    dropped = task.put_item(ANNA, "task", drop={"evidence": ["https://a.example"]})
    add_case("dropped", "the list is empty", dropped)
    for lines in (0, 1):
        added = task.append(BERT, SAY) if lines else task
        added = added.put_item(BERT, "task", add={"evidence": ["https://a.example"]})
        add_case(f"added and dropped at once, {lines}", "it stays", dropped.merge(added))
    tasks = task.put_item(ANNA, "task", 1, title="Insulate")
    one_way, other_way = (
        tasks.put_item(ANNA, "task", add=make_dependency(1)),
        tasks.put_item(BERT, "task", 1, add=make_dependency(0)),
    )
    order = sorted([one_way, other_way], key=lambda branch: branch.last_id)
    add_rejected("halves of a circle", "the later one", "circular", order[0].merge(order[1]))
    add_case("halves of a circle, the earlier", "counts", order[1].merge(order[0]))
    add_rejected(
        "a task after itself", "it would never begin", "circular", tasks.put_item(ANNA, "task", add=make_dependency(0))
    )
    add_rejected("no title", "a task begins with one", "wrong_shape", make_room().put_item(ANNA, "task", state="open"))
    add_rejected(
        "a task that is an issue", "it keeps its kind", "wrong_shape", task.put_item(ANNA, "issue", text="It leaks")
    )
    add_rejected("a color", "no field", "wrong_shape", task.put_item(ANNA, "task", color="red"))
    add_rejected("a song", "no such things", "unknown_step", make_room().put_item(ANNA, "song", title="La"))
    add_rejected("a dance", "no such change", "unknown_step", make_room().append(BERT, {"do": "dance"}))
    rows = {f"= {number}": "1" for number in range(62)}
    scenario = make_room().put_item(ANNA, "scenario", name="Heat pump", chosen=True, **rows)
    add_case(
        "a scenario",
        "with a row",
        make_room().put_item(ANNA, "scenario", name="Heat pump", **{"= Price": "9000"}),
    )
    add_rejected("64 fields and one more", "too many", "too_much", scenario.put_item(ANNA, "scenario", why="Warm"))
    add_rejected(
        "chosen by the seller", "the buyer's to say", "not_entitled", scenario.put_item(BERT, "scenario", chosen=False)
    )
    promise = make_room().put_item(ANNA, "promise", text="Ten pumps", who=BERT, due_ms=NOW_MS)
    taken = promise.put_item(BERT, "promise", taken="yes")
    add_case("a promise", "answered", taken)
    add_case("another promise", "to be answered again", taken.put_item(ANNA, "promise", text="Twelve pumps"))
    add_rejected(
        "another's promise", "Bert's to answer", "not_entitled", promise.put_item(ANNA, "promise", taken="yes")
    )
    goods = {"goods": [[make_member_id("bert"), "PUMP"]]}
    add_case("an offer", "with goods", make_room().put_item(BERT, "offer", text="All of it", price="9000", add=goods))

    # Participants.
    with_chat = expert.append(CLEO, SAY)
    removed = with_chat.append(ANNA, {"do": "remove", "who": CLEO, "why": "Thank you"})
    add_case("removed", "what she said before stays", removed)
    add_rejected("after the removal", "she knows", "not_a_party", removed.append(CLEO, SAY))
    add_rejected(
        "as if she had not heard",
        "on old entries",
        "not_a_party",
        removed.merge(with_chat.append(CLEO, SAY).append(CLEO, SAY)),
    )
    reinvited = removed.append(ANNA, make_invite(CLEO, "partner")).append(CLEO, SAY)
    add_case("invited again", "she counts again", reinvited)
    gone = with_chat.append(CLEO, LEAVE)
    add_rejected("left, and goes on", "beside her leaving", "not_a_party", gone.merge(with_chat.append(CLEO, SAY)))
    add_rejected("the buyer leaves", "never", "wrong_turn", make_room().append(ANNA, LEAVE))
    add_rejected("invited twice", "she is here", "wrong_turn", expert.append(ANNA, make_invite(CLEO, "seller")))
    add_rejected(
        "invited by the seller",
        "the buyer's to do",
        "not_entitled",
        make_room().append(BERT, make_invite(CLEO, "expert")),
    )
    changed = make_room().append(BERT, SAY, epoch=1_000_000)
    add_case("a new key", "it goes on", changed)
    add_rejected("the old key again", "someone has stolen it", "superseded", changed.append(BERT, SAY))
    add_case("the old key, from before", "late", changed.merge(make_room().append(BERT, LEAVE)))
    rekeyed = make_room().append(BERT, SAY).append(BERT, {"do": "new_key"}, epoch=1_000_000)
    add_case("his key is new", "what he had written before stays", rekeyed)
    stolen = make_room().append(BERT, SAY).append(BERT, SAY)
    add_rejected("a stolen key on old entries", "he had not seen this", "superseded", rekeyed.merge(stolen))
    add_rejected(
        "a stolen key takes nobody out", "Bert stays", "superseded", rekeyed.merge(make_room().append(BERT, LEAVE))
    )
    thief = make_room().append(BERT, SAY).append(BERT, {"do": "new_key"}, epoch=1_000_000)
    robbed = make_room().append(BERT, SAY).append(BERT, SAY).append(BERT, {"do": "new_key"}, epoch=2_000_000)
    add_rejected("the thief says it, too", "and bars nothing", "superseded", robbed.merge(thief))
    far = make_room().append(BERT, {"do": "new_key"}, epoch=999_999)
    add_case(
        "an epoch of the old key", "no key is new there", make_room().append(BERT, SAY).merge(far).append(BERT, SAY)
    )
    again = make_room().append(BERT, SAY).merge(make_room().append(BERT, {"do": "new_key"}, epoch=1_000_000))
    add_case("a new key, said twice", "it had seen more", again.append(BERT, {"do": "new_key"}, epoch=1_000_000))
    add_rejected(
        "a new key, and more",
        "no fields",
        "wrong_shape",
        make_room().append(BERT, {"do": "new_key", "why": "Lost"}, epoch=1_000_000),
    )
    add_rejected("a stranger", "not invited", "not_a_party", make_room().append(CLEO, SAY))
    add_rejected(
        "begun again", "once", "wrong_turn", make_room().append(ANNA, {"do": "begin", "title": "Again", "name": "Anna"})
    )

    # Closing.
    closed = task.append(ANNA, CLOSE)
    add_case("closed", "reached", closed)
    add_rejected(
        "changed after the end", "he had seen it", "wrong_turn", closed.put_item(BERT, "task", title="Measured")
    )
    add_case("changed at the end", "he could not know", closed.merge(task.put_item(BERT, "task", title="Measured")))
    care = closed.put_item(BERT, "renewal", 3, title="Care of the pump", ends_ms=NOW_MS, days=30, who=BERT)
    add_case("what runs out", "written down after the end", care)
    renewed = {"answer": "renew", "for_ms": NOW_MS, "ends_ms": NOW_MS + 1}
    add_case("renewed", "until another day", care.put_item(ANNA, "renewal", 3, **renewed))
    add_rejected(
        "renewed by the seller", "the buyer's to say", "not_entitled", care.put_item(BERT, "renewal", 3, **renewed)
    )
    add_case("the next goal", "things stay", closed.append(ANNA, {"do": "go_on", "title": "The other half"}))
    vouch = {"do": "vouch", "who": BERT, "reference": make_bytes("reference", 32) * 3}
    add_case("a reference", "not read here", closed.append(ANNA, vouch))

    # Visibility.
    quiet = make_room().append(BERT, SAY).append(ANNA, make_invite(CLEO, "partner", "no_talk")).append(BERT, SAY)
    add_case("talk before someone came", "is kept from her", quiet)
    add_case("as she sees it", "without the words", quiet, withheld=[quiet.entries[2]])
    lie = {"do": "put", "what": "task", "key": KEYS[0], "set": {"title": "Measure"}}
    add_rejected("no talk", "and says that it is", "wrong_shape", make_room().append(BERT, lie, is_chat=True))
    add_rejected(
        "no change",
        "at least one",
        "out_of_range",
        make_room().append(BERT, payload=make_bytes("salt", 16) + encode([])),
    )
    swapped = make_room().append(BERT, SAY)
    other_payloads = {**swapped.payloads, swapped.last_id: make_bytes("salt", 16) + encode([SAY])}
    add_rejected(
        "other words",
        "not those signed",
        "proof_mismatch",
        RoomHistory(swapped.entries, other_payloads, swapped.parents),
    )
    return vectors


SAY: dict[str, Any] = {"do": "say", "text": "Good morning"}
LEAVE: dict[str, Any] = {"do": "leave", "why": ""}
CLOSE: dict[str, Any] = {"do": "close", "result": "reached", "why": "430 kWh"}


def make_dependency(number: int) -> dict[str, Any]:
    return {"after": [KEYS[number]]}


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
            "about": make_member_id("bert"),
            "goal": "Half the energy bill",
            "result": "partly",
            "text": "Bert has stayed until it worked.",
            "measures": [["Power", "kWh", "900", "450", "460.5"]],
            "minutes": 600,
            "at_ms": NOW_MS,
        }
        data = sign_object("reference", f"{by} key 0", {**value, **changes}, coop)
        steps = [chain.make_step(0, with_tellers=True), chain.make_step(1, MEMBER_PREFIX + make_member_id(about))]
        people = () if name == "no identity of the buyer" else ("cleo",)
        proof = encode([data, chain.encode_proof(steps, people)])
        vectors.append(make_vector(name, description, "reference", expect, data=proof.hex(), coop=coop.hex()))

    add_case("reference", "by Cleo on Bert")
    add_case("reference by a guest", "her node signs", buyer=make_member_id("cleo") + b"\x01")
    add_case("reference by another", "he has praised himself", "bad_signature", by="bert")
    add_case("reference to oneself", "through a guest", "not_a_party", buyer=make_member_id("bert") + b"\x01")
    add_case("another's line", "it says nothing of Cleo", "proof_mismatch", about="anna")
    add_case("no identity of the buyer", "nothing says how she signs", "unknown_author")
    add_case("reference of version 2", "whatever else it says", "wrong_version", v=2, goal=1)
    add_case("a perhaps", "no result", "out_of_range", result="perhaps")
    return vectors
