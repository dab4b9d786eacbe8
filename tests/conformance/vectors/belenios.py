"""Vectors for the cryptography of secret ballots."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from coopnode.protocol.crypto.belenios import group
from coopnode.protocol.crypto.belenios.election import (
    Election,
    make_approval_question,
    make_histogram_question,
    make_yes_no_question,
)
from coopnode.protocol.crypto.belenios.tally import sum_ballots
from tests.conformance.vectors.builders import PROBLEMS, Vector, flip_bit, make_vector, to_hex_list
from tests.support import belenios_attacks as attacks
from tests.support.belenios import COOP_ID, POLL_ID, cast_ballot, generate_trustees, make_owner

IDS = {"coop": COOP_ID.hex(), "poll": POLL_ID.hex()}


def build_belenios_vectors() -> list[Vector]:
    return [*build_key_generation_vectors(), *build_ballot_vectors(), *build_decryption_vectors()]


def build_key_generation_vectors() -> list[Vector]:
    trustees = generate_trustees(3)
    transcript = trustees.transcript
    messages = {
        "keys": to_hex_list(transcript.ceremony.trustee_keys),
        "commitments": to_hex_list(transcript.commitments),
        "dealings": to_hex_list(transcript.dealings),
        "verification_keys": to_hex_list(transcript.verification_keys),
    }

    def make(name: str, what: str, expect: str, **changes: Any) -> Vector:
        return make_vector(name, what, "key_generation", expect, **{**IDS, "round": 0, **messages, **changes})

    def change(name: str, what: str, expect: str, step: str, first: bytes) -> Vector:
        return make(name, what, expect, **{step: [first.hex(), *messages[step][1:]]})

    commitment = transcript.commitments[0]
    dealing = transcript.dealings[0]
    key = transcript.verification_keys[0]
    spoiled = to_hex_list(attacks.spoil_share(trustees, 1, 2))
    complaint = attacks.forge_complaint(trustees, 1, 2)
    mismatch = "proof_mismatch"
    return [
        make("three trustees", "any two can decrypt", "ok"),
        make("other round", "messages cannot be replayed", mismatch, round=1),
        change("identity as a key", "everyone knows its secret", "bad_key", "keys", group.IDENTITY * 2),
        change("unsigned certificate", "altered signature", mismatch, "commitments", flip_bit(commitment, 32)),
        change("other polynomial", "not the one committed to", mismatch, "commitments", flip_bit(commitment, 0)),
        change("unproved ephemeral key", "it could be a copy", mismatch, "dealings", flip_bit(dealing, 224)),
        change("short dealing", "a share is missing", "wrong_shape", "dealings", dealing[:-32]),
        change("unproved verification key", "altered proof", mismatch, "verification_keys", flip_bit(key, 32)),
        make("complaint", "trustee 1 sent a wrong share", "ok", dealings=spoiled, complaint=[2, complaint.hex()]),
        make("false complaint", "the share is right", mismatch, complaint=[2, complaint.hex()]),
        make("complaint about nobody", "dealer 3 of 3", "out_of_range", complaint=[2, "03" + complaint[1:].hex()]),
    ]


def make_tally_vector(
    name: str,
    what: str,
    expect: str,
    election: Election,
    ballots: Sequence[bytes],
    partials: Mapping[int, bytes] | None = None,
) -> Vector:
    owners = [make_owner(voter) for voter in range(len(ballots))]
    keys = generate_trustees(3).transcript.verification_keys
    return make_vector(
        name,
        what,
        "encrypted_tally",
        expect,
        **IDS,
        election_key=election.public_key.hex(),
        answers=list(election.question.answers),
        approval=election.question.is_approval,
        ballots=[
            [owner.member_id.hex(), owner.epoch, owner.revision, ballot.hex()]
            for owner, ballot in zip(owners, ballots, strict=True)
        ],
        partials=[[index, keys[index][:32].hex(), partial.hex()] for index, partial in (partials or {}).items()],
    )


def build_ballot_vectors() -> list[Vector]:
    yes_no = generate_trustees(3).open_election(make_yes_no_question())
    approval = generate_trustees(3).open_election(make_approval_question(["Zoë"]))
    ballot = cast_ballot(yes_no, 0, [0])
    torsion = attacks.replace_bytes(ballot, 32, group.add(ballot[32:64], attacks.ORDER_TWO_POINT))
    mismatch = "proof_mismatch"
    cases = [
        ("another's ballot", "the owner proof names them", mismatch, yes_no, cast_ballot(yes_no, 1, [0])),
        ("other revision", "the owner proof names it", mismatch, yes_no, cast_ballot(yes_no, 0, [0], revision=2)),
        ("copied ciphertexts", "under a new credential", mismatch, yes_no, attacks.reseal_ballot(yes_no, ballot)),
        ("negative vote", "2 and -1 add up to 1", mismatch, yes_no, attacks.forge_ballot(yes_no, [0, 2, -1])),
        ("yes and no", "two answers", mismatch, yes_no, attacks.forge_ballot(yes_no, [0, 1, 1])),
        ("abstains and approves", "not both", mismatch, approval, attacks.forge_ballot(approval, [1, 1])),
        (
            "randomness cancels",
            "the sum has the identity",
            "ok",
            yes_no,
            attacks.forge_ballot(yes_no, [0, 1, 0], [1, 2, -3]),
        ),
        (
            "no randomness",
            "alpha is the identity",
            "bad_key",
            yes_no,
            attacks.forge_ballot(yes_no, [0, 1, 0], [1, 0, 2]),
        ),
        ("mixed order", "alpha has order 2q", "bad_key", yes_no, attacks.reseal_ballot(yes_no, torsion)),
        ("unreduced scalar", "q is added", "not_canonical", yes_no, attacks.add_order_to_scalar(ballot, 768)),
        ("trailing byte", "ballots have a fixed size", "wrong_shape", yes_no, ballot + b"\0"),
    ]
    return [make_tally_vector(name, what, expect, election, [data]) for name, what, expect, election, data in cases]


def build_decryption_vectors() -> list[Vector]:
    trustees = generate_trustees(3)
    yes_no = trustees.open_election(make_yes_no_question())

    def make(name: str, election: Election, choices: list[Collection[int] | None], totals: list[int]) -> Vector:
        ballots = [cast_ballot(election, voter, choice) for voter, choice in enumerate(choices)]
        partials = trustees.decrypt(election, sum_ballots(election.question, ballots), [0, 2])
        vector = make_tally_vector(name, f"choices {choices}; None abstains", "ok", election, ballots, partials)
        if vector["out"]["totals"] != totals:
            PROBLEMS.append(f"{name}: the totals are not {totals}")
        return vector

    ballots = [cast_ballot(yes_no, 0, [0])]
    encrypted_sum = sum_ballots(yes_no.question, ballots)
    one_partial = trustees.decrypt(yes_no, encrypted_sum, [0])
    forged = {**one_partial, 1: attacks.forge_decryption_factor(yes_no, encrypted_sum, trustees.get_key_share(1))}
    return [
        make("yes/no", yes_no, [[0], None, [0]], [1, 2, 0]),
        make(
            "approval", trustees.open_election(make_approval_question(["Zoë", 'A "B"'])), [[0, 1], [], None], [1, 1, 1]
        ),
        make("histogram", trustees.open_election(make_histogram_question([0, 50, 100])), [[2]], [0, 0, 0, 1]),
        make("no ballots", yes_no, [], [0, 0, 0]),
        make_tally_vector("one trustee", "two are needed", "decryption_failed", yes_no, ballots, one_partial),
        make_tally_vector("fitted factor", "only the binding proof fails", "proof_mismatch", yes_no, ballots, forged),
    ]
