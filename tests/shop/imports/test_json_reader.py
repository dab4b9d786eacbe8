"""Tests for the JSON reader and its size limit."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.formats.readers import json_reader
from coopnode.shop.imports.formats.readers.json_reader import open_json
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.sample_files import EXAMPLES, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


def test_top_level_keys_identify_format(tmp_path: Path) -> None:
    assert open_json(write_file(tmp_path, "a.json", '[{"a": {"b": 1}}, {"c": 2}, 3]')).names == {"a", "c"}


def test_unknown_json_error_lists_supported_formats(tmp_path: Path) -> None:
    with pytest.raises(UnreadableFileError, match=r"not in a supported format.*: Data Food Consortium catalog"):
        read_listings(write_file(tmp_path, "a.json", '{"products": []}'))


@pytest.mark.parametrize("content", ['{"a": ', "[" * 100_000, '{"a": "\\ud800"}', '{"\\ud800": 1}'])
def test_invalid_json_is_rejected(tmp_path: Path, content: str) -> None:
    with pytest.raises(UnreadableFileError, match="is not valid JSON"):
        open_json(write_file(tmp_path, "a.json", content))


def test_oversized_json_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    path = EXAMPLES / "dfc.jsonld"
    assert open_json(path).names
    monkeypatch.setattr(json_reader, "MAX_BYTES", 100)
    with pytest.raises(UnreadableFileError, match="which have no size limit"):
        open_json(path)
