"""A co-op in which bert and his company buy from anna and cleo."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.modules.companies.company_environment import CompanyEnvironment, create_company_environment


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    env = create_company_environment(tmp_path, ("cleo",))
    yield env
    env.shop.net.close()
