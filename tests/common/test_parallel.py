"""Checks that run on all cores."""

from __future__ import annotations

import os
import threading

import pytest

from coopnode.common.parallel import check_in_parallel

pytestmark = pytest.mark.quick


def test_one_check_runs_on_each_core(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 3)
    barrier = threading.Barrier(3, timeout=60)
    check_in_parallel(lambda _: barrier.wait(), range(6))


def test_error_of_the_earliest_item_is_raised() -> None:
    with pytest.raises(ValueError, match="first"):
        check_in_parallel(int, ["1", "first", "2", "second"])
