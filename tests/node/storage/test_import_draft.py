"""The draft of an import sorts its records on disk."""

from __future__ import annotations

from hashlib import sha256
from itertools import chain
from pathlib import Path

import pytest

from coopnode.node.storage.import_draft import LEVEL, ImportDraft

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("step", [1, 7, 1_000])
def test_records_come_in_key_hash_order_and_then_in_the_order_of_arrival(tmp_path: Path, step: int) -> None:
    draft = ImportDraft(tmp_path / "draft")
    rows = [("listing", b"%d" % (number % 300), b"%d" % -number) for number in range(1_000)]
    for start in range(0, 1_000, 400):
        draft.add(rows[start : start + 400])
    expected = sorted(((sha256(key).digest(), key, value) for _, key, value in rows), key=lambda row: row[0])
    assert list(chain(*draft.iter_parts("listing", step))) == expected
    assert (draft.count("listing"), draft.count("stock")) == (1_000, 0)
    draft.clear()
    assert list(draft.iter_records("listing")) == []


def test_levels_are_the_stock_at_the_default_location(tmp_path: Path) -> None:
    draft = ImportDraft(tmp_path / "draft")
    draft.add([("stock", b"A\0", None), ("stock", b"B\0Cellar", b"4")])
    assert list(draft.iter_records(LEVEL)) == [(sha256(b"A").digest(), b"A", None)]


@pytest.mark.parametrize("missing_bytes", [1, 500])
def test_run_that_is_being_written_is_not_read(tmp_path: Path, missing_bytes: int) -> None:
    draft = ImportDraft(path := tmp_path / "draft")
    for key in (b"A", b"B"):
        draft.add([("listing", key, b"x")])
    path.write_bytes(path.read_bytes()[:-missing_bytes])
    assert [key for _, key, _ in draft.iter_records("listing")] == [b"A"]
