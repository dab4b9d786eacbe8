"""Tests for the compact index from SKU to row number."""

from __future__ import annotations

import tracemalloc

import pytest

from coopnode.shop.imports import sku_index
from coopnode.shop.imports.sku_index import CompactIndex


def test_first_value_for_a_key_is_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sku_index, "MAX_PLAIN_KEYS", 1_000)
    index = CompactIndex()
    for number in range(5_000):
        assert index.add(f"name {number}", number) is None
    assert index.add("name 7", 9) == 7
    assert (index.get("name 7"), index.get("name 4999"), index.get("nobody"), len(index)) == (7, 4999, None, 5_000)
    for name in ("name 7", "name 4999"):
        index.set(name, 0)
        assert (index.add(name, 1), len(index)) == (0, 5_000)


def test_entry_uses_less_than_50_bytes() -> None:
    tracemalloc.start()
    try:
        index = CompactIndex()
        for number in range(100_000):
            index.add(f"name {number}", number)
        allocated, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert allocated / len(index) < 50
