"""Fixtures for the bank file tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.shop.payments.payment_steps import add_method
from tests.support.bank_files import ACCOUNT
from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna sells for payment in advance, and bert buys. The default order is 9.50 EUR."""
    environment = create_environment(tmp_path)
    add_method(environment, "transfer", iban=ACCOUNT, due_days=7)
    yield environment
    environment.net.close()
