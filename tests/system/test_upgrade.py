"""One seed of the rolling upgrade, without the accidents that follow it in `make test-system`."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.system.upgrades import run_upgrade


@pytest.mark.e2e
@pytest.mark.timeout(900)
def test_books_and_votes_survive_a_rolling_upgrade(tmp_path: Path) -> None:
    run_upgrade(tmp_path, seed=0, months=0)
