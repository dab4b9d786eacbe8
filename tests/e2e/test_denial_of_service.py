"""Buyers are served during an attack: a short version of `make faults ARGS='--only attacks'`.

Latency is not asserted here. A request that takes too long counts as failed.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.faults.attacks import MAX_EXTRA_MB, run_attacks

pytestmark = pytest.mark.e2e


@pytest.mark.on_file  # polls the database files to time replication
def test_buyers_are_served_during_attack(tmp_path: Path) -> None:
    names = ("single-client flood", "1,000 slow request bodies")
    results = run_attacks(tmp_path, names, seconds=1, seed=0)
    assert [result.name for result in results if result.failed or result.extra_mb > MAX_EXTRA_MB] == []
