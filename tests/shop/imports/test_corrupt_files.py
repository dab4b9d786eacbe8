"""Fuzz tests: a corrupt file must produce file or row errors, never a crash."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from coopnode.shop.imports.models import ImportedListing
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.sample_files import EXAMPLES
from tests.support.import_files import read_listings
from tests.support.imported_listings import encode_records
from tests.support.randomness import HYPOTHESIS_SETTINGS

FRAGMENTS = [
    b"9" * 30,
    b"-1",
    b"1e9",
    b"\0",
    b'"',
    b"<a>",
    b"&x;",
    b"\xff\xfe",
    b"NaN",
    b"0.0000001",
    b";",
    b"\n",
    b"]",
]
MUTATIONS = st.lists(
    st.tuples(st.floats(0, 1), st.integers(0, 40), st.sampled_from(FRAGMENTS) | st.binary(max_size=3)),
    min_size=1,
    max_size=8,
)


@pytest.mark.parametrize("path", sorted(EXAMPLES.iterdir()), ids=lambda path: path.name)
@settings(HYPOTHESIS_SETTINGS, max_examples=25)
@given(changes=MUTATIONS)
def test_corrupt_file_does_not_crash_importer(
    path: Path, tmp_path: Path, changes: list[tuple[float, int, bytes]]
) -> None:
    content = path.read_bytes()
    for position, length, fragment in changes:
        offset = int(position * len(content))
        content = content[:offset] + fragment + content[offset + length :]
    damaged = tmp_path / path.name
    damaged.write_bytes(content)
    with suppress(UnreadableFileError):
        for outcome in read_listings(damaged):
            if isinstance(outcome, ImportedListing):
                encode_records(outcome, 1)


@pytest.mark.parametrize("encoding", ["RTF-8", "utf-32", "gb2312"])
def test_unsupported_xml_encoding_is_reported(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "a.xml"
    path.write_bytes(f'<?xml version="1.0" encoding="{encoding}"?><rss/>'.encode())
    with pytest.raises(UnreadableFileError, match="Save it as UTF-8"):
        read_listings(path)
