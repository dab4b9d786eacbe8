"""Fixtures that create one co-op and give each test a copy of its data directories."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import count

import pytest

from tests.modules.goal_rooms.room_environment import RoomEnvironment, copy_environment, create_environment


@pytest.fixture(scope="package")
def create_room_env(tmp_path_factory: pytest.TempPathFactory) -> Callable[[], RoomEnvironment]:
    """Return a factory for environments with the members bakery, solar, heat and expert."""
    path = tmp_path_factory.mktemp("houses")
    number = count()
    template = create_environment(path / "founded")
    template.net.close()
    return lambda: copy_environment(path / str(next(number)), path / "founded", template.net.clock.now_us)


@pytest.fixture
def room_env(create_room_env: Callable[[], RoomEnvironment]) -> Iterator[RoomEnvironment]:
    environment = create_room_env()
    yield environment
    environment.net.close()
