"""CPU time of the cryptography for secret ballots, beside the scalar multiplications that dominate it."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator

from nacl import bindings

from benchmarks.results import BenchmarkResult
from coopnode.common.parallel import check_in_parallel
from coopnode.protocol.crypto.belenios import key_generation as dkg
from coopnode.protocol.crypto.belenios import tally
from coopnode.protocol.crypto.belenios.ballots import check_ballot
from coopnode.protocol.crypto.belenios.election import (
    Question,
    make_approval_question,
    make_histogram_question,
    make_yes_no_question,
)
from coopnode.protocol.limits import MAX_OPTIONS, MAX_TELLERS
from tests.support.belenios import cast_ballot, generate_trustees, make_owner

BALLOTS = 1_000
QUESTIONS = {
    "yes/no": make_yes_no_question(),
    "approval, 8 options": make_approval_question([str(number) for number in range(8)]),
    "histogram, 31 values": make_histogram_question(range(31)),
    f"approval, {MAX_OPTIONS} options": make_approval_question([str(number) for number in range(MAX_OPTIONS)]),
}


def benchmark_secret_ballots() -> Iterator[BenchmarkResult]:
    """Targets: 50 ms to make a ballot; 30 s to verify and tally 1,000; 30 s for key generation with 13 trustees."""
    yield measure_key_generation()
    for name, question in QUESTIONS.items():
        yield from measure_election(name, question)


def measure_multiplication_s(repetitions: int = 2_000) -> float:
    """Return the CPU time of libsodium's multiplication of an arbitrary point."""
    scalar = bytes(range(31)) + b"\x0f"
    point = bindings.crypto_scalarmult_ed25519_base_noclamp(scalar)
    started = time.process_time()
    for _ in range(repetitions):
        bindings.crypto_scalarmult_ed25519_noclamp(scalar, point)
    return (time.process_time() - started) / repetitions


def measure_key_generation() -> BenchmarkResult:
    """Measure one trustee making its four messages and checking everybody's."""
    trustees = generate_trustees(MAX_TELLERS)
    transcript = trustees.transcript
    ceremony = trustees.transcript.ceremony
    seed = trustees.seeds[-1]
    own_index = MAX_TELLERS - 1
    started = time.process_time()
    dkg.make_trustee_keys(seed)
    dkg.make_commitment(ceremony, own_index, seed)
    dkg.make_dealing(ceremony, own_index, seed, transcript.commitments)
    assert dkg.find_complaint(ceremony, own_index, seed, transcript.dealings) is None
    dkg.make_verification_key(ceremony, own_index, seed, transcript.dealings)
    for index in range(MAX_TELLERS):
        dkg.check_trustee_keys(ceremony.trustee_keys[index])
        dkg.check_commitment(ceremony, index, transcript.commitments[index])
        dkg.check_dealing(ceremony, index, transcript.dealings[index], transcript.commitments)
        dkg.check_verification_key(ceremony, index, transcript.verification_keys[index], transcript.dealings)
    elapsed_ms = (time.process_time() - started) * 1000
    baseline = measure_multiplication_s() * 1000
    params = {"trustees": MAX_TELLERS}
    return BenchmarkResult("key generation, per node", elapsed_ms, "ms", baseline, "one multiplication", params)


def measure_election(name: str, question: Question) -> Iterator[BenchmarkResult]:
    """Measure making ballots, then everything that a trustee does with them up to the totals."""
    trustees = generate_trustees(MAX_TELLERS)
    election = trustees.open_election(question)
    threshold = trustees.transcript.ceremony.threshold
    answers = len(question.answers)
    started = time.process_time()
    ballots = [cast_ballot(election, voter, [voter % answers]) for voter in range(BALLOTS)]
    making_ms = (time.process_time() - started) / BALLOTS * 1000
    multiplication_s = measure_multiplication_s()
    params = {"bytes": len(ballots[0])}
    yield BenchmarkResult(
        f"{name}: make a ballot", making_ms, "ms", multiplication_s * 1000, "one multiplication", params
    )

    others = trustees.decrypt(election, tally.sum_ballots(question, ballots), range(1, threshold))
    started = time.process_time()
    started_wall = time.perf_counter()
    check_in_parallel(lambda voter: check_ballot(election, make_owner(voter), ballots[voter]), range(BALLOTS))
    encrypted_sum = tally.sum_ballots(question, ballots)
    partials = others | trustees.decrypt(election, encrypted_sum, [0])
    for index, partial in partials.items():
        tally.check_partial_decryption(election, encrypted_sum, trustees.transcript.verification_keys[index], partial)
    totals = tally.decrypt_totals(question, encrypted_sum, partials, BALLOTS)
    elapsed_s = time.process_time() - started
    wall_s = time.perf_counter() - started_wall
    assert totals.counts == tuple(len(range(answer, BALLOTS, answers)) for answer in range(answers))

    # Each claim of a disjunction needs three multiplications of an arbitrary point, and each of two signatures one.
    claims = 2 * question.ciphertext_count + (answers + 4 if question.is_approval else 1)
    multiplications = BALLOTS * (3 * claims + 2)
    baseline = multiplications * (multiplication_s + measure_multiplication_s()) / 2
    params = {"ballots": BALLOTS, "multiplications": multiplications}
    yield BenchmarkResult(f"{name}: verify and tally", elapsed_s, "s", baseline, "bare multiplications", params)
    params = {"ballots": BALLOTS, "cores": os.cpu_count() or 1}
    yield BenchmarkResult(f"{name}: verify and tally, wall time", wall_s, "s", elapsed_s, "CPU time", params)
