"""No run of combining marks reaches the interpreter's quadratic sort."""

from __future__ import annotations

import unicodedata
from pathlib import Path

import pytest

import coopnode
from coopnode.common.unicode import normalize_unicode

pytestmark = pytest.mark.quick


def test_long_ordinary_text_is_normalized_as_usual() -> None:
    text = 100 * "Tiếng Việt ½ 한국어 हिन्दी น้ำตาล ｶﾞｽ"
    assert normalize_unicode("NFKD", text) == unicodedata.normalize("NFKD", text)


def test_no_other_module_normalizes_directly() -> None:
    paths = Path(coopnode.__file__).parent.rglob("*.py")
    assert [path.name for path in paths if b"unicodedata.normalize(" in path.read_bytes()] == ["unicode.py"]
