"""Tests for the streaming XML reader and its defenses against XXE and entity expansion."""

from __future__ import annotations

import tracemalloc
from pathlib import Path
from typing import Any
from xml.parsers import expat

import pytest

from coopnode.shop.imports.formats.readers import xml_reader
from coopnode.shop.imports.formats.readers.xml_reader import XmlRecord, find_all_texts, find_text, open_xml
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.sample_files import summarize_bad_rows, write_file

pytestmark = pytest.mark.quick


BILLION_LAUGHS = '<!DOCTYPE a [<!ENTITY a "ha"><!ENTITY b "&a;&a;&a;&a;&a;&a;&a;&a;">]><a><b>&b;</b></a>'
EXTERNAL_ENTITY = '<!DOCTYPE a [<!ENTITY s SYSTEM "{secret}">]><a><b>&s;</b></a>'
PARAMETER_ENTITY = '<!DOCTYPE a [<!ENTITY % more SYSTEM "{secret}">%more;]><a><b>1</b></a>'


def read_texts(path: Path, *tags: str) -> list[str]:
    """Return the text of each matching element, or its error message."""
    return [
        find_text(piece.element) if isinstance(piece, XmlRecord) else str(piece.cause)
        for piece in open_xml(path).iter_records(*tags)
    ]


def test_elements_are_yielded_in_order_with_line_numbers(tmp_path: Path) -> None:
    path = write_file(tmp_path, "a.xml", "<a>\n<b>1</b>\n<c><b>2<d>3</d>4</b></c>\n<e/></a>")
    reader = open_xml(path)
    pieces = [piece for piece in reader.iter_records("b") if isinstance(piece, XmlRecord)]
    assert [(piece.number, piece.line, find_text(piece.element)) for piece in pieces] == [(1, 2, "1"), (2, 3, "234")]
    assert (
        find_text(pieces[1].element, "d"),
        find_all_texts(pieces[1].element, "d"),
        find_text(pieces[1].element, "x"),
    ) == (
        "3",
        ["3"],
        "",
    )
    assert (reader.root, sorted(reader.names)) == ("a", ["a", "b", "c", "d", "e"])


@pytest.mark.parametrize("content", [BILLION_LAUGHS, EXTERNAL_ENTITY, PARAMETER_ENTITY])
def test_entity_declarations_are_rejected(tmp_path: Path, content: str) -> None:
    secret = write_file(tmp_path, "secret.txt", "the keys")
    path = write_file(tmp_path, "a.xml", content.format(secret=secret.as_uri()) if "{secret}" in content else content)
    with pytest.raises(UnreadableFileError, match=r"a\.xml declares XML entities"):
        open_xml(path)


def test_entities_expand_when_check_is_disabled(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(xml_reader._StreamingParser, "_reject_entity_declaration", lambda *_args: None)
    assert read_texts(write_file(tmp_path, "a.xml", BILLION_LAUGHS), "b") == ["ha" * 8]


def test_external_dtd_is_not_fetched(tmp_path: Path) -> None:
    path = write_file(
        tmp_path, "a.xml", '<!DOCTYPE a SYSTEM "http://127.0.0.1:9/a.dtd"><a><b>K&auml;se&nbsp;&amp; Brot</b></a>'
    )
    assert read_texts(path, "b") == ["Käse\xa0& Brot"]


@pytest.mark.parametrize(
    ("inside", "limit"),
    [("<x>" * 60 + "</x>" * 60, "MAX_DEPTH"), ("<x/>" * 60, "MAX_ELEMENTS"), ("long " * 20, "MAX_TEXT_CHARS")],
)
def test_element_size_is_limited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, inside: str, limit: str) -> None:
    path = write_file(tmp_path, "a.xml", f"<a><b>{inside}</b></a>")
    assert len(read_texts(path, "b")) == 1
    monkeypatch.setattr(xml_reader, limit, 50)
    with pytest.raises(UnreadableFileError, match="product entry that is too large"):
        list(open_xml(path).iter_records("b"))


def test_malformed_xml_is_reported_with_line(tmp_path: Path) -> None:
    path = write_file(tmp_path, "a.xml", "<a>\n<b>1</b>\n<b>2")
    assert summarize_bad_rows(list(open_xml(path).iter_records("b"))[1:]) == [
        "row 2 (line 3): the XML is malformed or truncated here (no element found)"
    ]
    path = write_file(tmp_path, "a.xml", "<a>\n<b>1</b>\n</b>")
    assert summarize_bad_rows(list(open_xml(path).iter_records("b"))[1:]) == [
        "row 2 (line 3): the XML is malformed or truncated here (mismatched tag)"
    ]


@pytest.mark.parametrize(("content", "message"), [("<html><body/></html>", "is a web page"), ("<", "is not valid XML")])
def test_html_and_invalid_xml_are_rejected(tmp_path: Path, content: str, message: str) -> None:
    if content == "<":
        content = "<1>"
    with pytest.raises(UnreadableFileError, match=message):
        open_xml(write_file(tmp_path, "a.xml", content))


def test_google_namespace_is_normalized_to_g_prefix(tmp_path: Path) -> None:
    path = write_file(
        tmp_path, "a.xml", '<a xmlns:y="http://base.google.com/ns/1.0"><b><y:id>1</y:id><id>2</id></b></a>'
    )
    (piece,) = open_xml(path).iter_records("b")
    assert isinstance(piece, XmlRecord)
    assert (find_text(piece.element, "g:id"), find_text(piece.element, "id")) == ("1", "2")


def test_large_file_is_streamed(tmp_path: Path) -> None:
    path = write_file(tmp_path, "a.xml", "<a>" + "<b><c>some title of an article</c></b>" * 50_000 + "</a>")
    count = 0

    def count_elements(reader: xml_reader.XmlSource) -> Any:
        return sum(1 for _ in reader.iter_records("b"))

    tracemalloc.start()
    try:
        count = count_elements(open_xml(path))
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert count == 50_000
    assert peak < 1_500_000 < path.stat().st_size


def test_expat_has_entity_expansion_protection() -> None:
    """Expat versions before 2.4.1 have no built-in limit on entity expansion."""
    assert expat.version_info >= (2, 4, 1)
