"""A short run of the system test, in a world with every ordinary condition."""

from __future__ import annotations

from pathlib import Path
from random import Random

import pytest

from tests.system.scenario import run_seed
from tests.system.world import Accident, Hours, draw_world

SEED = 1595
SHIFTS = 5


def test_the_seed_has_the_ordinary_conditions() -> None:
    world = draw_world(Random(SEED), SHIFTS)
    assert [member.is_reachable for member in world.members] == [True, False, False]
    assert any(member.holiday for member in world.members)
    assert any(member.is_slow for member in world.members)
    assert any(member.hours is not Hours.ALWAYS for member in world.members)
    assert {Accident.NEW_ADDRESS, Accident.LOST_DISK} <= {shift.accident for shift in world.shifts}


@pytest.mark.e2e
@pytest.mark.timeout(900)
def test_shops_sell_and_members_converge_through_accidents(tmp_path: Path) -> None:
    run_seed(tmp_path, SEED, SHIFTS)
