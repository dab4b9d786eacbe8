"""Vectors for block actions and time-based state changes (protocol/spec/consensus.md)."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from coopnode.protocol.encoding import encode
from coopnode.protocol.governance.invitation import compute_nonce, sign_proof
from coopnode.protocol.governance.state import (
    ASSOCIATE,
    DORMANT,
    EXPELLED,
    LEFT,
    NEWCOMER,
    AttestationEntry,
    NameEntry,
    ProbationEntry,
)
from tests.conformance.vectors.builders import (
    NOW_MS,
    Vector,
    flip_bit,
    get_slot,
    make_bytes,
    make_identity,
    make_key_change,
    make_member_id,
    make_public_key,
    make_vector,
    share_value,
)
from tests.conformance.vectors.coop_builders import DAY_MS, StateFixture, VectorCoop, make_member_entry

ActionFields = dict[str, Any]
COOP = VectorCoop(("anna", "bert", "cleo", "dora"))
BASE_STATE = StateFixture(COOP).with_changes(
    make_member_entry("emil", ASSOCIATE),
    make_member_entry("fred", DORMANT, absent_since_ms=NOW_MS - 200 * DAY_MS, since_slot=50),
    make_member_entry("gina", NEWCOMER, since_ms=NOW_MS - DAY_MS, since_slot=99),
    make_member_entry("hugo", LEFT, since_slot=60),
    make_member_entry("ivan", EXPELLED, since_slot=70),
)
"""Four voting founders and one member of every other status."""
PEOPLE = ("emil", "fred", "gina", "hugo", "ivan", "jane")
SLOT = BASE_STATE.state.slot + 1
AT_MS = NOW_MS + 1000


def add_block_vector(
    vectors: list[Vector],
    name: str,
    what: str,
    actions: Iterable[ActionFields],
    expect: str = "ok",
    *,
    fixture: StateFixture = BASE_STATE,
    at_ms: int = AT_MS,
    people: Iterable[str] = PEOPLE,
) -> None:
    """Append a vector for one block that is applied to the state `fixture`."""
    for person in (*fixture.coop.names, *PEOPLE):
        share_value(person, make_identity(person).hex())
    share_value("town", BASE_STATE.to_inputs()["rows"])
    share_value("block of the town", BASE_STATE.block.hex())
    inputs = fixture.to_inputs(*people)
    inputs |= {"at": [fixture.state.slot + 1, at_ms], "actions": encode(list(actions)).hex()}
    vectors.append(make_vector(name, what, "actions", expect, **inputs))


def make_invitation(by: str = "bert", key: int = 0, **changes: Any) -> bytes:
    fields = {"nonce": make_bytes("invitation", 16), "until_ms": AT_MS, "uses": 1, **changes}
    return COOP.sign_statement("invitation", by, fields, key=key)


def make_application(
    invitation: bytes, name: str = "jane", log: list[bytes] | None = None, key: int = 0, **changes: Any
) -> bytes:
    fields = {"invitation": get_slot(invitation), "name": "Jane", "log": log or [make_identity(name)], **changes}
    return COOP.sign_statement("application", name, fields, epoch=key, key=key)


def make_admit_action(invitation: bytes, application: bytes | None = None) -> ActionFields:
    return {"kind": "admit", "invitation": invitation, "application": application or make_application(invitation)}


def build_admission_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, description: str, expect: str, *actions: ActionFields, **options: Any) -> None:
        add_block_vector(vectors, name, description, actions, expect, **options)

    good = make_invitation()
    by_jane = "jane rotation 1"
    jane = make_identity("jane")
    changed = make_key_change("jane", jane, by_jane)
    add_case("admission", "a newcomer", "ok", make_admit_action(good))
    for name, period_ms in (("during", 3_660 * DAY_MS), ("after", 0)):
        add_case(
            f"admission {name} the founding",
            "probation begins after it",
            "ok",
            make_admit_action(good),
            fixture=BASE_STATE.with_policy(founding_ms=period_ms),
        )
    add_case(
        "admission as associate",
        "to trade without a vote",
        "ok",
        make_admit_action(good, make_application(good, associate=True)),
    )
    add_case(
        "admission, associate false",
        "a newcomer like others",
        "ok",
        make_admit_action(good, make_application(good, associate=False)),
    )
    late = make_application(good, log=[jane, changed], key=1)
    add_case("admission after a key change", "the newcomer's latest key", "ok", make_admit_action(good, late))
    add_case(
        "invited by a newcomer",
        "a member without a vote cannot invite",
        "ok",
        make_admit_action(make_invitation("gina")),
    )
    for name in ("emil", "fred", "hugo", "ivan"):
        status = BASE_STATE.state.members[make_member_id(name)].status
        add_case(
            f"invited by a member who is {status}",
            "a member without a vote cannot invite",
            "invitation_void",
            make_admit_action(make_invitation(name)),
        )
    suspended = BASE_STATE.with_changes(
        replace(BASE_STATE.state.members[make_member_id("bert")], suspended_until_ms=AT_MS + 1)
    )
    add_case(
        "invited by a member who is suspended",
        "a member without a vote cannot invite",
        "invitation_void",
        make_admit_action(good),
        fixture=suspended,
    )
    add_case(
        "invited by a non-member",
        "no member",
        "invitation_void",
        make_admit_action(make_invitation("jane"), make_application(make_invitation("jane"), "kurt")),
    )
    add_case(
        "a millisecond too late",
        "until_ms is before the block",
        "invitation_void",
        make_admit_action(good),
        at_ms=AT_MS + 1,
    )
    add_case(
        "names another invitation",
        "the application",
        "invitation_void",
        make_admit_action(good, make_application(make_invitation(nonce=bytes(16)))),
    )
    add_case(
        "invitation that was signed again",
        "the slot is the same",
        "ok",
        make_admit_action(good, make_application(make_invitation(uses=2))),
    )
    add_case("revoked invitation", "by its author", "invitation_void", make_admit_action(make_invitation(revoked=True)))
    used = BASE_STATE.with_changes(invitation_uses={get_slot(good): 1})
    add_case("used up before", "by the state", "invitation_void", make_admit_action(good), fixture=used)
    add_case(
        "used up on this block",
        "two newcomers, one use",
        "invitation_void",
        make_admit_action(good),
        make_admit_action(good, make_application(good, "kurt")),
    )
    twice = make_invitation(uses=2)
    add_case(
        "two uses",
        "two newcomers",
        "ok",
        make_admit_action(twice),
        make_admit_action(twice, make_application(twice, "kurt")),
    )
    add_case(
        "log of someone else",
        "the applicant is not in it",
        "unknown_author",
        make_admit_action(good, make_application(good, log=[make_identity("kurt")])),
    )
    fork = [jane, changed, make_key_change("jane", jane, by_jane, key=make_public_key("thief"))]
    add_case(
        "applicant with a fork",
        "no block could resolve the fork",
        "identity_frozen",
        make_admit_action(good, make_application(good, log=fork)),
    )
    add_case(
        "forged invitation",
        "one bit is flipped",
        "bad_signature",
        make_admit_action(flip_bit(good, 0), make_application(good)),
    )
    add_case(
        "forged application",
        "one bit is flipped",
        "bad_signature",
        make_admit_action(good, flip_bit(make_application(good), 0)),
    )
    add_case(
        "member already", "a founder applies", "bad_action", make_admit_action(good, make_application(good, "cleo"))
    )
    add_case(
        "expelled before",
        "readmission requires a vote",
        "bad_action",
        make_admit_action(good, make_application(good, "ivan")),
    )
    version_2 = BASE_STATE.with_policy(rules_version=2)
    secret = make_bytes("invitation secret", 16)
    coop_id = BASE_STATE.state.coop_id
    jane_id = make_member_id("jane")
    keyed = make_invitation(nonce=compute_nonce(secret))
    proof = sign_proof(secret, coop_id, jane_id)

    def admit_with(*proofs: bytes, name: str = "jane") -> ActionFields:
        return make_admit_action(keyed, make_application(keyed, name, [make_identity(name), *proofs]))

    add_case("proof under version 1", "it has no effect", "ok", admit_with(proof))
    add_case("under version 2", "the new member supports it", "ok", admit_with(proof), fixture=version_2)
    for name, text, sponsor, age_ms in (
        ("a founder on the first day", "no probation", None, DAY_MS - 1),
        ("a founder on the second day", "probation", None, DAY_MS),
        ("another member on the first day", "probation", make_member_id("anna"), DAY_MS - 1),
    ):
        roster = (replace(row, sponsor=sponsor, since_ms=AT_MS - age_ms) for row in version_2.state.members.values())
        fixture = version_2.with_policy(founding_ms=DAY_MS).with_changes(*roster)
        add_case(f"invited by {name}", text, "ok", admit_with(proof), fixture=fixture)
    unsupported = version_2.with_changes(
        make_member_entry("bert", "newcomer"), probations={make_member_id("bert"): ProbationEntry(None, 0)}
    )
    add_case("inviter lacks support", "under version 2", "invitation_void", admit_with(proof), fixture=unsupported)
    for name, description, expect, action in (
        ("no proof", "version 2 needs the secret", "invitation_void", admit_with()),
        ("copied proof", "it names another applicant", "invitation_void", admit_with(proof, name="kurt")),
        (
            "proof by another key",
            "not the nonce's",
            "invitation_void",
            admit_with(sign_proof(bytes(16), coop_id, jane_id)),
        ),
        (
            "proof for another co-op",
            "it names the co-op",
            "invitation_void",
            admit_with(sign_proof(secret, bytes(32), jane_id)),
        ),
        ("forged proof", "one bit is flipped", "bad_signature", admit_with(flip_bit(proof, 0))),
    ):
        add_case(name, description, expect, action, fixture=version_2)
    swapped = {"kind": "admit", "invitation": make_application(good), "application": good}
    add_case("kinds swapped", "invitation and application", "unknown_kind", swapped)
    add_case(
        "by vote only",
        "the policy says so",
        "bad_action",
        make_admit_action(good),
        fixture=BASE_STATE.with_policy(admission="vote"),
    )
    add_case("application missing", "required", "wrong_shape", {"kind": "admit", "invitation": good})
    add_case("with another field", "unknown fields are rejected", "wrong_shape", {**make_admit_action(good), "x": 1})

    with_criteria = BASE_STATE.with_policy(
        attesters=2, criterion_local="Is it near?", criterion_old="", criterion_=" ", local="x"
    )
    attestation_key = (make_member_id("jane"), "local")

    def with_attestations(*attesters: tuple[str, int]) -> StateFixture:
        attestations = sorted(
            (AttestationEntry(make_member_id(name), AT_MS + offset_ms) for name, offset_ms in attesters),
            key=lambda attestation: attestation.attester_id,
        )
        return with_criteria.with_changes(attested={attestation_key: tuple(attestations)})

    add_case("no attesters", "two are needed", "criteria_unmet", make_admit_action(good), fixture=with_criteria)
    add_case(
        "two attesters",
        "as many as needed",
        "ok",
        make_admit_action(good),
        fixture=with_attestations(("anna", 1), ("bert", 9)),
    )
    add_case(
        "one attester", "one too few", "criteria_unmet", make_admit_action(good), fixture=with_attestations(("anna", 1))
    )
    add_case(
        "one has expired",
        "at the block's time",
        "criteria_unmet",
        make_admit_action(good),
        fixture=with_attestations(("anna", 1), ("bert", 0)),
    )
    add_case(
        "one has no vote",
        "it is dormant",
        "criteria_unmet",
        make_admit_action(good),
        fixture=with_attestations(("anna", 1), ("fred", 9)),
    )
    for name, attesters, version, expect in (
        ("attested by all under version 1", COOP.names, 1, "criteria_unmet"),
        ("attested by all under version 2", COOP.names, 2, "ok"),
        ("attested by all but one", COOP.names[1:], 2, "criteria_unmet"),
    ):
        attested = with_attestations(*((attester, 1) for attester in attesters))
        fixture = attested.with_policy(attesters=10, rules_version=version)
        add_case(name, "the policy asks for more than there are", expect, admit_with(proof), fixture=fixture)
    return vectors


def build_attestation_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    with_criteria = BASE_STATE.with_policy(attesters=2, criterion_local="Is it near?", criterion_old="")
    attestation_key = (make_member_id("jane"), "local")
    by_anna = (AttestationEntry(make_member_id("anna"), AT_MS + 5),)
    already_attested = with_criteria.with_changes(attested={attestation_key: by_anna})

    def make_attestation(by: str = "anna", revision: int = 1, **changes: Any) -> bytes:
        fields = {
            "about": make_member_id("jane"),
            "criterion": "local",
            "until_ms": AT_MS + DAY_MS,
            "reason": "",
            **changes,
        }
        return COOP.sign_statement("attestation", by, fields, revision=revision)

    def add_case(
        name: str, description: str, expect: str, *attestations: bytes, fixture: StateFixture = with_criteria
    ) -> None:
        add_block_vector(
            vectors,
            name,
            description,
            [{"kind": "attest", "attestations": list(attestations)}],
            expect,
            fixture=fixture,
        )

    add_case("attested", "of an applicant", "ok", make_attestation())
    add_case(
        "attested by two",
        "in order of author",
        "ok",
        make_attestation("cleo"),
        make_attestation("anna"),
        make_attestation("bert"),
    )
    add_case("attested again", "the latest of one author", "ok", make_attestation(), fixture=already_attested)
    add_case("withdrawn", "the entry is removed", "ok", make_attestation(until_ms=0), fixture=already_attested)
    add_case("withdrawn before it was recorded", "nothing changes", "ok", make_attestation(until_ms=0))
    add_case("attested by an associate", "only active members", "not_entitled", make_attestation("emil"))
    add_case(
        "attested of oneself", "by another", "not_entitled", make_attestation("anna", about=make_member_id("anna"))
    )
    add_case(
        "criterion that no vote has made", "there is none", "unknown_criterion", make_attestation(criterion="fair")
    )
    add_case(
        "criterion that a vote has ended", "an empty question", "unknown_criterion", make_attestation(criterion="old")
    )
    add_case("expired at the block's time", "too late", "bad_action", make_attestation(until_ms=AT_MS))
    strangers = {(make_bytes(f"non-member {number}", 20), "local"): by_anna for number in range(15)}
    crowd = with_criteria.with_changes(attested=strangers)
    add_case("attested of the sixteenth non-member", "the last one", "ok", make_attestation(), fixture=crowd)
    add_case(
        "attested of the seventeenth non-member",
        "one too many",
        "bad_action",
        make_attestation(),
        make_attestation(about=make_bytes("x", 20)),
        fixture=crowd,
    )
    full = with_criteria.with_changes(attested={**strangers, attestation_key: by_anna})
    add_case(
        "attested again, as one of sixteen",
        "the number of applicants stays the same",
        "ok",
        make_attestation(),
        fixture=full,
    )
    add_case(
        "attested of a member, beside sixteen non-members",
        "is on the roster",
        "ok",
        make_attestation(about=make_member_id("cleo")),
        fixture=full,
    )
    add_case(
        "attested by another, beside sixteen",
        "each has sixteen",
        "ok",
        make_attestation("bert", about=make_bytes("x", 20)),
        fixture=full,
    )
    add_case("forged attestation", "one bit is flipped", "bad_signature", flip_bit(make_attestation(), 0))
    add_case("no attestations", "at least one", "out_of_range")
    return vectors


def build_membership_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(
        kind: str, name: str, description: str, expect: str, by: str = "anna", slot: int = 100, **options: Any
    ) -> None:
        fields: dict[str, dict[str, Any]] = {"leave": {"reason": ""}, "return": {"nonce": make_bytes("return", 16)}}
        extra_fields = fields.get(kind, {})
        data = COOP.sign_statement(kind, by, {"slot": slot, **extra_fields})
        if options.pop("forged", False):
            data = flip_bit(data, 0)
        add_block_vector(
            vectors, f"{kind}: {name}", description, [{"kind": kind, "statement": data}], expect, **options
        )

    add_case("leave", "a founder", "gives notice", "ok")
    add_case(
        "leave", "without a notice period", "the roster entry remains", "ok", fixture=BASE_STATE.with_policy(leave_ms=0)
    )
    leaving = BASE_STATE.with_changes(departures={make_member_id("anna"): AT_MS + 1})
    add_case("reactivate", "after giving notice", "cancels it", "ok", fixture=leaving)
    everyone = BASE_STATE.with_changes(departures=dict.fromkeys(BASE_STATE.state.members, AT_MS))
    add_block_vector(vectors, "all notices are due", "the last voter stays", [], fixture=everyone)
    suspended = BASE_STATE.with_changes(
        replace(BASE_STATE.state.members[make_member_id("bert")], suspended_until_ms=AT_MS + 1)
    )
    add_case(
        "leave", "suspended", "the suspension ends with it", "ok", "bert", fixture=suspended.with_policy(leave_ms=0)
    )
    add_case("leave", "associate", "any member of the co-op", "ok", "emil")
    add_case("leave", "already left", "does not belong to the co-op", "not_member", "hugo")
    single_voter = StateFixture(VectorCoop(("anna",))).with_changes(make_member_entry("emil", ASSOCIATE))
    last = {
        "kind": "leave",
        "statement": single_voter.coop.sign_statement("leave", "anna", {"slot": 100, "reason": ""}),
    }
    add_block_vector(
        vectors, "leave: the last", "nobody could write blocks", [last], "bad_action", fixture=single_voter
    )
    add_case("reactivate", "dormant", "has a vote again", "ok", "fred")
    add_case("reactivate", "active", "is not dormant", "bad_action")
    add_case("reactivate", "newcomer", "is not dormant", "bad_action", "gina")
    add_case("reactivate", "signed before dormancy", "slot 49, dormant since 50", "bad_action", "fred", 49)
    add_case("reactivate", "signed in the slot of dormancy", "slot 50", "ok", "fred", 50)
    add_case("return", "a teller", "the block is later than the statement", "ok")
    add_case("return", "names the block itself", "a future block", "bad_action", slot=101)
    add_case("return", "stranger", "no member", "not_member", "jane")
    add_case("return", "forged", "one bit is flipped", "bad_signature", forged=True)
    renewed = BASE_STATE.with_changes(replace(BASE_STATE.state.members[make_member_id("anna")], epoch=1))
    add_case("leave", "by an old key", "a thief may have it", "epoch_not_fenced", fixture=renewed)
    other = {"kind": "reactivate", "statement": COOP.sign_statement("leave", "fred", {"slot": 100, "reason": ""})}
    add_block_vector(vectors, "reactivate: wrong kind", "a leave", [other], "unknown_kind")
    return vectors


def build_rename_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    history = tuple(NameEntry(f"Mill {slot}", slot, AT_MS - 1_000 + slot) for slot in (10, 20, 30, 40))
    named = BASE_STATE.with_changes(names={make_member_id("anna"): history})

    def add_case(case: str, description: str, expect: str, author: str = "anna", **changes: Any) -> None:
        data = COOP.sign_statement("rename", author, {"slot": 100, "name": "Valley Mill", **changes})
        action = {"kind": "rename", "statement": flip_bit(data, 0) if expect == "bad_signature" else data}
        add_block_vector(vectors, f"rename: {case}", description, [action], expect, fixture=named)

    add_case("first name", "a founder whom the genesis does not name", "ok", "bert")
    add_case("fifth name", "the oldest is dropped", "ok")
    add_case("another member's name", "blocks do not compare names", "ok", "bert", name="Mill 40")
    add_case("unchanged", "it is the current name", "bad_action", name="Mill 40")
    add_case("signed in the slot of the last name", "slot 40", "ok", slot=40)
    add_case("replayed", "slot 39, renamed in 40", "bad_action", slot=39)
    add_case("names the block itself", "a future block", "bad_action", slot=101)
    add_case("former member", "does not belong to the co-op", "not_member", "hugo")
    add_case("forged", "one bit is flipped", "bad_signature")
    return vectors


def build_key_change_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    anna = make_identity("anna")
    first_change = make_key_change("anna", anna, "anna rotation 2")
    second_change = make_key_change("anna", first_change, "anna rotation 1", seq=2, epoch=2)

    def add_case(name: str, description: str, expect: str, *log: bytes, who: str = "anna", **options: Any) -> None:
        add_block_vector(
            vectors,
            name,
            description,
            [{"kind": "key", "member": make_member_id(who), "log": list(log)}],
            expect,
            **options,
        )

    add_case("key change", "recorded", "ok", first_change)
    add_case("two key changes", "the last is recorded", "ok", first_change, second_change)
    add_case("key change without the one before", "a gap", "not_successor", second_change)
    add_case("key change by a non-member", "requires a vote", "needs_vote", make_key_change("anna", anna, "thief"))
    add_case(
        "key change without a later epoch",
        "it stays",
        "epoch_not_fenced",
        make_key_change("anna", anna, "anna rotation 1", epoch=0),
    )
    add_case("key change of an applicant", "not on the roster", "not_member", first_change, who="jane")
    add_case("key change of another", "another log", "not_successor", first_change, who="bert")
    recovery = make_key_change("anna", anna, "anna paper", epoch=10**9, next=make_bytes("next sheet", 32))
    reused = make_key_change("anna", anna, "anna paper", epoch=2 * 10**9)
    leaving = BASE_STATE.with_changes(departures={make_member_id("anna"): AT_MS + DAY_MS})
    changes = [
        {"kind": "key", "member": make_member_id("anna"), "log": [data]} for data in (first_change, recovery, reused)
    ]
    add_block_vector(vectors, "recovery after a recorded theft", "also cancels a notice", changes[:2], fixture=leaving)
    add_block_vector(vectors, "recovery with a replaced sheet", "overrides nothing", changes, "not_successor")
    add_case("nine key changes", "eight at most", "out_of_range", *[first_change] * 9)
    statement = COOP.sign_statement("return", "anna", {"slot": 100, "nonce": make_bytes("return", 16)}, epoch=1, key=1)
    actions = [
        {"kind": "key", "member": make_member_id("anna"), "log": [first_change]},
        {"kind": "return", "statement": statement},
    ]
    add_block_vector(vectors, "key change, then a statement by the new key", "the block brings the key", actions)
    add_block_vector(
        vectors, "statement by the new key before its change", "not known yet", actions[::-1], "bad_signature"
    )
    return vectors


def build_presence_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    bert = BASE_STATE.state.members[make_member_id("bert")]

    def add_case(name: str, description: str, expect: str, action: dict[str, Any], **changes: Any) -> None:
        fixture = BASE_STATE.with_changes(replace(bert, **changes))
        add_block_vector(vectors, f"{action['kind']}: {name}", description, [action], expect, fixture=fixture)

    def make_ready(until_ms: int = AT_MS) -> dict[str, Any]:
        return {"kind": "ready", "statement": COOP.sign_statement("ready", "bert", {"slot": 99, "until_ms": until_ms})}

    def make_silent(*names: str, dormant: bool = False) -> dict[str, Any]:
        return {"kind": "silent", "members": list(map(make_member_id, names)), "dormant": dormant}

    ready = make_ready()
    dormant = {"status": "dormant", "ready_ms": None}
    add_case("an active member", "becomes a teller", "ok", ready, ready_ms=None)
    add_case("recorded already", "has no effect", "bad_action", ready)
    add_case("expired", "by a millisecond", "bad_action", make_ready(AT_MS - 1), ready_ms=None)
    add_case("replayed", "the member was silent since", "bad_action", ready, ready_ms=None, since_slot=100)
    add_case("an associate", "cannot be a teller", "bad_action", ready, status="associate", ready_ms=None)
    add_case("a dormant member", "is reactivated", "ok", ready, **dormant, absent_since_ms=AT_MS - 180 * DAY_MS + 1)
    add_case("a non-voter", "stays dormant", "bad_action", ready, **dormant, absent_since_ms=AT_MS - 180 * DAY_MS)
    for days, action in ((7, make_silent("bert")), (30, make_silent("bert", dormant=True))):
        add_case(f"{days} days after readiness", "the default period", "ok", action, ready_ms=AT_MS - days * DAY_MS)
        add_case(f"within {days} days", "by a millisecond", "bad_action", action, ready_ms=AT_MS - days * DAY_MS + 1)
        add_case(f"{days} days, recorded already", "has no effect", "bad_action", action, **dormant)
    never_ready = {"ready_ms": None, "since_ms": AT_MS - 30 * DAY_MS}
    add_case("never ready", "counts from admission", "ok", make_silent("bert", dormant=True), **never_ready)
    add_case("a former member", "no member", "not_member", make_silent("hugo"))
    everybody = {**make_silent(), "members": sorted(BASE_STATE.state.members.teller_candidates)}
    add_case("every candidate", "no teller would remain", "bad_action", everybody)
    return vectors


def build_evidence_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def make_vote(kind: str, page: str = "one", slot: int = 90, by: str = "bert", teller_epoch: int = 0) -> bytes:
        fields: dict[str, Any] = {"teller_epoch": teller_epoch, "slot": slot}
        return COOP.sign_statement(kind, by, fields if kind == "skip" else {**fields, "block": make_bytes(page, 32)})

    def make_block_proposal(time_ms: int, slot: int = 90) -> bytes:
        fields = {"teller_epoch": 0, "slot": slot, "parent": make_bytes("p", 32), "time_ms": time_ms, "actions": []}
        return COOP.sign_statement("block", "bert", {**fields, "state": make_bytes("s", 32)})

    def add_case(
        name: str, description: str, expect: str, first_statement: bytes, second_statement: bytes, **options: Any
    ) -> None:
        add_block_vector(
            vectors,
            f"evidence: {name}",
            description,
            [{"kind": "evidence", "first": first_statement, "second": second_statement}],
            expect,
            **options,
        )

    accepts = make_vote("accept"), make_vote("accept", "two")
    elected = BASE_STATE.with_changes(
        elected=(make_member_id("bert"), make_member_id("anna")), elected_until_ms=AT_MS + 9
    )
    add_case("two accepts", "of one slot", "ok", *accepts)
    add_case("two accepts of an elected teller", "the teller loses the seat", "ok", *accepts, fixture=elected)
    add_case("two block proposals", "of one slot", "ok", make_block_proposal(1), make_block_proposal(2))
    add_case("two finals", "of one slot", "ok", make_vote("final"), make_vote("final", "two"))
    add_case("skip and final", "a teller that signs final does not skip", "ok", make_vote("skip"), make_vote("final"))
    add_case("final and skip", "in either order", "ok", make_vote("final"), make_vote("skip"))
    add_case("accept and skip", "honest tellers do so", "bad_action", make_vote("accept"), make_vote("skip"))
    add_case(
        "accept and final", "of two blocks: another kind", "bad_action", make_vote("accept"), make_vote("final", "two")
    )
    add_case("one accept twice", "no contradiction", "bad_action", accepts[0], accepts[0])
    add_case("two slots", "no contradiction", "bad_action", make_vote("accept"), make_vote("accept", "two", 91))
    add_case(
        "two terms", "no contradiction", "bad_action", make_vote("accept"), make_vote("accept", "two", teller_epoch=1)
    )
    add_case(
        "two tellers", "no contradiction", "bad_action", make_vote("accept"), make_vote("accept", "two", by="cleo")
    )
    add_case(
        "of the block's slot",
        "the latest that there can be",
        "ok",
        make_vote("skip", slot=101),
        make_vote("final", slot=101),
    )
    add_case(
        "of a future slot",
        "it would block other evidence",
        "bad_action",
        make_vote("skip", slot=102),
        make_vote("final", slot=102),
    )
    guilty = BASE_STATE.with_changes(replace(BASE_STATE.state.members[make_member_id("bert")], fault_slot=90))
    add_case("recorded already", "of the same slot", "bad_action", *accepts, fixture=guilty)
    call, first, second, elsewhere = (
        COOP.sign_statement("reconvene", "bert", {"parent": parent * 32, "updated_at_ms": 1, "group": group * 32})
        for parent, group in ((b"p", b""), (b"p", b"a"), (b"p", b"b"), (b"q", b"c"))
    )
    add_case("two confirmations", "of different groups", "ok", first, second)
    add_case("two confirmations, recorded already", "only a first offense", "bad_action", first, second, fixture=guilty)
    add_case("call and confirmation", "honest members sign both", "bad_action", call, first)
    add_case("confirmations for two blocks", "no contradiction", "bad_action", first, elsewhere)
    add_case("forged", "one bit of the second is flipped", "bad_signature", accepts[0], flip_bit(accepts[1], 0))
    add_case(
        "of a former member", "no member", "not_member", make_vote("skip", by="hugo"), make_vote("final", by="hugo")
    )
    add_case(
        "two proposals",
        "not consensus statements",
        "bad_action",
        *[COOP.sign_statement("second", "bert", {"proposal": make_bytes(label, 32)}) for label in "ab"],
    )
    return vectors


def build_expiry_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    gina = BASE_STATE.state.members[make_member_id("gina")]
    waited_ms = gina.since_ms + 30 * DAY_MS

    def add_case(name: str, description: str, at_ms: int, fixture: StateFixture = BASE_STATE) -> None:
        add_block_vector(vectors, name, description, [], fixture=fixture, at_ms=at_ms)

    add_case("nothing is due", "an empty block", AT_MS)
    add_case("newcomer, a millisecond too early", "still waits", waited_ms - 1)
    add_case("newcomer has waited", "has a vote, and is a teller", waited_ms)
    young = StateFixture(VectorCoop(("anna",), time_ms=NOW_MS - 2 * DAY_MS)).with_changes(gina)
    add_case("newcomer of a young co-op", "the wait is capped at the age of the co-op", NOW_MS, young)
    suspended = BASE_STATE.with_changes(
        replace(BASE_STATE.state.members[make_member_id("bert")], suspended_until_ms=AT_MS)
    )
    add_case("suspended, a millisecond too early", "still", AT_MS - 1, suspended)
    add_case("suspension is over", "at its last moment", AT_MS, suspended)
    holders = (
        (make_member_id("anna"), AT_MS),
        (make_member_id("bert"), AT_MS + 1),
        (make_member_id("hugo"), AT_MS + 1),
    )
    board = BASE_STATE.with_changes(
        offices={"board": tuple(sorted(holders)), "chair": ((make_member_id("anna"), AT_MS),)}
    )
    add_case("terms are over", "and one holder has left the co-op", AT_MS, board)
    elected = BASE_STATE.with_changes(elected=(make_member_id("bert"), make_member_id("anna")), elected_until_ms=AT_MS)
    add_case("term of the tellers, a millisecond too early", "they stay", AT_MS - 1, elected)
    add_case("term of the tellers is over", "none is elected any more", AT_MS, elected)
    attestations = (
        AttestationEntry(make_member_id("anna"), AT_MS),
        AttestationEntry(make_member_id("bert"), AT_MS + 1),
    )
    jane = {(make_member_id("jane"), "local"): attestations, (make_member_id("jane"), "fair"): attestations[:1]}
    add_case("attestations have expired", "and one has not", AT_MS, BASE_STATE.with_changes(attested=jane))
    return vectors


def build_action_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    add_block_vector(vectors, "unknown action", "poem", [{"kind": "poem"}], "bad_action")
    add_block_vector(vectors, "action without a name", "no action", [{}], "bad_action")
    add_block_vector(vectors, "action with a number for a name", "no action", [{"kind": 1}], "bad_action")
    add_block_vector(vectors, "65 actions", "one too many", [{}] * 65, "out_of_range")
    generators = (
        build_admission_vectors,
        build_attestation_vectors,
        build_rename_vectors,
        build_key_change_vectors,
        build_membership_vectors,
        build_presence_vectors,
        build_evidence_vectors,
        build_expiry_vectors,
    )
    return [*vectors, *(entry for generator in generators for entry in generator())]
