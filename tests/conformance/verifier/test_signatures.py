"""Tests that the browser verifier and the node give the same verdict on every signature.

Ed25519 libraries disagree on low-order keys, S beyond the group order and non-canonical points. The cases are published
vectors and random recombinations of their parts.
"""

from __future__ import annotations

import json
from pathlib import Path
from random import Random
from typing import Any

import pytest

from coopnode.protocol.crypto import keys
from coopnode.protocol.errors import ProtocolError
from tests.conformance.verifier.scripts import CRYPTO_BACKENDS, run_script
from tests.protocol.crypto.ed25519_vectors import (
    LOW_ORDER,
    NOT_CANONICAL,
    VECTORS,
    encode_little_endian,
    load_published_vectors,
)

KEY_VECTORS_FILE = Path(__file__).parents[3] / "protocol" / "vectors" / "keys.json"
SignatureCase = tuple[str, str, str]


def load_known_cases() -> list[SignatureCase]:
    """Return (public key, signature, message) for all available vectors."""
    own_cases = [
        tuple(vector["in"][name] for name in ("public", "signature", "message")) for vector in _load_own_vectors()
    ]
    return [*own_cases, *load_published_vectors().values()] if VECTORS.is_dir() else own_cases


def generate_mixed_cases(number: int) -> list[SignatureCase]:
    """Return random combinations of signature halves, keys and edge-case points."""
    random = Random(7)
    cases = [case for case in load_known_cases() if len(case[0]) == 64 and len(case[1]) == 128]
    points = [encode_little_endian(y, sign).hex() for y in (*LOW_ORDER, *NOT_CANONICAL) for sign in (0, 1)]
    generated = []
    for _ in range(number):
        (public, signature, message) = random.choice(cases)
        other = random.choice(cases)
        r = signature[:64]
        s = int.from_bytes(bytes.fromhex(signature[64:]), "little")
        match random.randrange(5):
            case 0:
                public = random.choice((other[0], random.choice(points)))
            case 1:
                r = random.choice((other[1][:64], random.choice(points)))
            case 2:
                s = (
                    random.choice((s + keys.GROUP_ORDER, keys.GROUP_ORDER - s, 0, keys.GROUP_ORDER, 2**256 - 1))
                    % 2**256
                )
            case 3:
                r = random.choice(points)
                public = random.choice(points)
        generated.append((public, r + s.to_bytes(32, "little").hex(), message))
    return generated


def _load_own_vectors() -> list[dict[str, Any]]:
    return [
        vector
        for vector in json.loads(KEY_VECTORS_FILE.read_text())["vectors"]
        if " " not in "".join(vector["in"].values())
    ]


def get_node_verdict(case: SignatureCase) -> str:
    try:
        keys.verify_signature(*map(bytes.fromhex, case))
    except ProtocolError as error:
        return error.reason.value
    return "ok"


@pytest.mark.parametrize("backend", CRYPTO_BACKENDS)
def test_verifier_and_node_agree_on_all_signatures(backend: str, tmp_path: Path) -> None:
    cases = [*load_known_cases(), *generate_mixed_cases(400)]
    vectors = [
        {
            "name": f"{number}",
            "description": "a signature",
            "op": "verify",
            "in": dict(zip(("public", "signature", "message"), case, strict=True)),
            "expect": get_node_verdict(case),
        }
        for number, case in enumerate(cases)
    ]
    assert {"ok", "bad_key", "bad_signature"} == {vector["expect"] for vector in vectors}
    (tmp_path / "signatures.json").write_text(json.dumps({"vectors": vectors}))
    report = run_script("run_vectors.mjs", backend, str(tmp_path))["signatures"]
    assert report["failed"] == []
    assert report["ops"]["verify"] == len(cases)
