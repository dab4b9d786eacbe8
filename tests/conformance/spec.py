"""Access to the specification, for tests that compare it with the code."""

from __future__ import annotations

import re
from pathlib import Path

SPEC_DIR = Path(__file__).resolve().parents[2] / "protocol" / "spec"


def read_section(document: str, title: str) -> str:
    """Return the text between the numbered heading `title` and the next heading of any level."""
    text = (SPEC_DIR / document).read_text("utf-8")
    _, section = re.split(rf"^#+ [0-9.]+ {re.escape(title)}\n", text, flags=re.MULTILINE)
    return re.split(r"^##", section, maxsplit=1, flags=re.MULTILINE)[0]


def read_table(document: str, title: str) -> list[list[str]]:
    """Return the body of the first table in a section, without backticks around the cells."""
    table = read_section(document, title).split("\n|", 1)[1].split("\n\n")[0]
    return [[cell.strip(" `") for cell in line.split("|")[1:-1]] for line in table.splitlines()[2:]]


def read_core_fields(title: str) -> dict[str, dict[str, bool]]:
    """Return the fields of each kind or event in a table of the core, each with whether it is optional."""
    return {
        name: {field: bool(mark) for field, mark in re.findall(r"(?:^|;) `(\w+)`(\??)", fields)}
        for names, fields in re.findall(r"^\| (`.*?) \|(.*)\|$", read_section("core.md", title), re.MULTILINE)
        for name in re.findall(r"`(\w+)`", names)
    }


def list_sections() -> set[str]:
    """Return every numbered section in the form "core.md 5.2"."""
    return {
        f"{path.name} {number}"
        for path in SPEC_DIR.glob("*.md")
        for number in re.findall(r"^##+ ([0-9.]+) ", path.read_text("utf-8"), re.MULTILINE)
    }


def list_requirements() -> dict[str, str]:
    """Return the text of each numbered requirement of the core, by a number such as "9.2.3"."""
    core = (SPEC_DIR / "core.md").read_text("utf-8")
    return {
        f"{section}.{number}": " ".join(text.split())
        for section, body in re.findall(r"^### ([0-9.]+) (.*?)(?=^##|\Z)", core, re.MULTILINE | re.DOTALL)
        for number, text in re.findall(r"^(\d+)\. (.*(?:\n .*)*)", body, re.MULTILINE)
    }
