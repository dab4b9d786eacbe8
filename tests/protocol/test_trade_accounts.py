"""The messages of trade accounts get the verdicts that their vectors state."""

from __future__ import annotations

import pytest

from coopnode.protocol.errors import ProtocolError
from tests.conformance.adapters.orders import op_trade_message
from tests.conformance.vectors.trade_accounts import build_trade_account_vectors

pytestmark = pytest.mark.quick


def test_vectors() -> None:
    for vector in build_trade_account_vectors():
        try:
            verdict = op_trade_message(vector["in"]) and "ok"
        except ProtocolError as error:
            verdict = error.reason.value
        assert verdict == vector["expect"], vector["name"]
