"""Tests for legacy encoding detection."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.encodings import detect_encoding

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("sku;title\nA;Äpfel für 3 € je m³\n", "cp1252"),
        ("sku;title\nA;Crème brûlée, pâté\n", "cp1252"),
        ("sku;title\nA;Śliwki węgierki, żółty ser, połówka\n", "cp1250"),
        ("sku;title\nA;Příbor, žlutý sýr, brambůrky\n", "cp1250"),
        ("sku;title\nA;Ječmen, šunka\n", "cp1250"),
        ("sku;title\nA;Crème fraîche, Gruyère, Šljivovica\n", "cp1252"),
        ("sku;title\nA;Cœur de bœuf, ¿qué?, rødgrød\n", "cp1252"),
        ("sku;title\nA;Яблоки сладкие\n", "cp1251"),
        ("sku;title\nA;Яблоки сладкие\n", "utf-8"),
    ],
)
def test_encoding_is_detected(tmp_path: Path, text: str, encoding: str) -> None:
    path = tmp_path / "stock.csv"
    path.write_bytes(text.encode(encoding))
    assert detect_encoding(path, path.read_bytes()) == encoding


def test_detection_is_linear_in_word_length(tmp_path: Path) -> None:
    """Simulates an embedded image plus one non-UTF-8 byte. Quadratic time would take hours."""
    path = tmp_path / "a.csv"
    path.write_bytes(b"sku;title\n1;Apfel\xe4\n2;" + b"a" * 1_000_000)
    assert detect_encoding(path, b"sku") == "cp1252"
