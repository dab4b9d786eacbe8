"""A short run of the system test, with every kind of accident once."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.system.scenario import CoopYear


@pytest.mark.e2e
@pytest.mark.timeout(900)
def test_books_and_minutes_survive_every_accident(tmp_path: Path) -> None:
    CoopYear(tmp_path, seed=0).run(months=6)
