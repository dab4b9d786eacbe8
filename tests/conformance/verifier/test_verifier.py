"""Run the browser verifier, an independent implementation of the specification, under Node.js.

Both WebCrypto and the verifier's fallback signature code are tested.
"""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from coopnode.protocol.governance import reconvene
from coopnode.protocol.messaging.messages import make_party_id
from tests.conformance.verifier.scripts import CRYPTO_BACKENDS, HERE, run_script
from tests.node.state.consensus.stored_chain import create_chain
from tests.protocol.builders import make_member
from tests.protocol.goal_rooms.testimonials import ANNA, BERT, make_proof, make_testimonial
from tests.protocol.governance.recording_coop import make_chain
from tests.protocol.offer_cases import OfferCase, offer_cases

__all__ = ["create_chain"]


VECTORS = HERE.parents[2] / "protocol" / "vectors"


"""Fixture that builds stored chains and their state proofs."""


@cache
def run_vectors(backend: str) -> Any:
    return run_script("run_vectors.mjs", backend, str(VECTORS))


MIN_VECTOR_COUNTS = {
    "encoding": {"decode": 78},
    "state_proofs": {"state_proof": 30},
    "heads": {"head_decode": 28, "head_supersedes": 7, "head_tie": 2, "head_time": 3},
    "identity": {"identity_decode": 23, "identity_successor": 7, "identity_resolve": 25, "head_verify": 10},
    "keys": {"verify": 35},
    "chain": {"genesis": 49},
    "proofs": {"proof": 26, "record_bundle": 17},
    "records": {"record": 127},
    "signing": {"signed": 52},
    "statements": {"statement_decode": 14},
    "trie": {"trie": 7, "state": 2},
}
"""File -> operation -> minimum number of vectors run, so that none is silently skipped."""


@pytest.mark.parametrize("backend", CRYPTO_BACKENDS)
@pytest.mark.parametrize("file", MIN_VECTOR_COUNTS)
def test_verifier_passes_vectors(file: str, backend: str) -> None:
    report = run_vectors(backend)[file]
    assert report["failed"] == []
    assert report["native"] is (backend == "webcrypto")
    assert {
        op: report["ops"].get(op, 0) >= minimum for op, minimum in MIN_VECTOR_COUNTS[file].items()
    } == dict.fromkeys(MIN_VECTOR_COUNTS[file], True)


@cache
def run_listing_proofs(backend: str) -> Any:
    offers = [{"data": case.data.hex(), "coop": case.coop_id.hex()} for case in offer_cases()]
    return run_script("run_offers.mjs", backend, stdin=json.dumps(offers))


@pytest.mark.parametrize("backend", CRYPTO_BACKENDS)
@pytest.mark.parametrize("case", offer_cases(), ids=lambda case: case.name)
def test_verifier_agrees_on_listing_proofs(case: OfferCase, backend: str) -> None:
    result = run_listing_proofs(backend)[offer_cases().index(case)]
    assert result["verdict"] == (case.expect.value if case.expect else "yes")
    assert result["status"] == ("no" if case.expect or case.name == "no such article" else "yes")


@pytest.mark.parametrize("backend", CRYPTO_BACKENDS)
def test_verifier_agrees_on_testimonials(backend: str) -> None:
    chain = make_chain(3, 1)
    chain.commit_block()
    good = make_testimonial(coop_id=chain.coop_id)
    by_guest = make_testimonial(coop_id=chain.coop_id, buyer=make_party_id(ANNA.member_id, 1), text="", metrics=[])
    examples = [
        (make_proof(chain, good), "yes"),
        (make_proof(chain, by_guest), "yes"),
        (make_proof(chain, make_testimonial(BERT, chain.coop_id)), "bad_signature"),
        (make_proof(chain, good, BERT), "proof_mismatch"),
        (make_proof(chain, good)[:-1], "truncated"),
    ]
    rows = [{"data": data.hex(), "coop": chain.coop_id.hex()} for data, _ in examples]
    results = run_script("run_offers.mjs", backend, stdin=json.dumps(rows))
    assert [result["verdict"] for result in results] == [expected for _, expected in examples]
    assert [result["status"] for result in results] == ["yes", "yes", "no", "no", "no"]
    shown = results[0]["offer"]
    guest = results[1]
    assert (shown["title"], shown["price"]) == ("\u2068Half the energy bill\u2069", "Reached")
    assert "Electricity: 900 → 430.5 kWh" in shown["stock"]
    assert guest["checks"][0]["text"].startswith(f"A guest of member {ANNA.member_id.hex()[:12]} signed this on")


def test_verifier_accepts_state_proofs_after_reconvening(tmp_path: Path, create_chain: Any) -> None:
    chain = create_chain(5)
    vectors: list[dict[str, Any]] = []

    def add_vector() -> None:
        expected = {"slot": chain.check().slot, "time_ms": chain.state.time_ms}
        inputs = {"data": chain.build_proof().hex(), "coop": chain.coop_id.hex()}
        vectors.append({"name": str(len(vectors)), "op": "state_proof", "in": inputs, "expect": "ok", "out": expected})

    chain.commit_block()
    add_vector()
    for remaining in (chain.members[:4], chain.members[:3]):
        before = chain.state
        calls = chain.make_confirmations(remaining)
        chain.advance_clock(30)
        chain.state = reconvene.apply_calls(before, calls, chain.now_ms, chain.identities.get)
        block = chain.make_block()
        chain.state = before
        chain.apply_certificate(chain.make_certificate(block, signers=remaining, calls=calls))
        add_vector()
        chain.commit_block()
        add_vector()
    chain.admit(make_member(9))
    add_vector()
    (tmp_path / "state_proofs.json").write_text(json.dumps({"vectors": vectors}), "utf-8")
    report = run_script("run_vectors.mjs", "webcrypto", str(tmp_path))["state_proofs"]
    assert (report["failed"], report["ops"]) == ([], {"state_proof": 6})
