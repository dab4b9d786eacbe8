"""Tests that the core specification is short and stands alone, and that tables and citations are current."""

from __future__ import annotations

import re

import pytest

from coopnode.node.catalog.categories.tree import get_default_tree
from coopnode.protocol import limits
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance.statements import STATEMENT_SCHEMAS
from coopnode.protocol.p2p import messages
from tests.conformance import spec

pytestmark = pytest.mark.quick

ROOT = spec.SPEC_DIR.parents[1]
DOCUMENTS = {path.name: path.read_text("utf-8") for path in spec.SPEC_DIR.glob("*.md")}
CORE = DOCUMENTS["core.md"]
NUMBER = r"\d+(?:\.\d+)*"
CONSTANT = r"\b[A-Z]+(?:_[A-Z]+)+\b"
CORE_LIMITS = re.findall(rf"({CONSTANT}) \((\d+)\)", CORE)
CITABLE = spec.list_sections() | {f"core.md {number}" for number in spec.list_requirements()}


def test_core_stays_within_its_word_limit() -> None:
    assert len(CORE.split()) <= 12_000


def test_core_needs_no_extension() -> None:
    assert set(re.findall(r"[\w./-]+\.md", re.sub(r"https://\S+", "", CORE))) == {
        "../vectors/README.md",
        "core-examples.md",
    }
    assert {f"core.md {number}" for number in re.findall(rf"§({NUMBER})", CORE)} <= CITABLE
    assert set(re.findall(CONSTANT, CORE)) == {name for name, _ in CORE_LIMITS}
    defined = {row[0].split()[1] for row in spec.read_table("core.md", "Wire messages")}
    assert set(re.findall(r"\b[A-Z]\w+(?:Message|Request|Response)", CORE)) == defined


def test_every_requirement_of_the_core_has_its_own_number() -> None:
    requirements = spec.list_requirements()
    key_word = re.compile(r"\b(?:MUST|SHOULD|MAY)\b")
    assert key_word.findall(" ".join(requirements.values())) == key_word.findall(CORE)
    # Markdown numbers a list by itself, so a gap would show other numbers than those that are cited.
    for number in requirements:
        section, item = number.rsplit(".", 1)
        assert item == "1" or f"{section}.{int(item) - 1}" in requirements


def test_index_names_every_document() -> None:
    assert set(re.findall(r"\]\(([\w-]+\.md)\)", DOCUMENTS["README.md"])) == DOCUMENTS.keys() - {"README.md"}


def test_every_limit_is_defined_once() -> None:
    rows = [*CORE_LIMITS, *spec.read_table("registry.md", "Limits")]
    implemented = [(name, value) for name, value in vars(limits).items() if name.isupper()]
    assert sorted((row[0], int(row[1])) for row in rows) == sorted(implemented)


def test_every_message_is_defined_once() -> None:
    rows = [row[0].split() for row in spec.read_table("core.md", "Wire messages")]
    rows += spec.read_table("gossip.md", "Message types")
    implemented = [(number, getattr(kind, "__name__", "")) for number, kind in messages.MESSAGE_TYPES.items()]
    assert sorted((int(row[0]), row[1]) for row in rows) == sorted(implemented)


def test_core_has_all_required_fields_of_its_statements() -> None:
    for kind, fields in spec.read_core_fields("Statements").items():
        schema = STATEMENT_SCHEMAS[kind]
        assert {name for name, is_optional in fields.items() if not is_optional} == set(schema.required), kind
        assert {name for name, is_optional in fields.items() if is_optional} <= set(schema.optional or ()), kind


def test_registry_lists_every_rejection_reason() -> None:
    rows = spec.read_table("registry.md", "Rejection reasons")
    assert [row[0] for row in rows] == [reason.value for reason in RejectionReason]
    assert {re.sub(r"\[(\S+) §(\S+)\].*", r"\1 \2", row[2]) for row in rows} <= CITABLE


def test_default_categories_are_those_of_the_node() -> None:
    implemented = [["_".join(category.path), *category.labels] for category in get_default_tree()]
    assert spec.read_table("categories.md", "Default tree") == implemented


def test_links_resolve() -> None:
    for path in [*spec.SPEC_DIR.glob("*.md"), ROOT / "protocol" / "vectors" / "README.md"]:
        for name, anchor in set(re.findall(r"\]\(([\w./-]+)(?:#([\w-]+))?\)", path.read_text("utf-8"))):
            headings = re.findall(r"^#+ (.*)", (path.parent / name).read_text("utf-8"), re.MULTILINE)
            anchors = {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
            assert not anchor or anchor in anchors, f"{path.name}: {name}#{anchor}"


def test_code_cites_existing_sections() -> None:
    for pattern in ("coopnode/**/*.py", "coopnode/**/*.mjs", "tests/conformance/**/*.py"):
        for path in ROOT.glob(pattern):
            text = path.read_text("utf-8")
            if ".md" in text:
                assert set(re.findall(r"protocol/spec/([\w-]+\.md)", text)) <= DOCUMENTS.keys(), path
                cited = re.findall(rf"\b([a-z-]+\.md),?\s+(?:sections?\s+|§)?({NUMBER})", text)
                assert {f"{name} {number}" for name, number in cited} <= CITABLE, path
