"""Tests that both implementations pass all vectors, and that the files are current."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from coopnode.protocol.catalog import records
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p import messages
from tests.conformance import adapters, reference, spec
from tests.conformance.vectors import builders, generate
from tests.protocol import reference_tally

pytestmark = pytest.mark.quick


Vector = dict[str, Any]

FILES: dict[str, dict[str, Any]] = {
    path.stem: json.loads(path.read_text()) for path in generate.VECTORS_DIR.glob("*.json")
}
VECTORS: list[tuple[str, Vector]] = [
    (name, {**vector, "in": builders.expand_shared(vector["in"], file["shared"]) if "shared" in file else vector["in"]})
    for name, file in sorted(FILES.items())
    for vector in file["vectors"]
]

# Rejection reasons that cannot be derived from the input bytes alone, and what each depends on.
STATEFUL_REASONS = {
    RejectionReason.KEY_REPLACED: "which key changes this node knows",
    RejectionReason.QUOTA: "how much the author has published within the last minutes",
    RejectionReason.TOO_MANY: "how many questions this node has not yet answered",
    RejectionReason.TIMED_OUT: "the clock",
    RejectionReason.FORGED: "what this peer has sent before",
    RejectionReason.COUNT_IN_PROGRESS: "the clock, while the poll is counted",
    RejectionReason.WRONG_RELAY: "whose relay this node is",
}


def run_production(vector: Vector) -> tuple[str, Any]:
    try:
        return "ok", adapters.OPERATIONS[vector["op"]](vector["in"])
    except ProtocolError as error:
        return error.reason.value, None


def run_naive(vector: Vector) -> tuple[str, Any]:
    try:
        return "ok", reference.OPERATIONS[vector["op"]](vector["in"])
    except reference.RejectionError as rejection:
        return rejection.reason, None


@pytest.mark.parametrize("read", [run_production, pytest.param(run_naive, marks=pytest.mark.batch)])
@pytest.mark.parametrize("file", sorted(FILES))
def test_implementation_gives_expected_verdicts(file: str, read: Callable[[Vector], tuple[str, Any]]) -> None:
    for name, vector in VECTORS:
        if name == file:
            assert read(vector) == (vector["expect"], vector.get("out")), vector["name"]


@pytest.mark.slow
@pytest.mark.batch
def test_vector_files_match_generator_output() -> None:
    generated = generate.render_files()
    assert set(generated) == {*spec.SPEC_DIR.glob("*.md"), *generate.VECTORS_DIR.glob("*.json")}
    changed = [path.name for path, text in generated.items() if path.read_text() != text]
    assert not changed, f"run tests/conformance/vectors/generate.py: {changed}"


def test_naive_implementation_is_independent() -> None:
    allowed = r"tests\.conformance\.reference\b|tests\.protocol import reference_tally$"
    forbidden = re.compile(rf"^\s*(from|import) (?!{allowed})(protocol|coopnode|msgpack|tests)\b.*", re.MULTILINE)
    for path in [*Path(reference.__file__).parent.glob("*.py"), Path(reference_tally.__file__)]:
        assert not forbidden.search(path.read_text()), path.name


def test_every_stateless_rejection_reason_has_a_vector() -> None:
    covered = {vector["expect"] for _, vector in VECTORS} - {"ok"}
    assert covered == {reason.value for reason in RejectionReason} - {reason.value for reason in STATEFUL_REASONS}


def test_every_kind_has_a_valid_vector() -> None:
    valid = [(file, vector) for file, vector in VECTORS if vector["expect"] == "ok"]
    kinds = {vector["out"]["kind"] for _, vector in valid if vector["op"] == "statement_decode"}
    assert kinds == set(statements.STATEMENT_SCHEMAS)
    collections = {vector["in"]["collection"] for _, vector in valid if vector["op"] == "record"}
    assert collections >= {records.LISTING, records.STOCK, records.PROFILE, records.STOREFRONT, records.POLICY}
    assert {vector["out"]["number"] for _, vector in valid if vector["op"] == "message"} == set(messages.MESSAGE_TYPES)


def test_operations_table_is_complete() -> None:
    listed = re.findall(r"^\| `(\w+)` \| \[", (generate.VECTORS_DIR / "README.md").read_text(), re.MULTILINE)
    assert (
        set(listed) == set(adapters.OPERATIONS) == set(reference.OPERATIONS) == {vector["op"] for _, vector in VECTORS}
    )
