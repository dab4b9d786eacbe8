"""Vectors for tellers' ballot lists and the ballots they select (protocol/spec/voting.md)."""

from __future__ import annotations

import hashlib
from typing import Any

from tests.conformance.vectors.builders import (
    Vector,
    get_object_id,
    make_bytes,
    make_member_id,
    make_statement,
    make_vector,
    to_hex_list,
)
from tests.conformance.vectors.objects import PROPOSAL_ID

NAMES = ("anna", "bert", "cleo")


def build_ballot_list_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    poll = {"poll": PROPOSAL_ID, "count_index": 1}
    a, b, c = NAMES

    def join_ids(*numbers: int) -> bytes:
        return b"".join(sorted(make_bytes(f"ballot {number}", 32) for number in numbers))

    def make_part(by: str, numbers: tuple[int, ...], revision: int = 1, **changes: Any) -> bytes:
        list_hash = hashlib.sha256(join_ids(*numbers)).digest()
        fields = {
            **poll,
            "part": 0,
            "parts": 1,
            "list_hash": list_hash,
            "count": len(numbers),
            "ids": join_ids(*numbers),
            **changes,
        }
        return make_statement("ballot_list", by, fields, revision=revision)

    def add_lists(name: str, description: str, *parts: bytes) -> None:
        tellers = [make_member_id(teller) for teller in NAMES]
        vectors.append(
            make_vector(name, description, "ballot_lists", ballot_list=to_hex_list(parts), tellers=to_hex_list(tellers))
        )

    one_two = hashlib.sha256(join_ids(1, 2)).digest()
    halves: list[dict[str, Any]] = [{"part": number, "parts": 2, "ids": join_ids(number + 1)} for number in (0, 1)]
    delta: dict[str, Any] = {"base": one_two, "ids": join_ids(3), "removed_ids": join_ids(1)}
    add_lists("a list", "in one part", make_part(a, (1, 2)))
    add_lists("an attended deadline", "the hash is the same", make_part(a, (1, 2), attended=True))
    add_lists("no ballots", "SHA-256 of nothing", make_part(a, ()))
    add_lists("two parts", "the later first", *(make_part(a, (1, 2), **half) for half in reversed(halves)))
    add_lists("half a list", "a part is missing", make_part(a, (1, 2), **halves[1]))
    add_lists("another hash", "no list", make_part(a, (1, 2), ids=join_ids(1, 3)))
    add_lists("another number", "no list", make_part(a, (1, 2), count=3))
    add_lists(
        "a difference", "2 and 3 are 1 and 2 with 3 and without 1", make_part(b, (2, 3), **delta), make_part(a, (1, 2))
    )
    add_lists(
        "differences in a row",
        "c needs b, b needs a",
        *(
            make_part(
                c, (2, 4), base=hashlib.sha256(join_ids(2, 3)).digest(), ids=join_ids(4), removed_ids=join_ids(3)
            ),
            make_part(b, (2, 3), **delta),
            make_part(a, (1, 2)),
        ),
    )
    add_lists("a difference to nothing", "nobody has its base", make_part(b, (2, 3), **delta), make_part(a, (1,)))
    add_lists("a later list", "replaces the earlier one", make_part(a, (1, 2), 2), make_part(a, (1, 2, 3)))
    add_lists(
        "a later list in fewer parts", "an old part is left", make_part(a, (1, 2), **halves[1]), make_part(a, (3,), 2)
    )
    add_lists("two lists of one revision", "the higher ID wins", make_part(a, (1, 2)), make_part(a, (1, 3)))
    add_lists("part 1 of 1", "is none of them", make_part(a, (1, 2)), make_part(a, (1, 2), part=1))
    add_lists("a non-member", "is no teller", make_part("dora", (1, 2)))

    def make_ballot(name: str, choice: str, revision: int, *earlier: bytes, epoch: int = 0) -> bytes:
        fields = {"proposal": PROPOSAL_ID, "choice": choice}
        more = {"earlier": b"".join(map(get_object_id, earlier))} if earlier else {}
        return make_statement("ballot", name, {**fields, **more}, revision=revision, epoch=epoch)

    def add_count(name: str, description: str, *listed: list[bytes], tellers: int = 4, **more: Any) -> None:
        ballots = sorted({item for ballots in listed for item in ballots})
        id_lists = [to_hex_list(map(get_object_id, item)) for item in listed]
        vectors.append(
            make_vector(
                name,
                description,
                "ballot_selection",
                ballots=to_hex_list(ballots),
                lists=id_lists,
                tellers=tellers,
                **more,
            )
        )

    original = make_ballot(a, "yes", 1)
    second = make_ballot(a, "no", 2, make_ballot(a, "yes", 1))
    other = make_ballot(a, "yes", 2, make_ballot(a, "yes", 1))
    backdated = make_ballot(a, "abstain", 1)
    late = make_ballot(a, "no", 1, epoch=1)
    by_bert = make_ballot(b, "yes", 1)
    add_count("in two lists of three", "it counts", [original, by_bert], [original], [by_bert])
    add_count("in one list of three", "one teller may lie", [original], [], [])
    add_count("in three of seven", "two may lie", [original], [original], [original], [], [], tellers=7)
    add_count("in two of seven", "they may both lie", [original], [original], [], [], [], tellers=7)
    add_count("three tellers", "one is enough", [original], [], [by_bert], tellers=3)
    add_count("a later one in one list", "supports the one that it names", [second], [original], [])
    add_count("a later one in two lists", "counts itself", [second], [second], [original])
    add_count("another with a lower number", "has no support of the later one", [second], [backdated], [])
    add_count("a later epoch", "names no earlier ballot", [late], [original], [])
    add_count("equivocation", "neither counts", [second], [second, other], [by_bert])
    add_count("equivocation in one list each", "what both name counts", [second], [other], [original])
    add_count("names another's ballot", "to no effect", [make_ballot(b, "no", 2, original)], [original], [])
    add_count("names a later one", "to no effect", [make_ballot(a, "no", 0, original)], [original], [])

    def add_witnessed(
        name: str, description: str, attended: list[str], *listed: list[bytes], preliminary: bool = False
    ) -> None:
        authors = to_hex_list(map(make_member_id, NAMES))
        attendees = to_hex_list(map(make_member_id, attended))
        add_count(name, description, *listed, tellers=3, authors=authors, attended=attendees, preliminary=preliminary)

    add_witnessed("only in the voter's list", "another teller attended", [b], [original], [], [])
    add_witnessed("nobody else attended", "the voter's list is enough", [a], [original], [], [])
    add_witnessed("a preliminary count", "the voter's list is never enough", [], [original], [], [], preliminary=True)
    add_witnessed("one witness", "counts, though it left early", [b], [original], [], [original])
    add_witnessed("a change without a witness", "the earlier one counts", [b], [second], [original], [])
    add_witnessed("equivocation without a witness", "retracts nothing", [b], [backdated], [original], [])
    return vectors
