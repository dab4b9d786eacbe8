"""Fixtures for shopping tests. They are read-only, so each module shares one instance."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.modules.shopping.builders import ShoppingScenario, create_multilingual_coop, open_scenario


@pytest.fixture(scope="module")
def shops(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ShoppingScenario]:
    with open_scenario(tmp_path_factory.mktemp("street")) as opened:
        yield opened


@pytest.fixture(scope="module")
def multilingual_shops(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ShoppingScenario]:
    with open_scenario(tmp_path_factory.mktemp("village"), create_multilingual_coop) as opened:
        yield opened
