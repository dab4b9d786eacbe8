"""Vector adapters for the cryptography of secret ballots."""

from __future__ import annotations

from coopnode.protocol.crypto.belenios import key_generation, tally
from coopnode.protocol.crypto.belenios.ballots import BallotOwner, check_ballot
from coopnode.protocol.crypto.belenios.election import Election, Question
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex


def op_key_generation(inputs: VectorInput) -> VectorOutput:
    keys, commitments, dealings = (tuple(map(unhex, inputs[name])) for name in ("keys", "commitments", "dealings"))
    for message in keys:
        key_generation.check_trustee_keys(message)
    ceremony = key_generation.KeyCeremony(unhex(inputs["coop"]), unhex(inputs["poll"]), inputs["round"], keys)
    for index, message in enumerate(commitments):
        key_generation.check_commitment(ceremony, index, message)
    for index, message in enumerate(dealings):
        key_generation.check_dealing(ceremony, index, message, commitments)
    if "complaint" in inputs:
        index, complaint = inputs["complaint"]
        return {"dealer": key_generation.check_complaint(ceremony, index, unhex(complaint), dealings)}
    for index, message in enumerate(map(unhex, inputs["verification_keys"])):
        key_generation.check_verification_key(ceremony, index, message, dealings)
    return {"election_key": key_generation.derive_election_key(ceremony, dealings).hex()}


def op_encrypted_tally(inputs: VectorInput) -> VectorOutput:
    question = Question(tuple(inputs["answers"]), inputs["approval"])
    election = Election(unhex(inputs["coop"]), unhex(inputs["poll"]), question, unhex(inputs["election_key"]))
    ballots = []
    partials = {}
    for member, epoch, revision, data in inputs["ballots"]:
        check_ballot(election, BallotOwner(unhex(member), epoch, revision), unhex(data))
        ballots.append(unhex(data))
    encrypted_sum = tally.sum_ballots(question, ballots)
    for index, key, data in inputs["partials"]:
        tally.check_partial_decryption(election, encrypted_sum, unhex(key), unhex(data))
        partials[index] = unhex(data)
    totals = tally.decrypt_totals(question, encrypted_sum, partials, len(ballots)) if partials else None
    return {
        "fingerprint": election.fingerprint,
        "sum": encrypted_sum.hex(),
        "totals": totals and [totals.abstentions, *totals.counts],
    }
