"""Published Ed25519 edge cases."""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path

from coopnode.protocol.crypto import keys

VECTORS = Path(__file__).parents[3].parent / "shared" / "vectors"


def encode_little_endian(number: int, sign: int = 0) -> bytes:
    return (number | sign << 255).to_bytes(32, "little")


LOW_ORDER = sorted(keys.LOW_ORDER_Y)
NOT_CANONICAL = [keys.FIELD_PRIME, keys.FIELD_PRIME + 1, 2**255 - 1]


@cache
def load_published_vectors() -> dict[tuple[str, int], tuple[str, str, str]]:
    """Return the hex public key, signature and message of each vector, keyed by set and number."""
    cases: dict[tuple[str, int], tuple[str, str, str]] = {}
    for number, case in enumerate(json.loads((VECTORS / "ed25519-speccheck" / "cases.json").read_bytes())):
        cases["speccheck", number] = (case["pub_key"], case["signature"], case["message"])
    wycheproof = json.loads((VECTORS / "wycheproof" / "ed25519_test.json").read_bytes())
    for group in wycheproof["testGroups"]:
        for case in group["tests"]:
            cases["wyche", case["tcId"]] = (group["publicKey"]["pk"], case["sig"], case["msg"])
    return cases
