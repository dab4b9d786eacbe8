"""Tests for parsing a ballot's list of integers."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance.tally.shared_types import parse_choice_list
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("choice", [[2, 0], (2, 0)])
def test_list_and_tuple_are_accepted(choice: Any) -> None:
    assert parse_choice_list(choice) == (2, 0)


@pytest.mark.parametrize(
    "choice", ["abstain", "", 7, None, True, b"\1", {0: 1}, [0, True], [0, "1"], [1.0], [[0]], [None]]
)
def test_anything_but_a_list_of_integers_is_rejected(choice: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        parse_choice_list(choice)
